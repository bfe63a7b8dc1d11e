//! Declares for each table whether it counts toward the quota, what an import does with it, which of its fields are
//! audited, and what it refers to. `declaration` defines the terms, and `lifecycle` carries them out.
//!
//! These decide the outcome of commands, so a change to an existing declaration needs `State::has_current_rules`.

use super::ForwardingNotice;
use super::declaration::Export::{Adjusted, Local, Portable};
use super::declaration::OnDelete::{Cascade, Handled, Stays};
use super::declaration::OnMerge::{Combined, Moved};
use super::declaration::OnNewOwner::{Cleared, Kept};
use super::declaration::OnTrash::{Lost, Rechecked, Restored};
use super::declaration::Quota::{Counted, Exempt};
use super::declaration::{Declaration, Declared, Of, Parent};
use super::{
    AbsenceClock, AbsentSince, Accounts, AcmeChallengeTable, Advertisements, ApiKeyOwners, ApiKeys, AttemptedAlerts,
    AuditDetails, AuditTable, AuthKeyCreators, AuthKeyUses, Certificates, ClientUpdateTable, ClockHistoryTable,
    ClockTable, ClusterEvents, Conditions, ConfiguredDnsNames, ConsoleSessions, CountersTable, DailyUsage, Directories,
    DirectoryGroups, DirectoryUsers, DnsRecords, DnsTable, DuplicateSessions, FederatedIdentities, FileSettingsTable,
    FormerLockEntries, FormerLocks, FormerNames, FormerUrlNodes, FormerUrls, ForwardingReportTable, FunnelDomains,
    FunnelTable, Guests, Handover, HourlyUsage, IdTokenKeyTable, ImpliedRoutes, Imports, Incarnations, IngressNodes,
    IngressReports, Invitations, Issuances, LockActivationTable, LockConsentTable, LockEntries, LockKeys,
    LogObjectTime, LogStreamTable, LoginRetryDeadlines, Logins, NodeSignatures, Nodes, OauthClientUpdates,
    OauthClients, OfflineAlerts, OnlineSince, Outbox, PendingLinks, People, PodReplicas, PolicyHistory, PolicyTable,
    PostureAttributeTable, PreAuthKeys, Primaries, ProviderTable, PublicAddresses, ReceivedShares, RefreshTokens,
    RememberedRequests, ReplicaAccessTable, Replicas, Requests, Reservations, RestorationTable, RetiredRelays,
    RetiredTags, ServerKeysTable, ServiceApprovals, ServiceRoutings, Services, Sessions, SettingsTable,
    SettingsVersion, Shares, SignInBuckets, SshApprovals, SshChecks, StaleMaps, StoredSettings, StrandedClients,
    SupersededLogins, Table, TaggedNodeCreators, TailnetTable, TakeoverPermits, TrashItems, TrashLimitsTable,
    UserApproval, UserInvites, Users, VirtualIpTable, WakeAddresses, WebhookAlerts, WebhookAttempts, WebhookEvents,
    WebhookQueues, Webhooks, Withdrawals,
};
use super::{AllowListTable, Confirmations, CopyStatusTable, DeletedLogins, GenerationTable, UpgradeTable};
use super::{AppFormerUsers, AppRecords, AppTokens, Apps, LoginNames, Managed, PolicyNames, SuppliedKeys};
use crate::{
    ApiKeyId, AuditTarget as Target, AuthKeyId, ConsoleSessionKind, NodeId, Owner, UserId, apps, audit, funnel_domains,
    people, policy_names, setting_references, sharing, trash,
};
use serde_json::json;

macro_rules! declare {
    ($($Table:ident: $quota:ident, $export:ident, $audit:ident $fields:tt, [$($link:ident $terms:tt),* $(,)?];)*) => {$(
        impl Declared for $Table {
            fn declaration() -> Declaration {
                let links: Vec<Vec<_>> = vec![$(Of::<Self>::$link $terms),*];
                let (audit, links) = (Of::<Self>::$audit $fields, links.into_iter().flatten().collect());
                Declaration { number: Self::NUMBER, quota: $quota, export: $export, audit, links }
            }
        }
    )*};
}

