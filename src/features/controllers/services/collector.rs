//! Requests the list of services from each node whose `Hostinfo.ServicesHash` has changed, and stores it.
//!
//! Each replica does this for the nodes that are connected to it. Clients never resend the list on their own, so a
//! request is repeated until the stored hash matches, or until the node has no session on this replica.

use futures::future::BoxFuture;
use quorumscale_cluster::{Cluster, FeedEvent, WriteError};
use quorumscale_netmap::{C2nError, Hub, VipService, VipServices};
use quorumscale_state::{
    AdvertisedService, Advertisement, Change, Command, MAX_ADVERTISED_PORTS, MAX_ADVERTISED_SERVICES, NodeId,
    ServiceEdit, ServiceName, State,
};
use quorumscale_util::backoff::Backoff;
use quorumscale_util::supervisor::supervised;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

/// How long a node has to respond. During a reconnect storm, the request waits behind the node's first map.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// How many requests a node can trigger without any delay. Each one may cause a write and move clients.
const BURST: u32 = 30;
/// The time between a node's requests once it has used up its burst.
const SUSTAINED_INTERVAL: Duration = Duration::from_secs(1);
/// The delay before the first retry, which doubles with each further one.
const FIRST_RETRY: Duration = Duration::from_millis(250);
/// The longest delay between retries for a node that keeps failing.
const MAX_RETRY: Duration = Duration::from_secs(60);
/// The longest delay between retries while the cluster cannot accept the write.
const MAX_CLUSTER_RETRY: Duration = Duration::from_secs(2);

/// Sends `GET /vip-services` to a node.
pub type Requester = Arc<dyn Fn(NodeId) -> BoxFuture<'static, Result<VipServices, C2nError>> + Send + Sync>;

/// Returns a requester that uses the nodes' map streams.
pub fn through(hub: Hub) -> Requester {
    Arc::new(move |node| {
        let hub = hub.clone();
        Box::pin(async move { hub.vip_services(node, REQUEST_TIMEOUT).await })
    })
}

/// Keeps the advertisements of this replica's nodes up to date.
pub async fn run(cluster: Cluster, requester: Requester) {
    let mut batches = cluster.changes();
    let collector = Collector { cluster, requester };
    let mut tasks = JoinSet::new();
    let mut running: HashMap<NodeId, Arc<Notify>> = HashMap::new();
    let mut candidates = collector.connected_nodes();
    loop {
        for node in candidates.into_iter().filter(|node| collector.outdated_hash(*node).is_some()) {
            let start = || {
                let (collector, changed) = (collector.clone(), Arc::new(Notify::new()));
                let notifications = changed.clone();
                tasks.spawn(async move {
                    supervised(collector.follow(node, &notifications)).await;
                    node
                });
                changed
            };
            running.entry(node).and_modify(|changed| changed.notify_one()).or_insert_with(start);
        }
        candidates = tokio::select! {
            event = batches.recv() => match event {
                Some(FeedEvent::Batch(batch)) => batch.changes.iter().filter_map(outdated_node).collect(),
                Some(FeedEvent::Resync) => collector.connected_nodes(),
                None => return,
            },
            // Check the node again, because a task misses a notification that arrives as it exits.
            Some(Ok(node)) = tasks.join_next() => {
                running.remove(&node);
                vec![node]
            }
        };
    }
}

fn outdated_node(change: &Change) -> Option<NodeId> {
    match change {
        Change::ServicesHashChanged(node) => Some(*node),
        _ => None,
    }
}

#[derive(Clone)]
struct Collector {
    cluster: Cluster,
    requester: Requester,
}

