//! The Headscale-compatible pages under `/debug/`, which show this replica's in-memory state.
//!
//! Pages are plain text, or JSON in Headscale's format if the request accepts `application/json`. The pages that
//! describe the process use the same paths as in Go programs: `vars`, `gc`, `pprof` and `statsviz`.
//!
//! # Pages
//!
//! | Page | Contents |
//! |---|---|
//! | `overview`, `config`, `policy`, `policy-manager`, `filter`, `ssh`, `nodestore`, `registration-cache`, `routes`, `derp` | As in Headscale, without secrets and login links |
//! | `batcher` | This replica's client streams |
//! | `mapresponses?node=ID` | The full network map that the node would receive now |
//! | `ping?node=ID` | Whether the client responds on its stream. If the client is connected to another replica, the page names that replica. |
//! | `statsviz` | Live graphs of memory, CPU, clients, write latency and relay traffic. Start here if a replica is slow. |
//! | `vars`, `varz` | The data behind the graphs as JSON, and the same text as `/metrics`, respectively |
//! | `pprof/profile?seconds=30` | A CPU profile of 1 to 120 seconds for `go tool pprof`. Only one profile can run at a time. |
//! | `pprof/cmdline` | The server's command line |
//! | `gc` | Returns free memory to the operating system |
//!
//! With `?tailnet=NAME`, a page shows a hosted tailnet.
//!
//! The first CPU profile allocates about 170 MiB. `gc` releases about 70 MiB of that memory, and the rest stays
//! allocated until the next restart. Go's other profiles, such as `heap`, are not available.

mod access;
mod derp;
mod gc;
mod nodestore;
mod pprof;
mod stats;
mod statsviz;
mod vars;

pub use access::DebugAccess;

use crate::metrics::{Handle, Page};
use axum::extract::{Extension, Query};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use futures::future::OptionFuture;
use quorumscale_cluster::Cluster;
use quorumscale_cluster::tailnets::Opener;
use quorumscale_config::{LiveConfig, PolicySource};
use quorumscale_derp::Relay;
use quorumscale_netmap::{Hub, PingOutcome, StreamOptions};
use quorumscale_policy::{CompiledPolicies, PolicyView};
#[allow(clippy::disallowed_types, reason = "serves cluster operators")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{Node, State};
use quorumscale_tailcfg::DerpMap;
use serde_json::{Map, Value, json};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The maximum number of nodes shown unless `?node=` is given. Each can take a few kilobytes.
const SHOWN_NODES: usize = 500;

/// The maximum number of peers shown across all maps unless `?node=` is given. Each takes about a kilobyte.
const SHOWN_PEERS: usize = 20_000;

/// How long to wait for a ping reply. A connected client needs only one round trip.
const PING_TIMEOUT: Duration = Duration::from_secs(10);

/// The server components that the debug pages read their data from.
#[derive(Clone)]
pub struct DebugContext {
    pub cluster: Cluster,
    pub policies: Arc<CompiledPolicies>,
    pub hub: Hub,
    pub derp_map: watch::Receiver<Arc<DerpMap>>,
    pub config: LiveConfig,
    /// This replica's own relay.
    pub relay: Option<Relay>,
    pub metrics: Handle,
}

/// A hosted tailnet's own components.
pub struct TailnetParts {
    pub cluster: Cluster,
    pub policies: Arc<CompiledPolicies>,
    pub hub: Hub,
    pub config: LiveConfig,
}

/// The request extension that makes the pages accept `?tailnet=`.
#[derive(Clone)]
pub struct HostedTailnets(pub Opener<TailnetParts>);

impl DebugContext {
    /// Returns the tailnet and the nodes that a query names.
    async fn select(
        &self,
        hosted: Option<Extension<HostedTailnets>>,
        query: &HashMap<String, String>,
    ) -> Result<(Self, NodeQuery), Unknown> {
        let mut ctx = self.clone();
        if let Some(name) = query.get("tailnet").filter(|name| !self.cluster.view().is_named(name)) {
            let opening = self.cluster.view().find_tailnet(name).zip(hosted).map(|(id, Extension(open))| open.0(id));
            let TailnetParts { cluster, policies, hub, config } =
                OptionFuture::from(opening).await.flatten().ok_or_else(|| Unknown::Tailnet(name.clone()))?;
            ctx = Self { cluster, policies, hub, config, ..ctx };
        }
        let nodes = NodeQuery::of(&ctx.cluster.view(), query)?;
        Ok((ctx, nodes))
    }
}

