//! Renders the profiles of node owners (docs/contributing/protocol.md, "User profiles").

use super::node::NodeFields;
use quorumscale_state::{Node, Owner, State, User, UserId, tagged_devices};
use quorumscale_tailcfg::{UserProfile, plain};
use std::sync::Arc;

/// Returns the user that peers see as the owner of a node.
pub fn owner(node: &Node) -> UserId {
    match node.owner {
        // A client's peer API (Taildrop, DNS) is open to nodes of its own user, even jailed ones.
        _ if node.wireguard.as_ref().is_some_and(|peer| peer.jailed) => UserId::of_jailed_peer(node.id),
        Owner::User(user) => user,
        Owner::Tags(_) => UserId::TAGGED_DEVICES,
    }
}

/// Returns the user that a node sees as its own owner.
pub fn own_user(node: &Node) -> UserId {
    match node.owner {
        Owner::User(user) => user,
        Owner::Tags(_) => UserId::of_tagged_node(node.id),
    }
}

/// Returns the profile that a node sees as its own, or `None` if its user doesn't exist.
pub fn own_profile(state: &State, node: &Arc<Node>) -> Option<UserProfile> {
    tagged_profile(&NodeFields::new(state, node)).or_else(|| profile(state, own_user(node)))
}

/// Returns the profile that a tagged node sees as its own, or `None` if the node belongs to a user. Tailscale's
/// Kubernetes operator reads a proxy's DNS name from the login name.
pub fn tagged_profile(fields: &NodeFields) -> Option<UserProfile> {
    matches!(fields.node.owner, Owner::Tags(_)).then(|| UserProfile {
        id: own_user(&fields.node).0,
        login_name: fields.name().trim_end_matches('.').to_owned(),
        display_name: fields.node.given_name.clone(),
        ..UserProfile::default()
    })
}

/// Returns an owner's profile, or `None` if the user doesn't exist.
pub fn profile(state: &State, id: UserId) -> Option<UserProfile> {
    if id == UserId::TAGGED_DEVICES {
        return Some(of(&tagged_devices()));
    }
    if let Some(peer) = id.jailed_peer() {
        let (login_name, display_name) = (format!("jailed-peer-{peer}"), "Jailed WireGuard peer".into());
        return Some(UserProfile { id: id.0, login_name, display_name, ..UserProfile::default() });
    }
    state.user(id).map(|user| of(user))
}

fn of(user: &User) -> UserProfile {
    let first_of = |texts: [&str; 3]| plain(texts.into_iter().find(|text| !text.is_empty()).unwrap_or_default());
    UserProfile {
        id: user.id.0,
        login_name: first_of([&user.email, &user.name, &user.provider_id]),
        display_name: first_of([&user.display_name, &user.name, &user.email]),
        profile_pic_url: if is_url(&user.profile_pic_url) { user.profile_pic_url.clone() } else { String::new() },
        groups: Vec::new(),
    }
}

/// Checks a profile picture's URL. The Rust client rejects the whole map if it is invalid.
fn is_url(text: &str) -> bool {
    let Ok(uri) = text.parse::<http::Uri>() else { return false };
    let web = matches!(uri.scheme_str(), Some("http" | "https"));
    web && uri.host().is_some_and(|host| !host.is_empty()) && plain(text) == text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefers_email_and_omits_invalid_picture() {
        let mut user = tagged_devices();
        (user.id, user.name, user.display_name) = (UserId(3), "bob".into(), String::new());
        user.profile_pic_url = "not a url".into();
        let shown = of(&user);
        assert_eq!((&*shown.login_name, &*shown.display_name, &*shown.profile_pic_url), ("bob", "bob", ""));
        user.email = "bob@example.com".into();
        user.display_name = "Bob \"B\"".into();
        user.profile_pic_url = "https://example.com/bob.png?s=96".into();
        let shown = of(&user);
        assert_eq!(
            (&*shown.login_name, &*shown.display_name, &*shown.profile_pic_url),
            ("bob@example.com", "Bob 'B'", "https://example.com/bob.png?s=96")
        );
    }
}
