//! Every change that a client can make. The endpoints parse a request, call one of these, and render the result.
//!
//! `src/edge/clippy.toml` rejects writes anywhere else in this crate. A node's own state goes through the
//! [`Hub`](quorumscale_netmap::Hub), which batches the reports of all streams.

#![allow(clippy::disallowed_methods, reason = "this is the layer that writes")]

pub mod acme_challenge;
pub mod attributes;
pub mod disconnect;
pub mod ip_forwarding;
pub mod lock;
pub mod login_url;
pub mod public_address;
pub mod recording;
pub mod register;
pub mod ssh;
pub mod stale_map;
pub mod stranded;

use super::ClientMachine;
use quorumscale_state::{Actor, Node, NodeId, Origin, Owner, State as View};

/// Returns the author for the audit log. The entry counts against the quota of the node's owner, as its logins do.
fn origin(peer: &ClientMachine, node: &Node) -> Origin {
    let actor = match &node.owner {
        Owner::User(user) => Actor::Member(*user),
        Owner::Tags(tags) => Actor::Tagged(tags.first().map(ToString::to_string).unwrap_or_default()),
    };
    Origin { actor: Some(actor), ..Origin::new(format!("node {} ({})", node.id, node.given_name), peer.ip.to_string()) }
}

fn node_name(view: &View, id: NodeId) -> String {
    view.node(id).map_or_else(|| format!("node {id}"), |node| format!("node {id} ({})", node.given_name))
}
