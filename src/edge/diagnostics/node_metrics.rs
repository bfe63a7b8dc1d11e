//! Serves `/metrics/nodes`, which has a few series for each node.
//!
//! The page is rendered for each request, so the series of a deleted node disappear with it.

use axum::Router;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use quorumscale_cluster::Cluster;
use quorumscale_history::History;
#[allow(clippy::disallowed_types, reason = "serves cluster operators")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_tailcfg::NetInfo;
use quorumscale_util::boxed;
use quorumscale_util::live::Live;
use std::fmt::{Display, Write};
use std::sync::Arc;
use tokio::sync::Semaphore;

const DISABLED: &str = "per-node metrics are disabled: run \"quorumscale settings set metrics.per_node true\"\n";

/// Returns the router. The page reveals the nodes' names, so the caller must guard it.
pub fn router(cluster: Cluster, history: Arc<History>, is_enabled: Live<bool>) -> Router {
    let rendering = Arc::new(Semaphore::new(1));
    let page = move || respond(cluster.clone(), history.clone(), is_enabled.get(), rendering.clone());
    Router::new().route("/metrics/nodes", get(page))
}

async fn respond(cluster: Cluster, history: Arc<History>, is_enabled: bool, rendering: Arc<Semaphore>) -> Response {
    if !is_enabled {
        return (StatusCode::NOT_FOUND, DISABLED).into_response();
    }
    if !*cluster.quorum().borrow() {
        return (StatusCode::SERVICE_UNAVAILABLE, "this replica has no quorum: scrape another one\n").into_response();
    }
    let permit = rendering.acquire_owned().await;
    let page = boxed::spawn_blocking(move || {
        let _permit = permit;
        render(&cluster, &history)
    });
    match page.await {
        Ok(text) => ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

fn render(cluster: &Cluster, history: &History) -> String {
    let mut online = Family::new("quorumscale_node_online", "gauge", "Whether the node is online (1) or not (0).");
    let mut udp = Family::new("quorumscale_node_udp", "gauge", "Whether UDP works for the node (1) or not (0).");
    let mut nat =
        Family::new("quorumscale_node_hard_nat", "gauge", "Whether the node is behind a hard NAT (1) or not (0).");
    let mut latency =
        Family::new("quorumscale_node_relay_latency_seconds", "gauge", "Latency to the node's home relay.");
    let mut traffic =
        Family::new("quorumscale_node_traffic_bytes_total", "counter", "Bytes sent and received, by path.");
    let view = cluster.view();
    let tailnets = view.all_tailnets().filter(|tailnet| tailnet.purge_time().is_none());
    let nodes = tailnets.flat_map(|tailnet| tailnet.nodes().map(move |node| (tailnet, node)));
    for (view, node) in nodes.filter(|(_, node)| node.wireguard.is_none()) {
        // Names are DNS labels, which need no escaping.
        let tailnet = view.tailnet().map(|tailnet| format!(",tailnet=\"{}\"", tailnet.name)).unwrap_or_default();
        let (labels, network) =
            (format!("id=\"{}\",node=\"{}\"{tailnet}", node.id, node.given_name), NetInfo::of(&node.hostinfo));
        let home =
            node.hostinfo.preferred_derp.and_then(|home| network.relay_latencies().remove(&u32::try_from(home).ok()?));
        online.add(&labels, Some(u8::from(view.is_shown_online(node))));
        udp.add(&labels, network.udp.map(u8::from));
        nat.add(&labels, network.hard_nat.map(u8::from));
        latency.add(&labels, home.map(|latency| latency.as_secs_f64()));
        if let Some((_, counters)) = history.nodes.record(node.id).latest_sample() {
            for (path, bytes) in
                [("direct", counters.direct), ("peer_relay", counters.peer_relay), ("relay", counters.relay)]
            {
                traffic.add(&format!("{labels},path=\"{path}\""), Some(bytes));
            }
        }
    }
    [online, udp, nat, latency, traffic].map(|family| family.text).concat()
}

/// The series of one metric.
struct Family {
    name: &'static str,
    text: String,
}

impl Family {
    fn new(name: &'static str, kind: &str, help: &str) -> Self {
        Self { name, text: format!("# HELP {name} {help}\n# TYPE {name} {kind}\n") }
    }

    /// Adds a series, unless its value is unknown.
    fn add(&mut self, labels: &str, value: Option<impl Display>) {
        if let Some(value) = value {
            // Writing to a string cannot fail.
            let _ = writeln!(self.text, "{}{{{labels}}} {value}", self.name);
        }
    }
}
