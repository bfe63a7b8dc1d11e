//! Builds the registration response for a node.

use super::node_lookup::now;
use quorumscale_netmap::profile;
use quorumscale_state::{Node, Owner, State, UserId};
use quorumscale_tailcfg::{Login, RegisterResponse, RegisteredUser, plain};

/// Returns the node's owner and access. A disabled user's node is reported as expired, so that its client offers a login.
pub(super) fn answer_for(view: &State, node: &Node) -> RegisterResponse {
    let now = now(view);
    let owner = match node.owner {
        Owner::User(id) => id,
        Owner::Tags(_) => UserId::TAGGED_DEVICES,
    };
    let (user, login) = identity(view, owner);
    RegisterResponse {
        user,
        login,
        node_key_expired: view.needs_login(node, now),
        machine_authorized: view.node_access(node, now).is_granted(),
        ..RegisterResponse::default()
    }
}

/// Returns the owner's profile, or empty values if the user was deleted.
fn identity(view: &State, owner: UserId) -> (RegisteredUser, Login) {
    let Some(shown) = profile(view, owner) else { return Default::default() };
    let user = RegisteredUser {
        id: shown.id,
        display_name: shown.display_name.clone(),
        profile_pic_url: shown.profile_pic_url.clone(),
    };
    let login = Login {
        id: shown.id,
        provider: view.user(owner).map(|user| plain(&user.provider)).unwrap_or_default(),
        login_name: shown.login_name,
        display_name: shown.display_name,
        profile_pic_url: shown.profile_pic_url,
    };
    (user, login)
}
