//! Returns cluster time to real time after most clocks were ahead. `state/apply/clock.rs` applies the correction.
//!
//! # Thresholds
//!
//! Expiries are only undone for a jump of at least 11 minutes that is corrected within a week. If the clocks are more
//! than 11 minutes behind cluster time without such a jump, they are probably wrong. Cluster time then stands still,
//! and the status reports `clock-off`. After an hour, cluster time follows the clocks, and everything that had expired
//! stays expired.

use super::clock_skew::PeerClocks;
use crate::WriteContext;
use crate::raft::node::RaftNode;
use crate::write::Writer;
use quorumscale_state::{CLOCK_PULSE, CLOCK_TOLERANCE, Command, State, Time};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long the clocks must be behind if an earlier fault explains it. This allows for new readings from all replicas.
const EXPLAINED_DELAY: Duration = Duration::from_secs(2);
/// How long the clocks must be behind otherwise. They are probably wrong then, and time synchronization may fix them.
const UNEXPLAINED_DELAY: Duration = Duration::from_secs(60 * 60);
/// 2026-01-01, which is before the first release. An earlier time comes from a clock that was never set.
const EARLIEST: Time = Time(1_767_225_600_000);

/// The leader's task that keeps cluster time in line with the replicas' clocks.
pub struct ClockKeeper {
    node: Arc<RaftNode>,
    clocks: Arc<PeerClocks>,
    writer: Arc<Writer>,

    behind_since: Option<Instant>,
    last_reading: (Instant, Time),
}

impl ClockKeeper {
    pub fn new(node: &Arc<RaftNode>, clocks: &Arc<PeerClocks>, writer: &Arc<Writer>) -> Self {
        Self {
            node: node.clone(),
            clocks: clocks.clone(),
            writer: writer.clone(),

            behind_since: None,
            last_reading: (Instant::now(), clocks.now()),
        }
    }

    pub async fn run(mut self) {
        loop {
            self.node.metronome().tick(CHECK_INTERVAL).await;
            if let Some(command) = self.due()
                && let Err(error) = self.writer.write(WriteContext::default(), command).await
            {
                tracing::debug!(%error, "cannot update cluster time yet");
            }
        }
    }

    fn due(&mut self) -> Option<Command> {
        let behind_since = self.behind_since.take().unwrap_or_else(Instant::now);
        if !self.node.is_leader() {
            return None;
        }
        let view = self.node.feed().view();
        let now = self.clocks.agreed(&self.node.voters())?;
        let (at, before) = std::mem::replace(&mut self.last_reading, (Instant::now(), now));
        if now.since(before) > at.elapsed() + CLOCK_PULSE {
            tracing::warn!(
                "the replicas' clocks jumped ahead from {before} to {now}: if they are wrong, correct them, because keys expire early"
            );
        }
        let lead = view.clock().since(now);
        if lead <= CLOCK_TOLERANCE {
            return (now.since(view.clock()) >= CLOCK_PULSE).then_some(Command::Tick);
        }
        self.behind_since = Some(behind_since);
        let is_due = match view.explains_clock_lead(now) {
            true => behind_since.elapsed() >= EXPLAINED_DELAY,
            false => behind_since.elapsed() >= UNEXPLAINED_DELAY && now >= EARLIEST,
        };
        is_due.then(|| {
            tracing::warn!("cluster time is {} s ahead of the replicas' clocks: moving it back", lead.as_secs());
            Command::CorrectClock { observer: self.node.id() }
        })
    }
}

/// Describes the problem if cluster time is ahead of this replica's clock.
pub fn problem(view: &State, own: Time) -> Option<String> {
    let lead = Some(view.clock().since(own)).filter(|lead| *lead > CLOCK_TOLERANCE)?;
    let when = if view.explains_clock_lead(own) { "within seconds" } else { "after an hour" };
    Some(format!(
        "its clock is {} s behind cluster time, which is stopped at {}: correct the clock if it is wrong. If most \
         replicas' clocks agree with it, cluster time is moved back {when}",
        lead.as_secs(),
        view.clock()
    ))
}
