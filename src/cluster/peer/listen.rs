//! The peer port, which accepts connections from replicas that have the cluster secret.

use super::identity::Checker;
use super::relay_link::{self, RelayInbox};
use super::server::PeerService;
use super::tls::{self, PeerTls};
use crate::formation::PodService;
use crate::invite::{self, InvitationService};
use crate::wire::{Peer, Pods, grpc};
use quorumscale_limits::{ConnectionLimiter, SourceNetwork};
use quorumscale_util::boxed;
use rustls::pki_types::CertificateDer;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::server::Connected;

/// The handshake timeout.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of accepted connections that may queue for the server.
const ACCEPT_QUEUE: usize = 16;
/// The minimum interval between log messages about rejected connections.
const REJECTION_LOG_INTERVAL: Duration = Duration::from_secs(10);
const PING_INTERVAL: Duration = Duration::from_secs(5);
const PING_TIMEOUT: Duration = Duration::from_secs(10);
const STREAM_WINDOW: u32 = 4 << 20;
const CONNECTION_WINDOW: u32 = 8 << 20;
/// The maximum number of calls that a peer may cancel before they are handled, equal to the number it can have in
/// flight. Beyond this, HTTP/2 closes the whole connection. The default of 20 was exceeded when a thousand clients
/// registered at once on a busy host.
const MAX_PENDING_RESETS: usize = crate::write::IN_FLIGHT;

/// The listening port.
pub struct Listener {
    socket: TcpListener,
    tls: PeerTls,
    handshakes: ConnectionLimiter,
    relay: RelayInbox,
}

impl Listener {
    /// Listens on an address. `handshakes` limits how many handshakes run at one time.
    pub async fn bind(address: SocketAddr, tls: PeerTls, handshakes: usize) -> io::Result<Self> {
        Ok(Self {
            socket: TcpListener::bind(address).await?,
            tls,
            handshakes: ConnectionLimiter::new(handshakes),
            relay: RelayInbox::default(),
        })
    }

    /// Passes the connections of other relays to `relay`.
    pub fn with_relay(self, relay: RelayInbox) -> Self {
        Self { relay, ..self }
    }

    /// Serves connections until the future is dropped.
    pub async fn serve(self, server: PeerService, checker: Checker, pods: PodService) {
        self.serve_services(server.reception(), Some(service(server, checker)), pods).await;
    }

    /// Serves a server that has no replica yet, until the future is dropped.
    pub async fn serve_empty(self, pods: PodService) {
        self.serve_services(InvitationService::new(Weak::new()), None, pods).await;
    }

    async fn serve_services(
        self,
        reception: InvitationService,
        peers: Option<InterceptedService<grpc::Server<dyn Peer>, Checker>>,
        pods: PodService,
    ) {
        let (sender, accepted) = mpsc::channel(ACCEPT_QUEUE);
        let accept = accept(self.socket, (self.tls, reception), self.handshakes, self.relay, sender);
        let serve = tonic::transport::Server::builder()
            .http2_keepalive_interval(Some(PING_INTERVAL))
            .http2_keepalive_timeout(Some(PING_TIMEOUT))
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .http2_max_pending_accept_reset_streams(Some(MAX_PENDING_RESETS))
            .add_optional_service(peers)
            .add_service(grpc::Server::<dyn Pods>(Arc::new(pods)))
            .serve_with_incoming(tokio_stream::wrappers::ReceiverStream::new(accepted));
        // Neither task is useful without the other.
        tokio::select! {
            () = accept => {}
            served = serve => if let Err(error) = served {
                tracing::error!("the peer server failed: {error}");
            }
        }
    }
}

/// Returns the gRPC service, which checks the identity of each call first.
pub fn service(server: PeerService, checker: Checker) -> InterceptedService<grpc::Server<dyn Peer>, Checker> {
    InterceptedService::new(grpc::Server(Arc::new(server)), checker)
}

