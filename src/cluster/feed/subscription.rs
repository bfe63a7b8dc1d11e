//! Delivers applied changes to subscribers.

use quorumscale_state::Batch;
use std::sync::Arc;
use tokio::sync::broadcast::{self, error::RecvError, error::TryRecvError};

/// How many batches a slow subscriber may be behind before it has to reread the view. A batch has few changes and
/// shares the structure of its view, so this takes a few megabytes at most.
const BATCHES_KEPT: usize = 1024;

/// A subscription to the changes that this replica applies: see [`Cluster::changes`](crate::Cluster::changes).
pub struct Subscription(broadcast::Receiver<FeedEvent>);

/// An event in a [`Subscription`].
#[derive(Clone, Debug)]
pub enum FeedEvent {
    /// The next changes and the resulting view.
    Batch(Arc<Batch>),
    /// Changes were skipped, because the subscriber fell behind or a snapshot replaced the state. The subscriber must
    /// reread [`Cluster::view`](crate::Cluster::view), which may already contain the batches that follow.
    Resync,
}

impl Subscription {
    /// Waits for the next event, or returns `None` when the replica is gone. This is cancel safe.
    pub async fn recv(&mut self) -> Option<FeedEvent> {
        match self.0.recv().await {
            Ok(event) => Some(event),
            Err(RecvError::Lagged(_)) => Some(self.skip_backlog()),
            Err(RecvError::Closed) => None,
        }
    }

    /// Returns the next event if one is waiting.
    pub fn try_recv(&mut self) -> Option<FeedEvent> {
        match self.0.try_recv() {
            Ok(event) => Some(event),
            Err(TryRecvError::Lagged(_)) => Some(self.skip_backlog()),
            Err(TryRecvError::Empty | TryRecvError::Closed) => None,
        }
    }

    /// Drops the waiting events, which the view already contains. A receiver that resumed at the oldest one would lag
    /// again with the next write, and so resync for as long as writes continue.
    fn skip_backlog(&mut self) -> FeedEvent {
        self.0 = self.0.resubscribe();
        FeedEvent::Resync
    }
}

impl From<broadcast::Receiver<FeedEvent>> for Subscription {
    fn from(receiver: broadcast::Receiver<FeedEvent>) -> Self {
        Self(receiver)
    }
}

/// The sending side of all subscriptions. A send only fails if there are no subscribers, so errors are ignored.
pub(crate) struct Subscribers {
    events: broadcast::Sender<FeedEvent>,
}

impl Subscribers {
    pub fn new() -> Self {
        Self::keeping(BATCHES_KEPT)
    }

    pub fn keeping(batches: usize) -> Self {
        Self { events: broadcast::Sender::new(batches) }
    }

    pub fn subscribe(&self) -> Subscription {
        self.events.subscribe().into()
    }

    pub fn send_batch(&self, batch: Arc<Batch>) {
        let _ = self.events.send(FeedEvent::Batch(batch));
    }

    /// Announces that a snapshot has replaced the state.
    pub fn send_resync(&self) {
        let _ = self.events.send(FeedEvent::Resync);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(index: u64) -> Arc<Batch> {
        Arc::new(Batch { index, view: Arc::default(), changes: Vec::new() })
    }

    #[test]
    fn slow_subscriber_gets_a_single_resync() {
        let subscribers = Subscribers::new();
        let mut subscription = subscribers.subscribe();
        (0..=BATCHES_KEPT as u64).for_each(|index| subscribers.send_batch(batch(index)));
        assert!(matches!(subscription.try_recv(), Some(FeedEvent::Resync)));
        // These arrive while the subscriber rereads the view.
        (2000..2010).for_each(|index| subscribers.send_batch(batch(index)));
        assert!(matches!(subscription.try_recv(), Some(FeedEvent::Batch(batch)) if batch.index == 2000));
    }
}
