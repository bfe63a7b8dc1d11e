//! Reports how nodes connect: their network conditions, their online history, and how much of their traffic is relayed.

use crate::Options;
use crate::nodes::listing::scan;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::{Query, page_size};
use crate::rest::request::{self, ReadState};
use crate::route::operation;
use axum::Extension;
use axum::extract::{Path, State};
use quorumscale_admin::auth::Permission;
use quorumscale_admin::diagnose::{PEER_RELAY_FIX, UDP_FIX};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::relays::region_name;
use quorumscale_admin::{LocalSettings, formats};
use quorumscale_cluster::C2nError;
use quorumscale_history::nodes::{HourOfNode, NodeHistory, Presence, SLOT, TrafficBytes};
use quorumscale_state::{Node, NodeId};
use quorumscale_tailcfg::NetInfo;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

/// The client opens a new connection for its response, possibly over a cellular network.
const TIME_LIMIT: Duration = Duration::from_secs(3);
/// Showing a node reads its counters, but no more often than this.
const MIN_SAMPLE_AGE: Duration = Duration::from_secs(2);
/// The most relay regions that are listed for a node.
const MAX_RELAYS: usize = 50;
/// Every connection starts on a relay, so less relayed traffic than this is not worth any advice.
const NOTABLE_BYTES: u64 = 1_000_000;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listRelayedNodes, get, "/connectivity", "Lists the nodes with the most relayed traffic", list),
        operation!(
            V1::getNodeConnectivity,
            get,
            "/node/{nodeId}/connectivity",
            "Shows a node's network and traffic",
            show,
        )
        .description("Covers the last 24 hours. The history is kept in the replicas' memory.")
        .needs(Permission::ReadNodes),
    ]
}

/// A node's network conditions and history.
#[derive(Clone, Debug, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeConnectivity {
    pub node: NodeTraffic,
    /// Whether the node has IPv6, or `null` if that is unknown.
    pub ipv6: Option<bool>,
    /// Whether the node runs with `--relay-server-port`.
    pub is_peer_relay: bool,
    /// The relay regions, fastest first, as measured when the node's network last changed.
    pub relays: Vec<RelayLatency>,
    /// How to reduce the node's relayed traffic. Empty if there is no need.
    pub advice: String,
    /// When the client's counters were last read, or `null` if they never were.
    pub sampled_at: Option<String>,
    /// Why the counters of an online node could not be read just now. Empty otherwise.
    pub sample_problem: String,
    /// The last 24 hours, oldest first. The last one is still in progress.
    pub hours: Vec<ConnectivityHour>,
    /// The length of each entry in an hour's `online`.
    pub slot_seconds: u64,
}

/// A node's traffic in the last 24 hours, and the conditions that it last reported.
#[derive(Clone, Debug, JsonSchema, Serialize, Deserialize)]
pub struct NodeTraffic {
    pub id: String,
    pub name: String,
    /// Whether UDP works, or `null` if that is unknown.
    pub udp: Option<bool>,
    pub nat: NatType,
    pub bytes: BytesByPath,
    /// The relayed fraction of the client's traffic from its start until its counters were last read, or `null` if that
    /// is unknown.
    #[serde(default, rename = "relayedShare")]
    pub relayed_share: Option<f64>,
}

/// How easily peers can connect through a node's NAT.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum NatType {
    /// There is no NAT, or it uses the same public port for all destinations.
    Easy,
    /// The router opens a port for the node through UPnP, NAT-PMP or PCP.
    PortMapped,
    /// The NAT uses another public port for each destination.
    Hard,
    /// Finding out takes UDP and two STUN servers.
    Unknown,
}

/// The sum of the bytes sent and received. The cluster's relays count their traffic continuously. Other traffic is only
/// known between two readings of the client's counters.
#[derive(Clone, Copy, Debug, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BytesByPath {
    pub direct: u64,
    pub peer_relay: u64,
    pub relay: u64,
}

#[derive(Clone, Debug, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RelayLatency {
    pub region: u32,
    pub name: String,
    pub latency_ms: f64,
    /// Whether peers reach the node through this region.
    pub is_home: bool,
}

#[derive(Clone, Debug, JsonSchema, Serialize, Deserialize)]
pub struct ConnectivityHour {
    /// The start of the hour (RFC 3339).
    pub time: String,
    /// `null` if no traffic was measured during this hour.
    pub bytes: Option<BytesByPath>,
    /// The node's status in each slot that has begun.
    pub online: Vec<OnlineStatus>,
}

/// Whether a node was connected to the cluster during a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum OnlineStatus {
    Online,
    Partly,
    Offline,
    Unknown,
}

