//! The replicated state, and the commands that change it.
//!
//! This crate is pure: it has no clock, randomness or I/O. [`State::apply`] is the only way to change a [`State`], and
//! the command carries the time and any random values. Replicas that applied the same log are equal, which
//! [`State::hash`] verifies. The maps share structure, so cloning a state for a reader copies only a few pointers.
//!
//! Each resource has one module with its records, its queries and the effects of its commands, such as `node`, `user`,
//! `login`, `credential`, `dns`, [`people`], [`trash`] and [`wake`]. These modules are shared by all of them:
//!
//! | Module | Contents |
//! |---|---|
//! | `command` | [`Command`], its tailnet and caller, its encoding, and its scope, permission, urgency and cost |
//! | `outcome`, `refusal`, `change` | a command's result, and the changes that subscribers receive |
//! | `apply` | the transaction, deduplication, and the rules that follow every command |
//! | `table`, `index` | one map per kind of record with one stored row per record, and the derived indexes |
//! | `view`, `load` | [`State`] itself, and its conversion to and from rows |
//! | `audit` | the audit log, whose entries are derived from the written records |
//! | [`tailnets`] | further tailnets on the cluster, each of which is a complete [`State`] |
//! | [`previous_release`] | the one switch between the rules of the previous release and this one's |
//! | `migrate` | the conversion of older data |

#![forbid(unsafe_code)]

pub mod absence;
pub mod access_token;
mod acme_challenge;
mod apply;
pub mod apps;
mod audit;
mod bookkeeping;
mod certificate;
mod change;
mod changed_keys;
mod clock;
mod command;
mod credential;
mod dns;
mod funnel;
pub mod funnel_domains;
pub mod generation;
mod id;
mod id_token;
mod import;
mod index;
pub mod joining;
mod load;
mod lock;
mod log_stream;
mod login;
pub mod lookup;
pub mod managed;
mod migrate;
mod node;
mod ordered;
pub mod outbox;
mod outcome;
pub mod people;
mod policy;
pub mod policy_names;
pub mod previous_release;
mod refusal;
mod replica;
pub mod restoration;
pub mod retired_relays;
pub mod revision;
mod service;
pub mod setting_names;
pub mod setting_references;
pub mod setting_rules;
mod settings;
pub mod sharing;
mod ssh_check;
mod state_hash;
mod table;
pub mod tailnets;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod trash;
pub mod upgrade;
mod user;
mod view;
pub mod wake;
mod webhook;
mod write_set;

