//! Builds the DERP map from the configured relays, the replicas' built-in ones and the policy
//! (docs/contributing/protocol.md, "DERP map").

use super::lock;
use super::render::{Json, to_json};
use quorumscale_policy::NetworkOptions;
use quorumscale_policy::sharing::GuestRelays;
use quorumscale_state::{Relay, Replica, ReplicaId, State, retired_relays};
use quorumscale_tailcfg::{DerpMap, DerpNode, DerpRegion};
use serde::Serialize;
use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, Mutex};
use tokio::sync::watch;

/// Renders the DERP map and caches its JSON until it changes.
pub(super) struct DerpMapCache {
    configured: watch::Receiver<Arc<DerpMap>>,
    /// The replica whose relay clients should use only if all others fail.
    avoided: Option<ReplicaId>,
    last: Mutex<Option<CachedDerpMap>>,
    guests: Mutex<Arc<GuestRelays>>,
}

struct CachedDerpMap {
    configured: Arc<DerpMap>,
    replicas: Vec<Arc<Replica>>,
    withdrawn: Vec<ReplicaId>,
    retired: Vec<Relay>,
    options: Arc<NetworkOptions>,
    json: Json,
    detects_portals: bool,
}

/// Clients keep their last scores unless they get new ones, so even an empty set is sent.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Scored<'a> {
    #[serde(flatten)]
    map: &'a DerpMap,
    home_params: HomeParams,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct HomeParams {
    /// The factor by which clients multiply a region's latency when they choose their home.
    region_score: BTreeMap<u32, u32>,
}

impl DerpMapCache {
    /// Creates a cache. `configured` provides the map loaded from files and URLs.
    pub fn new(configured: watch::Receiver<Arc<DerpMap>>, avoided: Option<ReplicaId>) -> Self {
        Self { configured, avoided, last: Mutex::default(), guests: Mutex::default() }
    }

    pub fn set_guest_relays(&self, relays: Arc<GuestRelays>) {
        *lock(&self.guests) = relays;
        *lock(&self.last) = None;
    }

    /// Returns the DERP map for `state`. A replica's built-in relay replaces a configured region with the same ID,
    /// and the policy's `derpMap` overrides both.
    pub fn get(&self, state: &State, options: &Arc<NetworkOptions>) -> Json {
        self.with(state, options, |cached| cached.json.clone())
    }

    /// Returns [`DerpMap::detects_portals`] for the map in `state`.
    pub fn detects_portals(&self, state: &State, options: &Arc<NetworkOptions>) -> bool {
        self.with(state, options, |cached| cached.detects_portals)
    }

    fn with<R>(&self, state: &State, options: &Arc<NetworkOptions>, read: impl Fn(&CachedDerpMap) -> R) -> R {
        let configured = self.configured.borrow().clone();
        let ids = state.replicas().map(|replica| replica.id);
        let withdrawn: Vec<_> = ids.filter(|id| state.withdrawal(*id).relay.is_some()).collect();
        let mut last = lock(&self.last);
        if let Some(cached) = &*last
            && Arc::ptr_eq(&cached.configured, &configured)
            && (Arc::ptr_eq(&cached.options, options) || cached.options == *options)
            && cached.withdrawn == withdrawn
            && cached.retired.iter().eq(retired_relays::all(state))
            && cached.replicas.len() == state.replicas().count()
            && cached.replicas.iter().zip(state.replicas()).all(|(a, b)| Arc::ptr_eq(a, b))
        {
            return read(cached);
        }
        let replicas: Vec<_> = state.replicas().cloned().collect();
        let mut map = DerpMap::clone(&configured);
        for relay in replicas.iter().filter_map(|replica| replica.relay.as_ref()) {
            map.regions.insert(relay.region_id, region(relay));
        }
        let guests = lock(&self.guests).clone();
        let mut shared = if guests.is_empty() { DerpMap::default() } else { map.clone() };
        add_fallbacks(&mut shared, &replicas, &withdrawn, self.avoided);
        options.change_relays(&mut map);
        add_fallbacks(&mut map, &replicas, &withdrawn, self.avoided);
        let retired: Vec<_> = retired_relays::all(state).cloned().collect();
        let region_score = add_retired(&mut map, &replicas, &retired);
        guests.regions(&shared).for_each(|(id, region)| _ = map.regions.entry(id).or_insert(region));
        rename_duplicates(&mut map);
        let (json, detects_portals) =
            (to_json(&Scored { map: &map, home_params: HomeParams { region_score } }), map.detects_portals());
        read(last.insert(CachedDerpMap {
            configured,
            replicas,
            withdrawn,
            retired,
            options: options.clone(),
            json,
            detects_portals,
        }))
    }
}

