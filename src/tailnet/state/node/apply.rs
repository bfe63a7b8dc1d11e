//! Applies changes to nodes.

use super::{addresses, former_names, names, posture};
use crate::apply::Transaction;
use crate::login::former_url;
use crate::table::{Nodes, Sessions};
use crate::{
    Done, Expiry, ExpirySwitch, Node, NodeConflict, NodeId, Outcome, Owner, Refused, Tag, Time, UserId, dns, funnel,
    login, restoration, user,
};
use ipnet::{Ipv4Net, Ipv6Net};
use quorumscale_tailcfg::{MachineKey, NodeKey};
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

pub(crate) fn logout(txn: &mut Transaction, node_key: &NodeKey, machine_key: &MachineKey) -> Outcome {
    let node = own_node(txn, node_key, machine_key)?;
    if node.ephemeral {
        remove(txn, node.id);
        return Ok(Done::NodeGone);
    }
    if !node.expired || node.expiry.is_some_and(|expiry| txn.was_skipped(expiry)) {
        set_expiry(txn, node.id, Expiry::Now)?;
    }
    Ok(Done::Node(node.id))
}

pub(crate) fn shorten_expiry(
    txn: &mut Transaction,
    node_key: &NodeKey,
    machine_key: &MachineKey,
    expiry: Time,
) -> Outcome {
    let node = own_node(txn, node_key, machine_key)?;
    if node.expired || node.expiry.is_some_and(|current| expiry > current) {
        return Err(Refused::ExtendingKey);
    }
    set_expiry(txn, node.id, Expiry::At(expiry))
}

pub(crate) fn set_expiry_as_admin(txn: &mut Transaction, id: NodeId, expiry: Expiry) -> Outcome {
    txn.edit_node(id, |node| {
        node.expiry_switch = switch_after(node, expiry);
        node.expiry_set_by_admin = expiry != Expiry::Never;
    })?;
    set_expiry(txn, id, expiry)
}

/// Returns the switch of a node after an admin sets this expiry.
fn switch_after(node: &Node, expiry: Expiry) -> Option<ExpirySwitch> {
    match (expiry, node.expiry) {
        (Expiry::Never, Some(expiry)) => {
            Some(ExpirySwitch::Disabled { expiry, set_by_admin: node.expiry_set_by_admin })
        }
        (Expiry::Never, None) => node.expiry_switch.filter(|switch| *switch != ExpirySwitch::Enabled),
        (Expiry::Now | Expiry::At(_), _) => None,
    }
}

/// Restores the expiry that an admin disabled. Without one, `node.expiry` applies from now.
pub(crate) fn enable_expiry(txn: &mut Transaction, id: NodeId) -> Outcome {
    let node = txn.node(id).cloned().ok_or(Refused::NodeNotFound)?;
    let lifetime = txn.settings().map(|settings| settings.node_expiry).filter(|lifetime| !lifetime.is_zero());
    let (expiry, set_by_admin) = match (node.expiry, node.expiry_switch, lifetime) {
        (Some(_), ..) => return Ok(Done::Node(id)),
        (None, Some(ExpirySwitch::Disabled { expiry, set_by_admin }), _) => (expiry, set_by_admin),
        (None, _, Some(lifetime)) => (txn.now() + lifetime, false),
        (None, _, None) => {
            txn.edit_node(id, |node| node.expiry_switch = Some(ExpirySwitch::Enabled))?;
            return Ok(Done::Node(id));
        }
    };
    txn.edit_node(id, |node| (node.expiry_switch, node.expiry_set_by_admin) = (None, set_by_admin))?;
    set_expiry(txn, id, Expiry::At(expiry))
}

pub(crate) fn set_expiry(txn: &mut Transaction, id: NodeId, expiry: Expiry) -> Outcome {
    let now = txn.now();
    let expiry = match expiry {
        Expiry::Never => None,
        Expiry::Now => Some(now),
        Expiry::At(time) => Some(time.max(now)),
    };
    txn.edit_node(id, |node| {
        (node.expiry, node.notice_expiry) = (expiry, None);
        node.expired = expiry.is_some_and(|expiry| expiry <= now);
    })?;
    Ok(Done::Node(id))
}

pub(crate) fn set_approval(txn: &mut Transaction, id: NodeId, approved: bool) -> Outcome {
    txn.edit_node(id, |node| {
        (node.awaits_approval, node.never_approved) = (!approved, false);
        node.rejected &= !approved;
    })?;
    login::revoked::after_decision(txn, id);
    Ok(Done::Node(id))
}