/// The nodes that used a relay in the last 24 hours.
#[derive(Clone, Debug, JsonSchema, Serialize, Deserialize)]
pub struct RelayedNodes {
    /// The nodes with the most relayed bytes come first.
    pub nodes: Vec<NodeTraffic>,
    /// The number of such nodes, including those beyond the limit.
    pub total: usize,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct RelayedQuery {
    /// The maximum number of nodes, from 1 to 1000. The default is 100.
    #[schemars(with = "formats::Limit")]
    limit: String,
}

async fn list(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    Query(query): Query<RelayedQuery>,
) -> Result<Json<RelayedNodes>, OperationError> {
    let limit = page_size(&query.limit)?;
    scan(move || {
        let relayed =
            options.history.nodes.totals(options.cluster.now()).into_iter().filter(|(_, bytes)| bytes.relay > 0);
        let mut relayed: Vec<_> = relayed.filter_map(|(id, bytes)| Some((view.node(id)?, bytes))).collect();
        relayed.sort_by_key(|(_, bytes)| Reverse(bytes.relay));
        let listed = relayed.iter().take(limit);
        let nodes = listed.map(|(node, bytes)| NodeTraffic::new(node, *bytes, &options.history.nodes)).collect();
        Ok(Json(RelayedNodes { nodes, total: relayed.len() }))
    })
    .await
}

async fn show(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    local: Option<Extension<LocalSettings>>,
    Path(id): Path<String>,
) -> Result<Json<NodeConnectivity>, OperationError> {
    let id: NodeId = request::id("invalid node id", &id)?;
    let node = view.node(id).ok_or_else(|| OperationError::not_found("node not found"))?;
    let sample_problem = refresh(&options, id).await;
    let (history, network, now) =
        (options.history.nodes.record(id), NetInfo::of(&node.hostinfo), options.cluster.now());
    let mut latencies: Vec<_> = network.relay_latencies().into_iter().collect();
    latencies.sort_by_key(|(_, latency)| *latency);
    let relays = latencies.into_iter().take(MAX_RELAYS).map(|(region, latency)| RelayLatency {
        region,
        name: region_name(&view, local.as_deref(), region),
        latency_ms: (latency.as_secs_f64() * 1e4).round() / 10.0,
        is_home: node.hostinfo.preferred_derp.is_some_and(|home| u32::try_from(home) == Ok(region)),
    });
    let traffic = NodeTraffic::new(node, history.total(now), &options.history.nodes);
    Ok(Json(NodeConnectivity {
        advice: traffic.advice(),
        node: traffic,
        ipv6: network.ipv6,
        is_peer_relay: node.hostinfo.is_peer_relay(),
        relays: relays.collect(),
        sampled_at: history.latest_sample().map(|(time, _)| format!("{:.0}", time.to_jiff())),
        sample_problem,
        hours: history.hours(now).into_iter().map(ConnectivityHour::from).collect(),
        slot_seconds: SLOT.as_secs(),
    }))
}

/// Takes a sample unless there is a fresh one. Returns the reason if that fails for an online node.
async fn refresh(Options { cluster, history, .. }: &Options, node: NodeId) -> String {
    let now = cluster.now();
    if history.nodes.sampled(node).is_some_and(|time| time <= now && now.since(time) < MIN_SAMPLE_AGE) {
        return String::new();
    }
    match history.nodes.sample(cluster, node, TIME_LIMIT).await {
        Ok(()) | Err(C2nError::NotConnected) => String::new(),
        Err(error) => error.to_string(),
    }
}

impl NodeTraffic {
    fn new(node: &Node, bytes: TrafficBytes, history: &NodeHistory) -> Self {
        let network = NetInfo::of(&node.hostinfo);
        let nat = match (network.port_mapping, network.hard_nat) {
            (Some(true), _) => NatType::PortMapped,
            (_, Some(true)) => NatType::Hard,
            (_, Some(false)) => NatType::Easy,
            (_, None) => NatType::Unknown,
        };
        let (name, relayed_share) =
            (node.given_name.clone(), history.counters(node.id).and_then(TrafficBytes::relayed_share));
        Self { id: node.id.to_string(), name, udp: network.udp, nat, bytes: bytes.into(), relayed_share }
    }

    fn advice(&self) -> String {
        let name = &self.name;
        let is_relayed = self.bytes.relay >= NOTABLE_BYTES && self.relayed_share.is_none_or(|share| share >= 0.1);
        match (self.udp, self.nat) {
            (Some(false), _) => format!("{name} has no working UDP, so its traffic is relayed. {UDP_FIX}"),
            _ if !is_relayed => String::new(),
            (_, NatType::Hard) => {
                format!("{name} is behind a hard NAT, which prevents some direct paths. {PEER_RELAY_FIX}")
            }
            _ => format!("Some traffic of {name} is relayed. Diagnose the connection to a peer to find out why."),
        }
    }
}

impl From<TrafficBytes> for BytesByPath {
    fn from(TrafficBytes { direct, peer_relay, relay }: TrafficBytes) -> Self {
        Self { direct, peer_relay, relay }
    }
}

impl From<HourOfNode> for ConnectivityHour {
    fn from(hour: HourOfNode) -> Self {
        let online = hour.presence.into_iter().map(|presence| match presence {
            Presence::Online => OnlineStatus::Online,
            Presence::Both => OnlineStatus::Partly,
            Presence::Offline => OnlineStatus::Offline,
            Presence::Unknown => OnlineStatus::Unknown,
        });
        Self { time: hour.start.to_jiff().to_string(), bytes: hour.traffic.map(Into::into), online: online.collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_relay_is_suggested_only_where_it_helps() {
        let advice = |udp, nat, relay| {
            let bytes = BytesByPath { direct: NOTABLE_BYTES, peer_relay: 0, relay };
            let relayed_share = Some(relay as f64 / (relay + NOTABLE_BYTES) as f64);
            NodeTraffic { id: "1".into(), name: "db".into(), udp: Some(udp), nat, bytes, relayed_share }.advice()
        };
        assert!(advice(true, NatType::Hard, NOTABLE_BYTES).ends_with(PEER_RELAY_FIX));
        assert!(advice(false, NatType::Hard, NOTABLE_BYTES).ends_with(UDP_FIX));
        assert!(advice(true, NatType::Easy, NOTABLE_BYTES).contains("Diagnose"));
        assert_eq!(advice(true, NatType::Hard, 1000), "");
    }
}
