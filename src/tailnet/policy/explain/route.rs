//! Explains who approves a node's route and who may use it.

use super::super::budget::OverBudget;
use super::super::classes::Classes;
use super::super::document_rules::{Approver, Rule};
use super::super::ipset::AddressSet;
use super::super::membership::Membership;
use super::super::tailnet::{Device, is_subject};
use super::client_rules::FilterRule;
use super::rule_location::{Place, RuleLocations};
use super::subject::owner;
use super::{ExplainError, Explainer};
use ipnet::IpNet;
use quorumscale_state::{Node, NodeId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::hash_map::{Entry, HashMap};

/// The maximum number of source nodes listed for each rule.
const MAX_NAMED: usize = 20;

/// The result of a route query.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RouteExplanation {
    pub prefix: String,
    pub node: String,
    /// The node's user or tags.
    pub owner: String,
    /// Whether the node advertises the route.
    pub announced: bool,
    /// Whether the route is approved.
    pub approved: bool,
    /// Whether the node is currently the primary router. Exit routes have no primary router.
    pub primary: bool,
    /// Whether the policy approves the route automatically.
    pub auto_approved: bool,
    /// The entries of `autoApprovers` that cover the route.
    pub approvers: Vec<RouteApprover>,
    /// The rules that allow traffic to the route.
    pub uses: Vec<RouteUse>,
    pub notes: Vec<String>,
}

/// An approver in `autoApprovers`.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RouteApprover {
    pub place: Place,
    pub name: String,
    /// Whether the approver matches the node's owner.
    pub matches: bool,
}

/// A rule that allows traffic to a route or a service.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RouteUse {
    pub rule: Place,
    /// The rule's `src`.
    pub sources: Vec<String>,
    pub protocols: String,
    pub ports: Vec<String>,
    /// The first nodes that currently match the rule's sources.
    pub nodes: Vec<String>,
}

pub(super) fn explain(explainer: &Explainer, prefix: &str, node: &str) -> Result<RouteExplanation, ExplainError> {
    let net = super::super::alias::network(prefix).ok_or_else(|| {
        ExplainError::Question(format!(
            "invalid prefix {prefix:?}: use CIDR notation, such as \"10.0.0.0/8\", or \"0.0.0.0/0\" for an exit node"
        ))
    })?;
    let state = explainer.state;
    let node = state
        .find_node(node)
        .ok_or_else(|| ExplainError::Question(format!("no node has the name or ID {node:?}; see \"nodes list\"")))?;
    let locations = RuleLocations::of(&explainer.policy.layout);
    let policy = &explainer.policy;
    // A connector's approvers are a superset of those for any other node.
    let aliases = policy.approvers_of(net, true).into_iter().map(Approver::alias);
    let membership = Membership::new(aliases, &policy.names, &explainer.users);
    let bits = membership.of_owner(&node.owner);
    let is_owner = |approver: &Approver| membership.includes(&approver.alias())(&bits);
    let approvers = approvers(explainer, &locations, net, is_owner)?;
    let is_exit = net.prefix_len() == 0;
    let mut explanation = RouteExplanation {
        prefix: net.to_string(),
        node: node.given_name.clone(),
        owner: owner(state, &node.owner),
        announced: node.hostinfo.routable_ips.contains(&net),
        approved: node.approved_routes.contains(&net),
        primary: state.primary_routes(node.id).contains(&net),
        auto_approved: policy.approvers_of(net, policy.is_connector(node)).into_iter().any(is_owner),
        approvers,
        uses: uses(explainer, &locations, node, net)?,
        notes: Vec::new(),
    };
    explanation.notes =
        explainer.no_access(node).into_iter().chain(notes(explainer, &explanation, node.id, is_exit)).collect();
    explanation.notes.extend(node.wireguard.is_some().then(|| super::exceptions::unfiltered(&node.given_name)));
    Ok(explanation)
}

fn notes(explainer: &Explainer, explanation: &RouteExplanation, id: NodeId, is_exit: bool) -> Vec<String> {
    let mut notes = Vec::new();
    if explainer.policy.rules.is_none() {
        notes.push("the policy has neither \"acls\" nor \"grants\", so all nodes may use the route".into());
    }
    match (explanation.announced, explanation.approved) {
        (false, _) if explainer.state.node(id).is_some_and(|node| node.wireguard.is_some()) => {
            notes.push(
                "the peer does not have this route; add it with \"nodes add-wireguard --replace --routes\"".into(),
            );
        }
        (false, _) => notes.push(format!(
            "the route is not advertised; run \"tailscale set {}\" on the node",
            if is_exit { "--advertise-exit-node".into() } else { format!("--advertise-routes={}", explanation.prefix) }
        )),
        (true, false) => notes.push(format!(
            "the route is not approved; run \"nodes approve-routes --identifier {id} --add --routes {}\"",
            explanation.prefix
        )),
        (true, true) if !is_exit && !explanation.primary => {
            notes.push("another node is the primary router for this prefix, or this node is offline".into());
        }
        _ => {}
    }
    notes
}

