//! Lists what a user's own nodes can connect to.

use crate::Options;
use crate::nodes::listing::scan;
use crate::nodes::peers::OpenPorts;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use axum::extract::State;
use quorumscale_admin::auth::Myself;
use quorumscale_admin::error::OperationError;
use quorumscale_state::{Node, Owner};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const MAX_NODES: usize = 200;

pub fn operations() -> Vec<Operation> {
    vec![Operation::get("/account/reachable", "listReachable", "Lists the nodes and services that you can reach", list)]
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct Reachable {
    /// At most 200 nodes of other owners, with tagged nodes first.
    nodes: Vec<ReachableNode>,
    has_more: bool,
    services: BTreeSet<String>,
    /// The ports that each service offers. The policy may allow fewer.
    service_ports: BTreeMap<String, Vec<String>>,
}

#[derive(JsonSchema, Serialize)]
struct ReachableNode {
    name: String,
    addresses: Vec<String>,
    online: bool,
    /// The ports that are open to at least one of your nodes.
    ports: BTreeSet<OpenPorts>,
}

async fn list(
    State(options): State<Arc<Options>>,
    me: Myself,
    ReadState(view): ReadState,
) -> Result<Json<Reachable>, OperationError> {
    scan(move || {
        let (policy, mut found, mut services) = (options.policies.in_force(&view), BTreeMap::new(), BTreeSet::new());
        let has_access = |node: &&Arc<Node>| view.authorize_applied(node).is_ok();
        let own_nodes = || view.nodes_of_user(me.user.id).filter(has_access);
        for own in own_nodes() {
            services.extend(policy.usable_services(own.id).iter().map(ToString::to_string));
            let peers = policy.visible_nodes(own.id).into_iter().filter_map(|peer| view.node(peer)).filter(has_access);
            for peer in peers.filter(|peer| peer.owner != own.owner && !peer.ingress) {
                let key = (matches!(peer.owner, Owner::User(_)), &peer.given_name);
                // A node also sees the peers that can only connect to it.
                if !found.contains_key(&key) && !policy.open_ports(own.id, peer.id).is_empty() {
                    found.insert(key, peer);
                }
            }
        }
        let nodes = found.values().take(MAX_NODES).map(|node| ReachableNode {
            name: view.domain_name(node).unwrap_or_else(|| node.given_name.clone()),
            addresses: node.addresses().map(|address| address.to_string()).collect(),
            online: view.is_shown_online(node),
            ports: own_nodes().flat_map(|own| policy.open_ports(own.id, node.id)).map(OpenPorts::new).collect(),
        });
        let usable = view.services().filter(|service| services.contains(service.name.as_str()));
        let service_ports = usable.map(|it| (it.name.to_string(), it.spec.ports.to_strings())).collect();
        Ok(Json(Reachable { nodes: nodes.collect(), has_more: found.len() > MAX_NODES, services, service_ports }))
    })
    .await
}
