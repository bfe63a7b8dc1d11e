//! Compares what nodes receive apart from the allowed traffic: attributes, DNS, relays and routes.

use super::super::alias::{Alias, Names};
use super::super::attr_config::AttrConfig;
use super::super::bit_set::BitSet;
use super::super::budget::{Budget, OverBudget};
use super::super::dns_profiles::DnsProfile;
use super::super::network_options::{NetworkOptions, RelayChanges};
use super::super::program::{RuleEffect, SourceMatch};
use super::super::recording::SessionRecording;
use super::super::sharing::ExternalTailnet;
use super::super::ssh::SshEntry;
use super::super::{PeerVisibility, Policy, PolicyView, wire_ssh};
use super::MAX_NAMED_ROUTES;
use super::endpoints::Endpoints;
use super::permits::port_text;
use super::routers::{Affected, Routers, terms};
use ipnet::IpNet;
use quorumscale_dns::overrides::Overrides;
use quorumscale_state::{NodeId, State};
use serde_json::json;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::rc::Rc;

/// Phrases that complete "gains" and "loses".
type Settings = BTreeSet<String>;

/// Finds the nodes that gain or lose each setting.
pub(super) struct Changes<'c> {
    views: &'c [PolicyView; 2],
    state: &'c State,
    endpoints: &'c Endpoints,
    budget: &'c Budget,
    /// The routes of the routers that were compared.
    served: BTreeMap<NodeId, Rc<[IpNet]>>,
    /// Positions in [`Endpoints::devices`], by whether the setting is gained and by the setting.
    pub found: BTreeMap<(bool, String), BitSet>,
}

impl<'c> Changes<'c> {
    pub fn new(views: &'c [PolicyView; 2], state: &'c State, endpoints: &'c Endpoints, budget: &'c Budget) -> Self {
        Self { views, state, endpoints, budget, served: BTreeMap::new(), found: BTreeMap::new() }
    }

    /// Finds the changes. Keeps those found so far if the budget runs out. Most changes to the allowed traffic also
    /// change peers and routes, so these are reported only with `via`, or if nothing else explains them.
    pub fn collect(&mut self, has_other_changes: bool, has_ssh_changes: bool) -> Result<(), OverBudget> {
        let (views, state, endpoints, budget) = (self.views, self.state, self.endpoints, self.budget);
        self.add(&(0..endpoints.devices.len()).collect(), |view| Ok(of_all_nodes(&view.policy)))?;
        let (viewers, has_via) = (self.viewers()?, views.iter().any(PolicyView::has_via));
        for (node, devices) in &viewers {
            self.add(devices, |view| of_node(view, *node, budget))?;
        }
        // Most comparisons never look at the routes.
        let routers = LazyCell::new(|| Routers::new(views, budget));
        let affected = LazyCell::new(|| routers.as_ref().map_err(|error| *error)?.affected(&viewers, state));
        let add_routes = |changes: &mut Self, is_exact| {
            affected.as_ref().map_err(|error| *error)?.iter().try_for_each(|it| changes.add_routes(it, is_exact))
        };
        if has_via {
            add_routes(self, false)?;
        }
        let has_posture = |from: &SourceMatch| matches!(from, SourceMatch::Own(_, postures) if !postures.is_empty());
        if views.iter().flat_map(|view| &view.classes.program.rules).any(|rule| has_posture(&rule.from)) {
            for (position, node) in endpoints.devices.iter().enumerate().filter(|(_, id)| state.node(**id).is_some()) {
                self.add(&BitSet::from_iter([position]), |view| own_access(view, *node, budget))?;
            }
        }
        let is_explained = has_other_changes || !self.found.is_empty();
        // No other change explains a different recorder.
        if is_explained && views.iter().flat_map(|view| &view.policy.ssh).all(|rule| rule.recording.is_none()) {
            return Ok(());
        }
        for (node, devices) in &viewers {
            let bytes: usize = views.iter().map(|view| view.classes.ssh_bytes(*node)).sum();
            budget.fits(2 * bytes)?;
            budget.keep(bytes)?;
            let [old, new] = views.each_ref().map(|view| ssh_entries(view, *node));
            // Different entries can render the same, but rendering takes several times as long as listing them.
            if old != new && views[0].ssh_of(*node, Default::default()) != views[1].ssh_of(*node, Default::default()) {
                let other = (!has_ssh_changes).then_some("SSH rules that differ in their order, grouping or recorders");
                if let Some(change) = recording_change(&old, &new, budget)?.or(other) {
                    self.record(true, change, devices)?;
                }
            }
            if !is_explained && has_via && views[0].classes.routers.contains(node) {
                budget.keep(views.iter().map(|view| view.classes.filter_bytes(*node)).sum())?;
                let [old, new] = views.each_ref().map(|view| view.fingerprint_of(*node));
                if old != new && views[0].filter_of(*node) != views[1].filter_of(*node) {
                    self.record(true, "different rules for forwarded traffic", devices)?;
                }
            }
        }
        if is_explained { Ok(()) } else { add_routes(self, true) }
    }