/// Returns all debug pages.
pub fn pages(ctx: &DebugContext) -> Vec<Page> {
    let page = |path, title, make: fn(&DebugContext, &NodeQuery) -> DebugPage| {
        let ctx = ctx.clone();
        let handler =
            get(async move |headers: HeaderMap, hosted, Query(query)| match ctx.select(hosted, &query).await {
                Ok((ctx, selection)) => make(&ctx, &selection).respond(&headers),
                Err(unknown) => unknown.into_response(),
            });
        Page { path, title, handler }
    };
    let pinged = ctx.clone();
    let ping = get(async move |headers: HeaderMap, hosted, Query(query)| match pinged.select(hosted, &query).await {
        Ok((ctx, selection)) => ping(&ctx, &selection, &headers).await,
        Err(unknown) => unknown.into_response(),
    });
    vec![
        page("overview", "Summary of nodes, users, policy and relays", overview),
        page("config", "Configuration, with secrets redacted", config),
        page("policy", "Current policy", policy),
        page("policy-manager", "Compiled policy statistics", policy_manager),
        page("filter", "Combined packet filter, or one node's filter (?node=ID)", filter),
        page("ssh", "SSH rules by node (?node=ID)", ssh),
        page("nodestore", "Node records (?node=ID)", nodes),
        page("registration-cache", "Pending logins", registrations),
        page("routes", "Available routes and their primary routers", routes),
        page("batcher", "Map streams on this replica, by node", batcher),
        Page { path: "ping", title: "Ping a node (?node=ID)", handler: ping },
        page("derp", "DERP map and the clients connected to this relay", derp::page),
        page("mapresponses", "Current network maps of online nodes (?node=ID)", maps),
    ]
    .into_iter()
    .chain(process_pages(ctx))
    .collect()
}

fn process_pages(ctx: &DebugContext) -> [Page; 4] {
    let (id, metrics) = (ctx.cluster.id(), ctx.metrics.clone());
    let shown = metrics.clone();
    let statsviz = get(async move |Query(query): Query<HashMap<String, String>>| {
        statsviz::page(id, &shown, query.contains_key("now"))
    });
    [
        Page { path: "statsviz/", title: "Live graphs of memory, CPU, clients and writes", handler: statsviz },
        Page { path: "vars", title: "Process metrics as JSON", handler: get(async move || vars::page(&metrics)) },
        Page { path: "gc", title: "Return free memory to the operating system", handler: get(gc::page) },
        Page { path: "pprof/", title: "CPU profiling", handler: get(pprof::page) },
    ]
}

/// The nodes to show on a page: the node given in `?node=`, or the first [`SHOWN_NODES`] nodes by default.
struct NodeQuery {
    nodes: Vec<Arc<Node>>,
    is_named: bool,
}

/// A query parameter that matches nothing.
#[derive(Debug, thiserror::Error)]
enum Unknown {
    #[error("no node has the ID, address or name {0:?}")]
    Node(String),
    #[error("no tailnet is named {0:?}: see \"quorumscale tailnets list\"")]
    Tailnet(String),
}

impl IntoResponse for Unknown {
    fn into_response(self) -> Response {
        (StatusCode::NOT_FOUND, format!("{self}\n")).into_response()
    }
}

impl NodeQuery {
    fn of(view: &State, query: &HashMap<String, String>) -> Result<Self, Unknown> {
        let Some(name) = query.get("node") else {
            return Ok(Self { nodes: view.nodes().take(SHOWN_NODES).cloned().collect(), is_named: false });
        };
        let node = view.find_node(name).ok_or_else(|| Unknown::Node(name.clone()))?;
        Ok(Self { nodes: vec![node.clone()], is_named: true })
    }

    fn each(&self, make: impl Fn(&Node) -> Value) -> Value {
        Value::Object(self.nodes.iter().map(|node| (node.id.to_string(), make(node))).collect())
    }
}

/// The content of a page.
enum DebugPage {
    /// A JSON value that also serves as the plain-text representation.
    Value(Value),
    /// Separate text and JSON representations.
    Both(String, Value),
    /// A JSON document that may have comments.
    Document(String),
}

impl DebugPage {
    fn content(text: String) -> Self {
        let json = json!({ "content": text });
        Self::Both(text, json)
    }

    fn respond(self, headers: &HeaderMap) -> Response {
        let wants_json = headers
            .get_all(header::ACCEPT)
            .iter()
            .any(|accept| accept.to_str().is_ok_and(|accept| accept.contains("application/json")));
        match self {
            Self::Value(value) | Self::Both(_, value) if wants_json => axum::Json(value).into_response(),
            Self::Value(value) => format!("{value:#}\n").into_response(),
            Self::Document(text) if wants_json => ([(header::CONTENT_TYPE, "application/json")], text).into_response(),
            Self::Both(text, _) | Self::Document(text) => text.into_response(),
        }
    }
}

