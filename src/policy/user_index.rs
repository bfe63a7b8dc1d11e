//! Users, found by what names them.

use super::bit_set::BitSet;
use super::selector::Selectors;
use super::tailnet::Person;
use super::users;
use imbl::OrdMap;
use quorumscale_state::UserId;
use std::collections::BTreeSet;
use std::sync::Arc;

/// All users of a tailnet. Cloning is cheap.
#[derive(Clone, Debug, Default)]
pub(super) struct UserIndex {
    by_id: OrdMap<UserId, Arc<Person>>,
    /// Who has a text, in small letters, as name, e-mail address or identity.
    named: OrdMap<String, Vec<UserId>>,
}

impl UserIndex {
    /// Puts a user there, or takes one away. Returns all users who are now named
    /// otherwise: a text that names several names nobody.
    pub fn set(&mut self, id: UserId, person: Option<Person>) -> BTreeSet<UserId> {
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
        if let Some(new) = person {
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

    /// What holds for the devices of a user; `None`: there is no such user.
    pub fn bits(&self, id: UserId, selectors: &Selectors) -> Option<BitSet> {
        let person = self.by_id.get(&id)?;
        let texts = texts(person);
        let names = texts.iter().flat_map(|text| selectors.names_like(text));
        Some(selectors.of_person(person, names.filter(|name| self.meant_by(name) == Some(id))))
    }

    /// Returns whether several users have this text as their name, address or identity, in any case.
    pub fn is_shared(&self, text: &str) -> bool {
        self.named.get(&text.to_ascii_lowercase()).is_some_and(|users| users.len() > 1)
    }

    /// The one user whom this text in a policy means.
    fn meant_by(&self, name: &str) -> Option<UserId> {
        let holders = self.named.get(&name.to_ascii_lowercase())?;
        let people: Vec<&Person> = holders.iter().filter_map(|id| self.by_id.get(id).map(AsRef::as_ref)).collect();
        users::find(name, &people).map(|person| person.id)
    }

    /// By id, ascending.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Person>> {
        self.by_id.values()
    }
}

/// How a user may be named; each text once.
fn texts(person: &Person) -> BTreeSet<String> {
    let all = [&person.name, &person.email, &person.provider_id];
    all.into_iter().filter(|text| !text.is_empty()).map(|text| text.to_ascii_lowercase()).collect()
}
