//! Sets, deletes and expires custom posture attributes.

use super::super::posture::PostureAttributes;
use super::super::table::PostureAttributeTable;
use super::super::*;
use super::audit::{AuditEvent, Subject, event};
use super::transaction::Transaction;
use crate::refusal::{Limit, NodeConflict};
use std::collections::BTreeSet;

/// Applies an edit to all of its nodes, or to none.
pub(super) fn edit(txn: &mut Transaction, edit: &PostureEdit) -> Outcome {
    if edit.policy_version != txn.policy_version() {
        return Err(Refused::Stale);
    }
    for (&id, update) in &edit.nodes {
        let node = txn.node(id).ok_or(Refused::NodeNotFound)?;
        if edit.by_node.is_some_and(|key| key != node.node_key) {
            return Err(Refused::NodeKeyUnknown);
        }
        if edit.by_node.is_some() && txn.authorize(node, txn.now()).is_err() {
            return Err(Refused::CredentialRevoked);
        }
        let attributes = updated(txn, id, update, edit)?;
        store(txn, id, attributes);
    }
    Ok(Done::Nothing)
}

/// Returns a node's attributes after an update.
fn updated(
    txn: &Transaction,
    node: NodeId,
    update: &PostureUpdate,
    edit: &PostureEdit,
) -> Result<PostureAttributes, Refused> {
    let mut attributes = attributes_of(txn, node);
    for (name, setting) in update {
        let Some(PostureSetting { value, expiry }) = setting.clone() else {
            attributes.remove(name);
            continue;
        };
        if let Some(expiry) = expiry.filter(|expiry| *expiry <= txn.now()) {
            return Err(NodeConflict::PastAttributeExpiry { name: name.clone(), expiry }.into());
        }
        let (comment, set_by_node) = (edit.comment.clone(), edit.by_node.is_some());
        let new = PostureAttribute { value, expiry, comment, set_by_node, updated: txn.now() };
        // Tools that synchronize attributes repeat the same values, which must not fill the audit log.
        if attributes.get(name).is_none_or(|old| PostureAttribute { updated: new.updated, ..old.clone() } != new) {
            attributes.insert(name.clone(), new);
        }
    }
    if attributes.len() > MAX_POSTURE_ATTRIBUTES {
        return Err(Limit::Attributes { node, count: attributes.len(), limit: MAX_POSTURE_ATTRIBUTES }.into());
    }
    Ok(attributes)
}

pub(super) fn record_addresses(txn: &mut Transaction, addresses: &[(NodeId, std::net::IpAddr)]) -> Outcome {
    for &(node, address) in addresses {
        if txn.node(node).is_some() {
            txn.put::<table::PublicAddresses>(node, address);
        }
    }
    Ok(Done::Nothing)
}

/// Deletes all attributes that are due.
pub(super) fn expire(txn: &mut Transaction) {
    let now = txn.now();
    while let Some((_, node)) = txn.indexes.posture_expiry.get_min().filter(|(time, _)| *time <= now).copied() {
        let mut attributes = attributes_of(txn, node);
        attributes.retain(|_, attribute| attribute.expiry.is_none_or(|expiry| expiry > now));
        store(txn, node, attributes);
    }
}

/// Deletes all attributes of a node.
pub(super) fn clear(txn: &mut Transaction, node: NodeId) {
    txn.delete::<PostureAttributeTable>(&node);
}

fn attributes_of(state: &State, node: NodeId) -> PostureAttributes {
    state.posture_attributes(node).map(|(name, attribute)| (name.clone(), attribute.clone())).collect()
}

fn store(txn: &mut Transaction, node: NodeId, attributes: PostureAttributes) {
    if attributes.is_empty() {
        clear(txn, node);
    } else {
        txn.put::<PostureAttributeTable>(node, attributes);
    }
}

/// Describes an applied edit for the audit log, unless it changed nothing.
pub(super) fn describe(txn: &Transaction, edit: &PostureEdit) -> Option<AuditEvent> {
    let (mut nodes, mut changes) = (BTreeSet::new(), BTreeSet::new());
    for (&node, update) in &edit.nodes {
        let before = txn.record_before::<PostureAttributeTable>(&node);
        for name in update.keys() {
            let after = txn.posture_attribute(node, name.as_str());
            if before.as_ref().and_then(|before| before.get(name)) == after {
                continue;
            }
            nodes.insert(node);
            changes.insert(match after {
                None => format!("{name} deleted"),
                Some(PostureAttribute { value, expiry: None, .. }) => format!("{name} = {value}"),
                Some(PostureAttribute { value, expiry: Some(end), .. }) => format!("{name} = {value} until {end}"),
            });
        }
    }
    let subject = match Vec::from_iter(nodes).as_slice() {
        [] => return None,
        [node] => Subject::node(txn, txn.node(*node)?.id),
        all => {
            format!("{} nodes: {}", all.len(), all.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ")).into()
        }
    };
    let comment = if edit.comment.is_empty() { String::new() } else { format!("; comment: {}", edit.comment) };
    event("node.attributes", subject, Vec::from_iter(changes).join(", ") + &comment)
}
