//! Limits password attempts, both across the cluster and in this replica's queue for hashing.

use crate::Options;
use crate::auth::now;
use crate::error::OperationError;
use quorumscale_accounts::password::Hasher;
use quorumscale_cluster::WriteError;
use quorumscale_state::people::PeopleEdit;
use quorumscale_state::people::accounts::Account;
use quorumscale_state::people::throttle::{Attempt, Bucket, BucketKind};
use quorumscale_state::{Command, Refused};
use std::time::Duration;

/// An attempt can lose the last place in each of its three sets of buckets to a parallel one.
const MAX_TRIES: usize = 4;
const BUSY_WAIT: Duration = Duration::from_secs(2);

/// Returns the token that marks a browser as known. It only selects a rate limit, and grants no access. It changes with
/// the password, so that someone who knew an old password cannot use up that limit.
pub fn browser_token(options: &Options, account: &Account) -> String {
    let input = format!("{} {}", account.handle, account.password.as_deref().unwrap_or_default());
    hex::encode(options.cluster.derive("known browser", input.as_bytes()))
}

pub fn hasher(is_known: bool) -> Result<Hasher, OperationError> {
    Hasher::reserve(is_known)
        .ok_or_else(|| OperationError::too_many_requests("too many sign-ins are in progress", BUSY_WAIT))
}

/// Counts an attempt before its password is checked, which keeps parallel guesses at different replicas within the
/// limits. Returns the buckets that it was counted in.
pub async fn admit(options: &Options, attempt: &Attempt<'_>) -> Result<(Vec<Bucket>, Hasher), OperationError> {
    let cluster = &options.cluster;
    for _ in 0..MAX_TRIES {
        let view = cluster.view();
        let hash = |key: &str| cluster.derive("sign-in bucket", key.as_bytes());
        let buckets = attempt.buckets(&view, now(cluster, &view), hash).map_err(throttled)?;
        let hasher = hasher(buckets.iter().any(|bucket| bucket.kind() == BucketKind::KnownBrowser))?;
        match cluster.submit(Default::default(), Command::People(PeopleEdit::CountAttempt(buckets.clone()))).await {
            Ok(_) => return Ok((buckets, hasher)),
            Err(WriteError::Refused(Refused::Conflict(_))) => {}
            Err(error) => return Err(OperationError::write("signing in", error)),
        }
    }
    Err(throttled(BUSY_WAIT))
}

fn throttled(wait: Duration) -> OperationError {
    quorumscale_util::work::count_refusal("passwords");
    OperationError::too_many_requests("too many failed sign-ins", wait)
}
