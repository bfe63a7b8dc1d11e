//! Secondary indexes. They are not stored: [`State::load`](crate::State::load) rebuilds them from the records.

use crate::apply::hooks::FeatureIndexes;
use crate::bookkeeping::{Incarnation, RememberedRequest};
use crate::dns::{ClaimKind, DnsIndex};
use crate::node::{approval, names, posture, routes};
use crate::ordered::{OrdMap, OrdSet};
use crate::people::directory::{self, DirectoryUser};
use crate::{
    AcmeChallenges, ApiKey, ApiKeyId, AuthId, AuthKeyId, ConsoleSession, DnsRecord, LoginDecision, ManagedDns, Node,
    NodeId, Owner, PendingLogin, PreAuthKey, ReplicaId, SessionId, Settings, SshApproval, SshCheck, SshVerdict, Time,
    User, UserId, WebhookEvent, WebhookSubject, audit, lock, service,
};
use ipnet::IpNet;
use quorumscale_tailcfg::{MachineKey, NodeKey};
use smol_str::SmolStr;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

/// All indexes.
#[derive(Clone, Debug, Default)]
pub(super) struct Indexes {
    /// The flag is true for users from an identity provider, so a local user sorts first among users with the same
    /// name.
    pub user_by_name: OrdSet<(String, bool, UserId)>,
    /// Contains only users from an identity provider.
    pub user_by_provider_id: OrdSet<(String, UserId)>,
    /// Each user's name and email address, in ASCII lowercase.
    pub user_by_label: OrdSet<(SmolStr, UserId)>,
    pub suspended_user: OrdSet<UserId>,
    pub guest_user: OrdSet<UserId>,
    pub user_with_former_record: OrdSet<UserId>,
    /// Provisioned users, by the ID of their resource.
    pub directory_user_by_id: OrdSet<(u64, UserId)>,
    /// Provisioned users, by their `userName` in lowercase.
    pub directory_user_by_name: OrdSet<(SmolStr, UserId)>,
    /// Provisioned users who have an `externalId`.
    pub directory_user_by_external_id: OrdSet<(SmolStr, UserId)>,
    pub auth_key_by_prefix: OrdMap<SmolStr, AuthKeyId>,
    pub revoked_auth_key: OrdSet<(Time, AuthKeyId)>,
    /// Disposable auth keys that no node has used, by expiration.
    pub unused_disposable_key: OrdSet<(Time, AuthKeyId)>,
    pub api_key_by_prefix: OrdMap<String, ApiKeyId>,

    pub node_by_key: OrdMap<NodeKey, NodeId>,
    /// Names are stored inline, so copying a tree path does not allocate them and lookups do not follow pointers.
    pub node_by_name: OrdMap<SmolStr, NodeId>,
    pub node_by_v4: OrdMap<Ipv4Addr, NodeId>,
    pub node_by_v6: OrdMap<Ipv6Addr, NodeId>,
    pub node_of_machine: OrdSet<(MachineKey, NodeId)>,
    pub node_of_user: OrdSet<(UserId, NodeId)>,
    pub node_of_auth_key: OrdSet<(AuthKeyId, NodeId)>,
    pub revoked_node_of_auth_key: OrdSet<(AuthKeyId, NodeId)>,
    /// Approved subnet routes and the nodes that advertise them.
    pub router: OrdSet<(IpNet, NodeId)>,
    pub primary_of_node: OrdSet<(NodeId, IpNet)>,
    pub names: names::FreeSuffixes,
    /// Tagged nodes that offer to be app connectors.
    pub app_connector: OrdSet<NodeId>,
    /// Nodes whose clients report a running Funnel.
    pub funnel_node: OrdSet<NodeId>,
    pub node_with_notice_expiry: OrdSet<NodeId>,
    pub dns: DnsIndex,
    pub services: service::index::ServiceIndex,
    pub lock: lock::index::LockIndex,

    pub expired_node: OrdSet<NodeId>,
    pub node_awaiting_approval: OrdSet<NodeId>,
    pub approvals: approval::ApprovalIndex,
    pub ephemeral_nodes: usize,

