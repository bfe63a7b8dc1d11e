//! Determines whether this replica is connected to a quorum.

use super::backlog::Backlog;
use crate::peer_monitor::{Prober, set_removed};
use crate::raft::node::RaftNode;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use quorumscale_state::ReplicaId;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// How long a replica still counts as connected after its last contact with a quorum. This is longer than an election
/// or a leader restart. Between regions, four round trips are added.
pub const TIMEOUT: Duration = Duration::from_secs(5);

/// How often a follower polls its leader. The leader doesn't need to poll.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The delay before retrying a poll that got no response.
const POLL_RETRY: Duration = Duration::from_millis(100);
/// The minimum time that a request is retried, even if there was no quorum when it started.
const MIN_TIMEOUT: Duration = Duration::from_secs(1);

/// Tracks this replica's last contact with a quorum.
pub struct Quorum {
    contact: Mutex<Contact>,
    is_available: watch::Sender<bool>,
    /// Whether this replica was removed, in which case it never regains quorum.
    removed: AtomicBool,
    /// Whether this replica fails to keep up with the log, in which case contact is not enough to serve clients.
    behind: AtomicBool,
    /// Whether a test is simulating quorum loss.
    #[cfg(any(test, feature = "testing"))]
    pub simulate_loss: AtomicBool,
}

struct Contact {
    last_contact: Instant,
    timeout: Duration,
    /// Whether there has been any contact since the start.
    established: bool,
}

/// Starts without a quorum, but does not count it as lost yet.
impl Default for Quorum {
    fn default() -> Self {
        Self {
            contact: Mutex::new(Contact { last_contact: Instant::now(), timeout: TIMEOUT, established: false }),
            is_available: watch::Sender::new(false),
            removed: AtomicBool::new(false),
            behind: AtomicBool::new(false),
            #[cfg(any(test, feature = "testing"))]
            simulate_loss: AtomicBool::new(false),
        }
    }
}

impl Quorum {
    /// Returns a receiver that is `true` while there is a quorum and this replica keeps up with it.
    pub fn subscribe(&self) -> watch::Receiver<bool> {
        self.is_available.subscribe()
    }

    pub fn is_available(&self) -> bool {
        *self.is_available.borrow()
    }

    /// Returns true if this process has been connected to a quorum at any time.
    pub fn was_ever_available(&self) -> bool {
        self.contact().established
    }

    pub fn is_removed(&self) -> bool {
        self.removed.load(Ordering::Relaxed)
    }

    /// Marks this replica as removed, so that it never regains quorum. Returns false if it was already marked.
    pub fn remove(&self) -> bool {
        let is_new = !self.removed.swap(true, Ordering::Relaxed);
        self.set(false);
        is_new
    }

    /// Returns true if this replica is in contact with a quorum, but too far behind it to serve clients.
    pub fn is_behind(&self) -> bool {
        self.behind.load(Ordering::Relaxed) && !self.is_lost()
    }

    pub(super) fn set_behind(&self, is_behind: bool) {
        self.behind.store(is_behind, Ordering::Relaxed);
        if is_behind {
            self.set(false);
        }
    }

    /// Returns the time since the last contact with a quorum, or since the start.
    pub fn silence(&self) -> Duration {
        self.contact().last_contact.elapsed()
    }

    /// Returns true if there has been no contact with a quorum for [`TIMEOUT`].
    pub fn is_lost(&self) -> bool {
        #[cfg(any(test, feature = "testing"))]
        if self.simulate_loss.load(Ordering::Relaxed) {
            return true;
        }
        let contact = self.contact();
        contact.last_contact.elapsed() >= contact.timeout
    }

    /// Returns true if an unfinished request that started at `started_at` should be abandoned.
    pub fn should_give_up(&self, started_at: tokio::time::Instant) -> bool {
        #[cfg(any(test, feature = "testing"))]
        if self.simulate_loss.load(Ordering::Relaxed) {
            return true;
        }
        self.is_lost() && started_at.elapsed() >= MIN_TIMEOUT
    }

    /// Starts or stops simulating a loss of quorum.
    #[cfg(any(test, feature = "testing"))]
    pub fn set_simulated_loss(&self, simulate_loss: bool) {
        self.simulate_loss.store(simulate_loss, Ordering::Relaxed);
        self.set(!simulate_loss);
    }

