//! Decides which user a login or a directory record belongs to.
//!
//! The evidence is, in this order: the provider and subject, a directory's `externalId`, and an address that the provider
//! vouches for. A name is never enough. Links are made whenever either side changes, so two users who turn out to be
//! the same person are merged.

use super::addresses::{Addresses, Provider};
use super::admission::Inherited;
use super::directory::{Directory, DirectoryUser, LinkBy};
use super::{
    Person, accounts, all, assets, deleted_logins, directory, edit_person, find, invites, local_user, merge, moving,
    person, provider_id,
};
use crate::apply::Transaction;
use crate::table::{PendingLinks, RefreshTokens, Users};
use crate::user::provider;
use crate::{Done, Outcome, ProviderUser, Refused, State, User, UserId, audit, tailnets};
use std::collections::BTreeMap;

/// Keeps one command short, because each merge looks at all credentials.
const MAX_MERGES: usize = 20;

/// Creates or updates the user of a login.
pub(crate) fn log_in(txn: &mut Transaction, login: &ProviderUser, providers: &[Provider]) -> Outcome {
    let id = &login.provider_id;
    let vouched = Addresses::for_login(txn, providers, id).vouched(login);
    let proven = Addresses::for_login(txn, providers, id).proven(login);
    if let Some(user) = awaited(txn, id, &vouched) {
        assign(txn, user, id)?;
    }
    if let Some(user) = mistaken_user(txn, id) {
        directory::detach(txn, user)?;
    }
    if let Some((user, record)) = provisioned_user(txn, id, &vouched)
        && may_link(txn, user, record, id)
        && (person(txn, user.id).roles.is_none() || evidence(txn, record, id, &proven).is_some())
    {
        let user = user.id;
        assign(txn, user, id)?;
    }
    local_user::link_login(txn, id, &proven)?;
    let is_same = |user: &User, record: Option<&DirectoryUser>| {
        user.provider_id == *id
            || vouched.iter().any(|address| user.has_label(address))
            || record.is_some_and(|record| evidence(txn, record, id, &vouched).is_some())
    };
    let mut inherited = Inherited::default();
    if txn.user_by_provider_id(id).is_none() {
        inherited = Inherited::from(txn, &is_same);
        inherited.needs_approval |= deleted_logins::include(txn, id, &vouched);
    }
    let (mut profile, old_name) = (login.clone(), txn.user_by_provider_id(id).map(|user| user.name.clone()));
    // Releases before 0.5.0 settled the addresses before they logged the command, which then has no providers.
    if !providers.is_empty() {
        for user in Addresses::for_login(txn, providers, id).settle(&mut profile) {
            txn.put::<Users>(user.id, user);
        }
    }
    let user = provider::store(txn, &profile, inherited);
    let withheld = vouched.into_iter().find(|address| !user.has_label(address));
    // A login replaces a kept name that has become a numbered one. The new name must not pass for an admin's choice.
    let is_own_choice = txn.has_current_rules()
        && old_name.is_some_and(|old| old != user.name)
        && login.name.as_ref() == Some(&user.name)
        && !user.name.contains('@');
    edit_person(txn, user.id, |person| {
        person.withheld_address = withheld;
        person.keeps_name &= !is_own_choice;
    });
    Ok(Done::User(find(txn, user.id)?))
}

/// Finds the user whom an admin has moved to a login's provider.
fn awaited(state: &State, id: &str, vouched: &[String]) -> Option<UserId> {
    let is_awaited = |(user, person): &(&User, &Person)| {
        let has_address =
            moving::address(user).is_some_and(|own| vouched.iter().any(|it| it.eq_ignore_ascii_case(own)));
        let by_record = directory::user(state, user.id).and_then(|it| evidence(state, it, id, vouched));
        let has_other_address = !user.email.is_empty() && !vouched.is_empty() && !has_address;
        match person.moves_to.as_ref().filter(|issuer| provider_id::subject(id, issuer).is_some()) {
            // Only the directory can say that a person has a new subject at the same provider.
            Some(issuer) if provider_id::subject(&user.provider_id, issuer).is_some() => {
                user.provider_id == id || by_record == Some(Evidence::ExternalId) && !has_other_address
            }
            Some(_) => has_address || by_record.is_some(),
            None => false,
        }
    };
    all(state).filter(|(_, person)| person.moves_to.is_some()).find(is_awaited).map(|(user, _)| user.id)
}