declare! {
    // Bookkeeping
    ClockTable: Exempt, Adjusted, unaudited(), [];
    ClockHistoryTable: Exempt, Adjusted, unaudited(), [];
    CountersTable: Exempt, Adjusted, unaudited(), [];
    Incarnations: Counted, Local, unaudited(), [];
    Requests: Counted, Local, unaudited(), [];
    RememberedRequests: Exempt, Portable, unaudited(), [];
    AuditTable: Exempt, Adjusted, unaudited(), [];
    AuditDetails: Exempt, Adjusted, unaudited(), [];
    Imports: Counted, Portable, unaudited(), [];
    RestorationTable: Counted, Adjusted, unaudited(), [];
    StrandedClients: Counted, Adjusted, unaudited(), [];
    TrashItems: Exempt, Adjusted, unaudited(), [
        on_merge(trash::follow_merge),
        on_new_owner(trash::decisions::follow_owner),
    ];

    // The cluster
    ServerKeysTable: Counted, Local, unaudited(), [];
    CopyStatusTable: Counted, Local, unaudited(), [];
    GenerationTable: Counted, Local, unaudited(), [];
    UpgradeTable: Counted, Local, unaudited(), [];
    Replicas: Counted, Local, unaudited(), [];
    ReplicaAccessTable: Counted, Local, unaudited(), [part_of(Parent::Replica, Handled)];
    Withdrawals: Counted, Local, unaudited(), [part_of(Parent::Replica, Handled)];
    FileSettingsTable: Counted, Local, unaudited(), [part_of(Parent::Replica, Handled)];
    RetiredRelays: Exempt, Local, unaudited(), [];
    HourlyUsage: Exempt, Local, unaudited(), [];
    DailyUsage: Exempt, Local, unaudited(), [];
    PodReplicas: Counted, Local, audited(|pod| feature("pod", *pod), |_, it| json!({"replica": it.replica})), [];
    Invitations: Counted, Local, audited(|_| Target::Tailnet, audit::fields::replica_invitation), [];
    Certificates: Counted, Local, unaudited(), [];
    VirtualIpTable: Counted, Local, unaudited(), [];
    ClusterEvents: Counted, Local, unaudited(), [];
    LoginNames: Exempt, Local, unaudited(), [];
    FormerUrls: Counted, Local, unaudited(), [];
    FormerUrlNodes: Counted, Local, unaudited(), [of_node(Handled, Lost, Kept)];
    FunnelTable: Counted, Local, audited(|()| Target::Tailnet, |(), _| json!({"funnel": true})), [];
    FunnelDomains: Counted, Local,
        audited(|_| Target::Tailnet, |name, hosts| json!({name: Vec::from_iter(hosts.iter().map(|it| it.node.to_string()))})), [
        refers(Parent::Node, Stays, |_, hosts| hosts.iter().map(|host| host.node).collect()),
        on_merge(funnel_domains::follow_merge),
    ];
    IngressNodes: Counted, Local, unaudited(), [refers(Parent::Node, Handled, |_, node| vec![*node])];
    IngressReports: Counted, Local, unaudited(), [part_of(Parent::Replica, Handled)];

    // Settings, policy and DNS
    TailnetTable: Counted, Adjusted, audited(|()| Target::Tailnet, audit::fields::tailnet), [];
    SettingsTable: Counted, Portable,
        audited(|()| Target::Settings, |(), it| json!({"dns.base_domain": it.base_domain})), [];
    StoredSettings: Counted, Portable, audited(|_| Target::Settings, |key, it| json!({key: audit::fields::setting(&it.value)})), [
        on_merge(setting_references::follow_merge),
    ];
    SettingsVersion: Counted, Portable, unaudited(), [];
    TrashLimitsTable: Counted, Portable, unaudited(), [];
    UserApproval: Counted, Portable, unaudited(), [];
    ProviderTable: Counted, Portable, unaudited(), [];
    AllowListTable: Exempt, Portable, unaudited(), [];
    PolicyTable: Counted, Portable, audited(|()| Target::Policy, |(), it| json!({"version": it.version})), [];
    PolicyHistory: Exempt, Portable, unaudited(), [];
    PolicyNames: Counted, Portable, unaudited(), [
        refers(Parent::User, Stays, |_, it| it.users()),
        on_merge(policy_names::follow::follow_merge),
    ];
    Managed: Counted, Portable, unaudited(), [];
    RetiredTags: Counted, Portable, unaudited(), [];
    DnsTable: Counted, Portable, audited(|()| Target::Settings, |(), it| audit::fields::nameservers(it)), [];
    DnsRecords: Counted, Portable, audited(|_| Target::Dns, |_, it| json!({it.name.to_string(): it.data})), [];
    ConfiguredDnsNames: Counted, Portable, unaudited(), [];
    Reservations: Counted, Portable, audited(|_| Target::Addresses, |net, it| json!({net.to_string(): it.comment})), [];

    // People
    Users: Counted, Portable, audited(user, |_, it| audit::fields::user(it)), [];
    People: Exempt, Portable, audited(user, audit::fields::person), [of_user(Cascade, Rechecked, Combined)];
    Accounts: Counted, Portable, audited(user, audit::fields::account), [of_user(Cascade, Lost, Moved)];
    // Without its token, the identity provider could no longer end a restored user's access.
    RefreshTokens: Counted, Portable, unaudited(), [of_user(Cascade, Restored, Moved)];
    Confirmations: Exempt, Portable, unaudited(), [
        of_user(Cascade, Restored, Combined),
        on_merge(crate::confirmation::follow_merge),
    ];
    UserInvites: Counted, Portable, audited(|_| Target::Tailnet, audit::fields::invitation), [
        refers(Parent::User, Handled, |_, it| vec![it.user]),
        names_user(Stays, |it| it.inviter.as_mut()),
    ];
    DeletedLogins: Counted, Portable, unaudited(), [];
    PendingLinks: Exempt, Portable, unaudited(), [];
    Handover: Exempt, Portable, unaudited(), [];
    SignInBuckets: Exempt, Portable, unaudited(), [];
    Directories: Counted, Portable, audited(|_| Target::Tailnet, |domain, it| audit::fields::directory(domain, it)), [
        names_user(Stays, |it| it.creator.as_mut()),
    ];
    DirectoryUsers: Counted, Portable, audited(user, audit::fields::directory_user), [
        of_user(Handled, Restored, Moved),
        refers(Parent::Directory, Handled, |_, it| vec![it.domain.clone()]),
    ];
    DirectoryGroups: Counted, Portable, audited(|id| feature("scim-group", *id), audit::fields::directory_group), [
        refers(Parent::Directory, Handled, |_, it| vec![it.domain.clone()]),
    ];

    // Credentials
    Issuances: Exempt, Portable, unaudited(), [
        refers(Parent::User, Stays, |_, it| it.people.iter().copied().collect()),
        on_merge(people::issuance::follow_merge),
    ];
    PreAuthKeys: Counted, Portable, audited(|id| Target::AuthKey(*id), |_, it| audit::fields::auth_key(it)), [
        names_user(Handled, |it| it.owner.user_mut()),
        names_user(Stays, |it| it.note.creator.as_mut()),
    ];
    SuppliedKeys: Counted, Portable, unaudited(), [];
    AuthKeyUses: Counted, Portable, unaudited(), [part_of(Parent::AuthKey, Cascade)];
    AuthKeyCreators: Counted, Portable, audited(|id| Target::AuthKey(AuthKeyId(*id)), audit::fields::creator), [
        part_of(Parent::AuthKey, Cascade),
        names_user(Stays, |user| Some(user)),
    ];
    ApiKeys: Counted, Portable, audited(|id| Target::ApiKey(*id), |_, it| audit::fields::api_key(it)), [
        names_user(Stays, |it| it.user.as_mut()),
    ];
    ApiKeyOwners: Counted, Portable,
        audited(|id| Target::ApiKey(ApiKeyId(*id)), |_, user| json!({"user": user.to_string()})), [
        part_of(Parent::ApiKey, Cascade),
        names_user(Stays, |user| Some(user)),
    ];
    OauthClients: Counted, Portable, audited(|id| Target::Client(id.clone()), |_, it| audit::fields::oauth_client(it)), [
        names_user(Stays, |it| it.note.creator.as_mut()),
    ];
    OauthClientUpdates: Counted, Portable, unaudited(), [];
    FederatedIdentities: Counted, Portable,
        audited(|id| Target::Client(id.clone()), |_, it| audit::fields::federated_identity(it)), [
        names_user(Stays, |it| it.creator.as_mut()),
    ];
    ConsoleSessions: Exempt, Portable, audited(|id| Target::Session(id.clone()), |_, it| audit::fields::session(it)), [
        refers(Parent::User, Handled, |_, it| match it.kind {
            ConsoleSessionKind::Member(user) => vec![user],
            ConsoleSessionKind::Link | ConsoleSessionKind::Browser => vec![],
        }),
    ];
    IdTokenKeyTable: Counted, Portable, audited(|()| Target::Tailnet, |(), it| json!({"idTokenKey": it.id})), [];

    // Nodes. A merge transfers them one by one, because each needs a check.
    Nodes: Counted, Adjusted, audited(node, |_, it| audit::fields::node(it)), [
        refers(Parent::User, Handled, |_, it| if let Owner::User(user) = it.owner { vec![user] } else { vec![] }),
        refers(Parent::AuthKey, Handled, |_, it| Vec::from_iter(it.auth_key)),
    ];
    TaggedNodeCreators: Counted, Portable, audited(node, audit::fields::creator), [
        of_node(Cascade, Restored, Kept),
        names_user(Stays, |user| Some(user)),
    ];
    // A transfer or another owner's login clears these. New tags from an admin don't.
    PostureAttributeTable: Counted, Portable, audited(node, |_, it| audit::fields::attributes(it)), [
        of_node(Cascade, Rechecked, Kept),
    ];
    ImpliedRoutes: Counted, Portable, unaudited(), [of_node(Cascade, Rechecked, Kept)];
    PublicAddresses: Counted, Portable, unaudited(), [of_node(Cascade, Lost, Kept)];
    ClientUpdateTable: Counted, Portable, unaudited(), [of_node(Cascade, Lost, Kept)];
    AcmeChallengeTable: Counted, Portable, unaudited(), [of_node(Cascade, Lost, Kept)];
    ForwardingReportTable: Counted, Portable, unaudited(), [of_node(Cascade, Lost, Kept)];
    FormerNames: Exempt, Portable, unaudited(), [names_user(Stays, |it| it.owner.user_mut())];
    Primaries: Counted, Adjusted, unaudited(), [refers(Parent::Node, Handled, |_, node| vec![*node])];
    Sessions: Counted, Adjusted, unaudited(), [refers(Parent::Node, Handled, |id, _| vec![id.node])];
    DuplicateSessions: Counted, Adjusted, unaudited(), [part_of(Parent::Session, Cascade)];
    OfflineAlerts: Exempt, Portable, unaudited(), [of_node(Cascade, Restored, Kept)];
    // A restored node gets the full period again.
    AbsentSince: Exempt, Local, unaudited(), [of_node(Cascade, Lost, Cleared)];
    ForwardingNotice: Exempt, Portable, unaudited(), [];
    AbsenceClock: Exempt, Local, unaudited(), [];
    WakeAddresses: Counted, Portable, audited(node, |_, it| json!({"mac": it.to_string()})), [
        of_node(Cascade, Restored, Kept),
    ];
    OnlineSince: Counted, Adjusted, unaudited(), [of_node(Handled, Lost, Kept)];

    // Logins and SSH checks
    Logins: Counted, Portable, unaudited(), [];
    SupersededLogins: Exempt, Portable, unaudited(), [part_of(Parent::Login, Cascade)];
    LoginRetryDeadlines: Counted, Portable, unaudited(), [of_node(Cascade, Lost, Kept)];
    TakeoverPermits: Counted, Portable, unaudited(), [of_node(Cascade, Lost, Cleared)];
    StaleMaps: Exempt, Portable, unaudited(), [of_node(Stays, Lost, Kept)];
    SshChecks: Counted, Portable, unaudited(), [
        decided_for(Stays, |it| vec![it.source, it.destination], |txn, id| txn.delete::<SshChecks>(id)),
    ];
    // An approval records both owners, and applies only while they are the same.
    SshApprovals: Counted, Portable, unaudited(), [refers(Parent::Node, Stays, |(from, to), _| vec![*from, *to])];

    // Services
    Services: Counted, Portable, audited(|name| Target::Service(name.clone()), |_, it| audit::fields::service(it)), [];
    ServiceApprovals: Counted, Portable, audited(|name| Target::Service(name.clone()), audit::fields::hosts), [
        part_of(Parent::Service, Handled),
        refers(Parent::Node, Handled, |_, hosts| hosts.keys().copied().collect()),
    ];
    ServiceRoutings: Counted, Adjusted, unaudited(), [part_of(Parent::Service, Handled)];
    Advertisements: Counted, Portable, unaudited(), [of_node(Handled, Lost, Kept)];

    // Applications
    Apps: Counted, Local, audited(apps::edit::audit_target, |_, it| audit::fields::app(it)), [
        on_merge(apps::edit::follow_merge),
    ];
    AppRecords: Counted, Local, unaudited(), [];
    AppFormerUsers: Exempt, Local, unaudited(), [
        refers(Parent::User, Stays, |_, row| row.iter().map(|it| it.user).collect()),
        on_merge(apps::former_users::follow_merge),
    ];
    AppTokens: Counted, Local, audited(|_| Target::Tailnet, |_, it| audit::fields::app_token(it)), [
        names_user(Handled, |it| Some(&mut it.user)),
    ];

    // Tailnet lock
    LockConsentTable: Counted, Portable, audited(|()| Target::Tailnet, audit::fields::lock_consent), [
        decided_for(Stays, |it| Vec::from_iter(it.node), |txn, key| txn.delete::<LockConsentTable>(key)),
    ];
    LockActivationTable: Counted, Portable, audited(|()| Target::Tailnet, |(), _| json!({"lock": true})), [];
    LockEntries: Counted, Portable, unaudited(), [];
    LockKeys: Counted, Portable, audited(node, |_, key| json!({"lockKey": key.to_string()})), [
        of_node(Cascade, Rechecked, Kept),
    ];
    NodeSignatures: Counted, Portable, audited(node, |_, it| json!({"signer": it.signer().to_string()})), [
        of_node(Cascade, Rechecked, Kept),
    ];
    FormerLocks: Counted, Portable, unaudited(), [];
    FormerLockEntries: Counted, Portable, unaudited(), [];

    // Sharing
    Shares: Counted, Portable, audited(|id| feature("share", *id), audit::fields::share), [
        decided_for(Handled, |it| vec![it.terms.node], |txn, id| sharing::revoke(txn, *id)),
        names_user(Stays, |it| it.terms.sharer.as_mut()),
    ];
    ReceivedShares: Counted, Portable, audited(|(_, user)| Target::User(UserId(*user)), audit::fields::received_share), [
        refers(Parent::User, Handled, |_, it| vec![it.user]),
        on_merge(sharing::follow_merge),
    ];
    Guests: Counted, Portable, unaudited(), [];

    // Deliveries
    Webhooks: Counted, Portable, audited(|id| Target::Webhook(*id), |_, it| audit::fields::webhook(it)), [];
    WebhookQueues: Exempt, Portable, unaudited(), [part_of(Parent::Webhook, Cascade)];
    WebhookAttempts: Counted, Portable, unaudited(), [part_of(Parent::Webhook, Cascade)];
    AttemptedAlerts: Counted, Portable, unaudited(), [part_of(Parent::Webhook, Cascade)];
    WebhookEvents: Exempt, Portable, unaudited(), [refers(Parent::Webhook, Handled, |(id, _), _| vec![*id])];
    WebhookAlerts: Counted, Portable, unaudited(), [refers(Parent::Webhook, Handled, |(id, _), _| vec![*id])];
    Outbox: Exempt, Local, unaudited(), [];
    Conditions: Counted, Portable, unaudited(), [];
    LogStreamTable: Counted, Adjusted, audited(|()| Target::Tailnet, audit::fields::log_stream), [];
    LogObjectTime: Counted, Portable, unaudited(), [];
}

fn node(id: &NodeId) -> Target {
    Target::Node(*id)
}

fn user(id: &UserId) -> Target {
    Target::User(*id)
}

fn feature(kind: &str, id: u64) -> Target {
    Target::Feature { kind: kind.into(), id }
}
