//! The tables: one ordered map per record type.
//!
//! A stored key is the table's number followed by an order-preserving encoding of the record's key. A stored value is
//! the record as JSON. Each table also needs an entry in `declarations`.

pub(crate) mod compressed;
pub(crate) mod declaration;
mod declarations;
pub(crate) mod lifecycle;
mod row_key;

pub(crate) use row_key::RowKey;

use crate::bookkeeping::{Clock, Counters, Incarnation, RememberedRequest};
use crate::changed_keys::ChangedKeys;
use crate::index::Indexes;
use crate::node::{client_update, former_names, posture};
use crate::ordered::OrdMap;
use crate::user::{allow_lists, confirmation, provider_registry};
use crate::write_set::WriteSet;
use crate::{
    AcmeChallenges, Advertisement, Alert, AlertKind, ApiKey, ApiKeyId, AuditRecord, AuthId, AuthKeyId, Certificate,
    CertificateId, ClusterEvent, ConsoleSession, DnsRecord, FederatedIdentity, FormerLock, FunnelActivation,
    IdTokenKey, Imported, IngressReport, Invitation, LoadError, LockActivation, LockConsent, LogStream, ManagedDns,
    Node, NodeId, OauthClient, Outcome, PendingLogin, PodReplica, PolicyText, PreAuthKey, RefreshToken, Replica,
    ReplicaAccess, ReplicaId, Reservation, Row, ServerKeys, Service, ServiceName, ServiceRouting, SessionId, Settings,
    SshApproval, SshCheck, State, TakeoverPermit, Time, User, UserId, VirtualIpLease, Webhook, WebhookAttempt,
    WebhookEvent, WebhookQueue, Withdrawal, absence, audit, clock, funnel_domains, index, joining, lock, outbox,
    people, policy_names, restoration, retired_relays, service, settings, sharing, tailnets, trash, wake, webhook,
    write_set,
};
use compressed::Compressed;
use declaration::{Declaration, Declared};
use ipnet::IpNet;
use quorumscale_tka as tka;
use quorumscale_util::id_map::IdMap;
use quorumscale_util::small_map::SmallMap;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::borrow::Borrow;
use std::io;
use std::sync::Arc;

type ByKey<K, R> = OrdMap<K, Arc<R>>;
/// A map for large tables that are read often.
type ById<K, R> = IdMap<K, Arc<R>>;

/// A map for tables with a few dozen rows at most.
type Few<K, R> = SmallMap<K, Arc<R>>;

/// A table with at most one row.
#[derive(Debug)]
pub(super) struct Single<K, R>(Option<(K, Arc<R>)>);

impl<R> Single<(), R> {
    pub fn get(&self, (): &()) -> Option<&Arc<R>> {
        self.0.as_ref().map(|(_, record)| record)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&(), &Arc<R>)> {
        self.0.iter().map(|(key, record)| (key, record))
    }

    fn insert(&mut self, (): (), record: Arc<R>) {
        self.0 = Some(((), record));
    }

    fn remove(&mut self, (): &()) {
        self.0 = None;
    }
}

impl<R> Clone for Single<(), R> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<R> Default for Single<(), R> {
    fn default() -> Self {
        Self(None)
    }
}

/// A record as a table holds it.
trait Encode {
    fn encode(&self) -> Vec<u8>;
}

impl<R: Serialize> Encode for Arc<R> {
    fn encode(&self) -> Vec<u8> {
        stored_value::<R>(self)
    }
}

/// A kind of record.
pub(super) trait Table: Declared + 'static {
    /// The first byte of the table's stored keys. Must never be changed or reused.
    const NUMBER: u8;
    type Key: RowKey;
    type Record: Serialize + DeserializeOwned + PartialEq + Send + Sync + 'static;

    fn get(tables: &Tables, key: &Self::Key) -> Option<Arc<Self::Record>>;
    fn keys(tables: &Tables) -> Vec<Self::Key>;
    /// Writes or deletes a record without updating the indexes.
    fn set(tables: &mut Tables, key: Self::Key, record: Option<Arc<Self::Record>>);
    /// Updates the indexes after a record has changed.
    fn reindex(indexes: &mut Indexes, key: &Self::Key, old: Option<&Self::Record>, new: Option<&Self::Record>);
    /// Adds the key to a command's write set.
    fn touch(touched: &mut WriteSet, key: &Self::Key);

    /// Replaces `old` with `new` in the table and its indexes. `None` means that the record is absent.
    fn replace(state: &mut State, key: Self::Key, old: Option<&Self::Record>, new: Option<Arc<Self::Record>>) {
        Self::reindex(&mut state.indexes, &key, old, new.as_deref());
        Self::set(&mut state.tables, key, new);
    }
}