/// Gives a user an identity at a provider. A second user who already has it is merged with them, unless that needs an
/// admin's decision.
pub(super) fn assign(txn: &mut Transaction, id: UserId, identity: &str) -> Result<(), Refused> {
    let user = find(txn, id)?;
    match txn.user_by_provider_id(identity).map(|other| User::clone(other)) {
        Some(other) if other.id == id => edit_person(txn, id, |person| person.moves_to = None),
        Some(other) if merge::obstacle(txn, &user, &other).is_some() => {}
        // The user who has been in use for longer remains, with their ID and their name.
        Some(other) if user.provider_id.is_empty() && txn.nodes_of_user(id).next().is_none() => {
            merge::combine(txn, &user, &other, &other)?;
        }
        Some(other) => merge::combine(txn, &other, &user, &other)?,
        None => {
            let was_local = user.provider_id.is_empty();
            txn.delete::<RefreshTokens>(&id);
            txn.put::<Users>(id, User { provider: provider::PROVIDER.into(), provider_id: identity.into(), ..user });
            edit_person(txn, id, |person| {
                (person.keeps_name, person.moves_to) = (person.keeps_name || was_local, None)
            });
        }
    }
    Ok(())
}

/// The reason to believe that a record and a login are the same person, from weakest to strongest.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    Address,
    ExternalId,
}

/// Returns false if linking a provisioned user to a matching login needs an admin's decision.
fn may_link(state: &State, user: &User, record: &DirectoryUser, identity: &str) -> bool {
    // A record that reached a local user through an address that it no longer has may be someone else's.
    let is_doubtful = record.content.was_readdressed && person(state, user.id).roles.is_some();
    if is_doubtful && record.content.profile.is_active {
        return false;
    }
    let is_certain = evidence(state, record, identity, &[]).is_some();
    // A mistyped address must not give one person's nodes or account another's rights.
    let Some(login) = state.user_by_provider_id(identity) else { return is_certain || !record.content.was_readdressed };
    // A deactivation must get through, whatever the merge loses.
    (is_certain || !is_in_use(state, user) && person(state, user.id).roles.is_none())
        && (!record.content.profile.is_active || merge::is_lossless(state, user, login))
}

/// Returns true if someone can act as a user without a login.
pub(super) fn is_in_use(state: &State, user: &User) -> bool {
    accounts::get(state, user.id).is_some()
        || invites::valid(state, state.clock()).any(|invite| invite.user == user.id)
        || !assets::owned(state, user).is_empty()
}

/// Returns true if a user's deleted record had their subject, and this one has another.
pub(super) fn is_successor(state: &State, record: &DirectoryUser, user: &User) -> bool {
    let former = person(state, user.id).former_record.filter(|former| has_subject(state, former, user));
    former.is_some_and(|former| !record.external_id.is_empty() && former.external_id != record.external_id)
}

/// Returns true if a record's `externalId` is a user's subject.
pub(super) fn has_subject(state: &State, record: &DirectoryUser, user: &User) -> bool {
    evidence(state, record, &user.provider_id, &[]).is_some()
}

fn evidence(state: &State, record: &DirectoryUser, id: &str, vouched: &[String]) -> Option<Evidence> {
    let email = &record.content.profile.email;
    let mut shared =
        vouched.iter().filter(|it| it.eq_ignore_ascii_case(email) || it.eq_ignore_ascii_case(&record.name));
    let has_address = shared.any(|address| directory::may_name(state, &record.domain, address));
    // A login is compared with every record, so rule most of them out without allocating.
    if !has_address && (record.external_id.is_empty() || !id.contains('%') && !id.ends_with(&record.external_id)) {
        return None;
    }
    let Directory { issuer, link_by, is_confined, .. } = &**state.tables.directories.get(&record.domain)?;
    let subject = provider_id::subject(id, issuer)?;
    // A small number can be one person's subject and another's employee number.
    let is_coincidence = *link_by == LinkBy::Email && subject.parse::<u32>().is_ok() || record.content.has_stale_id;
    // A confined directory may be the provider's own after all, whose logins often have no verified address.
    let is_unclaimed = || {
        vouched.iter().all(|address| address.is_empty() || directory::may_name(state, &record.domain, address))
            && directory::all(state).all(|(_, other)| other.is_confined)
    };
    if provider_id::provider_id(issuer, &record.external_id) == id
        && !is_coincidence
        && (!is_confined || is_unclaimed())
    {
        return Some(Evidence::ExternalId);
    }
    (has_address && *link_by == LinkBy::Email).then_some(Evidence::Address)
}

