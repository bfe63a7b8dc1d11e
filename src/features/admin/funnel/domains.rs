//! Maps custom domains to nodes, and checks that visitors can reach them.

use crate::error::OperationError;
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
}

pub async fn all(options: &Options, view: &View) -> FunnelDomains {
    let checks: Vec<_> = funnel_domains::all(view).map(|(domain, _)| describe(options, view, domain)).collect();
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
    } else if domain.within(view.base_domain()).is_some() || options.settings.config(&view).server_url.host() == name {
        "belongs to the tailnet or its server: choose another name"
    } else if nodes.is_empty() || (1..nodes.len()).any(|at| nodes[..at].contains(&nodes[at])) {
        "needs one or more different nodes"
    } else {
        edit_feature(options, ctx, "setting the domain", Command::FunnelDomain(SetFunnelDomain { domain, nodes }))
            .await?;
        return Ok(describe(options, &options.cluster.view(), &name).await);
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

async fn describe(options: &Options, view: &View, domain: &str) -> FunnelDomain {
    let hosts = funnel_domains::hosts(view, domain).iter().map(|host| FunnelDomainHost {
        id: host.node.to_string(),
        name: view.node(host.node).map_or(format!("node {}", host.node), |node| node.given_name.clone()),
        problem: check_host(options, view, host).err().map(|problem| problem.to_string()),
    });
    let (hosts, target) = (hosts.collect(), format!("{domain}:443"));
    let config = json!({
        "TCP": {"443": {"HTTPS": true}},
        "Web": {&target: {"Handlers": {"/": {"Proxy": "http://127.0.0.1:3000"}}}},
        "AllowFunnel": {&target: true},
    });
    let command = format!("echo '{config}' | sudo tailscale serve set-raw");
    FunnelDomain { domain: domain.into(), hosts, dns_problem: dns_problem(options, view, domain).await, command }
}

#[derive(Debug, thiserror::Error)]
enum HostProblem {
    #[error("this node was deleted or has another owner: choose the domain's nodes again")]
    Gone,
    #[error(transparent)]
    Denied(#[from] FunnelDenied),
    #[error("this node is offline")]
    Offline,
    #[error("this node is not running a Funnel yet")]
    NotServing,
}

fn check_host(options: &Options, view: &View, host: &DomainHost) -> Result<(), HostProblem> {
    let node = host.resolve(view).ok_or(HostProblem::Gone)?;
    options.policies.in_force(view).check_funnel(view, node)?;
    match (view.is_online(node.id), view.runs_funnel(node.id)) {
        (false, _) => Err(HostProblem::Offline),
        (_, false) => Err(HostProblem::NotServing),
        _ => Ok(()),
    }
}

async fn dns_problem(options: &Options, view: &View, domain: &str) -> Option<String> {
    let provider = options.settings.config(view).https.provider;
    let found = quorumscale_dns::public_name::addresses(domain, provider.as_ref()).await;
    let (is_unknown, found) = (found.is_none(), found.unwrap_or_default());
    let ours: Vec<_> =
        view.replicas().filter_map(|it| view.ingress_report(it.id)).flat_map(|it| it.addresses.clone()).collect();
    let problem = match (found.iter().find(|ip| !ours.contains(ip)), ours.iter().find(|ip| !found.contains(ip))) {
        _ if ours.is_empty() => return Some("no replica has a public address for Funnel yet".into()),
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
