//! Resolves the tags, nodes and users that the settings name.

use crate::Options;
use crate::error::OperationError;
use quorumscale_config::key;
use quorumscale_settings::Changes;
use quorumscale_state::lookup::UserLookupError;
use quorumscale_state::setting_references::{id_of, to_node, to_user};
use quorumscale_state::{Node, NodeId, Owner, State as View, Tag, UserId};
use std::collections::BTreeSet;

const NODES: &str = key::NODE_OFFLINE_ALERTS_NODES.name();
const OWNERS: &str = key::NODE_CLEANUP_OWNERS.name();
const ALL_USERS: &str = "autogroup:member";

#[derive(Default)]
pub struct Selection {
    tags: BTreeSet<Tag>,
    nodes: BTreeSet<NodeId>,
    users: BTreeSet<UserId>,
    has_all_users: bool,
    /// Describes a name that matches nothing.
    pub problem: Option<String>,
}

impl Selection {
    pub fn of_nodes(view: &View, names: &[String]) -> Self {
        let mut all = Self::default();
        for name in names {
            let node = id_of(name).map_or_else(|| view.find_node_by_name(name), |id| view.node(NodeId(id)));
            match (name.parse(), node.filter(|node| node.wireguard.is_none())) {
                (Ok(tag), _) => _ = all.tags.insert(tag),
                (_, Some(node)) => _ = all.nodes.insert(node.id),
                _ => {
                    all.problem = Some(format!(
                        "{NODES}: no Tailscale client is named {name:?}: remove it, or use a node's current name or a tag"
                    ))
                }
            }
        }
        all
    }

    /// Selects the owners in the active setting. A configuration file can name a user without an ID, and such an entry
    /// is skipped, because it would have a namesake's nodes deleted.
    pub fn of_configured_owners(view: &View, names: &[String]) -> Self {
        let is_stable = |name: &String| name == ALL_USERS || name.parse::<Tag>().is_ok() || id_of(name).is_some();
        let (stable, skipped): (Vec<_>, Vec<_>) = names.iter().cloned().partition(is_stable);
        let mut all = Self::of_owners(view, &stable);
        if let Some(name) = skipped.first() {
            all.problem = Some(format!(
                "{OWNERS}: {name:?} is ignored because another user could get that name: add the ID from \"users list\", \
                 as in alice#7, or use \"settings set\""
            ));
        }
        all
    }

    pub fn of_owners(view: &View, names: &[String]) -> Self {
        let mut all = Self::default();
        for name in names {
            let reference = id_of(name).map_or_else(|| name.clone(), |id| format!("#{id}"));
            match name.parse().map_err(|_| view.find_user(&reference)) {
                _ if name == ALL_USERS => all.has_all_users = true,
                Ok(tag) => _ = all.tags.insert(tag),
                Err(Ok(user)) => _ = all.users.insert(user.id),
                Err(Err(UserLookupError::Unknown(_))) => {
                    all.problem = Some(format!(
                        "{OWNERS}: no single user is named {name:?}: remove it, or use a user, a tag or autogroup:member"
                    ))
                }
                Err(Err(error)) => all.problem = Some(format!("{OWNERS}: {error}")),
            }
        }
        all
    }

    pub fn includes(&self, node: &Node) -> bool {
        self.nodes.contains(&node.id)
            || match &node.owner {
                Owner::User(user) => self.has_all_users || self.users.contains(user),
                Owner::Tags(tags) => !tags.is_disjoint(&self.tags),
            }
    }

    fn entries(&self, view: &View) -> Vec<String> {
        let nodes = self.nodes.iter().filter_map(|id| to_node(view, *id));
        let users = self.users.iter().filter_map(|id| to_user(view, *id));
        self.tags
            .iter()
            .map(Tag::to_string)
            .chain(nodes)
            .chain(users)
            .chain(self.has_all_users.then(|| ALL_USERS.into()))
            .collect()
    }

    /// Fails if a name is unknown. A tag is known if the policy defines it or a node has it.
    pub fn checked(self, options: &Options, view: &View) -> Result<Self, OperationError> {
        self.checked_with(view, &|tag| options.policies.in_force(view).defines_tag(tag))
    }

    fn checked_with(self, view: &View, is_defined: &dyn Fn(&Tag) -> bool) -> Result<Self, OperationError> {
        let is_used =
            |tag: &Tag| view.nodes().any(|node| matches!(&node.owner, Owner::Tags(tags) if tags.contains(tag)));
        let tag = self.tags.iter().find(|tag| !is_defined(tag) && !is_used(tag));
        let problem = self
            .problem
            .clone()
            .or(tag.map(|tag| format!("there is no {tag}: check its spelling, or add it to the policy")));
        problem.map_or(Ok(self), |problem| Err(OperationError::conflict(problem)))
    }
}

/// Adds the IDs to the names in new settings, and refuses names that don't exist.
pub(crate) async fn resolve_names(options: &Options, changes: &Changes) -> Result<Changes, OperationError> {
    if [NODES, OWNERS].into_iter().all(|key| list(changes, key).is_empty()) {
        return Ok(changes.clone());
    }
    let view = options.cluster.linearizable().await?;
    options.settings.validate(&view, changes).map_err(crate::settings::refusal)?;
    with_ids(&view, changes, &|tag| options.policies.in_force(&view).defines_tag(tag))
}

/// Like `resolve_names`, for the names in `view` and the tags that `is_defined` accepts.
pub fn with_ids(view: &View, changes: &Changes, is_defined: &dyn Fn(&Tag) -> bool) -> Result<Changes, OperationError> {
    let (nodes, owners) = (list(changes, NODES), list(changes, OWNERS));
    let mut changes = changes.clone();
    for (key, selection) in [(NODES, Selection::of_nodes(view, &nodes)), (OWNERS, Selection::of_owners(view, &owners))]
    {
        changes.replace_list(key, selection.checked_with(view, is_defined)?.entries(view));
    }
    Ok(changes)
}

fn list(changes: &Changes, key: &str) -> Vec<String> {
    changes.value(key).and_then(|it| serde_json::from_value(it.clone()).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn configured_owner_needs_an_id() {
        let names = ["tag:ci", "alice", ALL_USERS].map(String::from);
        let selection = Selection::of_configured_owners(&View::default(), &names);
        assert!(selection.has_all_users && selection.tags.len() == 1);
        assert!(selection.problem.is_some_and(|problem| problem.contains("\"alice\" is ignored")));
    }
}
