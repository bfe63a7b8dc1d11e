//! Collects hosted tailnets' resource usage on this replica, and adds it to the cluster's history.

use super::Tailnets;
use crate::calls::Call;
use crate::{Cluster, Unavailable, WriteContext, WriteError};
use futures::future::{BoxFuture, join_all};
use quorumscale_state::tailnets::usage::UsageReport;
use quorumscale_state::{Command, TailnetId};
use quorumscale_util::work::{Account, Usage};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(60);
/// A little usage is written only after this many intervals, because even idle clients cause some.
const LAZY_INTERVALS: u64 = 15;
const TAILNETS_PER_WRITE: usize = 32;
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Each tailnet's account, and the usage that has been collected from it but not written.
#[derive(Default)]
pub(crate) struct Ledger(Mutex<Accounts>);

type Accounts = BTreeMap<TailnetId, (Arc<Account>, Usage)>;

#[derive(Serialize, Deserialize)]
struct Unwritten;

impl Call for Unwritten {
    const NAME: &str = "unwritten usage";
    type Response = Vec<(TailnetId, Usage)>;
}

impl Ledger {
    fn lock(&self) -> MutexGuard<'_, Accounts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn account(&self, id: TailnetId) -> Arc<Account> {
        self.lock().entry(id).or_insert_with(|| (Account::hosted(id.0), Usage::default())).0.clone()
    }

    /// Updates the metrics, and returns the unwritten usage.
    fn collect(&self) -> Vec<(TailnetId, Usage)> {
        // Every relayed packet needs the lock, so it is held for one tailnet at a time.
        let accounts: Vec<_> = self.lock().iter().map(|(id, (account, _))| (*id, account.clone())).collect();
        let collect = |(id, account): (TailnetId, Arc<Account>)| {
            let new = account.take_usage();
            export(id, &new);
            Some((id, self.add(id, &new)?)).filter(|(_, usage)| *usage != Usage::default())
        };
        accounts.into_iter().filter_map(collect).collect()
    }

    fn add(&self, id: TailnetId, usage: &Usage) -> Option<Usage> {
        self.lock().get_mut(&id).map(|(_, unwritten)| {
            unwritten.add(usage);
            unwritten.clone()
        })
    }

    fn take(&self, id: TailnetId) -> Usage {
        self.lock().get_mut(&id).map(|(_, unwritten)| std::mem::take(unwritten)).unwrap_or_default()
    }
}

fn export(id: TailnetId, Usage { requests, writes, cpu_micros, apply_micros, relay_bytes, refusals }: &Usage) {
    let resources = [
        ("requests", requests),
        ("writes", writes),
        ("cpu_microseconds", cpu_micros),
        ("apply_microseconds", apply_micros),
        ("relay_bytes", relay_bytes),
    ];
    for (resource, amount) in resources.into_iter().filter(|(_, amount)| **amount > 0) {
        metrics::counter!("quorumscale_tailnet_usage_total", "tailnet_id" => id.to_string(), "resource" => resource)
            .increment(*amount);
    }
    for (limit, count) in refusals {
        metrics::counter!("quorumscale_tailnet_refusals_total", "tailnet_id" => id.to_string(), "what" => limit.clone()).increment(*count);
    }
}

fn is_large(usage: &Usage) -> bool {
    usage.cpu_micros + usage.apply_micros > 500_000
        || usage.relay_bytes > 10 << 20
        || usage.requests + usage.writes > 100
}

impl Cluster {
    fn ledger(&self) -> &Arc<Ledger> {
        &self.replica.node.feed().hosted().ledger
    }

    /// Returns the account of a hosted tailnet's handle.
    pub fn account(&self) -> Option<&Arc<Account>> {
        self.scope.as_ref().map(|scope| &scope.account)
    }

    /// Returns a hosted tailnet's account. The handle of a hosted tailnet only gets its own.
    pub fn account_of(&self, id: TailnetId) -> Arc<Account> {
        self.account().cloned().unwrap_or_else(|| self.ledger().account(id))
    }
}

impl Tailnets {
    /// Runs until the future is dropped.
    pub fn record_usage(&self) -> BoxFuture<'_, ()> {
        let ledger = self.0.ledger().clone();
        self.0.serve_call(move |Unwritten| Some(ledger.collect()));
        Box::pin(async move {
            for interval in 1..=u64::MAX {
                tokio::time::sleep(INTERVAL).await;
                self.write_usage(interval.is_multiple_of(LAZY_INTERVALS)).await;
            }
        })
    }

    /// Writes all usage before the replica stops.
    pub fn flush_usage(&self) -> BoxFuture<'_, ()> {
        Box::pin(async { _ = tokio::time::timeout(FLUSH_TIMEOUT, self.write_usage(true)).await })
    }

    /// Returns the usage that the reachable replicas have not written yet.
    pub fn unwritten_usage(&self) -> BoxFuture<'_, BTreeMap<TailnetId, Usage>> {
        Box::pin(async {
            let others: Vec<_> = self.0.view().replicas().map(|it| it.id).filter(|id| *id != self.0.id()).collect();
            let responses = join_all(others.into_iter().map(|id| self.0.call(id, &Unwritten))).await;
            let mut all = BTreeMap::from_iter(self.0.ledger().collect());
            responses.into_iter().flatten().flatten().for_each(|(id, usage)| all.entry(id).or_default().add(&usage));
            all
        })
    }

    async fn write_usage(&self, includes_small: bool) {
        let (cluster, ledger) = (&self.0, self.0.ledger());
        let mut due = ledger.collect();
        due.retain(|(_, usage)| includes_small || is_large(usage));
        for part in due.chunks(TAILNETS_PER_WRITE) {
            if !*cluster.quorum().borrow() {
                return;
            }
            let report = UsageReport(part.iter().map(|(id, _)| (*id, ledger.take(*id))).collect());
            // After any other error, the report may have been applied, and no one must be billed twice.
            if let Err(WriteError::Unavailable(Unavailable::Refused(_))) =
                cluster.submit(WriteContext::default(), Command::Usage(report.clone())).await
            {
                report.0.iter().for_each(|(id, usage)| _ = ledger.add(*id, usage));
            }
        }
    }
}
