//! The REST API's objects (`/api/v1`), as Headscale shapes them: camelCase,
//! 64-bit numbers as strings, times in RFC 3339, keys in alphabetical order.
//! The server renders them; the command line reads and prints the same types.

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
    /// In full in the answer to its creation, else `hskey-auth-PREFIX-***`.
    pub key: String,
    /// Whether its nodes need no approval. Absent if false.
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
    /// When it last let somebody in, to the minute.
    pub last_seen: Option<String>,
    /// Whose key it is, in an administrator's words.
    pub owner: String,
    /// `hskey-api-PREFIX-***`.
    pub prefix: String,
    /// `admin`, `network-admin`, or `read-only` for an auditor.
    pub role: String,
    /// The name of the user who created the key in the console. The key never has more rights than this user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
}

/// A key as `/api/v2` has it, in Tailscale's shape: one for machines (`auth`), or an OAuth client (`client`).
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TailnetKey {
    pub capabilities: KeyCapabilities,
    pub created: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub description: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires: Option<String>,
    /// From its creation on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expiry_seconds: Option<u64>,
    pub id: String,
    /// Whether it is good for nothing any more.
    pub invalid: bool,
    /// The secret, in the answer to its creation alone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    pub key_type: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revoked: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
    /// Whose nodes it makes, or who made the OAuth client.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_id: Option<String>,
}

/// What a [`TailnetKey`] for machines lets its holder do.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyCapabilities {
    pub devices: DeviceCapabilities,
}

/// As [`KeyCapabilities`], to devices.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct DeviceCapabilities {
    pub create: NewDevices,
}

/// The devices that a key makes.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NewDevices {
    pub ephemeral: bool,
    /// Whether nobody has to let them in.
    pub preauthorized: bool,
    pub reusable: bool,
    /// Go's clients send `null` for none.
    #[serde(deserialize_with = "none_if_null")]
    pub tags: Vec<String>,
}

fn none_if_null<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}

/// Changes that people made, from the newest on.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct AuditList {
    pub records: Vec<AuditRecord>,
}

/// One change that somebody made.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AuditRecord {
    /// A kind of thing and what was done to it, as in `user.create`.
    pub action: String,
    /// Who: an API key, an operating system's user on a replica, a pre-authenticated key.
    pub by: String,
    /// What changed; may be empty.
    pub detail: String,
    /// Where from: an IP address, or a socket.
    pub from: String,
    /// Ascends with time.
    pub id: String,
    /// What it was done to.
    pub subject: String,
    pub time: String,
}

/// Who is signed in to the console, or could be with a link.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConsoleSession {
    pub created_at: String,
    pub expiration: String,
    pub id: String,
    /// Whether it is a link that nobody has used yet.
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

/// A link that signs in to the console once.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConsoleLink {
    pub url: String,
    /// The part of the URL that signs in.
    pub key: String,
    pub expiration: String,
    /// Present if the link starts a read-only outage session: why the cluster could not store a regular one.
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

/// What waits for an administrator's decision, the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct PendingAuthList {
    pub pending: Vec<PendingAuth>,
}

/// A machine that wants to join, or an SSH session that the policy wants approved.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PendingAuth {
    /// Where a login came from; empty for SSH sessions.
    pub address: String,
    pub auth_id: String,
    pub client_version: String,
    pub created_at: String,
    /// Where an SSH session goes to.
    pub destination: String,
    pub expiration: String,
    /// `login` or `ssh`.
    pub kind: String,
    /// Whom an SSH session logs in as.
    pub local_user: String,
    /// The machine that asks.
    pub name: String,
    pub os: String,
    /// The tags that it asks for.
    pub tags: Vec<String>,
}

/// What changed since the event before.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct ChangeEvent {
    /// The position in the log up to which this replica has applied everything.
    pub index: String,
    /// `cluster`, `login`, `node`, `policy`, `settings`, `user`; none: the replica is there, and nothing changed.
    pub kinds: Vec<String>,
    /// The changed nodes; `null`: too many to name.
    pub nodes: Option<Vec<String>>,
}

