//! Limits the number of full maps being sent concurrently.

use super::client_activity::{ClientActivity, RequestedPing};
use super::handover::{ARRIVAL_TIMEOUT, Arrival};
use super::lock;
use super::reconnect_storm::StormDetector;
use super::round_gate::RoundGate;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::{Instant, sleep_until, timeout};

/// The maximum number of full maps in flight. With a limit, early clients get their maps early instead of all clients
/// getting them late. The maps can also total gigabytes, which a host running many clients can't absorb at once.
const IN_FLIGHT: usize = 16;
/// The further maps in flight for clients that skip the queue, and for how long after a failover they may do that.
const EXPRESS: usize = 4;
const FAILOVER: Duration = Duration::from_secs(60);

/// The longest a client waits for a storm to end, per node in the tailnet and overall. The delay scales because larger
/// tailnets take longer both to render a full map and to announce a client to its peers.
const DELAY_PER_NODE: Duration = Duration::from_millis(1);
const MAX_DELAY: Duration = Duration::from_secs(10);

/// The timeout for a client's connection to start polling for the map. It never does if its HTTP/2 window is closed.
const START_TIMEOUT: Duration = Duration::from_secs(1);
/// A map counts as in flight until the client has read it, but no longer than it would take at this rate in bytes per
/// second. This keeps a slow client from delaying others.
const MIN_SPEED: u64 = 1_000_000;
/// Maps of this size or larger are followed by a ping, whose response proves that the client has read the map. Window
/// updates can't prove that, because some clients send none for the end of a map.
const MIN_PINGED_SIZE: u64 = 16 * 1024;

/// Schedules the full maps of all streams on a replica.
///
/// A full map rendered while thousands of clients are connecting is stale immediately, and has to be followed by an
/// update for every few clients. During a reconnect storm, a client therefore gets its session right away but its map
/// only after the others have connected. In the meantime, it keeps using its previous map and receives keep-alives.
#[derive(Debug)]
pub(super) struct FullMapLimiter {
    pub storm: Arc<StormDetector>,
    gate: RoundGate,
    /// Held by the client at the head of the queue.
    head: Semaphore,
    in_flight: Arc<Semaphore>,
    express: Arc<Semaphore>,
    /// Counts only fresh clients, which must all queue if they are a storm themselves.
    fresh: StormDetector,
    last_moved: Mutex<Option<Instant>>,
}

/// Permission to render and send one full map.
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
    /// Resolves when the [`MapTransfer`] finishes or is dropped.
    taken: oneshot::Receiver<RequestedPing>,
}

impl FullMapLimiter {
    pub fn new(storm: Arc<StormDetector>, gate: RoundGate) -> Self {
        Self {
            storm,
            gate,
            head: Semaphore::new(1),
            in_flight: Arc::new(Semaphore::new(IN_FLIGHT)),
            express: Arc::new(Semaphore::new(EXPRESS)),
            fresh: StormDetector::default(),
            last_moved: Mutex::default(),
        }
    }

    /// Counts a client before its session opens. Returns a permit if it may skip the queue.
    pub async fn admit(&self, arrival: Arrival) -> Option<FullMapPermit> {
        match arrival {
            // Its peers see no change, so it starts no storm. Delaying its session slows its replica's handover down.
            Arrival::HandedOver => _ = Box::pin(timeout(ARRIVAL_TIMEOUT / 2, self.head.acquire())).await,
            Arrival::Displaced | Arrival::Fresh => self.storm.connected(),
        }
        if arrival != Arrival::Fresh {
            *lock(&self.last_moved) = Some(Instant::now());
            return None;
        }
        self.fresh.connected();
        lock(&self.last_moved).filter(|time| time.elapsed() < FAILOVER && self.fresh.connecting_until().is_none())?;
        self.express.clone().try_acquire_owned().ok().map(FullMapPermit::new)
    }

    /// Returns a permit if one is available immediately.
    pub fn try_acquire(&self) -> Option<FullMapPermit> {
        let _head = self.head.try_acquire().ok()?;
        if self.storm.connecting_until().is_some() {
            return None;
        }
        self.in_flight.clone().try_acquire_owned().ok().map(FullMapPermit::new)
    }

    /// Waits for a permit, in FIFO order. `connected` is when the client connected, and `nodes` is the size of the
    /// tailnet.
    pub async fn acquire(&self, connected: Instant, nodes: usize) -> FullMapPermit {
        const NEVER_CLOSED: &str = "the semaphore is never closed";
        let _waiting = self.storm.wait();
        let _head = self.head.acquire().await.expect(NEVER_CLOSED);
        let latest = connected + max_delay(nodes);
        while let Some(end) = self.storm.connecting_until().filter(|_| Instant::now() < latest) {
            sleep_until(end.min(latest)).await;
        }
        let permit = self.in_flight.clone().acquire_owned().await.expect(NEVER_CLOSED);
        self.gate.pass().await;
        FullMapPermit::new(permit)
    }
}

