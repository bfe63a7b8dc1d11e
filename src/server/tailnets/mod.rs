//! Starts a hosted tailnet's components when it is used, and stops them when it is idle.
//!
//! A tailnet runs on a replica while its clients or admins use that replica. It also runs on the leader after each
//! change, and while it has work that waits for a timer, such as a delivery or an offline alert. Otherwise it is only
//! data.

mod site;

pub(super) use site::{Common, Site};

use futures::FutureExt;
use quorumscale_cluster::tailnets::{HostedEvent, Opener};
use quorumscale_netmap::Hub;
#[allow(clippy::disallowed_types, reason = "starts the hosted tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{Change, State, TailnetId};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::broadcast::error::RecvError;
use tokio::time::{Instant, MissedTickBehavior};

/// How long a tailnet keeps running after its last use.
const IDLE: Duration = Duration::from_secs(60);

/// The tailnets that are running on this replica.
pub(super) struct Sites {
    common: Common,
    /// Runs for as long as the replica does.
    pub default: Arc<Site>,
    /// The hosted ones, each with the time of its last use.
    running: Mutex<HashMap<TailnetId, (Arc<Site>, Instant)>>,
}

impl Sites {
    pub fn new(common: Common, default: Arc<Site>) -> Arc<Self> {
        Arc::new(Self { common, default, running: Mutex::default() })
    }

    fn running(&self) -> MutexGuard<'_, HashMap<TailnetId, (Arc<Site>, Instant)>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a hosted tailnet, and starts it if necessary.
    fn open(&self, id: TailnetId) -> Option<Arc<Site>> {
        self.common.tailnets.root().view().hosted(id)?;
        let mut running = self.running();
        let site = match running.remove(&id) {
            Some((site, _)) => site,
            None => Site::start_hosted(&self.common, id)
                .inspect_err(|error| tracing::error!(tailnet = %id, %error, "cannot start a tailnet"))
                .ok()?,
        };
        running.insert(id, (site.clone(), Instant::now()));
        Some(site)
    }

    /// Returns the function with which an edge gets its part of a tailnet.
    pub fn opener<T, F>(self: &Arc<Self>, part: fn(Arc<Site>) -> F) -> Opener<T>
    where
        F: Future<Output = T> + Send + 'static,
        T: 'static,
    {
        let sites = self.clone();
        Arc::new(move |id| futures::future::OptionFuture::from(sites.open(id).map(part)).boxed())
    }

    /// Returns a tailnet's hub, unless the tailnet is not running.
    pub fn hub(&self, id: TailnetId) -> Option<Hub> {
        match id.is_default() {
            true => Some(self.default.hub.clone()),
            false => self.running().get(&id).map(|(site, _)| site.hub.clone()),
        }
    }

    /// Returns the hubs of all running tailnets, including the default one.
    pub fn hubs(&self) -> Vec<Hub> {
        self.running().values().map(|(site, _)| site.hub.clone()).chain([self.default.hub.clone()]).collect()
    }

    /// Runs until the future is dropped.
    pub async fn run(self: Arc<Self>) {
        let Common { sharing, tailnets, .. } = &self.common;
        let notify = |id| self.hub(id).into_iter().for_each(|hub| hub.set_guests(sharing.guests(id)));
        tokio::join!(self.supervise(), tailnets.record_usage(), sharing.clone().run(tailnets.clone(), notify));
    }

    pub async fn flush_usage(&self) {
        self.common.tailnets.flush_usage().await;
    }

    async fn supervise(&self) {
        let root = self.common.tailnets.root();
        let (mut changes, mut leadership) = (self.common.tailnets.changes(), root.leadership());
        let mut sweep = tokio::time::interval(IDLE / 4);
        sweep.set_missed_tick_behavior(MissedTickBehavior::Delay);
        leadership.mark_changed();
        metrics::describe_gauge!("quorumscale_tailnets_running", "Number of hosted tailnets in use on this replica.");
        loop {
            let due = tokio::select! {
                event = changes.recv() => match event {
                    Ok(HostedEvent::Changed { root, tailnets }) => {
                        let is_due = |id, changes| root.hosted(id).is_some_and(|state| needs_leader(state, changes));
                        tailnets.iter().filter(|(id, changes)| is_due(**id, changes)).map(|(id, _)| *id).collect()
                    }
                    Ok(HostedEvent::Replaced) | Err(RecvError::Lagged(_)) => {
                        changes = changes.resubscribe();
                        unfinished(&root.view())
                    }
                    Err(RecvError::Closed) => return,
                },
                Ok(()) = leadership.changed() => unfinished(&root.view()),
                _ = sweep.tick() => {
                    self.stop_idle();
                    continue;
                }
            };
            for id in due.into_iter().filter(|_| root.is_leader()) {
                self.open(id);
                tokio::task::yield_now().await;
            }
        }
    }

    fn stop_idle(&self) {
        let (view, is_leader) = (self.common.tailnets.root().view(), self.common.tailnets.root().is_leader());
        let mut running = self.running();
        running.retain(|id, (site, last_use)| {
            view.hosted(*id).is_some_and(|state| {
                // Some tasks clean up after their work has left the state, so that work counts as a use. So does
                // a failed write, which its task will retry.
                if site.control.cluster.take_failed_write() || is_leader && state.has_background_work() {
                    *last_use = Instant::now();
                }
                last_use.elapsed() < IDLE || site.is_busy()
            })
        });
        if view.has_hosted() {
            metrics::gauge!("quorumscale_tailnets_running").set(running.len() as f64);
        }
    }
}

/// Returns true if the leader's tasks have to look at a tailnet after a write.
fn needs_leader(state: &State, changes: &[Change]) -> bool {
    // A replica's restart reaches every tailnet. A request for approval has no `Change`, but can cause an alert.
    changes.iter().any(|change| !matches!(change, Change::ReplicasChanged(_)))
        || changes.is_empty() && state.webhooks().next().is_some()
        || state.has_background_work()
}

/// Returns the tailnets in which a previous leader may have left work.
fn unfinished(root: &State) -> Vec<TailnetId> {
    let busy = root.all_hosted().filter(|state| state.has_background_work() || state.connected_count() > 0);
    busy.map(|state| state.tailnet_id()).collect()
}
