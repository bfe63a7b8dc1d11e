//! A simulated node: it registers, keeps its map stream open, reconnects, and reports changes.

use super::connection::{Connection, ConnectionError, PendingResponse, STOCK_AGENT, Server};
use super::decoder::Part;
use super::frames::Frames;
use super::signed_key::Credentials;
use super::token_watch::observe;
use super::{Plan, Swarm, VERSION};
use bytes::Bytes;
use quorumscale_control::Initiator;
use quorumscale_tailcfg::{DiscoKey, NodeKey, PrivateKey};
use serde_json::{Value, json};
use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use tokio::task::AbortHandle;

/// The number of region IDs from which home relays are chosen. The regions do not have to exist.
const RELAYS: u32 = 60_000;
/// The range of the random delay before reconnecting.
const PAUSE: (Duration, Duration) = (Duration::from_millis(50), Duration::from_millis(250));

pub(super) struct Node {
    pub number: usize,
    name: String,
    machine: PrivateKey,
    node_key: NodeKey,
    disco_key: DiscoKey,
    lock_key: [u8; 32],
    /// `None` if there are too few single-use keys.
    credentials: Option<Credentials>,
    /// The index of the node's current server in the plan.
    server: AtomicUsize,
    endpoint: Mutex<SocketAddr>,
    relay: AtomicU32,
    /// The connection for the next request. The map stream may be on an earlier one.
    connection: tokio::sync::Mutex<Option<Connection>>,
    /// The first handshake message for the next connection, if it was computed in advance.
    prepared: Mutex<Option<Box<Initiator>>>,
    /// The task that keeps the map stream open.
    running: Mutex<Option<AbortHandle>>,
    /// The ID assigned by the server, or 0 if it isn't known yet.
    pub id: AtomicU64,
    /// The number of peers in the last full map, plus those that were added since.
    pub peers: AtomicUsize,
    /// The number of streams that have received at least one message.
    pub streams: AtomicU64,
    pub live: AtomicBool,
    /// The size of all received map messages on the wire.
    pub bytes: AtomicU64,
    /// The TCP payload received on all of the node's connections.
    pub received: Arc<AtomicU64>,
}

impl Node {
    /// Returns a node with new keys.
    pub fn new(number: usize, plan: &Plan) -> Arc<Self> {
        Self::with_key(number, plan.keys.of(number), plan)
    }

    /// Like [`Self::new`], but uses the given auth key.
    pub fn with_key(number: usize, auth_key: Option<&str>, plan: &Plan) -> Arc<Self> {
        // The driver never uses the private keys for these, so random bytes will do.
        let (node_key, disco_key, lock_key) = (NodeKey(rand::random()), DiscoKey(rand::random()), rand::random());
        Arc::new(Self {
            number,
            name: format!("{}-{number:06}", plan.prefix),
            machine: PrivateKey::generate(),
            node_key,
            disco_key,
            lock_key,
            credentials: auth_key.map(|key| Credentials::new(key, &node_key)),
            server: AtomicUsize::new(number % plan.servers.len()),
            endpoint: Mutex::new(random_endpoint()),
            relay: AtomicU32::new(1),
            connection: tokio::sync::Mutex::new(None),
            prepared: Mutex::new(None),
            running: Mutex::new(None),
            id: AtomicU64::new(0),
            peers: AtomicUsize::new(0),
            streams: AtomicU64::new(0),
            live: AtomicBool::new(false),
            bytes: AtomicU64::new(0),
            received: Arc::default(),
        })
    }

    /// Registers the node with its auth key.
    pub async fn register(&self, swarm: &Swarm) -> Result<(), ConnectionError> {
        self.register_with(swarm, self.registration()).await
    }

    /// Registers the node as ephemeral, so that logging it out deletes it.
    pub async fn register_ephemeral(&self, swarm: &Swarm) -> Result<(), ConnectionError> {
        let mut request = self.registration();
        request["Ephemeral"] = true.into();
        self.register_with(swarm, request).await
    }

    async fn register_with(&self, swarm: &Swarm, mut request: Value) -> Result<(), ConnectionError> {
        let missing = || ConnectionError::InvalidResponse {
            path: "/machine/register",
            reason: "no single-use keys are left".into(),
        };
        let credentials = self.credentials.as_ref().ok_or_else(missing)?;
        request["Auth"] = json!({ "AuthKey": credentials.auth_key });
        request["NodeKeySignature"] = json!(credentials.signature);
        let response = self.call(swarm, "/machine/register", &request).await?;
        if response["MachineAuthorized"] == true && response["Error"].as_str().unwrap_or_default().is_empty() {
            return Ok(());
        }
        Err(ConnectionError::InvalidResponse { path: "/machine/register", reason: response.to_string() })
    }

