//! The JSON objects of the REST API (`/api/v1`), which the server and the CLI share. They follow Headscale's
//! conventions: camelCase keys in alphabetical order, 64-bit numbers as strings, and RFC 3339 timestamps.

use crate::rest::formats;
use quorumscale_dns::DnsSettings;
use quorumscale_state::Time;
use quorumscale_tailcfg::DerpMap;
use quorumscale_util::Built;
use quorumscale_util::sensitive::Sensitive;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use tokio::sync::watch;

pub use crate::inbox::types::{Inbox, InboxItem, InboxKind};
pub use crate::keys::search::{AuthKeyDetails, AuthKeyList};
pub use crate::nodes::attributes::{NodeAttribute, NodeAttributes};
pub use crate::nodes::client_update::{ClientUpdate, ClientUpdateStatus};
pub use crate::nodes::health::{HealthWarning, NodeHealth, NodeHealthStatus, WarningSeverity};
pub use crate::nodes::machines::types::{
    Machine, MachineDetails, MachineList, MachineProperty, MachineSort, MachineStatus,
};

pub use crate::services::types::{
    HostApproval, HostState, Service, ServiceHost, ServiceList, ServiceSetup, UndefinedService,
};

pub use crate::v2::webhook::{Webhook, WebhookDeliveries, WebhookDelivery, WebhookList, WebhookStatus};

// Shared with the CLI, and not part of the stable API.
#[doc(hidden)]
pub use crate::{nodes::wireguard::file as wireguard_file, rest::error_text};

/// Go's zero time, which Headscale prints for "never set".
pub const ZERO_TIME: &str = "0001-01-01T00:00:00Z";

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct User {
    pub created_at: String,
    /// Whether an admin or the identity provider disabled the user. Absent if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub disabled: bool,
    pub display_name: String,
    pub email: String,
    pub id: String,
    pub name: String,
    pub profile_pic_url: String,
    pub provider: String,
    pub provider_id: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PreAuthKey {
    pub acl_tags: Vec<String>,
    pub created_at: String,
    pub ephemeral: bool,
    pub expiration: Option<String>,
    pub id: String,
    /// The full key when it is created, and `hskey-auth-PREFIX-***` afterward.
    pub key: String,
    /// Whether the key's nodes skip approval. Absent if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub preapproved: bool,
    pub reusable: bool,
    pub used: bool,
    pub user: Option<User>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ApiKey {
    pub created_at: String,
    pub expiration: Option<String>,
    pub id: String,
    /// When the key was last used, to the minute.
    pub last_seen: Option<String>,
    /// A free-form label for the key's owner.
    pub owner: String,
    /// `hskey-api-PREFIX-***`.
    pub prefix: String,
    /// `admin`, `network-admin`, or `read-only` for an auditor.
    pub role: String,
    /// The name of the user who created the key in the console. The key never has more rights than this user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
}

/// An auth key (`auth`) or OAuth client (`client`) in `/api/v2`, in Tailscale's format.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TailnetKey {
    pub capabilities: KeyCapabilities,
    pub created: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub description: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires: Option<String>,
    /// The key's lifetime, measured from its creation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expiry_seconds: Option<u64>,
    pub id: String,
    /// Whether the key is expired, revoked or used up.
    pub invalid: bool,
    /// The secret, which is returned only when the key is created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    pub key_type: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revoked: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
    /// The user who owns the key's nodes, or who created the OAuth client.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_id: Option<String>,
}

/// The capabilities of a [`TailnetKey`] that is an auth key.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyCapabilities {
    pub devices: DeviceCapabilities,
}

/// The device-related part of [`KeyCapabilities`].
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct DeviceCapabilities {
    pub create: NewDevices,
}

/// The properties of the devices that a key registers.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NewDevices {
    pub ephemeral: bool,
    /// Whether the devices skip approval.
    pub preauthorized: bool,
    pub reusable: bool,
    /// Go clients send `null` for an empty list.
    #[serde(deserialize_with = "none_if_null")]
    pub tags: Vec<String>,
}

fn none_if_null<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}

/// Audit log entries, newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct AuditList {
    pub records: Vec<AuditRecord>,
}

/// An entry in the audit log.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AuditRecord {
    /// The resource type and the operation, such as `user.create`.
    pub action: String,
    /// The actor, such as an API key, an operating system user on a replica, or an auth key.
    pub by: String,
    /// The details of the change. May be empty.
    pub detail: String,
    /// The origin of the request: an IP address or a socket.
    pub from: String,
    /// The entry's ID, which increases over time.
    pub id: String,
    /// The affected resource.
    pub subject: String,
    pub time: String,
}

