//! The last page of a login. If the registered node cannot connect, the page explains why.

use super::Options;
use super::home::approvals;
use super::login::{now, program};
use quorumscale_state::{Node, NodeAccess, NodeId};
use quorumscale_web::page::Page;

/// Returns the page for a node that a login has registered. `heading` is used if the node has access.
pub fn page(options: &Options, id: NodeId, heading: &str) -> Page {
    let titled = |heading: &str| Page::new(heading, heading);
    let view = options.cluster.view();
    let Some(node) = view.node(id) else {
        return titled("Node deleted").text("The machine was registered but has since been deleted.");
    };
    let name = &node.given_name;
    match view.node_access(node, now(&view)) {
        NodeAccess::Granted => titled(heading).text(&format!(
            "The machine has joined the network as {name} and will connect automatically. You can close this page."
        )),
        NodeAccess::AwaitingApproval if node.rejected => titled("Machine rejected")
            .text(&format!("An administrator rejected the machine {name}. Contact them if you need access.")),
        NodeAccess::AwaitingApproval => awaiting_approval(options, node),
        NodeAccess::Expired => titled("Login expired").text(&format!(
            "The machine was registered as {name}, but has since logged out or expired. Run \"tailscale up\" on it to \
             log in again."
        )),
        NodeAccess::UserDisabled => titled("Account disabled").text(&format!(
            "The machine was registered as {name}, but cannot connect because its user is disabled. Ask an \
             administrator to enable the user."
        )),
    }
}

fn awaiting_approval(options: &Options, node: &Node) -> Page {
    let page = Page::new("Waiting for approval", "Waiting for approval")
        .text(&format!(
            "The machine {} has logged in, but cannot connect until an administrator approves it. Ask an \
             administrator to run:",
            node.given_name
        ))
        .command(&format!("{} nodes approve -i {}{}", program(), node.id, super::tailnet::flag(options)));
    let page = if options.has_console {
        page.link(&approvals(options), "Approve in the console (administrators)")
    } else {
        page
    };
    page.note("Once the machine is approved, it connects automatically. You can close this page.")
}
