//! The replicated state, and the commands that change it.
//!
//! This crate is pure: it has no clock, randomness or I/O. [`State::apply`] is the only way to change a [`State`], and
//! the command carries the time and any random values. Replicas that applied the same log are equal, which
//! [`State::hash`] verifies. The maps share structure, so cloning a state for a reader copies only a few pointers.
//!
//! | Module | Contents |
//! |---|---|
//! | `command`, `outcome`, `change` | the commands, their results, and the changes that subscribers receive |
//! | [`previous_release`] | the one switch between the rules of the previous release and this one's |
//! | `migrate` | the conversion of older data |
//! | `command/envelope`, `command/rules` | a command's tailnet and caller; its scope, permission, urgency and cost |
//! | `apply/` | the effect of each command, with one file per topic |
//! | `record` | nodes, keys and replicas; other records have their own modules, such as `user` and `dns` |
//! | `table`, `index` | one map per kind of record with one stored row per record, and the derived indexes |
//! | `view` | [`State`] and its queries |
//! | `node_access` | whether a node has access, and where device approval and key expiry are enforced |
//! | [`setting_rules`] | the rules for settings, whichever command changes them |
//! | `approval` | the nodes, routes and service hosts that are pending or rejected |
//! | `service/` | Tailscale Services, their hosts, and the choice of a host for each client |
//! | `lock/` | tailnet lock: the consent to enable it, its log, and the nodes' signatures |
//! | `features/` | the features that own their records and commands, such as [`people`], [`trash`] and [`sharing`] |
//! | [`tailnets`] | further tailnets on the cluster |
//! | `role`, `user_access` | roles, and the groups from an identity provider |

#![forbid(unsafe_code)]

pub mod access_token;
mod acme_challenge;
mod addresses;
mod apply;
mod approval;
mod audit;
mod audit_detail;
mod audit_range;
mod audit_values;
mod authority;
mod bookkeeping;
mod certificate;
mod change;
mod changed_keys;
mod client_access;
mod client_update;
mod clock_history;
mod cluster_event;
mod command;
mod console;
mod credential;
mod dns;
mod features;
mod federation;
mod former_names;
mod funnel;
mod id;
mod id_token;
mod import;
mod index;
mod invitation;
mod key_expiry;
mod key_hash;
mod key_owners;
mod lock;
mod log_stream;
mod migrate;
mod names;
mod node_access;
mod node_warnings;
mod oauth;
mod ordered;
mod outcome;
mod posture;
pub mod previous_release;
mod provider;
mod provider_registry;
mod record;
mod refusal;
mod revocation;
mod role;
mod scope;
mod service;
pub mod setting_names;
pub mod setting_rules;
mod settings;
mod settings_drift;
mod ssh_check;
mod state_hash;
mod stateful_set;
mod table;
pub mod tailnets;
mod takeover;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod user;
mod user_access;
mod view;
mod webhook;
mod wireguard;
mod withdrawal;
mod write_set;

pub use acme_challenge::{AcmeChallenge, AcmeChallenges, AcmeDigest, AcmeDigestError, CertificateDenied};
pub use apply::{
    INVITATION_KEPT, LOGINS_BOUND, LOGINS_PER_SOURCE_BOUND, LONGEST_LOGIN, MAX_LOGINS, MAX_LOGINS_PER_SOURCE,
    MAX_WEBHOOK_BACKLOG, MAX_WEBHOOKS, REVOKED_KEPT,
};
pub use approval::Unapproved;
pub use audit::{Actor, AdminAction, AuditRecord, Origin};
pub use audit_detail::{AuditAuthor, AuditChange, AuditFacts, AuditResource, AuditTarget};
pub use audit_values::{AuditValue, AuditValues};
pub use authority::{Authority, Root};
pub use bookkeeping::LEADER_TICK_INTERVAL;
pub use certificate::{
    Certificate, CertificateChallenge, CertificateFailure, CertificateId, CertificateOrder, CertificateStep,
    IssuedCertificate,
};
pub use change::{Batch, Change, NodeChange, ServiceChange};
pub use client_access::*;
pub use clock_history::{CLOCK_PULSE, CLOCK_TOLERANCE, ClockCorrection};
pub use cluster_event::*;
pub use command::envelope::{Caller, Envelope, OperatorAccess};

