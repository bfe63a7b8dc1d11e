//! Finds the names that include a node or a user, without searching all users for each member of a group.

use super::alias::{Alias, Names};
use super::bit_set::BitSet;
use super::budget::{Budget, OverBudget};
use super::selector::Selectors;
use super::tailnet::{Device, PolicyUser};
use super::user_index::UserIndex;
use quorumscale_state::{NodeId, Owner, UserId};
use std::borrow::Cow;

/// Evaluates a fixed set of aliases with the same selectors that compiled rules use.
pub(super) struct Membership<'m> {
    selectors: Cow<'m, Selectors>,
    names: &'m Names,
    users: &'m UserIndex,
}

impl<'m> Membership<'m> {
    pub fn new(aliases: impl Iterator<Item = Alias>, names: &'m Names, users: &'m UserIndex) -> Self {
        let mut selectors = Selectors::default();
        aliases.for_each(|alias| selectors.add_name(&alias, names));
        Self { selectors: Cow::Owned(selectors), names, users }
    }

    /// Evaluates the aliases in the rules of a compiled policy.
    pub fn of_rules(selectors: &'m Selectors, names: &'m Names, users: &'m UserIndex) -> Self {
        Self { selectors: Cow::Borrowed(selectors), names, users }
    }

    /// Returns the selectors that match all nodes of an owner.
    pub fn of_owner(&self, owner: &Owner) -> BitSet {
        let mut bits = match owner {
            Owner::User(user) => self.users.bits(*user, &self.selectors).unwrap_or_default(),
            Owner::Tags(_) => BitSet::default(),
        };
        self.selectors.of_device(&Device::placeholder(owner), &mut bits);
        bits
    }

    /// Returns a test for whether one of the aliases includes an owner, given the result of [`Membership::of_owner`].
    pub fn includes(&self, alias: &Alias) -> impl Fn(&BitSet) -> bool + use<> {
        self.selectors.includes(alias, self.names)
    }

    /// Calls `found` with each user and the position of each alias that includes the user.
    pub fn for_each_member(
        &self,
        aliases: &[Alias],
        budget: &Budget,
        mut found: impl FnMut(UserId, usize) -> Result<(), OverBudget>,
    ) -> Result<(), OverBudget> {
        let tests: Vec<_> = aliases.iter().map(|alias| self.includes(alias)).collect();
        for user in self.users.iter() {
            budget.spend(100 + tests.len() / 2)?;
            let bits = self.of_owner(&Owner::User(user.id));
            let mut matches = tests.iter().enumerate().filter(|(_, includes)| includes(&bits));
            matches.try_for_each(|(position, _)| found(user.id, position))?;
        }
        Ok(())
    }
}

/// Builds an index of users by name, email address and identity.
pub(super) fn index(users: &[PolicyUser]) -> UserIndex {
    let mut index = UserIndex::default();
    users.iter().for_each(|user| _ = index.set(user.id, Some(user.clone())));
    index
}

impl Device {
    /// Returns a node without addresses, which only aliases for users and tags can match.
    pub fn placeholder(owner: &Owner) -> Self {
        Self {
            id: NodeId(0),
            owner: owner.clone(),
            ips: Vec::new(),
            routes: Default::default(),
            exit: false,
            posture_attrs: Default::default(),
            connector: false,
            expired: false,
        }
    }
}
