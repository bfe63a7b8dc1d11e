//! Lists the nodes that run a Funnel. Blocked nodes are included, because a policy change can make them public.

use super::sentence;
use super::types::{FunnelNode, FunnelNodeList, FunnelNodeState};
use crate::Options;
use crate::nodes::listing::Page;
use crate::rest::json::Json;
use crate::rest::query::Query;
use crate::rest::request::ReadState;
use axum::extract::State;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_policy::PolicyView;
use quorumscale_state::{IngressHealth, Node, NodeId, Owner, ReplicaId, State as View, funnel_domains};
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

const MAX_LIMIT: usize = 1000;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct FunnelPage {
    /// The number of nodes to skip.
    #[schemars(with = "formats::IdOrEmpty")]
    offset: String,
    /// The maximum number of nodes, from 1 to 1000. The default is 100.
    #[schemars(with = "formats::Limit")]
    limit: String,
}

pub(crate) async fn list(
    State(options): State<Arc<Options>>,
    Query(query): Query<FunnelPage>,
    ReadState(view): ReadState,
) -> Result<Json<FunnelNodeList>, OperationError> {
    let page = Page::parse(&query.offset, &query.limit, MAX_LIMIT)?;
    let policy = options.policies.in_force(&view);
    let mut all: Vec<_> = view.funnel_nodes().collect();
    all.sort_unstable_by(|a, b| a.given_name.cmp(&b.given_name));
    let mut nodes = Vec::new();
    for node in &all[page.within(all.len())] {
        nodes.push(describe(&options, &view, &policy, node));
    }
    Ok(Json(FunnelNodeList { nodes: futures::future::join_all(nodes).await, total: all.len() }))
}

/// Tests a node through this replica's ingress. Returns true if it accepted a connection, and false if that is unknown.
async fn verify(options: &Options, view: &View, policy: &PolicyView, node: &Node) -> Result<bool, Blocked> {
    policy.check_funnel(view, node)?;
    let ports = policy.funnel_ports(view, node);
    let port = *ports.first().ok_or(Blocked::NoPort)?;
    if !has_forwarding_ingress(view, &ports) {
        return Err(Blocked::NoIngress);
    }
    if !view.is_online(node.id) {
        return Ok(false);
    }
    let host = policy.funnel_target(view, &view.domain_name(node).unwrap_or_default(), port)?;
    let Some(probe) = &options.funnel_probe else { return Ok(false) };
    let sites = public_sites(view, node, &host.name, &ports);
    match probe(host, sites).await {
        Some(true) => Ok(true),
        Some(false) => Err(Blocked::Refusing),
        None => Ok(false),
    }
}

/// Returns the names and ports that are forwarded to a node, including those of its custom domains.
fn public_sites(view: &View, node: &Node, own_name: &str, ports: &[u16]) -> Vec<(String, u16)> {
    let mut names = vec![own_name];
    for (domain, hosts) in funnel_domains::all(view) {
        if hosts.iter().any(|other| other.node == node.id && other.was_chosen_with(&node.owner)) {
            names.push(domain.as_str());
        }
    }
    ports.iter().flat_map(|port| names.iter().map(move |name| ((*name).to_owned(), *port))).collect()
}

async fn describe(options: &Options, view: &View, policy: &PolicyView, node: &Node) -> FunnelNode {
    let result = verify(options, view, policy, node).await;
    FunnelNode {
        id: node.id.to_string(),
        name: node.given_name.clone(),
        dns_name: view.domain_name(node).unwrap_or_default(),
        owner: match &node.owner {
            Owner::User(user) => view.user(*user).map(|user| user.name.clone()).into_iter().collect(),
            Owner::Tags(tags) => tags.iter().map(|tag| tag.as_str().to_owned()).collect(),
        },
        state: match &result {
            Err(_) => FunnelNodeState::Blocked,
            Ok(_) if view.is_online(node.id) => FunnelNodeState::Public,
            Ok(_) => FunnelNodeState::Offline,
        },
        verified: matches!(result, Ok(true)),
        reason: result.err().map(|blocked| sentence(&blocked.to_string())),
        ports: if policy.check_funnel(view, node).is_ok() { policy.funnel_ports(view, node) } else { Vec::new() },
    }
}

#[derive(Debug, thiserror::Error)]
enum Blocked {
    #[error(transparent)]
    Denied(#[from] quorumscale_policy::FunnelDenied),
    #[error("no ingress listens on a port that the policy allows for the node")]
    NoPort,
    #[error("no ingress is ready to forward connections: see the ingresses in Funnel's status")]
    NoIngress,
    #[error("the node does not serve its current name on an allowed port: run \"tailscale funnel\" on it again")]
    Refusing,
}

/// Returns the sorted IDs of the nodes that the policy permits and that an ingress forwards connections to.
pub(crate) fn forwarded_to(view: &View, policy: &PolicyView) -> Vec<NodeId> {
    let nodes = policy.published(view).filter(|node| has_forwarding_ingress(view, &policy.funnel_ports(view, node)));
    nodes.map(|node| node.id).collect()
}

fn has_forwarding_ingress(view: &View, ports: &[u16]) -> bool {
    let forwarding = view.replicas().filter(|replica| is_forwarding(view, replica.id));
    let mut reports = forwarding.filter_map(|replica| view.ingress_report(replica.id));
    reports.any(|report| report.ports.iter().any(|port| ports.contains(port)))
}

/// Returns true if a replica's ingress forwards the connections that reach it, even if public DNS doesn't list it.
fn is_forwarding(view: &View, replica: ReplicaId) -> bool {
    let is_running = matches!(
        view.ingress_health(replica),
        IngressHealth::Healthy | IngressHealth::NoAddress | IngressHealth::Problem(_)
    );
    is_running && view.ingress_node(replica).is_some_and(|node| view.is_online(node.id) && !view.is_locked_out(node.id))
}