/// Finds the provisioned user who is waiting for this login.
fn provisioned_user<'s>(state: &'s State, id: &str, vouched: &[String]) -> Option<(&'s User, &'s DirectoryUser)> {
    if state.user_by_provider_id(id).is_some_and(|user| directory::user(state, user.id).is_some()) {
        return None;
    }
    let domains = directory::all(state).filter(|(_, it)| provider_id::is_from(id, &it.issuer));
    let waiting = domains.flat_map(|(domain, _)| waiting(state, domain));
    // Of two records with the same address, the one whose user has it counts.
    let rate = |user: &User, record| {
        Some((evidence(state, record, id, vouched)?, vouched.iter().any(|it| user.has_label(it))))
    };
    waiting.filter(|(user, record)| rate(user, record).is_some()).max_by_key(|(user, record)| rate(user, record))
}

/// Finds a user who was linked to this identity's record by address alone.
fn mistaken_user(state: &State, id: &str) -> Option<UserId> {
    if state.user_by_provider_id(id).is_some_and(|user| directory::user(state, user.id).is_some()) {
        return None;
    }
    let (user, _) = state.tables.directory_users.iter().find(|(_, it)| evidence(state, it, id, &[]).is_some())?;
    (!state.user(user)?.provider_id.is_empty() && person(state, user).moves_to.is_none()).then_some(user)
}

/// Frees the login with a record's subject from another record, which it got only because of an address.
pub(super) fn free_login(txn: &mut Transaction, record: &DirectoryUser) -> Result<(), Refused> {
    let identity = provider_id::provider_id(&txn.tables.directories[&record.domain].issuer, &record.external_id);
    let login = txn.user_by_provider_id(&identity).filter(|login| has_subject(txn, record, login)).cloned();
    let is_mistaken = |login: &User| {
        directory::user(txn, login.id)
            .is_some_and(|it| it.id != record.id && it.domain == record.domain && !has_subject(txn, it, login))
    };
    login.filter(|login| is_mistaken(login)).map_or(Ok(()), |login| directory::detach(txn, login.id))
}

/// Returns a directory's users who have no login.
pub fn unlinked<'s>(state: &'s State, domain: &str) -> impl Iterator<Item = (&'s User, &'s DirectoryUser)> {
    let users = directory::users(state, domain).filter_map(|(id, record)| Some((&**state.user(id)?, record)));
    users.filter(|(user, _)| user.provider_id.is_empty())
}

/// Like [`unlinked`], but includes the users who have outlasted their record.
fn waiting<'s>(state: &'s State, domain: &str) -> impl Iterator<Item = (&'s User, &'s DirectoryUser)> {
    let former = super::former_records(state);
    unlinked(state, domain).chain(former.filter(move |(user, it)| user.provider_id.is_empty() && it.domain == domain))
}

/// Returns the users of a directory's provider who are in no directory. A deactivation cannot reach them.
pub fn unprovisioned<'s>(state: &'s State, directory: &Directory) -> impl Iterator<Item = &'s User> {
    state.users().map(AsRef::as_ref).filter(|user: &&User| is_unprovisioned(state, directory, user))
}

fn is_unprovisioned(state: &State, directory: &Directory, user: &User) -> bool {
    !user.provider_id.is_empty()
        && directory::user(state, user.id).is_none()
        && (provider_id::subject(&user.provider_id, &directory.issuer).is_some()
            || moving::is_moving(state, user.id, &directory.issuer))
}

/// The logins that a directory's records can still be linked to.
pub(super) struct Logins(BTreeMap<String, UserId>);

impl Logins {
    pub fn of(state: &State, domain: &str) -> Self {
        let users = state.tables.directories.get(domain).into_iter().flat_map(|it| unprovisioned(state, it));
        Self(users.flat_map(|user| addresses_of(user).map(|address| (address, user.id))).collect())
    }

    /// Like [`Self::of`], but only for one record, which needs no scan of all users.
    pub fn for_record(state: &State, record: &DirectoryUser) -> Self {
        let newest = |address: &String| {
            let directory = state.tables.directories.get(&record.domain)?;
            let users = state.users_with_label(address).filter(|user| is_unprovisioned(state, directory, user));
            Some((address.to_ascii_lowercase(), users.map(|user| user.id).max()?))
        };
        let labels = [&record.content.profile.email, &record.name];
        Self(labels.into_iter().filter(|text| text.contains('@')).filter_map(newest).collect())
    }