pub use acme_challenge::{AcmeChallenge, AcmeChallenges, AcmeDigest, AcmeDigestError, CertificateDenied};
pub use apply::dedupe::{EarlierAttempt, request_key};
pub use audit::detail::{AuditAuthor, AuditChange, AuditFacts, AuditResource, AuditTarget};
pub use audit::revoking::may_revoke;
pub use audit::values::{AuditValue, AuditValues};
pub use audit::{Actor, AdminAction, AuditRecord, Origin, wording};
pub use bookkeeping::LEADER_TICK_INTERVAL;
pub use certificate::{
    Certificate, CertificateChallenge, CertificateFailure, CertificateId, CertificateOrder, CertificateStep,
    IssuedCertificate,
};
pub use change::{Batch, Change, NodeChange, ServiceChange};
pub use clock::{CLOCK_PULSE, CLOCK_TOLERANCE, ClockCorrection};
pub use command::envelope::{Caller, Envelope, OperatorAccess};
pub use command::rules::{Removal, Urgency};
pub use command::{
    COMMAND_FORMAT, ClientReport, Command, Expiry, NodeUpdate, Probe, Proposal, Registration, RequestId, login_source,
};
pub use credential::Credential;
pub use credential::authority::{Authority, Root};
pub use credential::console::{ConsoleSession, ConsoleSessionKind, Issuer};
pub use credential::federation::{FederatedIdentity, FederationEdit, TrustRules};
pub use credential::key_hash::{Argon2id, KeyHash, KeyHashError, SecretHash, SlowHash, key_parts, shown_part};
pub use credential::keys::{ApiKey, PreAuthKey, REVOKED_KEPT};
pub use credential::oauth::{KeyNote, OauthClient, OauthSettings};
pub use credential::role::{Role, RoleError};
pub use credential::scope::{Scope, ScopeError};
pub use dns::{DnsEdit, DnsName, DnsProfile, DnsRecord, DnsValueError, ManagedDns, Nameserver, RecordData};
pub use funnel::{FUNNEL_PORTS, FunnelActivation, FunnelEdit, IngressHealth, IngressReport};
pub use id::{ApiKeyId, AuthId, AuthIdError, AuthKeyId, NodeId, ReplicaId, UserId};
pub use id_token::IdTokenKey;
pub use import::{
    AdoptedKey, Import, Imported, LastNumbers, PackedImport, given_name_fault, label_of, user_name_fault,
};
pub use load::{LoadError, Loaded, Unhashed};
pub use lock::{
    FormerLock, LOCK_CONSENT_LIFETIME, LockActivation, LockConsent, LockCredentials, LockEdit, LockRefusal,
    MAX_APPENDED_ENTRIES, MAX_STAGED_SIGNATURES, PendingGenesis,
};
pub use log_stream::{
    LogBucket, LogCompression, LogDelivery, LogDestination, LogStream, LogStreamConfig, LogStreamEdit,
    LogStreamFailure, LogStreamProgress,
};
pub use login::{
    LOGINS_BOUND, LOGINS_PER_SOURCE_BOUND, LONGEST_LOGIN, LoginDecision, MAX_LOGINS, MAX_LOGINS_PER_SOURCE,
    PendingLogin, TakeoverPermit,
};
pub use node::access::{Authorized, Denied, NoAccess, NodeAccess};
pub use node::approval::Unapproved;
pub use node::fixed_addresses::Reservation;
pub use node::owner::{Owner, Tag, TagError};
pub use node::posture::{
    MAX_POSTURE_ATTRIBUTES, PostureAttribute, PostureEdit, PostureError, PostureName, PostureSetting, PostureUpdate,
    PostureValue,
};
pub use node::session::SessionId;
pub use node::ssh_forwarding::SshForwarding;
pub use node::warnings::EXPIRY_NOTICE;
pub use node::wireguard::{Masquerade, Wireguard, WireguardPeer};
pub use node::{Endpoint, ExpirySwitch, Node, RegisterMethod};
pub use outcome::{Done, Outcome, Refused, tagged_devices};
pub use policy::PolicyText;
pub use previous_release::PREVIOUS_FORMAT;
pub use quorumscale_tka as tka;
pub use quorumscale_util::time::Time;
pub use refusal::{Conflict, Limit, Missing, NodeConflict, TailnetConflict, TrashConflict, UserConflict};
pub use replica::client_access::{
    AdmissionHold, ClientAccessEdit, LeaseHolder, LeasePhase, Predecessor, ReplicaAccess, VirtualIpLease,
    VirtualIpReadiness, Withdrawal,
};
pub use replica::cluster_event::{ClusterEvent, ClusterEventKind, ClusterHistory, EventSubject, MAX_CLUSTER_EVENTS};
pub use replica::invitation::{Admission, INVITATION_KEPT, Invitation, InvitationStep};
pub use replica::stateful_set::PodReplica;
pub use replica::{Relay, Replica, ServerKeys, Standing};
pub use service::{
    AdvertisedService, Advertisement, AutoApprovals, HostApproval, HostDecision, HostHealth, MAX_ADVERTISED_PORTS,
    MAX_ADVERTISED_SERVICES, MAX_SERVICE_HOSTS, MAX_SERVICE_PORTS, MAX_SERVICES, Service, ServiceClient,
    ServiceConflict, ServiceEdit, ServiceError, ServiceHost, ServiceName, ServicePort, ServicePorts,
    ServicePrecondition, ServiceRouting, ServiceSpec,
};
pub use settings::drift::{FileSetting, FileSettings};
pub use settings::{Allocation, CoreChange, Settings, SettingsEdit, StoredValue};
pub use ssh_check::{SshApproval, SshCheck, SshVerdict};
pub use state_hash::{BulkHasher, KindHash, StateHash};
pub use tailnets::TailnetId;
pub use user::User;
pub use user::access::{GracePeriod, RefreshToken, UserAccess};
pub use user::allow_lists::{self, AllowLists, ProviderLists};
pub use user::confirmation::{self, Lapse};
pub use user::groups::UserGroups;
pub use user::provider::ProviderUser;
pub use user::provider_registry::ProviderReport;
pub use view::{Applied, Row, State};
pub use webhook::apply::{MAX_WEBHOOK_BACKLOG, MAX_WEBHOOKS};
pub use webhook::{
    Alert, AlertData, AlertKind, BrokenForwarding, ConditionGroup, MAX_CONDITIONS, QueuedEvent, Webhook,
    WebhookAttempt, WebhookEdit, WebhookEvent, WebhookEventKind, WebhookProvider, WebhookQueue, WebhookSubject,
    WebhookSubscription, WebhookSubscriptionError, WebhookUrl,
};
