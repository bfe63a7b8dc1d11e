//! Regional routing (`node.routes.regional`): a client prefers a subnet router in its home relay region.

use ipnet::IpNet;
use quorumscale_state::{Authorized, Node, NodeId, State};
use std::collections::BTreeMap;

/// The routers that may serve their own region, with that region's ID. It is empty while regional routing is off.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct RegionalRouters(BTreeMap<NodeId, i32>);

impl<'a> FromIterator<Authorized<'a>> for RegionalRouters {
    fn from_iter<T: IntoIterator<Item = Authorized<'a>>>(routers: T) -> Self {
        Self(routers.into_iter().filter_map(|router| Some((router.id, region(&router)?))).collect())
    }
}

impl RegionalRouters {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains(&self, router: NodeId) -> bool {
        self.0.contains_key(&router)
    }

    /// Returns a route's routers in the viewer's region: the primary router first, and then the others by ID. The
    /// route's own routers get none, so that they all agree on the primary.
    pub(crate) fn near<'s>(&self, state: &'s State, viewer: NodeId, route: IpNet) -> Vec<Authorized<'s>> {
        let home = (!self.is_empty()).then(|| region(state.node(viewer)?)).flatten();
        if home.is_none() || state.routers(route).any(|router| router == viewer) {
            return Vec::new();
        }
        let near = state.routers(route).filter(|router| self.0.get(router) == home.as_ref());
        let mut near: Vec<_> = near.filter_map(|router| state.authorized(router)).collect();
        near.sort_by_key(|router| state.primary_router(route) != Some(router.id));
        near
    }
}

fn region(node: &Node) -> Option<i32> {
    node.hostinfo.preferred_derp.filter(|region| *region > 0)
}
