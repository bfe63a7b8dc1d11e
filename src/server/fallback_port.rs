//! Serves the control protocol with TLS on port 443, for the clients of a plain HTTP URL.
//!
//! Unless its URL has a private address, a client that has dialed in the last two minutes only tries that port. It
//! doesn't verify the certificate there, because the Noise handshake authenticates the server.
//!
//! No one has asked for this port, so a program that has used it before keeps it, even if it starts later after a reboot.
//! The exception is a port that an admin has given to Funnel, which then gets its connections from this listener.

use super::deflector::Deflector;
use super::listener_limiter::ListenerLimiter;
use super::tailnets::Sites;
use super::{listen, sockets};
use axum::Router;
use axum::extract::Request;
use axum::response::IntoResponse;
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::{Config, FunnelListener, LiveConfig, ServerUrl};
use quorumscale_control::ViaFormerUrl;
use quorumscale_derp::{Certificate, PortSharing};
use quorumscale_funnel::SharedAddress;
use quorumscale_util::boxed;
use quorumscale_util::tls::generate_key;
use rcgen::{CertificateParams, DnType, Issuer};
use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The file in `data_dir` that exists while the port belongs to another program.
const TAKEN_FILE: &str = "fallback-port-taken";
/// How long that program may be stopped before it loses the port.
const RESERVED_FOR: Duration = Duration::from_secs(10 * 60);

pub struct FallbackPort {
    cluster: Cluster,
    config: LiveConfig,
    /// `None` if the port is turned off, or this replica's configuration gives it to another listener.
    address: Option<SocketAddr>,
    taken_file: PathBuf,
    /// When another program was last seen on the port.
    taken_at: Option<Instant>,
    listener: Option<Arc<TcpListener>>,
    /// The address while it is needed. Funnel then leaves it to this listener.
    shared: watch::Sender<Option<SharedAddress>>,
}

/// The parts that serve the port's connections.
pub struct Handlers {
    /// The main listener's certificate, if it has one.
    pub acceptor: Option<TlsAcceptor>,
    pub sharing: PortSharing,
    pub public: Router,
    pub limiter: ListenerLimiter,
    pub deflector: Deflector,
    pub sites: Arc<Sites>,
}

#[derive(Debug, thiserror::Error)]
enum PortError {
    #[error("another program uses it. If that is a proxy for this replica, set fallback_listen_addr to \"\"")]
    Taken,
    #[error("{0}. Run the replica with CAP_NET_BIND_SERVICE, or forward port 443 to a higher fallback_listen_addr")]
    Forbidden(io::Error),
    #[error("{0}. Check fallback_listen_addr")]
    Other(io::Error),
}

impl PortError {
    fn kind(&self) -> io::ErrorKind {
        match self {
            Self::Taken => io::ErrorKind::AddrInUse,
            Self::Forbidden(error) | Self::Other(error) => error.kind(),
        }
    }
}

impl FallbackPort {
    /// Opens the port at once if it is needed, before Funnel can.
    pub fn new(file: &Config, config: LiveConfig, cluster: Cluster) -> Self {
        let taken_file = file.data_dir.join(TAKEN_FILE);
        let taken_at = taken_file.exists().then(Instant::now);
        let (address, shared) = (address(file), watch::Sender::new(None));
        let mut port = Self { cluster, config, address, taken_file, taken_at, listener: None, shared };
        // The first check reports the error.
        let _ = port.reconcile();
        port
    }

    pub fn address(&self) -> Option<SocketAddr> {
        self.address
    }

    pub fn shared_address(&self) -> watch::Receiver<Option<SharedAddress>> {
        self.shared.subscribe()
    }

    /// Runs until the future is dropped.
    pub async fn run(mut self, handlers: Handlers) {
        let mut serving = None;
        loop {
            let result = self.reconcile();
            match (&self.listener, &serving) {
                (Some(listener), None) => serving = Some(handlers.serve(listener, &self.config).drop_guard()),
                (None, _) => serving = None,
                _ => {}
            }
            let stranded: usize = handlers.sites.hubs().iter().map(|hub| hub.clients_that_cannot_redial()).sum();
            if stranded > 0 {
                self.remember_named_clients();
            }
            self.cluster.report(Concern::PlainHttp, self.problem(result.err(), stranded));
            self.cluster.metronome().tick(CHECK_INTERVAL).await;
        }
    }

    /// Keeps the port open on all replicas from now on. After a restart or a failover, these clients could not connect
    /// to show that they need it.
    fn remember_named_clients(&self) {
        let url = self.config.borrow().server_url.clone();
        if !url.is_https() && url.reconnects() {
            self.cluster.note_named_clients();
        }
    }

    fn is_needed(&self) -> bool {
        let needs_port = |url: &ServerUrl| !url.reconnects() || !url.is_https() && self.cluster.has_named_clients();
        let former_needs_port = |url: &str| url.parse::<ServerUrl>().is_ok_and(|url| needs_port(&url));
        let serves_clients = !self.cluster.is_witness(self.cluster.id()) && !self.cluster.is_removed();
        serves_clients
            && (needs_port(&self.config.borrow().server_url)
                || self.cluster.view().former_urls().any(former_needs_port))
    }

    /// Opens or closes the port.
    fn reconcile(&mut self) -> Result<(), PortError> {
        let wanted = self.address.filter(|_| self.is_needed());
        let result = self.listen_on(wanted);
        let error = result.as_ref().err().map(PortError::kind);
        self.shared.send_replace(wanted.map(|address| SharedAddress { address, error }));
        result
    }

