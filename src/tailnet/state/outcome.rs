//! The results of commands.

use crate::{
    ApiKey, Conflict, ConsoleSession, FederatedIdentity, LockRefusal, NodeId, OauthClient, PreAuthKey, ReplicaId,
    Service, ServiceConflict, TailnetId, Time, User, UserId, Webhook,
};
use serde::{Deserialize, Serialize};

/// A command's outcome: the same on every replica, and for every retry.
pub type Outcome = Result<Done, Refused>;

/// The result of a successful command.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Done {
    /// The command has no return value.
    Nothing,
    User(User),
    PreAuthKey(PreAuthKey),
    ApiKey(ApiKey),
    OauthClient(OauthClient),
    FederatedIdentity(Box<FederatedIdentity>),
    ConsoleSession(ConsoleSession),
    Webhook(Webhook),
    Service(Box<Service>),
    /// The ID of the node that was registered or changed.
    Node(NodeId),
    /// An ephemeral node logged out and was deleted.
    NodeGone,
    PolicyVersion(u64),
    /// One result per [`ClientReport`](crate::ClientReport), in order.
    Reports(Vec<Result<(), Refused>>),
    /// Human-readable descriptions of the changes, or of the items that were restored, purged or revoked.
    Changes(Vec<String>),
    /// The salt of the first attempt of a [`Command::Salted`](crate::Command::Salted).
    Salt(String),
    /// A hosted tailnet, and the OAuth client that was created with it.
    Tailnet {
        id: TailnetId,
        client: Option<String>,
    },
    /// The IDs of new shares.
    Shares(Vec<u64>),
    /// The ID of a SCIM resource.
    Provisioned(u64),
    AppToken(crate::apps::tokens::AppToken),
}

