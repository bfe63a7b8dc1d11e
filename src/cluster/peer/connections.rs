//! Persistent connections to other replicas, which reconnect automatically.

use super::acknowledged::Acknowledged;
use super::identity::Sender;
use super::tls::{self, PeerTls};
use crate::feed::Feed;
use crate::peer::round_trips::RoundTrips;
use crate::wire::{PeerClient, grpc};
use arc_swap::ArcSwap;
use hyper_util::rt::TokioIo;
use quorumscale_state::ReplicaId;
use std::collections::HashMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Channel, Endpoint};

/// The timeout for connecting, including the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// A connection is closed if a ping times out. Nothing else would detect a dead connection after the peer loses power.
const PING_INTERVAL: Duration = Duration::from_secs(2);
const PING_TIMEOUT: Duration = Duration::from_secs(3);
/// The HTTP/2 window sizes, large enough for a fast long-distance link.
const STREAM_WINDOW: u32 = 4 << 20;
const CONNECTION_WINDOW: u32 = 8 << 20;
/// The maximum number of cached connections, far more than a cluster needs. Beyond it, all are dropped and reopened on
/// demand.
const LINKS: usize = 256;
/// The URL in all requests. The connectors know the real addresses.
const URL: &str = "http://replica.quorumscale.internal";

/// A client for one replica.
pub type MemberClient = PeerClient<InterceptedService<Transport, Sender>>;

#[cfg(not(any(test, feature = "testing")))]
type Transport = Channel;
#[cfg(any(test, feature = "testing"))]
type Transport = crate::testing::network::Transport;

/// How connections are established.
enum Dialer {
    Tls(PeerTls),
    #[cfg(any(test, feature = "testing"))]
    Simulated(Box<dyn crate::testing::Dialer>),
}

/// The purpose of a connection. Each purpose has its own connection, so that a snapshot or many log
/// entries cannot delay a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ConnectionPurpose {
    Log,
    Heartbeat,
    Snapshot,
    /// Forwarded commands, reads, status and membership.
    Calls,
}

/// Why the last attempt to connect failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConnectProblem {
    /// The port refuses connections: no process listens there.
    Refused,
    /// The two replicas have different secrets.
    OtherSecret,
    /// A different replica is listening at this address.
    OtherReplica,
    /// Any other reason, as text.
    Other(String),
}

/// The last attempt to connect to a replica failed.
#[derive(Debug, thiserror::Error)]
#[error("{}", .problem.describe(*.id, .address, .secret_path))]
pub struct ConnectError {
    id: ReplicaId,
    address: String,
    problem: ConnectProblem,
    secret_path: PathBuf,
}

type Peer = (ReplicaId, String);

/// All connections of this replica.
pub struct PeerConnections {
    pub round_trips: RoundTrips,
    pub acknowledged: Acknowledged,
    pub debug_reporter: super::debug_report::Reporter,
    own: ReplicaId,
    dialer: Dialer,
    secret_path: PathBuf,
    feed: Arc<Feed>,
    channels: Mutex<HashMap<(Peer, ConnectionPurpose), Transport>>,
    problems: Arc<Mutex<HashMap<Peer, ConnectProblem>>>,
    members: ArcSwap<HashMap<ReplicaId, String>>,
    /// The addresses to dial instead of those in the membership. See `peer_monitor/relocation.rs`.
    redirects: Mutex<HashMap<Peer, String>>,
}

impl PeerConnections {
    pub fn new(own: ReplicaId, tls: PeerTls, secret_path: PathBuf, feed: Arc<Feed>) -> Self {
        Self::over(Dialer::Tls(tls), own, secret_path, feed)
    }

    /// Uses a simulated network.
    #[cfg(any(test, feature = "testing"))]
    pub fn simulated(own: ReplicaId, dialer: Box<dyn crate::testing::Dialer>, feed: Arc<Feed>) -> Self {
        Self::over(Dialer::Simulated(dialer), own, PathBuf::from("secret"), feed)
    }

