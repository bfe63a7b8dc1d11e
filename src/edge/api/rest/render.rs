//! Converts state records to API objects.

use crate::types;
use ipnet::IpNet;
use quorumscale_state::{ApiKey, Node, Owner, PreAuthKey, RegisterMethod, State, Tag, Time, User, tagged_devices};
use quorumscale_tailcfg::DiscoKey;
use std::collections::BTreeSet;

/// Converts a user.
pub fn user(user: &User) -> types::User {
    types::User {
        created_at: user.created.to_string(),
        disabled: user.is_disabled(),
        display_name: user.display_name.clone(),
        email: user.email.clone(),
        id: user.id.to_string(),
        name: user.name.clone(),
        profile_pic_url: user.profile_pic_url.clone(),
        provider: user.provider.clone(),
        provider_id: user.provider_id.clone(),
    }
}

/// Converts an auth key, masking its secret. For a tagged key, `user` is the creator.
pub fn pre_auth_key(view: &State, key: &PreAuthKey) -> types::PreAuthKey {
    let (user_id, tags) = match &key.owner {
        Owner::User(id) => (Some(*id), Vec::new()),
        Owner::Tags(tags) => (key.note.creator, tag_texts(tags)),
    };
    types::PreAuthKey {
        acl_tags: tags,
        created_at: key.created.to_string(),
        ephemeral: key.ephemeral,
        expiration: time(key.expiration),
        id: key.id.to_string(),
        key: format!("{}{}-***", crate::keys::preauthkeys::KEY_START, key.prefix),
        preapproved: key.preapproved,
        replaces: key.note.replaces.map(|node| node.to_string()),
        reusable: key.reusable,
        used: key.used,
        user: user_id.and_then(|id| view.user(id)).map(|owner| user(owner)),
    }
}

/// Converts the auth key that a node joined with. After a transfer, the key's user is omitted, because the new owner
/// may be a member, who cannot view other users.
fn key_of_node(view: &State, node: &Node, key: &PreAuthKey) -> types::PreAuthKey {
    let mut rendered = pre_auth_key(view, key);
    if matches!(node.owner, Owner::User(_)) && node.owner != key.owner {
        rendered.user = None;
    }
    rendered
}

/// Converts an API key, masking its secret. The last use is rounded down to the minute, so it is clamped to the
/// creation time.
pub fn api_key(view: &State, key: &ApiKey) -> types::ApiKey {
    types::ApiKey {
        created_at: key.created.to_string(),
        expiration: time(key.expiration),
        id: key.id.to_string(),
        last_seen: time(key.last_used.map(|used| used.max(key.created))),
        owner: key.owner.clone(),
        prefix: format!("{}{}-***", crate::keys::apikeys::KEY_START, key.prefix),
        role: key.role.wire_name().into(),
        user: key.user.map(|id| view.user(id).map_or_else(|| format!("deleted user {id}"), |user| user.name.clone())),
    }
}

/// Converts a node, including its owner and auth key.
pub fn node(view: &State, node: &Node) -> types::Node {
    let (owner, tags) = match &node.owner {
        Owner::User(id) => (view.user(*id).map(|owner| user(owner)), Vec::new()),
        Owner::Tags(tags) => (Some(user(&tagged_devices())), tag_texts(tags)),
    };
    let addresses = node.ipv4.iter().map(ToString::to_string).chain(node.ipv6.iter().map(ToString::to_string));
    types::Node {
        approved_routes: route_texts(&node.approved_routes),
        available_routes: route_texts(&node.hostinfo.routable_ips),
        awaits_approval: node.awaits_approval,
        created_at: node.created.to_string(),
        disco_key: node.disco_key.unwrap_or(DiscoKey([0; 32])).to_string(),
        expiry: time(node.expiry),
        given_name: node.given_name.clone(),
        id: node.id.to_string(),
        ip_addresses: addresses.collect(),
        last_seen: time(view.last_seen(node)),
        machine_key: node.machine_key.to_string(),
        name: node.hostinfo.hostname.clone(),
        no_access: view.no_access(node, view.clock()).map(|reason| types::NoAccess {
            message: reason.message(&node.given_name),
            reason: <&str>::from(reason).into(),
        }),
        node_key: node.node_key.to_string(),
        online: view.is_shown_online(node),
        pre_auth_key: node.auth_key.and_then(|id| view.pre_auth_key(id)).map(|key| key_of_node(view, node, key)),
        register_method: register_method(node.register_method).into(),
        subnet_routes: route_texts(&serving(view, node)),
        tags,
        user: owner,
        wireguard: node.wireguard.is_some(),
    }
}

/// Returns the routes that a node currently serves: its primary subnet routes and its exit routes.
fn serving(view: &State, node: &Node) -> BTreeSet<IpNet> {
    // A router stays the primary after it has lost access, unless another one can take over.
    if view.authorize_applied(node).is_err() {
        return BTreeSet::new();
    }
    let exit = view.effective_routes(node).into_iter().filter(|route| route.prefix_len() == 0);
    view.primary_routes(node.id).into_iter().chain(exit).collect()
}

fn register_method(method: RegisterMethod) -> &'static str {
    match method {
        RegisterMethod::AuthKey => "REGISTER_METHOD_AUTH_KEY",
        RegisterMethod::Cli => "REGISTER_METHOD_CLI",
        RegisterMethod::Oidc => "REGISTER_METHOD_OIDC",
    }
}

fn time(time: Option<Time>) -> Option<String> {
    time.map(|time| time.to_string())
}

fn tag_texts(tags: &BTreeSet<Tag>) -> Vec<String> {
    tags.iter().map(ToString::to_string).collect()
}

fn route_texts<'a>(routes: impl IntoIterator<Item = &'a IpNet>) -> Vec<String> {
    routes.into_iter().map(ToString::to_string).collect()
}
