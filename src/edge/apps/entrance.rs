//! Terminates TLS for a visitor's connection, and serves HTTP/1.1 or HTTP/2 on it.

use crate::service::{Client, ConnectionService};
use crate::visitor_stream::{Activity, VisitorStream};
use crate::{BoxError, Gate, Shared, http2, runtime};
use futures::FutureExt;
use futures::future::BoxFuture;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use quorumscale_certificates::acme::ACME_TLS;
use quorumscale_certificates::served_certificate;
use quorumscale_limits::SourceNetwork;
use quorumscale_state::UserId;
use quorumscale_util::boxed::SpawnBoxed;
use quorumscale_util::early_response::{has_responded, linger};
use rustls::server::ResolvesServerCert;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

const H2: &[u8] = b"h2";
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(15);
/// The time limit for the head of an HTTP/1.1 request, which includes the pause after the previous one.
const HEAD_TIMEOUT: Duration = Duration::from_secs(60);
/// Leaves room for applications that keep tokens in their cookies.
pub const MAX_HEAD: usize = 64 * 1024;
/// The bytes that are buffered for each direction of a request.
pub const BUFFER: usize = 128 * 1024;

/// Serves visitors' connections. Clones share everything.
#[derive(Clone)]
pub struct Entrance {
    shared: Arc<Shared>,
    gate: Arc<dyn Gate>,
    acceptor: TlsAcceptor,
}

/// A new connection whose server name is an application's domain.
pub struct Arrival {
    pub stream: TcpStream,
    /// The bytes that were already read from the stream.
    pub hello: Vec<u8>,
    pub app: u64,
    pub address: IpAddr,
    /// The visitor's network, or `None` if a trusted proxy hides it.
    pub source: Option<SourceNetwork>,
    pub on_sign_in: OnSignIn,
}

/// Receives the first user who is admitted on a connection.
pub type OnSignIn = Box<dyn FnOnce(UserId) + Send>;

impl Entrance {
    pub(crate) fn new(shared: Arc<Shared>, gate: Arc<dyn Gate>, certificates: Arc<dyn ResolvesServerCert>) -> Self {
        let acceptor = served_certificate::acceptor(certificates, &[ACME_TLS]);
        let mut config = rustls::ServerConfig::clone(acceptor.config());
        config.alpn_protocols.insert(0, H2.to_vec());
        Self { shared, gate, acceptor: TlsAcceptor::from(Arc::new(config)) }
    }

    /// Returns the number of connections that fit into the memory. Each has buffers even without an open request.
    pub fn max_connections(&self) -> usize {
        self.shared.env.limits.total
    }

    /// Serves a connection on the visitors' threads until it closes. Dropping the future closes it.
    pub fn serve(&self, arrival: Arrival) -> BoxFuture<'static, ()> {
        if !self.shared.tolerates(arrival.source) {
            return std::future::ready(()).boxed();
        }
        let task = AbortOnDropHandle::new(runtime::handle().spawn_boxed(self.clone().run(arrival)));
        task.map(drop).boxed()
    }

    async fn run(self, Arrival { stream, hello, app, address, source, on_sign_in }: Arrival) {
        // The socket is still registered with the runtime that accepted it.
        let Ok(stream) = stream.into_std().and_then(TcpStream::from_std) else { return };
        let (close, activity) = (self.shared.stop.child_token(), Activity::default());
        let _closes_websocket = close.clone().drop_guard();
        let stream = VisitorStream::new(stream, hello.into(), activity.clone(), close.clone().drop_guard());
        let idle_timeout = self.shared.env.idle_timeout;
        let client = Client { app, address, source, close: close.clone(), drain: CancellationToken::new() };
        // A separate task keeps the traffic from polling the idle timer.
        let _http = AbortOnDropHandle::new(quorumscale_util::boxed::spawn(self.serve_http(stream, client, on_sign_in)));
        tokio::select! {
            () = close.cancelled() => {}
            () = activity.idle_for(idle_timeout) => {}
        }
    }

    async fn serve_http(self, stream: VisitorStream, client: Client, on_sign_in: OnSignIn) {
        let (address, drain) = (client.address, client.drain.clone());
        let mut stream = match tokio::time::timeout(HANDSHAKE_TIMEOUT, self.acceptor.accept(stream)).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => return tracing::debug!(%address, %error, "a visitor's TLS handshake failed"),
            Err(_) => return tracing::debug!(%address, "a visitor's TLS handshake timed out"),
        };
        let protocol = stream.get_ref().1.alpn_protocol();
        if protocol == Some(ACME_TLS) {
            return;
        }
        let is_http2 = protocol == Some(H2);
        stream.get_mut().1.set_buffer_limit(Some(BUFFER));
        let service = ConnectionService::new(self.shared, self.gate, client, on_sign_in);
        let result = if is_http2 {
            http2::serve(stream, service, &drain).await.map_err(BoxError::from)
        } else {
            serve_http1(stream, service, &drain).await.map_err(BoxError::from)
        };
        if let Err(error) = result {
            tracing::debug!(%address, %error, "a visitor's connection closed with an error");
        }
    }
}

/// Runs a connection. Once `drain` is canceled, it only finishes its open requests.
async fn serve_http1(
    stream: TlsStream<VisitorStream>,
    service: ConnectionService,
    drain: &CancellationToken,
) -> hyper::Result<()> {
    let mut connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_TIMEOUT)
        .max_header_size(MAX_HEAD)
        .max_buf_size(BUFFER)
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades();
    let result = tokio::select! {
        result = &mut connection => result,
        () = drain.cancelled() => {
            std::pin::Pin::new(&mut connection).graceful_shutdown();
            (&mut connection).await
        }
    };
    if has_responded(&result)
        && let Some(stream) = connection.into_parts().map(|parts| parts.io.into_inner())
    {
        linger(stream).await;
    }
    result
}
