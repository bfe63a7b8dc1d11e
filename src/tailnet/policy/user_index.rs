//! An index of users by name, email address and identity.

use super::bit_set::BitSet;
use super::selector::Selectors;
use super::tailnet::PolicyUser;
use super::users;
use imbl::OrdMap;
use quorumscale_state::UserId;
use std::collections::BTreeSet;
use std::sync::Arc;

/// All users of a tailnet. Cloning is cheap.
#[derive(Clone, Debug, Default)]
pub(super) struct UserIndex {
    by_id: OrdMap<UserId, Arc<PolicyUser>>,
    /// Maps each lowercase name, email address and identity to the users that have it.
    named: OrdMap<String, Vec<UserId>>,
}

impl UserIndex {
    /// Inserts, updates or removes a user. Returns all users whose names may now resolve differently, because an
    /// ambiguous name matches no user.
    pub fn set(&mut self, id: UserId, user: Option<PolicyUser>) -> BTreeSet<UserId> {
        let mut affected = BTreeSet::from([id]);
        if let Some(old) = self.by_id.remove(&id) {
            for text in texts(&old) {
                let mut holders = self.named.remove(&text).unwrap_or_default();
                holders.retain(|holder| *holder != id);
                affected.extend(&holders);
                if !holders.is_empty() {
                    self.named.insert(text, holders);
                }
            }
        }
        if let Some(new) = user {
            for text in texts(&new) {
                let mut holders = self.named.get(&text).cloned().unwrap_or_default();
                affected.extend(&holders);
                holders.push(id);
                self.named.insert(text, holders);
            }
            self.by_id.insert(id, Arc::new(new));
        }
        affected
    }

    /// Returns the selectors that match a user's nodes, or `None` if the user does not exist.
    pub fn bits(&self, id: UserId, selectors: &Selectors) -> Option<BitSet> {
        let user = self.by_id.get(&id)?;
        let texts = texts(user);
        let names = texts.iter().flat_map(|text| selectors.names_like(text));
        Some(selectors.for_user(user, names.filter(|name| self.resolve_name(name) == Some(id))))
    }

    /// Returns whether several users have this name, email address or identity, ignoring case.
    pub fn is_shared(&self, text: &str) -> bool {
        self.named.get(&text.to_ascii_lowercase()).is_some_and(|users| users.len() > 1)
    }

    /// Returns the users that a name may refer to.
    pub fn holders(&self, name: &str) -> impl Iterator<Item = UserId> {
        self.named.get(&name.to_ascii_lowercase()).into_iter().flatten().copied()
    }

    /// Resolves a name in a policy to a single user.
    pub fn resolve_name(&self, name: &str) -> Option<UserId> {
        let holders = self.named.get(&name.to_ascii_lowercase())?;
        let users: Vec<&PolicyUser> = holders.iter().filter_map(|id| self.by_id.get(id).map(AsRef::as_ref)).collect();
        users::find(name, &users).map(|user| user.id)
    }

    /// Iterates over the users in ascending ID order.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<PolicyUser>> {
        self.by_id.values()
    }
}

/// Returns the distinct lowercase names that can refer to a user.
fn texts(user: &PolicyUser) -> BTreeSet<String> {
    let all = [&user.name, &user.email, &user.provider_id];
    all.into_iter()
        .chain(&user.bindings.former)
        .filter(|text| !text.is_empty())
        .map(|text| text.to_ascii_lowercase())
        .collect()
}
