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
use quorumscale_admin::funnel::forwarding::{self, NotForwarded};
use quorumscale_admin::own_names::OwnNames;
use quorumscale_policy::PolicyView;
use quorumscale_state::{Node, NodeId, Owner, State as View, funnel_domains};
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
    let own = OwnNames::collect(&options, &view).await;
    let mut nodes = Vec::new();
    for node in &all[page.within(all.len())] {
        nodes.push(describe(&options, &view, &policy, &own, node));
    }
    Ok(Json(FunnelNodeList { nodes: futures::future::join_all(nodes).await, total: all.len() }))
}

/// Returns true if a node accepted a connection for its own name or a custom domain, and false if that is unknown.
async fn verify(options: &Options, view: &View, own: &OwnNames, node: &Node) -> Result<bool, Blocked> {
    let forwarded: Vec<String> = forwarded_names(view, own, node).collect();
    let names: Vec<&str> = forwarded.iter().map(String::as_str).collect();
    if names.is_empty() {
        return Err(Blocked::NoName);
    }
    match forwarding::accepts(options, view, node, &names).await? {
        Some(true) => Ok(true),
        Some(false) => Err(Blocked::Refusing),
        None => Ok(false),
    }
}

async fn describe(options: &Options, view: &View, policy: &PolicyView, own: &OwnNames, node: &Node) -> FunnelNode {
    let result = verify(options, view, own, node).await;
    let dns_name = view.domain_name(node).unwrap_or_default();
    // The node may still be public through another replica or a custom domain, so a conflict doesn't always block it.
    let problems = result.as_ref().err().map(ToString::to_string).into_iter().chain(own.problem(&dns_name));
    let reason = problems.map(|problem| sentence(&problem)).reduce(|first, second| format!("{first} {second}"));
    FunnelNode {
        id: node.id.to_string(),
        name: node.given_name.clone(),
        dns_name,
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
        reason,
        ports: if policy.check_funnel(view, node).is_ok() { policy.funnel_ports(view, node) } else { Vec::new() },
    }
}

#[derive(Debug, thiserror::Error)]
enum Blocked {
    #[error(transparent)]
    NotForwarded(#[from] NotForwarded),
    #[error("the node does not serve its current name on an allowed port: run \"tailscale funnel\" on it again")]
    Refusing,
    #[error("no ingress forwards the node's name")]
    NoName,
}

/// Returns the sorted IDs of the nodes that the policy permits and that an ingress forwards connections to.
pub(crate) fn forwarded_to(view: &View, policy: &PolicyView, own: &OwnNames) -> Vec<NodeId> {
    let nodes = policy.published(view).filter(|node| forwarding::ports(view, policy, node).is_ok());
    nodes.filter(|node| forwarded_names(view, own, node).next().is_some()).map(|node| node.id).collect()
}

/// Returns a node's name and custom domains, except for those that every replica keeps for itself.
fn forwarded_names(view: &View, own: &OwnNames, node: &Node) -> impl Iterator<Item = String> {
    let names = std::iter::once(view.domain_name(node).unwrap_or_default());
    names.chain(funnel_domains::of_node(view, node.id).cloned()).filter(move |name| !own.is_everywhere(name))
}