    pub fn find<'s>(&self, state: &'s State, record: &DirectoryUser) -> Option<&'s User> {
        let issuer = &state.tables.directories.get(&record.domain)?.issuer;
        let by_id = state.user_by_provider_id(&provider_id::provider_id(issuer, &record.external_id));
        let by_address = |address: &String| state.user(*self.0.get(&address.to_ascii_lowercase())?);
        let candidates = [by_id, by_address(&record.content.profile.email), by_address(&record.name)];
        candidates.into_iter().flatten().map(AsRef::as_ref).find(|user| {
            let vouched: Vec<_> = addresses_of(user).collect();
            // A user who is waiting for a move is known only by their address.
            let is_same = moving::is_moving(state, user.id, issuer)
                && directory::may_name(state, &record.domain, &user.email)
                || evidence(state, record, &user.provider_id, &vouched).is_some();
            is_same && directory::user(state, user.id).is_none() && !is_successor(state, record, user)
        })
    }

    /// Links a provisioned user to the login that matches `record`, and returns the user who then has the record.
    pub fn link(&self, txn: &mut Transaction, id: UserId, record: &DirectoryUser) -> Result<UserId, Refused> {
        let Some(login) = self.find(txn, record).cloned() else { return Ok(id) };
        if may_link(txn, &find(txn, id)?, record, &login.provider_id) {
            assign(txn, id, &login.provider_id)?;
        }
        Ok(if txn.user(id).is_some() { id } else { login.id })
    }
}

/// Updates a user's identity when an `externalId` that matched their subject changes. This waits for a login with the new
/// subject, because the directory may only have started to send another attribute.
pub(super) fn follow_subject(txn: &mut Transaction, user: &User, new: &DirectoryUser) -> Result<(), Refused> {
    let has_changed = |old: &DirectoryUser| old.external_id != new.external_id && has_subject(txn, old, user);
    let issuer = txn.tables.directories[&new.domain].issuer.clone();
    if !new.external_id.is_empty() && directory::user(txn, user.id).is_some_and(has_changed) {
        edit_person(txn, user.id, |person| person.moves_to = Some(issuer.clone()));
    }
    let identity = provider_id::provider_id(&issuer, &new.external_id);
    if moving::is_moving(txn, user.id, &issuer)
        && txn.user_by_provider_id(&identity).is_some_and(|it| {
            has_subject(txn, new, it) && (it.email.is_empty() || it.has_label(&new.content.profile.email))
        })
    {
        assign(txn, user.id, &identity)?;
    }
    Ok(())
}

/// A login stores a name that looks like an address only if the provider vouches for it.
fn addresses_of(user: &User) -> impl Iterator<Item = String> {
    [&user.email, &user.name].into_iter().filter(|text| text.contains('@')).map(|text| text.to_ascii_lowercase())
}

/// Returns a directory's users who have no login, but whose record matches one.
fn linkable(state: &State, logins: &Logins, domain: &str, by_address: bool) -> Vec<(UserId, DirectoryUser)> {
    let found = waiting(state, domain).filter(|(_, record)| {
        logins.find(state, record).is_some_and(|login| by_address || has_subject(state, record, login))
    });
    found.map(|(user, record)| (user.id, record.clone())).collect()
}

/// Links a directory's users, and leaves the rest to the next ticks if there are many.
pub(super) fn link_all(txn: &mut Transaction, domain: &str) -> Result<(), Refused> {
    link_some(txn, domain, true)
}

fn link_some(txn: &mut Transaction, domain: &str, by_address: bool) -> Result<(), Refused> {
    let logins = Logins::of(txn, domain);
    for (id, record) in linkable(txn, &logins, domain, by_address) {
        if txn.merged.len() >= MAX_MERGES {
            schedule_links(txn);
            break;
        }
        logins.link(txn, id, &record)?;
    }
    Ok(())
}

pub(crate) fn schedule_links(txn: &mut Transaction) {
    if !txn.tables.directories.is_empty() || txn.has_hosted() {
        txn.put::<PendingLinks>((), ());
    }
}

pub(super) fn link_pending(txn: &mut Transaction) {
    if txn.tables.pending_links.is_empty() {
        return;
    }
    txn.delete::<PendingLinks>(&());
    for domain in txn.tables.directories.clone().keys() {
        // An address from long ago may be someone else's by now. A refusal leaves the users unlinked, and must not stop
        // ticks.
        _ = link_some(txn, domain, false);
    }
    if txn.has_hosted() {
        // An idle tailnet gets the new format, and schedules its own links, only with a command.
        tailnets::apply::for_each(txn, &mut |_| Ok(Done::Nothing));
    }
    let names: Vec<_> = txn.merged.iter().filter_map(|id| Some(txn.record_before::<Users>(id)?.name.clone())).collect();
    if !names.is_empty() {
        audit::event::record_timer(txn, "user.merge", names.join(", "));
    }
}
