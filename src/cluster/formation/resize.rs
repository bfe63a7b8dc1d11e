//! Prepares a change of the number of replicas, so that departing pods leave the quorum before they are stopped.

use super::PeerAddress;
use super::client::Client;
use super::survey::Survey;
use crate::SecretError;
use crate::keys::secret::Secrets;
use crate::wire::Pod;
use quorumscale_state::ReplicaId;
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Why it is not safe to change the number of replicas.
#[derive(Debug, thiserror::Error)]
pub enum ResizeError {
    #[error(transparent)]
    Secret(#[from] SecretError),
    #[error("{0}")]
    Tls(String),
    #[error("no pod responded: {0}")]
    Unreachable(String),
    #[error("the cluster has no leader, so no replica can be removed: restore the quorum first")]
    NoLeader,
    #[error("the departing replicas are still members: {0}")]
    Blocked(String),
}

/// Announces the number of replicas to all pods, and waits until no member is beyond it. If that takes longer than
/// `time_limit`, withdraws the announcement, so that any pods that have left rejoin.
pub async fn resize(
    addresses: &PeerAddress,
    secret_path: &Path,
    size: u64,
    time_limit: Duration,
) -> Result<(), ResizeError> {
    let secrets = Secrets::load_existing(secret_path, None)?;
    let client = Client::new(&secrets).map_err(|error| ResizeError::Tls(error.to_string()))?;
    let started_at = Instant::now();
    loop {
        // Repeating the announcement also reaches pods that have restarted.
        let survey = client.announce(addresses, size, size).await;
        match check(&survey, size) {
            Ok(()) => return Ok(()),
            Err(error) if started_at.elapsed() >= time_limit => {
                client.announce(addresses, size.max(survey.extent()), 0).await;
                return Err(error);
            }
            Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

fn check(survey: &Survey, size: u64) -> Result<(), ResizeError> {
    let fits = |pod: &Pod| !pod.changing && pod.members.iter().all(|id| ReplicaId(*id).pod_ordinal() < size);
    let is_known = survey.replicas().any(|pod| !pod.members.is_empty()) || survey.failures().is_none();
    match survey.leader() {
        Some(leader) if fits(leader) => Ok(()),
        Some(leader) if leader.obstacle.is_empty() => {
            Err(ResizeError::Blocked(format!("they leave when each of the first {size} pods has a voter")))
        }
        Some(leader) => Err(ResizeError::Blocked(leader.obstacle.clone())),
        None if survey.responses.values().all(Result::is_err) => {
            Err(ResizeError::Unreachable(survey.failures().unwrap_or_default()))
        }
        // Growing needs no leader, and may bring back the missing voters.
        None if is_known && survey.replicas().all(fits) => Ok(()),
        None => Err(ResizeError::NoLeader),
    }
}
