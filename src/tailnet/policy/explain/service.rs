//! Explains who approves a service's host and who may use the service.
//!
//! All hosts of a service get the same rules for it. Queries therefore render the filter of a placeholder host, which
//! also works for a service that has no hosts yet.

use super::super::alias::Alias;
use super::super::auto_approvers::approves_host;
use super::super::budget::OverBudget;
use super::super::tailnet::{Device, PolicyService, Tailnet};
use super::route::{RouteApprover, RouteUse, uses_of};
use super::rule_location::RuleLocations;
use super::subject::{Subject, owner};
use super::{ExplainError, Explainer};
use ipnet::IpNet;
use quorumscale_state::{HostApproval, HostHealth, Node, NodeId, Owner, Service, ServiceName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::cell::OnceCell;
use std::collections::BTreeSet;

/// The result of a service query.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ServiceExplanation {
    pub service: String,
    pub node: String,
    /// The node's user or tags.
    pub owner: String,
    /// Whether the node is configured to host the service.
    pub advertised: bool,
    /// Whether the node is approved as a host, by an administrator or automatically.
    pub approved: bool,
    /// Whether the policy approves the node automatically.
    pub auto_approved: bool,
    /// The entries of `autoApprovers` that cover the service.
    pub approvers: Vec<RouteApprover>,
    /// The rules that allow traffic to the service.
    pub uses: Vec<RouteUse>,
    pub notes: Vec<String>,
}

pub(super) fn explain(explainer: &mut Explainer, name: &str, node: &str) -> Result<ServiceExplanation, ExplainError> {
    let state = explainer.state;
    let name = parse_name(name)?;
    let node = state
        .find_node(node)
        .ok_or_else(|| ExplainError::Question(format!("no node has the name or ID {node:?}; see \"nodes list\"")))?;
    let service = explainer.select_service(name);
    let locations = RuleLocations::of(&explainer.policy.layout);
    let approvers = approvers(explainer, &locations, &service, node)?;
    let addresses: Vec<IpNet> = service.ips.iter().map(|ip| IpNet::from(*ip)).collect();
    let mut notes = Vec::from_iter(explainer.service_note(&service.name));
    notes.extend(state.service(&service.name).and_then(|service| host_note(explainer, service, node)));
    if explainer.policy.rules.is_none() {
        notes.push("the policy has neither \"acls\" nor \"grants\", so all nodes may use the service".into());
    }
    Ok(ServiceExplanation {
        service: service.name.to_string(),
        node: node.given_name.clone(),
        owner: owner(state, &node.owner),
        advertised: state.advertised_service(node.id, &service.name).is_some(),
        approved: state.host_approval(&service.name, node.id).is_some_and(HostApproval::is_approved),
        auto_approved: approvers.iter().any(|approver| approver.matches),
        approvers,
        uses: uses_of(explainer, &locations, &placeholder_host(), &addresses)?,
        notes,
    })
}

pub(super) fn parse_name(text: &str) -> Result<ServiceName, ExplainError> {
    quorumscale_util::typed::clean(text)
        .parse::<ServiceName>()
        .map_err(|error| ExplainError::Question(error.to_string()))
}

/// Returns a node that has no addresses or tags of its own. Real node IDs count up from 1.
fn placeholder_host() -> Device {
    Device { id: NodeId(0), ..Device::placeholder(&Owner::Tags(BTreeSet::new())) }
}