    /// Upcoming node key expiries.
    pub expiry: OrdSet<(Time, NodeId)>,
    /// Ephemeral nodes without a session, by the time they became idle.
    pub idle: OrdSet<(Time, NodeId)>,
    /// The number of sessions per replica incarnation.
    pub sessions_of_run: OrdMap<(ReplicaId, u64), u64>,
    pub login_deadline: OrdSet<(Time, AuthId)>,
    /// Undecided logins, by source address.
    pub waiting_login: OrdSet<(IpAddr, Time, AuthId)>,
    pub ssh_check_deadline: OrdSet<(Time, AuthId)>,
    /// Undecided SSH checks, by source node.
    pub waiting_ssh_check: OrdSet<(NodeId, NodeId, Time, AuthId)>,
    pub ssh_approval_end: OrdSet<(Time, NodeId, NodeId)>,
    pub console_session_end: OrdSet<(Time, String)>,
    /// The earliest expiry of each node's challenge responses.
    pub acme_challenge_end: OrdSet<(Time, NodeId)>,
    /// The earliest expiry of each node's posture attributes.
    pub posture_expiry: OrdSet<(Time, NodeId)>,
    pub incarnation: OrdSet<(Time, u64)>,
    pub remembered_request: OrdSet<(Time, String)>,
    /// The total size of the remembered requests' responses.
    pub response_bytes: usize,
    pub audit: audit::AuditIndex,
    /// The IDs of the audit entries about skipped log entries.
    pub skipped_entry: OrdSet<u64>,
    pub audit_details: audit::detail::DetailIndex,
    /// Former node names, in the order in which they are forgotten.
    pub former_name_age: OrdSet<(bool, u64, String)>,
    pub features: FeatureIndexes,
    /// The number of queued events about each owner's nodes, by webhook.
    pub queued_node_events: OrdMap<(u64, String), u64>,
}

pub(super) fn webhook_events(
    ix: &mut Indexes,
    key: &(u64, u64),
    old: Option<&WebhookEvent>,
    new: Option<&WebhookEvent>,
) {
    let owner = |event: Option<&WebhookEvent>| match &event?.subject {
        WebhookSubject::Node { owner, .. } => Some((key.0, owner.clone())),
        _ => None,
    };
    if let Some(owner) = owner(old)
        && let Some(count @ 2..) = ix.queued_node_events.remove(&owner)
    {
        ix.queued_node_events.insert(owner, count - 1);
    }
    if let Some(owner) = owner(new) {
        *ix.queued_node_events.get_or_default(owner) += 1;
    }
}

/// A no-op for tables without indexes.
pub(super) fn none<K, R>(_: &mut Indexes, _: &K, _: Option<&R>, _: Option<&R>) {}

pub(super) fn console_sessions(ix: &mut Indexes, id: &str, old: Option<&ConsoleSession>, new: Option<&ConsoleSession>) {
    let end = |session: &ConsoleSession| (session.expires, id.to_owned());
    move_member(&mut ix.console_session_end, old.map(end), new.map(end));
}

pub(super) fn settings(ix: &mut Indexes, _: &(), _: Option<&Settings>, _: Option<&Settings>) {
    // The base domain determines which node names conflict with DNS records.
    ix.names = Default::default();
}

/// Indexes the row with the name servers.
pub(super) fn dns(ix: &mut Indexes, _: &(), old: Option<&ManagedDns>, new: Option<&ManagedDns>) {
    let none = ManagedDns::default();
    let (old, new) = (old.unwrap_or(&none), new.unwrap_or(&none));
    crate::previous_release::index_dns_row(ix, old, new);
    Arc::make_mut(&mut ix.dns.managed).nameservers.clone_from(&new.nameservers);
    reset_name_hints(ix);
}

pub(super) fn dns_records(ix: &mut Indexes, _: &str, old: Option<&DnsRecord>, new: Option<&DnsRecord>) {
    old.into_iter().for_each(|record| ix.dns.remove_record(record));
    new.into_iter().for_each(|record| ix.dns.add_record(record));
    reset_name_hints(ix);
}

