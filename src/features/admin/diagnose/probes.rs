//! Sends the requests of a diagnosis to nodes, and validates their responses.

use super::types::PathKind;
use crate::nodes::health::{self, NodeHealth, safe_text};
use quorumscale_cluster::{C2nError, C2nRequest, Cluster};
use quorumscale_state::{Node, NodeId};
use serde::Deserialize;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const TIME_LIMIT: Duration = Duration::from_secs(3);
/// No ping starts after this time, which is long enough for WireGuard to repeat a lost handshake.
const PING_PERIOD: Duration = Duration::from_secs(8);
/// A new connection starts on a relay. Clients get this many rounds of pings to find a direct path.
const MAX_ROUNDS: usize = 8;
const PAUSE: Duration = Duration::from_millis(400);
const MAX_ERROR: usize = 200;

/// The parts of `ipn.Prefs` that affect outgoing connections.
#[derive(Clone, Debug, Deserialize)]
pub struct Preferences {
    #[serde(rename = "RouteAll")]
    pub accepts_routes: bool,
    #[serde(rename = "CorpDNS")]
    pub accepts_dns: bool,
    /// A node ID, or empty.
    #[serde(rename = "ExitNodeID", default)]
    pub exit_node: String,
}

/// The pings that a source is asked to send.
#[derive(Clone, Copy, Debug)]
pub struct PingOrder {
    pub source: NodeId,
    /// The destination, which the client must have a route to.
    pub destination: IpAddr,
    /// The peer that the packets should go to.
    pub hop: IpAddr,
}

/// The best results of all rounds.
#[derive(Debug)]
pub struct Pings {
    pub path: Result<Pong, PingError>,
    pub tunnel: Result<(), PingError>,
}

/// A peer's response to a ping outside the tunnel.
#[derive(Debug)]
pub struct Pong {
    /// An address of the peer that responded.
    pub peer: Option<IpAddr>,
    pub through: Through,
    pub latency: Duration,
}

#[derive(Clone, Copy, Debug)]
pub enum Through {
    Direct(SocketAddr),
    PeerRelay(SocketAddr),
    Relay(u32),
}

#[derive(Debug, PartialEq, Eq)]
pub enum PingError {
    /// The peer did not respond, provided that the source sent the ping.
    Silence,
    /// The source's client could not send the ping, for this reason.
    Refused(String),
    /// The request or its result was lost between the server and the source.
    Request(C2nError),
}

/// `tailcfg.PingResponse`.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct PingResponse {
    err: String,
    #[serde(rename = "NodeIP")]
    node_ip: String,
    latency_seconds: f64,
    endpoint: String,
    /// `IP:PORT:vni:NUMBER`.
    peer_relay: String,
    #[serde(rename = "DERPRegionID")]
    region: u32,
}

pub async fn preferences(cluster: &Cluster, node: &Node) -> Result<Preferences, C2nError> {
    let response = cluster.ask_node(node.id, C2nRequest::Preferences, TIME_LIMIT).await?;
    serde_json::from_slice(&response.body).map_err(|_| C2nError::Malformed)
}

/// Returns a client's warnings, or `None` if there is no client.
pub async fn health(cluster: &Cluster, node: Option<&Arc<Node>>) -> Option<NodeHealth> {
    let client = node.filter(|node| node.wireguard.is_none())?;
    Some(health::of_client(cluster, client.id, TIME_LIMIT).await)
}

/// Repeats both pings until the tunnel works over a direct path, or the time is up.
pub async fn ping(cluster: &Cluster, order: Option<PingOrder>) -> Option<Pings> {
    let (order, started) = (order?, Instant::now());
    let mut best = Pings { path: Err(PingError::Silence), tunnel: Err(PingError::Silence) };
    for _ in 0..MAX_ROUNDS {
        let tunnel = async { send(cluster, order.source, C2nRequest::TunnelPing(order.hop)).await.map(drop) };
        let (path, tunnel) = tokio::join!(send(cluster, order.source, C2nRequest::PathPing(order.destination)), tunnel);
        best = Pings { path: or_earlier(path.and_then(Pong::of), best.path), tunnel: or_earlier(tunnel, best.tunnel) };
        let is_direct = best.path.as_ref().is_ok_and(|pong| pong.through.kind() == PathKind::Direct);
        let is_lost = matches!(best.path, Err(PingError::Request(_)));
        if is_direct && best.tunnel.is_ok() || is_lost || started.elapsed() >= PING_PERIOD {
            break;
        }
        tokio::time::sleep(PAUSE).await;
    }
    Some(best)
}

/// Returns the latest success, or else the latest error.
fn or_earlier<T>(latest: Result<T, PingError>, earlier: Result<T, PingError>) -> Result<T, PingError> {
    latest.or_else(|error| earlier.or(Err(error)))
}

async fn send(cluster: &Cluster, source: NodeId, ping: C2nRequest) -> Result<PingResponse, PingError> {
    let response = cluster.ask_node(source, ping, TIME_LIMIT).await.map_err(|error| match error {
        C2nError::TimedOut(_) => PingError::Silence,
        other => PingError::Request(other),
    })?;
    match serde_json::from_slice::<PingResponse>(&response.body) {
        Ok(response) if response.err.is_empty() => Ok(response),
        Ok(response) => Err(PingError::Refused(safe_text(&response.err, MAX_ERROR))),
        Err(_) => Err(PingError::Request(C2nError::Malformed)),
    }
}

impl Pong {
    fn of(response: PingResponse) -> Result<Self, PingError> {
        let peer_relay = || Some(Through::PeerRelay(response.peer_relay.split_once(":vni:")?.0.parse().ok()?));
        let relay = (response.region > 0).then_some(Through::Relay(response.region));
        let through = response.endpoint.parse().ok().map(Through::Direct).or_else(peer_relay).or(relay);
        match (through, Duration::try_from_secs_f64(response.latency_seconds)) {
            (Some(through), Ok(latency)) => Ok(Self { peer: response.node_ip.parse().ok(), through, latency }),
            _ => Err(PingError::Request(C2nError::Malformed)),
        }
    }
}

impl Through {
    pub fn kind(self) -> PathKind {
        match self {
            Self::Direct(_) => PathKind::Direct,
            Self::PeerRelay(_) => PathKind::PeerRelay,
            Self::Relay(_) => PathKind::Relay,
        }
    }
}
