//! The ways in which a command can conflict with the state, or name something that it lacks.
//!
//! Outcomes are stored, so a released variant keeps its name and fields. The previous release stores the message
//! instead, so the messages of its variants must not change either.

use crate::{
    CertificateDenied, DnsName, DnsValueError, NodeId, PostureName, Refused, ReplicaId, ServiceName, Tag, TailnetId,
    Time, UserId, dns, setting_rules,
};
use ipnet::IpNet;
use std::net::IpAddr;

/// The reason for a [`Refused::Conflict`]. The message includes the value and how to fix it.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, thiserror::Error)]
pub enum Conflict {
    #[error(transparent)]
    Limit(#[from] Limit),
    #[error(transparent)]
    Node(#[from] NodeConflict),
    #[error(transparent)]
    User(#[from] UserConflict),
    #[error(transparent)]
    Tailnet(#[from] TailnetConflict),
    #[error(transparent)]
    Trash(#[from] TrashConflict),
    #[error(transparent)]
    Dns(#[from] dns::apply::DnsConflict),
    #[error(transparent)]
    Domain(#[from] DnsValueError),
    #[error(transparent)]
    Certificate(#[from] CertificateDenied),
    #[error(transparent)]
    Settings(#[from] setting_rules::Violation),
    #[error(transparent)]
    Upgrade(#[from] crate::upgrade::UpgradeConflict),
    #[error(transparent)]
    App(#[from] crate::apps::AppError),
    #[error("this change (log entry {0}) hit a bug and was skipped: report it, and don't repeat it")]
    Skipped(u64),
    #[error("someone else changed {0} in the meantime, so nothing was saved: check the current state, and try again")]
    Changed(String),
    #[error("this cluster is a rehearsal, which cannot be confirmed: restore the backup again with --production")]
    Rehearsal,
    #[error(
        "the key with the prefix {0} was added before, and cannot be added again even after it is revoked: create \
         another with \"quorumscale generate\""
    )]
    KeySupplied(String),
    #[error("the tailnet has had {0} supplied keys, which is the limit: let the server generate the secret")]
    TooManySuppliedKeys(usize),
    /// A conflict as formats before 13 store it.
    #[error("{0}")]
    #[serde(untagged)]
    Text(String),
}

impl<C: Into<Conflict>> From<C> for Refused {
    fn from(conflict: C) -> Self {
        Self::Conflict(conflict.into())
    }
}

/// An item that a command names, but that does not exist.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, thiserror::Error)]
pub enum Missing {
    #[error("there is no credential {0:?} to adopt: see \"quorumscale users orphans\"")]
    Credential(String),
    #[error("no access request has the ID {0}: see \"quorumscale access list\"")]
    AccessRequest(u64),
    #[error("application {0:?} not found: see \"quorumscale apps list\"")]
    App(String),
    #[error("application token {0:?} not found: see \"quorumscale apps tokens list\"")]
    AppToken(String),
    #[error("the trash has no tailnet {0:?}: see \"quorumscale trash list\"")]
    DeletedTailnet(String),
    #[error("{0:?} is not connected: see \"quorumscale scim list\"")]
    Directory(String),
    #[error(
        "the cluster has no {item}: see \"quorumscale dns {group} list\". What comes from the configuration file has \
         to be removed there"
    )]
    Dns { item: String, group: String },
    #[error("federated identity not found")]
    FederatedIdentity,
    #[error("{0} is not a Funnel domain")]
    FunnelDomain(String),
    #[error(
        "this invitation has expired, or was used or revoked: sign in if you accepted it, or ask an admin for a new one"
    )]
    Invitation,
    #[error("no log stream is configured")]
    LogStream,
    #[error("{0:?} has no such namesake: see \"quorumscale policy namesakes\"")]
    Namesake(String),
    #[error("{0} is not a reservation: see \"quorumscale addresses list\"")]
    Reservation(IpNet),
    #[error("share {0} not found: see \"quorumscale shares list\"")]
    Share(u64),
    #[error("this code is incomplete, has expired, was revoked or has already been used: ask for a new one")]
    ShareCode,
    #[error("tailnet {0} not found: see \"quorumscale tailnets list\"")]
    Tailnet(TailnetId),
    #[error("{0} is a tailnet: use tailnet:{0}")]
    TailnetPrefix(String),
    #[error("{0:?} is not in the trash: see \"quorumscale trash list\"")]
    TrashItem(String),
    #[error("no webhook has ID {0}")]
    Webhook(u64),
    /// An item as formats before 13 store it.
    #[error("{0}")]
    #[serde(untagged)]
    Text(String),
}

/// A limit that a command would exceed.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, thiserror::Error)]
pub enum Limit {
    #[error(
        "sign-in links can be chained through at most {0} sessions: run \"quorumscale console\" on a server to \
         create a new link"
    )]
    SessionDepth(usize),
    #[error(
        "OAuth clients and federated identities have created {0} auth keys that no node has used: delete them, or \
         create a reusable key"
    )]
    UnusedKeys(usize),
    #[error("the limit of {0} federated identities has been reached: delete unused ones")]
    FederatedIdentities(usize),
    #[error("node {node} would have {count} custom attributes, but the limit is {limit}: delete some first")]
    Attributes { node: NodeId, count: usize, limit: usize },
    #[error("you have created {0} auth keys in the last 24 hours: use a reusable key, or ask an admin")]
    KeysPerDay(usize),
    #[error("you already have {0} nodes: delete the ones you no longer use, or ask an admin for an auth key")]
    OwnNodes(usize),
    #[error("the limit of {0} webhooks has been reached: delete one first")]
    Webhooks(usize),
    #[error("you can have at most {0} open requests: withdraw one first")]
    AccessRequests(usize),
    #[error("this account has used passkeys too often: try again in five minutes")]
    PasskeyUses,
    #[error("an account can have at most {0} passkeys: remove one first")]
    Passkeys(usize),
    #[error("at most {0} groups can be provisioned")]
    DirectoryGroups(usize),
    #[error(
        "the names of provisioned groups are limited to {0} MiB, counted once for each member: provision only the \
         groups that the policy uses"
    )]
    DirectoryMemberships(usize),
    #[error("at most {0} domains can use SCIM: disconnect one first")]
    Directories(usize),
    #[error("at most {0} users can be provisioned")]
    DirectoryUsers(usize),
    #[error("this invitation was emailed less than a minute ago: try again later")]
    InvitationEmails,
    #[error("too many emails are waiting for the mail server: check the smtp settings")]
    Emails,
    #[error("the limit of {0} Funnel domains has been reached: delete one first")]
    FunnelDomains(usize),
    #[error("there can be at most {0} open invitations: revoke some first")]
    Invitations(usize),
    #[error("too many failed sign-ins")]
    SignIns,
    #[error("this tailnet has {0} shares: end some, or share a tag through the policy")]
    Shares(usize),
    #[error("{0} users have already accepted this invitation: ask for a new one")]
    Recipients(usize),
    #[error(
        "the tailnet {name} is limited to {limit} nodes: delete some, or ask a cluster operator to raise its quota"
    )]
    TailnetNodes { name: String, limit: u32 },
    #[error(
        "the tailnet {name} is limited to {limit} MiB of data: delete unused keys or nodes, or \
         ask a cluster operator to raise its quota"
    )]
    TailnetStorage { name: String, limit: u32 },
    #[error("the cluster has {0} tailnets, including those in the trash: delete some, and purge them")]
    Tailnets(usize),
}

