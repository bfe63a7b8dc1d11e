//! The names of relay regions.

use crate::LocalSettings;
use quorumscale_state::State;

/// Looks up a region's name among the built-in relays, and then in the external DERP map. Returns an empty
/// string for an unknown region.
pub fn region_name(view: &State, local: Option<&LocalSettings>, region: u32) -> String {
    let own = view.replicas().filter_map(|replica| replica.relay.as_ref()).find(|relay| relay.region_id == region);
    let external = || Some(local?.derp_map.borrow().regions.get(&region)?.region_name.clone());
    own.map(|relay| relay.region_name.clone()).or_else(external).unwrap_or_default()
}