    fn over(dialer: Dialer, own: ReplicaId, secret_path: PathBuf, feed: Arc<Feed>) -> Self {
        Self {
            round_trips: RoundTrips::default(),
            debug_reporter: Default::default(),
            own,
            dialer,
            secret_path,
            feed,
            channels: Mutex::default(),
            problems: Arc::default(),
            members: ArcSwap::default(),
            redirects: Mutex::default(),
            acknowledged: Acknowledged::default(),
        }
    }

    /// Sets the addresses of the members, from the newest membership.
    pub fn set_members(&self, members: HashMap<ReplicaId, String>) {
        if **self.members.load() != members {
            self.members.store(Arc::new(members));
        }
    }

    /// Returns a member's address, or `None` if the replica is not a known member.
    pub fn member_address(&self, id: ReplicaId) -> Option<String> {
        self.members.load().get(&id).cloned()
    }

    /// Sends the calls for a replica at `address` to another address, or stops doing so with `None`.
    pub fn redirect(&self, target: ReplicaId, address: &str, to: Option<&str>) {
        let mut redirects = self.redirects.lock().unwrap_or_else(PoisonError::into_inner);
        redirects.retain(|(id, _), _| *id != target);
        redirects.extend(to.map(|to| ((target, address.to_owned()), to.to_owned())));
    }

    /// Returns the address to dial for a replica that is known by `address`.
    pub(super) fn resolve(&self, target: ReplicaId, address: &str) -> Peer {
        let peer = (target, address.to_owned());
        let redirects = self.redirects.lock().unwrap_or_else(PoisonError::into_inner);
        redirects.get(&peer).map_or(peer, |to| (target, to.clone()))
    }

    /// Returns a client for a replica at an address. This is cheap: the client connects when it is
    /// used, and shares its connection with other clients for the same purpose. Must be called on
    /// the runtime of the connection.
    pub fn client(&self, target: ReplicaId, address: &str, purpose: ConnectionPurpose) -> MemberClient {
        let peer = self.resolve(target, address);
        let mut channels = self.channels.lock().unwrap_or_else(PoisonError::into_inner);
        if channels.len() >= LINKS {
            channels.clear();
        }
        let channel = channels.entry((peer.clone(), purpose)).or_insert_with(|| self.connect(peer)).clone();
        let sender =
            Sender { own: self.own, target, feed: self.feed.clone(), acknowledged: self.acknowledged.by(target) };
        PeerClient(grpc::Client::new(InterceptedService::new(channel, sender)))
    }

    /// Returns why a replica cannot be reached, if the last attempt to connect failed.
    pub fn problem(&self, target: ReplicaId, address: &str) -> Option<ConnectProblem> {
        let problems = self.problems.lock().unwrap_or_else(PoisonError::into_inner);
        problems.get(&self.resolve(target, address)).cloned()
    }

    /// Returns the last connection failure as an error for administrators.
    pub fn connect_error(&self, id: ReplicaId, address: &str) -> Option<ConnectError> {
        let problem = self.problem(id, address)?;
        Some(ConnectError { id, address: address.to_owned(), problem, secret_path: self.secret_path.clone() })
    }

    /// Returns the text of [`Self::connect_error`].
    pub fn explain(&self, id: ReplicaId, address: &str) -> Option<String> {
        self.connect_error(id, address).map(|error| error.to_string())
    }

    fn connect(&self, peer: Peer) -> Transport {
        match &self.dialer {
            #[cfg(not(any(test, feature = "testing")))]
            Dialer::Tls(tls) => self.connect_over(tls.clone(), peer),
            #[cfg(any(test, feature = "testing"))]
            Dialer::Tls(tls) => Transport::Real(self.connect_over(tls.clone(), peer)),
            #[cfg(any(test, feature = "testing"))]
            Dialer::Simulated(dialer) => {
                let (problems, secret_path) = (self.problems.clone(), self.secret_path.clone());
                let (target, address) = peer.clone();
                let observer = move |error: Option<&io::Error>| note(&problems, &peer, &secret_path, error);
                Transport::Simulated(dialer.dial(target, &address, Arc::new(observer)))
            }
        }
    }

