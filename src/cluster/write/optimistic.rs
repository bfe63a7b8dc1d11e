//! Writes that depend on a state which may have changed before they are applied.

use crate::{Cluster, Unavailable, WriteContext, WriteError};
use quorumscale_state::{Command, Done, Refused, State};
use std::sync::Arc;

/// The maximum number of attempts. A policy that changed during all of them is likely to keep changing.
const MAX_ATTEMPTS: usize = 5;

impl Cluster {
    /// Calls `decide` with a linearizable view and writes the command that it returns.
    ///
    /// A command that depends on the policy includes the policy's version, and is rejected as stale if another version
    /// is active when it is applied. `decide` is then called again with the new state. The outer error comes from
    /// `decide` or from a failed read.
    pub async fn write_optimistic<E: From<Unavailable>>(
        &self,
        ctx: &WriteContext,
        mut decide: impl FnMut(&Arc<State>) -> Result<Command, E>,
    ) -> Result<Result<Done, WriteError>, E> {
        let mut outcome = Err(Refused::Stale.into());
        for _ in 0..MAX_ATTEMPTS {
            let view = self.linearizable().await?;
            outcome = self.submit(ctx.clone(), decide(&view)?).await;
            if !matches!(outcome, Err(WriteError::Refused(Refused::Stale))) {
                break;
            }
        }
        Ok(outcome)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::{Allocation, Settings};
    use std::time::Duration;

    fn cluster() -> Cluster {
        Cluster::in_memory(Settings {
            prefix_v4: Some("100.64.0.0/10".parse().expect("the prefix is valid")),
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: String::new(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::ZERO,
        })
    }

    fn policy(text: &str, expected_version: Option<u64>) -> Command {
        Command::PutPolicy { text: text.into(), author: String::new(), expected_version, restores: None }
    }

    /// Writes a policy conditional on the version that was read, while concurrent writes replace that version `others`
    /// times. Returns the outcome and the number of attempts.
    async fn write_among(others: usize) -> (Result<Done, WriteError>, usize) {
        let (cluster, mut decided) = (cluster(), 0);
        let decide = |view: &Arc<State>| -> Result<Command, Unavailable> {
            decided += 1;
            if decided <= others {
                let other = policy(&format!("{{}} // {decided}"), None);
                cluster.write_now(other).expect("the concurrent write succeeds");
            }
            Ok(policy("{}", Some(view.policy_version())))
        };
        let outcome = cluster.write_optimistic(&WriteContext::default(), decide).await;
        (outcome.expect("the read succeeds"), decided)
    }

    #[tokio::test]
    async fn retries_when_policy_changes() {
        for others in [0, 1, MAX_ATTEMPTS - 1] {
            let (outcome, decided) = write_among(others).await;
            assert!(matches!(outcome, Ok(Done::PolicyVersion(_))), "{outcome:?}");
            assert_eq!(decided, others + 1);
        }
        let (outcome, decided) = write_among(usize::MAX).await;
        assert!(matches!(outcome, Err(WriteError::Refused(Refused::Stale))), "{outcome:?}");
        assert_eq!(decided, MAX_ATTEMPTS);
    }

    #[tokio::test]
    async fn declined_decision_writes_nothing() {
        let cluster = cluster();
        let decided = cluster.write_optimistic(&WriteContext::default(), |_| Err(Unavailable::NoQuorum)).await;
        assert!(matches!(decided, Err(Unavailable::NoQuorum)), "{decided:?}");
        assert_eq!(cluster.view().policy_version(), 0);
    }
}
