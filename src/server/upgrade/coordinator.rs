//! Advances the active upgrade while this replica is the leader.

use super::ROUND;
use quorumscale_admin::upgrade::calls::observe;
use quorumscale_cluster::{Cluster, ClusterStatus};
use quorumscale_state::upgrade::{self, Phase, Step, Timers, Upgrade, UpgradeEdit, decide};
use quorumscale_state::{Command, Origin};
use std::time::Duration;
use tokio::time::Instant;

/// A longer gap between two observations means that this process was suspended, which says nothing about the others.
const LONGEST_ROUND: Duration = Duration::from_secs(10);
/// A request can fail because a scheduled backup is running.
const BACKUP_ATTEMPTS: u32 = 3;

pub(super) async fn run(cluster: Cluster) {
    let mut progress: Option<Progress> = None;
    loop {
        cluster.metronome().tick(ROUND).await;
        let (view, has_quorum) = (cluster.view(), *cluster.quorum().borrow());
        let Some(upgrade) = upgrade::active(&view).filter(|_| cluster.is_leader() && has_quorum) else {
            progress = None;
            continue;
        };
        progress.take_if(|progress| progress.revision != upgrade.revision);
        let current = progress.get_or_insert_with(|| Progress::new(upgrade.revision, view.index()));
        let Some(step) = current.next_step(&cluster, upgrade).await else { continue };
        tracing::info!(version = %upgrade.plan.version, ?step, "advancing the upgrade");
        let command = Command::Upgrade(UpgradeEdit::Advance { revision: upgrade.revision, step });
        if let Err(error) = cluster.submit(Origin::new("the leader", "the cluster").into(), command).await {
            tracing::warn!(%error, "failed to advance the upgrade, will retry");
        }
    }
}

/// This leader's observations since the last step.
struct Progress {
    revision: u64,
    /// The log index at which they began.
    index: u64,
    timers: Timers,
    observed_at: Instant,
    is_backup_running: bool,
    failed_backups: u32,
}

impl Progress {
    fn new(revision: u64, index: u64) -> Self {
        let (timers, observed_at) = (Timers::default(), Instant::now());
        Self { revision, index, timers, observed_at, is_backup_running: false, failed_backups: 0 }
    }

    async fn next_step(&mut self, cluster: &Cluster, upgrade: &Upgrade) -> Option<Step> {
        let (status, members) = observe(cluster).await;
        let previous = std::mem::replace(&mut self.observed_at, Instant::now());
        self.timers.advance(previous.elapsed().min(LONGEST_ROUND), &members);
        let step = decide(upgrade, &members, self.timers);
        if step.is_none() && upgrade.phase == Phase::BackingUp && upgrade.backup.is_none() {
            return self.back_up(cluster, status).await;
        }
        step
    }

    async fn back_up(&mut self, cluster: &Cluster, status: ClusterStatus) -> Option<Step> {
        if let Some(saved) = status.backup.and_then(|backup| backup.last).filter(|last| last.index >= self.index) {
            return Some(Step::RecordBackup(format!("{} on replica {}", saved.path, saved.replica)));
        }
        if self.is_backup_running {
            return None;
        }
        let Err(error) = cluster.back_up_now().await else {
            self.is_backup_running = true;
            return None;
        };
        self.failed_backups += 1;
        (self.failed_backups >= BACKUP_ATTEMPTS).then(|| Step::Fail(format!("no backup was saved: {error}")))
    }
}