pub use command::rules::{Removal, Urgency};
pub use command::{
    COMMAND_FORMAT, ClientReport, Command, Expiry, NodeUpdate, Probe, Proposal, Registration, RequestId, login_source,
};
pub use console::{ConsoleSession, ConsoleSessionKind, Issuer};
pub use credential::Credential;
pub use dns::{DnsEdit, DnsName, DnsProfile, DnsRecord, DnsValueError, ManagedDns, Nameserver, RecordData};
pub use features::*;
pub use federation::{FederatedIdentity, FederationEdit, TrustRules};
pub use funnel::{FUNNEL_PORTS, FunnelActivation, FunnelEdit, IngressHealth, IngressReport};
pub use id::{ApiKeyId, AuthId, AuthIdError, AuthKeyId, NodeId, ReplicaId, UserId};
pub use id_token::IdTokenKey;
pub use import::{
    AdoptedKey, Import, Imported, LastNumbers, PackedImport, given_name_fault, label_of, user_name_fault,
};
pub use invitation::{Admission, Invitation, InvitationStep};
pub use key_expiry::ExpirySwitch;
pub use key_hash::{Argon2id, KeyHash, KeyHashError, SlowHash, key_parts, shown_part};
pub use lock::{
    FormerLock, LOCK_CONSENT_LIFETIME, LockActivation, LockConsent, LockCredentials, LockEdit, LockRefusal,
    MAX_APPENDED_ENTRIES, MAX_STAGED_SIGNATURES, PendingGenesis,
};
pub use log_stream::*;
pub use node_access::NodeAccess;
pub use node_access::{Authorized, Denied};
pub use oauth::{KeyNote, OauthClient, OauthSettings};
pub use outcome::{Done, Outcome, Refused, tagged_devices};
pub use posture::{
    MAX_POSTURE_ATTRIBUTES, PostureAttribute, PostureEdit, PostureError, PostureName, PostureSetting, PostureUpdate,
    PostureValue,
};
pub use previous_release::PREVIOUS_FORMAT;
pub use provider::ProviderUser;
pub use provider_registry::ProviderReport;
pub use quorumscale_tka as tka;
pub use quorumscale_util::time::Time;
pub use record::{
    Allocation, ApiKey, Endpoint, LoginDecision, Node, Owner, PendingLogin, PolicyText, PreAuthKey, RegisterMethod,
    Relay, Replica, Reservation, SecretHash, ServerKeys, SessionId, Settings, Standing, Tag, TagError,
};
pub use refusal::{Conflict, Limit, NodeConflict, TailnetConflict, TrashConflict, UserConflict};
pub use role::{Role, RoleError};
pub use scope::{Scope, ScopeError};
pub use service::{
    AdvertisedService, Advertisement, AutoApprovals, HostApproval, HostDecision, HostHealth, MAX_ADVERTISED_PORTS,
    MAX_ADVERTISED_SERVICES, MAX_SERVICE_HOSTS, MAX_SERVICE_PORTS, MAX_SERVICES, Service, ServiceClient,
    ServiceConflict, ServiceEdit, ServiceError, ServiceHost, ServiceName, ServicePort, ServicePorts,
    ServicePrecondition, ServiceRouting, ServiceSpec,
};
pub use settings::{CoreChange, SettingsEdit, StoredValue};
pub use settings_drift::{FileSetting, FileSettings};
pub use ssh_check::{SshApproval, SshCheck, SshVerdict};
pub use state_hash::{KindHash, StateHash};
pub use stateful_set::PodReplica;
pub use tailnets::TailnetId;
pub use takeover::TakeoverPermit;
pub use user::User;
pub use user_access::{GracePeriod, RefreshToken, UserAccess};
pub use view::{Applied, LoadError, Row, State};
pub use webhook::*;
pub use wireguard::{Masquerade, Wireguard, WireguardPeer};
pub use withdrawal::Withdrawal;