/// How nodes came in, as Headscale names it.
pub const REGISTER_METHODS: [&str; 4] =
    ["REGISTER_METHOD_UNSPECIFIED", "REGISTER_METHOD_AUTH_KEY", "REGISTER_METHOD_CLI", "REGISTER_METHOD_OIDC"];

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Node {
    pub approved_routes: Vec<String>,
    pub available_routes: Vec<String>,
    /// Whether it has no access until an administrator approves it. Absent if false.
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
    /// The host name as the machine says it.
    pub name: String,
    pub node_key: String,
    pub online: bool,
    pub pre_auth_key: Option<PreAuthKey>,
    #[schemars(extend("enum" = REGISTER_METHODS))]
    pub register_method: String,
    /// The routes that go through this node now: primary subnet routes, and exit routes.
    pub subnet_routes: Vec<String>,
    pub tags: Vec<String>,
    pub user: Option<User>,
    /// Whether it is a plain WireGuard peer, which is never shown as online. Absent if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub wireguard: bool,
}

/// The policies that are kept, from the newest, which is in force.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct PolicyHistory {
    pub versions: Vec<PolicyVersion>,
}

/// A policy that is or was in force, without its text.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PolicyVersion {
    pub author: String,
    pub bytes: String,
    pub in_force: bool,
    /// The version whose text it put in force anew.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restores: Option<String>,
    /// What it changed, in a few words.
    pub summary: String,
    pub updated_at: String,
    pub version: String,
}

/// A policy with its text.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PolicyOfVersion {
    pub author: String,
    pub policy: String,
    pub updated_at: String,
    pub version: String,
}

/// How two policies differ.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct PolicyDiff {
    pub from: String,
    pub to: String,
    /// Unified; empty: they are the same.
    pub diff: String,
}

/// Who would gain and who would lose access with another policy than the one in force.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PolicyComparison {
    /// Losses first, and of those the ones that concern most machines.
    pub changes: Vec<AccessChange>,
    /// How many more changes there are.
    pub more: usize,
    /// How many machines lose something, and how many gain something.
    pub losing_machines: usize,
    pub gaining_machines: usize,
    /// `false`: the policies are so large that only a part was compared.
    pub complete: bool,
}

/// Machines that gain or lose something alike.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AccessChange {
    /// `lost` or `gained`.
    pub change: String,
    /// Users, tags and groups as a policy names them; machines by their names.
    pub sources: Vec<String>,
    pub destinations: Vec<String>,
    /// Ports as in a policy (`443`, `udp:53`), `ssh as root`, or an application's capability.
    pub access: String,
    /// How many machines there are of each at the moment.
    pub source_machines: usize,
    pub destination_machines: usize,
    /// All of it as a sentence.
    pub text: String,
}

/// What clients are told about DNS and relays, and where each value is from.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NetworkSettings {
    /// The replica that answered: others may have other files.
    pub answered_by: u64,
    pub settings: Vec<NetworkSetting>,
    pub relays: Vec<RelayRegion>,
    /// Where the file of a replica contradicts the cluster, whose value is in force.
    pub differences: Vec<SettingDifference>,
}

/// One value.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NetworkSetting {
    /// As the configuration file has it: `dns.nameservers.global`.
    pub key: String,
    pub values: Vec<String>,
    /// `cluster`, or `file`: the configuration file of the replica that answered.
    pub from: String,
}

/// Relays of which a client uses one.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct RelayRegion {
    pub id: u32,
    pub code: String,
    pub name: String,
    /// `cluster`: the relay of a replica; `file`: `derp.urls` or `derp.paths` in the configuration file of the replica
    /// that answered.
    pub from: String,
    /// The replica whose relay it is.
    pub replica: Option<u64>,
    /// Host names or addresses, with a port.
    pub relays: Vec<String>,
}

/// What the configuration file of one replica says otherwise.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct SettingDifference {
    pub replica: u64,
    pub text: String,
}

