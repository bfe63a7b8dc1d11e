//! Describes changes to nodes and their addresses for the audit log.

use crate::apply::Transaction;
use crate::audit::event::{AuditEvent, Subject, joined};
use crate::audit::fields::user_and_tags;
use crate::{Actor, Command, Done, Expiry, NodeId, Owner, State, WireguardPeer};
use quorumscale_tailcfg::NodeKey;
use serde_json::json;

/// Describes a command, unless it changed nothing. A client update is audited before it is sent to the node.
pub(crate) fn describe(txn: &Transaction, command: &Command, done: &Done) -> Option<AuditEvent> {
    let former = |id: &NodeId| Subject::node(txn.before(), *id);
    let changed = |id: &NodeId| txn.node(*id).filter(|node| txn.before().node(*id) != Some(node));
    Some(match command {
        Command::Logout { node_key, .. } => {
            let node = txn.before().node_by_key(node_key)?;
            AuditEvent::new("node.logout", former(&node.id), "")
                .with("actor", acting_node(txn, node_key))
                .on_behalf_of(Actor::of_owner(&node.owner))
        }
        Command::SetNodeExpiry { id, expiry } => key_expiry(former(id), *expiry),
        Command::ShortenExpiry { node_key, expiry, .. } => {
            let node = txn.node_by_key(node_key)?;
            let expiry = if node.expired { Expiry::Now } else { Expiry::At(*expiry) };
            key_expiry(Subject::node(txn, node.id), expiry).with("actor", acting_node(txn, node_key))
        }
        Command::EnableNodeExpiry { id } => {
            let expiry = changed(id)?.expiry;
            let detail = expiry.map_or("enabled, but node.expiry is 0".into(), |time| format!("at {time}"));
            AuditEvent::new("node.expire", Subject::node(txn, *id), detail).with("time", expiry)
        }

        Command::RenameNode { id, given_name } => rename(txn, *id, given_name),
        Command::ResetNodeName { id } => {
            txn.before().node(*id).filter(|node| node.renamed)?;
            rename(txn, *id, &txn.node(*id)?.given_name)
        }
        Command::SetNodeApproval { id, approved } => {
            AuditEvent::new(if *approved { "node.approve" } else { "node.unapprove" }, former(id), "")
        }
        Command::RejectNode { id } => {
            txn.before().node(*id).filter(|node| !node.rejected)?;
            AuditEvent::new("node.reject", Subject::node(txn, *id), "")
        }
        Command::SetNodeOwner { id, user } => {
            let old = txn.before().node(*id).filter(|node| node.owner != Owner::User(*user))?;
            let (owner, before) = (Subject::user(txn, *user), Subject::owner(txn, &old.owner));
            let detail = format!("now of {}; before of {}", owner.text, before.text);
            AuditEvent::new("node.owner", Subject::node(txn, *id), detail).with("owner", owner).with("before", before)
        }
        Command::SetTags { id, tags, .. } => AuditEvent::new("node.tags", former(id), joined(tags))
            .setting(txn, |state| Some(json!(user_and_tags(&state.node(*id)?.owner).1))),
        Command::PutWireguardPeers { peers, .. } => wireguard_peers(txn, peers)?,
        Command::DeleteNode { id } => AuditEvent::new("node.delete", former(id), ""),

        Command::SetApprovedRoutes { id, routes } => {
            let detail = if routes.is_empty() { "none".into() } else { joined(routes) };
            AuditEvent::new("node.routes", former(id), detail)
                .setting(txn, |state| Some(json!(state.node(*id)?.approved_routes)))
        }
        Command::DecideRoutes { id, routes, approve } => {
            changed(id)?;
            let action = if *approve { "node.routes.approve" } else { "node.routes.reject" };
            let kind = if routes.iter().all(|route| route.prefix_len() == 0) { "exitRoutes" } else { "routes" };
            AuditEvent::new(action, Subject::node(txn, *id), joined(routes)).with(kind, joined(routes))
        }

        Command::SetNodeAddresses { id, .. } => {
            let addresses = |state: &State| Some(joined(&state.node(*id)?.addresses().collect()));
            let detail = format!("now {}; before {}", addresses(txn)?, addresses(txn.before())?);
            AuditEvent::new("node.addresses", former(id), detail)
        }
        Command::ReserveAddresses { prefix, comment } => {
            AuditEvent::new("addresses.reserve", prefix.to_string(), comment)
        }
        Command::ReleaseAddresses { prefix } => AuditEvent::new("addresses.release", prefix.to_string(), ""),
        Command::BackfillIps { .. } => {
            let Done::Changes(changes) = done else { return None };
            AuditEvent::new("node.backfillips", format!("{} addresses", changes.len()), "")
        }
        _ => return None,
    })
}

/// Returns an event about a node whose detail is the node's owner.
pub(crate) fn with_owner(state: &State, action: &str, id: NodeId, owner: &Owner) -> AuditEvent {
    let owner = Subject::owner(state, owner);
    AuditEvent::new(action, Subject::node(state, id), format!("of {}", owner.text)).with("owner", owner)
}

/// Returns the name of the node that sent a command, unless the command has a credential.
fn acting_node<'t>(txn: &'t Transaction, key: &NodeKey) -> Option<&'t str> {
    txn.before().node_by_key(key).filter(|_| txn.caller.credential.is_none()).map(|node| node.given_name.as_str())
}

fn key_expiry(node: Subject, expiry: Expiry) -> AuditEvent {
    let detail = match expiry {
        Expiry::Never => "never".into(),
        Expiry::Now => "now".into(),
        Expiry::At(time) => format!("at {time}"),
    };
    AuditEvent::new("node.expire", node, detail).expiring(expiry)
}

fn rename(txn: &Transaction, id: NodeId, name: &str) -> AuditEvent {
    AuditEvent::new("node.rename", Subject::node(txn.before(), id), format!("now {name}"))
        .setting(txn, |state| Some(json!(state.node(id)?.given_name)))
}

fn wireguard_peers(state: &State, peers: &[WireguardPeer]) -> Option<AuditEvent> {
    Some(match peers {
        [peer] => with_owner(state, "node.wireguard", state.node_by_name(&peer.name)?.id, &peer.owner),
        _ => {
            let names = joined(&peers.iter().map(|peer| &peer.name).collect());
            AuditEvent::new("node.wireguard", format!("{} peers", peers.len()), names)
        }
    })
}
