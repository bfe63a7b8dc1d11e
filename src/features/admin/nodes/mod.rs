//! Changes and deletes nodes, and approves or rejects their routes.

pub mod health;
pub mod routes;
pub mod wake;

use crate::Options;
use crate::auth::{self, Principal};
use crate::error::OperationError;
use crate::error_text::few;
use ipnet::IpNet;
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::WriteError;
use quorumscale_state::{Command, Expiry, Node, NodeId, Refused, State as View, Tag, Time, UserId};
use std::collections::BTreeSet;
use std::sync::Arc;

pub async fn delete(options: &Options, ctx: WriteContext, id: NodeId) -> Result<(), OperationError> {
    let written = options.cluster.submit(ctx, Command::DeleteNode { id }).await;
    written.map(drop).map_err(|error| without_action("deleting node", error))
}

pub async fn rename(
    options: &Options,
    ctx: WriteContext,
    id: NodeId,
    given_name: String,
) -> Result<(), OperationError> {
    apply(options, ctx, "renaming node", id, Command::RenameNode { id, given_name }).await
}

/// Makes a node's name follow its host name again.
pub async fn reset_name(options: &Options, ctx: WriteContext, id: NodeId) -> Result<(), OperationError> {
    apply(options, ctx, "resetting the name", id, Command::ResetNodeName { id }).await
}

/// Sets a node's key expiry. Members can only make it earlier.
pub async fn set_expiry(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    action: &str,
    id: NodeId,
    expiry: Expiry,
) -> Result<(), OperationError> {
    // Members need an up-to-date view, because their request is checked against the node's current expiry.
    let view = options.cluster.view_for_write(|view| principal.member().is_none() && view.node(id).is_some()).await?;
    let node = view.node(id).ok_or_else(|| OperationError::write_node(action, id, Refused::NodeNotFound.into()))?;
    let command = match principal.member() {
        Some(_) => shorten_expiry(node, expiry, auth::now(&options.cluster, &view))?,
        None => Some(Command::SetNodeExpiry { id, expiry }),
    };
    let Some(command) = command else { return Ok(()) };
    apply(options, ctx, action, id, command).await
}

/// Returns the command that makes a member's node expire earlier, or `None` if the node has already expired.
fn shorten_expiry(node: &Node, expiry: Expiry, now: Time) -> Result<Option<Command>, OperationError> {
    let expiry = match expiry {
        Expiry::Now if node.is_expired(now) => return Ok(None),
        // Any time in the past is stored as the leader's current time.
        Expiry::Now => Time::default(),
        Expiry::At(time) if node.expiry.is_none_or(|end| time <= end) => time,
        Expiry::At(_) | Expiry::Never => {
            return Err(OperationError::forbidden(format!(
                "members cannot extend the key expiry of {}: run \"tailscale up --force-reauth\" on it, or ask an \
                 admin",
                node.given_name
            )));
        }
    };
    let (node_key, machine_key) = (node.node_key, node.machine_key);
    Ok((!node.expired).then_some(Command::ShortenExpiry { node_key, machine_key, expiry }))
}

pub async fn enable_expiry(
    options: &Options,
    ctx: WriteContext,
    action: &str,
    id: NodeId,
) -> Result<(), OperationError> {
    apply(options, ctx, action, id, Command::EnableNodeExpiry { id }).await
}

pub async fn set_approval(
    options: &Options,
    ctx: WriteContext,
    action: &str,
    id: NodeId,
    approved: bool,
) -> Result<(), OperationError> {
    let view = options.cluster.view_for_write(|view| view.node(id).is_some()).await?;
    view.node(id).ok_or_else(|| OperationError::not_found("node not found"))?;
    apply(options, ctx, action, id, Command::SetNodeApproval { id, approved }).await
}

/// Rejects a node that is awaiting approval.
pub async fn reject(options: &Options, ctx: WriteContext, id: NodeId) -> Result<(), OperationError> {
    apply(options, ctx, "rejecting node", id, Command::RejectNode { id }).await
}

pub async fn set_owner(options: &Options, ctx: WriteContext, id: NodeId, user: UserId) -> Result<(), OperationError> {
    apply(options, ctx, &format!("assigning the node to user {user}"), id, Command::SetNodeOwner { id, user }).await
}

/// Replaces a node's tags. They are checked against the version of the policy that is active when they are applied.
pub async fn set_tags(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    id: NodeId,
    tags: BTreeSet<Tag>,
) -> Result<(), OperationError> {
    const ACTION: &str = "setting tags";
    if tags.is_empty() {
        return Err(OperationError::refused(ACTION, &Refused::NoTags));
    }
    let decide = |view: &Arc<View>| {
        view.node(id).ok_or_else(|| OperationError::not_found("node not found"))?;
        let policy = options.policies.in_force(view);
        principal.check_tag_assignment(&policy, &tags)?;
        let unknown: Vec<&str> = tags.iter().filter(|tag| !policy.defines_tag(tag)).map(Tag::as_str).collect();
        if !unknown.is_empty() {
            let refused = Refused::TagsNotPermitted(format!("[{}]", few(unknown, " ")));
            return Err(OperationError::refused(ACTION, &refused));
        }
        Ok(Command::SetTags { id, tags: tags.clone(), policy_version: view.policy_version() })
    };
    options.cluster.write_optimistic(&ctx, decide).await?.map(drop).map_err(|error| without_action(ACTION, error))
}

/// Replaces a node's approved routes. Approving an exit route for one address family approves both.
pub async fn set_routes(
    options: &Options,
    ctx: WriteContext,
    id: NodeId,
    routes: &[String],
) -> Result<(), OperationError> {
    const ACTION: &str = "setting approved routes";
    if options.cluster.view_for_write(|view| view.node(id).is_some()).await?.node(id).is_none() {
        return Err(OperationError::write_node(ACTION, id, Refused::NodeNotFound.into()));
    }
    let routes = routes::parse_as_written(routes)
        .map_err(|error| OperationError::bad_request("parsing route").because(error))?;
    apply(options, ctx, ACTION, id, Command::SetApprovedRoutes { id, routes }).await
}

/// Approves advertised routes, and leaves the node's other routes unchanged.
pub async fn approve_routes(
    options: &Options,
    ctx: WriteContext,
    id: NodeId,
    routes: BTreeSet<IpNet>,
) -> Result<(), OperationError> {
    apply(options, ctx, "approving routes", id, Command::DecideRoutes { id, routes, approve: true }).await
}

pub async fn reject_routes(
    options: &Options,
    ctx: WriteContext,
    id: NodeId,
    routes: BTreeSet<IpNet>,
) -> Result<(), OperationError> {
    apply(options, ctx, "rejecting routes", id, Command::DecideRoutes { id, routes, approve: false }).await
}

/// Writes a command about one node.
pub(super) async fn apply(
    options: &Options,
    ctx: WriteContext,
    action: &str,
    id: NodeId,
    command: Command,
) -> Result<(), OperationError> {
    options.cluster.submit(ctx, command).await.map(drop).map_err(|error| OperationError::write_node(action, id, error))
}

/// Converts a write error for the operations that report a bare `node not found`.
fn without_action(action: &str, error: WriteError) -> OperationError {
    match error {
        WriteError::Refused(Refused::NodeNotFound) => OperationError::not_found("node not found"),
        other => OperationError::write(action, other),
    }
}
