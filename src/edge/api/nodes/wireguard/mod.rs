//! Plain WireGuard peers.

mod parse;
pub(super) mod warnings;

use super::{NodeJson, node_id};
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::render;
use crate::rest::request::ReadState;
use crate::route::operation;
use crate::{Options, types};
use axum::Extension;
use axum::extract::{Path, State};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use ipnet::IpNet;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::wireguard;
use quorumscale_admin::wireguard::description::PeerDescription;
use quorumscale_cluster::WriteContext;
use quorumscale_state::Masquerade;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::Arc;

/// Returns the operations on WireGuard peers. Node operations also apply to these peers.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::addWireguardPeers, post, "/wireguard", "Adds plain WireGuard peers as nodes", add)
            .audits(&["node.wireguard"])
            .description("The request is atomic: if any peer is invalid, none is added."),
        Operation::post(
            "/wireguard/parse",
            "parseWireguardFile",
            "Lists the peers in a wg-quick file or a server list",
            parse::parse,
        )
        .changes_nothing()
        .description("Changes nothing. Remove the values of `PrivateKey` and `PresharedKey` before you send a file.")
        .errors(&[409]),
        operation!(
            V1::listWireguardWarnings,
            get,
            "/wireguard/warnings",
            "Lists the settings of WireGuard peers that clients do not use",
            warnings::list,
        ),
        operation!(
            V1::getWireguardConfig,
            get,
            "/node/{nodeId}/wireguard",
            "Shows the WireGuard configuration that a peer needs to accept clients",
            config,
        )
        .errors(&[409]),
    ]
}

#[derive(Deserialize, JsonSchema)]
struct NewPeers {
    /// 1 to 1,000 peers.
    peers: Vec<PeerDescription>,
    /// Updates existing WireGuard peers that have the same names.
    #[serde(default)]
    replace: bool,
}

#[derive(JsonSchema, Serialize)]
struct AddedPeers {
    nodes: Vec<NodeJson>,
    /// The settings that clients will not use, with the reasons.
    warnings: Vec<String>,
}

async fn add(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    local: Option<Extension<types::LocalSettings>>,
    Body(body): Body<NewPeers>,
) -> Result<Json<AddedPeers>, OperationError> {
    wireguard::add_peers(&options, ctx, &body.peers, body.replace).await?;
    let view = options.cluster.view();
    let added: Vec<_> =
        body.peers.iter().filter_map(|peer| view.node_by_name(&peer.name())).map(AsRef::as_ref).collect();
    Ok(Json(AddedPeers {
        warnings: quorumscale_admin::wireguard::warnings::of(&view, local.as_deref(), &added),
        nodes: added.iter().map(|node| render::node(&view, node).into()).collect(),
    }))
}

async fn config(
    State(options): State<Arc<Options>>,
    Path(id): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<types::WireguardConfig>, OperationError> {
    let peer = view.node(node_id(&id)?).ok_or_else(|| OperationError::not_found("node not found"))?;
    let is_client = || {
        OperationError::conflict(format!(
            "{} runs a Tailscale client and does not need a WireGuard configuration",
            peer.given_name
        ))
    };
    let settings = peer.wireguard.as_ref().ok_or_else(is_client)?;
    let policy = options.policies.in_force(&view);
    let mut sections = Vec::new();
    let mut owners = HashMap::new();
    let clients = view.nodes().filter(|node| node.wireguard.is_none() && view.authorize_applied(node).is_ok());
    for client in clients.filter(|client| policy.sees(client, peer)) {
        let (name, Masquerade { ipv4, ipv6 }) = (&client.given_name, settings.masquerade_of(client.id));
        let source = Masquerade { ipv4: ipv4.or(client.ipv4), ipv6: ipv6.or(client.ipv6) };
        // Skip duplicate addresses, which WireGuard would silently reassign from the earlier client.
        if let Some((address, other)) = source.addresses().find_map(|address| Some((address, *owners.get(&address)?))) {
            sections.push(format!(
                "# {name} is omitted because {other} already uses {address}: set --masquerade-address {name}=IP"
            ));
            continue;
        }
        owners.extend(source.addresses().map(|address| (address, name)));
        let allowed: Vec<_> = source.addresses().map(|address| IpNet::from(address).to_string()).collect();
        sections.push(format!(
            "# {name}\n[Peer]\nPublicKey = {}\nAllowedIPs = {}",
            BASE64.encode(client.node_key.0),
            allowed.join(", ")
        ));
    }
    if sections.is_empty() {
        sections.push(format!("# The policy does not allow any client to reach {}.", peer.given_name));
    }
    Ok(Json(types::WireguardConfig {
        config: sections.join("\n\n"),
        dns: settings.dns.iter().map(ToString::to_string).collect(),
        jailed: settings.jailed,
        public_key: BASE64.encode(peer.node_key.0),
    }))
}