/// Lists the other replicas' relays in each replica's region. Without a control connection, a client keeps its home
/// region, but it does try that region's nodes in order.
///
/// Relays whose region the policy has removed or replaced are left out. Leaving out a `withdrawn` relay also makes
/// clients close their connections to it.
fn add_fallbacks(map: &mut DerpMap, replicas: &[Arc<Replica>], withdrawn: &[ReplicaId], avoided: Option<ReplicaId>) {
    let regions = replicas.iter().filter_map(|replica| Some((replica.id, region(replica.relay.as_ref()?))));
    let meshed: Vec<_> = regions.filter(|(_, region)| map.regions.get(&region.region_id) == Some(region)).collect();
    for (position, (_, own)) in meshed.iter().enumerate() {
        // Each region falls back to a different relay first, which spreads the load.
        let ring = meshed[position..].iter().chain(&meshed[..position]).filter(|(id, _)| !withdrawn.contains(id));
        let mut relays: Vec<_> = ring.flat_map(|(id, region)| region.nodes.iter().map(|node| (*id, node))).collect();
        // Only the first relay has STUN, so that clients measure the region's own latency. A region without any would
        // delay their choice of a home by three seconds.
        let measured = relays.first().map(|(_, node)| *node);
        relays.sort_by_key(|(id, _)| Some(*id) == avoided);
        let mut nodes: Vec<_> = relays.iter().map(|(_, node)| listed_in(own.region_id, node)).collect();
        match measured {
            Some(node) if node == relays[0].1 => nodes[0].stun_port = node.stun_port,
            Some(node) => {
                let (name, region_id) = (format!("{}-stun", own.region_id), own.region_id);
                nodes.insert(0, DerpNode { name, region_id, stun_only: true, ..node.clone() });
            }
            None => {}
        }
        if !nodes.is_empty() {
            map.regions.insert(own.region_id, DerpRegion { nodes, ..own.clone() });
        }
    }
}

/// Serves the regions of retired relays through the remaining ones. Returns the scores that make clients leave them.
fn add_retired(map: &mut DerpMap, replicas: &[Arc<Replica>], retired: &[Relay]) -> BTreeMap<u32, u32> {
    /// Clients ignore differences below 10 ms, and a relay on their own network can respond in 0.1 ms.
    const SCORE: u32 = 10_000;
    let remaining = replicas.iter().find_map(|replica| map.regions.get(&replica.relay.as_ref()?.region_id)).cloned();
    let mut scores = BTreeMap::new();
    for relay in retired {
        let Some(other) = remaining.as_ref().filter(|_| !map.regions.contains_key(&relay.region_id)) else { continue };
        let listed = |node: &DerpNode| DerpNode { stun_port: node.stun_port, ..listed_in(relay.region_id, node) };
        map.regions
            .insert(relay.region_id, DerpRegion { nodes: other.nodes.iter().map(listed).collect(), ..region(relay) });
        scores.insert(relay.region_id, SCORE);
    }
    scores
}

/// Returns a relay's entry for a region, without STUN.
fn listed_in(region_id: u32, node: &DerpNode) -> DerpNode {
    let name = if node.region_id == region_id { node.name.clone() } else { format!("{region_id}-{}", node.name) };
    DerpNode { name, region_id, stun_port: -1, ..node.clone() }
}

/// Renames relays whose name is already taken, because clients look up the target of a latency probe by name in the
/// whole map. Maps and policies often use the name "1" in every region.
fn rename_duplicates(map: &mut DerpMap) {
    let mut names = HashSet::new();
    for (id, region) in &mut map.regions {
        for (position, node) in region.nodes.iter_mut().enumerate() {
            while !names.insert(node.name.clone()) {
                node.name = format!("{}-{id}.{position}", node.name);
            }
        }
    }
}

