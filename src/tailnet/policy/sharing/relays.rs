//! Adds the home relays of guests to a tailnet's DERP map. A client can reach a peer only through that peer's home, and
//! each tailnet's policy can give a region ID its own meaning.

use crate::NetworkOptions;
use quorumscale_state::Node;
use quorumscale_tailcfg::{DerpMap, DerpNode, DerpRegion};
use std::collections::BTreeMap;
use std::ops::Range;

/// The IDs of the added regions. Clients use an ID as a port number.
const IDS: Range<u32> = 50_000..65_000;
const MAX_REGIONS: usize = 100;

/// The regions that only guests use, by their IDs in the viewers' map.
#[derive(Debug, Default, PartialEq)]
pub struct GuestRelays(BTreeMap<u32, Home>);

#[derive(Debug, PartialEq)]
enum Home {
    /// A region of the cluster that the viewers' policy has removed or replaced.
    Shared(u32),
    Own(DerpRegion),
}

fn own_region(options: &NetworkOptions, id: u32) -> Option<&DerpRegion> {
    options.relays.added.iter().find(|region| region.region_id == id)
}

/// Two regions with the same relay would give it two connections from one client.
fn overlap(one: &DerpRegion, other: &DerpRegion) -> bool {
    let is_same = |a: &DerpNode, b: &DerpNode| {
        (&a.host_name, a.derp_port) == (&b.host_name, b.derp_port) && !a.stun_only && !b.stun_only
    };
    one.nodes.iter().any(|a| other.nodes.iter().any(|b| is_same(a, b)))
}

impl GuestRelays {
    /// Returns the ID of a guest's home region for viewers whose policy has the options `ours`.
    pub(super) fn add(&mut self, guest: &Node, ours: &NetworkOptions, theirs: &NetworkOptions) -> u32 {
        let id = guest.hostinfo.preferred_derp.and_then(|id| u32::try_from(id).ok()).unwrap_or(0);
        let is_changed =
            ours.relays.omits_defaults || ours.relays.removed.contains(&id) || own_region(ours, id).is_some();
        let home = match own_region(theirs, id) {
            Some(region) => match ours.relays.added.iter().find(|own| overlap(own, region)) {
                Some(own) => return own.region_id,
                None => Home::Own(region.clone()),
            },
            None if is_changed && id != 0 => Home::Shared(id),
            None => return id,
        };
        let is_usable = |id: &u32| {
            self.0.get(id).map_or(self.0.len() < MAX_REGIONS && own_region(ours, *id).is_none(), |it| *it == home)
        };
        let alias = IDS.cycle().skip(id as usize % IDS.len()).take(2 * MAX_REGIONS).find(is_usable);
        self.0.extend(alias.map(|alias| (alias, home)));
        alias.unwrap_or(0)
    }

    pub fn contains(&self, id: u32) -> bool {
        self.0.contains_key(&id)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the regions, given the cluster's map. Clients neither measure them nor choose them as their home.
    pub fn regions<'a>(&'a self, shared: &'a DerpMap) -> impl Iterator<Item = (u32, DerpRegion)> + 'a {
        self.0.iter().filter_map(|(&region_id, home)| {
            let region = match home {
                Home::Shared(id) => shared.regions.get(id)?,
                Home::Own(region) => region,
            };
            let nodes = region.nodes.iter().filter(|node| !node.stun_only);
            let nodes =
                nodes.map(|node| DerpNode { region_id, stun_port: -1, can_port_80: false, ..node.clone() }).collect();
            Some((region_id, DerpRegion { region_id, avoid: true, no_measure_no_home: true, nodes, ..region.clone() }))
        })
    }
}