    fn connect_over(&self, tls: PeerTls, peer: Peer) -> Channel {
        let (problems, secret_path) = (self.problems.clone(), self.secret_path.clone());
        let connector = tower::service_fn(move |_: http::Uri| {
            let (tls, problems, secret_path, peer) = (tls.clone(), problems.clone(), secret_path.clone(), peer.clone());
            async move {
                let result = dial(tls.connector(), &peer).await;
                note(&problems, &peer, &secret_path, result.as_ref().err());
                result.map(TokioIo::new)
            }
        });
        Endpoint::from_static(URL)
            .http2_keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(PING_TIMEOUT)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .connect_with_connector_lazy(connector)
    }
}

/// Returns whether a call failed before any part of it was sent.
pub fn never_sent(status: &tonic::Status) -> bool {
    let mut source = std::error::Error::source(status);
    while let Some(error) = source {
        if error.is::<tonic::ConnectError>() {
            return true;
        }
        source = error.source();
    }
    false
}

/// Connects to whichever replica or pod listens at an address. The channel does not reconnect.
pub async fn connect_once(tls: &PeerTls, address: &str) -> io::Result<Channel> {
    let mut stream = Some(dial(tls.connector(), &(tls::ANY_REPLICA, address.to_owned())).await?);
    let connector = tower::service_fn(move |_: http::Uri| {
        std::future::ready(stream.take().map(TokioIo::new).ok_or_else(|| io::Error::other("the connection closed")))
    });
    Endpoint::from_static(URL).connect_with_connector(connector).await.map_err(io::Error::other)
}

pub(super) async fn dial(
    tls: tokio_rustls::TlsConnector,
    (target, address): &Peer,
) -> io::Result<TlsStream<TcpStream>> {
    let connect = async {
        let stream = quorumscale_util::connect::to(address.as_str()).await?;
        stream.set_nodelay(true)?;
        tls.connect(tls::server_name(*target), stream).await
    };
    let late = |_| io::Error::new(io::ErrorKind::TimedOut, format!("no response within {CONNECT_TIMEOUT:?}"));
    tokio::time::timeout(CONNECT_TIMEOUT, connect).await.map_err(late)?
}

/// Records why a replica is unreachable, and logs when the reason changes.
fn note(
    problems: &Mutex<HashMap<Peer, ConnectProblem>>,
    peer: &Peer,
    secret_path: &std::path::Path,
    error: Option<&io::Error>,
) {
    let problem = error.map(ConnectProblem::of);
    let mut problems = problems.lock().unwrap_or_else(PoisonError::into_inner);
    if problems.get(peer) == problem.as_ref() {
        return;
    }
    if problems.len() >= LINKS {
        problems.clear();
    }
    match problem {
        None => {
            problems.remove(peer);
            tracing::info!("replica {} at {} is reachable", peer.0, peer.1);
        }
        Some(problem) => {
            tracing::warn!("{}", problem.describe(peer.0, &peer.1, secret_path));
            problems.insert(peer.clone(), problem);
        }
    }
}

impl ConnectProblem {
    fn of(error: &io::Error) -> Self {
        if error.kind() == io::ErrorKind::ConnectionRefused {
            Self::Refused
        } else if tls::is_other_secret(error) {
            Self::OtherSecret
        } else if tls::is_other_replica(error) {
            Self::OtherReplica
        } else {
            Self::Other(error.to_string())
        }
    }

    fn describe(&self, id: ReplicaId, address: &str, secret_path: &std::path::Path) -> String {
        match self {
            Self::Refused => format!("replica {id} is not running at {address}: connection refused"),
            Self::OtherSecret => format!(
                "replica {id} at {address} rejected our certificate: its secret differs from {}",
                secret_path.display()
            ),
            Self::OtherReplica => format!("the server at {address} is not replica {id}: correct the address"),
            Self::Other(reason) => format!("replica {id} at {address} cannot be reached: {reason}"),
        }
    }
}