pub(super) fn configured_dns_names(
    ix: &mut Indexes,
    (_, name): &(ReplicaId, String),
    old: Option<&()>,
    new: Option<&()>,
) {
    match (old, new) {
        (None, Some(())) => ix.dns.claim(ClaimKind::Configured, name),
        (Some(()), None) => ix.dns.release(ClaimKind::Configured, name),
        _ => {}
    }
    reset_name_hints(ix);
}

/// Resets the cached hints for free node names. Removing a record may free a name, and this replica must choose the
/// same name as a replica that has just loaded the state.
fn reset_name_hints(ix: &mut Indexes) {
    ix.names = Default::default();
}

pub(super) fn users(ix: &mut Indexes, id: &UserId, old: Option<&User>, new: Option<&User>) {
    let name = |user: &User| (user.name.clone(), !user.provider_id.is_empty(), *id);
    move_member(&mut ix.user_by_name, old.map(name), new.map(name));
    let identity = |user: &User| (!user.provider_id.is_empty()).then(|| (user.provider_id.clone(), *id));
    move_member(&mut ix.user_by_provider_id, old.and_then(identity), new.and_then(identity));
    let suspended = |user: &User| user.suspended.then_some(*id);
    move_member(&mut ix.suspended_user, old.and_then(suspended), new.and_then(suspended));
    if old.map(|user| (&user.name, &user.email)) != new.map(|user| (&user.name, &user.email)) {
        let labels = |user: Option<&User>| -> Vec<_> {
            let all = user.into_iter().flat_map(|user| [&user.name, &user.email]).filter(|label| !label.is_empty());
            all.map(|label| (SmolStr::new(label.to_ascii_lowercase()), *id)).collect()
        };
        for label in labels(old) {
            ix.user_by_label.remove(&label);
        }
        ix.user_by_label.extend(labels(new));
    }
}

pub(super) fn directory_users(ix: &mut Indexes, id: &UserId, old: Option<&DirectoryUser>, new: Option<&DirectoryUser>) {
    let resource = |user: &DirectoryUser| (user.id, *id);
    move_member(&mut ix.directory_user_by_id, old.map(resource), new.map(resource));
    let name = |user: &DirectoryUser| (directory::name_key(&user.name), *id);
    move_member(&mut ix.directory_user_by_name, old.map(name), new.map(name));
    let external =
        |user: &DirectoryUser| (!user.external_id.is_empty()).then(|| (SmolStr::new(&user.external_id), *id));
    move_member(&mut ix.directory_user_by_external_id, old.and_then(external), new.and_then(external));
}

pub(super) fn pre_auth_keys(ix: &mut Indexes, id: &AuthKeyId, old: Option<&PreAuthKey>, new: Option<&PreAuthKey>) {
    let prefix = |key: &PreAuthKey| SmolStr::new(&key.prefix);
    move_unique(&mut ix.auth_key_by_prefix, *id, old.map(prefix), new.map(prefix));
    let revoked = |key: &PreAuthKey| key.revoked.map(|time| (time, *id));
    move_member(&mut ix.revoked_auth_key, old.and_then(revoked), new.and_then(revoked));
    let unused = |key: &PreAuthKey| key.expiration.filter(|_| key.note.disposable && !key.used).map(|end| (end, *id));
    move_member(&mut ix.unused_disposable_key, old.and_then(unused), new.and_then(unused));
}

pub(super) fn api_keys(ix: &mut Indexes, id: &ApiKeyId, old: Option<&ApiKey>, new: Option<&ApiKey>) {
    let prefix = |key: &ApiKey| key.prefix.clone();
    move_unique(&mut ix.api_key_by_prefix, *id, old.map(prefix), new.map(prefix));
}

