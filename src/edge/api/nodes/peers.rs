//! Lists a node's peers and the ports that are open in each direction.

use super::listing::{MAX_TEXT, Page, scan, search};
use super::node_id;
use crate::Options;
use crate::rest::json::Json;
use crate::rest::query::Query;
use crate::rest::request::ReadState;
use axum::extract::{Path, State};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_inventory::Search;
use quorumscale_state::{NodeId, State as View};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The maximum size of a page. The policy is evaluated twice for each listed peer.
const MAX_LIMIT: usize = 100;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct PeerQuery {
    /// Words that a peer must match, as in `GET /machines`.
    #[schemars(length(max = MAX_TEXT))]
    search: String,
    /// The number of matching peers to skip.
    #[schemars(with = "formats::IdOrEmpty")]
    offset: String,
    /// The maximum number of peers, from 1 to 100. The default is 100.
    #[schemars(with = "formats::Limit", extend("pattern" = "^([1-9][0-9]?|100)$"))]
    limit: String,
}

#[derive(JsonSchema, Serialize)]
pub struct NodePeers {
    /// One page of peers, ordered by ID.
    peers: Vec<PeerAccess>,
    /// The number of matching peers on all pages.
    total: usize,
}

#[derive(JsonSchema, Serialize)]
struct PeerAccess {
    id: String,
    name: String,
    /// The ports that the peer can reach on the node.
    inbound: Vec<OpenPorts>,
    /// The ports that the node can reach on the peer.
    outbound: Vec<OpenPorts>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize)]
pub(crate) struct OpenPorts {
    /// The IP protocol number, or `null` for TCP, UDP and ICMP.
    protocol: Option<u8>,
    first: u16,
    last: u16,
}

impl OpenPorts {
    pub fn new((protocol, ports): (Option<u8>, std::ops::RangeInclusive<u16>)) -> Self {
        Self { protocol, first: *ports.start(), last: *ports.end() }
    }
}

pub(crate) async fn show(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    Path(id): Path<String>,
    Query(query): Query<PeerQuery>,
) -> Result<Json<NodePeers>, OperationError> {
    let id = view.node(node_id(&id)?).ok_or_else(|| OperationError::not_found("node not found"))?.id;
    let (page, search) = (Page::parse(&query.offset, &query.limit, MAX_LIMIT)?, search(&query.search)?);
    scan(move || Ok(Json(list(&options, &view, id, search, page)))).await
}

fn list(options: &Options, view: &Arc<View>, id: NodeId, mut search: Search, page: Page) -> NodePeers {
    let policy = options.policies.in_force(view);
    let mut visible = policy.visible_nodes(id);
    let has_access = |id: NodeId| view.node(id).is_some_and(|node| view.applied_node_access(node).is_granted());
    let wireguard = |id: NodeId| view.node(id).and_then(|node| node.wireguard.as_ref());
    // WireGuard peers have only the keys of clients.
    let connects = |peer: NodeId| peer != id && (wireguard(id).is_none() || wireguard(peer).is_none());
    visible.retain(|peer| connects(*peer) && has_access(id) && has_access(*peer));
    visible.retain(|peer| view.node(*peer).is_some_and(|peer| search.matches(view, peer)));
    let open = |from, to| match (wireguard(from), wireguard(to)) {
        (Some(source), _) if source.jailed => Vec::new(),
        // A WireGuard peer has no packet filter.
        (_, Some(_)) => vec![OpenPorts { protocol: None, first: 0, last: u16::MAX }],
        _ => policy.open_ports(from, to).into_iter().map(OpenPorts::new).collect(),
    };
    let peers = visible[page.within(visible.len())].iter().filter_map(|peer| view.node(*peer)).map(|peer| PeerAccess {
        id: peer.id.to_string(),
        name: peer.given_name.clone(),
        inbound: open(peer.id, id),
        outbound: open(id, peer.id),
    });
    NodePeers { peers: peers.collect(), total: visible.len() }
}
