//! The JSON objects of the REST API (`/api/v1`), which the server and the CLI share. They follow Headscale's
//! conventions: camelCase keys in alphabetical order, 64-bit numbers as strings, and RFC 3339 timestamps.

mod cluster;
mod console;
mod events;
mod keys;
mod lock;
mod network;
mod nodes;
mod policy;
mod responses;
mod users;
mod version;

pub use cluster::{ClusterEvent, ClusterEventList, Invitation, InvitationList, NewInvitation};
pub use console::{ConsoleLink, ConsoleSession, ConsoleSessions};
pub use events::{AuditList, AuditRecord, ChangeEvent};
pub use keys::{ApiKey, DeviceCapabilities, KeyCapabilities, NewDevices, PreAuthKey, TailnetKey};
pub use lock::{LockActivation, LockConsent, LockEnabled, LockStatus, NamedNode, NodeSample, TrustedLockKey};
pub use network::{
    Dns, DnsRecord, Nameserver, NetworkSetting, NetworkSettings, RelayRegion, Reservation, Reservations,
    SettingDifference,
};
pub use nodes::{NoAccess, Node, PendingAuth, PendingAuthList, REGISTER_METHODS, WireguardConfig};
pub use policy::{AccessChange, PolicyComparison, PolicyDiff, PolicyHistory, PolicyOfVersion, PolicyVersion};
pub use quorumscale_admin::LocalSettings;
pub use quorumscale_admin::error::ProblemDetail;
pub use quorumscale_admin::import::{ImportAnswer, ImportRequest, PrivateKeyText};
pub use responses::{Empty, Problem};
pub use users::{User, UserRole, UserRoles};
pub use version::{CompilerInfo, VersionInfo};

pub use crate::funnel::types::{
    FunnelCheck, FunnelCheckKind, FunnelCheckState, FunnelIngress, FunnelNode, FunnelNodeList, FunnelNodeState,
    FunnelStatus, IngressState,
};
pub use crate::inbox::types::{Inbox, InboxItem, InboxKind};
pub use crate::keys::search::{AuthKeyDetails, AuthKeyList};
pub use crate::nodes::client_update::{ClientUpdate, ClientUpdateStatus, ClientUpdates, MAX_CHECKED_NODES};
pub use crate::nodes::machines::types::{
    Machine, MachineDetails, MachineList, MachineProperty, MachineSort, MachineStatus,
};
pub use quorumscale_admin::attributes::{NodeAttribute, NodeAttributes};
pub use quorumscale_admin::nodes::health::{HealthWarning, NodeHealth, NodeHealthStatus, WarningSeverity};

pub use crate::policy::recording::{Recorder, RecorderState, RecordingRule, RecordingStatus};
pub use crate::services::types::{
    HostApproval, HostState, Service, ServiceHost, ServiceList, ServiceSetup, UndefinedService,
};

pub use crate::v2::webhook::{Webhook, WebhookDeliveries, WebhookDelivery, WebhookList, WebhookStatus};
pub use quorumscale_admin::formats::ZERO_TIME;

// Shared with the CLI, and not part of the stable API.
pub use crate::cluster::upgrade::{UpgradePhase, UpgradeProgress, UpgradeReplica, UpgradeStatus};
pub use crate::cluster::{ClusterAnswer, debug_bundle};
pub use quorumscale_admin::error_text;
pub use quorumscale_admin::wireguard::file as wireguard_file;
