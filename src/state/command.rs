//! The only way to change state: what edges may ask for.

mod format;

use super::record::*;
use super::{
    AcmeDigest, AdminAction, AdoptedKey, ApiKeyId, AuthId, AuthKeyId, CertificateId, CertificateStep, ClientAccessEdit,
    ClusterEvent, ConsoleSession, DnsEdit, FileSettings, InvitationStep, KeyNote, NodeId, Origin, PackedImport,
    ProviderUser, RefreshToken, ReplicaId, Role, Scope, SettingsEdit, SshCheck, Time, UserAccess, UserId,
    WireguardPeer,
};
use ipnet::{IpNet, Ipv4Net};
use quorumscale_tailcfg::{CapVer, DiscoKey, Hostinfo, MachineKey, NodeKey};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

/// The newest format of commands that this release can apply. A kind of command
/// or field that older releases do not know raises it: see [`Command::format`].
pub const COMMAND_FORMAT: u32 = 10;

/// The format from which the access rules of 0.3.0 apply: see [`State::has_strict_access`](super::State::has_strict_access).
pub const STRICT_ACCESS_FORMAT: u32 = 10;

/// A command on its way through the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Proposal {
    /// The format that a replica must know to apply it.
    pub format: u32,
    /// Who asked, so that a repetition is recognised.
    pub request: RequestId,
    /// Refused when applied later than this.
    pub deadline: Time,
    /// The leader's clock when it was proposed; state never goes back before it.
    pub time: Time,
    /// `Idempotency-Key` of a request from outside: a repetition within a day,
    /// through any replica, gets the first one's outcome.
    #[serde(default)]
    pub idempotency_key: Option<String>,
    /// On whose behalf it is. Left out while a member runs a release that keeps no
    /// record of that: see [`Proposal::format_of`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    pub command: Command,
}

/// A request's name: the same for every retry of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId {
    /// A random number of the proposing replica's process.
    pub incarnation: u64,
    /// Counts from 1 in that process.
    pub sequence: u64,
    /// Every request up to this one has had its answer: state forgets their outcomes.
    pub acknowledged: u64,
}

/// Each variant is one change, applied whole or refused whole.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, strum::IntoStaticStr)]
pub enum Command {
    /// The first command of a cluster; refused when there are keys already.
    Bootstrap {
        settings: Settings,
        keys: ServerKeys,
    },
    /// The shared secret changed: the data key under the new one.
    WrapDataKey {
        wrapped_data_key: String,
    },
    /// A replica started.
    ReplicaUp(Replica),
    /// A replica left the cluster for good.
    ReplicaRemoved(ReplicaId),

    CreateUser {
        name: String,
        display_name: String,
        email: String,
        profile_pic_url: String,
    },
    RenameUser {
        id: UserId,
        name: String,
    },
    /// Refused while it owns nodes; its pre-authenticated keys go with it.
    DeleteUser {
        id: UserId,
    },
    /// Somebody logged in with an identity provider: the user that it knows by this
    /// identity is made, or has what the provider says now.
    PutProviderUser(ProviderUser),
    /// Replaces a user's groups and role. A disabled user loses the refresh token and the console's sessions.
    SetUserAccess {
        user: UserId,
        access: UserAccess,
        /// `None` keeps the stored one.
        token: Option<RefreshToken>,
        /// The sealed token that a refresh used. Refused as stale if a login has stored another one since.
        used_token: Option<String>,
    },
    /// An admin disables a user, or enables a user whom an admin or the identity provider disabled.
    SetUserDisabled {
        user: UserId,
        disabled: bool,
    },

    CreatePreAuthKey {
        prefix: String,
        hash: SecretHash,
        owner: Owner,
        reusable: bool,
        ephemeral: bool,
        expiration: Option<Time>,
        #[serde(default, skip_serializing_if = "KeyNote::is_empty")]
        note: KeyNote,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        preapproved: bool,
    },
    ExpirePreAuthKey {
        id: AuthKeyId,
    },
    /// As `ExpirePreAuthKey`, and deletes it after [`super::REVOKED_KEPT`]. Refused when that was done before.
    RevokePreAuthKey {
        id: AuthKeyId,
    },
    DeletePreAuthKey {
        id: AuthKeyId,
    },
    CreateApiKey {
        prefix: String,
        hash: SecretHash,
        expiration: Option<Time>,
        #[serde(default = "Role::admin", skip_serializing_if = "Role::is_admin")]
        #[serde(serialize_with = "Role::serialize_wire_name")]
        role: Role,
        /// As [`ApiKey::owner`].
        #[serde(default, skip_serializing_if = "String::is_empty")]
        owner: String,
        /// As [`ApiKey::user`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        user: Option<UserId>,
    },
    ExpireApiKey {
        id: ApiKeyId,
    },
    DeleteApiKey {
        id: ApiKeyId,
    },
    /// A browser signs in to the console, or a link is made with which one can. The session's time is that of the
    /// command.
    StartConsoleSession {
        session: ConsoleSession,
        /// The link that is used up; the session has its role and owner.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        link: Option<String>,
    },
    EndConsoleSession {
        id: String,
    },
    /// The fields are those of an [`OauthClient`](super::OauthClient).
    CreateOauthClient {
        id: String,
        hash: SecretHash,
        scopes: BTreeSet<Scope>,
        tags: BTreeSet<Tag>,
        note: KeyNote,
    },
    /// Its tokens end with it.
    DeleteOauthClient {
        id: String,
    },
    /// These let somebody in within the last minute. Those that are gone are skipped.
    UseApiKeys(BTreeSet<ApiKeyId>),
    /// Something was done that has no command of its own; it goes into the record.
    Note(AdminAction),

