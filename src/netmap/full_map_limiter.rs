//! Limits how many clients are sent their full map at a time.

use super::client_activity::{ClientActivity, RequestedPing};
use super::reconnect_storm::StormDetector;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::{Instant, sleep_until, timeout};

/// Full maps in flight at a time: the clients that came first have theirs early, instead of all of them late. All maps
/// together may have gigabytes, which a machine that runs many of the clients cannot take at once.
const IN_FLIGHT: usize = 16;

/// How long a client waits at most for the end of a storm, for each node that there is, and in all. The more nodes
/// there are, the longer a full map takes, and the longer it takes to tell all others of a client.
const DELAY_PER_NODE: Duration = Duration::from_millis(1);
const MAX_DELAY: Duration = Duration::from_secs(10);

/// How long a client may take until its connection asks for the map. One whose HTTP/2 window is closed never does.
const START_TIMEOUT: Duration = Duration::from_secs(1);
/// A map is in flight until its client has read it, but no longer than it takes at this speed, in bytes a second: a
/// slow client delays only itself.
const MIN_SPEED: u64 = 1_000_000;
/// A map of so many bytes is followed by a ping, whose answer shows that the client has read it. Window updates would not:
/// some clients send none for the end of a map.
const ACKNOWLEDGED: u64 = 16 * 1024;

/// Shared by all streams of a replica.
///
/// A full map that is made while thousands of clients connect is outdated at once, and has to be followed by a message
/// for each few of them. So in a reconnect storm a client has its session at once, and its map when the others have
/// connected, too. Until then it uses the map that it had before, and gets keep-alives.
#[derive(Debug)]
pub(super) struct FullMapLimiter {
    storm: Arc<StormDetector>,
    /// Held by the client at the head of the queue.
    head: Semaphore,
    in_flight: Arc<Semaphore>,
}

/// Allows to make and send one full map.
#[derive(Debug)]
pub(super) struct FullMapPermit(oneshot::Sender<StartedTransfer>);

/// A full map that is being sent. Dropping it frees the permit.
#[derive(Debug)]
pub(super) struct MapTransfer {
    bytes: u64,
    activity: ClientActivity,
    taken: oneshot::Sender<RequestedPing>,
}

#[derive(Debug)]
struct StartedTransfer {
    bytes: u64,
    /// Ends with the [`MapTransfer`].
    taken: oneshot::Receiver<RequestedPing>,
}

impl FullMapLimiter {
    /// No map is in flight.
    pub fn new(storm: Arc<StormDetector>) -> Self {
        Self { storm, head: Semaphore::new(1), in_flight: Arc::new(Semaphore::new(IN_FLIGHT)) }
    }

    /// A permit, if there is one without waiting.
    pub fn try_acquire(&self) -> Option<FullMapPermit> {
        let _head = self.head.try_acquire().ok()?;
        if self.storm.connecting_until().is_some() {
            return None;
        }
        self.in_flight.clone().try_acquire_owned().ok().map(FullMapPermit::new)
    }

    /// Waits for a permit, in the order in which this was called, for a client that connected at `connected`, in a
    /// tailnet with so many nodes.
    pub async fn acquire(&self, connected: Instant, nodes: usize) -> FullMapPermit {
        const NEVER_CLOSED: &str = "the semaphore is never closed";
        let _waiting = self.storm.wait();
        let _head = self.head.acquire().await.expect(NEVER_CLOSED);
        let latest = connected + max_delay(nodes);
        while let Some(end) = self.storm.connecting_until().filter(|_| Instant::now() < latest) {
            sleep_until(end.min(latest)).await;
        }
        FullMapPermit::new(self.in_flight.clone().acquire_owned().await.expect(NEVER_CLOSED))
    }
}

fn max_delay(nodes: usize) -> Duration {
    DELAY_PER_NODE.saturating_mul(u32::try_from(nodes).unwrap_or(u32::MAX)).min(MAX_DELAY)
}

impl FullMapPermit {
    fn new(permit: OwnedSemaphorePermit) -> Self {
        let (start, started) = oneshot::channel::<StartedTransfer>();
        tokio::spawn(async move {
            // An error: the stream has ended.
            if let Ok(Ok(transfer)) = timeout(START_TIMEOUT, started).await {
                transfer.wait().await;
            }
            drop(permit);
        });
        Self(start)
    }