/// The reason a command was rejected. A rejected command changes nothing.
///
/// The messages are shown to users verbatim, and match Headscale's where it has an equivalent.
///
/// Outcomes are part of the state hash, so the text in a variant's fields must stay the same as in earlier releases.
/// That includes the messages of the errors that `PutWireguardPeers`, `Import` and `EditDns` quote in those fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refused {
    #[error("user already exists")]
    UserExists,
    #[error("user not found")]
    UserNotFound,
    /// The name cannot be referenced in a policy or displayed safely.
    #[error("invalid user name {name:?}: {reason}")]
    InvalidUserName { name: String, reason: String },
    #[error("user not empty: node(s) found")]
    UserNotEmpty,
    #[error("auth-key not found: record not found")]
    AuthKeyNotFound,
    #[error("record not found")]
    ApiKeyNotFound,
    #[error("this session has ended")]
    ConsoleSessionNotFound,
    #[error("this link has already been used or has expired: run \"quorumscale console\" again")]
    SignInLinkInvalid,
    #[error("your access has been revoked: ask an admin")]
    CredentialRevoked,
    #[error("oauth client not found")]
    OauthClientNotFound,
    #[error("node not found")]
    NodeNotFound,
    /// The client's node key belongs to another node or has been replaced.
    #[error("node not found")]
    NodeKeyUnknown,
    #[error("given name is not a valid DNS label: {0}")]
    InvalidName(String),
    #[error("node name is not unique: {0}")]
    NameTaken(String),
    #[error("cannot remove all tags from a node - tagged nodes must have at least one tag")]
    NoTags,
    #[error("failed to allocate IP: no address is free in {0}")]
    AddressesExhausted(String),

    /// No auth key matches.
    #[error(
        "invalid pre auth key: the key was deleted or belongs to another server; create a new one with \"quorumscale \
         preauthkeys create\""
    )]
    AuthKeyInvalid,
    #[error("authkey expired")]
    AuthKeyExpired,
    #[error("authkey revoked")]
    AuthKeyRevoked,
    #[error("authkey already used")]
    AuthKeyUsed,
    #[error("requested tags {0} are invalid or not permitted")]
    TagsNotPermitted(String),
    #[error("node key already in use by another machine")]
    NodeKeyInUse,
    /// The node key belongs to another owner's node on the same machine.
    #[error("this node is already logged in as a different owner: run \"tailscale logout\" on it first")]
    NodeKeyOfOtherOwner,
    /// The random prefix collided with another key's, which has a probability of 1 in 2^48.
    #[error("a key with this prefix already exists: try again")]
    KeyPrefixTaken,
    /// Several users have a node on this machine, and the tagged key has no creator to select one of them.
    #[error(
        "machine key maps to ambiguous node ownership: delete this machine's unused nodes, or use an auth key that \
         belongs to a user"
    )]
    AmbiguousOwnership,
    #[error("extending key is not allowed")]
    ExtendingKey,
    #[error("node not found in registration cache")]
    LoginNotFound,
    /// The stream belongs to an earlier run of a replica, or to a removed replica.
    #[error("this replica has been restarted or removed: connect again")]
    ReplicaGone,
    #[error("this login was already decided: run \"tailscale up\" on the node to start a new one")]
    LoginDecided,
    /// The SSH check does not exist or has expired.
    #[error("no pending SSH session has this ID: connect again to start a new one")]
    SshCheckNotFound,
    #[error("this SSH session was already decided: connect again to start a new one")]
    SshCheckDecided,
    #[error("too many SSH sessions are waiting for approval: try again in {0} seconds")]
    TooManySshChecks(u64),
    #[error("too many logins are waiting for approval: try again in {0} seconds")]
    TooManyLogins(u64),
    /// The request's machine key differs from the record's.
    #[error("machine key does not match")]
    MachineMismatch,

    /// No invitation matches the ID and key.
    #[error("no such invitation: run \"quorumscale cluster invite\" on a member, and use the new token")]
    InvitationNotFound,
    #[error("this invitation expired at {0}: run \"quorumscale cluster invite\" on a member, and use the new token")]
    InvitationExpired(Time),
    #[error(
        "this invitation was already used by replica {replica} at {address}: run \"quorumscale cluster invite\" on a \
         member, and use the new token"
    )]
    InvitationSpent { replica: ReplicaId, address: String },
    #[error(
        "the limit of {0} invitations has been reached: revoke unused ones (see \"quorumscale cluster invitations\")"
    )]
    TooManyInvitations(usize),

    /// The state that the command was based on has changed. The caller should read it again and retry.
    #[error("the policy was changed concurrently: try again")]
    Stale,
    #[error("this cluster is already set up")]
    Bootstrapped,
    #[error(
        "this cluster already has {count} {kind}, but an import requires a cluster without nodes, users or auth \
         keys. Delete them, or import into a new cluster"
    )]
    ImportNeedsEmpty { kind: String, count: usize },
    #[error("this cluster already contains an import from {origin}, applied at {at}: import into a new cluster")]
    ImportedBefore { origin: String, at: Time },
    #[error("invalid import: {0}")]
    ImportInvalid(String),
    #[error("this cluster is not set up yet: try again in a moment")]
    NotBootstrapped,
    /// The request's deadline has passed, or its outcome was already acknowledged.
    #[error("the request expired before it could be applied: try again")]
    TooLate,
    /// The change conflicts with the current state.
    #[error(transparent)]
    Conflict(Conflict),
    #[error(transparent)]
    Missing(#[from] crate::Missing),
    #[error("Idempotency-Key {0:?} was used for another request: use a new one")]
    IdempotencyKeyReused(String),
    #[error(transparent)]
    Service(#[from] ServiceConflict),
    #[error(transparent)]
    Lock(#[from] LockRefusal),
}

impl Refused {
    /// Returns true if a retry may succeed without any intervention.
    pub fn is_temporary(&self) -> bool {
        matches!(self, Self::Stale | Self::TooLate | Self::NotBootstrapped | Self::ReplicaGone)
    }
}

/// Returns the synthetic user that tagged nodes are shown under.
pub fn tagged_devices() -> User {
    User {
        id: UserId::TAGGED_DEVICES,
        name: "tagged-devices".into(),
        display_name: "Tagged Devices".into(),
        email: String::new(),
        profile_pic_url: String::new(),
        provider: String::new(),
        provider_id: String::new(),
        created: Time(-62_135_596_800_000), // Go's zero time, as Headscale prints it
        access: Default::default(),
        suspended: false,
    }
}
