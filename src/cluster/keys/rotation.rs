//! Changes the cluster's secret while the cluster runs.
//!
//! First, each replica is restarted with two secrets, and continues to use the old one for its
//! certificate. Then one command encrypts the data key with the new secret, and every replica uses
//! the new secret for its certificate once it has applied that command. Finally, each replica is
//! restarted with only the new secret. So replicas accept each other at all times, and one fact
//! decides which secret is in use: which one decrypts the data key.

use crate::RequestContext;
use crate::keys::Keyring;
use crate::keys::secret::SecretSlot;
use crate::peer_monitor::PeerAnswers;
use crate::replica::Replica;
use crate::{MembershipError, Rotation, Unavailable, WriteError};
use quorumscale_state::{Command, ServerKeys};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long the command waits for the replicas to apply the change.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the replicas are asked in this time.
const ASK_INTERVAL: Duration = Duration::from_millis(100);

impl Replica {
    /// Uses the certificate of the secret that decrypts the cluster's keys, and switches when the
    /// keys change.
    pub async fn follow_secret(self: Arc<Self>) {
        let mut applied = self.feed.applied();
        let mut seen: Option<Arc<ServerKeys>> = None;
        loop {
            applied.borrow_and_update();
            let keys = self.feed.view().server_keys().cloned();
            if let Some(keys) = keys.filter(|keys| seen.as_ref().is_none_or(|seen| !Arc::ptr_eq(seen, keys))) {
                self.use_secret_of(&keys);
                seen = Some(keys);
            }
            if applied.changed().await.is_err() {
                return;
            }
        }
    }

    fn use_secret_of(&self, keys: &ServerKeys) {
        match Keyring::open(&self.secrets, keys) {
            Ok((_, which)) if which == self.tls.presented() => {}
            Ok((_, which)) => {
                self.tls.present(which);
                tracing::info!("from now on, the cluster's secret {} is used", self.secrets.get(which).fingerprint());
            }
            Err(error) => tracing::error!("the cluster's secret was changed: {error}"),
        }
    }

    /// Encrypts the data key with the secret in `cluster.secret_path`, if every member accepts that
    /// secret.
    pub async fn rotate_secret(self: &Arc<Self>) -> Result<Rotation, MembershipError> {
        let replica = self.clone();
        let rotated = self.handle.spawn(async move { replica.rotate_here().await }).await;
        rotated.unwrap_or_else(|_| Err(Unavailable::Stopping.into()))
    }

    async fn rotate_here(self: &Arc<Self>) -> Result<Rotation, MembershipError> {
        if self.secrets.previous().is_none() {
            return Err(MembershipError::Refused(format!(
                "replica {} has one secret: on each replica, put the new one into cluster.secret_path (\"generate \
                 secret\"), name the one before in cluster.previous_secret_path, and restart it; then run this again",
                self.id
            )));
        }
        let view = self.linearizable().await?;
        let keys = view.server_keys().ok_or(Unavailable::NoQuorum)?;
        let new = self.secrets.get(SecretSlot::Current).fingerprint();
        let (keyring, which) =
            Keyring::open(&self.secrets, keys).map_err(|error| MembershipError::Refused(error.to_string()))?;
        if which == SecretSlot::Previous {
            who_does_not_accept(&new, &self.ask_all().await).map_err(MembershipError::Refused)?;
            let wrapped_data_key = keyring.wrap(self.secrets.current(), &keys.cluster_id);
            self.write(RequestContext::default(), Command::WrapDataKey { wrapped_data_key }).await.map_err(
                |error| match error {
                    WriteError::Unavailable(unavailable) => unavailable.into(),
                    WriteError::Refused(refused) => MembershipError::Refused(refused.to_string()),
                },
            )?;
            tracing::info!("the cluster's keys are under the secret {new} now");
        }
        Ok(Rotation { pending: self.wait_until_all_use(&new).await, secret: new })
    }

    /// Waits until all members use the secret, and returns those that still do not after the
    /// timeout.
    async fn wait_until_all_use(&self, secret: &str) -> Vec<u64> {
        let begun = Instant::now();
        loop {
            let answers = self.ask_all().await;
            let pending = answers.iter().filter(|(_, answer)| answer.as_ref().ok().is_none_or(|a| a.secret != secret));
            let pending: Vec<u64> = pending.map(|(id, _)| id.0).collect();
            if pending.is_empty() || begun.elapsed() >= APPLY_TIMEOUT {
                return pending;
            }
            tokio::time::sleep(ASK_INTERVAL).await;
        }
    }
}

/// Returns an error that names the members that do not accept the new secret: they could no longer
/// connect.
fn who_does_not_accept(secret: &str, answers: &PeerAnswers) -> Result<(), String> {
    let mut problems = Vec::new();
    for (id, answer) in answers {
        match answer {
            Err(none) => problems.push(none.text.clone()),
            Ok(answer) if answer.secrets.iter().any(|known| known == secret) => {}
            Ok(answer) if answer.secrets.is_empty() => {
                problems.push(format!("replica {id} runs release {}, which knows one secret", answer.version));
            }
            Ok(answer) => problems.push(format!("replica {id} accepts {}", answer.secrets.join(" and "))),
        }
    }
    match problems.is_empty() {
        true => Ok(()),
        false => Err(format!(
            "not every replica is known to accept the new secret {secret}, and without it would be shut out: {}; start \
             or restart these with both secrets, or remove those that are gone for good",
            problems.join("; ")
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peer_monitor::PeerAnswer;
    use crate::wire::StatusResponse;
    use quorumscale_state::ReplicaId;

    fn accepts(secrets: &[&str]) -> PeerAnswer {
        Ok(StatusResponse { secrets: secrets.iter().map(|s| s.to_string()).collect(), ..StatusResponse::default() })
    }

    #[test]
    fn nobody_is_shut_out_by_a_new_secret() {
        let all =
            PeerAnswers::from([(ReplicaId(1), accepts(&["new", "old"])), (ReplicaId(2), accepts(&["new", "old"]))]);
        assert_eq!(who_does_not_accept("new", &all), Ok(()));
        let one = PeerAnswers::from([(ReplicaId(1), accepts(&["new", "old"])), (ReplicaId(2), accepts(&["old"]))]);
        assert!(who_does_not_accept("new", &one).unwrap_err().contains("replica 2 accepts old"));
        let gone = PeerAnswers::from([(ReplicaId(2), Err("replica 2 is not running".into()))]);
        assert!(who_does_not_accept("new", &gone).unwrap_err().contains("replica 2 is not running"));
    }
}