/// A conflict that concerns nodes, their logins, names or addresses, or a pod.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, thiserror::Error)]
pub enum NodeConflict {
    #[error("the service {service} has the name {name:?}: choose another name, or rename the service")]
    ServiceHasName { service: ServiceName, name: String },
    #[error("a DNS record has the name {0:?}: choose another name, or remove the record")]
    RecordHasName(String),
    #[error("the name {0:?} is reserved, because software on other nodes trusts it: choose another name")]
    ReservedName(String),
    #[error("the name {0:?} belonged to a tagged node: choose another name, or ask an admin to assign it")]
    WithheldName(String),
    #[error("others still use the name {0:?} for its former holder: choose another name, or ask an admin to assign it")]
    TrustedName(String),
    #[error("a node cannot be named {name:?}, because {claim}: choose another name, or remove the record")]
    ClaimedName { name: String, claim: String },
    #[error("{address} {problem}")]
    UnavailableAddress { address: IpAddr, problem: String },
    #[error("{prefix} {problem}")]
    UnavailablePrefix { prefix: IpNet, problem: String },
    #[error("{part} is outside of the tailnet: choose addresses in {ranges}")]
    OutsideOfTailnet { part: IpNet, ranges: String },
    #[error("Funnel needs dns.base_domain, which is empty: run \"quorumscale dns set-domain DOMAIN\"")]
    FunnelWithoutDomain,
    #[error("Funnel is disabled: run \"quorumscale funnel enable\"")]
    FunnelDisabled,
    #[error(
        "{node} is the Funnel ingress of replica {replica}, so its {property} cannot be changed: delete the node to \
         replace it, or run \"quorumscale funnel disable\" to stop it"
    )]
    IngressIsManaged { node: String, replica: ReplicaId, property: String },
    #[error(
        "a member's auth key cannot renew {0}, which an admin has expired or tagged: run \"tailscale up \
         --force-reauth\" without the key, or ask an admin"
    )]
    RenewalNeedsAdmin(String),
    #[error(
        "this login was superseded, because its machine has joined or started another: use the machine's newest link"
    )]
    SupersededLogin,
    #[error("node {0} is a WireGuard peer or a Funnel ingress, so an auth key cannot replace it: choose another node")]
    NotReplaceable(NodeId),
    #[error("node {0}, which this auth key replaces, was deleted or has a different owner or tags: create a new key")]
    ReplacedNodeChanged(NodeId),
    #[error("this machine is already registered as {0}: delete that node before it replaces another")]
    ReplacementIsRegistered(String),
    #[error("members can only change their own nodes, auth keys and sessions: ask an admin")]
    NotOwnResource,
    #[error("{node} is already approved: to revoke its access, run \"quorumscale nodes approve -i {id} --revoke\"")]
    AlreadyApproved { node: String, id: NodeId },
    #[error("{user} already owns node {id} ({node}) on the same machine: delete that node first")]
    SameMachine { user: String, id: NodeId, node: String },
    #[error("the expiry of {name} is in the past ({expiry}): choose a later time, or delete the attribute")]
    PastAttributeExpiry { name: PostureName, expiry: Time },
    #[error(
        "this auth key is for {0}, which was removed from the policy: use another key, or ask an admin to add the \
         tag to tagOwners again"
    )]
    RetiredTag(Tag),
    #[error("node {0} is a Funnel ingress: choose another node to host the service")]
    IngressAsHost(NodeId),
    #[error("node {id} ({node}) has no access to the tailnet: restore its access, then connect again")]
    NoAccess { id: NodeId, node: String },
    #[error("pod {ordinal} has already been assigned replica ID {newest}")]
    PodAssigned { ordinal: u64, newest: ReplicaId },
    #[error("peer {name:?}: {reason}")]
    Peer { name: String, reason: Box<Refused> },
    #[error("it exists already: choose another name, or change it with --replace")]
    PeerExists,
    #[error("the node {0} has the same public key: each peer needs its own")]
    PeerKeyInUse(String),
    #[error("{node} does not advertise {route}: see \"quorumscale nodes list-routes -i {id}\"")]
    NotAdvertised { node: String, route: IpNet, id: NodeId },
}

