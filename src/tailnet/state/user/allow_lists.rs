//! Applies changes of the `oidc.allowed_*` lists to the users who have already logged in.
//!
//! Logins check the lists against the provider's claims. The state has only what the last login stored, which is nothing
//! for an imported user's groups. A user is therefore excluded only if the same data satisfied the previous lists.
//! Others who may be left out get a short deadline.

use super::confirmation::{self, Confirmation};
use crate::apply::{Edited, Transaction};
use crate::people::{is_assigned_group, provider_id};
use crate::table::AllowListTable;
use crate::{Done, State, User};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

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

/// What new lists mean for an existing user.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Exclude,
    /// Only a login or a refresh can show whether the lists include the user.
    AskToLogIn,
}

/// What the state knows about a user.
struct Profile<'s> {
    /// In lowercase.
    address: Option<String>,
    groups: Option<Vec<&'s str>>,
}

impl AllowLists {
    /// Returns `None` if the answer depends on something that is not known.
    fn admit(&self, state: &State, user: &User, record: Option<&Confirmation>) -> Option<bool> {
        let Profile { address, groups } = self.profile(state, user, record);
        let domain = address.as_ref().and_then(|address| address.rsplit_once('@')).map(|(_, domain)| domain);
        let allows = |list: &BTreeSet<String>, known: Option<Vec<&str>>| match list.is_empty() {
            true => Some(true),
            false => Some(known?.iter().any(|entry| list.contains(*entry))),
        };
        let verdicts = [
            allows(&self.domains, domain.map(|domain| vec![domain])),
            allows(&self.users, address.as_deref().map(|address| vec![address])),
            allows(&self.groups, groups),
        ];
        if verdicts.contains(&Some(false)) { Some(false) } else { verdicts.into_iter().min().flatten() }
    }

    fn profile<'s>(&self, state: &State, user: &'s User, record: Option<&Confirmation>) -> Profile<'s> {
        let login = record.and_then(|record| record.address.as_deref()).unwrap_or("");
        let known = [login, &user.email, if self.trusts_usernames { &user.name } else { "" }];
        let groups: Vec<_> = provider_groups(user).collect();
        // Groups are stored at a login, and only if the scope asks for them.
        let are_known = !groups.is_empty()
            || !self.groups.is_empty() && record.is_some_and(|record| !record.is_presumed) && stores_groups(state);
        Profile {
            address: known.into_iter().find(|text| text.contains('@')).map(str::to_ascii_lowercase),
            groups: are_known.then_some(groups),
        }
    }

    /// Returns true if these lists leave out someone whom `before` admits.
    fn narrow(&self, before: &Self) -> bool {
        let pairs = [(&self.domains, &before.domains), (&self.users, &before.users), (&self.groups, &before.groups)];
        pairs.iter().any(|(new, old)| !new.is_empty() && (old.is_empty() || !new.is_superset(old)))
    }
}

/// Returns true if logins store groups. This runs for each user of a change, so it only looks at a sample.
fn stores_groups(state: &State) -> bool {
    const SAMPLE_SIZE: usize = 200;
    let mut sample = state.tables.confirmations.iter().take(SAMPLE_SIZE).filter_map(|(id, _)| state.user(id));
    sample.any(|user| provider_groups(user).next().is_some())
}

/// Returns a user's groups under the names that their provider uses.
pub fn provider_groups(user: &User) -> impl Iterator<Item = &str> {
    let own = user.access.groups.iter().filter(|group| !is_assigned_group(group));
    own.filter_map(|group| Some(group.strip_prefix("group:")?.rsplit_once('@')?.0))
}

impl ProviderLists {
    fn of(&self, identity: &str) -> Option<&AllowLists> {
        // One issuer's URL can be a prefix of another's.
        let matching = self.0.iter().filter(|(issuer, _)| provider_id::is_from(identity, issuer));
        matching.max_by_key(|(issuer, _)| issuer.len()).map(|(_, lists)| lists)
    }

