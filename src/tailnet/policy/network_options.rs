//! The sections of a policy that configure all clients.

use super::PolicyView;
use quorumscale_state::{DnsName, Node};
use quorumscale_tailcfg::{DerpMap, DerpRegion};
use std::net::IpAddr;
use std::sync::Arc;

/// `derpMap`, `dns`, `extraDNSRecords` and `OneCGNATRoute`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NetworkOptions {
    pub(super) relays: RelayChanges,
    pub(super) dns: super::dns_profiles::DnsProfiles,
    pub(super) dns_records: Vec<(DnsName, IpAddr)>,
    /// Whether macOS clients use one route for the whole tailnet. `None` leaves the choice to each client.
    pub(super) one_cgnat_route: Option<bool>,
}

/// The changes that `derpMap` makes to the configured and built-in relays.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct RelayChanges {
    pub added: Vec<DerpRegion>,
    pub removed: Vec<u32>,
    pub omits_defaults: bool,
}

impl NetworkOptions {
    /// Returns the names and addresses in `extraDNSRecords`.
    pub fn dns_records(&self) -> &[(DnsName, IpAddr)] {
        &self.dns_records
    }

    /// Applies `derpMap` to the map of configured and built-in relays.
    pub fn change_relays(&self, map: &mut DerpMap) {
        let RelayChanges { added, removed, omits_defaults } = &self.relays;
        map.regions.retain(|id, _| !omits_defaults && !removed.contains(id));
        map.regions.extend(added.iter().map(|region| (region.region_id, region.clone())));
    }

    /// Returns the attribute that `OneCGNATRoute` gives a node.
    pub(super) fn route_attribute(&self, node: &Node) -> Option<String> {
        let is_mac = node.hostinfo.os.eq_ignore_ascii_case("macOS");
        self.one_cgnat_route.filter(|_| is_mac).map(|is_enabled| format!("one-cgnat?v={is_enabled}"))
    }
}

impl PolicyView {
    /// Returns the options for all clients. Views of the same policy return the same allocation.
    pub fn options(&self) -> &Arc<NetworkOptions> {
        &self.policy.options
    }
}
