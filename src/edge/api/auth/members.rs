//! Restricts members to their own nodes and auth keys, and limits what they can do with them.
//!
//! [`MemberGuard`] checks the owner of a node in the request's path. Handlers filter their responses by
//! [`Principal::member`](super::Principal::member), and the state machine checks every write again.

use axum::extract::{FromRequestParts, RawPathParams};
use axum::http::request::Parts;
use quorumscale_admin::auth::Permission;
use quorumscale_admin::error::OperationError;
use quorumscale_cluster::Cluster;
use quorumscale_limits::FailureLimiter;
use quorumscale_state::{NodeId, Owner, State, UserId};

/// The write rate limit for each member on one replica. This is also the burst size.
const WRITES_PER_MINUTE: u32 = 60;

/// Applies the checks that every request from a member must pass.
pub(super) struct MemberGuard {
    cluster: Cluster,
    writes: FailureLimiter<UserId>,
}

impl MemberGuard {
    pub fn new(cluster: Cluster) -> Self {
        Self { cluster, writes: FailureLimiter::new(WRITES_PER_MINUTE) }
    }

    /// Rejects a request that exceeds the member's rate limit or refers to a node that they do not own.
    pub async fn admit(
        &self,
        member: UserId,
        needed: &[Permission],
        request: &mut Parts,
    ) -> Result<(), OperationError> {
        // Signing out must always work.
        if !request.method.is_safe() && needed != [Permission::OwnSession] {
            self.writes.try_spend(member).map_err(|wait| {
                quorumscale_util::work::count_refusal("member writes");
                OperationError::too_many_requests(
                    &format!("members are limited to {WRITES_PER_MINUTE} changes per minute"),
                    wait,
                )
            })?;
        }
        let params = RawPathParams::from_request_parts(request, &()).await;
        let params = params.map_err(|error| OperationError::bad_request(error.to_string()))?;
        // The handler reports an invalid ID.
        match params
            .iter()
            .find(|(name, _)| *name == "nodeId")
            .map(|(_, id)| quorumscale_admin::formats::read_id::<NodeId>(id))
        {
            Some(Ok(id)) => check_owner(&*self.cluster.linearizable().await?, member, id),
            Some(Err(_)) | None => Ok(()),
        }
    }
}

/// Checks that the member owns a node. A deleted node passes, so that a retried deletion gets the original response.
fn check_owner(view: &State, member: UserId, id: NodeId) -> Result<(), OperationError> {
    match view.node(id) {
        Some(node) if node.owner == Owner::User(member) => Ok(()),
        None if view.is_deleted_node(id) => Ok(()),
        None => Err(OperationError::not_found("node not found")),
        Some(_) => Err(OperationError::forbidden(format!("node {id} is not one of your nodes: ask an admin"))),
    }
}
