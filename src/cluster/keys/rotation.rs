//! Rotates the cluster secret without downtime.
//!
//! First, each replica is restarted with both secrets and keeps using the old one for its certificate. Then a single
//! command re-encrypts the data key with the new secret, and each replica switches its certificate when it applies that
//! command. Finally, each replica is restarted with only the new secret. Replicas accept each other throughout, and the
//! active secret is always the one that decrypts the data key.

use crate::keys::Keyring;
use crate::keys::secret::SecretSlot;
use crate::keys::store::KeyStore;
use crate::peer_monitor::{ProbeResults, Prober};
use crate::raft::node::RaftNode;
use crate::read::Reader;
use crate::write::Writer;
use crate::{MembershipError, Rotation, Unavailable, WriteContext, WriteError};
use quorumscale_state::Command;
use quorumscale_util::boxed::SpawnBoxed;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long the command waits for the replicas to apply the change.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the replicas are polled while waiting.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Runs `cluster rotate-secret`.
pub struct SecretRotation {
    node: Arc<RaftNode>,
    keys: Arc<KeyStore>,
    writer: Arc<Writer>,
    reader: Arc<Reader>,
    prober: Arc<Prober>,
}

impl SecretRotation {
    pub fn new(
        node: &Arc<RaftNode>,
        keys: &Arc<KeyStore>,
        writer: &Arc<Writer>,
        reader: &Arc<Reader>,
        prober: &Arc<Prober>,
    ) -> Self {
        Self {
            node: node.clone(),
            keys: keys.clone(),
            writer: writer.clone(),
            reader: reader.clone(),
            prober: prober.clone(),
        }
    }

    /// Encrypts the data key with the secret in `cluster.secret_path`, if every member accepts that
    /// secret.
    pub async fn rotate_secret(self: &Arc<Self>) -> Result<Rotation, MembershipError> {
        let this = self.clone();
        let rotated = self.node.runtime().spawn_boxed(async move { this.rotate_here().await }).await;
        rotated.unwrap_or_else(|_| Err(Unavailable::Stopping.into()))
    }

    async fn rotate_here(&self) -> Result<Rotation, MembershipError> {
        if self.keys.secrets().previous().is_none() {
            return Err(MembershipError::Refused(format!(
                "replica {} has only one secret: on each replica, write the new secret to cluster.secret_path (see \
                 \"generate secret\"), set cluster.previous_secret_path to the old one, and restart; then run this \
                 command again",
                self.node.id()
            )));
        }
        let view = self.reader.linearizable().await?;
        let keys = view.server_keys().ok_or(Unavailable::NoQuorum)?;
        let new = self.keys.secrets().get(SecretSlot::Current).fingerprint();
        let (keyring, slot) = Keyring::open(self.keys.secrets(), keys).map_err(MembershipError::refused)?;
        if slot == SecretSlot::Previous {
            check_all_accept(&new, &self.prober.probe_all().await).map_err(MembershipError::refused)?;
            let wrapped_data_key = keyring.wrap(self.keys.secrets().current(), &keys.cluster_id);
            self.writer.write(WriteContext::default(), Command::WrapDataKey { wrapped_data_key }).await.map_err(
                |error| match error {
                    WriteError::Unavailable(unavailable) => unavailable.into(),
                    WriteError::Refused(refused) => MembershipError::Refused(refused.to_string()),
                },
            )?;
            tracing::info!("the cluster's keys are now encrypted with secret {new}");
        }
        Ok(Rotation { pending: self.wait_until_all_use(&new).await, secret: new })
    }

    /// Waits until all members use the secret, and returns those that still do not after the
    /// timeout.
    async fn wait_until_all_use(&self, secret: &str) -> Vec<u64> {
        let started_at = Instant::now();
        loop {
            let responses = self.prober.probe_all().await;
            let pending =
                responses.iter().filter(|(_, response)| response.as_ref().ok().is_none_or(|a| a.secret != secret));
            let pending: Vec<u64> = pending.map(|(id, _)| id.0).collect();
            if pending.is_empty() || started_at.elapsed() >= APPLY_TIMEOUT {
                return pending;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Some members are not known to accept the new secret.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "some replicas may not accept the new secret {secret} and would be locked out: {}; start or restart them with \
     both secrets, or remove any that are permanently down",
    .problems.join("; ")
)]
struct SecretNotAccepted {
    /// The fingerprint of the new secret.
    secret: String,
    problems: Vec<String>,
}

/// Returns an error naming the members that don't accept the new secret, because they would be locked out.
fn check_all_accept(secret: &str, responses: &ProbeResults) -> Result<(), SecretNotAccepted> {
    let mut problems = Vec::new();
    for (id, response) in responses {
        match response {
            Err(error) => problems.push(error.text.clone()),
            Ok(response) if response.secrets.iter().any(|known| known == secret) => {}
            Ok(response) if response.secrets.is_empty() => {
                problems.push(format!(
                    "replica {id} runs release {}, which does not support secret rotation",
                    response.version
                ));
            }
            Ok(response) => problems.push(format!("replica {id} accepts {}", response.secrets.join(" and "))),
        }
    }
    match problems.is_empty() {
        true => Ok(()),
        false => Err(SecretNotAccepted { secret: secret.to_owned(), problems }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peer_monitor::ProbeResult;
    use crate::wire::StatusResponse;
    use quorumscale_state::ReplicaId;

    fn accepts(secrets: &[&str]) -> ProbeResult {
        Ok(StatusResponse { secrets: secrets.iter().map(|s| s.to_string()).collect(), ..StatusResponse::default() })
    }

    #[test]
    fn rotation_locks_out_no_replica() {
        let all =
            ProbeResults::from([(ReplicaId(1), accepts(&["new", "old"])), (ReplicaId(2), accepts(&["new", "old"]))]);
        assert_eq!(check_all_accept("new", &all), Ok(()));
        let one = ProbeResults::from([(ReplicaId(1), accepts(&["new", "old"])), (ReplicaId(2), accepts(&["old"]))]);
        assert!(check_all_accept("new", &one).unwrap_err().to_string().contains("replica 2 accepts old"));
        let gone = ProbeResults::from([(ReplicaId(2), Err("replica 2 is not running".into()))]);
        assert!(check_all_accept("new", &gone).unwrap_err().to_string().contains("replica 2 is not running"));
    }
}
