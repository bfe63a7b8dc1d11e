//! The conditions that select nodes.

use crate::{Inventory, MachineProperty, MachineStatus, Search, is_older};
use quorumscale_state::{Node, NodeId, Owner, UserId};
use quorumscale_tailcfg::ClientRelease;
use std::collections::BTreeSet;
use std::time::Duration;

/// The conditions that a node must all meet.
pub struct Filter<'q> {
    /// The exact name, MagicDNS name or address.
    pub name: Option<&'q str>,
    pub after: Option<NodeId>,
    pub ids: Option<BTreeSet<NodeId>>,
    /// The users with the requested name, which is not unique.
    pub named_users: Option<Vec<UserId>>,
    pub user: Option<UserId>,
    /// The tag, with or without its prefix.
    pub tag: Option<&'q str>,
    pub os: Option<&'q str>,
    pub status: Option<MachineStatus>,
    pub property: Option<MachineProperty>,
    /// The longest time until the key expires. Expired nodes don't match.
    pub expires_within: Option<Duration>,
    /// The first numbers of the client's version, such as `1.102`.
    pub client_version: Option<&'q str>,
    /// A version that the client's must be lower than.
    pub older_than: Option<ClientRelease>,
    pub search: Search,
}

impl Filter<'_> {
    /// Returns true if there are no conditions.
    pub(crate) fn is_empty(&self) -> bool {
        let Self {
            name,
            after,
            ids,
            named_users,
            user,
            tag,
            os,
            status,
            property,
            expires_within,
            client_version,
            older_than,
            search,
        } = self;
        matches!((name, after, ids, named_users, user), (None, None, None, None, None))
            && matches!((tag, os, status, property), (None, None, None, None))
            && matches!((expires_within, client_version, older_than), (None, None, None))
            && search.is_empty()
    }

    /// Returns the matching nodes.
    pub(crate) fn select<'v>(mut self, inventory: &Inventory<'v>) -> impl Iterator<Item = &'v Node> {
        let candidates: Box<dyn Iterator<Item = &'v Node> + 'v> = match self.name {
            Some(name) => Box::new(inventory.find(name).into_iter()),
            None => inventory.nodes(),
        };
        self.tag = self.tag.map(without_prefix);
        candidates.filter(move |node| self.matches(inventory, node))
    }

    fn matches(&mut self, inventory: &Inventory, node: &Node) -> bool {
        let (user, tags) = match &node.owner {
            Owner::User(user) => (*user, None),
            Owner::Tags(tags) => (UserId::TAGGED_DEVICES, Some(tags)),
        };
        self.after.is_none_or(|after| node.id > after)
            && self.ids.as_ref().is_none_or(|ids| ids.contains(&node.id))
            && self.named_users.as_ref().is_none_or(|users| users.contains(&user))
            && self.user.is_none_or(|wanted| wanted == user)
            && self.tag.is_none_or(|name| tags.into_iter().flatten().any(|tag| without_prefix(tag.as_str()) == name))
            && self.os.is_none_or(|os| os.eq_ignore_ascii_case(&node.hostinfo.os))
            && self.status.is_none_or(|status| inventory.has_status(node, status))
            && self.property.is_none_or(|property| inventory.has_property(node, property))
            && self.expires_within.is_none_or(|period| inventory.expires_within(node, period))
            && self.client_version.is_none_or(|version| has_version(node, version))
            && self.older_than.is_none_or(|version| is_older(node, version))
            && self.search.matches(inventory.view, node)
    }
}

/// Compares whole numbers, so that `1.10` doesn't match 1.102.0.
fn has_version(node: &Node, version: &str) -> bool {
    node.hostinfo.ipn_version.strip_prefix(version).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '-']))
}

fn without_prefix(tag: &str) -> &str {
    tag.strip_prefix("tag:").unwrap_or(tag)
}