/// A conflict that concerns users, their accounts or their access.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, thiserror::Error)]
pub enum UserConflict {
    #[error("the identity provider of user {0} was removed: ask an admin for a new auth key")]
    ProviderRemoved(String),
    #[error("user {user} is disabled: ask an admin to run \"quorumscale users enable --identifier {id}\"")]
    Disabled { user: String, id: UserId },
    #[error(
        "{0} is suspended, because it may be available to someone unauthorized: ask an admin to run \
         \"quorumscale users adopt {0}\""
    )]
    SuspendedCredential(String),
    #[error("{0} cannot be adopted through itself or a credential that it created: use another one")]
    OwnAdoption(String),
    #[error("user {0} may know this credential's secret, so it cannot give them their rights back: use another one")]
    OwnComeback(UserId),
    #[error(
        "this credential cannot {0}, because it may be available to someone unauthorized: use another one, or ask an \
         admin to adopt it (see \"quorumscale users orphans\")"
    )]
    UnderNotice(String),
    #[error("user {user} gets the role {role} from their identity provider: change oidc.roles first")]
    ProvidedRole { user: String, role: String },
    #[error("you cannot approve your own request: ask another admin")]
    OwnRequest,
    #[error(
        "you cannot demote yourself, because {0} is the last admin who can sign in: make someone else an admin first"
    )]
    LastAdmin(String),
    #[error(
        "after this change, {0} would be the last admin who can sign in, and oidc.roles.admin would not list them: \
         make someone else an admin first"
    )]
    LastAdminOmitted(String),
    #[error("request {0} is no longer pending")]
    RequestNotPending(u64),
    #[error("request {0} is already closed")]
    RequestClosed(u64),
    #[error("your request for {0} is still pending: withdraw it first")]
    RequestPending(String),
    #[error("this passkey request has expired or was already used: try again")]
    ChallengeUsed,
    #[error("this code was already used: wait for the next one")]
    CodeUsed,
    #[error("this passkey may have been cloned: use another method, or ask an admin for a reset")]
    ClonedPasskey,
    #[error("this passkey is already registered")]
    DuplicatePasskey,
    #[error("an account needs a password or a passkey: add one first")]
    NoSignInMethod,
    #[error("an authenticator app needs a password: set one first")]
    NoPassword,
    #[error("{name:?} already exists, with the ID {id}")]
    DuplicateResource { name: String, id: u64 },
    #[error("{0} is in the past: choose a later time, or disable the user")]
    PastEndDate(Time),
    #[error("the list names a person twice: invite each person once")]
    InvitedTwice,
    #[error("an invitation cannot remove your own admin role: omit the role")]
    OwnAdminRole,
    #[error("{0} already has an account: to replace it, run \"quorumscale users reset {word}\"", word = quorumscale_util::shell::word(.0))]
    HasAccount(String),
    #[error("{user} is a user from an identity provider: invite {email} if you mean that user, or choose another name")]
    ProviderUser { user: String, email: String },
    #[error(
        "{user} already exists, with the address {email}: choose another name, or enter {email} as the name to change that user's address"
    )]
    OtherAddress { user: String, email: String },
    #[error("the policy names {email}, which would no longer match this user: replace it with {name} first")]
    AddressInPolicy { email: String, name: String },
    #[error("{email} belongs to {user}: invite that user instead")]
    AddressTaken { email: String, user: String },
    #[error("{0} gets their role and email address from an identity provider: omit both")]
    ManagedByProvider(String),
    #[error("{0} cannot be merged with themselves: choose two different users")]
    SelfMerge(String),
    #[error("both {first} and {second} {problem}")]
    Unmergeable { first: String, second: String, problem: String },
    #[error(
        "{address} belongs to the user {user} (ID {id}), who would lose their rules in the policy: use another address"
    )]
    AddressOwned { address: String, user: String, id: UserId },
    #[error(
        "{address} belongs to another identity provider or directory: use one in {domain}, or add it to your provider's allowed_domains"
    )]
    ForeignAddress { address: String, domain: String },
    #[error(
        "{address} belongs to another identity provider or directory: provision it with the SCIM token for {other}"
    )]
    OtherDirectory { address: String, other: String },
    #[error(
        "{address} is outside {domain}: use an address in that domain, or ask an admin to run \"quorumscale scim connect {domain} --issuer URL\" with your provider's URL"
    )]
    OutsideDomain { address: String, domain: String },
    #[error("the policy names {lost}, which would match no one after the merge: replace it with {kept} first")]
    LosesRules { lost: String, kept: String },
    #[error("a policy cannot refer to {0:?}: choose a name without colons, commas or asterisks")]
    UnusableInPolicy(String),
    #[error("{0:?} in the policy refers to another user: rename without updating the policy, which keeps the rules")]
    BoundInPolicy(String),
    #[error("the identity provider would replace the name {0}: choose a plain name, or change the address there")]
    NameFromProvider(String),
    #[error("{0} is both the old and the new issuer: change oidc.issuer first, or name another one")]
    SameProvider(String),
    #[error("no user comes from {0:?}: find the old issuer in the output of \"quorumscale users list -o json\"")]
    NoProviderUsers(String),
    #[error("{0} would have no access: transfer to another user")]
    DisabledRecipient(String),
    #[error("{id:?} cannot be selected for {user}: choose from the list of their items")]
    UnknownAsset { id: String, user: String },
    #[error("{0} is a guest, who can only open applications: for nodes or a role, an admin must make them a member")]
    Guest(String),
    #[error("{0} has nodes or a role, which a guest cannot have: remove those first, or keep them a member")]
    NotOnlyGuest(String),
}