    /// A registration with a pre-authenticated key (docs/contributing/protocol.md, "Pre-auth keys").
    RegisterWithKey {
        prefix: String,
        hash: SecretHash,
        registration: Registration,
    },
    /// A registration that needs somebody's decision.
    StartLogin(PendingLogin),
    /// The same where `limits` allows more logins than [`super::MAX_LOGINS_PER_SOURCE`] and
    /// [`super::MAX_LOGINS`]: as many of one address, and as many in all.
    StartBoundedLogin {
        login: PendingLogin,
        per_source: u64,
        in_all: u64,
    },
    /// Somebody decides that a pending login becomes a node. `owner` was decided by
    /// a policy of `policy_version`; refused as stale when that is no longer in force.
    ApproveLogin {
        auth_id: AuthId,
        /// Who approved, or on whose behalf: must exist, also for a tagged node.
        user: UserId,
        owner: Owner,
        method: RegisterMethod,
        policy_version: u64,
        seed: u64,
        /// As [`Registration::v4_pools`].
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        v4_pools: Vec<Ipv4Net>,
        /// When what the provider said ends; a machine that asked for an expiry has that.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        provider_expiry: Option<Time>,
    },
    /// A verdict without a node: `auth approve` (of an SSH check) or `auth reject`.
    DecideLogin {
        auth_id: AuthId,
        approve: bool,
    },
    /// A client logs out: its key expires now; an ephemeral node goes at once.
    Logout {
        node_key: NodeKey,
        machine_key: MachineKey,
    },
    /// A client, or a member for their own node, asks for an earlier expiry.
    ShortenExpiry {
        node_key: NodeKey,
        machine_key: MachineKey,
        expiry: Time,
    },

    /// An admin sets a node's expiry. `At(past)` is stored as now.
    SetNodeExpiry {
        id: NodeId,
        expiry: Expiry,
    },
    /// Gives a node access, or takes it away until the next approval.
    SetNodeApproval {
        id: NodeId,
        approved: bool,
    },
    RenameNode {
        id: NodeId,
        given_name: String,
    },
    /// Replaces the node's tags, and its owner; checked against `policy_version`.
    SetTags {
        id: NodeId,
        tags: BTreeSet<Tag>,
        policy_version: u64,
    },
    /// Replaces the approved set.
    SetApprovedRoutes {
        id: NodeId,
        routes: BTreeSet<IpNet>,
    },
    /// Adds to the approved set what the policy's `autoApprovers` approve for this
    /// owner; refused as stale when either is another one by now.
    ApproveRoutes {
        id: NodeId,
        owner: Owner,
        routes: BTreeSet<IpNet>,
        policy_version: u64,
    },
    /// Adds plain WireGuard peers. With `replace`, a peer of the same name is changed, and keeps its id and addresses.
    PutWireguardPeers {
        peers: Vec<WireguardPeer>,
        replace: bool,
        seed: u64,
        policy_version: u64,
    },
    DeleteNode {
        id: NodeId,
    },
    /// Each address replaces the node's address of the same family.
    SetNodeAddresses {
        id: NodeId,
        addresses: Vec<IpAddr>,
    },
    /// New nodes get no address in this prefix.
    ReserveAddresses {
        prefix: IpNet,
        comment: String,
    },
    ReleaseAddresses {
        prefix: IpNet,
    },
    /// Gives every node the address families that the settings have, and takes others away.
    BackfillIps {
        seed: u64,
    },

