//! Records which person is behind an auth key or a tagged node, so that offboarding can list them.
//!
//! [`KeyNote::creator`](crate::KeyNote::creator) cannot serve this purpose: the caller chooses it, and it lets a key
//! take over that user's nodes.

use super::assets::AssetId;
use super::issuance;
use crate::apply::Transaction;
use crate::previous_release;
use crate::table::{Nodes, TaggedNodeCreators};
use crate::{Command, Done, Node, NodeId, Owner, PreAuthKey, State, UserId};

/// Records the creator of the key or tagged node that a command has produced.
pub(super) fn record(txn: &mut Transaction, command: Option<&Command>, done: &Done) {
    match (command, done) {
        (Some(Command::CreatePreAuthKey { .. }), Done::PreAuthKey(key)) => {
            if let Some(user) = issuance::Issuance::by_caller(txn).0.person {
                previous_release::copy_person(txn, &AssetId::AuthKey(key.id), user);
            }
        }
        (Some(Command::ApproveLogin { user, .. }), Done::Node(node)) => {
            record_node(txn, *node, (*user != UserId::TAGGED_DEVICES).then_some(*user));
        }
        (Some(Command::RegisterWithKey { prefix, .. }), Done::Node(node)) => {
            let creator = txn.pre_auth_key_by_prefix(prefix).and_then(|key| of_auth_key(txn, key).or(key.note.creator));
            record_node(txn, *node, creator);
        }
        (Some(Command::SetTags { id, .. }), _) => record_node(txn, *id, None),
        (Some(Command::SetNodeOwner { id, .. }), _) => txn.delete::<TaggedNodeCreators>(id),
        _ => {}
    }
}

/// Records the former owner of a tagged node, who probably still has the machine, or else its creator.
fn record_node(txn: &mut Transaction, id: NodeId, creator: Option<UserId>) {
    if !txn.node(id).is_some_and(|node| matches!(node.owner, Owner::Tags(_))) {
        return txn.delete::<TaggedNodeCreators>(&id);
    }
    let former_owner = txn.record_before::<Nodes>(&id).and_then(|node| match node.owner {
        Owner::User(user) => Some(user),
        Owner::Tags(_) => None,
    });
    if let Some(user) = former_owner.or(creator) {
        txn.put::<TaggedNodeCreators>(id, user);
    }
}

pub(super) fn of_auth_key(state: &State, key: &PreAuthKey) -> Option<UserId> {
    issuance::person_of(state, &AssetId::AuthKey(key.id))
}

/// Returns the tagged nodes that a user has added or used to own.
pub fn tagged_nodes(state: &State, user: UserId) -> impl Iterator<Item = &Node> {
    let records = state.tables.tagged_node_creators.iter().filter(move |(_, creator)| ***creator == user);
    records.filter_map(|(id, _)| state.node(id).map(AsRef::as_ref))
}

pub(super) fn reassign_nodes(txn: &mut Transaction, from: UserId, to: UserId) {
    for id in tagged_nodes(txn, from).map(|node| node.id).collect::<Vec<_>>() {
        txn.put::<TaggedNodeCreators>(id, to);
    }
}
