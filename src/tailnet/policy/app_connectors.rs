//! App connectors: nodes that resolve certain domains for their peers and route to the resulting addresses.
//!
//! # Rules
//!
//! A node can use a connector if any rule allows it to send traffic to the connector or through the connector, such as
//! a rule for `autogroup:internet` on `tcp:443`. The rule doesn't need to allow DNS traffic. An app can also list fixed
//! prefixes in `routes`. The policy is rejected if an app has an undefined tag, an invalid domain, or a route that is
//! not a prefix. `presetAppID` has no effect, so list the app's domains instead.

use super::program::RuleEffect;
use super::{Policy, PolicyView};
use quorumscale_state::{DnsName, Node, Owner, State};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

/// The node attribute that assigns domains to connectors.
pub(super) const APP_CONNECTORS: &str = "tailscale.com/app-connectors";

impl Policy {
    /// Returns true if the node is a connector for any app.
    pub(super) fn is_connector(&self, node: &Node) -> bool {
        node.offers_app_connector() && self.apps_of(node).next().is_some()
    }

    fn apps_of<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = &'a Value> {
        let is_named = |name: &str| {
            name == "*" || matches!(&node.owner, Owner::Tags(tags) if tags.iter().any(|tag| tag.as_str() == name))
        };
        let apps = self.attrs.iter().filter_map(|entry| entry.app.get(APP_CONNECTORS)).flatten();
        apps.filter(move |app| texts(app, "connectors").any(is_named) && node.offers_app_connector())
    }
}

impl PolicyView {
    /// Returns the peer API addresses of the connectors that `viewer` must query, by domain.
    ///
    /// Clients query all of them and use the first response. If no connector is online, the offline ones are returned
    /// so that traffic does not bypass the connectors.
    pub fn connector_resolvers(&self, state: &State, viewer: &Node) -> BTreeMap<DnsName, BTreeSet<SocketAddr>> {
        let [mut online, mut offline] = [const { BTreeMap::<DnsName, BTreeSet<SocketAddr>>::new() }; 2];
        // Clients drop a locked-out peer, so it would hide the connectors that are only offline.
        let connectors = state.app_connectors().filter(|node| !state.is_locked_out(node.id));
        for node in connectors.filter(|node| self.sees(viewer, node) && self.answers(node, viewer)) {
            let address = node.addresses().find_map(|ip| Some(SocketAddr::new(ip, node.hostinfo.peer_api_port(ip)?)));
            let Some(address) = address else { continue };
            let found = if state.is_shown_online(node) { &mut online } else { &mut offline };
            self.domains_of(node).for_each(|domain| _ = found.entry(domain).or_default().insert(address));
        }
        offline.extend(online);
        // Otherwise two connectors for the same domain would query each other in a loop.
        self.domains_of(viewer).for_each(|domain| _ = offline.remove(&domain));
        offline
    }

    /// Returns whether a connector answers the viewer's queries, which requires a rule for packets from the viewer.
    fn answers(&self, connector: &Node, viewer: &Node) -> bool {
        let (Some(to), Some(from)) = (self.class_of(connector.id), self.class_of(viewer.id)) else { return false };
        let (to, from) = (&self.classes.class(to).traits, &self.classes.class(from).traits);
        let mut rules = to.rules.iter().map(|index| &self.classes.program.rules[*index]);
        rules.any(|rule| {
            matches!(rule.effect, RuleEffect::Packets(_)) && rule.source().is_some_and(|source| from.is_from(source))
        })
    }

    fn domains_of<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = DnsName> + 'a {
        let domains = self.policy.apps_of(node).flat_map(|app| texts(app, "domains"));
        domains.filter_map(|domain| domain.trim_start_matches("*.").parse().ok())
    }
}

/// Returns the strings in a list field. Like clients, this matches the field name case-insensitively.
fn texts<'a>(app: &'a Value, field: &'a str) -> impl Iterator<Item = &'a str> {
    let fields = app.as_object().into_iter().flatten().filter(move |(name, _)| name.eq_ignore_ascii_case(field));
    fields.filter_map(|(_, list)| list.as_array()).flatten().filter_map(Value::as_str)
}
