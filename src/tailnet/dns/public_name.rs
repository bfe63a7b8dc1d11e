//! Checks that a public name leads to the ingresses.

use crate::lookup;
use crate::provider::DnsProvider;
use crate::readers::Readers;
use hickory_proto::rr::RecordType;
use quorumscale_state::{State, apps};
use quorumscale_util::outbound::is_private;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::timeout;

const ZONE_TIMEOUT: Duration = Duration::from_secs(5);

/// The addresses at which visitors reach the ingresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entrances {
    /// The addresses that a name should have now.
    pub healthy: BTreeSet<IpAddr>,
    /// Every address that leads to a replica.
    pub all: BTreeSet<IpAddr>,
    /// The addresses that only lead to replicas which cannot serve visitors.
    pub down: BTreeSet<IpAddr>,
}

/// The reason that a name does not lead to the ingresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Misdirected {
    Missing,
    Elsewhere(IpAddr),
}

impl Entrances {
    /// `server` has the addresses of `server_url`.
    pub fn of(view: &State, server: &[IpAddr]) -> Self {
        let (mut reported, mut healthy) = (Vec::<IpAddr>::new(), Vec::<IpAddr>::new());
        for replica in view.replicas() {
            let Some(report) = view.ingress_report(replica.id) else { continue };
            reported.extend(&report.addresses);
            if apps::is_served_by(view, replica.id) {
                healthy.extend(&report.addresses);
            }
        }
        Self::new(&reported, &healthy, server)
    }

    fn new(reported: &[IpAddr], healthy: &[IpAddr], server: &[IpAddr]) -> Self {
        let all: BTreeSet<_> = reported.iter().chain(server).copied().collect();
        // Behind NAT or a load balancer, a replica only knows its private address.
        let is_hidden = !healthy.is_empty() && !reported.iter().any(is_public) && server.iter().any(is_public);
        let needs_public = all.iter().any(is_public);
        let down = reported.iter().filter(|ip| !healthy.contains(ip)).copied().collect();
        let candidates = if is_hidden { server } else { healthy };
        Self { healthy: candidates.iter().filter(|ip| !needs_public || is_public(ip)).copied().collect(), all, down }
    }

    /// Checks the addresses that a name resolves to.
    pub fn check(&self, found: &[IpAddr]) -> Result<(), Misdirected> {
        match found.iter().find(|ip| !self.all.contains(ip)) {
            Some(other) => Err(Misdirected::Elsewhere(*other)),
            None if found.is_empty() => Err(Misdirected::Missing),
            None => Ok(()),
        }
    }
}

/// Returns true for an address that the internet can reach.
pub fn is_public(address: &IpAddr) -> bool {
    !is_private(*address) && !address.is_loopback() && !address.is_unspecified()
}

/// Returns the addresses of a name that may not exist yet, or `None` if they are unknown.
///
/// Its zone's servers are asked first. A resolver would cache that the name is missing, often for an hour, and the
/// admin's browser may use the same resolver.
pub async fn addresses(name: &str, provider: Option<&DnsProvider>) -> Option<Vec<IpAddr>> {
    let resolvers = provider.map(|provider| provider.propagation.resolvers.as_slice()).unwrap_or_default();
    let from_zone = async { Readers::of(name, resolvers).await?.addresses().await };
    match timeout(ZONE_TIMEOUT, from_zone).await {
        Ok(Some(found)) => Some(found),
        _ => local_addresses(name).await,
    }
}

/// Returns the addresses that this host resolves a name or a URL's host to, or `None` if they are unknown.
pub async fn local_addresses(name: &str) -> Option<Vec<IpAddr>> {
    let found = lookup::host_addresses(name).await;
    (!found.is_empty() || is_denied(name).await).then_some(found)
}

/// Returns true if a resolver confirms that a name has no address. The C library reports an outage the same way.
pub async fn is_denied(name: &str) -> bool {
    let Some(name) = lookup::absolute(name) else { return true };
    let response = lookup::first(&lookup::system_resolvers(), &name, RecordType::A, &lookup::is_conclusive).await;
    // A resolver that answers for the domain itself has no SOA record to deny with.
    response.is_some_and(|(_, it)| it.authorities.iter().any(|record| record.record_type().is_soa()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ips(text: &str) -> Vec<IpAddr> {
        text.split_whitespace().map(|ip| ip.parse().unwrap()).collect()
    }

    fn entrances(reported: &str, healthy: &str, server: &str) -> Entrances {
        Entrances::new(&ips(reported), &ips(healthy), &ips(server))
    }

    #[test]
    fn names_get_the_addresses_that_visitors_reach() {
        let cases = [
            ("203.0.113.1 203.0.113.2", "203.0.113.2", "203.0.113.1", "203.0.113.2"),
            ("203.0.113.1 10.0.0.2", "203.0.113.1 10.0.0.2", "", "203.0.113.1"),
            ("10.0.0.1 10.0.0.2", "10.0.0.1", "203.0.113.9", "203.0.113.9"),
            ("10.0.0.1 10.0.0.2", "10.0.0.1", "10.0.0.2", "10.0.0.1"),
            ("10.0.0.1", "", "203.0.113.9", ""),
        ];
        for (reported, healthy, server, expected) in cases {
            let found = Vec::from_iter(entrances(reported, healthy, server).healthy);
            assert_eq!(found, ips(expected), "{reported} / {healthy} / {server}");
        }
    }

    #[test]
    fn every_address_must_lead_to_a_replica() {
        let ours = entrances("203.0.113.1 203.0.113.2", "203.0.113.1", "203.0.113.9");
        assert_eq!(ours.check(&ips("203.0.113.2 203.0.113.9")), Ok(()));
        assert_eq!(Vec::from_iter(ours.down.clone()), ips("203.0.113.2"));
        assert_eq!(ours.check(&[]), Err(Misdirected::Missing));
        let other = ips("198.51.100.7")[0];
        assert_eq!(ours.check(&ips("203.0.113.1 198.51.100.7")), Err(Misdirected::Elsewhere(other)));
    }

    #[test]
    fn blocking_resolvers_answer_is_not_public() {
        let addresses = ["0.0.0.0", "::", "203.0.113.2"].map(|text| text.parse::<IpAddr>().unwrap());
        assert_eq!(addresses.each_ref().map(is_public), [false, false, true]);
    }
}