pub(super) fn nodes(ix: &mut Indexes, &id: &NodeId, old: Option<&Node>, new: Option<&Node>) {
    let (old_name, new_name) = (old.map(|n| &n.given_name), new.map(|n| &n.given_name));
    if old_name != new_name {
        old_name.into_iter().for_each(|name| ix.names.release(name));
        move_unique(&mut ix.node_by_name, id, old_name.map(SmolStr::new), new_name.map(SmolStr::new));
    }
    move_unique(&mut ix.node_by_key, id, old.map(|n| n.node_key), new.map(|n| n.node_key));
    move_unique(&mut ix.node_by_v4, id, old.and_then(|n| n.ipv4), new.and_then(|n| n.ipv4));
    move_unique(&mut ix.node_by_v6, id, old.and_then(|n| n.ipv6), new.and_then(|n| n.ipv6));

    let machine = |node: &Node| (node.machine_key, id);
    move_member(&mut ix.node_of_machine, old.map(machine), new.map(machine));
    let user = |node: &Node| match node.owner {
        Owner::User(user) => Some((user, id)),
        Owner::Tags(_) => None,
    };
    move_member(&mut ix.node_of_user, old.and_then(user), new.and_then(user));
    let auth_key = |node: &Node| node.auth_key.map(|key| (key, id));
    move_member(&mut ix.node_of_auth_key, old.and_then(auth_key), new.and_then(auth_key));
    let revoked = |node: &Node| auth_key(node).filter(|_| node.is_revoked());
    move_member(&mut ix.revoked_node_of_auth_key, old.and_then(revoked), new.and_then(revoked));
    let connector = |node: &Node| node.offers_app_connector().then_some(id);
    move_member(&mut ix.app_connector, old.and_then(connector), new.and_then(connector));
    if old.map(|node| &node.hostinfo.json) != new.map(|node| &node.hostinfo.json) {
        let funnel = |node: &Node| node.hostinfo.runs_funnel().then_some(id);
        move_member(&mut ix.funnel_node, old.and_then(funnel), new.and_then(funnel));
    }

    let expired = |node: &Node| node.expired.then_some(id);
    move_member(&mut ix.expired_node, old.and_then(expired), new.and_then(expired));
    let awaiting = |node: &Node| node.awaits_approval.then_some(id);
    move_member(&mut ix.node_awaiting_approval, old.and_then(awaiting), new.and_then(awaiting));
    let limited = |node: &Node| node.notice_expiry.is_some().then_some(id);
    move_member(&mut ix.node_with_notice_expiry, old.and_then(limited), new.and_then(limited));
    approval::reindex(&mut ix.approvals, old, new);
    let ephemeral = |node: Option<&Node>| usize::from(node.is_some_and(|node| node.ephemeral));
    ix.ephemeral_nodes = ix.ephemeral_nodes + ephemeral(new) - ephemeral(old);

    let expiry = |node: &Node| node.expiry.filter(|_| !node.expired).map(|time| (time, id));
    move_member(&mut ix.expiry, old.and_then(expiry), new.and_then(expiry));
    let idle = |node: &Node| node.idle_since.map(|since| (since, id));
    move_member(&mut ix.idle, old.and_then(idle), new.and_then(idle));

    if old.zip(new).is_some_and(|(old, new)| routes::have_same_routes(old, new)) {
        return;
    }
    let routes = |node: Option<&Node>| node.map(routes::subnet_routes).unwrap_or_default();
    let (before, after) = (routes(old), routes(new));
    if before != after {
        before.iter().for_each(|route| {
            ix.router.remove(&(*route, id));
        });
        ix.router.extend(after.into_iter().map(|route| (route, id)));
    }
}

pub(super) fn sessions(ix: &mut Indexes, id: &SessionId, old: Option<&Time>, new: Option<&Time>) {
    let run = (id.replica, id.incarnation);
    let before = ix.sessions_of_run.get(&run).copied().unwrap_or(0);
    let now = match (old, new) {
        (None, Some(_)) => before + 1,
        (Some(_), None) => before.saturating_sub(1),
        _ => return,
    };
    if now == 0 {
        ix.sessions_of_run.remove(&run);
    } else {
        ix.sessions_of_run.insert(run, now);
    }
}

pub(super) fn logins(ix: &mut Indexes, id: &AuthId, old: Option<&PendingLogin>, new: Option<&PendingLogin>) {
    let deadline = |login: &PendingLogin| (login.deadline, id.clone());
    move_member(&mut ix.login_deadline, old.map(deadline), new.map(deadline));
    let waiting = |login: &PendingLogin| {
        (login.verdict == LoginDecision::Waiting).then(|| (login.source, login.deadline, id.clone()))
    };
    move_member(&mut ix.waiting_login, old.and_then(waiting), new.and_then(waiting));
    let of_machine = |login: &PendingLogin| waiting(login).map(|(.., id)| (login.machine_key, id));
    move_member(&mut ix.features.joining.pending, old.and_then(of_machine), new.and_then(of_machine));
}

