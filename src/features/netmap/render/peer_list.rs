//! Renders the peer list once for each class of viewers.

use super::node_cache::NodeCache;
use super::peer_blocks::{IDS, PeerBlock, PeerBlockCache};
use super::profile::owner;
use quorumscale_policy::{PeerVisibility, PolicyView, ViewerClass};
use quorumscale_state::{Node, NodeId, State};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The maximum number of cached lists. If more classes connect at once, their lists are rebuilt for each map.
const MAX_LISTS: usize = 16;
/// How long an unused list is kept. Each list pins the state that it was built from in memory.
const MAX_IDLE: Duration = Duration::from_secs(30);

/// The peers visible to one class of viewers in one state, ordered by ID.
#[derive(Debug)]
pub struct PeerList {
    state: State,
    policy: Arc<PolicyView>,
    /// The nonempty segments, in ascending order.
    pub segments: Vec<Arc<Segment>>,
}

/// The peers whose IDs have the same quotient when divided by [`IDS`]. May include the viewer.
#[derive(Debug)]
pub struct Segment {
    pub number: u64,
    /// A bitmap of the peers, indexed by the remainder of each ID.
    pub ids: u64,
    /// A bitmap of the expired peers.
    pub expired: u64,
    /// The peers' owners, in ascending order.
    pub users: Vec<u64>,
    pub block: Arc<PeerBlock>,
    /// True if every peer looks the same to all viewers in the class.
    pub is_common: bool,
}

/// The inputs for building a list.
pub struct PeerListContext<'a> {
    pub state: &'a State,
    pub policy: &'a Arc<PolicyView>,
    pub nodes: &'a mut NodeCache,
    pub blocks: &'a mut PeerBlockCache,
}

/// The cached lists, most recently used first.
#[derive(Debug, Default)]
pub struct PeerListCache {
    lists: VecDeque<(ViewerClass, Instant, Arc<PeerList>)>,
}

impl PeerListCache {
    /// Returns the list for `viewer`, a member of `class`. If an earlier list is cached, only the changes are rendered.
    pub fn get(&mut self, viewer: &Node, class: ViewerClass, mut context: PeerListContext) -> Arc<PeerList> {
        let now = Instant::now();
        self.lists.retain(|(_, used, _)| now - *used < MAX_IDLE);
        let at = self.lists.iter().position(|(known, _, list)| *known == class && list.has_same_rules(context.policy));
        let known = at.and_then(|at| self.lists.remove(at)).map(|(_, _, list)| list);
        let list = match &known {
            Some(known) if known.state.index() == context.state.index() => known.clone(),
            Some(known) => Arc::new(known.updated(viewer, &mut context)),
            None => Arc::new(PeerList::new(viewer, &mut context)),
        };
        // A stream that reads an older state must not replace a newer list.
        let newest = known.filter(|known| known.state.index() > list.state.index()).unwrap_or_else(|| list.clone());
        self.lists.truncate(MAX_LISTS - 1);
        self.lists.push_front((class, now, newest));
        list
    }
}

impl PeerList {
    fn new(viewer: &Node, context: &mut PeerListContext) -> Self {
        let numbers: BTreeSet<u64> = context.state.nodes().map(|node| node.id.0 / IDS).collect();
        let segments = numbers.into_iter().filter_map(|number| context.segment(viewer, number)).collect();
        Self { state: context.state.clone(), policy: context.policy.clone(), segments }
    }

    fn updated(&self, viewer: &Node, context: &mut PeerListContext) -> Self {
        let same_settings = match (self.state.settings(), context.state.settings()) {
            (Some(a), Some(b)) => Arc::ptr_eq(a, b),
            (a, b) => a.is_none() && b.is_none(),
        };
        if !same_settings {
            return Self::new(viewer, context);
        }
        let changed = self.state.differing_nodes(context.state).filter_map(|(old, new)| Some(old.or(new)?.id));
        let moved = self.policy.moved_nodes(context.policy);
        let numbers: BTreeSet<u64> = changed.chain(moved).map(|id| id.0 / IDS).collect();
        let mut segments = self.segments.clone();
        for number in numbers {
            let at = segments.binary_search_by_key(&number, |segment| segment.number);
            match (at, context.segment(viewer, number)) {
                (Ok(at), Some(segment)) => segments[at] = segment,
                (Ok(at), None) => drop(segments.remove(at)),
                (Err(at), Some(segment)) => segments.insert(at, segment),
                (Err(_), None) => {}
            }
        }
        Self { state: context.state.clone(), policy: context.policy.clone(), segments }
    }

    fn has_same_rules(&self, policy: &PolicyView) -> bool {
        self.policy.rules() == policy.rules()
    }
}

impl PeerListContext<'_> {
    /// Builds a segment. Returns `None` if none of its nodes is visible.
    fn segment(&mut self, viewer: &Node, number: u64) -> Option<Arc<Segment>> {
        let (mut ids, mut expired, mut is_common) = (0, 0, true);
        let (mut users, mut peers) = (BTreeSet::new(), Vec::new());
        for rest in 0..IDS {
            let Some(peer) = self.state.node(NodeId(number * IDS + rest)) else { continue };
            if !self.policy.sees(viewer, peer) {
                continue;
            }
            // If this peer varies by viewer, the segment is not common and this rendering goes unused.
            let Some(json) = self.nodes.peer(self.state, peer, PeerVisibility::default()) else { continue };
            is_common &= self.policy.is_same_for_all(peer);
            ids |= 1 << rest;
            expired |= u64::from(peer.expired) << rest;
            users.insert(owner(peer).0);
            peers.push(json);
        }
        if peers.is_empty() {
            return None;
        }
        let block = self.blocks.get(number, peers);
        let users = users.into_iter().collect();
        Some(Arc::new(Segment { number, ids, expired, users, block, is_common }))
    }
}
