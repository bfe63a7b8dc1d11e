//! Serves HTTP/2 over a Noise connection (docs/contributing/protocol.md, "Early payload" and "HTTP/2").

use super::admission::{EvictionPermit, HandshakePermit};
use super::client_ip::client_ip;
use super::noise::NoiseStream;
use super::reuse::{self, ExpectedMap, Redialer, Transport};
use super::{Shared, ViaFormerUrl};
use axum::extract::ConnectInfo;
use axum::response::Response;
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use quorumscale_http2::{Handler, Reuse, Timeouts};
use quorumscale_netmap::{ClientActivity, ClientPath, Redial};
use quorumscale_tailcfg::{CapVer, MachineKey, PrivateKey};
use quorumscale_util::boxed;
use quorumscale_web::{LocalIp, request_id};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, LazyLock};
use std::task::Poll;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::OwnedSemaphorePermit;

static TIMEOUTS: Timeouts = Timeouts {
    // A client that dials several servers in parallel may never use this connection.
    preface: Duration::from_secs(10),
    body: Duration::from_secs(30),
    // On a direct connection, the kernel detects a dead client sooner, but behind a proxy only pings can. They accompany
    // every second keep-alive of a map stream.
    ping_interval: Duration::from_secs(120),
    ping_lead: Duration::from_secs(59),
    ping: Duration::from_secs(20),
    drain: Duration::from_secs(3),
    // Outlasts an election, so that the requests that wait for a leader stay on one replica, which orders them.
    reuse: Duration::from_secs(2),
    // Long enough for a slow device to send all the requests that waited for one dial.
    quiet: Duration::from_millis(250),
    // Only a client that is overloaded, or was suspended right after it registered, takes more than a round trip.
    next_request: Duration::from_secs(30),
};

/// The client of a connection. Added to each request as an extension.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClientMachine {
    /// Authenticated by the handshake.
    pub machine_key: MachineKey,
    /// The version from the handshake. Each request also carries its own.
    pub version: CapVer,
    /// The client's source address.
    pub ip: IpAddr,
}

/// The payload sent before HTTP/2. Clients expect a challenge but do not respond to it yet, so all connections share
/// one. This saves a scalar multiplication per connection.
pub(super) static EARLY_PAYLOAD: LazyLock<Vec<u8>> = LazyLock::new(early_payload);

fn early_payload() -> Vec<u8> {
    const MAGIC: &[u8; 5] = b"\xff\xff\xffTS";
    let challenge = hex::encode(PrivateKey::generate().public());
    let json = format!("{{\"nodeKeyChallenge\":\"chalpub:{challenge}\"}}");
    let mut payload = MAGIC.to_vec();
    payload.extend_from_slice(&(json.len() as u32).to_be_bytes());
    payload.extend_from_slice(json.as_bytes());
    payload
}

/// The facts about a connection that its upgrade request reveals.
pub(super) struct Arrival {
    transport: Transport,
    can_redial: bool,
    is_on_virtual_ip: bool,
    /// The address that the client dialed, unless an HTTP proxy hides it.
    destination: Option<IpAddr>,
}

impl Arrival {
    pub fn of<B>(shared: &Shared, upgrade: &http::Request<B>) -> Self {
        let (transport, view) = (Transport::of(upgrade.extensions()), shared.cluster.view());
        let lease = view.virtual_ip_lease().filter(|lease| lease.holder.replica == shared.cluster.id());
        let local = upgrade.extensions().get::<LocalIp>().map(|local| local.0.to_canonical());
        let peer = upgrade.extensions().get::<ConnectInfo<SocketAddr>>().map(|peer| peer.ip().to_canonical());
        Self {
            transport,
            destination: local.filter(|_| peer == Some(client_ip(upgrade.extensions()))),
            can_redial: reuse::can_redial(upgrade, transport, &shared.server_url.get()),
            // A local proxy hides the address that the client dialed.
            is_on_virtual_ip: lease
                .zip(local)
                .is_some_and(|(lease, local)| local == lease.address || local.is_loopback()),
        }
    }
}

/// The permits held by a connection.
pub(super) struct Permits {
    pub handshake: HandshakePermit,
    pub eviction: EvictionPermit,
    pub connection: OwnedSemaphorePermit,
}

/// Passes the requests of one connection to the router.
struct MachineHandler {
    shared: Arc<Shared>,
    peer: ClientMachine,
    arrival: Arrival,
    /// The limit for a client that can redial.
    reuse: Reuse,
    /// Set while the latest request is a registration.
    expected_map: Option<ExpectedMap>,
    /// Set if the client's URL may be one that depends on port 443.
    redialer: Option<Box<Redialer>>,
    /// Whether the client opened this connection only for a redial test. `None` before the first request.
    is_redial_test: Option<bool>,
    activity: ClientActivity,
    /// Held until the client proves that it has the session keys. Boxed because the handler lives much longer.
    handshake: Option<Box<HandshakePermit>>,
    _permit: OwnedSemaphorePermit,
    _gauge: ConnectionGauge,
}

impl Handler for MachineHandler {
    fn begin(&mut self) {
        self.handshake = None;
    }

    fn extra_body_size(&self, head: &http::Request<()>) -> u32 {
        super::machine::extra_body_size(&self.shared.cluster, &self.peer.machine_key, head.uri().path())
    }

