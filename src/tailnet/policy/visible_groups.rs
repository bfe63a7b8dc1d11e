//! The groups of users that a node may see, so that its applications can authorize requests by group.

use super::PolicyView;
use super::alias::Alias;
use super::hujson::Document;
use super::membership::Membership;
use jsonc_parser::ast::Value;
use quorumscale_state::{NodeId, Owner, User, UserId};
use std::collections::{BTreeSet, HashMap};

pub(super) const VISIBLE_GROUPS: &str = "tailscale.com/visible-groups";

/// The groups in the policy that each user belongs to.
pub(super) type GroupsByUser = HashMap<UserId, Vec<String>>;

/// Validates an entry such as `{"groups": ["*"]}`.
pub(super) fn check<'a>(document: &Document<'a>, entry: &Value<'a>) {
    // Earlier releases stored any value.
    if document.is_stored {
        return;
    }
    for (field, value) in document.members(entry, VISIBLE_GROUPS) {
        if field != "groups" {
            document.error(value, format_args!("{VISIBLE_GROUPS}: unknown field {field:?}: use \"groups\""));
            continue;
        }
        for (name, span) in document.strings(value, "\"groups\"") {
            if name != "*" && !name.starts_with("group:") {
                document.error(span, format_args!("{VISIBLE_GROUPS}: {name:?} must be \"*\" or start with \"group:\""));
            }
        }
    }
}

impl PolicyView {
    /// Returns a function that lists the groups of a user that `viewer` may see, or `None` if it may see none.
    pub fn visible_groups(&self, viewer: NodeId) -> Option<impl Fn(&User) -> BTreeSet<String>> {
        let entries = self.policy.shows_groups.then(|| self.class_attributes(viewer))??.get(VISIBLE_GROUPS)?;
        let lists = entries.iter().filter_map(|entry| entry["groups"].as_array());
        let shown: BTreeSet<_> = lists.flatten().filter_map(|name| name.as_str()).collect();
        Some(move |user: &User| {
            self.groups_of(user).filter(|name| shown.contains("*") || shown.contains(name.as_str())).cloned().collect()
        })
    }

    /// Returns true if any node may see the groups of users.
    pub fn shows_groups(&self) -> bool {
        self.policy.shows_groups
    }

    /// Returns all groups that a user is in.
    pub fn groups_of<'a>(&'a self, user: &'a User) -> impl Iterator<Item = &'a String> {
        let of_policy = self.groups.get_or_init(|| self.groups_by_user()).get(&user.id).into_iter().flatten();
        // As in rules, the policy's own definition of a group takes precedence.
        of_policy.chain(user.access.groups.iter().filter(|name| !self.defines_group(name)))
    }

    pub fn defines_group(&self, name: &str) -> bool {
        self.policy.defines_group(name)
    }

    pub fn defined_groups(&self) -> impl Iterator<Item = &String> {
        self.policy.names.groups.keys()
    }

    pub fn listed_in(&self, group: &str) -> impl Iterator<Item = &str> {
        self.policy.names.groups.get(group).into_iter().flatten().map(|token| &*token.0)
    }

    fn groups_by_user(&self) -> GroupsByUser {
        let names = &self.policy.names;
        let aliases = || names.groups.keys().cloned().map(Alias::Group);
        let membership = Membership::new(aliases(), names, &self.classes.users);
        let tests: Vec<_> = names.groups.keys().zip(aliases().map(|alias| membership.includes(&alias))).collect();
        let groups_of = |user| {
            let bits = membership.of_owner(&Owner::User(user));
            tests.iter().filter(|(_, includes)| includes(&bits)).map(|(name, _)| name.to_string()).collect()
        };
        self.classes.users.iter().map(|user| (user.id, groups_of(user.id))).collect()
    }
}
