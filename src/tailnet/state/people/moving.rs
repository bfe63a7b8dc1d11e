//! Moves the users of one identity provider to another, or to the same provider under a new URL.

use super::{all, deleted_logins, directory, edit_person, find, identity, merge, person, provider_id};
use crate::apply::{Edited, Transaction};
use crate::table::{Directories, DirectoryUsers, RefreshTokens, Table};
use crate::{Done, Refused, State, User, UserConflict, UserId, confirmation, trash};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Two providers don't produce the same UUID or hash.
const MIN_RANDOM_ID: usize = 32;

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
            return Err(UserConflict::SameProvider(self.to.clone()).into());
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
                (None, None) if user.suspended => {
                    return Step::Skip("disabled, but cannot be recognized: block them at the new provider".into());
                }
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
        let waiting = all(state)
            .filter(|(user, _)| is_moving(state, user.id, &self.from) && subject(state, user, &self.from).is_none())
            .map(|(user, _)| (user, None));
        let everyone = users(state, &self.from).map(|(user, subject)| (user, Some(subject))).chain(waiting);
        let plan: Vec<_> = everyone.map(|(user, subject)| (user, step(user, subject))).collect();
        let has_directory = directory::all(state).any(|(_, it)| provider_id::is_same_issuer(&it.issuer, &self.from));
        if plan.is_empty() && !has_directory && self.deleted(state).is_empty() {
            Err(UserConflict::NoProviderUsers(self.from.clone()).into())
        } else {
            Ok(plan)
        }
    }

    /// Returns the provider's users in the trash, as they are after the move.
    fn deleted(&self, state: &State) -> Vec<((u64, u64), trash::DeletedUser)> {
        let follow = |(key, deleted, _): (_, &trash::DeletedUser, _)| {
            let (subject, mut moved) = (subject(state, &deleted.user, &self.from)?, deleted.clone());
            moved.parts.retain(|(table, _)| *table != RefreshTokens::NUMBER);
            match self.same_subjects {
                true => moved.user.provider_id = format!("{}/{subject}", provider_id::provider_id(&self.to, "")),
                false => moved.person.get_or_insert_default().moves_to = Some(self.to.clone()),
            }
            Some((key, moved))
        };
        directory::deleted::all(state).filter_map(follow).collect()
    }

    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        let plan: Vec<_> = self.plan(txn)?.into_iter().map(|(user, step)| (user.id, step)).collect();
        let count = plan.iter().filter(|(_, step)| !matches!(step, Step::Skip(_))).count();
        for (id, step) in plan {
            match step {
                Step::Move(identity) => identity::assign(txn, id, &identity)?,
                Step::Merge(second) => identity::assign(txn, id, &find(txn, second)?.provider_id)?,
                Step::AwaitLogin => edit_person(txn, id, |person| person.moves_to = Some(self.to.clone())),
                Step::Skip(_) => {}
            }
            confirmation::follow_move(txn, id);
        }
        self.deleted(txn).into_iter().for_each(|(key, moved)| directory::deleted::replace(txn, key, moved));
        if self.same_subjects {
            deleted_logins::follow_move(txn, &self.from, &self.to);
        }
        for (domain, old) in txn.tables.directories.clone().iter() {
            if provider_id::is_same_issuer(&old.issuer, &self.from) {
                txn.put::<Directories>(
                    domain.clone(),
                    directory::Directory { issuer: self.to.clone(), ..(**old).clone() },
                );
                let short = directory::users(txn, domain)
                    .filter(|(_, it)| !self.same_subjects && it.external_id.len() < MIN_RANDOM_ID);
                for (id, mut record) in short.map(|(id, record)| (id, record.clone())).collect::<Vec<_>>() {
                    record.content.has_stale_id = true;
                    txn.put::<DirectoryUsers>(id, record);
                }
                identity::link_all(txn, domain)?;
            }
        }
        Ok(Edited::audited(Done::Nothing, "user.move_provider", &self.from, format!("to {}, users: {count}", self.to)))
    }
}

/// Returns an issuer's users with their subjects.
pub fn users<'s>(state: &'s State, issuer: &str) -> impl Iterator<Item = (&'s User, &'s str)> {
    state.users().filter_map(|user| Some((&**user, subject(state, user, issuer)?)))
}

fn subject<'u>(state: &State, user: &'u User, issuer: &str) -> Option<&'u str> {
    // A subject can contain slashes, so only the known providers tell where the issuer ends.
    let known = state.provider_of(user).filter(|(prefix, _)| provider_id::is_same_issuer(prefix, issuer));
    known
        .map(|(prefix, _)| &user.provider_id[prefix.len()..])
        .or_else(|| provider_id::subject(&user.provider_id, issuer))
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