    fn handle(&mut self, mut request: http::Request<Bytes>) -> BoxFuture<'static, Response> {
        request.extensions_mut().insert(self.peer);
        self.is_redial_test.get_or_insert_with(|| request.uri().host().is_some_and(Redial::is_test_host));
        let Arrival { transport, can_redial, is_on_virtual_ip, destination } = &mut self.arrival;
        request.extensions_mut().insert(ClientPath { source: self.peer.ip, destination: *destination });
        if *transport == Transport::FormerUrl {
            request.extensions_mut().insert(ViaFormerUrl);
        }
        // A proxy may have rewritten the headers of the upgrade, but not those of this request.
        let server_url = self.shared.server_url.get();
        *can_redial = reuse::can_redial(&request, *transport, &server_url);
        let is_go = reuse::is_go(request.headers());
        if is_go && (!*can_redial || *transport == Transport::Tls && !server_url.starts_with("https:")) {
            let ClientMachine { machine_key, ip, .. } = self.peer;
            let redialer = self.redialer.get_or_insert_with(|| Box::new(self.shared.redialers.enter(machine_key, ip)));
            *can_redial = redialer.is_proven(*can_redial);
        }
        let redial = match (*can_redial, is_go) {
            (true, _) => Redial::Works,
            (false, true) => Redial::Untested,
            (false, false) => Redial::Unsupported,
        };
        self.activity.describe(redial, *is_on_virtual_ip);
        self.expected_map = request.uri().path().ends_with("/machine/register").then(ExpectedMap::default);
        match &self.expected_map {
            Some(expected) => _ = request.extensions_mut().insert(expected.clone()),
            None => self.reuse = reuse::after_request(self.peer.version),
        }
        request.extensions_mut().insert(self.activity.clone());
        request_id::traced(self.shared.machine.handle(self.peer, request)).boxed()
    }

    fn wants_ping(&mut self) -> bool {
        self.activity.take_ping_request()
    }

    /// If only its map stream ended, a client would retry on the same connection. When the client has to move, the
    /// connection therefore closes as soon as any response ends, which is usually the map stream.
    fn keeps_connection(&self) -> bool {
        !self.shared.cluster.leaving().is_cancelled()
            && !self.activity.wants_close()
            && self.is_redial_test != Some(true)
    }

    fn reuse(&mut self) -> Reuse {
        if let Some(redialer) = self.redialer.as_ref().filter(|_| !self.arrival.can_redial) {
            self.arrival.can_redial = redialer.is_proven(self.activity.can_redial());
        }
        if !self.arrival.can_redial || !reuse::is_limited(&self.shared.cluster) {
            return Reuse::Unlimited;
        }
        self.activity.record_retirement();
        let expects_map = self.reuse == Reuse::Brief && self.expected_map.as_ref().is_some_and(ExpectedMap::is_set);
        if expects_map { Reuse::UntilNextRequest } else { self.reuse }
    }
}

/// The server's reason for closing a connection.
enum CloseReason {
    /// Requests in progress may finish.
    Stopping,
    /// Closes the connection immediately, so that the client fails over to another replica.
    Abort(&'static str),
}

async fn close_reason(shared: Arc<Shared>, eviction: EvictionPermit) -> CloseReason {
    let mut quorum = shared.quorum.clone();
    tokio::select! {
        _ = quorum.wait_for(|has_quorum| !has_quorum) => CloseReason::Abort("quorum lost"),
        () = eviction.evicted(&shared.cluster) => CloseReason::Abort("too many unregistered clients from this address"),
        () = shared.stop.cancelled() => CloseReason::Stopping,
    }
}

/// Spawns a task that serves requests until the client disconnects, the quorum is lost, or the server stops. `first` is
/// sent before HTTP/2.
pub(super) fn spawn<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    shared: Arc<Shared>,
    stream: NoiseStream<S>,
    first: &[u8],
    peer: ClientMachine,
    arrival: Arrival,
    permits: Permits,
) {
    // `FuturesUnordered` polls the future only when its own waker fires, rather than on every connection event.
    let mut closing = FuturesUnordered::from_iter([close_reason(shared.clone(), permits.eviction).boxed()]);
    let handler = MachineHandler {
        shared,
        arrival,
        reuse: Reuse::Brief,
        expected_map: None,
        redialer: None,
        is_redial_test: None,
        peer,
        activity: stream.activity(),
        handshake: Some(Box::new(permits.handshake)),
        _permit: permits.connection,
        _gauge: ConnectionGauge::new(),
    };
    let mut http = quorumscale_http2::Connection::new(stream, handler, first, &TIMEOUTS);
    let machine = peer.machine_key;
    // An async block would reserve space for the connection twice.
    boxed::spawn(std::future::poll_fn(move |cx| {
        match closing.poll_next_unpin(cx) {
            Poll::Ready(Some(CloseReason::Abort(reason))) => {
                tracing::debug!(?machine, "closed client connection: {reason}");
                return Poll::Ready(());
            }
            Poll::Ready(Some(CloseReason::Stopping)) => http.close(),
            Poll::Ready(None) | Poll::Pending => {}
        }
        http.poll_unpin(cx).map(|result| match result {
            Ok(()) => tracing::debug!(?machine, "client connection closed"),
            Err(error) => tracing::debug!(?machine, %error, "client connection failed"),
        })
    }));
}

/// Counts a connection in the metrics until dropped.
struct ConnectionGauge(metrics::Gauge);

impl ConnectionGauge {
    fn new() -> Self {
        let gauge = metrics::gauge!("quorumscale_noise_connections");
        gauge.increment(1);
        Self(gauge)
    }
}

impl Drop for ConnectionGauge {
    fn drop(&mut self) {
        self.0.decrement(1);
    }
}
