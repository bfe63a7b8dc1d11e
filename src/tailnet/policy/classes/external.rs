//! The ranges that `*` includes as a source apart from the tailnet's own: all routed subnets, and node addresses
//! outside the standard ranges.

use super::super::ranges::{Range, TAILNET};
use super::super::tailnet::Device;
use imbl::OrdSet;
use quorumscale_state::NodeId;
use std::sync::{Arc, OnceLock};

/// Cloning is cheap.
#[derive(Clone, Debug, Default)]
pub(super) struct ExternalRanges {
    /// The nodes that contribute a range.
    nodes: OrdSet<NodeId>,
    /// Listed on demand, because app connectors have thousands of routes, and most queries need none of them.
    sorted: Arc<OnceLock<Vec<Range>>>,
}

impl ExternalRanges {
    /// Follows a change to a node. Returns true if it contributes different ranges now.
    pub fn update(&mut self, id: NodeId, old: Option<&Device>, new: Option<&Device>) -> bool {
        let of = |device| Option::into_iter(device).flat_map(ranges);
        if of(old).eq(of(new)) {
            return false;
        }
        match of(new).next() {
            Some(_) => self.nodes.insert(id),
            None => self.nodes.remove(&id),
        };
        self.sorted = Arc::default();
        true
    }

    /// Returns the distinct ranges in ascending order.
    pub fn sorted<'d>(&self, device: impl Fn(NodeId) -> &'d Device) -> &[Range] {
        self.sorted.get_or_init(|| {
            let mut all: Vec<Range> = self.nodes.iter().flat_map(|id| ranges(device(*id))).collect();
            // Each node's routes are already sorted, and the stable sort merges such runs.
            all.sort();
            all.dedup();
            all
        })
    }
}

fn ranges(device: &Device) -> impl Iterator<Item = Range> {
    let outside = device.ips.iter().filter(|ip| !TAILNET.iter().any(|range| range.contains(**ip)));
    device.routes.iter().map(|route| Range::from(*route)).chain(outside.map(|ip| Range::from(*ip)))
}
