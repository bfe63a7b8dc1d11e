//! The subnet routes of a node. An app connector has thousands, so they are shared and indexed.

use super::ipset::AddressSet;
use super::ranges::Range;
use ipnet::IpNet;
use std::sync::Arc;

/// A list of routes. Cloning is cheap.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Routes {
    listed: Arc<[IpNet]>,
    /// The addresses that the node routes to, or `None` if there are none.
    covered: Option<Arc<AddressSet>>,
}

impl Routes {
    /// Returns true if the node routes to any address.
    pub fn cover_any(&self) -> bool {
        self.covered.is_some()
    }

    /// Returns true if the node routes to part of the range.
    pub fn overlap(&self, range: Range) -> bool {
        self.covered.as_ref().is_some_and(|covered| covered.overlaps(range))
    }

    /// Returns a copy that lists only the routes to these addresses. It matches the same selectors as the original, but
    /// `*` as a source doesn't expand to the other routes, which makes it cheap to classify and to render.
    pub fn narrowed(&self, addresses: &AddressSet) -> Self {
        let listed = if addresses.len() == 0 { &[] } else { &*self.listed };
        let listed = listed.iter().copied().filter(|route| addresses.overlaps((*route).into()));
        Self { listed: listed.collect(), covered: self.covered.clone() }
    }
}

impl std::ops::Deref for Routes {
    type Target = [IpNet];

    fn deref(&self) -> &[IpNet] {
        &self.listed
    }
}

impl FromIterator<IpNet> for Routes {
    fn from_iter<I: IntoIterator<Item = IpNet>>(routes: I) -> Self {
        let routes = Vec::from_iter(routes);
        if routes.is_empty() {
            return Self::default();
        }
        Self { covered: Some(Arc::new(routes.iter().copied().map(Range::from).collect())), listed: routes.into() }
    }
}
