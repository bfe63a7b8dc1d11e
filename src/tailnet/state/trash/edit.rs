//! Restores and purges items.

use super::{Deleted, DeletedNode, DeletedUser, ItemKey, TrashItem, TrashLimits, decisions, items, set_limits};
use crate::apply::{Edited, Transaction};
use crate::apps::{self, App};
use crate::credential::keys;
use crate::node::fixed_addresses;
use crate::node::posture::PostureAttributes;
use crate::people::directory::MembersByGroup;
use crate::table::declaration::Parent;
use crate::table::{
    ImpliedRoutes, LockKeys, NodeSignatures, Nodes, People, PostureAttributeTable, Services, SshApprovals, TrashItems,
    Users, lifecycle,
};
#[allow(clippy::disallowed_types, reason = "deleted tailnets are in the default tailnet's trash")]
use crate::tailnets::AcrossTailnets;
use crate::{
    ApiKeyId, Done, MAX_SERVICES, Missing, Node, NodeId, Owner, Refused, Service, ServiceConflict, State, Time,
    TrashConflict, User, UserId, dns, people, service, tailnets,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The number of conflicts that an error lists.
const MAX_LISTED: usize = 10;

/// A change to the trash. A target is a deletion's ID, a name, `node:ID`, `node:NAME`, `user:ID`, `user:NAME`,
/// `app:NAME`, `tailnet:ID` or `tailnet:NAME`. A user includes the nodes that were deleted with them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum TrashEdit {
    /// Restores the latest item for each target, or nothing if any of them has a conflict.
    Restore(Vec<String>),
    /// Erases every item that matches a target.
    Purge(Vec<String>),
    Empty,
    SetLimits(TrashLimits),
}

type Items = BTreeMap<ItemKey, Arc<TrashItem>>;
type KeysByUser = BTreeSet<(UserId, ApiKeyId)>;

/// Returns the IDs or names of the tailnets among the targets, and the other targets.
fn split_tailnets(targets: &[String]) -> (Vec<&str>, Vec<String>) {
    const PREFIX: &str = "tailnet:";
    let others = targets.iter().filter(|target| !target.starts_with(PREFIX)).cloned().collect();
    (targets.iter().filter_map(|target| target.strip_prefix(PREFIX)).collect(), others)
}

impl TrashEdit {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        let mut labels = Vec::new();
        let (action, items) = match self {
            Self::Restore(targets) => {
                let (tailnets, targets) = split_tailnets(targets);
                for target in tailnets {
                    labels.extend(tailnets::restore_deleted(txn, target)?);
                }
                let items = select(txn, &targets, 1)?;
                restore(txn, &items)?;
                ("trash.restore", items)
            }
            Self::Purge(targets) => {
                let (tailnets, targets) = split_tailnets(targets);
                for target in tailnets {
                    labels.extend(tailnets::purge_deleted(txn, Some(target))?);
                }
                ("trash.purge", select(txn, &targets, usize::MAX)?)
            }
            Self::Empty => {
                labels = tailnets::purge_deleted(txn, None)?;
                ("trash.purge", txn.tables.trash.iter().map(|(key, item)| (*key, item.clone())).collect())
            }
            Self::SetLimits(limits) => {
                set_limits(txn, *limits);
                return Ok(Edited::UNAUDITED);
            }
        };
        items.keys().for_each(|key| txn.delete::<TrashItems>(key));
        labels.extend(items.values().map(|item| label(&item.content)));
        let (subject, detail) = match &labels[..] {
            [only] => (only.clone(), String::new()),
            all => (format!("{} items", all.len()), all.join(", ")),
        };
        Ok(Edited::audited(Done::Changes(labels), action, subject, detail))
    }
}

fn label(content: &Deleted) -> String {
    format!("{} {}", content.kind(), content.name())
}