fn overview(ctx: &DebugContext, _: &NodeQuery) -> DebugPage {
    let view = ctx.cluster.view();
    let count = |is: &dyn Fn(&Node) -> bool| view.nodes().filter(|node| is(node)).count();
    let (online, expired) = (count(&|node| view.is_shown_online(node)), count(&|node| node.expired));
    let ephemeral = count(&|node| node.ephemeral);
    let users: Map<String, Value> =
        view.users().map(|user| (user.name.clone(), view.nodes_of_user(user.id).count().into())).collect();
    let config = ctx.config.borrow().clone();
    let (mode, path) = match &config.policy {
        PolicySource::Database => ("database", String::new()),
        PolicySource::File(path) => ("file", path.as_ref().map(|path| path.display().to_string()).unwrap_or_default()),
    };
    let primaries = view.nodes().filter(|node| !view.primary_routes(node.id).is_empty()).count();
    let regions = derp::regions(ctx).len();
    let relay = if ctx.relay.is_some() { "enabled on this replica" } else { "disabled on this replica" };
    let text = format!(
        "Replica {}, log index {}\n\nNodes: {} ({online} online, {expired} expired, {ephemeral} ephemeral)\nUsers: \
         {}\nPolicy: version {}, from the {mode} {path}\nRelays: {relay}, {regions} regions in total\nPrimary \
         routers: {primaries}\nStreams on this replica: {}\n",
        ctx.cluster.id(),
        view.index(),
        view.node_count(),
        view.users().count(),
        view.policy_version(),
        ctx.hub.streams(),
    );
    let json = json!({
        "nodes": {"total": view.node_count(), "online": online, "expired": expired, "ephemeral": ephemeral},
        "users": users,
        "total_users": view.users().count(),
        "policy": {"mode": mode, "path": path},
        "derp": {"configured": regions > 0, "regions": regions},
        "primary_routes": primaries,
    });
    DebugPage::Both(text, json)
}

/// Renders the configuration. Secrets are redacted by the `Debug` implementations of their types.
fn config(ctx: &DebugContext, _: &NodeQuery) -> DebugPage {
    DebugPage::content(format!("{:#?}\n", **ctx.config.borrow()))
}

fn policy(ctx: &DebugContext, _: &NodeQuery) -> DebugPage {
    let view = ctx.cluster.view();
    DebugPage::Document(view.policy().map_or_else(String::new, |policy| policy.text.clone()))
}

fn policy_manager(ctx: &DebugContext, _: &NodeQuery) -> DebugPage {
    let view = ctx.cluster.view();
    let compiled = ctx.policies.in_force(&view);
    DebugPage::content(format!(
        "policy version {}\n{} equivalence classes of nodes\n",
        view.policy_version(),
        compiled.class_count()
    ))
}

fn filter(ctx: &DebugContext, selection: &NodeQuery) -> DebugPage {
    if selection.is_named {
        return policy_page(ctx, selection, PolicyView::packet_filter);
    }
    let compiled = ctx.policies.in_force(&ctx.cluster.view());
    let filters = selection.nodes.iter().map(|node| compiled.packet_filter(node));
    DebugPage::Value(nodestore::union(filters.map(|filter| serde_json::from_str(&filter).unwrap_or_default())))
}

fn ssh(ctx: &DebugContext, selection: &NodeQuery) -> DebugPage {
    let view = ctx.cluster.view();
    policy_page(ctx, selection, |policy, node| policy.ssh_policy(&view, node, ctx.cluster.now()))
}

fn policy_page(
    ctx: &DebugContext,
    selection: &NodeQuery,
    render: impl Fn(&PolicyView, &Node) -> Arc<str>,
) -> DebugPage {
    let compiled = ctx.policies.in_force(&ctx.cluster.view());
    DebugPage::Value(selection.each(|node| serde_json::from_str(&render(&compiled, node)).unwrap_or(Value::Null)))
}

fn nodes(ctx: &DebugContext, selection: &NodeQuery) -> DebugPage {
    let view = ctx.cluster.view();
    DebugPage::Value(selection.each(|node| nodestore::node(&view, node)))
}