    /// Returns groups of nodes with the same settings, and an example of each. A router is never its own peer, so it
    /// cannot represent other nodes.
    fn viewers(&self) -> Result<Vec<(NodeId, BitSet)>, OverBudget> {
        let (mut viewers, nodes) = (Vec::new(), &self.endpoints.devices);
        for endpoint in &self.endpoints.all {
            let is_router = |position: &usize| self.views[0].classes.routers.contains(&nodes[*position]);
            let (routers, others): (Vec<usize>, Vec<usize>) = endpoint.devices.iter().partition(is_router);
            for group in routers.chunks(1).chain([others.as_slice()]).filter(|group| !group.is_empty()) {
                self.budget.keep(endpoint.devices.bytes())?;
                viewers.push((nodes[group[0]], group.iter().copied().collect()));
            }
        }
        Ok(viewers)
    }

    fn add(
        &mut self,
        devices: &BitSet,
        settings: impl Fn(&PolicyView) -> Result<Settings, OverBudget>,
    ) -> Result<(), OverBudget> {
        let (old, new) = (settings(&self.views[0])?, settings(&self.views[1])?);
        self.budget.spend(old.iter().chain(&new).map(|setting| 20 + setting.len()).sum())?;
        old.difference(&new).try_for_each(|setting| self.record(false, setting, devices))?;
        new.difference(&old).try_for_each(|setting| self.record(true, setting, devices))
    }

    /// Compares the routes that nodes may use. With `is_exact`, compares the routers and routes in their current maps
    /// instead, which also depend on the routers' health.
    fn add_routes(&mut self, affected: &Affected, is_exact: bool) -> Result<(), OverBudget> {
        let (&Affected { routers, viewer, ref devices }, views, state, budget) =
            (affected, self.views, self.state, self.budget);
        for router in routers.iter().filter_map(|id| state.node(*id)) {
            let served = self.served.entry(router.id).or_insert_with(|| state.effective_routes(router).into()).clone();
            let offer = |view: &PolicyView| {
                let Some(terms) = terms(view, viewer, router.id, budget)? else { return Ok(Offer::default()) };
                budget.spend(served.len() * (50 + 4 * terms.steps()))?;
                budget.keep(100 + 40 * served.len())?;
                let (exits, subnets) = if is_exact {
                    let PeerVisibility { exits, routes, .. } = view.visibility(state, viewer, router);
                    (exits, routes)
                } else {
                    view.visible_routes(viewer, router.id, &served, &|_, _| true)
                };
                Ok(Offer { is_peer: is_exact, has_exit: !exits.is_empty(), subnets })
            };
            let (old, new) = (offer(&views[0])?, offer(&views[1])?);
            for (is_gain, with, without) in [(false, &old, &new), (true, &new, &old)] {
                with.beyond(without, &router.given_name).iter().try_for_each(|it| self.record(is_gain, it, devices))?;
            }
        }
        Ok(())
    }

