//! The nodes of other tailnets in each node's map.

use super::{GuestRelays, Link, Permit, Policy};
use quorumscale_state::sharing::{GuestAddresses, login_name};
#[allow(clippy::disallowed_types, reason = "connects tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{Authorized, Node, NodeId, Owner, State, TailnetId, UserId};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The guests of one tailnet's nodes.
#[derive(Debug, Default, PartialEq)]
pub struct Guests(HashMap<NodeId, Arc<[Guest]>>, Arc<GuestRelays>);

/// A node of another tailnet, as one viewer sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Guest {
    pub peer: Arc<GuestNode>,
    /// The guest's addresses in the viewer's tailnet.
    pub addresses: GuestAddresses,
    /// The viewer's addresses in the guest's tailnet. The viewer's client translates its packets to and from them.
    pub masquerade: GuestAddresses,
    /// The traffic that the guest may send to the viewer.
    pub inbound: Vec<Permit>,
    /// The traffic that the viewer may send to the guest.
    pub outbound: Vec<Permit>,
}

#[derive(Debug, PartialEq, Eq)]
pub struct GuestNode {
    pub node: Arc<Node>,
    /// The full name in the guest's own domain, without a trailing dot.
    pub name: String,
    pub is_online: bool,
    /// Whether the guest is an approved exit node in its own tailnet.
    pub is_exit_node: bool,
    /// A tagged node has a user of its own, because clients trust the nodes of their own user.
    pub user: UserId,
    pub login_name: String,
    /// The ID of the guest's home region in the viewer's DERP map.
    pub home_relay: u32,
}

impl Guests {
    /// Collects the guests of a tailnet from the links that start or end in it. `root` is the cluster's state.
    pub fn new<'l>(
        root: &State,
        own: &State,
        links: impl Iterator<Item = &'l Link>,
        policy: &dyn Fn(TailnetId) -> Option<&'l Policy>,
    ) -> Self {
        let mut relays = GuestRelays::default();
        let (mut by_viewer, mut peers) = (HashMap::<_, BTreeMap<_, Option<Guest>>>::new(), HashMap::new());
        for link in links {
            let is_inbound = own.node(link.destination).is_some();
            let (viewer, id) =
                if is_inbound { (link.destination, link.source) } else { (link.source, link.destination) };
            let guest = by_viewer.entry(viewer).or_default().entry(id).or_insert_with(|| {
                let other = root.of_tailnet(TailnetId::of_node(id))?;
                let peer = peers
                    .entry(id)
                    .or_insert_with(|| {
                        let (guest, [ours, theirs]) =
                            (with_access(other, id)?, [own, other].map(|it| policy(it.tailnet_id())));
                        GuestNode::new(other, guest, relays.add(&guest, &ours?.options, &theirs?.options))
                    })
                    .clone()?;
                Guest::new(own, with_access(own, viewer)?, other, peer)
            });
            if let Some(guest) = guest {
                if is_inbound { &mut guest.inbound } else { &mut guest.outbound }.extend_from_slice(&link.permits);
            }
        }
        let lists = by_viewer.into_iter().map(|(viewer, guests)| (viewer, guests.into_values().flatten().collect()));
        Self(lists.filter(|(_, guests): &(_, Arc<[_]>)| !guests.is_empty()).collect(), relays.into())
    }

    pub fn relays(&self) -> &Arc<GuestRelays> {
        &self.1
    }

    /// Returns a node's guests sorted by ID, or `None` if it has none.
    pub fn of(&self, viewer: NodeId) -> Option<&Arc<[Guest]>> {
        self.0.get(&viewer)
    }

    pub fn find(&self, viewer: NodeId, guest: NodeId) -> Option<&Guest> {
        let guests = self.of(viewer)?;
        guests.get(guests.binary_search_by_key(&guest, Guest::id).ok()?)
    }

    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &Guest)> {
        self.0.iter().flat_map(|(viewer, guests)| guests.iter().map(|guest| (*viewer, guest)))
    }

    /// Returns the nodes whose guests differ.
    pub fn changed_viewers<'g>(&'g self, before: &'g Self) -> impl Iterator<Item = NodeId> + 'g {
        let changed = self.0.keys().filter(|viewer| self.of(**viewer) != before.of(**viewer));
        changed.chain(before.0.keys().filter(|viewer| self.of(**viewer).is_none())).copied()
    }
}

/// A client under tailnet lock would drop the unsigned nodes of another tailnet.
fn with_access(state: &State, id: NodeId) -> Option<Authorized<'_>> {
    state.authorized(id).filter(|_| state.lock_log().is_none())
}

impl GuestNode {
    fn new(state: &State, guest: Authorized, home_relay: u32) -> Option<Arc<Self>> {
        let (id, node) = (guest.id, state.node(guest.id)?);
        let name = state.domain_name(node).unwrap_or_else(|| format!("{}.{}", node.given_name, state.tailnet_name()));
        let (user, login_name) = match node.owner {
            Owner::User(user) => (user, format!("{} ({})", login_name(state.user(user)?), state.tailnet_name())),
            Owner::Tags(_) => (UserId::of_tagged_node(id), name.clone()),
        };
        let is_exit_node = state.effective_routes(node).iter().any(|route| route.prefix_len() == 0);
        let is_online = state.is_shown_online(node);
        // Clients reject a whole map that has an invalid name.
        (name.len() <= 253)
            .then(|| Arc::new(Self { node: node.clone(), name, is_online, is_exit_node, user, login_name, home_relay }))
    }
}

impl Guest {
    /// Returns `None` until both nodes have addresses of one family in both tailnets.
    fn new(own: &State, viewer: Authorized, other: &State, peer: Arc<GuestNode>) -> Option<Self> {
        let (addresses, masquerade) = (own.guest_addresses(peer.node.id)?, other.guest_addresses(viewer.id)?);
        let has_v4 = [viewer.ipv4, peer.node.ipv4, addresses.ipv4, masquerade.ipv4].iter().all(Option::is_some);
        let has_v6 = [viewer.ipv6, peer.node.ipv6, addresses.ipv6, masquerade.ipv6].iter().all(Option::is_some);
        let [addresses, masquerade] = [addresses, masquerade]
            .map(|all| GuestAddresses { ipv4: all.ipv4.filter(|_| has_v4), ipv6: all.ipv6.filter(|_| has_v6) });
        (has_v4 || has_v6).then(|| Self { peer, addresses, masquerade, inbound: Vec::new(), outbound: Vec::new() })
    }

    pub fn id(&self) -> NodeId {
        self.peer.node.id
    }

    /// Returns true if the viewer may use the guest as its exit node.
    pub fn is_exit_node(&self) -> bool {
        self.peer.is_exit_node && self.outbound.iter().any(Permit::is_exit_node)
    }
}
