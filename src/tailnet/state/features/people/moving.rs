//! Moves the users of one identity provider to another, or to the same provider under a new URL.

use super::*;
use crate::refusal::UserConflict;
use crate::table::Directories;
use std::collections::BTreeMap;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ProviderMove {
    pub from: String,
    pub to: String,
    /// Whether everyone keeps their subject. Otherwise, people are recognized by their addresses.
    pub same_subjects: bool,
}

/// What a move does with one user.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// The user gets this identity.
    Move(String),
    /// The person has already logged in at the new provider, as this second user.
    Merge(UserId),
    /// The user moves at the first login with their address.
    AwaitLogin,
    /// An admin has to act first.
    Skip(String),
}

impl ProviderMove {
    pub fn plan<'s>(&self, state: &'s State) -> Result<Vec<(&'s User, Step)>, Refused> {
        if provider_id::is_same_issuer(&self.from, &self.to) {
            return Err(UserConflict::SameProvider(&self.to).into());
        }
        let mut arrived = BTreeMap::new();
        for (user, _) in users(state, &self.to).filter(|(user, _)| person(state, user.id).moves_to.is_none()) {
            arrived.extend(person(state, user.id).withheld_address.map(|it| (it.to_ascii_lowercase(), user)));
        }
        let mut step = |user: &User, subject: Option<&str>| {
            let subject = subject.filter(|_| self.same_subjects);
            let identity = subject.map(|subject| format!("{}/{subject}", provider_id::provider_id(&self.to, "")));
            let second = match (&identity, address(user)) {
                (Some(identity), _) => state.user_by_provider_id(identity).map(AsRef::as_ref),
                (None, Some(address)) => arrived.remove(&address.to_ascii_lowercase()),
                (None, None) => {
                    return Step::Skip("no verified address: run \"users merge\" after their next login".into());
                }
            };
            match second.map(|second| (second, merge::obstacle(state, user, second))) {
                Some((_, Some(obstacle))) => Step::Skip(obstacle.to_string()),
                Some((second, None)) => Step::Merge(second.id),
                None => identity.map_or(Step::AwaitLogin, Step::Move),
            }
        };
        // Some people have not logged in since an earlier move.
        let waiting =
            all(state).filter(|(user, _)| is_moving(state, user.id, &self.from)).map(|(user, _)| (user, None));
        let everyone = users(state, &self.from).map(|(user, subject)| (user, Some(subject))).chain(waiting);
        let plan: Vec<_> = everyone.map(|(user, subject)| (user, step(user, subject))).collect();
        if plan.is_empty() { Err(UserConflict::NoProviderUsers(&self.from).into()) } else { Ok(plan) }
    }

    pub(super) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        let plan: Vec<_> = self.plan(txn)?.into_iter().map(|(user, step)| (user.id, step)).collect();
        let count = plan.iter().filter(|(_, step)| !matches!(step, Step::Skip(_))).count();
        for (id, step) in plan {
            match step {
                Step::Move(identity) => identity::assign(txn, id, &identity)?,
                Step::Merge(second) => identity::assign(txn, id, &find(txn, second)?.provider_id)?,
                Step::AwaitLogin => edit_person(txn, id, |person| person.moves_to = Some(self.to.clone())),
                Step::Skip(_) => {}
            }
        }
        for (domain, old) in txn.tables.directories.clone().iter() {
            if provider_id::is_same_issuer(&old.issuer, &self.from) {
                txn.put::<Directories>(
                    domain.clone(),
                    directory::Directory { issuer: self.to.clone(), ..(**old).clone() },
                );
                identity::link_all(txn, domain)?;
            }
        }
        Ok(Edited::audited(Done::Nothing, "user.move_provider", &self.from, format!("to {}, users: {count}", self.to)))
    }
}

/// Returns an issuer's users with their subjects.
pub fn users<'s>(state: &'s State, issuer: &str) -> impl Iterator<Item = (&'s User, &'s str)> {
    state.users().filter_map(|user| Some((&**user, provider_id::subject(&user.provider_id, issuer)?)))
}

/// Returns the address by which policies know a user.
pub fn address(user: &User) -> Option<&str> {
    [user.email.as_str(), &user.name].into_iter().find(|text| text.contains('@'))
}

/// Returns true if a user moves to this issuer at their next login there.
pub(super) fn is_moving(state: &State, user: UserId, issuer: &str) -> bool {
    let target = state.tables.people.get(&user).and_then(|person| person.moves_to.as_ref());
    target.is_some_and(|target| provider_id::is_same_issuer(target, issuer))
}