fn approvers(
    explainer: &Explainer,
    locations: &RuleLocations,
    net: IpNet,
    is_owner: impl Fn(&Approver) -> bool,
) -> Result<Vec<RouteApprover>, OverBudget> {
    let Some(all) = &explainer.policy.approvers else { return Ok(Vec::new()) };
    let mut found = Vec::new();
    let mut add = |path: &[&str], approvers: &[Approver]| {
        explainer.budget.spend(4 * all.routes.len())?;
        let place = locations.path(path);
        // Each approver holds a copy of the whole list, which is copied again into the response.
        explainer.budget.keep(2 * approvers.len() * (size_of::<RouteApprover>() + place.text.len()))?;
        let named = locations.texts_at(path).into_iter().zip(approvers);
        found.extend(named.map(|(name, approver)| RouteApprover {
            place: place.clone(),
            name,
            matches: is_owner(approver),
        }));
        Ok(())
    };
    if net.prefix_len() == 0 {
        add(&["autoApprovers", "exitNode"], &all.exit)?;
    }
    for (text, (prefix, approvers)) in locations.names_at(&["autoApprovers", "routes"]).iter().zip(&all.routes) {
        if prefix.prefix_len() > 0 && prefix.contains(&net) {
            add(&["autoApprovers", "routes", text], approvers)?;
        }
    }
    Ok(found)
}

/// Returns the rules that would allow traffic to the route if it were advertised and approved.
fn uses(
    explainer: &Explainer,
    locations: &RuleLocations,
    node: &Node,
    net: IpNet,
) -> Result<Vec<RouteUse>, OverBudget> {
    if !is_subject(explainer.state, node) {
        return Ok(Vec::new());
    }
    let mut router = explainer.device(node);
    match net.prefix_len() {
        0 => router.exit = true,
        _ => router.routes = [net].into_iter().collect(),
    }
    uses_of(explainer, locations, &router, &[net])
}

/// Returns the rules that allow traffic through `router` to any of these prefixes.
pub(super) fn uses_of(
    explainer: &Explainer,
    locations: &RuleLocations,
    router: &Device,
    nets: &[IpNet],
) -> Result<Vec<RouteUse>, OverBudget> {
    // Only nodes are listed as sources, so `*` doesn't need to include any route.
    let narrowed = |device: &Device| device.narrowed(&AddressSet::default());
    let enforced = explainer.apply_full_policy(&[narrowed(router)])?.rules_at(router.id);
    let applied;
    let classes = match explainer.active {
        Some(classes) => classes,
        None => {
            applied = explainer.apply_full_policy(&Vec::from_iter(explainer.tailnet().devices.iter().map(narrowed)))?;
            &applied
        }
    };
    let (mut found, mut by_source) = (Vec::new(), HashMap::new());
    for (position, rule) in explainer.policy.rules.iter().flatten().enumerate().filter(|(it, _)| enforced.has(*it)) {
        let source = classes.program.rule_sources[position];
        let ids: &Vec<NodeId> = match by_source.entry(source) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(entry) => entry.insert(first_sources(explainer, classes, source, router)?),
        };
        let sources = ids.iter().filter_map(|id| classes.classified(*id)).map(|classified| &classified.device);
        let devices: Vec<Device> = sources.chain([router]).map(narrowed).collect();
        found.extend(route_use(explainer, locations, rule, &devices, router.id, nets)?);
    }
    Ok(found)
}

/// Returns enough of a rule's sources to name the first ones, ordered by ID and without the router.
fn first_sources(
    explainer: &Explainer,
    classes: &Classes,
    source: usize,
    router: &Device,
) -> Result<Vec<NodeId>, OverBudget> {
    let spec = &classes.program.sources[source];
    let mut ids = Vec::new();
    for class in classes.source(source).from.iter().map(|class| classes.class(class)) {
        explainer.budget.spend(10 + spec.ranges.len() + 4 * class.nodes.len().min(MAX_NAMED))?;
        // A router for a source range counts as a source even if its own addresses are outside the range.
        let example = class.nodes.get_min().and_then(|node| classes.classified(*node));
        let is_in = example.is_some_and(|classified| spec.ranges.iter().any(|range| classified.device.is_in(range)));
        if spec.any || spec.everywhere || class.traits.listed_in.has(source) || is_in {
            ids.extend(class.nodes.iter().copied().filter(|node| *node != router.id).take(MAX_NAMED));
        }
    }
    ids.sort_unstable();
    ids.truncate(MAX_NAMED);
    // The sources for `autogroup:self`.
    let own = router.user().into_iter().flat_map(|user| classes.devices_of(user));
    ids.extend(own.map(|device| device.id).filter(|node| *node != router.id).take(MAX_NAMED));
    ids.sort_unstable();
    ids.dedup();
    ids.shrink_to_fit();
    Ok(ids)
}

fn route_use(
    explainer: &Explainer,
    locations: &RuleLocations,
    rule: &Rule,
    devices: &[Device],
    router: NodeId,
    nets: &[IpNet],
) -> Result<Option<RouteUse>, OverBudget> {
    let filter = explainer.filter(&explainer.with_rule(rule.clone(), devices)?, router)?;
    let ports_of = |rule: &FilterRule| nets.iter().flat_map(|net| rule.ports_in(*net)).collect::<Vec<_>>();
    let matching: Vec<&FilterRule> = filter.iter().filter(|rule| !ports_of(rule).is_empty()).collect();
    let Some(first) = matching.first() else { return Ok(None) };
    let is_source = |device: &&Device| device.ips.iter().any(|ip| matching.iter().any(|rule| rule.is_from(*ip)));
    let sources = devices.iter().filter(|device| device.id != router).filter(is_source);
    let name = |device: &Device| explainer.state.node(device.id).map(|node| node.given_name.clone());
    let (section, number) = rule.number;
    let mut ports: Vec<String> = matching.iter().flat_map(|rule| ports_of(rule)).collect();
    ports.sort();
    ports.dedup();
    ports.shrink_to_fit();
    Ok(Some(RouteUse {
        rule: locations.entry(section, number),
        sources: locations.texts(section, number, "src"),
        protocols: first.protocols(),
        ports,
        nodes: sources.filter_map(name).take(MAX_NAMED).collect(),
    }))
}