/// Builds the region for a replica's relay.
fn region(relay: &Relay) -> DerpRegion {
    // "none" stops clients from looking up an address family that the relay doesn't have. A relay with no addresses at
    // all is resolved by name.
    let by_name = relay.ipv4.is_none() && relay.ipv6.is_none();
    let address = |ip: Option<String>| ip.unwrap_or_else(|| if by_name { String::new() } else { "none".into() });
    let node = DerpNode {
        name: relay.region_id.to_string(),
        region_id: relay.region_id,
        host_name: relay.host_name.clone(),
        cert_name: relay.cert_sha256.as_ref().map(|hash| format!("sha256-raw:{hash}")).unwrap_or_default(),
        ipv4: address(relay.ipv4.map(|ip| ip.to_string())),
        ipv6: address(relay.ipv6.map(|ip| ip.to_string())),
        stun_port: if relay.stun_port == 0 { -1 } else { relay.stun_port.into() },
        derp_port: relay.derp_port,
        insecure_for_tests: relay.insecure_for_tests,
        ..DerpNode::default()
    };
    DerpRegion {
        region_id: relay.region_id,
        region_code: relay.region_code.clone(),
        region_name: relay.region_name.clone(),
        nodes: vec![node],
        ..DerpRegion::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicate_node_names_are_renamed() {
        let region = |names: &[&str]| DerpRegion {
            nodes: names.iter().map(|name| DerpNode { name: (*name).into(), ..DerpNode::default() }).collect(),
            ..DerpRegion::default()
        };
        let regions = [(1, region(&["1", "1-2.0"])), (2, region(&["1", "1", "2a"]))].into();
        let mut map = DerpMap { regions, ..DerpMap::default() };
        rename_duplicates(&mut map);
        let names: Vec<_> = map.regions.values().flat_map(|region| &region.nodes).map(|node| &node.name).collect();
        assert_eq!(names, ["1", "1-2.0", "1-2.0-2.0", "1-2.1", "2a"]);
    }

    fn relay(region_id: u32) -> Relay {
        Relay {
            region_id,
            region_code: "r2".into(),
            region_name: "Replica 2".into(),
            host_name: "127.0.0.2".into(),
            ipv4: Some([127, 0, 0, 2].into()),
            ipv6: None,
            derp_port: 8443,
            stun_port: 0,
            cert_sha256: Some("ab".repeat(32)),
            insecure_for_tests: false,
        }
    }

    /// Returns each region's nodes, with an asterisk for those that offer STUN.
    fn regions(withdrawn: &[ReplicaId], edit: fn(&mut DerpMap)) -> Vec<String> {
        regions_avoiding(None, withdrawn, edit)
    }

    fn regions_avoiding(avoided: Option<ReplicaId>, withdrawn: &[ReplicaId], edit: fn(&mut DerpMap)) -> Vec<String> {
        let relay = |id| Relay { stun_port: 3478, ..relay(id) };
        let replica =
            |id: u32| Arc::new(Replica { relay: Some(relay(id)), ..quorumscale_state::testing::replica(id.into(), 1) });
        let mut map = DerpMap { regions: (1..=3).map(|id| (id, region(&relay(id)))).collect(), ..DerpMap::default() };
        edit(&mut map);
        add_fallbacks(&mut map, &(1..=3).map(replica).collect::<Vec<_>>(), withdrawn, avoided);
        let name = |node: &DerpNode| format!("{}{}", node.name, if node.stun_port > 0 { "*" } else { "" });
        map.regions.values().map(|region| region.nodes.iter().map(name).collect::<Vec<_>>().join(" ")).collect()
    }

    #[test]
    fn regions_fall_back_to_usable_relays() {
        assert_eq!(regions(&[], |_| {}), ["1* 1-2 1-3", "2* 2-3 2-1", "3* 3-1 3-2"]);
        assert_eq!(regions(&[ReplicaId(2)], |_| {}), ["1* 1-3", "2-3* 2-1", "3* 3-1"]);
        assert_eq!(regions(&[1, 2, 3].map(ReplicaId), |_| {}), ["1*", "2*", "3*"]);

        assert_eq!(regions(&[], |map| drop(map.regions.remove(&2))), ["1* 1-3", "3* 3-1"]);
    }

    #[test]
    fn retired_region_is_served_by_another_relay_and_scored_last() {
        let replica = Arc::new(Replica { relay: Some(relay(1)), ..quorumscale_state::testing::replica(1, 1) });
        let mut map = DerpMap { regions: [(1, region(&relay(1)))].into(), ..DerpMap::default() };
        let scores = add_retired(&mut map, &[replica], &[relay(1), Relay { derp_port: 1, ..relay(2) }]);
        assert_eq!((scores.into_keys().collect::<Vec<_>>(), map.regions[&2].nodes[0].derp_port), (vec![2], 8443));
    }

    #[test]
    fn avoided_relay_is_measured_but_dialed_last() {
        let regions = regions_avoiding(Some(ReplicaId(2)), &[], |_| {});
        assert_eq!(regions, ["1* 1-3 1-2", "2-stun* 2-3 2-1 2", "3* 3-1 3-2"]);
    }

    #[test]
    fn single_address_relay_skips_dns() {
        let relay = relay(902);
        let json = serde_json::to_value(region(&relay)).unwrap();
        let expected = serde_json::json!({
            "RegionID": 902, "RegionCode": "r2", "RegionName": "Replica 2",
            "Nodes": [{
                "Name": "902", "RegionID": 902, "HostName": "127.0.0.2", "IPv4": "127.0.0.2", "IPv6": "none",
                "CertName": format!("sha256-raw:{}", "ab".repeat(32)), "DERPPort": 8443, "STUNPort": -1,
            }],
        });
        assert_eq!(json, expected);
    }
}