/// A conflict that concerns hosted tailnets or shares.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, thiserror::Error)]
pub enum TailnetConflict {
    #[error("{0} is already in this tailnet: give the link to someone in another tailnet")]
    OwnShare(String),
    #[error("{0} is a plain WireGuard peer or a Funnel ingress, which cannot be shared: share a Tailscale node")]
    Unshareable(String),
    #[error("{0} only applies to the default tailnet")]
    ClusterCommand(String),
    #[error("this tailnet is suspended or deleted: ask a cluster operator")]
    Inactive,
    #[error("only a cluster operator can import data")]
    ImportNeedsOperator,
    #[error("the domain {domain} contains the server's name {host}: choose another")]
    ContainsServer { domain: String, host: DnsName },
    #[error("{host} is in {domain}, the domain of a hosted tailnet: choose a server_url outside that domain")]
    ServerInDomain { host: DnsName, domain: String },
    #[error("the Funnel domain {name} would be in {domain}, the domain of a tailnet: change one of them")]
    FunnelInDomain { name: String, domain: String },
    #[error("this tailnet is suspended: ask a cluster operator")]
    Suspended,
    #[error("the domain {0} overlaps another tailnet's: choose another domain")]
    DomainTaken(String),
    #[error("a tailnet named {0} already exists: choose another name")]
    NameTaken(String),
    #[error("{0} is the former name of another tailnet, whose machines still log in with it: choose another name")]
    FormerName(String),
    #[error("this node key is registered in another tailnet: run \"tailscale login\" to get a new one")]
    NodeKeyTaken,
    #[error("the default tailnet cannot be changed or deleted: name another tailnet")]
    IsDefault,
    #[error(
        "invalid tailnet name {name:?}: use up to {limit} lowercase letters, digits and hyphens, starting with a letter"
    )]
    InvalidName { name: String, limit: usize },
    #[error("{0} is already on this cluster, which cannot hold a copy: to replace its data, add --replace")]
    AlreadyImported(String),
    #[error("only a cluster operator can change {0}: ask one")]
    OperatorSetting(String),
    #[error("{0} applies to the whole cluster: a cluster operator can change it in the default tailnet")]
    ClusterSetting(String),
}