/// The reason that an advertisement was not stored.
#[derive(Debug, thiserror::Error)]
enum CollectError {
    #[error(transparent)]
    Request(#[from] C2nError),
    #[error(transparent)]
    Write(#[from] WriteError),
}

impl Collector {
    fn connected_nodes(&self) -> Vec<NodeId> {
        let view = self.cluster.view();
        view.sessions().filter(|session| session.replica == self.cluster.id()).map(|session| session.node).collect()
    }

    /// Returns the hash in a node's `Hostinfo`, if the node is connected to this replica and its stored advertisement
    /// has another hash.
    fn outdated_hash(&self, id: NodeId) -> Option<String> {
        let view = self.cluster.view();
        let node = view.node(id).filter(|node| view.has_outdated_advertisement(node))?;
        view.sessions_of(id).any(|session| session.replica == self.cluster.id()).then(|| node.services_hash())
    }

    /// Keeps one node's advertisement up to date. Returns once it is current and the node's rate limit has recovered.
    async fn follow(&self, node: NodeId, changed: &Notify) {
        let mut limit = RateLimit::new(Instant::now());
        let mut retry = Backoff::new(FIRST_RETRY, MAX_RETRY);
        loop {
            if self.outdated_hash(node).is_none() {
                if timeout_at(limit.recovered_at, changed.notified()).await.is_err() {
                    return;
                }
                retry = Backoff::new(FIRST_RETRY, MAX_RETRY);
                continue;
            }

            let now = Instant::now();
            let turn = limit.reserve(now);
            if turn > now {
                sleep_until(turn).await;
            }
            let Some(hash) = self.outdated_hash(node) else { continue };
            if let Err(error) = self.collect(node, &hash).await {
                tracing::debug!(%node, %error, "failed to update the node's advertised services");
                if retry.delay() >= MAX_RETRY / 2 {
                    tracing::warn!(%node, %error, "the node's advertised services are out of date");
                }
                if matches!(error, CollectError::Write(_)) {
                    retry = Backoff::new(retry.delay().min(MAX_CLUSTER_RETRY), MAX_RETRY);
                }
            }
            // The response can also be newer than the `Hostinfo`, which then catches up without another request.
            if self.outdated_hash(node) == Some(hash) && timeout(retry.delay(), changed.notified()).await.is_err() {
                retry.increase();
            }
        }
    }

    /// Requests and stores a node's advertisement. `hash` is the hash in the node's `Hostinfo`.
    async fn collect(&self, node: NodeId, hash: &str) -> Result<(), CollectError> {
        let advertisement = match (self.requester)(node).await {
            Ok(response) => parse(&self.cluster.view(), node, response),
            // Storing the hash stops the requests until it changes.
            Err(C2nError::Unsupported) => Advertisement { hash: hash.into(), services: BTreeMap::new() },
            Err(error) => return Err(error.into()),
        };
        let stored = self.cluster.view().advertisement(node).cloned().unwrap_or_default();
        if *stored != advertisement {
            self.cluster.write(advertise(node, advertisement)).await?;
        }
        Ok(())
    }
}

fn advertise(node: NodeId, advertisement: Advertisement) -> Command {
    Command::EditServices { edit: ServiceEdit::Advertise { node, advertisement } }
}

/// Converts a response to an advertisement. Invalid and excess entries are left out, so that they cannot keep the node
/// from hosting or draining its other services.
fn parse(view: &State, node: NodeId, response: VipServices) -> Advertisement {
    let entries = |ports: usize| 1 + ports;
    let listed: usize = response.services.iter().map(|service| entries(service.ports.len())).sum();
    let mut valid: Vec<_> = response.services.iter().filter_map(parse_service).collect();
    valid.sort_by_key(|(name, _)| view.service(name).is_none());
    let services: BTreeMap<_, _> = valid.into_iter().take(MAX_ADVERTISED_SERVICES).collect();
    let ignored = listed - services.values().map(|service| entries(service.ports.len())).sum::<usize>();
    if ignored > 0 {
        tracing::warn!(%node, ignored, "ignored advertised services or ports that are invalid or over the limit");
    }
    Advertisement { hash: response.hash, services }
}

fn parse_service(service: &VipService) -> Option<(ServiceName, AdvertisedService)> {
    let ports = service.ports.iter().filter_map(|port| port.parse().ok()).take(MAX_ADVERTISED_PORTS).collect();
    Some((service.name.parse().ok()?, AdvertisedService { ports, active: service.active }))
}

/// A token bucket for one node's requests.
struct RateLimit {
    /// When the bucket is full again.
    recovered_at: Instant,
}

impl RateLimit {
    fn new(now: Instant) -> Self {
        Self { recovered_at: now }
    }

    /// Takes a token, and returns the time at which it may be used.
    fn reserve(&mut self, now: Instant) -> Instant {
        self.recovered_at = self.recovered_at.max(now) + SUSTAINED_INTERVAL;
        now + (self.recovered_at - now).saturating_sub(SUSTAINED_INTERVAL * BURST)
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{self, until};
    use super::*;
    use quorumscale_state::{ClientReport, ReplicaId, SessionId};
    use tokio::sync::{mpsc, oneshot};

    type Response = Result<VipServices, C2nError>;

    /// A cluster with a running collector and one tagged node, whose responses the test provides.
    struct Fixture {
        cluster: Cluster,
        node: NodeId,
        requests: mpsc::UnboundedReceiver<(NodeId, oneshot::Sender<Response>)>,
    }

    impl Fixture {
        async fn new() -> Self {
            let cluster = testing::cluster();
            let node = testing::register(&cluster, 1, "tag:host").await;
            let (sender, requests) = mpsc::unbounded_channel();
            let requester: Requester = Arc::new(move |node| {
                let (respond, response) = oneshot::channel();
                let _ = sender.send((node, respond));
                Box::pin(async move { response.await.unwrap_or(Err(C2nError::Disconnected)) })
            });
            tokio::spawn(run(cluster.clone(), requester));
            Self { cluster, node, requests }
        }

        /// Opens a session on a replica, with this hash in the `Hostinfo`.
        async fn connect(&self, node: NodeId, replica: ReplicaId, hash: &str) {
            let session = SessionId { node, replica, incarnation: self.cluster.incarnation(), number: 1 };
            let update = testing::update(&self.cluster, node, hash);
            self.cluster.write(Command::Report(vec![ClientReport::Open { session, update }])).await.unwrap();
        }

        async fn report_hash(&self, hash: &str) {
            self.connect(self.node, self.cluster.id(), hash).await;
        }

        async fn next_request(&mut self) -> (NodeId, oneshot::Sender<Response>) {
            timeout(testing::PATIENCE, self.requests.recv()).await.expect("a request should be sent").unwrap()
        }

        async fn respond(&mut self, response: Response) {
            self.next_request().await.1.send(response).unwrap();
        }

        async fn stored(&self, hash: &str) -> Advertisement {
            let is_stored = |view: &State| view.advertisement(self.node).map_or("", |stored| &stored.hash) == hash;
            until(&self.cluster, is_stored).await.advertisement(self.node).map(|a| (**a).clone()).unwrap_or_default()
        }
    }

    fn service(name: &str, ports: &[&str], active: bool) -> VipService {
        VipService { name: name.into(), ports: ports.iter().map(ToString::to_string).collect(), active }
    }

    fn web(hash: &str, active: bool) -> VipServices {
        VipServices { hash: hash.into(), services: vec![service("svc:web", &["tcp:80"], active)] }
    }

    #[tokio::test]
    async fn stores_the_list_whenever_the_hash_changes() {
        let mut fixture = Fixture::new().await;
        for (hash, active) in [("serving", true), ("drained", false)] {
            fixture.report_hash(hash).await;
            fixture.respond(Ok(web(hash, active))).await;
            assert_eq!(fixture.stored(hash).await.services["svc:web"].active, active);
        }
        fixture.report_hash("").await;
        fixture.respond(Ok(VipServices { hash: String::new(), services: Vec::new() })).await;
        assert_eq!(fixture.stored("").await, Advertisement::default());
    }

    #[tokio::test]
    async fn retries_until_the_hashes_match() {
        let mut fixture = Fixture::new().await;
        fixture.report_hash("new").await;
        fixture.respond(Err(C2nError::TimedOut(REQUEST_TIMEOUT))).await;
        fixture.respond(Ok(web("old", true))).await;
        fixture.respond(Ok(web("new", false))).await;
        assert!(!fixture.stored("new").await.services["svc:web"].active);
    }

    #[tokio::test]
    async fn notices_a_change_during_a_request() {
        let mut fixture = Fixture::new().await;
        fixture.report_hash("first").await;
        let (_, respond) = fixture.next_request().await;
        fixture.report_hash("second").await;
        respond.send(Ok(web("first", true))).unwrap();
        fixture.respond(Ok(web("second", false))).await;
        assert!(!fixture.stored("second").await.services["svc:web"].active);
    }

    #[tokio::test]
    async fn takes_over_when_the_stream_moves_here() {
        let mut fixture = Fixture::new().await;
        fixture.connect(fixture.node, ReplicaId(2), "moved").await;
        let local = testing::register(&fixture.cluster, 2, "tag:host").await;
        fixture.connect(local, fixture.cluster.id(), "local").await;
        let (first, respond) = fixture.next_request().await;
        assert_eq!(first, local, "a node on another replica should not be asked");
        respond.send(Ok(web("local", true))).unwrap();
        fixture.report_hash("moved").await;
        assert_eq!(fixture.next_request().await.0, fixture.node);
    }

    #[tokio::test]
    async fn stores_the_hash_of_a_client_without_support() {
        let mut fixture = Fixture::new().await;
        fixture.report_hash("unsupported").await;
        fixture.respond(Err(C2nError::Unsupported)).await;
        assert!(fixture.stored("unsupported").await.services.is_empty());
    }

    #[tokio::test]
    async fn keeps_defined_services_within_the_limits() {
        let cluster = testing::cluster();
        testing::put(&cluster, "svc:web", &[]).await;
        let mut ports = vec!["sctp:1"];
        ports.extend(["tcp:80"; MAX_ADVERTISED_PORTS + 1]);
        let mut services: Vec<_> =
            (0..MAX_ADVERTISED_SERVICES).map(|n| service(&format!("svc:s{n}"), &[], true)).collect();
        services.extend([service("web", &[], true), service("svc:web", &ports, true)]);
        let parsed = parse(&cluster.view(), NodeId(1), VipServices { hash: "h".into(), services });
        assert_eq!(parsed.services.len(), MAX_ADVERTISED_SERVICES);
        assert_eq!(parsed.services["svc:web"].ports.len(), MAX_ADVERTISED_PORTS);
    }

    #[test]
    fn rate_limit_delays_only_after_a_burst() {
        let now = Instant::now();
        let mut limit = RateLimit::new(now);
        assert!((0..BURST).all(|_| limit.reserve(now) == now));
        assert_eq!([limit.reserve(now), limit.reserve(now)], [1, 2].map(|n| now + SUSTAINED_INTERVAL * n));
        let later = limit.recovered_at;
        assert!((0..BURST).all(|_| limit.reserve(later) == later));
    }
}