impl Explainer<'_> {
    /// Resolves a destination that is a service's name, MagicDNS name or address, and selects the service. Returns
    /// `None` for any other destination.
    pub(super) fn service_subject(&mut self, text: &str) -> Result<Option<Subject>, ExplainError> {
        let net = self.policy.names.alias(text.trim_matches(['[', ']'])).ok().as_ref().and_then(Alias::net);
        let ip = net.filter(|net| net.prefix_len() == net.max_prefix_len()).map(|net| net.addr());
        let name = match ip {
            Some(ip) => self.state.service_by_ip(ip).map(|service| service.name.clone()),
            None if text.starts_with(ServiceName::PREFIX) => Some(parse_name(text)?),
            None => self.service_by_domain_name(text),
        };
        Ok(name.map(|name| {
            let service = self.subject_of_service(name);
            Subject { ips: ip.map_or(service.ips, |ip| vec![ip]), ..service }
        }))
    }

    /// Selects a service, and returns it as a destination.
    pub(super) fn subject_of_service(&mut self, name: ServiceName) -> Subject {
        Subject { ips: self.select_service(name).ips, device: Some(placeholder_host()), routed: false }
    }

    fn service_by_domain_name(&self, text: &str) -> Option<ServiceName> {
        let (label, _) = text.split_once('.')?;
        let name = &self.state.service_by_label(label)?.name;
        (self.state.service_domain_name(name)? == text.trim_end_matches('.')).then(|| name.clone())
    }

    /// Makes the placeholder the only host of a service in all later evaluations, and returns the service.
    fn select_service(&mut self, name: ServiceName) -> PolicyService {
        let service = match self.state.service(&name) {
            Some(service) => PolicyService::of(self.state, service),
            None => {
                // Placeholders for nodes must not get the same addresses.
                let mut tailnet = self.tailnet.take().unwrap_or_else(|| Tailnet::of(self.state, &self.policy));
                tailnet.add_placeholder_services(std::iter::once(&name));
                let service = tailnet.services.iter().find(|service| service.name == name).cloned();
                self.tailnet = OnceCell::from(tailnet);
                service.expect("a placeholder replaces a missing service")
            }
        };
        self.service.insert(PolicyService { hosts: [placeholder_host().id].into(), ..service }).clone()
    }

    /// Returns why a service is unreachable regardless of the policy, if it is.
    pub(super) fn service_note(&self, name: &ServiceName) -> Option<String> {
        if self.state.service(name).is_none() {
            return Some(format!("{name} does not exist, so it was evaluated without tags; see \"services create\""));
        }
        if let Some(namesake) = quorumscale_state::policy_names::namesake(self.state, name.as_str()) {
            return Some(crate::namesake_warning(&namesake));
        }
        let is_unserved = self.state.service_targets(name).next().is_none();
        is_unserved.then(|| format!("no host currently serves {name}; see \"services get {name}\""))
    }
}

fn approvers(
    explainer: &Explainer,
    locations: &RuleLocations,
    service: &PolicyService,
    node: &Node,
) -> Result<Vec<RouteApprover>, OverBudget> {
    let mut found = Vec::new();
    for (key, approvers) in explainer.policy.service_approvers(&service.aliases, &service.tags) {
        explainer.budget.spend(explainer.policy.layout.text.len() / 16)?;
        let path = ["autoApprovers", "services", key];
        let place = locations.path(&path);
        // Each approver holds a copy of the whole list, which is copied again into the response.
        explainer.budget.keep(2 * approvers.len() * (size_of::<RouteApprover>() + place.text.len()))?;
        found.extend(locations.texts_at(&path).into_iter().zip(approvers).map(|(name, approver)| RouteApprover {
            place: place.clone(),
            name,
            matches: approves_host(approver, node),
        }));
    }
    Ok(found)
}

/// Returns why a node does not serve the service's clients, and how to fix that.
fn host_note(explainer: &Explainer, service: &Service, node: &Node) -> Option<String> {
    let (name, id, host) = (&service.name, node.id, &node.given_name);
    if !node.can_host_services() {
        return Some(format!("{host} cannot host a service, because only tagged Tailscale clients can"));
    }
    let approve = format!("run \"services approve {name} -i {id}\"");
    Some(match explainer.state.host_health(service, id) {
        HostHealth::NotApproved if explainer.state.host_approval(name, id) == Some(HostApproval::Rejected) => {
            format!("an administrator rejected {host}, which overrides autoApprovers; {approve}")
        }
        HostHealth::NotApproved => format!("{host} is not approved; {approve}"),
        HostHealth::NoAccess => return explainer.no_access(node),
        HostHealth::NotAdvertised => {
            format!("{host} does not advertise the service; run \"tailscale serve --service={name}\" on the node")
        }
        HostHealth::Draining => format!("{host} is draining; run \"tailscale serve advertise {name}\" on the node"),
        HostHealth::MissingPorts => format!("{host} does not serve all required ports; see \"services get {name}\""),
        HostHealth::Offline => format!("{host} is offline"),
        HostHealth::Unresponsive => format!("{host} does not respond to probes"),
        HostHealth::Healthy => return None,
    })
}