/// Rejects a waiting node. As after a revocation, a pre-approved key can no longer approve its machine.
pub(crate) fn reject(txn: &mut Transaction, id: NodeId) -> Outcome {
    let node = txn.node(id).ok_or(Refused::NodeNotFound)?;
    if !node.awaits_approval {
        return Err(NodeConflict::AlreadyApproved { node: node.given_name.to_string(), id }.into());
    }
    txn.edit_node(id, |node| (node.rejected, node.never_approved) = (true, false))?;
    Ok(Done::Node(id))
}

pub(crate) fn rename(txn: &mut Transaction, id: NodeId, given_name: &str) -> Outcome {
    if txn.node(id).is_none() {
        return Err(Refused::NodeNotFound);
    }
    dns::apply::check_name(txn, given_name, Some(id))?;
    txn.edit_node(id, |node| {
        node.given_name = given_name.into();
        node.renamed = true;
    })?;
    Ok(Done::Node(id))
}

/// Makes a node's name follow its host name again.
pub(crate) fn reset_name(txn: &mut Transaction, id: NodeId) -> Outcome {
    let node = txn.node(id).cloned().ok_or(Refused::NodeNotFound)?;
    if !node.renamed {
        return Ok(Done::Node(id));
    }
    let base = names::sanitize(&node.hostinfo.hostname);
    let chosen = if base == node.given_name { base.clone() } else { txn.choose_name(&base, &node.owner) };
    // If the host name is taken, a node that is already named HOST-N has no reason to get another number.
    let is_numbered =
        node.given_name.rsplit_once('-').is_some_and(|(name, number)| name == base && number.parse::<u64>().is_ok());
    let given_name = if chosen != base && is_numbered { node.given_name.clone() } else { chosen };
    txn.edit_node(id, |node| (node.given_name, node.renamed) = (given_name, false))?;
    Ok(Done::Node(id))
}

/// Replaces a node's tags. Tagging a personal node clears its expiry, unless it has already expired.
pub(crate) fn set_tags(txn: &mut Transaction, id: NodeId, tags: &BTreeSet<Tag>, policy_version: u64) -> Outcome {
    if txn.node(id).is_none() {
        return Err(Refused::NodeNotFound);
    }
    if tags.is_empty() {
        return Err(Refused::NoTags);
    }
    if policy_version != txn.policy_version() {
        return Err(Refused::Stale);
    }
    let now = txn.now();
    txn.edit_node(id, |node| {
        // As in Headscale, an expiry that an admin set on a tagged node survives a change of tags.
        if matches!(node.owner, Owner::User(_)) && !node.is_expired(now) {
            (node.expiry, node.notice_expiry) = (None, None);
            node.expiry_set_by_admin = false;
            node.expired = false;
        }
        node.owner = Owner::Tags(tags.clone());
    })?;
    Ok(Done::Node(id))
}

pub(crate) fn delete(txn: &mut Transaction, id: NodeId) -> Outcome {
    if txn.node(id).is_none() {
        return Err(Refused::NodeNotFound);
    }
    remove(txn, id);
    Ok(Done::Nothing)
}

/// Deletes a node with its sessions and the other records that refer to it.
pub(crate) fn remove(txn: &mut Transaction, id: NodeId) {
    let sessions: Vec<_> = txn.sessions_of(id).collect();
    for session in sessions {
        txn.delete::<Sessions>(&session);
    }
    if let Some(node) = txn.node(id).cloned() {
        former_names::remember(txn, &node);
        login::revoked::before_deletion(txn, &node);
    }
    former_url::record_use(txn, id, false);
    funnel::forget_node(txn, id);
    txn.delete::<Nodes>(&id);
}

pub(crate) fn backfill_ips(txn: &mut Transaction, seed: u64) -> Outcome {
    let mut changes = Vec::new();
    let nodes: Vec<Arc<Node>> = txn.nodes().cloned().collect();
    for node in nodes {
        let seed = seed.wrapping_add(node.id.0);
        let (v4, v6) = prefixes(txn);
        let describe = |family: &str, old: Option<String>, new: Option<String>| {
            let subject = format!("Node({}) {:?}", node.id, node.hostinfo.hostname);
            match (old, new) {
                (None, Some(new)) => Some(format!("assigned {family} {new:?} to {subject}")),
                (Some(old), None) => Some(format!("removing {family} {old:?} from {subject}")),
                _ => None,
            }
        };
        let ipv4 = match (node.ipv4, v4) {
            (Some(address), Some(_)) => Some(address),
            (_, _) => allocate_v4(txn, seed, &[])?,
        };
        let ipv6 = match (node.ipv6, v6) {
            (Some(address), Some(_)) => Some(address),
            (_, _) => allocate_v6(txn, seed)?,
        };
        changes.extend(describe("IPv4", node.ipv4.map(|a| a.to_string()), ipv4.map(|a| a.to_string())));
        changes.extend(describe("IPv6", node.ipv6.map(|a| a.to_string()), ipv6.map(|a| a.to_string())));
        txn.edit_node(node.id, |node| (node.ipv4, node.ipv6) = (ipv4, ipv6))?;
    }
    Ok(Done::Changes(changes))
}

