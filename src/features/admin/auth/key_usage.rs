//! Tracks when each API key was last used, with one-minute precision to avoid a write per request.

use crate::{api_keys, task};
use quorumscale_cluster::Cluster;
use quorumscale_state::{ApiKey, ApiKeyId, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// How long usage updates are batched before they are written in a single command.
const BATCH_DELAY: Duration = Duration::from_secs(1);

/// The key uses that this replica has reported to the cluster or is about to report.
#[derive(Clone)]
pub struct KeyUsage {
    cluster: Cluster,
    record: Arc<Mutex<UsageRecord>>,
}

#[derive(Default)]
struct UsageRecord {
    /// The last minute recorded for each key. Bounded by the number of keys.
    last_minute: BTreeMap<ApiKeyId, i64>,
    pending: BTreeSet<ApiKeyId>,
}

impl UsageRecord {
    /// Returns true if the use starts a new batch.
    fn add(&mut self, id: ApiKeyId, minute: i64) -> bool {
        let was_empty = self.pending.is_empty();
        self.last_minute.insert(id, minute) != Some(minute) && self.pending.insert(id) && was_empty
    }
}

impl KeyUsage {
    pub fn new(cluster: Cluster) -> Self {
        Self { cluster, record: Arc::default() }
    }

    /// Records that a key was used. Writes at most once per minute for each key.
    pub fn record_use(&self, key: &ApiKey, now: Time) {
        let minute = now.0.div_euclid(60_000);
        let is_first = self.record.lock().unwrap_or_else(PoisonError::into_inner).add(key.id, minute);
        if is_first {
            let usage = self.clone();
            // The write is logged under the request that started the batch.
            task::spawn(async move {
                tokio::time::sleep(BATCH_DELAY).await;
                usage.flush().await;
            });
        }
    }

    async fn flush(&self) {
        let view = self.cluster.view();
        let used = {
            let mut record = self.record.lock().unwrap_or_else(PoisonError::into_inner);
            record.last_minute.retain(|id, _| view.api_key(*id).is_some());
            std::mem::take(&mut record.pending)
        };
        if let Err(error) = api_keys::record_use(&self.cluster, used).await {
            tracing::debug!(%error, "could not record the last use of API keys");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_use_starts_a_batch() {
        let mut record = UsageRecord::default();
        assert!(record.add(ApiKeyId(1), 7));
        assert!(!record.add(ApiKeyId(1), 8), "the minute changed while the batch was waiting");
        assert!(!record.add(ApiKeyId(2), 8));
        assert_eq!(std::mem::take(&mut record.pending), [ApiKeyId(1), ApiKeyId(2)].into());
        assert!(!record.add(ApiKeyId(1), 8) && record.pending.is_empty());
        assert!(record.add(ApiKeyId(1), 9));
    }
}
