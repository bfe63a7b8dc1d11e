//! Finds the settings of WireGuard peers that clients will not use.

use crate::LocalSettings;
use crate::error_text::few;
use quorumscale_dns::ResolverProfiles;
use quorumscale_state::{Node, State};

/// Returns one warning for each kind of problem. Other nodes are ignored.
pub fn of(view: &State, local: Option<&LocalSettings>, nodes: &[&Node]) -> Vec<String> {
    let with_dns =
        nodes.iter().copied().filter(|node| node.wireguard.as_ref().is_some_and(|peer| !peer.dns.is_empty()));
    let (exits, others): (Vec<&Node>, Vec<&Node>) =
        with_dns.partition(|node| node.hostinfo.routable_ips.iter().any(|route| route.prefix_len() == 0));
    let names = |nodes: &[&Node]| few(nodes.iter().map(|node| &node.given_name), ", ");
    let mut warnings = Vec::new();
    if exits.first().is_some_and(|node| has_global_resolvers(view, local, node)) {
        warnings.push(format!(
            "clients ignore the DNS resolvers of {}, because the tailnet's global name servers take precedence: to \
             use the resolvers, remove those name servers (see \"dns nameservers list\"), or set \
             dns.override_local_dns to false if they come from dns.nameservers.global",
            names(&exits)
        ));
    }
    if !others.is_empty() {
        warnings.push(format!(
            "clients ignore the DNS resolvers of {}, because they only apply to exit nodes: add the route 0.0.0.0/0, \
             or see \"dns nameservers add\"",
            names(&others)
        ));
    }
    warnings
}

/// Returns true if clients receive resolvers that replace their own. They prefer these to those of a WireGuard exit
/// node, whether or not they are marked for use with exit nodes.
fn has_global_resolvers(view: &State, local: Option<&LocalSettings>, node: &Node) -> bool {
    let settings = local.map(|local| local.dns.borrow().clone()).unwrap_or_default().with_managed(view);
    !quorumscale_dns::config(&settings, view, node, &ResolverProfiles::default()).resolvers.is_empty()
}
