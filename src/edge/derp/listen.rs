//! The relay's dedicated TLS listener. It serves HTTP/1.1, which the protocol upgrade requires.

use super::fast_start::{ResponseSuppressor, SuppressibleStream};
use super::port_sharing::PortSharing;
use super::relay::{HandshakePermit, Relay};
use super::session::HANDSHAKE_TIMEOUT;
use axum::Router;
use axum::body::Body;
use axum::extract::ConnectInfo;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use quorumscale_limits::accept_client;
use quorumscale_web::TrustedProxies;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tower::ServiceExt;

/// The maximum lifetime of a connection that isn't upgraded. Probes need only one request each.
const PLAIN_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum size of a request head.
const MAX_HEAD: usize = 16 * 1024;
/// The delay after a failed accept, for example when file descriptors run out. Avoids a busy loop.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Serves `router` (which includes [`super::router`]) over TLS, until [`Relay::shutdown`].
///
/// `tls` comes from [`super::Certificate::server_config`]. At most 1,024 connections can be in their handshake at a
/// time. Beyond that, the address with the most connections loses its oldest one. `proxies` can report the client's
/// address through the PROXY protocol. `sharing` first offers each connection to another service on the same port.
pub async fn serve_relay(
    listener: TcpListener,
    tls: Arc<rustls::ServerConfig>,
    relay: Relay,
    router: Router,
    proxies: Arc<TrustedProxies>,
    sharing: PortSharing,
) {
    let acceptor = TlsAcceptor::from(tls);
    let tasks = relay.inner.tasks.clone();
    loop {
        let accepted = tokio::select! {
            () = relay.inner.stopping.cancelled() => return,
            accepted = accept_client(&listener) => accepted,
        };
        match accepted {
            Ok((mut stream, peer)) => {
                let permit = relay.handshake_permit(peer.ip());
                let (acceptor, router, relay, proxies, sharing) =
                    (acceptor.clone(), router.clone(), relay.clone(), proxies.clone(), sharing.clone());
                tasks.spawn(async move {
                    let ends = while_admitted(&relay, &permit, proxies.ends(&mut stream, peer, HANDSHAKE_TIMEOUT));
                    let Some(client) = ends.await.flatten().map(|ends| ends.client) else { return };
                    // Count a load balancer's connection against the client's address rather than its own.
                    let permit = if client == peer { permit } else { relay.handshake_permit(client.ip()) };
                    let connection = connection(stream, client, sharing, acceptor, router, permit.clone());
                    while_admitted(&relay, &permit, connection).await;
                });
            }
            Err(e) => {
                tracing::warn!("relay: failed to accept connection: {e}");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

/// Returns the result of `future`, or `None` if the connection is evicted or the relay stops.
async fn while_admitted<T>(relay: &Relay, permit: &HandshakePermit, future: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        output = future => Some(output),
        () = permit.evicted() => {
            relay.inner.meters.refused_busy.increment(1);
            None
        }
        () = relay.inner.stopping.cancelled() => None,
    }
}

async fn connection(
    stream: TcpStream,
    peer: SocketAddr,
    sharing: PortSharing,
    acceptor: TlsAcceptor,
    router: Router,
    permit: HandshakePermit,
) {
    let _ = stream.set_nodelay(true);
    let Some(stream) = sharing.offer(stream, peer).await else { return };
    let stream = match timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream)).await {
        Ok(Ok(stream)) => stream,
        Ok(Err(e)) => return tracing::debug!(%peer, "relay: TLS failed: {e}"),
        Err(_) => return tracing::debug!(%peer, "relay: TLS handshake timed out"),
    };
    let suppressor = ResponseSuppressor::default();
    let io = TokioIo::new(SuppressibleStream::new(stream, suppressor.clone()));
    let service = service_fn(move |mut request: Request<Incoming>| {
        let extensions = request.extensions_mut();
        extensions.insert(ConnectInfo(peer));
        extensions.insert(permit.clone());
        extensions.insert(suppressor.clone());
        router.clone().oneshot(request.map(Body::new))
    });
    let serving = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HANDSHAKE_TIMEOUT)
        .max_buf_size(MAX_HEAD)
        .serve_connection(io, service)
        .with_upgrades();
    // This finishes when the connection is upgraded and the client's own task takes over.
    match timeout(PLAIN_TIMEOUT, serving).await {
        Ok(Ok(())) => {}
        Ok(Err(e)) => tracing::debug!(%peer, "relay: HTTP failed: {e}"),
        Err(_) => tracing::debug!(%peer, "relay: closed a connection that was not upgraded"),
    }
}
