//! Serves DNS over UDP and TCP, with per-source limits.

use super::answer::{Transport, ZoneData, answer, truncated_response};
use super::{FunnelLookup, ZoneSettings};
use quorumscale_limits::{ConnectionLimiter, FailureLimiter, SourceNetwork, accept_client};
use quorumscale_state::State;
use quorumscale_util::boxed;
use quorumscale_util::live::Live;
use quorumscale_util::udp::ReplySocket;
use std::net::{IpAddr, SocketAddr};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::sync::watch;

/// The maximum size of a query. Typical queries are under 100 bytes.
const MAX_QUERY: usize = 1024;
/// The per-source limit on full UDP responses per minute, needed because source addresses can be spoofed. A resolver
/// that exceeds it can retry over TCP. A CA needs about ten responses per certificate.
const RESPONSES_PER_MINUTE: u32 = 600;
/// The maximum number of TCP connections per listener.
const MAX_CONNECTIONS: usize = 512;
/// The timeout for each read or write on a connection.
const IO_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay after a socket error, which avoids spinning if the error persists.
const ERROR_PAUSE: Duration = Duration::from_millis(100);

/// The state that all sockets share.
pub struct NameServer {
    settings: Live<ZoneSettings>,
    view: Box<dyn Fn() -> Arc<State> + Send + Sync>,
    funnel: Box<FunnelLookup>,
    /// Whether this replica is in contact with a quorum.
    quorum: watch::Receiver<bool>,
    limiter: FailureLimiter,
    /// The number of queries that exceeded the limit.
    excess: AtomicU64,
}

impl NameServer {
    /// Creates a name server. `view` returns the latest state of this replica.
    pub fn new(
        settings: impl Into<Live<ZoneSettings>>,
        view: impl Fn() -> Arc<State> + Send + Sync + 'static,
        quorum: watch::Receiver<bool>,
    ) -> Arc<Self> {
        Self::with_funnel(settings, view, quorum, Box::new(|_, _| None))
    }

    /// Creates a name server that also resolves the names of nodes that use Funnel.
    pub fn with_funnel(
        settings: impl Into<Live<ZoneSettings>>,
        view: impl Fn() -> Arc<State> + Send + Sync + 'static,
        quorum: watch::Receiver<bool>,
        funnel: Box<FunnelLookup>,
    ) -> Arc<Self> {
        let limiter = FailureLimiter::new(RESPONSES_PER_MINUTE);
        Arc::new(Self {
            settings: settings.into(),
            view: Box::new(view),
            funnel,
            quorum,
            limiter,
            excess: AtomicU64::new(0),
        })
    }

    fn answer(&self, query: &[u8], transport: Transport) -> Option<Vec<u8>> {
        let (state, settings) = ((self.view)(), self.settings.get());
        let zone_data = ZoneData {
            state: &state,
            settings: &settings,
            funnel: &*self.funnel,
            may_be_behind: !*self.quorum.borrow(),
        };
        // The input is untrusted, so a panic in the decoder must not take down the replica.
        let answered = catch_unwind(AssertUnwindSafe(|| answer(&zone_data, query, transport)));
        answered.unwrap_or_else(|_| {
            tracing::error!(question = hex::encode(query), "panic while handling a DNS query; please report this bug");
            None
        })
    }

    /// Answers a UDP query. Over the rate limit, every other query gets a truncated response and the rest are dropped.
    fn answer_datagram(&self, query: &[u8], from: IpAddr) -> Option<Vec<u8>> {
        let source = SourceNetwork::of(from);
        if self.limiter.wait(source).is_none() {
            let answer = self.answer(query, Transport::Udp);
            if answer.is_some() {
                self.limiter.spend(source);
            }
            return answer;
        }
        metrics::counter!("quorumscale_limited_total", "what" => "DNS questions").increment(1);
        let is_answered = self.excess.fetch_add(1, Ordering::Relaxed).is_multiple_of(2);
        if is_answered { catch_unwind(|| truncated_response(query)).ok().flatten() } else { None }
    }
}

/// Serves queries on a UDP socket forever. Each response comes from the address that its query was sent to.
pub async fn serve_udp(server: Arc<NameServer>, socket: UdpSocket) {
    let socket = ReplySocket::new(socket);
    let mut buffer = [0; MAX_QUERY];
    loop {
        let (length, path) = match socket.receive(&mut buffer).await {
            Ok(received) => received,
            Err(error) => {
                tracing::debug!("failed to receive a DNS query: {error}");
                tokio::time::sleep(ERROR_PAUSE).await;
                continue;
            }
        };
        let Some(answer) = server.answer_datagram(&buffer[..length], path.client.ip()) else { continue };
        if let Err(error) = socket.reply(&path, &answer).await {
            tracing::debug!(from = %path.client, "failed to send a DNS response: {error}");
        }
    }
}

/// Accepts TCP connections and serves their queries forever.
pub async fn serve_tcp(server: Arc<NameServer>, listener: TcpListener) {
    let connections = ConnectionLimiter::new(MAX_CONNECTIONS);
    loop {
        let (stream, from) = match accept_client(&listener).await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::debug!("failed to accept a DNS connection: {error}");
                tokio::time::sleep(ERROR_PAUSE).await;
                continue;
            }
        };
        let permit = connections.enter(SourceNetwork::of(from.ip()));
        let server = server.clone();
        boxed::spawn(async move {
            tokio::select! {
                () = serve_connection(&server, stream, from) => {}
                () = permit.evicted() => {}
            }
        });
    }
}

/// Serves the length-prefixed queries on one connection.
async fn serve_connection(server: &NameServer, mut stream: TcpStream, from: SocketAddr) {
    let mut buffer = [0; MAX_QUERY];
    while let Ok(Ok(length)) = tokio::time::timeout(IO_TIMEOUT, stream.read_u16()).await {
        let Some(query) = buffer.get_mut(..usize::from(length)) else { break };
        if !matches!(tokio::time::timeout(IO_TIMEOUT, stream.read_exact(query)).await, Ok(Ok(_))) {
            break;
        }
        let Some(answer) = server.answer(query, Transport::Tcp) else { break };
        let Ok(length) = u16::try_from(answer.len()) else { break };
        let message = [&length.to_be_bytes()[..], &answer].concat();
        if !matches!(tokio::time::timeout(IO_TIMEOUT, stream.write_all(&message)).await, Ok(Ok(()))) {
            break;
        }
    }
    tracing::trace!(%from, "DNS connection closed");
}

#[cfg(test)]
#[path = "serve_tests.rs"]
mod tests;