/// What only the replica that answers knows of itself, and `GET /network` and `GET /cluster` tell: an extension of
/// their requests.
#[derive(Clone)]
pub struct LocalSettings {
    pub dns: watch::Receiver<Arc<DnsSettings>>,
    pub derp_map: watch::Receiver<Arc<DerpMap>>,
    /// When the certificate ends that the main listener shows now.
    pub certificate_end: Arc<dyn Fn() -> Option<Time> + Send + Sync>,
    pub messages: quorumscale_util::live::Live<quorumscale_client_messages::MessageSettings>,
    /// Why CAs would not find this replica's name server.
    pub delegation_problem: watch::Receiver<Option<String>>,
}

/// An error, by RFC 9457 (`application/problem+json`), with what clients of
/// Headscale up to 0.29 read beside it (`code`, `message`).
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
    /// Where in the request: `body.name`, `query.limit`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub location: String,
    /// What was there.
    #[serde(skip_serializing_if = "serde_json::Value::is_null")]
    pub value: serde_json::Value,
}

/// An invitation of a new replica, as it is shown when it is made.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NewInvitation {
    pub expiration: String,
    pub id: String,
    /// The dead replica whose place the new one takes.
    pub replaces: Option<u64>,
    /// What the new machine needs. Whoever has it can join.
    pub token: String,
}

/// An invitation, as it is shown afterwards.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct Invitation {
    /// Where the replica is that accepted it.
    pub address: Option<String>,
    pub created: String,
    pub expiration: String,
    pub id: String,
    /// The dead replica whose place the new one takes.
    pub replaces: Option<u64>,
    /// The replica that accepted it.
    pub replica: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct InvitationList {
    pub invitations: Vec<Invitation>,
}

/// The answer to an operation that has nothing to tell: `{}`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Empty {}

/// What a release says about itself: `/version`, and `version -o json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct VersionInfo {
    pub version: String,
    pub commit: String,
    pub build_time: String,
    /// The compiler; Headscale's key is kept.
    pub go: CompilerInfo,
    pub dirty: bool,
}

/// The compiler and the platform, named as Go names platforms.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CompilerInfo {
    pub version: String,
    pub os: String,
    pub arch: String,
}

/// The release of Headscale whose operations are all here.
const HEADSCALE: &str = "0.29.2";

impl VersionInfo {
    /// What `/version` answers. Programs made for Headscale compare it with releases of Headscale
    /// to know what they may use, so it starts with one: `0.29.2+quorumscale.0.3.0`.
    pub fn for_programs() -> Self {
        let own = Self::current();
        Self { version: format!("{HEADSCALE}+quorumscale.{}", own.version), ..own }
    }

    /// This release.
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
        // A build may set a variable to nothing.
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

/// `POST /import`. The content is as state has it, which is no promise to other programs.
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

/// The answer to [`ImportRequest`].
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ImportAnswer {
    /// It was done now.
    pub applied: bool,
    /// The same was imported before, and nothing has changed.
    pub repeated: bool,
    /// What an operator should know, a sentence each.
    pub notes: Vec<String>,
}

/// A private key as text, secret and all; `Debug` hides it.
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

/// The DNS settings of the cluster, and those in the configuration file of the replica that answers.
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
    /// Whether the replicas' name servers answer it to everybody.
    pub public: bool,
    /// `cluster` or `file`.
    pub source: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub value: String,
    /// Why the record may not be found. Empty if it is.
    pub warning: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Nameserver {
    pub address: String,
    /// The domain that it is used for. Empty: all domains.
    pub domain: String,
    /// `cluster` or `file`.
    pub source: String,
    pub use_with_exit_node: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Reservations {
    pub reservations: Vec<Reservation>,
}

/// Addresses that new nodes do not get.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Reservation {
    pub comment: String,
    pub created_at: String,
    pub prefix: String,
}

/// A plain WireGuard peer, and what it has to know about the clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct WireguardConfig {
    /// A `[Peer]` section for each client that sees it, as `wg addconf` takes them.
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
    /// If the identity provider refuses the user's token during a grace period: when they have to log in again.
    pub login_deadline: Option<String>,
    pub name: String,
    /// When the provider last described the user; `null` without a refresh token.
    pub refreshed_at: Option<String>,
    /// `admin`, `network-admin`, `auditor` or `member`.
    pub role: String,
}
