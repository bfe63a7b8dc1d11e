//! The wording that `nodes list` and `nodes get` share.

use super::routes::partition;
use crate::cli::relative_time;
use crate::cli::table::Color;
use jiff::Timestamp;
use quorumscale_api::types::{Machine, NoAccess, Node, User};

/// Returns the details that can be derived from a node in Headscale's format.
pub(super) fn without_details(node: Node) -> Machine {
    let (_, pending) = partition(&node.available_routes, &node.approved_routes);
    Machine {
        pending_routes: pending.into_iter().map(String::from).collect(),
        ephemeral: node.pre_auth_key.as_ref().is_some_and(|key| key.ephemeral),
        expired: relative_time::parse(node.expiry.as_deref()).is_some_and(|expiry| expiry < Timestamp::now()),
        node,
        ..Machine::default()
    }
}

/// Returns the reason that a node has no access, or else whether it is connected.
pub(super) fn status(machine: &Machine) -> (String, Option<Color>) {
    let (text, color) = match &machine.node {
        Node { no_access: Some(NoAccess { reason, .. }), .. } => {
            (reason.as_str(), Some(if reason == "needs-approval" { Color::Yellow } else { Color::Red }))
        }
        // A replica of 0.5.0 doesn't report the reason.
        Node { user: Some(User { disabled: true, .. }), .. } => ("user disabled", Some(Color::Red)),
        _ if machine.rejected => ("rejected", Some(Color::Red)),
        Node { awaits_approval: true, .. } => ("needs approval", Some(Color::Yellow)),
        _ if machine.expired => ("expired", Some(Color::Red)),
        _ if machine.locked_out => ("locked out", Some(Color::Red)),
        Node { wireguard: true, .. } => ("wireguard", None),
        Node { online: true, .. } => ("online", Some(Color::Green)),
        _ => ("offline", None),
    };
    (text.replace('-', " "), color)
}

/// Returns a node's tags, or else its user.
pub(super) fn owner(node: &Node) -> Vec<String> {
    match &node.user {
        Some(user) if node.tags.is_empty() => vec![user_name(user).into()],
        _ => node.tags.clone(),
    }
}

/// Returns a user's name, or the email address if the identity provider supplied no name.
pub(super) fn user_name(user: &User) -> &str {
    if user.name.is_empty() { &user.email } else { &user.name }
}

/// Returns the routes with the two default routes replaced by a leading `exit node`.
pub(super) fn routes<'a>(routes: impl IntoIterator<Item = &'a str>) -> impl Iterator<Item = &'a str> {
    let (exits, subnets): (Vec<&str>, Vec<&str>) = routes.into_iter().partition(|route| route.ends_with("/0"));
    (!exits.is_empty()).then_some("exit node").into_iter().chain(subnets)
}
