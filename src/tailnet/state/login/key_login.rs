//! Logins with an auth key (docs/contributing/protocol.md, "Auth keys").

use super::register::{AddressSeed, JoiningMachine, Registrant, RegistrationOptions};
use super::{register, replacement};
use crate::apply::Transaction;
use crate::table::PreAuthKeys;
use crate::{
    Done, Node, NodeConflict, Outcome, Owner, PreAuthKey, Refused, RegisterMethod, Registration, SecretHash, UserId,
    login,
};
use quorumscale_tailcfg::Hostinfo;
use std::sync::Arc;

/// Registers or updates a node according to its auth key. If the key is invalid, an existing node that has not expired
/// stays logged in, because its machine key and node key authenticate it.
pub(crate) fn log_in(txn: &mut Transaction, prefix: &str, hash: &SecretHash, registration: &Registration) -> Outcome {
    let holder = txn.node_by_key(&registration.node_key).cloned();
    if holder.as_ref().is_some_and(|node| node.machine_key != registration.machine_key) {
        return Err(Refused::NodeKeyInUse);
    }
    let machine = JoiningMachine::from(registration);
    let is_new_node_key = holder.is_none();
    let active = holder.filter(|node| !node.is_expired(txn.now()));
    let key = match (valid_key(txn, prefix, hash), &active) {
        (Ok(key), Some(node))
            if key.note.replaces.is_none() && (was_transferred(node, &key) || is_foreign(node, &key)) =>
        {
            return keep_node(txn, node, &machine);
        }
        (Ok(key), _) => key,
        (Err(_), Some(node)) => return keep_node(txn, node, &machine),
        (Err(Refused::AuthKeyUsed), None) if is_new_node_key => return retry(txn, prefix, hash, registration),
        (Err(refused), None) => return Err(refused),
    };
    if let Some(id) = key.note.replaces {
        replacement::replace(txn, id, &key, registration)?;
        consume_key(txn, &key);
        if is_new_node_key {
            login::retry::allow(txn, id, &key);
        }
        return Ok(Done::Node(id));
    }
    let existing = node_for_key(txn, registration, &key)?;
    register::check_node_key(txn, registration.node_key, registration.machine_key, existing.as_deref())?;
    let Some(node) = existing else {
        let owner = owned_tags(txn, registration).unwrap_or_else(|| key.owner.clone());
        check_request_tags(&registration.hostinfo, &owner)?;
        consume_key(txn, &key);
        let options = RegistrationOptions {
            owner,
            method: RegisterMethod::AuthKey,
            registrant: Registrant::AuthKey,
            auth_key: Some(key.id),
            ephemeral: key.ephemeral || registration.ephemeral,
        };
        let address_seed = AddressSeed { seed: registration.seed, v4_pools: &registration.v4_pools };
        let id = register::create(txn, registration.machine_key, &machine, options, address_seed)?;
        login::retry::allow(txn, id, &key);
        return Ok(Done::Node(id));
    };
    // A member's key cannot take over a tagged node or extend an expiry that an admin set.
    if key.is_self_service() && (node.expiry_set_by_admin || node.owner != key.owner) {
        return match active {
            Some(_) => keep_node(txn, &node, &machine),
            None => Err(NodeConflict::RenewalNeedsAdmin(node.given_name.to_string()).into()),
        };
    }
    let mut options = options_for(&node, &key, registration);
    if let (Owner::User(_), Some(tags)) = (&options.owner, owned_tags(txn, registration)) {
        options.owner = tags;
    }
    if active.is_some() && !changes(txn, &node, &options, &machine) {
        return keep_node(txn, &node, &machine);
    }
    consume_key(txn, &key);
    register::renew(txn, node.id, &machine, options)?;
    if is_new_node_key {
        login::retry::allow(txn, node.id, &key);
    }
    Ok(Done::Node(node.id))
}

/// Returns the tags that a node requests, if the key's user owns them.
fn owned_tags(txn: &Transaction, registration: &Registration) -> Option<Owner> {
    let requested = Some(&registration.hostinfo.request_tags)
        .filter(|tags| txn.caller.owns_tags_at.is_some() && !tags.is_empty())?;
    requested.iter().map(|tag| tag.parse().ok()).collect::<Option<_>>().map(Owner::Tags)
}

/// Returns true if an admin gave the node to another user after it logged in with this key. A container presents its
/// key on every start, which must neither fail nor undo the transfer.
fn was_transferred(node: &Node, key: &PreAuthKey) -> bool {
    let has_other_user = matches!(node.owner, Owner::User(_)) && node.owner != key.owner;
    node.auth_key == Some(key.id) && has_other_user
}

/// Returns true if a personal key has nothing to do with a tagged node. Its holder must not get the node's tags merely
/// by being on its machine. The key that a node joined with before an admin tagged it keeps working.
fn is_foreign(node: &Node, key: &PreAuthKey) -> bool {
    matches!((&node.owner, &key.owner), (Owner::Tags(_), Owner::User(_))) && node.auth_key != Some(key.id)
}