macro_rules! tables {
    ($($number:literal $Table:ident $field:ident: $Map:ident<$Key:ty, $Record:ty>, $reindex:path, $touch:path;)*) => {
        /// All records.
        #[derive(Clone, Debug, Default)]
        pub(super) struct Tables {
            $(pub $field: $Map<$Key, $Record>,)*
        }

        $(
            pub(super) struct $Table;

            impl Table for $Table {
                const NUMBER: u8 = $number;
                type Key = $Key;
                type Record = $Record;

                fn get(tables: &Tables, key: &$Key) -> Option<Arc<$Record>> {
                    tables.$field.get(key).map(|record| Borrow::<Arc<$Record>>::borrow(&record).clone())
                }
                // Inline, so that it is compiled only for the tables that use it.
                #[inline]
                fn keys(tables: &Tables) -> Vec<$Key> {
                    tables.$field.iter().map(|(key, _)| Borrow::<$Key>::borrow(&key).to_owned()).collect()
                }
                fn set(tables: &mut Tables, key: $Key, record: Option<Arc<$Record>>) {
                    match record {
                        Some(record) => _ = tables.$field.insert(key, record),
                        None => _ = tables.$field.remove(&key),
                    }
                }
                fn reindex(indexes: &mut Indexes, key: &$Key, old: Option<&$Record>, new: Option<&$Record>) {
                    $reindex(indexes, key, old, new)
                }
                fn touch(touched: &mut WriteSet, key: &$Key) {
                    $touch(touched, key)
                }
            }
        )*

        impl Tables {
            /// Returns all records, sorted by stored key.
            pub fn rows(&self) -> impl Iterator<Item = Row> + '_ {
                self.rows_by_table().into_iter().flatten()
            }

            /// Returns the records of the tables with these names.
            pub fn rows_of(&self, kinds: &[&str]) -> Vec<Row> {
                let tables = [$(stringify!($field),)*].into_iter().zip(self.rows_by_table());
                tables.filter(|(kind, _)| kinds.contains(kind)).flat_map(|(_, rows)| rows).collect()
            }

            // Chaining this many iterators would exceed the compiler's limit on the depth of a type.
            fn rows_by_table(&self) -> Vec<Box<dyn Iterator<Item = Row> + Send + '_>> {
                vec![$(Box::new(self.$field.iter().map(|(key, record)| {
                    Row { key: stored_key::<$Table>(Borrow::<$Key>::borrow(&key)), value: Some(record.encode()) }
                })),)*]
            }

            /// Returns the rows that turn `earlier` into these tables.
            pub fn rows_since(&self, earlier: &Self) -> Vec<Row> {
                let mut rows = Vec::new();
                $(for key in &self.$field.changed_keys(&earlier.$field) {
                    let value = $Table::get(self, key).map(|record| record.encode());
                    rows.push(Row { key: stored_key::<$Table>(key), value });
                })*
                rows
            }
        }

        fn declarations() -> Vec<Declaration> {
            vec![$($Table::declaration(),)*]
        }

        /// Returns the name of the table that a stored key belongs to.
        pub(super) fn kind(key: &[u8]) -> &'static str {
            match tailnets::Directory::split_key(key).map_or(key, |(_, key)| key).first() {
                $(Some($number) => stringify!($field),)*
                Some(&tailnets::ROW_PREFIX) => "hosted_tailnets",
                _ => "unknown",
            }
        }

        /// Reads a new record into `state`, or deletes one if `value` is `None`. Doesn't update the state's hash. With
        /// `encode`, returns this release's encoding of the record.
        pub(super) fn load_row(
            state: &mut State,
            key: &[u8],
            value: Option<&[u8]>,
            encode: bool,
        ) -> Result<Option<Vec<u8>>, LoadError> {
            let loaded = match key.first() {
                $(Some($number) => load_into::<$Table>(state, key, value, encode),)*
                number => return Err(LoadError {
                    table: number.map_or("(none)".into(), u8::to_string),
                    key: hex::encode(key),
                    reason: "unknown table; the record was written by a newer release".into(),
                }),
            };
            loaded.map_err(|error| LoadError::malformed(key, &error))
        }
    };
}

