//! Limits how often clients are moved, because each move costs a full map.

use quorumscale_state::NodeId;
use quorumscale_util::backoff::Backoff;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

const PER_ROUND: usize = 50;
/// A client that comes straight back cannot reach its destination, so the delay doubles with each attempt.
const FIRST_RETRY: Duration = Duration::from_secs(5);
/// A client that has not needed a move for this long has arrived.
const SETTLED: Duration = Duration::from_secs(30);

#[derive(Default)]
pub struct Moves {
    clients: HashMap<NodeId, Attempts>,
    in_round: usize,
}

struct Attempts {
    count: u32,
    next: Instant,
    last_needed: Instant,
}

impl Moves {
    pub fn start_round(&mut self) {
        self.clients.retain(|_, attempts| attempts.last_needed.elapsed() < SETTLED);
        self.in_round = 0;
    }

    /// Calls `start` if the limits allow a move now. It returns whether the client was told to move.
    pub fn attempt(&mut self, node: NodeId, start: impl FnOnce() -> bool) {
        let now = Instant::now();
        let attempts = self.clients.entry(node).or_insert(Attempts { count: 0, next: now, last_needed: now });
        attempts.last_needed = now;
        if attempts.next <= now && self.in_round < PER_ROUND {
            self.in_round += usize::from(start());
            attempts.next = now + Backoff::new(FIRST_RETRY, Duration::MAX).after(attempts.count).delay();
            attempts.count += 1;
        }
    }

    /// Returns true if the client is here again after repeated attempts.
    pub fn has_failed(&self, node: NodeId) -> bool {
        self.clients.get(&node).is_some_and(|attempts| attempts.count >= 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn client_that_returns_is_moved_less_and_less() {
        let (mut moves, mut moved_at) = (Moves::default(), Vec::new());
        for second in 0..300 {
            moves.start_round();
            moves.attempt(NodeId(1), || {
                moved_at.push(second);
                true
            });
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert_eq!(moved_at, [0, 5, 15, 35, 75, 155]);
        assert!(moves.has_failed(NodeId(1)));
    }
}
