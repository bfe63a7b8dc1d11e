//! Listeners for HTTP/1.1 with upgrades, over TCP, TLS or a Unix socket.
//!
//! Only HTTP/1.1 is supported, because `/ts2021` and `/derp` upgrade their connections, and HTTP/2 is used inside
//! Noise. Each connection has timeouts for its TLS handshake, for the request headers and body, and for data that the
//! client does not read. Each listener has a connection limit, and a [`ListenerLimiter`] that shares it fairly among
//! clients.

use super::body_timeout::TimeoutBody;
use super::former_url::FormerUrl;
use super::listener_limiter::ListenerLimiter;
use axum::Router;
use axum::extract::ConnectInfo;
use hyper_util::rt::{TokioIo, TokioTimer};
use quorumscale_control::{Cork, Corked, ViaTls};
use quorumscale_derp::PortSharing;
use quorumscale_limits::{ConnectionPermit, accept_client};
use quorumscale_util::boxed;
use quorumscale_util::early_response::{has_responded, linger};
use quorumscale_web::{ConnectionEnds, LocalIp};
use std::io;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream, UnixListener};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tower::Service;

/// The maximum number of concurrent connections per listener. Each client uses one or two, so this allows for ten
/// thousand clients per replica while keeping a connection flood from exhausting memory.
const MAX_CONNECTIONS: usize = 40_000;

/// The timeout for reading the request headers, and for completing a TLS handshake. Clients that take longer are faulty
/// or malicious.
const HEAD_TIMEOUT: Duration = Duration::from_secs(15);

/// How long a client may leave data unacknowledged, or its receive window closed, before the kernel drops the
/// connection. Every long-lived connection has keep-alives of its own, so this also detects a dead client. TCP's would
/// wake a phone twice as often.
const UNREAD_TIMEOUT: Duration = Duration::from_secs(60);

/// The maximum number of unsent bytes that the kernel buffers per connection. Additional data is queued in this
/// process, where streams share rendered messages and stale messages can still be dropped.
const MAX_UNSENT: u32 = 128 * 1024;

/// The maximum size of the request headers. Tailscale clients send a few hundred bytes, API clients slightly more, and
/// browsers less than 8 KiB.
const MAX_HEAD: usize = 16 * 1024;

/// The delay after a failed `accept`, which usually means that file descriptors have run out. The delay avoids a busy
/// loop until some connections close.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The TLS side of a listener.
#[derive(Clone)]
pub struct Tls {
    pub acceptor: TlsAcceptor,
    pub sharing: PortSharing,
    /// Serves the connections that don't start with a TLS handshake. Without it, they are served like the others.
    pub former_url: Option<FormerUrl>,
}

/// Serves `router` over TCP until `stop` is canceled, with TLS if an acceptor is given. Handlers receive the client's
/// address as `ConnectInfo<SocketAddr>`. It is the peer address, unless a trusted load balancer supplies one through
/// the PROXY protocol.
pub async fn tcp(
    listener: Arc<TcpListener>,
    tls: Option<Tls>,
    router: Router,
    limiter: ListenerLimiter,
    stop: CancellationToken,
) {
    let router = router.layer(axum::middleware::map_response(close_if_unavailable));
    let slots = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    while let Some((slot, (stream, peer))) = next_connection(&slots, &stop, || accept_client(&listener)).await {
        let (tls, router, limiter, stop) = (tls.clone(), router.clone(), limiter.clone(), stop.clone());
        let permit = limiter.admit(peer);
        boxed::spawn(async move {
            while_admitted(permit, peer, pin!(tcp_connection(stream, peer, tls, router, limiter, stop))).await;
            drop(slot);
        });
    }
}

/// Closes the connection after a 503. A client would otherwise retry on it, and never choose another replica.
async fn close_if_unavailable(mut response: axum::response::Response) -> axum::response::Response {
    if response.status() == http::StatusCode::SERVICE_UNAVAILABLE {
        response.headers_mut().insert(http::header::CONNECTION, http::HeaderValue::from_static("close"));
    }
    response
}

/// Serves `router` on a Unix socket until `stop` is canceled. The socket is for local administrators, who need no API
/// key.
pub async fn unix(listener: UnixListener, router: Router, stop: CancellationToken) {
    let slots = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    while let Some((slot, (stream, _))) = next_connection(&slots, &stop, || listener.accept()).await {
        let user = stream.peer_cred().ok().map(|credentials| quorumscale_api::SocketUser(credentials.uid()));
        let ends = move |extensions: &mut http::Extensions| {
            user.and_then(|user| extensions.insert(user));
        };
        let (router, stop) = (router.clone(), stop.clone());
        boxed::spawn(async move {
            serve(stream, ends, router, stop).await;
            drop(slot);
        });
    }
}