/// A console session or an unused sign-in link.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConsoleSession {
    pub created_at: String,
    pub expiration: String,
    pub id: String,
    /// Whether this is an unused sign-in link.
    pub is_link: bool,
    /// Whether it is a read-only session that exists only on the responding replica. Absent if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_outage: bool,
    pub owner: String,
    /// `admin`, `network-admin`, `member`, or `read-only` for an auditor.
    pub role: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct ConsoleSessions {
    pub sessions: Vec<ConsoleSession>,
}

/// A single-use link for signing in to the console.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConsoleLink {
    pub url: String,
    /// The secret part of the URL.
    pub key: String,
    pub expiration: String,
    /// The reason that the cluster could not store a regular session. Present only for a read-only outage link.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub read_only_reason: Option<String>,
    /// The same link at other addresses of the responding replica, in case `url` cannot be reached.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub other_urls: Vec<String>,
}

/// The history of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterEventList {
    pub answered_by: u64,
    /// Set without a quorum: events that other replicas recorded after this time may be missing.
    pub stale_since: Option<String>,
    /// The events that are `ongoing`, regardless of the limit.
    pub faults: Vec<ClusterEvent>,
    /// Newest first.
    pub events: Vec<ClusterEvent>,
}

/// A change in the health, leadership, membership or backups of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterEvent {
    pub time: String,
    /// `replica-down`, `replica-back`, `replica-started`, `leader-elected`, `quorum-lost`, `quorum-restored`,
    /// `member-listed`, `member-added`, `member-changed`, `member-moved`, `member-removed`, `backup-failed` or
    /// `backup-recovered`. Later releases may add more.
    pub kind: String,
    /// The replica that the event is about.
    pub replica: Option<u64>,
    pub text: String,
    pub observed_by: u64,
    /// Whether the event is the start of a fault that is not over.
    pub ongoing: bool,
    /// False while only the responding replica has the event.
    pub replicated: bool,
}

/// The logins and SSH sessions that are awaiting approval, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct PendingAuthList {
    pub pending: Vec<PendingAuth>,
}

/// A pending login, or an SSH session that the policy requires approval for.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PendingAuth {
    /// The source address of a login. Empty for SSH sessions.
    pub address: String,
    pub auth_id: String,
    pub client_version: String,
    pub created_at: String,
    /// The destination of an SSH session.
    pub destination: String,
    pub expiration: String,
    /// `login` or `ssh`.
    pub kind: String,
    /// The local user that an SSH session logs in as.
    pub local_user: String,
    /// The name of the requesting node.
    pub name: String,
    pub os: String,
    /// The tags that the node requested.
    pub tags: Vec<String>,
}

/// The changes since the previous event.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct ChangeEvent {
    /// The last log index that this replica has applied.
    pub index: String,
    /// Any of `cluster`, `login`, `node`, `policy`, `settings` and `user`. Empty in a keepalive event.
    pub kinds: Vec<String>,
    /// The IDs of the changed nodes, or `null` if there are too many to list.
    pub nodes: Option<Vec<String>>,
}

/// Headscale's names for the node registration methods.
pub const REGISTER_METHODS: [&str; 4] =
    ["REGISTER_METHOD_UNSPECIFIED", "REGISTER_METHOD_AUTH_KEY", "REGISTER_METHOD_CLI", "REGISTER_METHOD_OIDC"];

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Node {
    pub approved_routes: Vec<String>,
    pub available_routes: Vec<String>,
    /// Whether the node is blocked until an administrator approves it. Absent if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub awaits_approval: bool,
    pub created_at: String,
    pub disco_key: String,
    pub expiry: Option<String>,
    pub given_name: String,
    pub id: String,
    pub ip_addresses: Vec<String>,
    pub last_seen: Option<String>,
    pub machine_key: String,
    /// The host name that the node reports.
    pub name: String,
    pub node_key: String,
    pub online: bool,
    pub pre_auth_key: Option<PreAuthKey>,
    #[schemars(extend("enum" = REGISTER_METHODS))]
    pub register_method: String,
    /// The routes that the node currently serves: primary subnet routes and exit routes.
    pub subnet_routes: Vec<String>,
    pub tags: Vec<String>,
    pub user: Option<User>,
    /// Whether it is a plain WireGuard peer, which is never shown as online. Absent if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub wireguard: bool,
}

/// The stored policy versions, newest first. The first is the active one.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct PolicyHistory {
    pub versions: Vec<PolicyVersion>,
}

/// The metadata of a current or past policy version.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PolicyVersion {
    pub author: String,
    pub bytes: String,
    pub in_force: bool,
    /// The earlier version that this one restored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restores: Option<String>,
    /// A short summary of the changes.
    pub summary: String,
    pub updated_at: String,
    pub version: String,
}

/// A policy version, including its text.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PolicyOfVersion {
    pub author: String,
    pub policy: String,
    pub updated_at: String,
    pub version: String,
}