// Rows are sorted by number, so the tables are listed in that order.
tables! {
    1 ClockTable clock: Single<(), Clock>, index::none, write_set::none;
    2 CountersTable counters: Single<(), Counters>, index::none, write_set::none;
    3 SettingsTable settings: Single<(), Settings>, index::settings, write_set::settings;
    4 ServerKeysTable server_keys: Single<(), ServerKeys>, index::none, write_set::all_maps;
    5 PolicyTable policy: Single<(), PolicyText>, policy_names::reindex_policy, write_set::policy;
    6 Replicas replicas: Few<ReplicaId, Replica>, index::none, write_set::replica;
    7 Users users: ById<UserId, User>, index::users, write_set::user;
    8 PreAuthKeys pre_auth_keys: ById<AuthKeyId, PreAuthKey>, index::pre_auth_keys, write_set::none;
    9 ApiKeys api_keys: ByKey<ApiKeyId, ApiKey>, index::api_keys, write_set::none;
    10 Nodes nodes: ById<NodeId, Node>, index::nodes, write_set::node;
    11 Sessions sessions: ByKey<SessionId, Time>, index::sessions, write_set::session;
    12 Logins logins: ByKey<AuthId, PendingLogin>, index::logins, write_set::login;
    13 Primaries primaries: ByKey<IpNet, NodeId>, index::primaries, write_set::primary;
    14 Incarnations incarnations: ByKey<u64, Incarnation>, index::incarnations, write_set::none;
    15 Requests requests: ByKey<(u64, u64), Outcome>, index::none, write_set::none;
    16 RememberedRequests remembered_requests: ByKey<String, RememberedRequest>, index::remembered_requests, write_set::none;
    17 PolicyHistory policy_history: ByKey<u64, PolicyText>, index::none, write_set::none;
    18 SshChecks ssh_checks: ByKey<AuthId, SshCheck>, index::ssh_checks, write_set::ssh_check;
    19 SshApprovals ssh_approvals: ByKey<(NodeId, NodeId), SshApproval>, index::ssh_approvals, write_set::none;
    20 AuditTable audit: Compressed<(u64, u64), AuditRecord>, audit::reindex, write_set::none;
    21 Imports imports: Single<(), Imported>, index::none, write_set::none;
    22 Certificates certificates: Few<CertificateId, Certificate>, index::none, write_set::none;
    23 OauthClients oauth_clients: ByKey<String, OauthClient>, index::none, write_set::none;
    24 Invitations invitations: ByKey<String, Invitation>, index::none, write_set::none;
    30 ConsoleSessions console_sessions: ByKey<String, ConsoleSession>, index::console_sessions, write_set::none;
    31 AcmeChallengeTable acme_challenges: ByKey<NodeId, AcmeChallenges>, index::acme_challenges, write_set::none;
    32 DnsTable dns: Single<(), ManagedDns>, index::dns, write_set::dns;
    33 Reservations reservations: ByKey<IpNet, Reservation>, index::none, write_set::none;
    34 RefreshTokens refresh_tokens: ByKey<UserId, RefreshToken>, index::none, write_set::none;
    35 DnsRecords dns_records: ByKey<String, DnsRecord>, index::dns_records, write_set::dns;
    36 ConfiguredDnsNames configured_dns_names: ByKey<(ReplicaId, String), ()>, index::configured_dns_names, write_set::none;
    37 VirtualIpTable virtual_ip: Single<(), VirtualIpLease>, index::none, write_set::none;
    38 ReplicaAccessTable replica_access: Few<ReplicaId, ReplicaAccess>, index::none, write_set::none;
    39 ClusterEvents cluster_events: ByKey<u64, ClusterEvent>, index::none, write_set::none;
    40 StoredSettings stored_settings: ByKey<String, settings::StoredSetting>, index::none, write_set::none;
    41 SettingsVersion settings_version: Single<(), u64>, index::none, write_set::stored_settings;
    42 FileSettingsTable file_settings: Few<ReplicaId, settings::drift::FileReport>, index::none, write_set::none;
    43 LoginRetryDeadlines login_retry_deadlines: ById<NodeId, Time>, index::none, write_set::none;
    48 Webhooks webhooks: Few<u64, Webhook>, index::none, write_set::none;
    49 WebhookQueues webhook_queues: Few<u64, WebhookQueue>, index::none, write_set::none;
    50 WebhookEvents webhook_events: ByKey<(u64, u64), WebhookEvent>, index::webhook_events, write_set::none;
    51 WebhookAttempts webhook_attempts: Few<u64, Vec<WebhookAttempt>>, index::none, write_set::none;
    52 ForwardingReportTable forwarding_reports: ById<NodeId, webhook::ForwardingReports>, index::none, write_set::none;
    53 LogStreamTable log_stream: Single<(), LogStream>, index::none, write_set::none;
    54 LogObjectTime log_object_time: Single<(), Time>, index::none, write_set::none;
    56 FederatedIdentities federated_identities: ByKey<String, FederatedIdentity>, index::none, write_set::none;
    57 OauthClientUpdates oauth_client_updates: ByKey<String, Time>, index::none, write_set::none;
    58 IdTokenKeyTable id_token_key: Single<(), IdTokenKey>, index::none, write_set::none;
    60 PostureAttributeTable posture_attributes: ById<NodeId, posture::PostureAttributes>, index::posture_attributes, write_set::posture;
    61 Services services: ByKey<ServiceName, Service>, service::index::services, write_set::service;
    62 ServiceApprovals service_approvals: ByKey<ServiceName, service::Approvals>, service::index::approvals, write_set::service_approvals;
    63 ServiceRoutings service_routings: ByKey<ServiceName, ServiceRouting>, index::none, write_set::service_routing;
    64 Advertisements advertisements: ByKey<NodeId, Advertisement>, service::index::advertisements, write_set::advertisement;
    65 OnlineSince online_since: ById<NodeId, u64>, service::index::online_since, write_set::none;
    66 ClientUpdateTable client_updates: ById<NodeId, client_update::ClientUpdate>, index::none, write_set::none;
    67 PodReplicas pod_replicas: Few<u64, PodReplica>, index::none, write_set::none;
    68 AuthKeyUses auth_key_uses: ById<AuthKeyId, u64>, index::none, write_set::none;
    69 LockConsentTable lock_consent: Single<(), LockConsent>, index::none, write_set::lock;
    70 LockActivationTable lock_activation: Single<(), LockActivation>, index::none, write_set::lock;
    71 LockEntries lock_entries: ByKey<u64, tka::Aum>, lock::index::entries, write_set::lock;
    72 LockKeys lock_keys: ById<NodeId, tka::LockKey>, index::none, write_set::none;
    73 NodeSignatures node_signatures: ById<NodeId, tka::NodeKeySignature>, lock::index::signatures, write_set::signature;
    74 FormerLocks former_locks: ByKey<u64, FormerLock>, index::none, write_set::lock;
    75 FormerLockEntries former_lock_entries: ByKey<tka::AumHash, u64>, index::none, write_set::none;
    79 FunnelTable funnel: Single<(), FunnelActivation>, index::none, write_set::funnel;
    80 IngressNodes ingress_nodes: Few<ReplicaId, NodeId>, index::none, write_set::funnel;
    81 IngressReports ingress_reports: Few<ReplicaId, IngressReport>, index::none, write_set::funnel;
    82 ClockHistoryTable clock_history: Single<(), clock::ClockHistory>, index::none, write_set::none;
    83 Withdrawals withdrawals: Few<ReplicaId, Withdrawal>, index::none, write_set::replica;
    84 WebhookAlerts webhook_alerts: ByKey<(u64, u64), Alert>, index::none, write_set::none;
    85 AttemptedAlerts attempted_alerts: Few<u64, Vec<(u64, AlertKind)>>, index::none, write_set::none;
    86 Conditions conditions: ByKey<(ReplicaId, String), ()>, index::none, write_set::none;
    87 DuplicateSessions duplicate_sessions: ByKey<SessionId, ()>, index::none, write_set::none;
    88 FormerUrls former_urls: Few<String, ()>, index::none, write_set::none;
    89 FormerUrlNodes former_url_nodes: ByKey<NodeId, quorumscale_tailcfg::NodeKey>, index::none, write_set::none;
    90 TakeoverPermits takeover_permits: ById<NodeId, TakeoverPermit>, index::none, write_set::none;
    91 ApiKeyOwners api_key_owners: ByKey<u64, UserId>, index::none, write_set::none;
    92 ProviderTable providers: Single<(), provider_registry::ProviderRegistry>, index::none, write_set::none;
    93 RetiredTags retired_tags: ByKey<String, AuthKeyId>, index::none, write_set::none;
    94 FormerNames former_names: ByKey<String, former_names::FormerName>, former_names::reindex, write_set::none;
    95 AuditDetails audit_details: Compressed<u64, audit::stored_detail::StoredDetail>, audit::detail::reindex, write_set::none;
    96 PublicAddresses public_addresses: ById<NodeId, std::net::IpAddr>, index::none, write_set::posture;
    97 ImpliedRoutes implied_routes: ById<NodeId, IpNet>, index::none, write_set::none;
    98 TrashItems trash: ByKey<(u64, u64), trash::TrashItem>, trash::reindex, write_set::none;
    99 TrashLimitsTable trash_limits: Single<(), trash::TrashLimits>, index::none, write_set::none;
    100 RestorationTable restoration: Single<(), restoration::Restoration>, index::none, write_set::none;
    101 StrandedClients stranded_clients: ByKey<String, restoration::StrandedClient>, index::none, write_set::none;
    102 People people: ById<UserId, people::Person>, people::reindex, write_set::none;
    103 Accounts accounts: ById<UserId, people::accounts::Account>, index::none, write_set::none;
    104 UserInvites user_invites: ByKey<String, people::invites::Invite>, index::none, write_set::none;
    105 SignInBuckets sign_in_buckets: ByKey<(u64, u64), Time>, index::none, write_set::none;
    106 UserApproval user_approval: Single<(), ()>, index::none, write_set::none;
    107 Directories directories: ByKey<String, people::directory::Directory>, index::none, write_set::none;
    108 DirectoryUsers directory_users: ById<UserId, people::directory::DirectoryUser>, index::directory_users, write_set::none;
    109 DirectoryGroups directory_groups: ByKey<u64, people::directory::DirectoryGroup>, index::none, write_set::none;
    110 AuthKeyCreators auth_key_creators: ByKey<u64, UserId>, index::none, write_set::none;
    111 TaggedNodeCreators tagged_node_creators: ById<NodeId, UserId>, index::none, write_set::none;
    112 TailnetTable tailnet: Single<(), tailnets::Tailnet>, index::none, write_set::all_maps;
    113 Shares shares: ByKey<u64, sharing::Share>, index::none, write_set::none;
    114 ReceivedShares received_shares: ByKey<(u64, u64), sharing::ReceivedShare>, index::none, write_set::none;
    115 Guests guests: ById<NodeId, sharing::GuestAddresses>, sharing::reindex, write_set::none;
    116 SupersededLogins superseded_logins: ByKey<AuthId, std::net::IpAddr>, joining::superseded::reindex, write_set::none;
    117 StaleMaps stale_maps: ByKey<NodeId, joining::stale_maps::StaleMap>, joining::stale_maps::reindex, write_set::none;
    118 RetiredRelays retired_relays: Few<ReplicaId, retired_relays::RetiredRelay>, index::none, write_set::replica;
    119 Issuances issuances: ByKey<String, people::issuance::Issuance>, index::none, write_set::none;
    120 PendingLinks pending_links: Single<(), ()>, index::none, write_set::none;
    121 HourlyUsage hourly_usage: ByKey<(u64, u64), tailnets::usage::UsageRecord>, index::none, write_set::none;
    122 DailyUsage daily_usage: ByKey<(u64, u64), tailnets::usage::UsageRecord>, index::none, write_set::none;
    123 Outbox outbox: ByKey<String, outbox::Email>, outbox::reindex, write_set::none;
    124 OfflineAlerts offline_alerts: ById<NodeId, ()>, index::none, write_set::none;
    125 AbsentSince absent_since: ById<NodeId, u64>, index::none, write_set::none;
    126 AbsenceClock absence_clock: Single<(), absence::ObservedTime>, index::none, write_set::none;
    127 WakeAddresses wake_addresses: ById<NodeId, wake::MacAddress>, index::none, write_set::none;
    128 FunnelDomains funnel_domains: ByKey<String, Vec<funnel_domains::DomainHost>>, index::none, write_set::none;
    129 Handover handover: Single<(), Time>, index::none, write_set::none;
    130 DeletedLogins deleted_logins: ByKey<String, ()>, index::none, write_set::none;
    132 Confirmations confirmations: ById<UserId, confirmation::Confirmation>, confirmation::reindex, write_set::none;
    133 AllowListTable allow_lists: Single<(), allow_lists::ProviderLists>, index::none, write_set::none;
    135 PolicyNames policy_names: ByKey<String, policy_names::Binding>, policy_names::reindex, write_set::none;
    136 LoginNames login_names: ByKey<String, tailnets::login_names::LoginName>, index::none, write_set::none;
    141 ForwardingNotice forwarding_notice: Single<(), Time>, index::none, write_set::none;
    142 CopyStatusTable copy_status: Single<(), restoration::CopyStatus>, index::none, write_set::none;
    143 GenerationTable generation: Single<(), crate::generation::GenerationRecord>, index::none, write_set::none;
    150 UpgradeTable upgrade: Single<(), crate::upgrade::Upgrade>, index::none, write_set::none;
    160 Managed managed: ByKey<String, String>, index::none, write_set::none;
    170 SuppliedKeys supplied_keys: ByKey<String, bool>, index::none, write_set::none;
    180 Apps apps: ByKey<u64, crate::apps::App>, index::none, write_set::funnel;
    181 AppTokens app_tokens: ByKey<String, crate::apps::tokens::AppToken>, index::none, write_set::none;
    182 AppRecords app_records: ByKey<String, crate::apps::records::Records>, index::none, write_set::none;
    183 AppFormerUsers app_former_users: ByKey<String, Vec<crate::apps::former_users::FormerUser>>, index::none, write_set::none;
}

