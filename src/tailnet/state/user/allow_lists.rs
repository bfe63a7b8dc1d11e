//! Applies changes of the `oidc.allowed_*` lists to the users who have already logged in.
//!
//! Logins check the lists against the provider's claims. The state has only what the last login stored, which is nothing
//! for an imported user's groups. A user is therefore excluded only if the same data satisfied the previous lists.

use super::confirmation;
use crate::apply::{Edited, Transaction};
use crate::people::{is_assigned_group, provider_id};
use crate::table::AllowListTable;
use crate::{Done, State, User};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Who may log in through one provider. A user must match each list that is not empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AllowLists {
    /// In lowercase, like `users`.
    pub domains: BTreeSet<String>,
    pub users: BTreeSet<String>,
    pub groups: BTreeSet<String>,
    /// Whether a user name counts as an address.
    pub trusts_usernames: bool,
    /// Whether new users need approval, because anyone can have an account at the provider.
    pub is_open_to_public: bool,
}

/// The lists of the providers in one configuration, by issuer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderLists(pub BTreeMap<String, AllowLists>);

impl AllowLists {
    fn admit(&self, user: &User, login_address: Option<&str>) -> bool {
        let known = [login_address.unwrap_or(""), &user.email, if self.trusts_usernames { &user.name } else { "" }];
        let address = known.into_iter().find(|text| text.contains('@')).unwrap_or("").to_ascii_lowercase();
        let allows = |list: &BTreeSet<String>, text: &str| list.is_empty() || list.contains(text);
        allows(&self.domains, address.rsplit_once('@').map_or("", |(_, domain)| domain))
            && allows(&self.users, &address)
            && (self.groups.is_empty() || provider_groups(user).any(|group| self.groups.contains(group)))
    }
}

/// Returns a user's groups under the names that their provider uses.
pub fn provider_groups(user: &User) -> impl Iterator<Item = &str> {
    let own = user.access.groups.iter().filter(|group| !is_assigned_group(group));
    own.filter_map(|group| Some(group.strip_prefix("group:")?.rsplit_once('@')?.0))
}

impl ProviderLists {
    fn of(&self, identity: &str) -> Option<&AllowLists> {
        self.0.iter().find(|(issuer, _)| provider_id::is_from(identity, issuer)).map(|(_, lists)| lists)
    }

    fn excludes(&self, before: &Self, user: &User, address: Option<&str>) -> bool {
        let verdict = |all: &Self| all.of(&user.provider_id).map(|lists| lists.admit(user, address));
        verdict(self) == Some(false) && verdict(before) == Some(true)
    }

    /// Returns the enabled users who lose access when these lists replace `before`.
    pub fn excluded<'s>(&self, before: &Self, state: &'s State) -> Vec<&'s User> {
        let enabled = state.users().map(AsRef::as_ref).filter(|user| !user.is_disabled());
        enabled.filter(|user| self != before && self.excludes(before, user, state.login_address(user.id))).collect()
    }

    /// Returns true if applying these lists would change the state.
    pub fn are_new(&self, state: &State) -> bool {
        self.0.iter().any(|(issuer, lists)| stored(state).and_then(|all| all.0.get(issuer)) != Some(lists))
    }

    pub(crate) fn apply(&self, txn: &mut Transaction) -> Edited {
        let before = stored(txn).cloned().unwrap_or_default();
        // A provider that returns with other lists is compared with its last ones, for as long as it has users.
        let is_needed = |issuer: &str| {
            !self.0.keys().any(|new| provider_id::is_same_issuer(issuer, new))
                && txn.users().any(|user| provider_id::is_from(&user.provider_id, issuer))
        };
        let kept = before.0.clone().into_iter().filter(|(issuer, _)| is_needed(issuer));
        let all = Self(kept.chain(self.0.clone()).collect());
        txn.put::<AllowListTable>((), all);
        confirmation::schedule(txn, |_, user, record| {
            record.is_excluded |= self.excludes(&before, user, record.address.as_deref());
            record.is_excluded
        });
        let lapsed = confirmation::expire(txn);
        if lapsed.is_empty() && txn.touched_users().is_empty() {
            return Edited::UNAUDITED;
        }
        Edited::audited(Done::Nothing, "user.review", "oidc.allowed_*", lapsed.join(", "))
    }
}

fn stored(state: &State) -> Option<&ProviderLists> {
    state.tables.allow_lists.get(&()).map(AsRef::as_ref)
}

/// Returns true if the stored lists of a user's provider include them.
pub(super) fn admit(state: &State, user: &User, login_address: Option<&str>) -> bool {
    stored(state).and_then(|all| all.of(&user.provider_id)).is_none_or(|lists| lists.admit(user, login_address))
}

/// Returns true if a new user with this identity needs approval because anyone can have an account at their provider.
pub fn is_open_to_public(state: &State, identity: &str) -> bool {
    stored(state).and_then(|all| all.of(identity)).is_some_and(|lists| lists.is_open_to_public)
}