    /// The map is made, and has so many bytes. The next client gets the permit when this one has read it.
    pub fn start(self, bytes: u64, activity: ClientActivity) -> MapTransfer {
        let (transfer, taken) = oneshot::channel();
        // An error: the client was too late, and another one has the permit. Its map is made all the same.
        let _ = self.0.send(StartedTransfer { bytes, taken });
        MapTransfer { bytes, activity, taken: transfer }
    }
}

impl MapTransfer {
    /// The client's connection has taken all of the map.
    pub fn finish(self) {
        if self.bytes >= ACKNOWLEDGED {
            // An error: the client was too slow, and another one has the permit.
            let _ = self.taken.send(self.activity.request_ping());
        }
    }
}

impl StartedTransfer {
    /// Waits until the client has read the map, or is too slow.
    async fn wait(self) {
        let read = async {
            // An error: the map is small, or its stream has ended.
            if let Ok(ping) = self.taken.await {
                ping.answered().await;
            }
        };
        // It does not matter which of the two it was.
        let _ = timeout(Duration::from_micros(self.bytes * 1_000_000 / MIN_SPEED), read).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Mutex;

    fn limiter() -> FullMapLimiter {
        FullMapLimiter::new(Arc::default())
    }

    /// All permits that there are.
    fn all(limiter: &FullMapLimiter) -> Vec<FullMapPermit> {
        let permits: Vec<_> = std::iter::from_fn(|| limiter.try_acquire()).collect();
        assert_eq!(permits.len(), IN_FLIGHT);
        permits
    }

    #[tokio::test]
    async fn storm_delay_is_bounded() {
        let limiter = limiter();
        limiter.storm.simulate(Duration::from_secs(3600));
        assert!(limiter.try_acquire().is_none());
        let begun = Instant::now();
        limiter.acquire(begun, 50).await;
        assert!(begun.elapsed() >= max_delay(50));
        // Another one has waited as long already.
        limiter.acquire(begun, 50).await;
        assert_eq!(max_delay(1_000_000), MAX_DELAY);
    }

    #[tokio::test]
    async fn permits_are_fifo_despite_stalled_clients() {
        let limiter = limiter();
        let permits = all(&limiter);
        let _unread: Vec<_> =
            permits.into_iter().map(|permit| permit.start(ACKNOWLEDGED, ClientActivity::default())).collect();
        let order = Mutex::new(Vec::new());
        let waits = (0..2 * IN_FLIGHT).map(|n| {
            let (limiter, order) = (&limiter, &order);
            async move {
                let permit = limiter.acquire(Instant::now(), 10_000).await;
                order.lock().unwrap().push(n);
                drop(permit);
            }
        });
        futures::future::join_all(waits).await;
        assert!(order.into_inner().unwrap().into_iter().eq(0..2 * IN_FLIGHT));
    }

    #[tokio::test]
    async fn ping_response_releases_permit() {
        let (limiter, activity) = (limiter(), ClientActivity::default());
        let mut permits = all(&limiter);
        let transfer = permits.remove(0).start(3600 * MIN_SPEED, activity.clone());
        let _others: Vec<_> = permits.into_iter().map(|p| p.start(3600 * MIN_SPEED, Default::default())).collect();
        activity.record();
        assert!(!activity.take_ping_request());
        transfer.finish();
        assert!(activity.take_ping_request() && !activity.take_ping_request());
        let next = |wait| timeout(wait, limiter.acquire(Instant::now(), 10));
        assert!(next(Duration::from_millis(50)).await.is_err(), "what came before the ping does not count");
        activity.record();
        assert!(next(Duration::from_secs(60)).await.is_ok());
    }

    /// A client whose HTTP/2 window is closed from the beginning is never asked for its map.
    #[tokio::test]
    async fn unstarted_transfers_release_permits() {
        let limiter = limiter();
        let permits = all(&limiter);
        let begun = Instant::now();
        let next = limiter.acquire(begun, 10).await;
        assert!(begun.elapsed() >= START_TIMEOUT / 2);
        // The late ones have their maps sent all the same.
        permits.into_iter().for_each(|late| drop(late.start(1, ClientActivity::default())));
        drop(next);
    }
}
