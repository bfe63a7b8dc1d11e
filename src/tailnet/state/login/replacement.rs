//! Moves a node to a rebuilt machine, which joins with an auth key that names the node.

use super::register::{self, JoiningMachine, Registrant, RegistrationOptions};
use crate::apply::Transaction;
use crate::table::{LockKeys, Sessions};
use crate::{Node, NodeConflict, NodeId, PreAuthKey, Refused, RegisterMethod, Registration, State};
use std::sync::Arc;

/// Validates the node that a new key replaces, if it names one.
pub(crate) fn check_new_key(txn: &Transaction, key: &PreAuthKey) -> Result<(), Refused> {
    let Some(id) = key.note.replaces else { return Ok(()) };
    // A member could otherwise move the approval and the attributes of a vetted machine to any other.
    if txn.caller.credential.as_ref().is_some_and(|credential| credential.member(txn).is_some()) {
        return Err(NodeConflict::NotOwnResource.into());
    }
    find(txn, id, key).map(drop)
}

/// Returns the node if it still has the key's owner, for which the key's creator was authorized.
fn find(state: &State, id: NodeId, key: &PreAuthKey) -> Result<Arc<Node>, Refused> {
    let node = state.node(id).filter(|node| node.owner == key.owner).ok_or(NodeConflict::ReplacedNodeChanged(id))?;
    if node.wireguard.is_some() || node.ingress {
        return Err(NodeConflict::NotReplaceable(id).into());
    }
    Ok(node.clone())
}

/// Gives a node to the registering machine. Only the values that describe the previous machine are dropped.
pub(super) fn replace(
    txn: &mut Transaction,
    id: NodeId,
    key: &PreAuthKey,
    registration: &Registration,
) -> Result<(), Refused> {
    let old = find(txn, id, key)?;
    if let Some(other) = txn.nodes_of_machine(&registration.machine_key).find(|other| other.id != id) {
        return Err(NodeConflict::ReplacementIsRegistered(other.given_name.clone()).into());
    }
    if old.machine_key != registration.machine_key {
        // The previous machine cannot reopen these with its node key, which ends its streams.
        let sessions: Vec<_> = txn.sessions_of(id).collect();
        for session in sessions {
            txn.delete::<Sessions>(&session);
        }
        txn.delete::<LockKeys>(&id);
        txn.edit_node(id, |node| {
            (node.machine_key, node.disco_key, node.silent_in) = (registration.machine_key, None, None);
            node.endpoints.clear();
            node.hostinfo = registration.hostinfo.clone();
        })?;
    }
    // The name would otherwise follow the new host name.
    txn.edit_node(id, |node| node.renamed |= old.hostinfo.hostname != registration.hostinfo.hostname)?;
    let options = RegistrationOptions {
        owner: old.owner.clone(),
        method: RegisterMethod::AuthKey,
        registrant: Registrant::AuthKey,
        auth_key: Some(key.id),
        ephemeral: old.ephemeral,
    };
    register::renew(txn, id, &JoiningMachine::from(registration), options).map(drop)
}
