//! The replicated record types.
//!
//! Records are stored and sent as JSON with named fields, so that older and newer releases can read them. New fields
//! must have a default, and existing fields must not change their meaning.
//!
//! Replicas compare their state, so different releases must also serialize a record to the same bytes. Add new fields
//! last, omit them while they have their default value (`#[serde(default, skip_serializing_if = "…")]`), and set them
//! only from a command whose format all members support ([`Command::format`](super::Command::format)).
//! `tests/fixtures/golden` holds the bytes that each release writes.

use super::{ApiKeyId, AuthId, AuthKeyId, KeyHash, KeyNote, NodeId, ReplicaId, Role, Time, UserId, Wireguard};
use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use quorumscale_tailcfg::{CapVer, DiscoKey, Hostinfo, MachineKey, NodeKey};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

/// A tag: `tag:`, a letter, and then any characters except whitespace and control characters.
///
/// This matches the tags that Headscale accepts in policies and keys, such as `tag:location:sgp1`. Tailscale's clients
/// are stricter (`tailcfg.CheckTag`), and allow only letters, digits and dashes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Tag(String);

/// An error from parsing a [`Tag`]. The messages match Headscale's.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TagError {
    #[error("tag must start with the string 'tag:'")]
    Prefix,
    #[error("tag names must start with a letter, after 'tag:'")]
    FirstLetter,
    #[error("tags must not contain spaces or control characters")]
    Spaces,
}

impl Tag {
    /// Returns the tag, including the `tag:` prefix.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl std::str::FromStr for Tag {
    type Err = TagError;
    fn from_str(text: &str) -> Result<Self, TagError> {
        let name = text.strip_prefix("tag:").ok_or(TagError::Prefix)?;
        if !name.starts_with(|c: char| c.is_ascii_alphabetic()) {
            return Err(TagError::FirstLetter);
        }
        match name.contains(|c: char| c.is_whitespace() || c.is_control()) {
            true => Err(TagError::Spaces),
            false => Ok(Self(text.into())),
        }
    }
}

impl TryFrom<String> for Tag {
    type Error = TagError;
    fn try_from(text: String) -> Result<Self, TagError> {
        text.parse()
    }
}

impl From<Tag> for String {
    fn from(tag: Tag) -> String {
        tag.0
    }
}

impl std::fmt::Display for Tag {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

/// The owner of a node, or of the nodes that an auth key registers: either a user or a set of tags.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Owner {
    /// A personal node.
    User(UserId),
    /// A tagged node. The set is never empty.
    Tags(BTreeSet<Tag>),
}

impl Owner {
    pub(crate) fn user_mut(&mut self) -> Option<&mut UserId> {
        if let Self::User(user) = self { Some(user) } else { None }
    }

    pub fn has_any_tag<'t>(&self, tags: impl IntoIterator<Item = &'t Tag>) -> bool {
        matches!(self, Self::Tags(own) if tags.into_iter().any(|tag| own.contains(tag)))
    }
}

/// A BLAKE2s-256 hash of a key's secret. Secrets have 256 random bits, so a fast hash is safe. Comparison takes
/// constant time.
#[derive(Clone, Copy, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct SecretHash(pub [u8; 32]);

impl SecretHash {
    /// Hashes a secret.
    pub fn of(secret: &str) -> Self {
        Self(*blake2s_simd::blake2s(secret.as_bytes()).as_array())
    }
}

impl PartialEq for SecretHash {
    fn eq(&self, other: &Self) -> bool {
        use subtle::ConstantTimeEq;
        self.0.ct_eq(&other.0).into()
    }
}

impl std::fmt::Debug for SecretHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("(hash)")
    }
}

impl TryFrom<String> for SecretHash {
    type Error = hex::FromHexError;
    fn try_from(text: String) -> Result<Self, Self::Error> {
        let mut bytes = [0; 32];
        hex::decode_to_slice(text, &mut bytes)?;
        Ok(Self(bytes))
    }
}

impl From<SecretHash> for String {
    fn from(hash: SecretHash) -> String {
        hex::encode(hash.0)
    }
}

/// An auth key: `hskey-auth-PREFIX-SECRET`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreAuthKey {
    pub id: AuthKeyId,
    /// A unique, public identifier of 12 hex digits.
    pub prefix: String,
    pub hash: KeyHash,
    pub owner: Owner,
    pub reusable: bool,
    pub ephemeral: bool,
    /// Whether a single-use key has been used. As in Headscale, this is never set for a reusable key.
    pub used: bool,
    /// `None` if the key never expires.
    pub expiration: Option<Time>,
    pub created: Time,
    #[serde(default, skip_serializing_if = "KeyNote::is_empty")]
    pub note: KeyNote,
    /// When the key was revoked. As in Tailscale's API, a revoked key is expired and remains visible for
    /// [`REVOKED_KEPT`](super::REVOKED_KEPT).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revoked: Option<Time>,
    /// Whether nodes that register with the key skip device approval.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub preapproved: bool,
}

