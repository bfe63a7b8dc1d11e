//! `/api/v2`: Tailscale's own API, as far as Headscale has it and this server holds what it is
//! about: devices, users, keys, OAuth clients, settings and the policy. Terraform's provider for Tailscale, its
//! Kubernetes operator and its Go client speak it.
//!
//! - The tailnet in a path is `-`; there is no other.
//! - The key is a bearer's, or the name of HTTP's basic authentication. It is an API key, or the token of an OAuth
//!   client (`oauth`), which needs one of the operation's scopes.
//! - Errors are the API's (`message` and `status` are what these clients read), and what is no id is 404.

mod acl;
mod devices;
mod keys;
pub mod oauth;
mod settings;
mod users;

use crate::auth::Permission;
use crate::rest::operation::{Operation, group};
use crate::rest::problem::ApiError;
use quorumscale_state::{Node, NodeId, State, Tag};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Where it is.
pub const ROOT: &str = "/api/v2";

/// All operations. Their description is Tailscale's: the one of `/api/v1` does not have them.
pub fn operations() -> Vec<Operation> {
    use Permission::*;
    let groups = [
        group(devices::operations(), ReadNodes, ManageNodes),
        group(users::operations(), ReadUsers, Administer),
        keys::operations(),
        group(settings::operations(), ReadSettings, ManageSettings),
        group(acl::operations(), ReadPolicy, ManagePolicy),
    ];
    groups.into_iter().flatten().collect()
}

/// Refuses every tailnet but the one that there is.
fn only_ours(tailnet: &str) -> Result<(), ApiError> {
    if tailnet == "-" { Ok(()) } else { Err(ApiError::not_found("tailnet not found")) }
}

/// Tags by their texts.
fn tags(texts: &[String]) -> Result<BTreeSet<Tag>, ApiError> {
    let tags = texts.iter().map(|text| text.parse::<Tag>());
    tags.collect::<Result<_, _>>().map_err(|error| ApiError::bad_request("invalid tag").because(error))
}

fn device<'v>(view: &'v State, id: &str) -> Result<&'v Arc<Node>, ApiError> {
    let node = crate::rest::request::read_id::<NodeId>(id).ok().and_then(|id| view.node(id));
    node.ok_or_else(|| ApiError::not_found("device not found"))
}
