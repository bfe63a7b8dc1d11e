//! Transfers a node to a user.

use super::super::*;
use super::transaction::Transaction;
use crate::refusal::NodeConflict;

/// Makes a user the owner of a node. Unlike a login as another user, this is an admin's decision, so the node keeps
/// its approvals. It loses its custom posture attributes, which would give the new owner the previous owner's access.
pub(crate) fn set(txn: &mut Transaction, id: NodeId, user: UserId) -> Outcome {
    let node = txn.node(id).cloned().ok_or(Refused::NodeNotFound)?;
    let name = &txn.user(user).ok_or(Refused::UserNotFound)?.name;
    let owner = Owner::User(user);
    if node.owner == owner {
        return Ok(Done::Node(id));
    }
    let is_same_person = !txn.merged.is_empty();
    if !is_same_person {
        super::users::check_enabled(txn, user)?;
    }
    // A login finds its node by machine and user, so that pair must be unique.
    if let Some(other) = txn.nodes_of_machine(&node.machine_key).find(|other| other.owner == owner) {
        return Err(
            NodeConflict::SameMachine { user: name.into(), id: other.id, node: other.given_name.to_string() }.into()
        );
    }
    let expiry = node.expiry.or_else(|| first_expiry(txn, &node));
    super::login_retry::end(txn, id);
    if !is_same_person {
        super::posture::clear(txn, id);
    }
    txn.edit_node(id, |node| (node.owner, node.expiry) = (owner, expiry))?;
    Ok(Done::Node(id))
}

/// Returns the key expiry of a node that was exempt only because it was tagged. A WireGuard peer cannot log in again.
fn first_expiry(txn: &Transaction, node: &Node) -> Option<Time> {
    let is_disabled = matches!(node.expiry_switch, Some(ExpirySwitch::Disabled { .. }));
    let starts = matches!(node.owner, Owner::Tags(_)) && node.wireguard.is_none() && !is_disabled;
    let lifetime = txn.settings()?.node_expiry;
    (starts && !lifetime.is_zero()).then(|| txn.now() + lifetime)
}