pub(super) fn ssh_checks(ix: &mut Indexes, id: &AuthId, old: Option<&SshCheck>, new: Option<&SshCheck>) {
    let deadline = |check: &SshCheck| (check.deadline, id.clone());
    move_member(&mut ix.ssh_check_deadline, old.map(deadline), new.map(deadline));
    let waiting = |check: &SshCheck| {
        let key = (check.source, check.destination, check.deadline, id.clone());
        (check.verdict == SshVerdict::Waiting).then_some(key)
    };
    move_member(&mut ix.waiting_ssh_check, old.and_then(waiting), new.and_then(waiting));
}

pub(super) fn ssh_approvals(
    ix: &mut Indexes,
    &(source, destination): &(NodeId, NodeId),
    old: Option<&SshApproval>,
    new: Option<&SshApproval>,
) {
    let end = |approval: &SshApproval| (approval.until, source, destination);
    move_member(&mut ix.ssh_approval_end, old.map(end), new.map(end));
}

pub(super) fn acme_challenges(
    ix: &mut Indexes,
    &id: &NodeId,
    old: Option<&AcmeChallenges>,
    new: Option<&AcmeChallenges>,
) {
    let end = |known: &AcmeChallenges| known.first_expiry().map(|first| (first, id));
    move_member(&mut ix.acme_challenge_end, old.and_then(end), new.and_then(end));
}

pub(super) fn posture_attributes(
    ix: &mut Indexes,
    &id: &NodeId,
    old: Option<&posture::PostureAttributes>,
    new: Option<&posture::PostureAttributes>,
) {
    let first = |all: &posture::PostureAttributes| Some((all.values().filter_map(|one| one.expiry).min()?, id));
    move_member(&mut ix.posture_expiry, old.and_then(first), new.and_then(first));
}

pub(super) fn primaries(ix: &mut Indexes, route: &IpNet, old: Option<&NodeId>, new: Option<&NodeId>) {
    let member = |node: &NodeId| (*node, *route);
    move_member(&mut ix.primary_of_node, old.map(member), new.map(member));
}

pub(super) fn incarnations(ix: &mut Indexes, id: &u64, old: Option<&Incarnation>, new: Option<&Incarnation>) {
    let member = |incarnation: &Incarnation| (incarnation.forget_at, *id);
    move_member(&mut ix.incarnation, old.map(member), new.map(member));
}

pub(super) fn remembered_requests(
    ix: &mut Indexes,
    key: &str,
    old: Option<&RememberedRequest>,
    new: Option<&RememberedRequest>,
) {
    let member = |request: &RememberedRequest| (request.at, key.to_owned());
    move_member(&mut ix.remembered_request, old.map(member), new.map(member));
    let size = |request: &RememberedRequest| request.response.len();
    ix.response_bytes = ix.response_bytes + new.map_or(0, size) - old.map_or(0, size);
}

/// Updates a unique index.
///
/// Writers must check uniqueness first. A violation panics, because stopping the replica is safer than serving a value
/// with two owners.
fn move_unique<K: Ord + Clone + std::fmt::Debug, I: Copy + PartialEq + std::fmt::Debug>(
    map: &mut OrdMap<K, I>,
    id: I,
    old: Option<K>,
    new: Option<K>,
) {
    if old == new {
        return;
    }
    if let Some(old) = old {
        map.remove(&old);
    }
    if let Some(new) = new {
        let other = map.insert(new.clone(), id);
        assert!(other.is_none(), "{new:?} belongs to both {other:?} and {id:?}");
    }
}

pub(super) fn move_member<T: Ord + Clone>(set: &mut OrdSet<T>, old: Option<T>, new: Option<T>) {
    if old == new {
        return;
    }
    if let Some(old) = old {
        set.remove(&old);
    }
    if let Some(new) = new {
        set.insert(new);
    }
}