fn max_delay(nodes: usize) -> Duration {
    DELAY_PER_NODE.saturating_mul(u32::try_from(nodes).unwrap_or(u32::MAX)).min(MAX_DELAY)
}

impl FullMapPermit {
    fn new(permit: OwnedSemaphorePermit) -> Self {
        let (start, started) = oneshot::channel::<StartedTransfer>();
        tokio::spawn(async move {
            // An error means that the stream has ended.
            if let Ok(Ok(transfer)) = timeout(START_TIMEOUT, started).await {
                transfer.wait().await;
            }
            drop(permit);
        });
        Self(start)
    }

    /// Starts the transfer of a rendered map of size `bytes`. The permit passes to the next client once this one has
    /// read the map.
    pub fn start(self, bytes: u64, activity: ClientActivity) -> MapTransfer {
        let (transfer, taken) = oneshot::channel();
        // An error means that the permit timed out and went to another client. The map is sent anyway.
        let _ = self.0.send(StartedTransfer { bytes, taken });
        MapTransfer { bytes, activity, taken: transfer }
    }
}

impl MapTransfer {
    /// Records that the connection has consumed the whole map.
    pub fn finish(self) {
        if self.bytes >= MIN_PINGED_SIZE {
            // An error means that the client was too slow and the permit went to another client.
            let _ = self.taken.send(self.activity.request_ping());
        }
    }
}

impl StartedTransfer {
    /// Waits until the client has read the map or has run out of time.
    async fn wait(self) {
        let read = async {
            // An error means that the map is small or its stream has ended.
            if let Ok(ping) = self.taken.await {
                ping.answered().await;
            }
        };
        // The permit is released either way.
        let _ = timeout(Duration::from_micros(self.bytes * 1_000_000 / MIN_SPEED), read).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Mutex;

    fn limiter() -> FullMapLimiter {
        FullMapLimiter::new(Arc::default(), RoundGate::default())
    }

    /// Acquires every permit.
    fn all(limiter: &FullMapLimiter) -> Vec<FullMapPermit> {
        let permits: Vec<_> = std::iter::from_fn(|| limiter.try_acquire()).collect();
        assert_eq!(permits.len(), IN_FLIGHT);
        permits
    }

    #[tokio::test(start_paused = true)]
    async fn storm_delay_is_bounded() {
        let limiter = limiter();
        limiter.storm.simulate(Duration::from_secs(3600));
        assert!(limiter.try_acquire().is_none());
        let started = Instant::now();
        limiter.acquire(started, 50).await;
        assert!(started.elapsed() >= max_delay(50));
        // Another client that has already waited this long doesn't wait again.
        limiter.acquire(started, 50).await;
        assert_eq!(max_delay(1_000_000), MAX_DELAY);
    }

    #[tokio::test(start_paused = true)]
    async fn permits_are_fifo_despite_stalled_clients() {
        let limiter = limiter();
        let permits = all(&limiter);
        let _unread: Vec<_> =
            permits.into_iter().map(|permit| permit.start(MIN_PINGED_SIZE, ClientActivity::default())).collect();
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
    async fn queued_maps_wait_for_a_round() {
        let limiter = limiter();
        limiter.gate.set_closed(true);
        let mut permit = std::pin::pin!(limiter.acquire(Instant::now(), 10));
        assert!(futures::poll!(&mut permit).is_pending());
        limiter.gate.set_closed(false);
        assert!(futures::poll!(permit).is_ready());
    }

    #[tokio::test(start_paused = true)]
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
        assert!(next(Duration::from_millis(50)).await.is_err(), "activity before the ping must not release the permit");
        activity.record();
        assert!(next(Duration::from_secs(60)).await.is_ok());
    }

    /// If a client's HTTP/2 window is closed from the start, its connection never polls for the map.
    #[tokio::test(start_paused = true)]
    async fn unstarted_transfers_release_permits() {
        let limiter = limiter();
        let permits = all(&limiter);
        let started = Instant::now();
        let next = limiter.acquire(started, 10).await;
        assert!(started.elapsed() >= START_TIMEOUT / 2);
        // Late clients still get their maps.
        permits.into_iter().for_each(|late| drop(late.start(1, ClientActivity::default())));
        drop(next);
    }
}
