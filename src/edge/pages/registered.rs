//! The last page of a login. If the registered node cannot connect, the page explains why.

use super::Options;
use super::home::approvals;
use super::login::{now, program};
use quorumscale_state::{NoAccess, Node, NodeId};
use quorumscale_web::page::Page;

/// Returns the page for a node that a login has registered. `heading` is used if the node has access.
pub fn page(options: &Options, id: NodeId, heading: &str) -> Page {
    let titled = |heading: &str| Page::new(heading, heading);
    let view = options.cluster.view();
    let Some(node) = view.node(id) else {
        return titled("Node deleted").text("The machine was registered but has since been deleted.");
    };
    let name = &node.given_name;
    let Some(reason) = view.no_access(node, now(&view)) else {
        return titled(heading).text(&format!(
            "The machine has joined the network as {name} and will connect automatically. You can close this page."
        ));
    };
    let heading = match reason {
        NoAccess::NeedsApproval => return awaiting_approval(options, node),
        NoAccess::Suspended => "Tailnet suspended",
        NoAccess::UserDisabled => "Account disabled",
        NoAccess::Rejected => "Machine rejected",
        NoAccess::Expired => "Login expired",
        NoAccess::LockedOut => "Waiting for a signature",
    };
    titled(heading).text(&reason.message(name))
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
    if options.cluster.view().is_locked_out(node.id) {
        return page.note(&NoAccess::LockedOut.message(&node.given_name));
    }
    page.note("Once the machine is approved, it connects automatically. You can close this page.")
}