/// A reason why a deletion cannot be undone.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, thiserror::Error)]
pub enum TrashConflict {
    #[error("several kinds of items have the name {0:?}: put node:, user: or svc: before it")]
    AmbiguousKind(String),
    #[error("several items have the name {target:?}: use {choices}")]
    AmbiguousName { target: String, choices: String },
    #[error("nothing was restored; {0}")]
    NothingRestored(String),
    #[error("user {id} now has that name or identity: {remedy} that user first")]
    UserReplaced { id: UserId, remedy: String },
    #[error("its machine has joined again as node {other}: delete that node, restore node:{id}, and log in again")]
    MachineRejoined { other: NodeId, id: NodeId },
    #[error("node {0} now has its name: rename that node first")]
    NameTaken(NodeId),
    #[error("its user was deleted: restore user:{0} first")]
    UserDeleted(UserId),
    #[error("its user (ID {0}) was purged or merged: log in again on that machine")]
    UserPurged(UserId),
    #[error("another tailnet now has the name or domain of {name}: rename or delete that one first ({reason})")]
    TailnetReplaced { name: String, reason: Box<Refused> },
}

#[cfg(test)]
mod tests {
    use super::UserConflict;

    #[test]
    fn suggested_command_quotes_the_name() {
        let message = UserConflict::HasAccount("bob;>file".into()).to_string();
        assert!(message.ends_with("\"quorumscale users reset 'bob;>file'\""), "{message}");
    }
}