/// Returns the items that the targets select, with at most `per_name` of the latest ones for each name.
fn select(state: &State, targets: &[String], per_name: usize) -> Result<Items, Refused> {
    let all = &state.tables.trash;
    let mut named = BTreeMap::<String, Vec<(ItemKey, &str)>>::new();
    for (key, item) in all.iter().rev() {
        let (kind, name) = (item.content.kind(), item.content.name());
        let mut names = BTreeSet::from([item.content.target()]);
        // A number always means an ID.
        if name.parse::<u64>().is_err() {
            names.extend([format!("{kind}:{name}"), name.strip_prefix("svc:").unwrap_or(name).into()]);
        }
        names.into_iter().for_each(|name| named.entry(name).or_default().push((*key, kind)));
    }
    let ids =
        |found: &[(ItemKey, &str)]| found.iter().map(|(key, _)| all[key].content.target()).collect::<BTreeSet<_>>();
    let mut items = Items::new();
    for target in targets.iter().collect::<BTreeSet<_>>() {
        let whole = |deletion| (deletion, 0)..=(deletion, u64::MAX);
        let ranges: Vec<_> = match (target.parse(), named.get(target)) {
            (Ok(deletion), _) if all.range(whole(deletion)).next().is_some() => vec![whole(deletion)],
            (_, Some(found)) if found.iter().any(|(_, kind)| *kind != found[0].1) => {
                return Err(TrashConflict::AmbiguousKind(target.into()).into());
            }
            (_, Some(found)) if per_name == 1 && ids(found).len() > 1 => {
                let ids: Vec<_> = ids(found).into_iter().take(MAX_LISTED).collect();
                return Err(TrashConflict::AmbiguousName { target: target.into(), choices: ids.join(" or ") }.into());
            }
            (_, Some(found)) => found
                .iter()
                .take(per_name)
                .map(|&(key, kind)| if kind == "user" { whole(key.0) } else { key..=key })
                .collect(),
            (_, None) if state.all_hosted().any(|it| it.purge_time().is_some() && it.tailnet_name() == target) => {
                return Err(Missing::TailnetPrefix(target.into()).into());
            }
            (_, None) => {
                return Err(Missing::TrashItem(target.into()).into());
            }
        };
        items.extend(ranges.into_iter().flat_map(|range| all.range(range)).map(|(key, item)| (*key, item.clone())));
    }
    Ok(items)
}

fn restore(txn: &mut Transaction, items: &Items) -> Result<(), Refused> {
    // Undoing the latest deletion first brings back the users and services that earlier items refer to.
    let mut ordered: Vec<_> = items.keys().collect();
    ordered.sort_by_key(|(deletion, _)| std::cmp::Reverse(*deletion));
    let (mut conflicts, mut returning) = (Vec::new(), MembersByGroup::new());
    let api_keys: KeysByUser = txn.api_keys().filter_map(|key| Some((key.user?, key.id))).collect();
    for key in ordered {
        // Restoring a service can change the items of its hosts.
        let Some(item) = &txn.tables.trash.get(key).cloned() else { continue };
        if let Err(reason) = restore_item(txn, item, &api_keys, &mut returning) {
            conflicts.push(format!("{}: {reason}", label(&item.content)));
            if matches!(item.content, Deleted::User(_)) || conflicts.len() == MAX_LISTED {
                break;
            }
        }
    }
    if !conflicts.is_empty() {
        return Err(TrashConflict::NothingRestored(conflicts.join("; ")).into());
    }
    people::directory::rejoin(txn, returning);
    Ok(())
}

fn restore_item(
    txn: &mut Transaction,
    TrashItem { content, deleted: time, .. }: &TrashItem,
    api_keys: &KeysByUser,
    returning: &mut MembersByGroup,
) -> Result<(), Refused> {
    for address in content.addresses() {
        // An address outside the current ranges is fine, because existing nodes keep theirs too.
        if txn.node_by_ip(address).is_some() || txn.service_by_ip(address).is_some() {
            fixed_addresses::check_available(txn, address, None)?;
        }
    }
    match content {
        Deleted::User(deleted) => restore_user(txn, deleted, *time, api_keys, returning),
        Deleted::Node(deleted) => restore_node(txn, deleted),
        Deleted::App(app) => {
            let app = App { version: txn.serial(), ..App::clone(app) };
            apps::edit::store(txn, app)
        }
        Deleted::Service(service, approvals) => {
            if txn.service_count() >= MAX_SERVICES {
                return Err(ServiceConflict::TooMany.into());
            }
            service::apply::check_name(txn, &service.name)?;
            txn.put::<Services>(service.name.clone(), Service { version: txn.serial(), ..service.clone() });
            decisions::restore_all(txn, &service.name, approvals)
        }
    }
}