    fn record(&mut self, is_gain: bool, setting: &str, devices: &BitSet) -> Result<(), OverBudget> {
        let key = (is_gain, setting.to_owned());
        if !self.found.contains_key(&key) {
            self.budget.keep(100 + setting.len() + self.endpoints.devices.len() / 8)?;
        }
        self.found.entry(key).or_default().add(devices);
        self.budget.spend(devices.bytes() / 8)
    }
}

fn ssh_entries(view: &PolicyView, node: NodeId) -> Vec<SshEntry> {
    view.classes.classified(node).map(|it| wire_ssh::entries(&view.classes, it)).unwrap_or_default()
}

/// Describes how recording changes for the sessions to a node that both policies allow.
fn recording_change(old: &[SshEntry], new: &[SshEntry], budget: &Budget) -> Result<Option<&'static str>, OverBudget> {
    let logins: BTreeSet<&String> = old.iter().chain(new).flat_map(|entry| entry.users.keys()).collect();
    let mut change = None;
    for login in logins {
        let (before, after) = (recordings(old, login, budget)?, recordings(new, login, budget)?);
        for (source, was) in before {
            let Some(now) = after.get(&source).copied().filter(|now| *now != was) else { continue };
            if was.may_stop_with(now) {
                return Ok(Some("SSH rules under which session recording may stop"));
            }
            change = Some("SSH rules that change the session recorders or their order");
        }
    }
    Ok(change)
}

/// Returns the recording of each source's sessions as `login`. The first matching entry applies.
fn recordings<'e>(
    entries: &'e [SshEntry],
    login: &str,
    budget: &Budget,
) -> Result<BTreeMap<IpAddr, &'e SessionRecording>, OverBudget> {
    budget.spend(entries.len())?;
    let mut found = BTreeMap::new();
    for entry in entries {
        if entry.users.get(login).or_else(|| entry.users.get("*")).is_some_and(|local| !local.is_empty()) {
            budget.spend(10 * entry.principals.len())?;
            for source in &entry.principals {
                found.entry(*source).or_insert(&entry.recording);
            }
        }
    }
    Ok(found)
}

/// Returns the settings that apply to every node. The patterns are exhaustive, so that a new section of the policy
/// doesn't compile until it is compared.
fn of_all_nodes(policy: &Policy) -> Settings {
    let Policy {
        names,
        options,
        // Compared in `permits`.
        rules: _,
        ssh: _,
        // Compared in `apps`.
        apps: _,
        // Compared in `permissions`.
        tag_owners: _,
        approvers: _,
        // Compared in `of_node`.
        attrs: _,
        randomize_client_port: _,
        disable_ipv4: _,
        // These don't affect nodes, or are derived from other fields.
        layout: _,
        tests: _,
        ssh_tests: _,
        tests_public_address: _,
        shows_groups: _,
        warnings: _,
        has_postures: _,
        tested_attributes: _,
        size: _,
        closed: _,
    } = policy;
    // The other definitions take effect through the rules that name them.
    let Names { attr_config, external, groups: _, tags: _, hosts: _, ipsets: _, postures: _, default_postures: _ } =
        &**names;
    let NetworkOptions { relays, dns_records, one_cgnat_route, dns: _ } = &**options;
    let RelayChanges { added, removed, omits_defaults } = relays;
    let mut all = Settings::new();
    all.extend(added.iter().map(|region| format!("the relay region {}", json!(region))));
    all.extend(removed.iter().map(|id| format!("the setting that removes relay region {id}")));
    all.extend(omits_defaults.then(|| "the setting that removes the default relay regions".to_owned()));
    all.extend(dns_records.iter().map(|(name, address)| format!("the DNS record {name} for {address}")));
    all.extend(one_cgnat_route.map(|is_on| format!("the setting OneCGNATRoute={is_on} on macOS")));
    for (name, AttrConfig { value_type, allow_set_by_node }) in attr_config {
        all.extend(value_type.map(|kind| format!("the type {kind} for the attribute {name}")));
        all.extend(allow_set_by_node.then(|| format!("the right to set their own attribute {name}")));
    }
    for ExternalTailnet { id, allows_incoming, exposed: _ } in external.values() {
        all.extend(id.filter(|_| *allows_incoming).map(|id| format!("the setting that admits tailnet {id}")));
    }
    all
}

