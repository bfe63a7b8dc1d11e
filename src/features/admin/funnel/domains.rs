//! Maps custom domains to nodes, and checks that visitors can reach them.

use super::forwarding::{self, NotForwarded};
use crate::error::OperationError;
use crate::own_names::OwnNames;
use crate::{Options, edit_feature, formats};
use quorumscale_cluster::WriteContext;
use quorumscale_policy::FunnelDenied;
use quorumscale_state::funnel_domains::{self, DomainHost, SetFunnelDomain};
use quorumscale_state::{Command, DnsName, NodeId, State as View};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DomainNodes {
    /// The node that serves the domain, followed by its standbys.
    #[schemars(with = "Vec<formats::Id>", length(min = 1, max = 8))]
    pub node_ids: Vec<String>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct FunnelDomains {
    pub domains: Vec<FunnelDomain>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FunnelDomain {
    pub domain: String,
    pub hosts: Vec<FunnelDomainHost>,
    /// Why the domain's records don't lead to the replicas, and how to fix that.
    pub dns_problem: Option<String>,
    /// The command that makes a host serve the domain from its port 3000. It replaces the host's serve configuration.
    pub command: String,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct FunnelDomainHost {
    pub id: String,
    pub name: String,
    /// Why the node cannot serve the domain.
    pub problem: Option<String>,
    /// Whether the node accepted a test connection for the domain in the last minute. False without a `problem` if the
    /// responding replica could not reach it in time, or if it accepts only its own name.
    #[serde(default)]
    pub verified: bool,
}

pub async fn all(options: &Options, view: &View) -> FunnelDomains {
    let own = OwnNames::collect(options, view).await;
    let checks: Vec<_> = funnel_domains::all(view).map(|(domain, _)| describe(options, view, &own, domain)).collect();
    FunnelDomains { domains: futures::future::join_all(checks).await }
}

/// Describes a domain that has lost all of its nodes.
pub fn problem(view: &View) -> Option<String> {
    let (domain, _) =
        funnel_domains::all(view).find(|(_, hosts)| hosts.iter().all(|host| host.resolve(view).is_none()))?;
    Some(format!(
        "the nodes of {domain} were deleted or have other owners: choose them again with \"quorumscale funnel domains set\""
    ))
}

pub async fn set(
    options: &Options,
    ctx: WriteContext,
    domain: &str,
    nodes: Vec<NodeId>,
) -> Result<FunnelDomain, OperationError> {
    let (domain, view) = (domain.parse::<DnsName>()?, options.cluster.linearizable().await?);
    let name = domain.to_string();
    let problem = if !super::is_public(&name) || name.contains(['*', '_']) || name.parse::<std::net::IpAddr>().is_ok() {
        "is not a public host name: use one such as app.example.org"
    } else if domain.within(view.base_domain()).is_some() || options.settings.config(&view).is_own_name(&name) {
        "belongs to the tailnet or its server: choose another name"
    } else if nodes.is_empty() || (1..nodes.len()).any(|at| nodes[..at].contains(&nodes[at])) {
        "needs one or more different nodes"
    } else {
        edit_feature(options, ctx, "setting the domain", Command::FunnelDomain(SetFunnelDomain { domain, nodes }))
            .await?;
        let view = options.cluster.view();
        let own = OwnNames::collect(options, &view).await;
        return Ok(describe(options, &view, &own, &name).await);
    };
    Err(OperationError::conflict(format!("{name} {problem}")))
}

pub async fn delete(options: &Options, ctx: WriteContext, domain: &str) -> Result<(), OperationError> {
    let edit = SetFunnelDomain {
        domain: domain.parse::<DnsName>().map_err(|error| OperationError::not_found(error.to_string()))?,
        nodes: Vec::new(),
    };
    edit_feature(options, ctx, "deleting the domain", Command::FunnelDomain(edit)).await.map(drop)
}

async fn describe(options: &Options, view: &View, own: &OwnNames, domain: &str) -> FunnelDomain {
    let hosts: Vec<_> = funnel_domains::hosts(view, domain)
        .iter()
        .map(|host| describe_host(options, view, own, domain, host))
        .collect();
    let (hosts, dns_problem) =
        futures::future::join(futures::future::join_all(hosts), dns_problem(options, view, domain)).await;
    let target = format!("{domain}:443");
    let config = json!({
        "TCP": {"443": {"HTTPS": true}},
        "Web": {&target: {"Handlers": {"/": {"Proxy": "http://127.0.0.1:3000"}}}},
        "AllowFunnel": {&target: true},
    });
    let command = format!("echo '{config}' | sudo tailscale serve set-raw");
    FunnelDomain { domain: domain.into(), hosts, dns_problem, command }
}

async fn describe_host(
    options: &Options,
    view: &View,
    own: &OwnNames,
    domain: &str,
    host: &DomainHost,
) -> FunnelDomainHost {
    let result = match own.problem(domain) {
        Some(problem) => Err(HostProblem::OwnName(problem)),
        None => verify(options, view, domain, host).await,
    };
    FunnelDomainHost {
        id: host.node.to_string(),
        name: view.node(host.node).map_or(format!("node {}", host.node), |node| node.given_name.clone()),
        verified: matches!(result, Ok(true)),
        problem: result.err().map(|problem| problem.to_string()),
    }
}

#[derive(Debug, thiserror::Error)]
enum HostProblem {
    #[error("this node was deleted or has another owner: choose the domain's nodes again")]
    Gone,
    #[error(transparent)]
    Denied(#[from] FunnelDenied),
    #[error("{0}")]
    OwnName(String),
    #[error("this node is offline")]
    Offline,
    #[error("this node is not running a Funnel yet")]
    NotServing,
    #[error(transparent)]
    NotForwarded(#[from] NotForwarded),
    #[error("this node does not serve the domain on an allowed port: run the domain's command on it")]
    Refusing,
}

/// Returns true if a host accepted a connection for the domain, and false if the test was inconclusive.
async fn verify(options: &Options, view: &View, domain: &str, host: &DomainHost) -> Result<bool, HostProblem> {
    let node = host.resolve(view).ok_or(HostProblem::Gone)?;
    options.policies.in_force(view).check_funnel(view, node)?;
    if !view.is_online(node.id) {
        return Err(HostProblem::Offline);
    }
    if !view.runs_funnel(node.id) {
        return Err(HostProblem::NotServing);
    }
    let accepts = forwarding::accepts(options, view, node, &[domain]).await?;
    if accepts != Some(false) {
        return Ok(accepts.is_some());
    }
    // The ingress falls back to the node's own name. That serves the domain only if a proxy behind
    // `tailscale funnel --tcp` has its certificate, which an empty connection doesn't show.
    let own_name = view.domain_name(node).unwrap_or_default();
    let fallback = forwarding::accepts(options, view, node, &[own_name.as_str()]).await?;
    if fallback == Some(false) { Err(HostProblem::Refusing) } else { Ok(false) }
}

async fn dns_problem(options: &Options, view: &View, domain: &str) -> Option<String> {
    let ours: Vec<_> =
        view.replicas().filter_map(|it| view.ingress_report(it.id)).flat_map(|it| it.addresses.clone()).collect();
    if ours.is_empty() {
        return Some("no replica has a public address for Funnel yet".into());
    }
    let provider = options.settings.config(view).https.provider;
    let found = quorumscale_dns::public_name::addresses(domain, provider.as_ref()).await;
    let (is_unknown, found) = (found.is_none(), found.unwrap_or_default());
    let problem = match (found.iter().find(|ip| !ours.contains(ip)), ours.iter().find(|ip| !found.contains(ip))) {
        _ if is_unknown => "does not resolve on this replica, and no name server has an answer".into(),
        _ if found.is_empty() => "does not resolve".into(),
        (Some(other), _) => format!("points at {other}, which is not a replica"),
        (None, Some(missing)) if found.iter().any(|ip| ip.is_ipv4() == missing.is_ipv4()) => {
            format!("has no record for {missing}")
        }
        (None, _) => return None,
    };
    Some(format!(
        "{domain} {problem}: give it an address record for each of {}",
        Vec::from_iter(ours.iter().map(ToString::to_string)).join(", ")
    ))
}