async fn accept(
    socket: TcpListener,
    (tls, reception): (PeerTls, InvitationService),
    handshakes: ConnectionLimiter,
    relay: RelayInbox,
    accepted: mpsc::Sender<io::Result<PeerStream>>,
) {
    let last_rejection_log = Arc::new(std::sync::Mutex::new(None));
    loop {
        let (stream, address) = match socket.accept().await {
            Ok(connection) => connection,
            Err(error) => {
                // The process has most likely run out of file descriptors. Wait for some to close.
                tracing::warn!("cannot accept a peer's connection: {error}");
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            }
        };
        let (tls, reception, accepted, last_rejection_log) =
            (tls.clone(), reception.clone(), accepted.clone(), last_rejection_log.clone());
        let relay = relay.clone();
        let permit = handshakes.enter(SourceNetwork::of(address.ip()));
        boxed::spawn(async move {
            let done = tokio::select! {
                done = receive(&tls, &reception, stream, address) => done,
                () = permit.evicted() => return,
            };
            drop(permit);
            match done {
                Ok(Some(peer)) if peer.stream.get_ref().1.alpn_protocol() == Some(relay_link::ALPN) => {
                    relay.offer(peer.stream)
                }
                // An error means that the server has stopped.
                Ok(Some(stream)) => drop(accepted.send(Ok(stream)).await),
                Ok(None) => {}
                Err(error) => log_rejection(&last_rejection_log, address, &error),
            }
        });
    }
}

/// Accepts a replica's connection. An applicant is served inline instead, and counts as a handshake until it finishes.
async fn receive(
    tls: &PeerTls,
    reception: &InvitationService,
    stream: TcpStream,
    address: SocketAddr,
) -> io::Result<Option<PeerStream>> {
    match tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake(tls, reception, stream)).await {
        Ok(Ok(Incoming::Replica(stream))) => Ok(Some(stream)),
        Ok(Ok(Incoming::Applicant(stream))) => {
            if let Err(error) = reception.serve(stream, address).await {
                tracing::info!("the connection from joining server {} failed: {error}", address.ip());
            }
            Ok(None)
        }
        Ok(Err(error)) => Err(error),
        Err(_) => Ok(None),
    }
}

/// The other end of an incoming connection.
enum Incoming {
    Replica(PeerStream),
    /// An applicant with an invitation.
    Applicant(TlsStream<TcpStream>),
}

async fn handshake(tls: &PeerTls, reception: &InvitationService, stream: TcpStream) -> io::Result<Incoming> {
    stream.set_nodelay(true)?;
    let client_start = LazyConfigAcceptor::new(rustls::server::Acceptor::default(), stream).await?;
    let wants_to_join =
        client_start.client_hello().alpn().is_some_and(|mut protocols| protocols.any(|name| name == invite::ALPN));
    if wants_to_join && reception.is_open() {
        return Ok(Incoming::Applicant(client_start.into_stream(tls.applicant_config()).await?));
    }
    let stream = client_start.into_stream(tls.acceptor().config().clone()).await?;
    let certificate = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
    let certificate = certificate.ok_or_else(|| io::Error::other("no certificate"))?.clone().into_owned();
    Ok(Incoming::Replica(PeerStream { stream, info: PeerInfo { certificate: Arc::new(certificate) } }))
}

fn log_rejection(last: &std::sync::Mutex<Option<Instant>>, address: SocketAddr, error: &io::Error) {
    let mut last = last.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    if last.is_some_and(|at| at.elapsed() < REJECTION_LOG_INTERVAL) {
        return;
    }
    *last = Some(Instant::now());
    if tls::is_other_secret(error) {
        tracing::warn!("a peer at {} has a different cluster secret: all replicas must use the same one", address.ip());
    } else {
        tracing::debug!("rejected a connection from {address} to the peer port: {error}");
    }
}

/// The connection of a replica that has the secret.
struct PeerStream {
    stream: TlsStream<TcpStream>,
    info: PeerInfo,
}

/// The certificate of the replica at the other end.
#[derive(Clone)]
pub struct PeerInfo {
    pub certificate: Arc<CertificateDer<'static>>,
}

impl Connected for PeerStream {
    type ConnectInfo = PeerInfo;
    fn connect_info(&self) -> PeerInfo {
        self.info.clone()
    }
}

impl AsyncRead for PeerStream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl AsyncWrite for PeerStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffers: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, buffers)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