    fn effect(&self, before: &Self, state: &State, user: &User, record: Option<&Confirmation>) -> Option<Effect> {
        let (new, old) = (self.of(&user.provider_id)?, before.of(&user.provider_id));
        if old.is_some_and(|old| !new.narrow(old)) {
            return None;
        }
        match (new.admit(state, user, record), old) {
            (Some(false), Some(old)) if old.admit(state, user, record) == Some(true) => Some(Effect::Exclude),
            (Some(false), _) | (None, Some(_)) => Some(Effect::AskToLogIn),
            (Some(true), _) | (None, None) => None,
        }
    }

    /// Returns the enabled users who lose access when these lists replace `before`.
    pub fn excluded<'s>(&self, before: &Self, state: &'s State) -> Vec<&'s User> {
        let is_excluded = |user: &&User| {
            let record = state.tables.confirmations.get(&user.id).map(AsRef::as_ref);
            self != before && !user.is_disabled() && self.effect(before, state, user, record) == Some(Effect::Exclude)
        };
        state.users().map(AsRef::as_ref).filter(is_excluded).collect()
    }

    /// Returns true if applying these lists would change the state.
    pub fn are_new(&self, state: &State) -> bool {
        self.0.iter().any(|(issuer, lists)| stored(state).and_then(|all| all.0.get(issuer)) != Some(lists))
    }

    /// Returns these lists, except for the providers whose lists the state already has.
    pub fn or_stored(mut self, state: &State) -> Self {
        for (issuer, lists) in &mut self.0 {
            if let Some(known) = stored(state).and_then(|all| all.0.get(issuer)) {
                lists.clone_from(known);
            }
        }
        self
    }

    pub(crate) fn apply(&self, txn: &mut Transaction) -> Edited {
        let before = stored(txn).cloned().unwrap_or_default();
        // A provider that returns with other lists is compared with its last ones, for as long as it has users.
        let is_needed = |issuer: &str| {
            !self.0.keys().any(|new| provider_id::is_same_issuer(issuer, new))
                && txn
                    .users()
                    .any(|user| provider_id::is_from(&user.provider_id, issuer) && self.of(&user.provider_id).is_none())
        };
        let kept = before.0.clone().into_iter().filter(|(issuer, _)| is_needed(issuer));
        let all = Self(kept.chain(self.0.clone()).collect());
        txn.put::<AllowListTable>((), all);
        confirmation::schedule(txn, |state, user, record| {
            let effect = self.effect(&before, state, user, Some(record));
            record.is_excluded |= effect == Some(Effect::Exclude);
            if effect == Some(Effect::AskToLogIn) {
                record.shorten(state);
            }
            record.is_excluded || effect.is_some()
        });
        let lapsed = confirmation::expire(txn);
        if lapsed.is_empty() && txn.touched_users().is_empty() {
            return Edited::UNAUDITED;
        }
        Edited::audited(Done::Nothing, "user.review", "oidc.allowed_*", lapsed.join(", "))
    }
}

impl State {
    /// Returns the lists that were last applied to the users.
    pub fn allow_lists(&self) -> Option<&Arc<ProviderLists>> {
        self.tables.allow_lists.get(&())
    }
}

fn stored(state: &State) -> Option<&ProviderLists> {
    state.allow_lists().map(AsRef::as_ref)
}

/// Returns true if the stored lists of a user's provider include them.
pub(super) fn admit(state: &State, user: &User, record: &Confirmation) -> bool {
    let lists = stored(state).and_then(|all| all.of(&user.provider_id));
    lists.is_none_or(|lists| lists.admit(state, user, Some(record)) == Some(true))
}

/// Returns true if a new user with this identity needs approval because anyone can have an account at their provider.
pub fn is_open_to_public(state: &State, identity: &str) -> bool {
    stored(state).and_then(|all| all.of(identity)).is_some_and(|lists| lists.is_open_to_public)
}
