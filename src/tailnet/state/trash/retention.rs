//! Adds deleted resources to the trash, and keeps it within its limits.

use super::{Deleted, DeletedNode, DeletedUser, ItemKey, TrashItem, TrashLimits, decisions, expiry, limits};
use crate::apply::{Cause, Transaction};
use crate::people::Person;
use crate::table::declaration::Parent;
use crate::table::{Apps, Nodes, People, Table, TaggedNodeCreators, TrashItems, Users, lifecycle, stored_value};
use crate::{
    Command, Node, Service, ServiceEdit, ServiceName, State, Time, User, UserId, audit, people, service, table,
};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// Nodes that one caller deletes with shorter pauses form one deletion. The API has no bulk request, so this is what
/// scripts, Terraform and the console do.
const BULK_PAUSE: Duration = Duration::from_secs(2);

/// Keeps the resources that a command has deleted.
pub(crate) fn capture(txn: &mut Transaction, cause: Cause) {
    // An import brings its own IDs, so a restored node could end up with another user.
    if matches!(cause.command, Some(Command::Import { .. })) {
        return clear(txn);
    }
    let deleted = deleted_by(txn, cause.command);
    if deleted.is_empty() || limits(txn).retention.is_zero() {
        return;
    }
    let origin = cause.origin;
    let (by, actor) =
        origin.map(|origin| (audit::event::sanitize(&origin.by), origin.actor.clone())).unwrap_or_default();
    let bulk = open_bulk(txn, &by).filter(|_| matches!(cause.command, Some(Command::DeleteNode { .. })));
    let (deletion, first) = bulk.unwrap_or((txn.audit_id(txn.index()), 0));
    for (position, content) in (first..).zip(deleted) {
        let size = stored_value(&content).len() as u64;
        let item = TrashItem { deleted: txn.now(), by: by.clone(), actor: actor.clone(), size, content };
        txn.put::<TrashItems>((deletion, position), item);
    }
    evict(txn);
}

/// Returns the next key in the deletion that this caller is still adding nodes to.
fn open_bulk(txn: &Transaction, by: &str) -> Option<ItemKey> {
    let ((deletion, position), last) = txn.tables.trash.get_max()?;
    let has_only_nodes = matches!(txn.tables.trash.get(&(*deletion, 0))?.content, Deleted::Node(_));
    (has_only_nodes && last.by == by && txn.now() < last.deleted + BULK_PAUSE).then_some((*deletion, position + 1))
}

fn deleted_by(txn: &Transaction, command: Option<&Command>) -> Vec<Deleted> {
    // A merged user lives on under the other ID.
    if !txn.merged.is_empty() {
        return Vec::new();
    }
    let users = txn.touched().users.iter().filter(|id| txn.user(**id).is_none());
    let users = users.filter_map(|id| txn.record_before::<Users>(id)).map(|user| copy_user(txn, &user));
    let nodes = txn.touched().nodes.iter().filter(|id| txn.node(**id).is_none());
    let nodes = nodes.filter_map(|id| txn.record_before::<Nodes>(id)).filter(|node| !node.ephemeral && !node.ingress);
    let service = match command {
        Some(Command::EditServices { edit: ServiceEdit::Delete { name, .. } }) => {
            txn.before().service(name).map(|service| {
                Deleted::Service(
                    Service::clone(service),
                    service::approvals::approvals_of(txn.before(), name)
                        .into_iter()
                        .chain(decisions::about_deleted_hosts(txn.before(), name))
                        .collect(),
                )
            })
        }
        _ => None,
    };
    let apps = txn.written_keys::<Apps>().filter(|id| crate::apps::get(txn, *id).is_none());
    let apps = apps.filter_map(|id| txn.record_before::<Apps>(&id)).map(|app| Deleted::App(Box::new((*app).clone())));
    users.chain(nodes.map(|node| copy_node(txn, &node))).chain(service).chain(apps).collect()
}

fn copy_user(txn: &Transaction, user: &User) -> Deleted {
    let person = txn.record_before::<People>(&user.id);
    let person = person.map(|person| Person { requests: Vec::new(), ..Person::clone(&person) });
    let person = person.filter(|person| *person != Person::default());
    let parts = lifecycle::save(txn, Parent::User, user.id.0);
    let memberships = people::directory::memberships(txn.before(), user.id);
    Deleted::User(Box::new(DeletedUser { user: user.clone(), person, parts, memberships }))
}