    fn listen_on(&mut self, wanted: Option<SocketAddr>) -> Result<(), PortError> {
        match wanted {
            None => self.listener = None,
            Some(address) if self.listener.is_none() => {
                self.listener = Some(Arc::new(self.take(address)?));
                tracing::info!("listening on {address} for the clients that reconnect with TLS");
            }
            Some(_) => {}
        }
        Ok(())
    }

    fn take(&mut self, address: SocketAddr) -> Result<TcpListener, PortError> {
        let is_for_ingress =
            self.cluster.view().is_ingress_enabled() && ingress_address(&self.config.borrow(), address).is_some();
        let is_reserved = !is_for_ingress && self.taken_at.is_some_and(|time| time.elapsed() < RESERVED_FOR);
        let result =
            if is_reserved { sockets::check_tcp(address).map(|()| None) } else { sockets::bind_tcp(address).map(Some) };
        match result {
            Ok(Some(listener)) => {
                // Without the file, the port is only taken sooner after a restart.
                let _ = self.taken_at.take().map(|_| std::fs::remove_file(&self.taken_file));
                Ok(listener)
            }
            Ok(None) => Err(PortError::Taken),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                // This replica's own ingress may be about to release the port.
                if !is_for_ingress && self.taken_at.replace(Instant::now()).is_none() {
                    let _ = std::fs::write(&self.taken_file, "");
                }
                Err(PortError::Taken)
            }
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Err(PortError::Forbidden(error)),
            Err(error) => Err(PortError::Other(error)),
        }
    }

    /// `stranded` is the number of clients that were asked to dial again, and didn't arrive.
    fn problem(&self, error: Option<PortError>, stranded: usize) -> Option<String> {
        const EFFECT: &str =
            "cannot reconnect after a failure, because a plain HTTP server_url makes them dial port 443";
        let has_peers = self.cluster.peer_addresses().len() > 1;
        match (error, self.address) {
            (Some(error), Some(address)) if has_peers || stranded > 0 => {
                Some(format!("its clients {EFFECT}, and it cannot listen on {address}: {error}"))
            }
            _ if stranded > 0 => Some(format!(
                "{stranded} of its clients {EFFECT}, which they don't reach. Open or forward that port and restart those \
                 clients, or move to HTTPS (docs/guides/client-access.md)"
            )),
            _ => None,
        }
    }
}

/// Returns the address to listen on. If Funnel would open the same port, its address is used, so that they can share it.
fn address(file: &Config) -> Option<SocketAddr> {
    let wanted = file.fallback_listen_addr?;
    if sockets::tcp_listeners(file).iter().any(|(_, other)| sockets::overlaps(wanted, *other)) {
        return None;
    }
    Some(ingress_address(file, wanted).unwrap_or(wanted))
}

/// Returns the address of Funnel's own listener that conflicts with `wanted`.
fn ingress_address(config: &Config, wanted: SocketAddr) -> Option<SocketAddr> {
    config.funnel.ports.iter().find_map(|port| match port.listener {
        FunnelListener::Own(other) if sockets::overlaps(wanted, other) => Some(other),
        _ => None,
    })
}

/// Generates a certificate whose issuer differs from its subject. Clients accept any, but if the two are equal, they
/// show a health warning about an intercepted connection.
fn temporary_acceptor() -> Result<TlsAcceptor, Box<dyn Error>> {
    let named = |name: &str| {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params
    };
    let (key, issuer) = (generate_key()?, Issuer::new(named("Quorumscale"), generate_key()?));
    let chain = named("Quorumscale client protocol").signed_by(&key, &issuer)?.pem();
    let origin = Path::new("the temporary certificate");
    let certificate = Certificate::from_pem(origin, chain.as_bytes(), key.serialize_pem().as_bytes())?;
    Ok(TlsAcceptor::from(certificate.server_config()?))
}

impl Handlers {
    /// Serves a listener until the returned token is canceled.
    fn serve(&self, listener: &Arc<TcpListener>, config: &LiveConfig) -> CancellationToken {
        let stop = CancellationToken::new();
        let configured = self.acceptor.clone().filter(|_| config.borrow().tls.is_some());
        match configured.map_or_else(temporary_acceptor, Ok) {
            Ok(acceptor) => {
                self.deflector.add(listener);
                let tls = listen::Tls { acceptor, sharing: self.sharing.clone(), former_url: None };
                boxed::spawn(listen::tcp(
                    listener.clone(),
                    Some(tls),
                    self.router(config.clone()),
                    self.limiter.clone(),
                    stop.clone(),
                ));
            }
            Err(error) => tracing::error!(%error, "cannot create a certificate for fallback_listen_addr"),
        }
        stop
    }

    /// Returns a router for the control protocol only, because a firewall may be meant to hide the console and the API.
    fn router(&self, config: LiveConfig) -> Router {
        let public = self.public.clone();
        Router::new().fallback(move |mut request: Request| async move {
            // Otherwise, TLS would suggest that the client has moved to the new URL.
            let has_moved = config.borrow().server_url.is_https();
            if has_moved {
                request.extensions_mut().insert(ViaFormerUrl);
            }
            match request.uri().path() {
                "/ts2021" => public.oneshot(request).await,
                _ => Ok((http::StatusCode::NOT_FOUND, "This port only serves Tailscale clients.\n").into_response()),
            }
        })
    }
}
