//! Tracks leader changes, and exits if Raft fails.

use crate::fatal::die;
use crate::meters::METERS;
use crate::peer_monitor::Quorum;
use crate::raft::election_history::ElectionHistory;
use crate::raft::node::RaftNode;
use crate::raft::types::TypeConfig;
use openraft::async_runtime::watch::WatchReceiver;
use std::sync::Arc;
use std::time::Duration;

/// The task that watches Raft's metrics.
pub struct RaftWatch {
    node: Arc<RaftNode>,
    quorum: Arc<Quorum>,
    history: Arc<ElectionHistory>,
}

impl RaftWatch {
    pub fn new(node: &Arc<RaftNode>, quorum: &Arc<Quorum>, history: &Arc<ElectionHistory>) -> Self {
        Self { node: node.clone(), quorum: quorum.clone(), history: history.clone() }
    }

    /// Publishes and logs leader changes, and exits the process if Raft fails.
    pub async fn run(self) {
        let mut metrics = self.node.raft().server_metrics();
        let fatal = self.node.raft().metrics();
        let mut last = None;
        loop {
            let term_and_leader = term_and_leader(&metrics.borrow_watched());
            if let Some((term, leader)) = term_and_leader.filter(|_| term_and_leader != last) {
                // A restarted replica first reports the leader that it remembers, which may be several terms old.
                if last.is_some() && self.quorum.was_ever_available() {
                    self.history.record_leader(term);
                }
                last = term_and_leader;
                METERS.leader_changes.increment(1);
                tracing::info!("replica {leader} is the leader (term {term})");
            }
            self.node.publish_server_state();
            let failure = fatal.borrow_watched().running_state.clone().err();
            if self.node.stopping().is_cancelled() {
                return;
            }
            if let Some(failure) = failure {
                die(
                    "Raft stopped",
                    failure,
                    &format!("see the log above; the data is in {}", self.node.options().data_dir.display()),
                );
            }
            tokio::select! {
                () = self.node.stopping().cancelled() => return,
                changed = metrics.changed() => if changed.is_err() { self.core_ended().await; return },
                () = self.node.metronome().tick(Duration::from_secs(1)) => {}
            }
        }
    }

    /// Exits the process if Raft closed its channels outside of a shutdown.
    async fn core_ended(&self) {
        // A shutdown cancels `stopping` around the same time.
        tokio::time::sleep(Duration::from_millis(100)).await;
        if !self.node.stopping().is_cancelled() {
            let remedy = format!("see the log above; the data is in {}", self.node.options().data_dir.display());
            die("Raft stopped", "its main task exited", &remedy);
        }
    }
}

/// Returns the term and the leader. The term distinguishes two elections won by the same replica.
fn term_and_leader(metrics: &openraft::metrics::RaftServerMetrics<TypeConfig>) -> Option<(u64, u64)> {
    metrics.current_leader.map(|leader| (metrics.vote.leader_id().term, leader))
}