impl PreAuthKey {
    /// Returns true if a member created the key for their own nodes.
    pub fn is_self_service(&self) -> bool {
        self.note.creator.is_some_and(|creator| self.owner == Owner::User(creator))
    }
}

/// An API key: `hskey-api-PREFIX-SECRET`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiKey {
    pub id: ApiKeyId,
    /// A unique, public identifier: 12 hex digits, or 7 characters for an imported legacy key.
    pub prefix: String,
    pub hash: KeyHash,
    /// `None` if the key never expires.
    pub expiration: Option<Time>,
    pub created: Time,
    #[serde(
        default = "Role::admin",
        skip_serializing_if = "Role::is_admin",
        serialize_with = "Role::serialize_wire_name"
    )]
    pub role: Role,
    /// The name of the key's holder, as shown in the audit log. May be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub owner: String,
    /// When the key was last used, rounded down to the minute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_used: Option<Time>,
    /// The user who created the key in the console. The key never has more permissions than this user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<UserId>,
}

/// How a node was registered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RegisterMethod {
    AuthKey,
    Cli,
    Oidc,
}

/// An address at which a node may be reachable, and how it was discovered (`tailcfg.EndpointType`, for example 1 for
/// local, 2 for STUN and 3 for port mapping).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    pub addr: SocketAddr,
    pub kind: i32,
}

/// A node of the tailnet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    pub id: NodeId,
    pub machine_key: MachineKey,
    /// Unique among nodes.
    pub node_key: NodeKey,
    /// `None` until the node's first map request.
    pub disco_key: Option<DiscoKey>,
    pub owner: Owner,
    /// The MagicDNS label, unique among nodes.
    pub given_name: String,
    /// Whether an admin chose `given_name`. Otherwise it follows the host name.
    pub renamed: bool,
    pub ipv4: Option<Ipv4Addr>,
    pub ipv6: Option<Ipv6Addr>,
    /// `net_info` and `preferred_derp` keep the last values that the node sent.
    pub hostinfo: Hostinfo,
    pub endpoints: Vec<Endpoint>,
    pub cap_ver: CapVer,
    pub created: Time,
    /// When the node key expires, if ever.
    pub expiry: Option<Time>,
    /// Whether the expiry has been applied.
    pub expired: bool,
    /// When the node was last online, or registered.
    pub last_seen: Option<Time>,
    pub register_method: RegisterMethod,
    /// The auth key that the node registered with, until that key is deleted.
    pub auth_key: Option<AuthKeyId>,
    /// Whether the node is deleted automatically after a period of inactivity.
    pub ephemeral: bool,
    /// When an ephemeral node without a session became inactive, on the leader clock, which pauses while there is no
    /// leader. This is in the future for a node that has registered but not polled yet.
    pub idle_since: Option<Time>,
    /// The routes approved by an admin or the policy, whether or not they are advertised.
    pub approved_routes: BTreeSet<IpNet>,
    /// The session in which a subnet router or service host failed its last probe. Ignored once it is closed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent_in: Option<SessionId>,
    /// The log index of the last command that changed how peers see this node, through its record, its sessions or its
    /// primary routes.
    pub version: u64,
    /// Whether the node has no access until an administrator approves it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_approval: bool,
    /// Set if the node is a plain WireGuard peer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wireguard: Option<Box<Wireguard>>,
    /// Whether the node is waiting for its first approval, which a pre-approved key can grant. Only an admin can
    /// restore a revoked approval.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub never_approved: bool,
    /// Whether an admin set `expiry`, so that a member's auth key cannot extend it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub expiry_set_by_admin: bool,
    /// Whether an admin turned key expiry off or on, if `expiry` does not show it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expiry_switch: Option<super::ExpirySwitch>,
    /// Whether an admin rejected the node. Set only while `awaits_approval` is, which denies the access.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rejected: bool,
    /// The routes that an admin rejected, which the policy cannot approve. None of them is in `approved_routes`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub rejected_routes: BTreeSet<IpNet>,
    /// Whether the node is a replica's Funnel ingress. Only [`FunnelEdit::Join`](super::FunnelEdit::Join) sets this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ingress: bool,
}

impl Node {
    /// Returns the node's addresses, IPv4 first.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> + use<> {
        self.ipv4.map(IpAddr::V4).into_iter().chain(self.ipv6.map(IpAddr::V6))
    }

    /// Returns true if the node offers to be an app connector. Personal nodes cannot, because any user could then
    /// intercept other users' queries.
    pub fn offers_app_connector(&self) -> bool {
        matches!(self.owner, Owner::Tags(_)) && !self.ingress && self.hostinfo.is_app_connector()
    }
}

/// Identifies a node's map stream on a replica. A node is online while it has at least one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SessionId {
    pub node: NodeId,
    pub replica: ReplicaId,
    /// Identifies the replica's process, and changes on every start.
    pub incarnation: u64,
    /// A sequence number within the incarnation.
    pub number: u64,
}