/// Allocates an IPv4 address, from `pools` if any are given. Returns `None` if the tailnet has no IPv4 prefix.
pub(crate) fn allocate_v4(txn: &mut Transaction, seed: u64, pools: &[Ipv4Net]) -> Result<Option<Ipv4Addr>, Refused> {
    let Some(settings) = txn.settings().cloned() else { return Err(Refused::NotBootstrapped) };
    let Some(prefix) = settings.prefix_v4 else { return Ok(None) };
    if !pools.is_empty() {
        let mut free = pools
            .iter()
            .filter_map(|pool| addresses::free_v4(*pool, &settings, txn, restoration::pool_start(txn, *pool), seed));
        let all = || pools.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ");
        return free.next().map(Some).ok_or_else(|| Refused::AddressesExhausted(all()));
    }
    let last = txn.tables.counters.get(&()).and_then(|c| c.last_v4);
    let free = addresses::free_v4(prefix, &settings, txn, last, seed);
    let address = free.ok_or_else(|| Refused::AddressesExhausted(prefix.to_string()))?;
    txn.update_counters(|c| c.last_v4 = Some(address));
    Ok(Some(address))
}

/// Allocates an IPv6 address. Returns `None` if the tailnet has no IPv6 prefix.
pub(crate) fn allocate_v6(txn: &mut Transaction, seed: u64) -> Result<Option<Ipv6Addr>, Refused> {
    let Some(settings) = txn.settings().cloned() else { return Err(Refused::NotBootstrapped) };
    let Some(prefix) = settings.prefix_v6 else { return Ok(None) };
    let last = txn.tables.counters.get(&()).and_then(|c| c.last_v6);
    let free = addresses::free_v6(prefix, &settings, txn, last, seed);
    let address = free.ok_or_else(|| Refused::AddressesExhausted(prefix.to_string()))?;
    txn.update_counters(|c| c.last_v6 = Some(address));
    Ok(Some(address))
}

fn prefixes(txn: &Transaction) -> (Option<Ipv4Net>, Option<Ipv6Net>) {
    txn.settings().map_or((None, None), |settings| (settings.prefix_v4, settings.prefix_v6))
}

/// Returns the node with this node key, if it belongs to the client's machine.
fn own_node(txn: &Transaction, node_key: &NodeKey, machine_key: &MachineKey) -> Result<Arc<Node>, Refused> {
    let node = txn.node_by_key(node_key).ok_or(Refused::NodeKeyUnknown)?;
    if node.machine_key != *machine_key {
        return Err(Refused::MachineMismatch);
    }
    Ok(node.clone())
}

/// Makes a user the owner of a node. Unlike a login as another user, this is an admin's decision, so the node keeps
/// its approvals. It loses its custom posture attributes, which would give the new owner the previous owner's access.
pub(crate) fn set_owner(txn: &mut Transaction, id: NodeId, user: UserId) -> Outcome {
    let node = txn.node(id).cloned().ok_or(Refused::NodeNotFound)?;
    let name = &txn.user(user).ok_or(Refused::UserNotFound)?.name;
    let owner = Owner::User(user);
    if node.owner == owner {
        return Ok(Done::Node(id));
    }
    let is_same_person = !txn.merged.is_empty();
    if !is_same_person {
        user::check_enabled(txn, user)?;
    }
    // A login finds its node by machine and user, so that pair must be unique.
    if let Some(other) = txn.nodes_of_machine(&node.machine_key).find(|other| other.owner == owner) {
        return Err(
            NodeConflict::SameMachine { user: name.into(), id: other.id, node: other.given_name.to_string() }.into()
        );
    }
    let first = first_expiry(txn, &node);
    login::retry::end(txn, id);
    if !is_same_person {
        posture::clear(txn, id);
    }
    txn.edit_node(id, |node| {
        (node.owner, node.expiry) = (owner, node.expiry.or(first));
        if let Some(limit) = &mut node.notice_expiry {
            limit.normal = limit.normal.or(first);
        }
    })?;
    Ok(Done::Node(id))
}

/// Returns the key expiry of a node that was exempt only because it was tagged. A WireGuard peer cannot log in again.
fn first_expiry(txn: &Transaction, node: &Node) -> Option<Time> {
    let is_disabled = matches!(node.expiry_switch, Some(ExpirySwitch::Disabled { .. }));
    let starts = matches!(node.owner, Owner::Tags(_)) && node.wireguard.is_none() && !is_disabled;
    let lifetime = txn.settings()?.node_expiry;
    (starts && !lifetime.is_zero()).then(|| txn.now() + lifetime)
}