    fn contact(&self) -> MutexGuard<'_, Contact> {
        self.contact.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn record_contact(&self, at: Instant, timeout: Duration) {
        let mut contact = self.contact();
        *contact = Contact { last_contact: contact.last_contact.max(at), timeout, established: true };
        let is_connected = contact.last_contact.elapsed() < timeout;
        drop(contact);
        #[cfg(any(test, feature = "testing"))]
        let is_connected = is_connected && !self.simulate_loss.load(Ordering::Relaxed);
        if is_connected && !self.is_removed() && !self.is_behind() {
            self.set(true);
        }
    }

    fn set(&self, quorum: bool) {
        let changed = self.is_available.send_if_modified(|before| std::mem::replace(before, quorum) != quorum);
        match (changed, quorum) {
            (true, true) => tracing::info!("connected to a quorum"),
            (true, false) if !self.is_behind() => {
                tracing::warn!(
                    "no quorum: no contact with a majority of the replicas for {:.0?}",
                    self.contact().timeout
                )
            }
            _ => {}
        }
    }
}

/// The task that asks the leader whether it has a quorum.
pub struct QuorumWatch {
    node: Arc<RaftNode>,
    quorum: Arc<Quorum>,
    prober: Arc<Prober>,
}

impl QuorumWatch {
    pub fn new(node: &Arc<RaftNode>, quorum: &Arc<Quorum>, prober: &Arc<Prober>) -> Self {
        Self { node: node.clone(), quorum: quorum.clone(), prober: prober.clone() }
    }

    /// Keeps [`Quorum`] up to date. After a start, this replica does not count as connected until
    /// all log entries that it had on disk are known to be committed, and are applied: after a
    /// power failure it could otherwise show an older state than before.
    pub async fn run(self) {
        tokio::select! {
            () = self.node.stopping().cancelled() => return,
            () = self.recovered() => {}
        }
        let mut changes = self.node.raft().server_metrics();
        let mut backlog = Backlog::default();
        loop {
            let last_contact = tokio::select! {
                () = self.node.stopping().cancelled() => return,
                last_contact = self.poll_leader(&mut backlog) => last_contact,
            };
            let lacks_disks = self.prober.progress.lacks_disks(&self.node.voters());
            backlog.publish(&self.quorum, self.prober.notes(), lacks_disks);
            last_contact
                .into_iter()
                .for_each(|at| self.quorum.record_contact(at, self.node.timing().allow(TIMEOUT, 4)));
            if self.quorum.is_lost() {
                self.quorum.set(false);
            }
            // Poll a new leader immediately.
            let leader = self.node.leader();
            let next_leader = async {
                while changes.changed().await.is_ok() {
                    if self.node.leader() != leader {
                        return;
                    }
                }
                // Raft has stopped, and this replica is about to exit.
                std::future::pending().await
            };
            tokio::select! {
                () = self.node.stopping().cancelled() => return,
                () = next_leader => {}
                () = self.node.metronome().tick(if last_contact.is_some() { POLL_INTERVAL } else { POLL_RETRY }) => {}
            }
        }
    }

    /// Waits until this replica has reapplied everything that it may have applied before restarting.
    async fn recovered(&self) {
        let mut metrics = self.node.raft().metrics();
        let at_start = metrics.borrow_watched().last_log_index;
        loop {
            let now = metrics.borrow_watched().clone();
            // Entries that were truncated since the start were not committed.
            let tail = at_start.min(now.last_log_index);
            let committed = now.cluster_committed.map(|id| id.index);
            let applied = now.last_applied.map(|id| id.index);
            if committed.is_some() && committed >= tail && applied >= tail {
                return;
            }
            if metrics.changed().await.is_err() {
                return std::future::pending().await;
            }
        }
    }

    /// Asks the leader when it last had contact with a quorum, and compares log positions with it.
    async fn poll_leader(&self, backlog: &mut Backlog) -> Option<Instant> {
        let metrics = self.node.metrics();
        if metrics.state == ServerState::Leader {
            backlog.lead(&self.node, &metrics);
            return self.node.last_quorum_contact(&metrics);
        }
        let leader = ReplicaId(metrics.current_leader?);
        let address = self.node.address(leader)?;
        let sent_at = Instant::now();
        let response = tokio::select! {
            response = self.prober.probe_member(leader, &address) => response.ok()?,
            () = self.node.replaced(leader) => return None,
        };
        if response.caller_removed {
            set_removed(&self.node, &self.quorum);
            return None;
        }
        // The leader must be in contact with both a quorum and this replica. The latter fails if this replica was
        // removed or the network works in only one direction.
        let age = response.quorum_age_ms?.max(response.caller_age_ms?);
        backlog.follow(&self.node, &response);
        sent_at.checked_sub(Duration::from_millis(age))
    }
}
