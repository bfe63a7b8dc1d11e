//! Monitors the other replicas.
//!
//! Two tasks ask the other replicas for their status: [`Replica::follow_quorum`] asks the leader,
//! and [`Replica::poll_continuously`] asks all members. Both use [`ask()`], which also measures
//! the round-trip times. Small functions evaluate the answers, and the results are stored
//! here:
//!
//! | module | decides |
//! |---|---|
//! | [`quorum`] | whether this replica is connected to a quorum |
//! | [`reach`] | connections that work in one direction only: between follower and leader, or leader and most others |
//! | [`heartbeats`] | which members are alive, while this replica leads |
//! | [`place`] | why this replica is not part of its cluster, and whether its data belongs to that cluster |
//! | [`removal`] | whether this replica was removed |
//! | [`standby`] | when to open the connections that this replica needs if it becomes the leader |

mod ask;
mod heartbeats;
mod place;
mod quorum;
mod reach;
mod removal;
mod standby;

pub use ask::{NoAnswer, PeerAnswer, PeerAnswers, ask};
pub use quorum::{Quorum, TIMEOUT};
pub use removal::was_removed;

use crate::Problem;
use crate::raft::placement::Placement;
use crate::replica::Replica;
use standby::Standby;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How often all members are asked.
const ROUND: Duration = Duration::from_secs(1);

/// What this replica knows about the others.
#[derive(Default)]
pub struct PeerMonitor {
    pub quorum: Quorum,
    last: Mutex<Findings>,
}

/// The evaluation of the members' latest answers.
#[derive(Clone, Default)]
struct Findings {
    /// Without a quorum: why this replica serves no clients although its leader reaches it.
    cut_off: Option<Problem>,
    /// While this replica leads: since when most of the others cannot reach it.
    missed_since: Option<Instant>,
}

impl PeerMonitor {
    /// Returns whether most of the others have not reached this leader for so long that it has to
    /// hand leadership over.
    pub fn is_missed(&self) -> bool {
        self.findings().missed_since.is_some_and(|since| since.elapsed() >= TIMEOUT)
    }

    /// Returns why this replica serves no clients although its leader reaches it, if that is so.
    pub fn cut_off(&self) -> Option<Problem> {
        self.findings().cut_off.filter(|_| !self.quorum.is_there())
    }

    fn findings(&self) -> Findings {
        self.last.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Replica {
    /// Asks all members, to measure the round trips. Without a quorum, the answers show the reason. A leader learns
    /// whether the others reach it, and whether another replica should lead. A removed replica learns of its removal
    /// here, because the leader no longer sends it anything.
    pub async fn poll_continuously(self: Arc<Self>) {
        let (mut placement, mut standby) = (Placement::default(), Standby::default());
        while !self.peers.quorum.is_removed() {
            let next = tokio::time::Instant::now() + ROUND;
            let answers = self.ask_all().await;
            let found = self.evaluate(&answers).await;
            *self.peers.last.lock().unwrap_or_else(PoisonError::into_inner) = found;
            self.place_leader(&mut placement, &answers).await;
            standby.connect(&self, &answers).await;
            tokio::time::sleep_until(next).await;
        }
    }

    async fn evaluate(&self, answers: &PeerAnswers) -> Findings {
        let (leads, has_quorum) = (*self.leads.borrow(), self.peers.quorum.is_there());
        if answers.values().flatten().any(|answer| answer.caller_removed) {
            self.set_removed();
        }
        let before = self.peers.findings().missed_since;
        Findings {
            cut_off: if has_quorum { None } else { self.find_cut_off(answers).await },
            missed_since: (leads && self.is_missed_by(answers)).then(|| before.unwrap_or_else(Instant::now)),
        }
    }
}
