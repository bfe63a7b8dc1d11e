//! One Noise connection: HTTP/2 inside, until either side has enough
//! (docs/contributing/protocol.md, "Early payload" and "HTTP/2").

use super::Shared;
use super::admission::{HandshakePermit, StrangerPermit};
use super::noise::NoiseStream;
use axum::response::Response;
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use quorumscale_http2::{Handler, Timeouts};
use quorumscale_netmap::ClientActivity;
use quorumscale_tailcfg::{CapVer, MachineKey, PrivateKey};
use quorumscale_web::request_id;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use std::task::Poll;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::OwnedSemaphorePermit;
use tower::ServiceExt;

static TIMEOUTS: Timeouts = Timeouts {
    // A client that lost its own race of dials may never begin.
    preface: Duration::from_secs(10),
    body: Duration::from_secs(30),
    // A dead client is noticed in less than the 120 s after which its own watchdog would act. The system finds out
    // sooner, and for much less, where the client is at the other end of the connection itself; behind a proxy only
    // pings do.
    ping_interval: Duration::from_secs(90),
    ping: Duration::from_secs(20),
    drain: Duration::from_secs(3),
};

/// Who is at the other end of a connection: an extension of each request on it.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClientMachine {
    /// Proven by the handshake.
    pub machine_key: MachineKey,
    /// Of the handshake; requests bring their own.
    pub version: CapVer,
    /// Where it dialled from.
    pub ip: IpAddr,
}

/// What goes out before HTTP/2: a challenge that clients expect, and that nobody answers yet. So
/// one is enough, and a connection is spared a multiplication on the curve.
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

/// What a connection holds of the replica's limits.
pub(super) struct Permits {
    pub handshake: HandshakePermit,
    pub stranger: StrangerPermit,
    pub connection: OwnedSemaphorePermit,
}

/// Passes the requests of one connection to the router.
struct MachineHandler {
    shared: Arc<Shared>,
    peer: ClientMachine,
    activity: ClientActivity,
    /// Held until the client has shown that it has the keys. Boxed, since the handler lives much longer.
    handshake: Option<Box<HandshakePermit>>,
    _permit: OwnedSemaphorePermit,
    _gauge: ConnectionGauge,
}

impl Handler for MachineHandler {
    fn begin(&mut self) {
        self.handshake = None;
    }

    fn handle(&mut self, mut request: http::Request<Bytes>) -> BoxFuture<'static, Response> {
        request.extensions_mut().insert(self.peer);
        request.extensions_mut().insert(self.activity.clone());
        let response = self.shared.machine.clone().oneshot(request.map(axum::body::Body::from));
        request_id::traced(response.map(|Ok(response)| response)).boxed()
    }

    fn wants_ping(&mut self) -> bool {
        self.activity.take_ping_request()
    }

    /// A client whose stream alone ended would ask again on the connection that it has. So a server that is going to
    /// stop closes a connection when the first response on it ends, which is its stream, as a rule.
    fn keeps_connection(&self) -> bool {
        !self.shared.cluster.leaving().is_cancelled()
    }
}

/// What ends a connection that its client would keep.
enum CloseReason {
    /// Requests in progress may finish.
    Stopping,
    /// The whole connection goes at once, so that its client asks another replica.
    Abort(&'static str),
}

async fn close_reason(shared: Arc<Shared>, stranger: StrangerPermit) -> CloseReason {
    let mut quorum = shared.quorum.clone();
    tokio::select! {
        _ = quorum.wait_for(|has_quorum| !has_quorum) => CloseReason::Abort("there is no quorum"),
        () = stranger.ends(&shared.cluster) => CloseReason::Abort("it is a stranger's, whose address has too many"),
        () = shared.stop.cancelled() => CloseReason::Stopping,
    }
}

/// Starts a task that serves requests until the client goes, the quorum is lost, or the server stops. `first` goes out
/// before HTTP/2.
pub(super) fn spawn<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    shared: Arc<Shared>,
    stream: NoiseStream<S>,
    first: &[u8],
    peer: ClientMachine,
    permits: Permits,
) {
    // In this set it is polled only when it is woken, and not for everything that happens on the connection.
    let mut closing = FuturesUnordered::from_iter([close_reason(shared.clone(), permits.stranger).boxed()]);
    let handler = MachineHandler {
        shared,
        peer,
        activity: stream.activity(),
        handshake: Some(Box::new(permits.handshake)),
        _permit: permits.connection,
        _gauge: ConnectionGauge::new(),
    };
    let mut http = quorumscale_http2::Connection::new(stream, handler, first, &TIMEOUTS);
    let machine = peer.machine_key;
    // Not an async block, which would have room for the connection twice.
    tokio::spawn(std::future::poll_fn(move |cx| {
        match closing.poll_next_unpin(cx) {
            Poll::Ready(Some(CloseReason::Abort(why))) => {
                tracing::debug!(?machine, "closed a client's connection: {why}");
                return Poll::Ready(());
            }
            Poll::Ready(Some(CloseReason::Stopping)) => http.close(),
            Poll::Ready(None) | Poll::Pending => {}
        }
        http.poll_unpin(cx).map(|ended| match ended {
            Ok(()) => tracing::debug!(?machine, "a client's connection ended"),
            Err(error) => tracing::debug!(?machine, %error, "a client's connection broke"),
        })
    }));
}

/// A connection in the metrics.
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
