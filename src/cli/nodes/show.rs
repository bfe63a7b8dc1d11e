//! Formats nodes as Headscale's tables, which scripts parse.

use crate::cli::table::{Cell, Table};
use crate::cli::{go_format, relative_time};
use jiff::Timestamp;
use quorumscale_api::types::Node;
use quorumscale_tailcfg::{MachineKey, NodeKey};

/// Returns the piped table of `nodes list`. `now` determines which nodes are expired.
pub(super) fn nodes(nodes: &[Node], now: Timestamp) -> Table {
    let mut table = Table::new(&[
        "ID",
        "Hostname",
        "Name",
        "MachineKey",
        "NodeKey",
        "User",
        "Tags",
        "IP addresses",
        "Ephemeral",
        "Last seen",
        "Expiration",
        "Connected",
        "Expired",
    ]);
    for node in nodes {
        let expiry = relative_time::parse(node.expiry.as_deref());
        let expired = expiry.is_some_and(|expiry| expiry < now);
        let expiry_text = expiry.map_or_else(|| "N/A".into(), |expiry| go_format::table_time(&expiry.to_string()));
        table.row(vec![
            node.id.as_str().into(),
            node.name.as_str().into(),
            node.given_name.as_str().into(),
            node.machine_key.parse().map(|key: MachineKey| key.short()).unwrap_or_default().into(),
            node.node_key.parse().map(|key: NodeKey| key.short()).unwrap_or_default().into(),
            user(node).into(),
            Cell::list(&node.tags),
            Cell::list(&node.ip_addresses),
            node.pre_auth_key.as_ref().is_some_and(|key| key.ephemeral).to_string().into(),
            node.last_seen.as_deref().map(go_format::table_time).unwrap_or_default().into(),
            expiry_text.into(),
            connected(node).into(),
            if expired || is_disabled(node) { "yes" } else { "no" }.into(),
        ]);
    }
    table
}

fn is_disabled(node: &Node) -> bool {
    node.user.as_ref().is_some_and(|user| user.disabled)
}

fn connected(node: &Node) -> String {
    let text = match node {
        // The expiry has its own column.
        Node { no_access: Some(it), .. } if it.reason != "expired" => it.reason.as_str(),
        _ if is_disabled(node) => "user disabled",
        Node { awaits_approval: true, .. } => "needs approval",
        Node { wireguard: true, .. } => "wireguard",
        Node { online: true, .. } => "online",
        _ => "offline",
    };
    text.replace('-', " ")
}

/// Returns the table of `nodes list-routes`.
pub(super) fn routes(nodes: &[Node]) -> Table {
    let mut table = Table::new(&["ID", "Hostname", "Approved", "Available", "Serving (Primary)"]);
    for node in nodes {
        table.row(vec![
            node.id.as_str().into(),
            node.given_name.as_str().into(),
            Cell::list(&node.approved_routes),
            Cell::list(&node.available_routes),
            Cell::list(&node.subnet_routes),
        ]);
    }
    table
}

/// Returns the user's name. Tagged nodes have no user, and are listed under a common name.
fn user(node: &Node) -> &str {
    match &node.user {
        Some(user) => &user.name,
        None if !node.tags.is_empty() => "tagged-devices",
        None => "",
    }
}
