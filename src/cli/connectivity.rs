//! The `connectivity` command.

use super::context::Context;
use super::diagnose::paragraph;
use super::error::Error;
use super::identifier::{self, Identifier};
use super::nodes;
use super::table::{Table, TableStyle};
use clap::Args;
use quorumscale_api::connectivity::{NatType, NodeConnectivity, OnlineStatus, RelayedNodes};
use quorumscale_api::route::V1;

pub(super) const EXAMPLES: &[&str] = &["connectivity", "connectivity laptop"];

const ACTION: &str = "getting connectivity";
const LISTED_NODES: usize = 20;
const LISTED_RELAYS: usize = 5;

#[derive(Debug, Args)]
pub(super) struct Connectivity {
    #[arg(value_name = "NODE", value_parser = identifier::parse)]
    node: Option<Identifier>,
}

pub(super) async fn run(context: &mut Context<'_>, args: Connectivity) -> Result<(), Error> {
    let (client, style) = (context.client()?, context.terminal.style());
    let Some(node) = args.node else {
        let route = V1::listRelayedNodes.param("limit", LISTED_NODES);
        let relayed: RelayedNodes = client.call(ACTION, route).await?;
        return context.show(list(&relayed, style), &relayed);
    };
    let route = V1::getNodeConnectivity.at([&nodes::id_of(context, &node).await?]);
    let connectivity: NodeConnectivity = client.call(ACTION, route).await?;
    context.show(describe(&connectivity, style), &connectivity)
}

fn list(relayed: &RelayedNodes, style: TableStyle) -> String {
    if relayed.nodes.is_empty() {
        return "No relayed traffic was recorded in the last 24 hours".into();
    }
    let mut table = Table::new(&["ID", "Node", "Relayed", "Share", "Direct", "Peer relay", "UDP", "NAT"]);
    for node in &relayed.nodes {
        let bytes = node.bytes;
        let measured = |share: f64| [format!("{:.0}%", 100.0 * share), size(bytes.direct), size(bytes.peer_relay)];
        let [share, direct, peer_relay] = node.relayed_share.map_or_else(|| ["-"; 3].map(Into::into), measured);
        let amounts = [size(bytes.relay), share, direct, peer_relay];
        let texts = [node.id.clone(), node.name.clone()].into_iter().chain(amounts);
        table.row(texts.chain([udp(node.udp).into(), nat(node.nat).into()]).map(Into::into).collect());
    }
    format!(
        "{}{} of {} nodes with relayed traffic in the last 24 hours",
        table.render(style),
        relayed.nodes.len(),
        relayed.total
    )
}

fn describe(connectivity: &NodeConnectivity, style: TableStyle) -> String {
    let NodeConnectivity { node, relays, .. } = connectivity;
    let relays = relays.iter().take(LISTED_RELAYS).map(|relay| {
        let name = if relay.name.is_empty() { format!("region {}", relay.region) } else { relay.name.clone() };
        format!("{name}: {} ms{}", relay.latency_ms, if relay.is_home { " (home)" } else { "" })
    });
    let [direct, peer_relay, relay] = [node.bytes.direct, node.bytes.peer_relay, node.bytes.relay].map(size);
    let traffic = match &connectivity.sampled_at {
        Some(time) => format!(
            "{relay} relayed in 24 hours; {direct} direct and {peer_relay} through peer relays between views of this \
             node, last at {time}"
        ),
        None => format!("{relay} relayed in 24 hours; other paths are not measured"),
    };
    let fields = [
        ("Node:", node.name.clone()),
        ("UDP:", udp(node.udp).into()),
        ("NAT:", nat(node.nat).into()),
        ("IPv6:", connectivity.ipv6.map_or("unknown", |works| if works { "yes" } else { "no" }).into()),
        ("Peer relay:", if connectivity.is_peer_relay { "offered to other nodes" } else { "" }.into()),
        ("Relays:", relays.collect::<Vec<_>>().join(", ")),
        ("Online:", online(connectivity)),
        ("Traffic:", traffic),
        (
            "Share:",
            node.relayed_share
                .map(|it| format!("{:.0}% relayed since the client started", 100.0 * it))
                .unwrap_or_default(),
        ),
        ("Not current:", connectivity.sample_problem.clone()),
        ("Advice:", connectivity.advice.clone()),
    ];
    let lines = fields.iter().flat_map(|(label, text)| paragraph(&format!("{label:<12}"), None, text, style));
    lines.collect::<Vec<_>>().join("\n")
}

/// Summarizes the online history.
fn online(connectivity: &NodeConnectivity) -> String {
    let slots = || connectivity.hours.iter().flat_map(|hour| &hour.online);
    let parts =
        [("online", OnlineStatus::Online), ("partly online", OnlineStatus::Partly), ("offline", OnlineStatus::Offline)];
    let parts = parts.into_iter().filter_map(|(label, status)| {
        let minutes = slots().filter(|slot| **slot == status).count() as u64 * connectivity.slot_seconds / 60;
        (minutes > 0).then(|| format!("{}h{:02}m {label}", minutes / 60, minutes % 60))
    });
    let parts: Vec<String> = parts.collect();
    if parts.is_empty() {
        return "not recorded yet".into();
    }
    format!("{} (in steps of {} minutes)", parts.join(", "), connectivity.slot_seconds / 60)
}

fn udp(works: Option<bool>) -> &'static str {
    works.map_or("unknown", |works| if works { "works" } else { "blocked" })
}

fn nat(nat: NatType) -> &'static str {
    match nat {
        NatType::Easy => "easy or none",
        NatType::PortMapped => "port mapped",
        NatType::Hard => "hard",
        NatType::Unknown => "unknown",
    }
}

fn size(bytes: u64) -> String {
    let units = [(1e12, "TB"), (1e9, "GB"), (1e6, "MB"), (1e3, "KB")];
    match units.into_iter().find(|(unit, _)| bytes as f64 >= *unit) {
        Some((unit, name)) => format!("{:.1} {name}", bytes as f64 / unit),
        None => format!("{bytes} B"),
    }
}
