//! User profiles from an identity provider.

use super::confirmation;
use crate::apply::{self, Transaction};
use crate::credential::console;
use crate::table::{RefreshTokens, Users};
use crate::{
    AuthKeyId, Command, Done, Outcome, ProviderReport, RefreshToken, Refused, State, User, UserAccess, UserConflict,
    UserId, people, policy_names, table, user,
};
use serde::{Deserialize, Serialize};

/// The provider's claims about a user who logged in, already validated by the caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderUser {
    /// The issuer and subject. This is the only field that identifies the user.
    pub provider_id: String,
    /// The preferred user name, or `None` if the provider sent no valid one.
    pub name: Option<String>,
    pub display_name: String,
    /// The trusted email address. If `None`, the stored address is kept.
    pub email: Option<String>,
    pub profile_pic_url: String,
    /// Whether the user keeps their name even if a local user has the same one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shares_name: bool,
}

/// The value of `User::provider` for these users.
pub(crate) const PROVIDER: &str = "oidc";

/// Creates or updates the user with this provider identity.
///
/// Users are never matched by name or email address, because those can be chosen freely or reassigned. A name that
/// already refers to another user is not assigned.
pub(crate) fn put(txn: &mut Transaction, new: &ProviderUser) -> Outcome {
    if new.provider_id.is_empty() {
        let reason = "the provider gave no identity".into();
        return Err(Refused::InvalidUserName { name: String::new(), reason });
    }
    let done = people::identity::log_in(txn, new, &txn.caller.providers.clone())?;
    if let Done::User(user) = &done {
        confirmation::log_in(txn, user.id, new.email.as_ref());
    }
    Ok(done)
}

/// Stores a login's profile. `inherited` applies to a new user.
pub(crate) fn store(txn: &mut Transaction, new: &ProviderUser, inherited: people::admission::Inherited) -> User {
    let existing = txn.user_by_provider_id(&new.provider_id).cloned();
    let id = match &existing {
        Some(user) => user.id,
        None => UserId(txn.update_counters(|c| {
            c.users += 1;
            c.users
        })),
    };
    let name = choose_name(txn, id, new, existing.as_deref());
    let email = choose_email(txn, new, existing.as_deref());
    let mut user = User {
        id,
        name,
        display_name: new.display_name.clone(),
        email,
        profile_pic_url: new.profile_pic_url.clone(),
        provider: PROVIDER.into(),
        provider_id: new.provider_id.clone(),
        access: existing.as_ref().map(|user| user.access.clone()).unwrap_or_default(),
        suspended: existing.as_ref().is_some_and(|user| user.suspended),
        created: existing.as_ref().map_or(txn.now(), |user| user.created),
    };
    if existing.is_none() {
        people::admit(txn, &mut user, inherited);
    }
    if existing.is_none_or(|existing| *existing != user) {
        txn.put::<Users>(id, user.clone());
    }
    user
}

pub(crate) fn set_access(
    txn: &mut Transaction,
    id: UserId,
    access: &UserAccess,
    token: Option<&RefreshToken>,
    used_token: Option<&str>,
) -> Outcome {
    let user = User { access: access.clone(), ..User::clone(txn.user(id).ok_or(Refused::UserNotFound)?) };
    if user.provider_id.is_empty() {
        people::guests::check_role(txn, &user, access.role)?;
    }
    if used_token.is_some_and(|used| txn.refresh_token(id).is_none_or(|stored| stored.sealed != used)) {
        return Err(Refused::Stale);
    }
    let stored = txn.refresh_token(id).cloned();
    let is_confirmed = token
        .zip(stored.as_ref())
        .is_some_and(|(new, old)| used_token.is_some() && new.refreshed > old.refreshed && !new.is_inconclusive);
    // A user whose confirmation has lapsed keeps their token, so that they return when their provider does.
    let is_rejected = access.disabled && (txn.lapse(id).is_none() || token.is_none() && stored.is_some());
    if is_rejected {
        txn.delete::<RefreshTokens>(&id);
        console::end_all_of(txn, id);
    } else if let Some(token) = token {
        txn.put::<RefreshTokens>(id, token.clone());
    } else if used_token.is_none() && txn.refresh_token(id).is_some_and(|stored| stored.grace.is_some()) {
        // Some providers issue a refresh token only at the first login, so discard the rejected token here.
        txn.delete::<RefreshTokens>(&id);
    }
    user::put_access(txn, user);
    if is_rejected {
        confirmation::reject(txn, id);
    } else if is_confirmed {
        confirmation::refresh(txn, id);
    }
    Ok(Done::Nothing)
}

