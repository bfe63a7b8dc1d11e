//! Assigns and reserves addresses.

use crate::auth::{Permission, Principal};
use crate::error::{OperationError, unexpected};
use crate::{Options, write};
use ipnet::IpNet;
use quorumscale_cluster::WriteContext;
use quorumscale_state::{Command, Done, NodeId};
use std::net::IpAddr;

/// The maximum length of a reservation's comment, in characters.
const MAX_COMMENT: usize = 200;

/// Assigns addresses. An address that the policy names grants access, so the caller must be able to change the policy.
pub async fn assign(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    id: NodeId,
    addresses: Vec<IpAddr>,
) -> Result<(), OperationError> {
    if !principal.has(Permission::ManagePolicy) {
        let view = options.cluster.linearizable().await?;
        let policy = options.policies.in_force(&view);
        let is_named = |address: &&IpAddr| view.node(id).is_some_and(|node| policy.would_select(node, **address));
        if let Some(address) = addresses.iter().find(is_named) {
            return Err(OperationError::forbidden(format!(
                "the policy refers to {address}: choose another address, or use a token that also has the scope \
                 policy_file"
            )));
        }
    }
    super::nodes::apply(options, ctx, "setting addresses", id, Command::SetNodeAddresses { id, addresses }).await
}

/// Assigns missing addresses, and returns a line for each change.
pub async fn backfill(options: &Options, ctx: WriteContext) -> Result<Vec<String>, OperationError> {
    const ACTION: &str = "backfilling node IPs";
    let seed = quorumscale_operations::secret::seed(&options.cluster, "backfillips", &ctx);
    match write(options, ctx, ACTION, Command::BackfillIps { seed }).await? {
        Done::Changes(changes) => Ok(changes),
        Done::Nothing => Ok(Vec::new()),
        other => Err(unexpected(ACTION, &other)),
    }
}

pub async fn reserve(
    options: &Options,
    ctx: WriteContext,
    prefix: IpNet,
    comment: String,
) -> Result<(), OperationError> {
    if comment.chars().count() > MAX_COMMENT || comment.contains(char::is_control) {
        return Err(OperationError::conflict(format!(
            "the comment must be a single line of at most {MAX_COMMENT} characters"
        )));
    }
    write(options, ctx, "reserving addresses", Command::ReserveAddresses { prefix, comment }).await.map(drop)
}

pub async fn release(options: &Options, ctx: WriteContext, prefix: IpNet) -> Result<(), OperationError> {
    write(options, ctx, "releasing addresses", Command::ReleaseAddresses { prefix }).await.map(drop)
}