/// Repeats the login that consumed a key. The node gets the new node key, but the auth key's options are not applied
/// again, so that a retry cannot undo an admin's changes.
fn retry(txn: &mut Transaction, prefix: &str, hash: &SecretHash, registration: &Registration) -> Outcome {
    let key = find_key(txn, prefix, hash)?;
    let node = login::retry::find_node(txn, &registration.machine_key, &key).ok_or(Refused::AuthKeyUsed)?;
    // The key must still pass every other check.
    register::check_key(txn, &PreAuthKey { used: false, ..PreAuthKey::clone(&key) })?;
    txn.edit_node(node.id, |node| node.node_key = registration.node_key)?;
    keep_node(txn, &node, &JoiningMachine::from(registration))
}

fn find_key(txn: &Transaction, prefix: &str, hash: &SecretHash) -> Result<Arc<PreAuthKey>, Refused> {
    txn.pre_auth_key_by_prefix(prefix).filter(|key| key.hash.is(hash)).cloned().ok_or(Refused::AuthKeyInvalid)
}

fn valid_key(txn: &Transaction, prefix: &str, hash: &SecretHash) -> Result<Arc<PreAuthKey>, Refused> {
    let key = find_key(txn, prefix, hash)?;
    register::check_key(txn, &key)?;
    Ok(key)
}

fn consume_key(txn: &mut Transaction, key: &PreAuthKey) {
    if !key.reusable {
        txn.put::<PreAuthKeys>(key.id, PreAuthKey { used: true, ..key.clone() });
    }
}

/// Keeps a node's registration and updates its host info. A personal node's client can shorten its expiry. A tagged
/// node has no expiry unless an admin set one.
fn keep_node(txn: &mut Transaction, node: &Node, machine: &JoiningMachine) -> Outcome {
    let requested_expiry = machine.expiry.filter(|_| matches!(node.owner, Owner::User(_)));
    register::refresh(txn, node.id, machine, requested_expiry)
}

/// Returns the node that a login with `key` applies to, or `None` if a new node is needed. A machine can have one node
/// per user, so a tagged key that a user created never converts another user's node.
fn node_for_key(
    txn: &Transaction,
    registration: &Registration,
    key: &PreAuthKey,
) -> Result<Option<Arc<Node>>, Refused> {
    let nodes: Vec<_> =
        txn.nodes_of_machine(&registration.machine_key).filter(|node| !is_foreign(node, key)).cloned().collect();
    let tagged = register::tagged_node(&nodes, &registration.node_key);
    let is_current = |node: &Arc<Node>| node.node_key == registration.node_key;
    let of_user = |user: UserId| nodes.iter().find(|node| node.owner == Owner::User(user)).cloned();
    match (&key.owner, key.note.creator) {
        (Owner::User(_), _) if tagged.as_ref().is_some_and(is_current) => Ok(tagged),
        (Owner::User(user), _) => Ok(of_user(*user).or(tagged)),
        (Owner::Tags(_), _) if tagged.is_some() => Ok(tagged),
        (Owner::Tags(_), Some(creator)) => Ok(of_user(creator)),
        (Owner::Tags(_), None) => match nodes.as_slice() {
            [] => Ok(None),
            [only] => Ok(Some(only.clone())),
            several => {
                let active = several.iter().find(|node| is_current(node));
                active.cloned().map(Some).ok_or(Refused::AmbiguousOwnership)
            }
        },
    }
}

/// Returns the options for an existing node. A tagged node keeps its tags if the key has none or is the key it
/// registered with, because an admin may have changed the tags since.
fn options_for(node: &Node, key: &PreAuthKey, registration: &Registration) -> RegistrationOptions {
    let keeps_tags = match (&node.owner, &key.owner) {
        (Owner::Tags(_), Owner::User(_)) => true,
        (Owner::Tags(_), Owner::Tags(_)) => node.auth_key == Some(key.id),
        (Owner::User(_), _) => false,
    };
    let (owner, ephemeral) = match keeps_tags {
        true => (&node.owner, node.ephemeral),
        false => (&key.owner, key.ephemeral),
    };
    RegistrationOptions {
        owner: owner.clone(),
        method: RegisterMethod::AuthKey,
        registrant: Registrant::AuthKey,
        auth_key: Some(key.id),
        ephemeral: ephemeral || registration.ephemeral,
    }
}

/// Returns true if this login would change a node that is already logged in.
fn changes(txn: &Transaction, node: &Node, options: &RegistrationOptions, machine: &JoiningMachine) -> bool {
    let renews = || match options.owner {
        Owner::User(_) => register::expiry(txn, &options.owner, machine) != node.expiry,
        Owner::Tags(_) => false,
    };
    options.owner != node.owner || options.ephemeral != node.ephemeral || renews() || options.approve(txn, node)
}

/// Checks that a new node requests only tags that its key grants. Clients that create their own key from an OAuth
/// client secret also request the key's tags.
fn check_request_tags(hostinfo: &Hostinfo, owner: &Owner) -> Result<(), Refused> {
    let is_granted = |tag: &String| match owner {
        Owner::Tags(tags) => tags.iter().any(|own| own.as_str() == tag),
        Owner::User(_) => false,
    };
    if hostinfo.request_tags.iter().all(is_granted) {
        return Ok(());
    }
    Err(Refused::TagsNotPermitted(format!("[{}]", hostinfo.request_tags.join(" "))))
}
