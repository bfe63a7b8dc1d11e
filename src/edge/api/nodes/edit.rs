//! The changes to a node that both API versions offer. Their handlers only translate requests and responses.

use super::{routes, without_action};
use crate::Options;
use crate::auth::{Permission, Principal};
use crate::rest::error_text::few;
use crate::rest::problem::ApiError;
use crate::rest::request::WriteContext;
use quorumscale_state::{Command, NodeId, Refused, State, Tag};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// Writes a command about one node.
pub async fn apply(
    options: &Options,
    ctx: WriteContext,
    action: &str,
    id: NodeId,
    command: Command,
) -> Result<(), ApiError> {
    options.cluster.write_once(ctx.0, command).await.map(drop).map_err(|error| ApiError::write_node(action, id, error))
}

pub async fn delete(options: &Options, ctx: WriteContext, id: NodeId) -> Result<(), ApiError> {
    let written = options.cluster.write_once(ctx.0, Command::DeleteNode { id }).await;
    written.map(drop).map_err(|error| without_action("deleting node", error))
}

pub async fn rename(options: &Options, ctx: WriteContext, id: NodeId, given_name: String) -> Result<(), ApiError> {
    apply(options, ctx, "renaming node", id, Command::RenameNode { id, given_name }).await
}

/// Replaces a node's tags. They are checked against the version of the policy that is active when they are applied.
pub async fn set_tags(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    id: NodeId,
    tags: BTreeSet<Tag>,
) -> Result<(), ApiError> {
    const ACTION: &str = "setting tags";
    if tags.is_empty() {
        return Err(ApiError::refused(ACTION, &Refused::NoTags));
    }
    let decide = |view: &Arc<State>| {
        view.node(id).ok_or_else(|| ApiError::not_found("node not found"))?;
        let policy = options.policies.in_force(view);
        principal.check_tag_assignment(&policy, &tags)?;
        let unknown: Vec<&str> = tags.iter().filter(|tag| !policy.defines_tag(tag)).map(Tag::as_str).collect();
        if !unknown.is_empty() {
            let refused = Refused::TagsNotPermitted(format!("[{}]", few(unknown, " ")));
            return Err(ApiError::refused(ACTION, &refused));
        }
        Ok(Command::SetTags { id, tags: tags.clone(), policy_version: view.policy_version() })
    };
    options.cluster.write_optimistic(&ctx.0, decide).await?.map(drop).map_err(|error| without_action(ACTION, error))
}

/// Replaces a node's approved routes. Approving an exit route for one address family approves both.
pub async fn set_routes(options: &Options, ctx: WriteContext, id: NodeId, routes: &[String]) -> Result<(), ApiError> {
    const ACTION: &str = "setting approved routes";
    if options.cluster.view_for_write(|view| view.node(id).is_some()).await?.node(id).is_none() {
        return Err(ApiError::write_node(ACTION, id, Refused::NodeNotFound.into()));
    }
    let routes =
        routes::parse_as_written(routes).map_err(|error| ApiError::bad_request("parsing route").because(error))?;
    apply(options, ctx, ACTION, id, Command::SetApprovedRoutes { id, routes }).await
}

/// Assigns addresses. An address that the policy names grants access, so the caller must be able to change the policy.
pub async fn set_addresses(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    id: NodeId,
    addresses: Vec<IpAddr>,
) -> Result<(), ApiError> {
    if !principal.has(Permission::ManagePolicy) {
        let view = options.cluster.linearizable().await?;
        let policy = options.policies.in_force(&view);
        let is_named = |address: &&IpAddr| view.node(id).is_some_and(|node| policy.would_select(node, **address));
        if let Some(address) = addresses.iter().find(is_named) {
            return Err(ApiError::forbidden(format!(
                "the policy refers to {address}: choose another address, or use a token that also has the scope \
                 policy_file"
            )));
        }
    }
    apply(options, ctx, "setting addresses", id, Command::SetNodeAddresses { id, addresses }).await
}