/// The difference between two policy versions.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct PolicyDiff {
    pub from: String,
    pub to: String,
    /// A unified diff, which is empty if the versions are identical.
    pub diff: String,
}

/// The access that would be gained and lost by replacing the active policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PolicyComparison {
    /// The changes, with losses first and those that affect the most nodes at the top.
    pub changes: Vec<AccessChange>,
    /// The number of changes that are not listed.
    pub more: usize,
    /// The number of nodes that lose access.
    pub losing_machines: usize,
    pub gaining_machines: usize,
    /// False if the policies are too large to compare completely.
    pub complete: bool,
}

/// A group of nodes that gain or lose the same access.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AccessChange {
    /// `lost` or `gained`.
    pub change: String,
    /// Users, tags and groups in policy syntax, and nodes by name.
    pub sources: Vec<String>,
    pub destinations: Vec<String>,
    /// Ports as in a policy (`443`, `udp:53`), `ssh as root`, or an application's capability.
    pub access: String,
    /// The number of nodes that currently match the sources.
    pub source_machines: usize,
    pub destination_machines: usize,
    /// The change, described in a sentence.
    pub text: String,
}

/// The DNS and relay settings that clients receive, with the source of each value.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NetworkSettings {
    /// The responding replica. Other replicas may have different configuration files.
    pub answered_by: u64,
    pub settings: Vec<NetworkSetting>,
    pub relays: Vec<RelayRegion>,
    /// The settings for which a replica's file differs from the cluster. The cluster's value takes precedence.
    pub differences: Vec<SettingDifference>,
}

/// A setting and its source.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NetworkSetting {
    /// The configuration key, such as `dns.nameservers.global`.
    pub key: String,
    pub values: Vec<String>,
    /// `cluster`, or `file` for the responding replica's configuration file.
    pub from: String,
}

/// A region of interchangeable relays.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct RelayRegion {
    pub id: u32,
    pub code: String,
    pub name: String,
    /// `cluster` for a replica's built-in relay, or `file` for `derp.urls` or `derp.paths` on the responding replica.
    pub from: String,
    /// The replica that runs the relay.
    pub replica: Option<u64>,
    /// Host names or addresses, with a port.
    pub relays: Vec<String>,
}

/// A difference between a replica's configuration file and the cluster's settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct SettingDifference {
    pub replica: u64,
    pub text: String,
}

/// The replica-local state that `GET /network` and `GET /cluster` report. Passed as a request extension.
#[derive(Clone)]
pub struct LocalSettings {
    pub dns: watch::Receiver<Arc<DnsSettings>>,
    pub derp_map: watch::Receiver<Arc<DerpMap>>,
    /// Returns the expiry of the main listener's current certificate.
    pub certificate_end: Arc<dyn Fn() -> Option<Time> + Send + Sync>,
    pub messages: quorumscale_util::live::Live<quorumscale_client_messages::MessageSettings>,
    /// The reason, if any, that certificate authorities cannot find this replica's name server.
    pub delegation_problem: watch::Receiver<Option<String>>,
}

/// An RFC 9457 error (`application/problem+json`). Clients of Headscale 0.29 and earlier read `code` and `message`.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct Problem {
    pub title: String,
    pub status: u16,
    pub detail: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<ProblemDetail>,
    pub code: u16,
    pub message: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct ProblemDetail {
    pub message: String,
    /// The location in the request, such as `body.name` or `query.limit`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub location: String,
    /// The invalid value.
    #[serde(skip_serializing_if = "serde_json::Value::is_null")]
    pub value: serde_json::Value,
}

/// A newly created invitation for a replica, including its token.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NewInvitation {
    pub expiration: String,
    pub id: String,
    /// The dead replica that the new one replaces.
    pub replaces: Option<u64>,
    /// The secret that the new replica joins with. Anyone who has it can join the cluster.
    pub token: String,
}

/// An invitation, without its token.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct Invitation {
    /// The address of the replica that accepted the invitation.
    pub address: Option<String>,
    pub created: String,
    pub expiration: String,
    pub id: String,
    /// The dead replica that the new one replaces.
    pub replaces: Option<u64>,
    /// The replica that accepted the invitation.
    pub replica: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct InvitationList {
    pub invitations: Vec<Invitation>,
}

/// An empty response: `{}`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Empty {}

/// The build information in `/version` and `version -o json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct VersionInfo {
    pub version: String,
    pub commit: String,
    pub build_time: String,
    /// The compiler. The field keeps Headscale's name for compatibility.
    pub go: CompilerInfo,
    pub dirty: bool,
}

/// The compiler and the platform, using Go's platform names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CompilerInfo {
    pub version: String,
    pub os: String,
    pub arch: String,
}

