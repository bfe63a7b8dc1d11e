//! Converts services to API objects, and explains why a host has no clients.

use super::setup;
use super::types::{HostApproval, HostState, Service, ServiceHost, ServiceList, UndefinedService};
use crate::openapi::{Describe, Draft};
use crate::rest::operation::Tailnet;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use quorumscale_admin::LocalSettings;
use quorumscale_dns::Certificates;
use quorumscale_policy::CompiledPolicies;
use quorumscale_state as state;
use quorumscale_state::{HostHealth, NodeId, ServiceName, ServicePort, State as View};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

/// The maximum product of services and nodes for which a list includes the hosts' numbers of clients.
const MAX_COUNTED_PAIRS: usize = 100_000;
/// The maximum number of undefined services in a list. Nodes choose these names.
const MAX_UNDEFINED: usize = 100;
/// The maximum number of nodes that are listed for an undefined service.
const MAX_ADVERTISERS: usize = 5;

/// The number of online clients of each host that has any.
type ClientCounts = BTreeMap<NodeId, usize>;

/// An extractor that converts services to API objects.
pub struct Renderer {
    policies: Arc<CompiledPolicies>,
    /// Whether this replica can publish the DNS challenges for certificates.
    publishes_challenges: bool,
}

impl FromRequestParts<Tailnet> for Renderer {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, Tailnet(options): &Tailnet) -> Result<Self, Infallible> {
        let local = parts.extensions.get::<LocalSettings>();
        let publishes_challenges = local.is_some_and(|local| local.dns.borrow().certificates != Certificates::Nowhere);
        Ok(Self { policies: options.policies.clone(), publishes_challenges })
    }
}

impl Describe for Renderer {
    fn describe(_: &mut Draft) {}
}

impl Renderer {
    /// Converts one service.
    pub fn one(&self, view: &View, service: &state::Service) -> Service {
        self.service(view, service, Some(&self.count_clients(view, &service.name)))
    }

    /// Lists all services.
    pub fn all(&self, view: &View) -> ServiceList {
        let is_small = view.service_count().saturating_mul(view.node_count()) <= MAX_COUNTED_PAIRS;
        let services =
            view.services().map(|one| if is_small { self.one(view, one) } else { self.service(view, one, None) });
        let undefined = view.undefined_services().take(MAX_UNDEFINED).map(|name| UndefinedService {
            name: name.to_string(),
            nodes: view.service_advertisers(name).take(MAX_ADVERTISERS).map(|node| node_name(view, node)).collect(),
        });
        ServiceList { services: services.collect(), undefined: undefined.collect() }
    }

    /// Lists the services that have a host waiting for approval.
    pub fn pending(&self, view: &View) -> ServiceList {
        let services = view.services().filter(|service| waiting_hosts(view, &service.name).next().is_some());
        ServiceList { services: services.map(|one| self.service(view, one, None)).collect(), undefined: Vec::new() }
    }

    fn count_clients(&self, view: &View, name: &ServiceName) -> ClientCounts {
        let mut counts = ClientCounts::new();
        for client in self.policies.in_force(view).service_users(name).into_iter().filter(|id| view.is_online(*id)) {
            if let Some(host) = view.service_host_for(name, client).filter(|host| *host != client) {
                *counts.entry(host).or_default() += 1;
            }
        }
        counts
    }

    fn has_certificates(&self, view: &View) -> bool {
        self.publishes_challenges && !view.base_domain().is_empty()
    }

    fn service(&self, view: &View, service: &state::Service, counts: Option<&ClientCounts>) -> Service {
        let state::Service { name, spec, created, .. } = service;
        let hosts = view.service_host_statuses(service).into_iter().map(|host| self.host(view, service, host, counts));
        Service {
            warnings: quorumscale_admin::policy::namesakes::of_service(view, service.name.as_str()),
            addresses: service.addresses().map(|address| address.to_string()).collect(),
            annotations: spec.annotations.clone(),
            comment: spec.comment.clone(),
            created_at: created.to_string(),
            display_name: spec.display_name.clone(),
            dns_name: view.service_domain_name(name).unwrap_or_default(),
            hosts: hosts.collect(),
            name: name.to_string(),
            ports: spec.ports.to_strings(),
            setup: setup::of(name, spec.ports.required(), self.has_certificates(view)),
            tags: spec.tags.iter().map(ToString::to_string).collect(),
        }
    }