fn of_node(view: &PolicyView, node: NodeId, budget: &Budget) -> Result<Settings, OverBudget> {
    let (policy, mut all) = (&view.policy, Settings::new());
    let Some(traits) = view.classes.traits_of(node) else { return Ok(all) };
    let targets: usize = policy.attrs.iter().map(|entry| 1 + entry.targets.len()).sum();
    budget.spend(10 * (targets + policy.options.dns.targets.len()))?;
    let is_target = |alias: &Alias| view.is_target(alias, &traits.bits);
    for (name, values) in policy.attributes(is_target) {
        let values = if values.is_empty() { String::new() } else { format!(" with {}", json!(values)) };
        all.insert(format!("the attribute {name}{values}"));
    }
    let pools: Vec<String> = policy.ip_pools(is_target).iter().map(ToString::to_string).collect();
    all.extend((!pools.is_empty()).then(|| format!("the address pool {}", pools.join(", "))));
    all.extend(view.dns_profile(node).map(describe_profile));
    Ok(all)
}

fn describe_profile(DnsProfile { name, overrides }: &DnsProfile) -> String {
    let Overrides { nameservers, override_local_dns, split, search_domains, use_with_exit_node } = overrides;
    let fields = [
        ("nameservers", json!(nameservers)),
        ("overrideLocalDNS", json!(override_local_dns)),
        ("split", json!(split)),
        ("searchDomains", json!(search_domains)),
        ("useWithExitNode", json!(use_with_exit_node.then_some(true))),
    ];
    let set = fields.iter().filter(|(_, value)| !value.is_null());
    let set: Vec<String> = set.map(|(field, value)| format!("{field}: {value}")).collect();
    format!("the DNS profile {name:?} ({})", set.join(", "))
}

/// What a node gets from a router.
#[derive(Default)]
struct Offer {
    is_peer: bool,
    has_exit: bool,
    /// In ascending order.
    subnets: Vec<IpNet>,
}

impl Offer {
    /// Describes what `other` lacks.
    fn beyond(&self, other: &Self, name: &str) -> Vec<String> {
        let subnets: Vec<_> = self.subnets.iter().filter(|route| other.subnets.binary_search(route).is_err()).collect();
        let mut all = match subnets.len() {
            0..=MAX_NAMED_ROUTES => {
                subnets.iter().map(|route| format!("the route to {route} through {name}")).collect()
            }
            count => vec![format!("{count} routes through {name}, such as {}", subnets[0])],
        };
        all.extend((self.is_peer && !other.is_peer).then(|| format!("the peer {name}")));
        all.extend((self.has_exit && !other.has_exit).then(|| format!("the exit node {name}")));
        all
    }
}

/// Returns a node's access to the same user's nodes. Permits don't cover the postures of these rules, because nodes of
/// one class can differ in whether they meet them.
fn own_access(view: &PolicyView, node: NodeId, budget: &Budget) -> Result<Settings, OverBudget> {
    let mut all = Settings::new();
    let Some((classified, traits)) = view.classes.classified(node).zip(view.classes.traits_of(node)) else {
        return Ok(all);
    };
    for rule in traits.self_rules.iter().map(|index| &view.classes.program.rules[*index]) {
        let SourceMatch::Own(_, postures) = &rule.from else { continue };
        budget.spend(50 + 10 * super::super::posture::weight(postures))?;
        if !postures.is_empty() && !classified.device.has_posture(postures) {
            continue;
        }
        let ports = rule.targets.iter().flat_map(|target| target.ports.iter());
        let ports = ports.map(|ports| port_text(&(ports.first, ports.last)));
        match &rule.effect {
            RuleEffect::Packets(protocol) => {
                let protocol = protocol.map(|number| format!(" (IP protocol {number})")).unwrap_or_default();
                all.extend(ports.map(|ports| format!("autogroup:self:{ports}{protocol}")));
            }
            RuleEffect::Capabilities(map) => _ = all.insert(format!("{map} at autogroup:self")),
        }
    }
    Ok(all)
}
