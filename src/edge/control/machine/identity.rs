//! Builds the registration response for a node.

use super::node_lookup::now;
use quorumscale_netmap::own_profile;
use quorumscale_state::{Node, State, UserId};
use quorumscale_tailcfg::{Login, RegisterResponse, RegisteredUser, plain};
use std::sync::Arc;

/// Returns the node's owner and access. A disabled user's node is reported as expired, so that its client offers a login.
pub(super) fn response_for(view: &State, node: &Arc<Node>) -> RegisterResponse {
    let now = now(view);
    let (user, login) = identity(view, node);
    RegisterResponse {
        user,
        login,
        node_key_expired: view.needs_login(node, now),
        machine_authorized: view.node_access(node, now).is_granted(),
        ..RegisterResponse::default()
    }
}

/// Returns the owner's profile, or empty values if the user was deleted.
fn identity(view: &State, node: &Arc<Node>) -> (RegisteredUser, Login) {
    let Some(owner_profile) = own_profile(view, node) else { return Default::default() };
    let user = RegisteredUser {
        id: owner_profile.id,
        display_name: owner_profile.display_name.clone(),
        profile_pic_url: owner_profile.profile_pic_url.clone(),
    };
    let login = Login {
        id: owner_profile.id,
        provider: view.user(UserId(owner_profile.id)).map(|user| plain(&user.provider)).unwrap_or_default(),
        login_name: owner_profile.login_name,
        display_name: owner_profile.display_name,
        profile_pic_url: owner_profile.profile_pic_url,
    };
    (user, login)
}