    fn host(
        &self,
        view: &View,
        service: &state::Service,
        host: state::ServiceHost,
        counts: Option<&ClientCounts>,
    ) -> ServiceHost {
        let served = view.advertised_service(host.node, &service.name).map_or(&[][..], |advertised| &advertised.ports);
        let state = host_state(host);
        let (reason, next_step) = match state {
            HostState::Serving => counts.and_then(|counts| explain_idle(&service.name, host.node, counts)),
            _ => self.explain_state(view, service, host.node, state, served),
        }
        .unwrap_or_default();
        ServiceHost {
            approval: match host.approval {
                None => HostApproval::None,
                Some(state::HostApproval::Auto) => HostApproval::Auto,
                Some(state::HostApproval::Manual) => HostApproval::Manual,
                Some(state::HostApproval::Rejected) => HostApproval::Rejected,
            },
            clients: counts.map(|counts| counts.get(&host.node).copied().unwrap_or(0)),
            name: node_name(view, host.node),
            next_step,
            node_id: host.node.to_string(),
            ports: served.iter().map(ToString::to_string).collect(),
            reason,
            state,
        }
    }

    /// Returns the reason for a host's state and the next step, unless the host is serving.
    fn explain_state(
        &self,
        view: &View,
        service: &state::Service,
        node: NodeId,
        state: HostState,
        served: &[ServicePort],
    ) -> Option<(String, String)> {
        let name = &service.name;
        let missing: Vec<_> = service.spec.ports.missing_from(served).collect();
        let serve = || {
            let commands = setup::serve_commands(name, &missing, self.has_certificates(view));
            format!("On the host, run: {}", commands.join(" && "))
        };
        let approve = format!("quorumscale services approve {name} -i {node}");
        let (reason, next_step): (&str, String) = match state {
            HostState::Serving => return None,
            HostState::NeedsApproval => (
                "The host is waiting for approval.",
                format!("Add one of its tags to autoApprovers.services in the policy, or run: {approve}"),
            ),
            HostState::Rejected => ("An admin rejected the host.", format!("To approve it, run: {approve}")),
            HostState::NoAccess if view.node(node).is_some_and(|node| node.awaits_approval) => {
                ("The host is waiting for device approval.", format!("Run: quorumscale nodes approve -i {node}"))
            }
            HostState::NoAccess => ("The host's key has expired.", "Log in again on the host.".into()),
            HostState::NotAdvertised => ("The host does not advertise the service.", serve()),
            HostState::Draining => (
                "The host is drained, or has not started to advertise the service.",
                format!("On the host, run: tailscale serve advertise {name}"),
            ),
            HostState::MissingPorts => {
                let ports: Vec<_> = missing.iter().map(ToString::to_string).collect();
                return Some((format!("The host does not serve {}.", ports.join(", ")), serve()));
            }
            HostState::Offline => {
                ("The host is offline.", "Check that Tailscale is running on it and can reach the cluster.".into())
            }
            HostState::Unresponsive => (
                "The host does not respond to health checks, or its replica is unreachable.",
                "Check the host, and run: quorumscale cluster status".into(),
            ),
        };
        Some((reason.into(), next_step))
    }
}

/// Returns the reason that a healthy host has no clients and the next step, unless it has clients.
fn explain_idle(name: &ServiceName, host: NodeId, counts: &ClientCounts) -> Option<(String, String)> {
    if counts.is_empty() {
        let next_step = format!("Check that the policy has a grant with {name} in \"dst\".");
        return Some(("No online client has access to the service.".into(), next_step));
    }
    (!counts.contains_key(&host)).then(|| {
        let reason = "The host is on standby, because clients keep their current host while it is healthy.";
        (reason.into(), format!("To spread the clients again, run: quorumscale services rebalance {name}"))
    })
}

fn host_state(host: state::ServiceHost) -> HostState {
    match host.health {
        HostHealth::NotApproved if host.approval.is_none() => HostState::NeedsApproval,
        HostHealth::NotApproved => HostState::Rejected,
        HostHealth::NoAccess => HostState::NoAccess,
        HostHealth::NotAdvertised => HostState::NotAdvertised,
        HostHealth::Draining => HostState::Draining,
        HostHealth::MissingPorts => HostState::MissingPorts,
        HostHealth::Offline => HostState::Offline,
        HostHealth::Unresponsive => HostState::Unresponsive,
        HostHealth::Healthy => HostState::Serving,
    }
}

/// Returns the nodes that advertise a service, and have been neither approved nor rejected.
fn waiting_hosts<'v>(view: &'v View, name: &'v ServiceName) -> impl Iterator<Item = NodeId> + 'v {
    view.service_advertisers(name).filter(move |node| view.host_approval(name, *node).is_none())
}

fn node_name(view: &View, id: NodeId) -> String {
    view.node(id).map_or_else(|| format!("node {id}"), |node| node.given_name.clone())
}