pub(crate) fn row<T: Table>(key: impl Borrow<T::Key>, record: &T::Record) -> Row {
    Row { key: stored_key::<T>(key.borrow()), value: Some(stored_value(record)) }
}

fn load_into<T: Table>(
    state: &mut State,
    key: &[u8],
    value: Option<&[u8]>,
    encode: bool,
) -> serde_json::Result<Option<Vec<u8>>> {
    let row_key = read_key::<T>(key)?;
    let (old, new) = match value {
        Some(value) => (None, Some(Arc::new(serde_json::from_slice::<T::Record>(value)?))),
        None => (T::get(&state.tables, &row_key), None),
    };
    let encoded = new.as_deref().filter(|_| encode).map(stored_value::<T::Record>);
    T::replace(state, row_key, old.as_deref(), new);
    Ok(encoded)
}

pub(super) fn read_key<T: Table>(stored: &[u8]) -> serde_json::Result<T::Key> {
    T::Key::read(&stored[1..]).ok_or_else(|| serde::de::Error::custom("malformed key"))
}

/// Encodes a record's key for storage.
pub(super) fn stored_key<T: Table>(key: &T::Key) -> Vec<u8> {
    // Most keys then need a single allocation.
    let mut bytes = Vec::with_capacity(32);
    bytes.push(T::NUMBER);
    key.write(&mut bytes);
    bytes
}

/// Encodes a record for storage.
pub(super) fn stored_value<R: Serialize + ?Sized>(record: &R) -> Vec<u8> {
    // Growing the buffer from a small size would copy a node's record four times.
    let mut value = Output(Vec::with_capacity((4 * size_of_val(record)).max(128)));
    serde_json::to_writer(&mut value, record).expect("records should serialize to JSON");
    value.0
}

/// A buffer for JSON. Most writes are one byte of punctuation, for which `Vec` would call `memcpy`.
struct Output(Vec<u8>);

impl io::Write for Output {
    #[inline]
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        match bytes {
            [byte] => self.0.push(*byte),
            _ => self.0.extend_from_slice(bytes),
        }
        Ok(())
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
