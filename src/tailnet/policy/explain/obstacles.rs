//! Finds the reasons outside the policy why a connection fails even though a rule allows it.

use super::super::ranges::INTERNET;
use super::super::tailnet::Device;
use super::subject::Subject;
use super::{Explainer, few};
use ipnet::IpNet;
use quorumscale_state::{Node, Owner};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// A route to a queried address that no node serves.
pub(super) struct MissingRoute {
    /// The destination as it would be if the route were served.
    pub destination: Subject,
    /// Why it is not served, and how to fix that.
    pub reason: String,
}

impl Explainer<'_> {
    /// Returns the route that an address lacks: one that is more specific than those of its routers but is not in use,
    /// or any route if it has no router.
    pub(super) fn missing_route(&self, destinations: &[Subject]) -> Option<MissingRoute> {
        let served = destinations.first().filter(|subject| subject.routed || subject.device.is_none())?;
        let ip = *served.ips.first()?;
        let length = |routes: &[IpNet]| routes.iter().filter(|route| route.contains(&ip)).map(IpNet::prefix_len).max();
        let served_length = served.device.as_ref().map(|router| length(&router.routes).unwrap_or(0));
        let advertised = self.state.nodes().flat_map(|node| {
            node.hostinfo.routable_ips.iter().filter(|route| route.contains(&ip)).map(move |route| (node, *route))
        });
        // Exit nodes do not forward to private addresses, so approving one would not help.
        let is_public = INTERNET.iter().any(|range| range.contains(ip));
        let unused = advertised
            .filter(|(_, route)| is_public || route.prefix_len() > 0)
            .filter(|(_, route)| Some(route.prefix_len()) > served_length)
            .filter_map(|(node, route)| Some((node, route, self.why_unused(node, route)?)));
        match unused.max_by_key(|(node, route, _)| (route.prefix_len(), node.approved_routes.contains(route))) {
            Some((node, route, reason)) => {
                Some(MissingRoute { destination: behind(self.device(node), route, ip), reason })
            }
            None if served.device.is_none() => Some(MissingRoute {
                destination: behind(Device::placeholder(&Owner::Tags(BTreeSet::new())), ip.into(), ip),
                reason: "no node has this address or a route to it".into(),
            }),
            None => None,
        }
    }

    fn why_unused(&self, router: &Node, route: IpNet) -> Option<String> {
        if router.approved_routes.contains(&route) {
            return self.no_access(router).map(|reason| format!("the router {reason}"));
        }
        let status = if router.rejected_routes.contains(&route) { "was rejected" } else { "is not approved" };
        Some(format!(
            "the route {route} of {} {status}; run \"nodes approve-routes -i {} --add -r {route}\"",
            router.given_name, router.id
        ))
    }

    /// Returns notes about the ends of allowed connections that are offline or refuse them.
    pub(super) fn obstacle_notes(&self, [from, to]: [Vec<&Subject>; 2], is_ssh: bool) -> Vec<String> {
        // A source address outside the tailnet resolves to nodes that are not its sender.
        let sources = || from.iter().copied().filter(|from| !from.routed);
        let destinations = || to.iter().copied();
        let offline = self.clients(sources().chain(destinations()), |node| !self.state.is_online(node.id));
        let shielded = self.clients(destinations(), |node| node.hostinfo.has_shields_up());
        let without_ssh = self.clients(destinations(), |node| is_ssh && !node.hostinfo.runs_ssh());
        let note = |names: Vec<String>, one: &str, several: &str, rest: &str| match names.as_slice() {
            [] => None,
            [name] => Some(format!("{name} {one} {rest}")),
            names => Some(format!("{} {several} {rest}", few(names))),
        };
        let notes = [
            note(offline, "is", "are", "offline; run \"diagnose\" to check the whole path"),
            note(shielded, "blocks", "block", "incoming connections; run \"tailscale set --shields-up=false\" there"),
            note(without_ssh, "does", "do", "not run Tailscale SSH; run \"tailscale set --ssh\" there"),
        ];
        notes.into_iter().flatten().collect()
    }

    /// Returns the names of the subjects' Tailscale clients that meet a condition.
    fn clients<'s>(&self, subjects: impl Iterator<Item = &'s Subject>, meets: impl Fn(&Node) -> bool) -> Vec<String> {
        let ids: BTreeSet<_> = subjects.filter_map(|subject| Some(subject.device.as_ref()?.id)).collect();
        let nodes = ids.into_iter().filter_map(|id| self.state.node(id));
        nodes.filter(|node| node.wireguard.is_none() && meets(node)).map(|node| node.given_name.clone()).collect()
    }
}

/// Returns an address behind a router, as if the router served this route.
pub(super) fn behind(mut router: Device, route: IpNet, ip: IpAddr) -> Subject {
    if route.prefix_len() == 0 {
        router.exit = true;
    } else if !router.routes.contains(&route) {
        router.routes = router.routes.iter().copied().chain([route]).collect();
    }
    Subject { ips: vec![ip], device: Some(router), routed: true }
}