    /// Logs the node out. The server deletes an ephemeral node that logs out.
    pub async fn log_out(&self, swarm: &Swarm) -> Result<(), ConnectionError> {
        let mut request = self.registration();
        request["Expiry"] = "1970-01-01T00:00:01Z".into();
        self.call(swarm, "/machine/register", &request).await.map(drop)
    }

    /// Picks a new endpoint to report, and returns it as a string.
    pub fn choose_endpoint(&self) -> String {
        let endpoint = random_endpoint();
        *self.endpoint.lock().unwrap_or_else(PoisonError::into_inner) = endpoint;
        endpoint.to_string()
    }

    /// Picks a new home relay to report, and returns its region ID.
    pub fn choose_relay(&self) -> u32 {
        let before = self.relay.load(Ordering::Relaxed);
        let relay = (before + rand::random_range(1..RELAYS) - 1) % RELAYS + 1;
        self.relay.store(relay, Ordering::Relaxed);
        relay
    }

    /// Picks a random server for the next connection.
    pub fn choose_server(&self, plan: &Plan) {
        self.server.store(rand::random_range(0..plan.servers.len()), Ordering::Relaxed);
    }

    /// Reports the node's current endpoint and home relay to the server.
    pub async fn report(&self, swarm: &Swarm) -> Result<(), ConnectionError> {
        self.post(swarm, "/machine/map", &self.update()).await?.bytes().await.map(drop)
    }

    /// Returns the request that [`Self::report`] sends.
    pub fn update(&self) -> Value {
        self.map_request(false, true)
    }

    /// Computes the first handshake message for the next connection. Real clients do this on their own CPUs, so doing it
    /// during a storm would delay the nodes that stay connected.
    pub fn prepare_reconnect(&self, servers: &[Server]) {
        let server = servers.first().filter(|first| servers.iter().all(|other| other.has_same_key(first)));
        *self.prepared.lock().unwrap_or_else(PoisonError::into_inner) =
            server.map(|server| server.initiate(&self.machine));
    }

    /// Opens a second connection for this node, always in this process rather than a worker.
    pub async fn open_another(&self, swarm: &Swarm, server: &Server) -> Result<Connection, ConnectionError> {
        let initiator = server.initiate(&self.machine);
        Connection::open(&swarm.plan.dialer, swarm.plan.connected, server, initiator, Arc::default()).await
    }

    /// Fetches the node's ID from the server without opening a stream.
    pub async fn fetch_id(&self, swarm: &Swarm) -> Result<(), ConnectionError> {
        let body = self.post(swarm, "/machine/map", &self.map_request(false, false)).await?.body().await?;
        Frames::new(body).next(|parts, _| observe(swarm, self, parts)).await.map(drop)
    }

    /// Starts a task that keeps a map stream open and reconnects when it breaks. The returned
    /// receiver is notified of the first message.
    pub fn start_stream(self: &Arc<Self>, swarm: &Arc<Swarm>) -> oneshot::Receiver<()> {
        let (first, first_message) = oneshot::channel();
        let task = tokio::spawn(self.clone().run(swarm.clone(), first)).abort_handle();
        if let Some(before) = self.running().replace(task) {
            before.abort();
        }
        first_message
    }

    /// Closes the node's stream, but not its connection.
    pub fn stop_stream(&self) {
        if let Some(task) = self.running().take() {
            task.abort();
        }
        self.live.store(false, Ordering::Relaxed);
    }

    /// Closes the node's stream and connection.
    pub fn disconnect(&self) {
        self.stop_stream();
        // If another task holds the lock, it is either about to drop the connection or opening a new one.
        if let Ok(mut connection) = self.connection.try_lock() {
            *connection = None;
        }
    }