/// Waits for a free slot, and then for a connection. Returns `None` once `stop` is canceled.
async fn next_connection<C, A: Future<Output = io::Result<C>>>(
    slots: &Arc<Semaphore>,
    stop: &CancellationToken,
    accept: impl Fn() -> A,
) -> Option<(OwnedSemaphorePermit, C)> {
    let accepting = async {
        let slot = slots.clone().acquire_owned().await.ok()?;
        loop {
            match accept().await {
                Ok(connection) => return Some((slot, connection)),
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    };
    tokio::select! {
        accepted = accepting => accepted,
        () = stop.cancelled() => None,
    }
}

/// Serves a connection until it closes or is evicted because its address has too many connections. Proxy connections
/// have no permit and are never evicted.
///
/// The connection is borrowed, because this future would otherwise reserve space for two copies of it.
async fn while_admitted(
    permit: Option<ConnectionPermit>,
    client: SocketAddr,
    connection: Pin<&mut (impl Future<Output = ()> + Send)>,
) {
    let Some(permit) = permit else { return connection.await };
    tokio::select! {
        () = connection => {}
        () = permit.evicted() => tracing::debug!(%client, "connection evicted: too many from this address"),
    }
}

async fn tcp_connection(
    mut stream: TcpStream,
    peer: SocketAddr,
    tls: Option<Tls>,
    router: Router,
    limiter: ListenerLimiter,
    stop: CancellationToken,
) {
    super::deflector::exempt(&stream);
    // Map messages are small and should not be delayed.
    let _ = stream.set_nodelay(true);
    let _ = rustix::net::sockopt::set_tcp_user_timeout(&stream, UNREAD_TIMEOUT.as_millis() as u32);
    let _ = socket2::SockRef::from(&stream).set_tcp_notsent_lowat(MAX_UNSENT);
    let Some(ends) = limiter.ends(&mut stream, peer, HEAD_TIMEOUT).await else { return };
    // Count a load balancer's connection against the client's address rather than the load balancer's.
    let permit = if ends.client == peer { None } else { limiter.admit(ends.client) };
    while_admitted(permit, ends.client, pin!(tls_connection(stream, ends, tls, router, limiter, stop))).await;
}

async fn tls_connection(
    stream: TcpStream,
    ConnectionEnds { client, local }: ConnectionEnds,
    tls: Option<Tls>,
    router: Router,
    limiter: ListenerLimiter,
    stop: CancellationToken,
) {
    let ends = move |extensions: &mut http::Extensions| {
        extensions.insert(ConnectInfo(client));
        local.and_then(|local| extensions.insert(LocalIp(local)));
    };
    let tls = match tls {
        Some(tls) if tls.former_url.is_none() => {
            let Some(is_plain) = is_plain(&stream).await else { return };
            (!is_plain).then_some(tls)
        }
        tls => tls,
    };
    let Some(Tls { acceptor, sharing, former_url }) = tls else { return serve(stream, ends, router, stop).await };
    // The TLS state takes several KiB, which plain connections shouldn't have to allocate.
    Box::pin(async move {
        if let Some(former_url) = former_url.filter(FormerUrl::is_in_use) {
            let Some(is_plain) = is_plain(&stream).await else { return };
            if is_plain {
                return serve(stream, ends, former_url.router(), stop).await;
            }
        }
        // This returns the relay's batching reader, because a TLS listener may also serve the relay.
        let Some(stream) = sharing.offer(stream, client).await else { return };
        let slot = limiter.handshake_slot(client).await;
        let accepted = tokio::time::timeout(HEAD_TIMEOUT, acceptor.accept(stream)).await;
        drop(slot);
        let ends = move |extensions: &mut http::Extensions| {
            ends(extensions);
            extensions.insert(ViaTls);
        };
        match accepted {
            Ok(Ok(stream)) => serve(stream, ends, router, stop).await,
            Ok(Err(error)) => tracing::debug!(%client, %error, "TLS handshake failed"),
            Err(_) => tracing::debug!(%client, "TLS handshake timed out"),
        }
    })
    .await;
}

/// Returns whether a connection starts without TLS, or `None` if it sends nothing.
async fn is_plain(stream: &TcpStream) -> Option<bool> {
    const HANDSHAKE_RECORD: u8 = 22;
    let mut first = [0];
    let Ok(Ok(1)) = tokio::time::timeout(HEAD_TIMEOUT, stream.peek(&mut first)).await else { return None };
    Some(first[0] != HANDSHAKE_RECORD)
}

/// Serves HTTP requests on a connection. `ends` adds the connection's client and local addresses to the extensions of
/// each request.
async fn serve<S, F>(stream: S, ends: F, router: Router, stop: CancellationToken)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    F: Fn(&mut http::Extensions) + Send + Sync + 'static,
{
    let cork = Cork::default();
    let stream = Corked::new(stream, cork.clone());
    let service = hyper::service::service_fn(move |mut request: hyper::Request<hyper::body::Incoming>| {
        ends(request.extensions_mut());
        request.extensions_mut().insert(cork.clone());
        router.clone().call(request.map(TimeoutBody::new))
    });
    let mut connection = hyper::server::conn::http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_TIMEOUT)
        .max_header_size(MAX_HEAD)
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades();
    let result = tokio::select! {
        result = &mut connection => result,
        () = stop.cancelled() => {
            Pin::new(&mut connection).graceful_shutdown();
            (&mut connection).await
        }
    };
    if let Err(error) = &result {
        tracing::debug!(%error, "connection closed with an error");
    }
    if !has_responded(&result) {
        return;
    }
    let Some(lingering) = connection.into_parts().map(|parts| Box::pin(linger(parts.io.into_inner()))) else { return };
    stop.run_until_cancelled(lingering).await;
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::Extension;
    use axum::routing::get;
    use quorumscale_limits::Limits;
    use quorumscale_web::TrustedProxies;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    /// Returns the server's response on this connection, or `None` if it was closed.
    async fn request_root(stream: &mut TcpStream) -> Option<String> {
        stream.write_all(b"GET / HTTP/1.1\r\nhost: a\r\n\r\n").await.ok()?;
        let mut response = vec![0; 4096];
        let length = stream.read(&mut response).await.ok().filter(|length| *length > 0)?;
        let response = String::from_utf8_lossy(&response[..length]).into_owned();
        Some(response.rsplit_once("\r\n\r\n").expect("a head").1.to_owned())
    }

    /// After a failover, thousands of these futures wait for a handshake at once.
    #[tokio::test]
    async fn connection_future_is_small() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let stream = TcpStream::connect(address).await.unwrap();
        let limiter = ListenerLimiter::new(Limits::default(), Arc::new(TrustedProxies::new(Vec::new())));
        let size =
            size_of_val(&tcp_connection(stream, address, None, Router::new(), limiter, CancellationToken::new()));
        assert!(size <= 4096, "{size} bytes");
    }

    #[tokio::test]
    async fn only_an_unavailable_response_closes_the_connection() {
        for (status, stays_open) in
            [(http::StatusCode::NOT_FOUND, true), (http::StatusCode::SERVICE_UNAVAILABLE, false)]
        {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let mut stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            let router = Router::new().route("/", get(move || std::future::ready(status)));
            let limiter = ListenerLimiter::new(Limits::default(), Arc::new(TrustedProxies::new(Vec::new())));
            tokio::spawn(tcp(listener.into(), None, router, limiter, CancellationToken::new()));
            assert!(request_root(&mut stream).await.is_some());
            assert_eq!(request_root(&mut stream).await.is_some(), stays_open, "{status}");
        }
    }

    #[tokio::test]
    async fn refusal_reaches_a_client_that_sends_its_whole_body_first() {
        for (host, status) in [("a".to_owned(), "HTTP/1.1 404"), ("a".repeat(MAX_HEAD), "HTTP/1.1 431")] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let mut stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            let limiter = ListenerLimiter::new(Limits::default(), Arc::new(TrustedProxies::new(Vec::new())));
            tokio::spawn(tcp(listener.into(), None, Router::new(), limiter, CancellationToken::new()));
            let head = format!("POST / HTTP/1.1\r\nhost: {host}\r\ncontent-length: 30000000\r\n\r\n");
            stream.write_all(head.as_bytes()).await.unwrap();
            stream.write_all(&vec![0; 30_000_000]).await.unwrap();
            let mut response = String::new();
            stream.read_to_string(&mut response).await.unwrap();
            assert!(response.starts_with(status), "{response}");
        }
    }

    #[tokio::test]
    async fn proxied_clients_are_limited_by_own_address() {
        let limits = Limits { connections: 4, ..Limits::default() };
        let proxies = Arc::new(TrustedProxies::new(vec!["127.0.0.0/8".parse().unwrap()]));
        let handler = async |ConnectInfo(client): ConnectInfo<SocketAddr>, Extension(local): Extension<LocalIp>| {
            format!("{client} at {}", local.0)
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let router = Router::new().route("/", get(handler));
        let limiter = ListenerLimiter::new(limits, proxies);
        tokio::spawn(tcp(listener.into(), None, router, limiter, CancellationToken::new()));
        let connect = async |header: &str| {
            let mut stream = TcpStream::connect(address).await.unwrap();
            stream.write_all(header.as_bytes()).await.unwrap();
            let response = request_root(&mut stream).await;
            (stream, response)
        };

        let (mut client, response) = connect("PROXY TCP4 192.0.2.1 192.0.2.9 4000 443\r\n").await;
        let expected = Some("192.0.2.1:4000 at 192.0.2.9".to_owned());
        assert_eq!(response, expected);
        let mut flood = Vec::new();
        for _ in 0..20 {
            flood.push(connect("PROXY TCP4 192.0.2.2 192.0.2.9 4000 443\r\n").await.0);
        }
        assert_eq!(
            request_root(&mut client).await,
            expected,
            "a flood from another address should not evict this client"
        );
        let mut left = 0;
        for stream in &mut flood {
            left += usize::from(request_root(stream).await.is_some());
        }
        assert_eq!(left, 3);
        let (_, direct) = connect("").await;
        assert!(direct.is_some_and(|direct| direct.starts_with("127.0.0.1:")), "the PROXY header should be optional");
    }
}