/// Lists the pending logins. Login URLs are omitted, because anyone who has the URL can open the login page.
fn registrations(ctx: &DebugContext, _: &NodeQuery) -> DebugPage {
    let view = ctx.cluster.view();
    let logins = view.logins().take(SHOWN_NODES).map(|login| {
        json!({
            "hostname": login.hostinfo.hostname,
            "machine_key": login.machine_key.short(),
            "from": login.source,
            "created": login.created.to_string(),
            "deadline": login.deadline.to_string(),
            "verdict": format!("{:?}", login.verdict),
        })
    });
    DebugPage::Value(Value::Array(logins.collect()))
}

fn routes(ctx: &DebugContext, _: &NodeQuery) -> DebugPage {
    let view = ctx.cluster.view();
    let (mut available, mut primary, mut unhealthy) = (Map::new(), Map::new(), Vec::new());
    for node in view.nodes() {
        for route in view.primary_routes(node.id) {
            primary.insert(route.to_string(), node.id.0.into());
        }
        let routes: Vec<String> = view.effective_routes(node).iter().map(ToString::to_string).collect();
        // Routes of offline nodes are not available.
        if routes.is_empty() || !view.is_online(node.id) {
            continue;
        }
        available.insert(node.id.to_string(), routes.into());
        if !view.is_reached(node.id) {
            unhealthy.push(node.id.0);
        }
    }
    let mut page = json!({ "available_routes": available, "primary_routes": primary });
    // Headscale's tests distinguish between an empty list and a missing one.
    if !unhealthy.is_empty() {
        page["unhealthy_nodes"] = unhealthy.into();
    }
    DebugPage::Value(page)
}

fn batcher(ctx: &DebugContext, _: &NodeQuery) -> DebugPage {
    let view = ctx.cluster.view();
    let here = |node: &Node| view.sessions_of(node.id).filter(|session| session.replica == ctx.cluster.id()).count();
    let connected = view.nodes().map(|node| (node, here(node))).filter(|(_, count)| *count > 0);
    let connected: Map<String, Value> = connected
        .map(|(node, count)| (node.id.to_string(), json!({"connected": true, "active_connections": count})))
        .collect();
    DebugPage::Value(json!({ "total_nodes": connected.len(), "connected_nodes": connected }))
}

/// Pings a node over its map stream. The node must be connected to this replica.
async fn ping(ctx: &DebugContext, selection: &NodeQuery, headers: &HeaderMap) -> Response {
    let [node] = selection.nodes.as_slice() else {
        return (StatusCode::BAD_REQUEST, "specify a node: /debug/ping?node=ID\n").into_response();
    };
    let name = &node.given_name;
    let (status, text, took) = match ctx.hub.ping(node.id, PING_TIMEOUT).await {
        Some(PingOutcome { took: Some(took), .. }) => {
            (StatusCode::OK, format!("{name} responded in {:.1} ms", took.as_secs_f64() * 1000.0), Some(took))
        }
        Some(PingOutcome { took: None, .. }) => {
            let seconds = PING_TIMEOUT.as_secs();
            let text = format!("{name} is connected to this replica, but did not respond within {seconds} s");
            (StatusCode::GATEWAY_TIMEOUT, text, None)
        }
        None => {
            let view = ctx.cluster.view();
            let elsewhere = view.sessions_of(node.id).find(|session| session.replica != ctx.cluster.id());
            let text = match elsewhere {
                Some(session) => {
                    format!("{name} is connected to replica {}: send the request to that replica", session.replica)
                }
                None => format!("{name} is offline"),
            };
            (StatusCode::NOT_FOUND, text, None)
        }
    };
    let json = json!({ "node": node.id.0, "seconds": took.map(|took| took.as_secs_f64()), "message": text });
    (status, DebugPage::Both(format!("{text}\n"), json).respond(headers)).into_response()
}

/// Returns the nodes' network maps. Each map lists all of the node's peers, so the number of maps is limited on large
/// tailnets.
fn maps(ctx: &DebugContext, selection: &NodeQuery) -> DebugPage {
    let view = ctx.cluster.view();
    let shown = (SHOWN_PEERS / view.node_count().max(1)).max(1);
    let nodes = selection.nodes.iter().filter(|node| selection.is_named || view.is_online(node.id)).take(shown);
    let map = |node: &Arc<Node>| {
        let options = StreamOptions { zstd: false, keep_alive: false, ..StreamOptions::new(node.cap_ver) };
        let frame = ctx.hub.snapshot(node.id, options)?;
        Some((node.id.to_string(), json!([serde_json::from_slice::<Value>(frame.get(4..)?).ok()?])))
    };
    DebugPage::Value(Value::Object(nodes.filter_map(map).collect()))
}