    SetPolicy {
        text: String,
        author: String,
        /// Refused as stale when another version is in force.
        expected_version: Option<u64>,
    },
    /// As `SetPolicy`, and keeps what was in force before. The text that is in force
    /// already changes nothing.
    PutPolicy {
        text: String,
        author: String,
        /// Refused as stale when another version is in force.
        expected_version: Option<u64>,
        /// The earlier version that this text is of.
        restores: Option<u64>,
    },
    /// An SSH session that needs somebody's decision.
    StartSshCheck(SshCheck),
    /// The decision.
    DecideSshCheck {
        auth_id: AuthId,
        approve: bool,
        /// Who decided, as in [`PolicyText::author`].
        by: String,
    },
    /// What clients reported since the last one of these, in order; each is
    /// accepted or refused for itself.
    Report(Vec<ClientReport>),
    /// All sessions of a replica that is gone: those of the named incarnation
    /// and, unless it is its current one, nothing else.
    CloseSessionsOf {
        replica: ReplicaId,
        incarnation: u64,
    },
    /// How far a run of a replica can be counted on. No effect on any other run.
    SetStanding {
        replica: ReplicaId,
        incarnation: u64,
        standing: Standing,
    },
    /// What became of asking subnet routers for a sign of life. One whose client is silent
    /// gives its routes to one that is there.
    Probed(Vec<Probe>),
    /// Everything that another server held; only for a cluster that has no nodes, users and
    /// pre-authenticated keys. The same content again changes nothing.
    Import {
        content: PackedImport,
        /// As [`ServerKeys::sealed`], with the imported Noise key.
        sealed: String,
        /// Whether its policy is put in force.
        with_policy: bool,
        author: String,
    },
    /// An imported key was used, and its secret fits its slow hash.
    AdoptKey {
        key: AdoptedKey,
        hash: SecretHash,
    },
    /// Something became of a certificate that a CA gives the cluster.
    AdvanceCertificate {
        id: CertificateId,
        step: CertificateStep,
    },
    /// Something became of the invitation of a new replica.
    AdvanceInvitation {
        id: String,
        step: InvitationStep,
    },
    /// Publishes a node's response to an ACME DNS challenge for its name.
    PutAcmeChallenge {
        node: NodeId,
        digest: AcmeDigest,
        lifetime: Duration,
    },
    /// Changes DNS records, name servers or the base domain.
    EditDns {
        edit: DnsEdit,
    },
    /// Sets or unsets tailnet-wide settings. Refused as stale if they have changed since the edit was validated.
    EditSettings {
        edit: SettingsEdit,
    },
    /// Records the tailnet-wide values in a replica's file, so that differences can be reported.
    ReportFileSettings {
        replica: ReplicaId,
        values: FileSettings,
    },
    /// Records how clients reach a replica, or moves the virtual IP.
    EditClientAccess {
        edit: ClientAccessEdit,
    },
    /// Appends to the history of the cluster.
    RecordEvents {
        events: Vec<ClusterEvent>,
    },
    /// Everything that is due at the command's time: key expiry, ephemeral
    /// nodes, pending logins, SSH checks and approvals, answers to CAs, remembered outcomes.
    Tick,
}

/// When a key expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Expiry {
    Never,
    Now,
    At(Time),
}

/// What a client sends to register.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration {
    pub machine_key: MachineKey,
    pub node_key: NodeKey,
    pub hostinfo: Hostinfo,
    pub cap_ver: CapVer,
    /// What the client asked for.
    pub expiry: Option<Time>,
    /// Randomness for the choice of an address.
    pub seed: u64,
    /// Where the policy wants a new node's IPv4 address to come from: the first of them
    /// that has a free one. Empty: from the tailnet's whole prefix.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub v4_pools: Vec<Ipv4Net>,
    /// Whether a machine that has its node already may ask for any tags, which it does not get, and has its expiry
    /// renewed by a good key. Registrations say so since format 7.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub renews: bool,
    /// Whether the key decides as a whole: its tags replace others, whoever made it says whose personal node may
    /// become tagged, and only a login that changes something uses it up. Registrations say so since format 8.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub applies_key: bool,
    /// Whether the client wants its node to be deleted when it is no longer active, whatever its key says.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ephemeral: bool,
}

impl Registration {
    /// What a machine sends that asks for nothing in particular.
    pub fn new(machine_key: MachineKey, node_key: NodeKey, hostinfo: Hostinfo, cap_ver: CapVer) -> Self {
        Self {
            machine_key,
            node_key,
            hostinfo,
            cap_ver,
            expiry: None,
            seed: 0,
            v4_pools: Vec::new(),
            renews: true,
            applies_key: true,
            ephemeral: false,
        }
    }
}

/// One thing that a client told a replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientReport {
    /// A stream begins; what came with it is stored in the same step.
    Open { session: SessionId, update: NodeUpdate },
    /// A lite update.
    Update(NodeUpdate),
    /// A stream ended, and its node did not come back to this replica in time.
    Close { session: SessionId },
}

/// Whether a client answered on its stream in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Probe {
    pub session: SessionId,
    pub answered: bool,
}

/// What a map request says about its node. `None`: not said, so unchanged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeUpdate {
    pub node: NodeId,
    /// Must be the node's current key.
    pub node_key: NodeKey,
    pub cap_ver: CapVer,
    pub disco_key: Option<DiscoKey>,
    pub endpoints: Option<Vec<Endpoint>>,
    pub hostinfo: Option<Hostinfo>,
}

impl Proposal {
    /// The first format in which [`Proposal::origin`] says something.
    pub const ORIGIN_FORMAT: u32 = 3;

    /// The format that a replica must know to apply `command`, with an origin or without.
    pub fn format_of(command: &Command, origin: Option<&Origin>) -> u32 {
        command.format().max(if origin.is_some() { Self::ORIGIN_FORMAT } else { 1 })
    }
}

impl Command {
    /// Returns the name of the variant. Logs use it instead of the content, which may be secret.
    pub fn name(&self) -> &'static str {
        self.into()
    }
}

/// Where a login came from, for the bound on pending ones: IPv6 by /64.
pub fn login_source(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(v6) => IpAddr::V6((v6.to_bits() & !u128::from(u64::MAX)).into()),
    }
}