/// The Headscale release whose API is fully implemented.
const HEADSCALE: &str = "0.29.2";

impl VersionInfo {
    /// Returns the response for `/version`. Headscale clients detect features by comparing versions, so the version
    /// starts with a Headscale release: `0.29.2+quorumscale.0.3.0`.
    pub fn for_programs() -> Self {
        let own = Self::current();
        Self { version: format!("{HEADSCALE}+quorumscale.{}", own.version), ..own }
    }

    /// Returns the information for this build.
    pub fn current() -> Self {
        let os = match std::env::consts::OS {
            "macos" => "darwin",
            other => other,
        };
        let arch = match std::env::consts::ARCH {
            "x86_64" => "amd64",
            "aarch64" => "arm64",
            "x86" => "386",
            other => other,
        };
        let built = Built::of_this_program();
        // A build may set a variable to an empty string.
        let known = |text: Option<&str>| text.filter(|text| !text.is_empty()).unwrap_or("unknown").to_owned();
        let commit = known(built.commit);
        Self {
            version: env!("CARGO_PKG_VERSION").into(),
            commit: commit.trim_end_matches("-dirty").into(),
            build_time: known(built.time),
            go: CompilerInfo {
                version: concat!("rust", env!("CARGO_PKG_RUST_VERSION")).into(),
                os: os.into(),
                arch: arch.into(),
            },
            dirty: commit.ends_with("-dirty"),
        }
    }
}

/// The body of `POST /import`. The content uses an internal format that may change between releases.
#[derive(Clone, Debug, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ImportRequest {
    /// Validates the import without applying it.
    #[serde(default)]
    pub dry_run: bool,
    /// The server's Noise key, as `privkey:` and hex digits.
    #[schemars(with = "formats::PrivateKey")]
    pub noise_private_key: PrivateKeyText,
    /// All records as JSON, compressed with zstd and encoded in base64.
    #[schemars(with = "String")]
    pub content: quorumscale_state::PackedImport,
}

/// The response to an [`ImportRequest`].
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ImportAnswer {
    /// Whether this request applied the import.
    pub applied: bool,
    /// Whether the same content was already imported, in which case nothing changed.
    pub repeated: bool,
    /// Notes for the operator, one sentence each.
    pub notes: Vec<String>,
}

/// A private key that serializes in plain text. `Debug` redacts it.
#[derive(Clone, Debug)]
pub struct PrivateKeyText(pub quorumscale_tailcfg::PrivateKey);

impl Serialize for PrivateKeyText {
    fn serialize<S: serde::Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_str(&Sensitive::new(self.0.reveal()))
    }
}

impl<'de> Deserialize<'de> for PrivateKeyText {
    fn deserialize<D: serde::Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        let text = Sensitive::new(String::deserialize(d)?);
        text.parse().map(Self).map_err(serde::de::Error::custom)
    }
}

/// The DNS settings from the cluster and from the responding replica's configuration file.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Dns {
    pub base_domain: String,
    pub nameservers: Vec<Nameserver>,
    pub records: Vec<DnsRecord>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DnsRecord {
    pub name: String,
    /// Whether the replicas' name servers serve the record publicly.
    pub public: bool,
    /// `cluster` or `file`.
    pub source: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub value: String,
    /// The reason that the record may not resolve. Empty if there is no problem.
    pub warning: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Nameserver {
    pub address: String,
    /// The domain that the name server is used for. Empty for all domains.
    pub domain: String,
    /// `cluster` or `file`.
    pub source: String,
    pub use_with_exit_node: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Reservations {
    pub reservations: Vec<Reservation>,
}

/// A range of addresses that is not assigned to new nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Reservation {
    pub comment: String,
    pub created_at: String,
    pub prefix: String,
}

/// A plain WireGuard peer, with the configuration that it needs to accept clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct WireguardConfig {
    /// A `[Peer]` section for each client that can see the peer, in the format of `wg addconf`.
    pub config: String,
    pub dns: Vec<String>,
    pub jailed: bool,
    pub public_key: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct UserRoles {
    pub users: Vec<UserRole>,
}

/// The role and the groups of a user.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct UserRole {
    /// Whether an admin or the identity provider disabled the user.
    pub disabled: bool,
    /// Whether an admin disabled the user, which a login does not undo.
    pub disabled_by_admin: bool,
    /// The groups at the identity provider, as policies name them.
    pub groups: Vec<String>,
    pub id: String,
    /// The time by which the user must log in again. Set during the grace period after the provider rejects their
    /// token.
    pub login_deadline: Option<String>,
    pub name: String,
    /// When the user was last refreshed from the identity provider, or `null` without a refresh token.
    pub refreshed_at: Option<String>,
    /// `admin`, `network-admin`, `auditor` or `member`.
    pub role: String,
}