fn copy_node(txn: &Transaction, node: &Node) -> Deleted {
    let before = txn.before();
    let approval = |name: &ServiceName| Some((name.clone(), before.host_approval(name, node.id)?));
    Deleted::Node(Box::new(DeletedNode {
        node: node.clone(),
        attributes: before.posture_attributes(node.id).map(|(name, value)| (name.clone(), value.clone())).collect(),
        lock_key: before.lock_key(node.id),
        signature: before.node_signature(node.id).cloned(),
        approvals: before.services_deciding_on(node.id).filter_map(approval).collect(),
        implied_route: before.implied_route(node.id),
        parts: lifecycle::save(txn, Parent::Node, node.id.0),
    }))
}

/// Gives the deleted nodes that a merged user owned or created to the other user.
pub(crate) fn follow_merge(txn: &mut Transaction, from: UserId, into: UserId) {
    let creator = |user: UserId| (TaggedNodeCreators::NUMBER, serde_json::json!(user).to_string());
    for (key, item) in txn.tables.trash.clone().iter() {
        let Deleted::Node(mut deleted) = item.content.clone() else { continue };
        deleted.node.owner.user_mut().into_iter().filter(|user| **user == from).for_each(|user| *user = into);
        deleted.parts.iter_mut().filter(|part| **part == creator(from)).for_each(|part| *part = creator(into));
        if !matches!(&item.content, Deleted::Node(old) if *old == deleted) {
            txn.put::<TrashItems>(*key, TrashItem { content: Deleted::Node(deleted), ..TrashItem::clone(item) });
        }
    }
}

pub(crate) fn set_limits(txn: &mut Transaction, limits: TrashLimits) {
    txn.put::<table::TrashLimitsTable>((), limits);
    if limits.retention.is_zero() { clear(txn) } else { evict(txn) }
}

fn clear(txn: &mut Transaction) {
    txn.tables.trash.clone().keys().for_each(|key| txn.delete::<TrashItems>(key));
}

/// Purges the oldest items of the callers who use the most space, so that no one can push out another's mistake.
fn evict(txn: &mut Transaction) {
    let max_bytes = limits(txn).max_bytes;
    if txn.indexes.features.trash.bytes <= max_bytes {
        return;
    }
    let all = txn.tables.trash.clone();
    let mut items: Vec<_> = all.iter().collect();
    // A user is the first item of a deletion, and their nodes cannot be restored without them.
    items.sort_by_key(|((deletion, position), _)| (*deletion, *position == 0));
    let mut shares = BTreeMap::<_, (u64, VecDeque<_>)>::new();
    for (key, item) in items {
        let (bytes, queue) = shares.entry(&item.actor).or_default();
        *bytes += item.size;
        queue.push_back((key, item.size));
    }
    // The headroom keeps a full trash from being scanned for every deletion.
    while txn.indexes.features.trash.bytes > max_bytes - max_bytes / 32
        && let Some((bytes, queue)) = shares.values_mut().max_by_key(|(bytes, _)| *bytes)
        && let Some((key, size)) = queue.pop_front()
    {
        *bytes -= size;
        txn.delete::<TrashItems>(key);
    }
}

pub(crate) fn next_due(state: &State) -> Option<Time> {
    state.tables.trash.get_min().map(|(_, oldest)| expiry(state, oldest))
}

pub(crate) fn expire(txn: &mut Transaction) {
    while let Some((key, _)) = txn.tables.trash.get_min().filter(|(_, item)| expiry(txn, item) <= txn.now()).cloned() {
        txn.delete::<TrashItems>(&key);
    }
}

/// Adjusts the items after cluster time was moved back. `rewind_node` is the correction that existing nodes get.
pub(crate) fn rewind(txn: &mut Transaction, rewind_node: &dyn Fn(&mut Node)) {
    let now = txn.now();
    for (key, item) in txn.tables.trash.clone().iter() {
        let mut item = TrashItem { deleted: item.deleted.min(now), ..TrashItem::clone(item) };
        if let Deleted::Node(deleted) = &mut item.content {
            rewind_node(&mut deleted.node);
        }
        txn.put::<TrashItems>(*key, item);
    }
}
