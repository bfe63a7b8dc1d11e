//! Reports a node's connection details.

use crate::Options;
use crate::rest::json::Json;
use crate::rest::request::{self, ReadState};
use axum::Extension;
use axum::extract::Path;
use quorumscale_admin::LocalSettings;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::relays::region_name;
use quorumscale_state::{Masquerade, NodeId, State, Time, Wireguard};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

#[derive(JsonSchema, Serialize)]
pub struct NodeConnection {
    /// The replicas that the node is currently connected to.
    replicas: BTreeSet<u64>,
    /// The node's home relay, or `null` if it has not reported one.
    relay: Option<HomeRelay>,
    /// The endpoints that peers try for a direct connection.
    endpoints: Vec<String>,
    /// The messages that the client displays to its user.
    messages: Vec<String>,
    /// Warnings about a cloned node, a former server URL, or WireGuard peer settings that clients ignore. Omitted
    /// if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    /// The settings of a plain WireGuard peer. Absent for other nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    wireguard: Option<PeerSettings>,
    /// The entry of the policy's `dns` section that applies to the node. Absent if none does.
    #[serde(default, rename = "dnsProfile", skip_serializing_if = "Option::is_none")]
    dns_profile: Option<String>,
    /// The MAC address for Wake-on-LAN. Absent if it is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    mac: Option<String>,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct PeerSettings {
    /// The source addresses that the peer expects: `IP` for all clients, or `NODE=IP` for one.
    masquerade_addresses: Vec<String>,
    /// The resolvers that clients use while the peer is their exit node.
    dns: Vec<String>,
    /// Whether clients reject connections from the peer.
    jailed: bool,
}

impl PeerSettings {
    fn new(view: &State, settings: &Wireguard) -> Self {
        let addresses = |masquerade: &Masquerade| {
            masquerade.ipv4.map(IpAddr::from).into_iter().chain(masquerade.ipv6.map(IpAddr::from))
        };
        let mut masquerade_addresses: Vec<_> = addresses(&settings.masquerade).map(|ip| ip.to_string()).collect();
        for (id, masquerade) in &settings.masquerade_by_node {
            let Some(client) = view.node(*id) else { continue };
            masquerade_addresses.extend(addresses(masquerade).map(|ip| format!("{}={ip}", client.given_name)));
        }
        let dns = settings.dns.iter().map(ToString::to_string).collect();
        Self { masquerade_addresses, dns, jailed: settings.jailed }
    }
}

#[derive(JsonSchema, Serialize)]
struct HomeRelay {
    region: u32,
    /// The name of the region. Empty if the region is unknown to this replica.
    name: String,
}

pub(crate) async fn show(
    axum::extract::State(options): axum::extract::State<Arc<Options>>,
    ReadState(view): ReadState,
    local: Option<Extension<LocalSettings>>,
    Path(id): Path<String>,
) -> Result<Json<NodeConnection>, OperationError> {
    let id: NodeId = request::id("invalid node id", &id)?;
    let node = view.node(id).ok_or_else(|| OperationError::not_found("node not found"))?;
    let region =
        node.hostinfo.preferred_derp.and_then(|region| u32::try_from(region).ok()).filter(|region| *region > 0);
    let settings = local.as_ref().map(|local| local.messages.get()).unwrap_or_default();
    let client_messages = settings.messages(&view, &options.policies.in_force(&view), node, Time::cluster_now());
    let outdated = view.outdated_policy_warning(&(&*options.cluster.outdated_nodes() & &[id].into()));

    Ok(Json(NodeConnection {
        mac: quorumscale_state::wake::addresses(&view, node).first().map(ToString::to_string),
        dns_profile: options.policies.in_force(&view).dns_profile(id).map(|profile| profile.name.clone()),
        messages: client_messages.warnings.values().map(ToString::to_string).collect(),
        warnings: [
            quorumscale_admin::wireguard::warnings::of(&view, local.as_deref(), &[node]),
            view.warnings_about(node),
            outdated.into_iter().collect(),
        ]
        .concat(),
        wireguard: node.wireguard.as_ref().map(|settings| PeerSettings::new(&view, settings)),
        replicas: view.sessions_of(id).map(|session| session.replica.0).collect(),
        relay: region.map(|region| HomeRelay { region, name: region_name(&view, local.as_deref(), region) }),
        endpoints: node.endpoints.iter().map(|endpoint| endpoint.addr.to_string()).collect(),
    }))
}