    fn running(&self) -> std::sync::MutexGuard<'_, Option<AbortHandle>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn run(self: Arc<Self>, swarm: Arc<Swarm>, first: oneshot::Sender<()>) {
        let mut first = Some(first);
        let (mut failures, mut lost_at) = (0, None);
        while !swarm.stopped.load(Ordering::Relaxed) {
            let ended = self.stream(&swarm, &mut first, lost_at).await;
            if self.live.swap(false, Ordering::Relaxed) {
                lost_at = Some(Instant::now());
            }
            swarm.survivor_watch.load().iter().for_each(|watch| watch.exclude(self.number));
            *self.connection.lock().await = None;
            if swarm.stopped.load(Ordering::Relaxed) {
                return;
            }
            // Pick another server at random, because dial plans spread a dead replica's clients evenly.
            let servers = swarm.plan.servers.len();
            let next = (self.server.load(Ordering::Relaxed) + rand::random_range(1..servers.max(2))) % servers;
            self.server.store(next, Ordering::Relaxed);
            if let (Err(error), 0, None) = (ended, failures, &*swarm.recoveries.load()) {
                swarm.record_error(format!("{}: the map stream failed: {error}", self.name));
            }
            failures += 1;
            tokio::time::sleep(rand::random_range(PAUSE.0..PAUSE.1)).await;
        }
    }

    /// Reads one map stream until it closes. `lost_at` is the time at which the previous stream broke.
    async fn stream(
        &self,
        swarm: &Swarm,
        first: &mut Option<oneshot::Sender<()>>,
        lost_at: Option<Instant>,
    ) -> Result<(), ConnectionError> {
        let body = self.post(swarm, "/machine/map", &self.map_request(true, false)).await?.body().await?;
        let mut frames = Frames::new(body);
        let mut is_first = true;
        let read = |parts: &[Rc<Part>], bytes: usize| {
            self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
            observe(swarm, self, parts);
        };
        while frames.next(read).await? {
            if std::mem::take(&mut is_first) {
                self.live.store(true, Ordering::Relaxed);
                self.streams.fetch_add(1, Ordering::Relaxed);
                if let (Some(lost_at), Some(recoveries)) = (lost_at, &*swarm.recoveries.load()) {
                    recoveries.record(lost_at.elapsed());
                }
                // An error means that the receiver was dropped.
                first.take().map(|first| first.send(()));
            }
        }
        Ok(())
    }

    async fn call(&self, swarm: &Swarm, path: &'static str, request: &Value) -> Result<Value, ConnectionError> {
        let body = self.post(swarm, path, request).await?.bytes().await?;
        serde_json::from_slice(&body).map_err(|e| ConnectionError::InvalidResponse { path, reason: e.to_string() })
    }

    /// Sends a request as the stock client does: on the latest connection, or on a new one if the server has retired or
    /// closed it. A dial plan starts with the client's current replica, so the server stays the same.
    async fn post(&self, swarm: &Swarm, path: &'static str, json: &Value) -> Result<PendingResponse, ConnectionError> {
        let json = Bytes::from(json.to_string());
        let mut connection = self.connection.lock().await;
        if let Some(Ok(sent)) = connection.as_ref().map(|open| open.post(STOCK_AGENT, path, json.clone())) {
            return Ok(sent);
        }
        let server = &swarm.plan.servers[self.server.load(Ordering::Relaxed)];
        let prepared = self.prepared.lock().unwrap_or_else(PoisonError::into_inner).take();
        let initiator = prepared.unwrap_or_else(|| server.initiate(&self.machine));
        let opened =
            Connection::open(&swarm.plan.dialer, self.number, server, initiator, self.received.clone()).await?;
        swarm.connections.fetch_add(1, Ordering::Relaxed);
        connection.insert(opened).post(STOCK_AGENT, path, json)
    }

    fn hostinfo(&self) -> Value {
        json!({
            "IPNVersion": "1.102.0-swarm", "BackendLogID": "", "OS": "linux", "GoArch": "amd64",
            "Hostname": self.name, "NetInfo": { "PreferredDERP": self.relay.load(Ordering::Relaxed) },
        })
    }

    fn registration(&self) -> Value {
        let lock_key = format!("nlpub:{}", hex::encode(self.lock_key));
        json!({ "Version": VERSION, "NodeKey": self.node_key, "NLKey": lock_key, "Hostinfo": self.hostinfo() })
    }

    fn map_request(&self, stream: bool, omit_peers: bool) -> Value {
        let endpoint = *self.endpoint.lock().unwrap_or_else(PoisonError::into_inner);
        json!({
            "Version": VERSION, "Compress": "zstd", "KeepAlive": true, "Stream": stream, "OmitPeers": omit_peers,
            "NodeKey": self.node_key, "DiscoKey": self.disco_key, "Hostinfo": self.hostinfo(),
            "Endpoints": [endpoint], "EndpointTypes": [1],
        })
    }
}

/// Returns a random endpoint. There are about 10^12 possible values, so collisions are negligible.
fn random_endpoint() -> SocketAddr {
    let [a, b, c] = rand::random::<[u8; 3]>();
    (Ipv4Addr::new(10, a, b, c.clamp(1, 254)), rand::random_range(1024..=u16::MAX)).into()
}
