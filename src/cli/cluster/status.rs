//! Reads the cluster's status, and determines whether writes can succeed.

use crate::cli::client::Client;
use crate::cli::error::Error;
use quorumscale_api::route::V1;
use quorumscale_cluster::{ClusterStatus, MemberStatus};

pub(super) async fn get_status(client: &Client) -> Result<ClusterStatus, Error> {
    let status: ClusterStatus = client.call("getting cluster status", V1::getCluster).await?;
    require_operator(&status).map(|()| status)
}

/// Fails for a hosted tailnet's status, which has no replicas.
pub(super) fn require_operator(status: &ClusterStatus) -> Result<(), Error> {
    match crate::cli::tailnets::is_hosted(status) {
        true => Err(Error::message("only a cluster operator can see the replicas: run \"cluster status\" instead")),
        false => Ok(()),
    }
}

/// Returns whether the cluster can accept writes. The responding replica takes a few seconds to notice a lost quorum,
/// so this also checks that a majority of the voters is reachable. A replica that serves no clients still stores
/// writes, so it counts.
pub(super) fn can_write(status: &ClusterStatus) -> bool {
    let voters = status.members.iter().filter(|member| votes(member));
    let (storing, unhealthy): (Vec<_>, Vec<_>) = voters.partition(|member| member.healthy || is_cut_off(member));
    status.has_quorum && storing.len() > unhealthy.len()
}

pub(super) fn votes(member: &MemberStatus) -> bool {
    member.role != "learner"
}

/// Returns whether the replica responds and follows its leader, but serves no clients.
pub(super) fn is_cut_off(member: &MemberStatus) -> bool {
    member.problems.iter().any(|problem| problem.kind.serves_nobody())
}