/// An interactive login that is waiting for approval (docs/contributing/protocol.md, "Interactive logins").
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingLogin {
    pub id: AuthId,
    pub machine_key: MachineKey,
    pub node_key: NodeKey,
    pub hostinfo: Hostinfo,
    pub cap_ver: CapVer,
    /// The expiry that the client requested.
    pub expiry: Option<Time>,
    /// The client's address. Pending logins are limited per address.
    pub source: IpAddr,
    pub created: Time,
    /// When the login is deleted, whether or not it has been decided.
    pub deadline: Time,
    pub verdict: LoginDecision,
    /// See [`Registration::ephemeral`](super::Registration::ephemeral).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ephemeral: bool,
    /// Stored until the login is approved, because the client's follow-up requests have no signature.
    #[serde(default, skip_serializing_if = "super::LockCredentials::is_empty")]
    pub lock: super::LockCredentials,
}

/// The status of a pending login.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LoginDecision {
    Waiting,
    /// The login registered this node.
    Registered(NodeId),
    /// Approved by `auth approve` without registering a node. The client starts a new login, as with Headscale.
    Approved,
    Rejected,
}

/// A version of the policy, exactly as it was submitted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyText {
    /// The version number, starting at 1.
    pub version: u64,
    /// The policy text, in HuJSON.
    pub text: String,
    pub updated: Time,
    /// The prefix of an API key, an OS user on a replica, or a replica's policy file.
    pub author: String,
    /// The earlier version that this one restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restores: Option<u64>,
}

/// The settings that affect the outcome of commands. They are initialized from the first replica's file at bootstrap,
/// and replicated from then on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    pub prefix_v4: Option<Ipv4Net>,
    pub prefix_v6: Option<Ipv6Net>,
    pub allocation: Allocation,
    /// The MagicDNS domain, without a trailing dot. Empty if nodes have no MagicDNS names.
    pub base_domain: String,
    /// The default key expiry for personal nodes. Zero disables expiry.
    pub node_expiry: Duration,
    pub ephemeral_timeout: Duration,
}

/// A range excluded from automatic allocation. An admin can still assign its addresses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    pub comment: String,
    pub created: Time,
}

/// The address allocation strategy (`prefixes.allocation`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Allocation {
    #[default]
    Sequential,
    Random,
}

/// The cluster's identity and keys, generated at bootstrap.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerKeys {
    /// A random ID that replicas use to verify that they belong to the same cluster.
    pub cluster_id: String,
    /// The Noise static key, which identifies the server to clients.
    pub noise_public: MachineKey,
    /// Unused, but must be nonzero, because a client that receives a zero key keeps requesting it
    /// (docs/contributing/protocol.md, "Server key").
    pub legacy_public: MachineKey,
    /// The private keys, encrypted with the data key and base64-encoded.
    pub sealed: String,
    /// The data key, encrypted with the cluster's shared secret and base64-encoded.
    pub wrapped_data_key: String,
    /// The IDs of the clusters that this one was recovered from. Their replicas have stale data and must not rejoin.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub previous_cluster_ids: Vec<String>,
}

/// The information that a replica announces when it starts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replica {
    pub id: ReplicaId,
    pub incarnation: u64,
    /// When this incarnation announced itself.
    pub since: Time,
    /// The release that the replica runs.
    pub version: String,
    /// The newest command format that the replica can apply.
    pub command_format: u32,
    /// The IP addresses at which clients reach the replica, with a port if it differs from the login URL's.
    pub client_addresses: Vec<IpAddr>,
    /// The replica's built-in relay, if it is enabled.
    pub relay: Option<Relay>,
    /// Replicated settings that differ from the replica's file, as `key: here X, cluster Y`.
    pub config_differs: Vec<String>,
    /// The replica's availability. Each run starts as [`Standing::Serving`].
    #[serde(default)]
    pub standing: Standing,
    /// The value of `devices.approval` in the replica's file. Unless the setting is stored in the cluster, new nodes
    /// need approval if any replica enables it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub device_approval: bool,
}

/// The availability of one run of a replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Standing {
    /// The replica is serving clients.
    #[default]
    Serving,
    /// The replica is shutting down, and its clients are moving to other replicas.
    Leaving,
    /// The leader has had no contact with the replica for the offline grace period. The replica may be unreachable, so
    /// clients are not directed to it and its subnet routers fail over to standby routers.
    Away,
}

/// A replica's embedded DERP server, which forms its own region (docs/contributing/protocol.md, "DERP map").
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relay {
    pub region_id: u32,
    pub region_code: String,
    pub region_name: String,
    pub host_name: String,
    pub ipv4: Option<Ipv4Addr>,
    pub ipv6: Option<Ipv6Addr>,
    pub derp_port: u16,
    /// Zero if STUN is disabled.
    pub stun_port: u16,
    /// The hex SHA-256 digest of the DER certificate, or `None` if it is signed by a CA that clients trust.
    pub cert_sha256: Option<String>,
    /// Disables certificate verification, for tests with clients that cannot pin a certificate.
    pub insecure_for_tests: bool,
}