/// Returns the provider's email address for the user, or else the stored one. An address that another provider user
/// already has is never assigned, even during concurrent logins, because a policy could not distinguish the two.
fn choose_email(txn: &Transaction, new: &ProviderUser, existing: Option<&User>) -> String {
    let stored = existing.map_or("", |user| &user.email);
    let Some(email) = &new.email else { return stored.into() };
    let has_same_address = |user: &User| user.provider_id != new.provider_id && user.holds_provider_address(email);
    let is_new = !email.eq_ignore_ascii_case(stored);
    if is_new && txn.users().any(|user| has_same_address(user)) {
        return String::new();
    }
    email.clone()
}

/// Returns the provider's name for the user if it is available, or else their current name, or else the first free
/// fallback.
fn choose_name(txn: &Transaction, id: UserId, new: &ProviderUser, existing: Option<&User>) -> String {
    let is_free = |name: &String| user::validate(name).is_ok() && !refers_to_other_user(txn, id, name, false);
    let is_allowed =
        |name: &String| user::validate(name).is_ok() && !refers_to_other_user(txn, id, name, new.shares_name);
    let is_kept = |user: &&User| !people::addresses::is_numbered(&user.name);
    if let Some(user) = existing.filter(is_kept).filter(|_| people::person(txn, id).keeps_name) {
        return user.name.clone();
    }
    // People who choose their own names must not rename themselves into the rules for someone who has yet to arrive.
    let is_assigned = txn.caller.providers.iter().any(|provider| {
        provider.trusts_usernames == Some(true) && people::provider_id::is_from(&new.provider_id, &provider.issuer)
    });
    let takes_rules =
        |name: &str| existing.is_some() && !is_assigned && !name.contains('@') && policy_names::awaits_user(txn, name);
    if let Some(name) = new.name.clone().filter(|name| is_allowed(name) && !takes_rules(name)) {
        return name;
    }
    // An existing user keeps their current name.
    if let Some(existing) = existing {
        return existing.name.clone();
    }
    let numbered = (0u64..).map(|suffix| match suffix {
        0 => format!("user-{id}"),
        suffix => format!("user-{id}-{suffix}"),
    });
    let mut candidates = new.email.clone().into_iter().chain(numbered);
    candidates.find(is_free).expect("an unbounded sequence should contain a free name")
}

/// Returns true if this name would resolve to another user in a policy or an admin command. With `shares_name`, a local
/// user's name is not a conflict, because it still resolves to the local user.
fn refers_to_other_user(txn: &Transaction, id: UserId, name: &str, shares_name: bool) -> bool {
    let named = |user: &User| {
        let shares = shares_name && user.provider_id.is_empty();
        (user.name == name && !shares) || user.email == name || user.provider_id == name
    };
    txn.users().any(|user| user.id != id && named(user))
}

pub(crate) fn report(txn: &mut Transaction, report: &ProviderReport) -> Outcome {
    let Some(registry) = txn.providers_after(report) else { return Ok(Done::Nothing) };
    // The users of a provider that was replaced keep their nodes until an admin has had time to move them.
    let end = if txn.adds_provider(report) { txn.now() + confirmation::HANDOVER } else { txn.now() };
    let used = txn.used_providers();
    txn.put::<table::ProviderTable>((), registry);
    console::end_invalid(txn);
    confirmation::schedule(txn, |state, user, record| {
        let was_used = state.provider_of(user).is_some_and(|(provider, _)| used.contains(provider));
        if was_used && confirmation::is_stranded(state, user) {
            record.handover = Some(end);
        }
        record.handover.is_some()
    });
    // No rules follow a report, but they must follow the loss of a user's access.
    if confirmation::next_due(txn).is_some_and(|due| due <= txn.now()) {
        apply::run_with_effects(txn, None, txn.now(), &Command::Tick)?;
    }
    Ok(Done::Nothing)
}

/// Rejects a user's auth key if their identity provider was removed after the key was created.
pub(crate) fn check_key(state: &State, user: UserId, key: AuthKeyId) -> Result<(), Refused> {
    match state.user(user).filter(|user| state.provider_removal(user) >= Some(key)) {
        Some(user) => Err(UserConflict::ProviderRemoved(user.name.clone()).into()),
        None => Ok(()),
    }
}