fn restore_user(
    txn: &mut Transaction,
    DeletedUser { user, person, parts, memberships }: &DeletedUser,
    deleted: Time,
    api_keys: &KeysByUser,
    returning: &mut MembersByGroup,
) -> Result<(), Refused> {
    let is_local = user.provider_id.is_empty();
    // A login and a local user can have shared an address all along.
    let took_address = |other: &User| {
        [&user.name, &user.email].iter().any(|it| it.contains('@') && other.has_label(it))
            && (other.created >= deleted || other.provider_id.is_empty() == is_local)
    };
    let collides = |other: &&Arc<User>| {
        took_address(other)
            || other.name == user.name && other.provider_id.is_empty() == is_local
            || !is_local && (other.provider_id == user.provider_id || other.holds_provider_address(&user.email))
    };
    if let Some(other) = similar_users(txn, user).into_iter().filter(collides).min_by_key(|other| other.id) {
        let remedy = if is_local { "rename or delete" } else { "delete" };
        return Err(TrashConflict::UserReplaced { id: other.id, remedy: remedy.into() }.into());
    }
    // These keys stopped working only because their user was missing.
    for (_, key) in api_keys.range((user.id, ApiKeyId(0))..=(user.id, ApiKeyId(u64::MAX))) {
        keys::expire_api_key(txn, *key)?;
    }
    // The next tick would disable the user too, but their nodes would have access until then.
    let has_ended = person.as_ref().and_then(|person| person.end).is_some_and(|end| end <= txn.now());
    txn.put::<Users>(user.id, User { suspended: user.suspended || has_ended, ..user.clone() });
    if let Some(person) = person {
        txn.put::<People>(user.id, person.clone());
    }
    lifecycle::restore(txn, Parent::User, user.id.0, parts);
    people::directory::restore(txn, user.id, memberships, returning)
}

/// Returns the users that a restored one can collide with. One command can restore thousands, so it must not scan all.
fn similar_users<'s>(state: &'s State, user: &User) -> Vec<&'s Arc<User>> {
    let first = (user.name.clone(), !user.provider_id.is_empty(), UserId(0));
    let by_name = state.indexes.user_by_name.range(first..).next().and_then(|(_, _, id)| state.user(*id));
    let mut found: Vec<_> = state.users_with_label(&user.email).collect();
    found.extend(by_name);
    found.extend(state.user_by_provider_id(&user.provider_id));
    if user.name.contains('@') {
        found.extend(state.users_with_label(&user.name));
    }
    found
}

fn restore_node(txn: &mut Transaction, deleted: &DeletedNode) -> Result<(), Refused> {
    let DeletedNode { node, attributes, lock_key, signature, approvals, implied_route, parts } = deleted;
    check_node(txn, node)?;
    let (id, now) = (node.id, txn.now());
    let auth_key = node.auth_key.filter(|key| txn.pre_auth_key(*key).is_some());
    txn.put::<Nodes>(id, Node { auth_key, expired: node.is_expired(now), silent_in: None, ..node.clone() });
    lifecycle::restore(txn, Parent::Node, id.0, parts);
    let mut attributes = attributes.clone();
    attributes.retain(|_, attribute| attribute.expiry.is_none_or(|expiry| expiry > now));
    if !attributes.is_empty() {
        txn.put::<PostureAttributeTable>(id, PostureAttributes::from(attributes));
    }
    if let Some(route) = implied_route {
        txn.put::<ImpliedRoutes>(id, *route);
    }
    if let Some(key) = lock_key {
        txn.put::<LockKeys>(id, *key);
    }
    if let Some(signature) = signature.as_ref().filter(|signature| txn.trusts_signer_of(signature)) {
        txn.put::<NodeSignatures>(id, signature.clone());
    }
    approvals.iter().try_for_each(|(name, approval)| decisions::restore(txn, name, id, *approval))?;
    let checks = txn.tables.ssh_approvals.clone();
    checks.range((id, NodeId(0))..=(id, NodeId(u64::MAX))).for_each(|(key, _)| txn.delete::<SshApprovals>(key));
    Ok(())
}

fn check_node(txn: &Transaction, node: &Node) -> Result<(), Refused> {
    let of_machine =
        txn.nodes_of_machine(&node.machine_key).find(|other| node.wireguard.is_none() && other.owner == node.owner);
    let problem = if let Some(other) = txn.node_by_key(&node.node_key).or(of_machine) {
        TrashConflict::MachineRejoined { other: other.id, id: node.id }.into()
    } else if let Some(other) = txn.node_by_name(&node.given_name) {
        TrashConflict::NameTaken(other.id).into()
    } else if let Owner::User(user) = node.owner
        && txn.user(user).is_none()
    {
        let is_owner = |content: &Deleted| matches!(content, Deleted::User(deleted) if deleted.user.id == user);
        match items(txn).any(|(_, item)| is_owner(&item.content)) {
            true => TrashConflict::UserDeleted(user).into(),
            false => TrashConflict::UserPurged(user).into(),
        }
    } else {
        return dns::apply::check_name(txn, &node.given_name, None);
    };
    Err(problem)
}
