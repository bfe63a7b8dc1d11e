//! Tokens with which a script or a mobile app opens one application as one user.
//!
//! A token only identifies its user, so the policy still decides each request. It is deleted when its user is disabled,
//! reset or deleted, when another person who created it loses the right to, and when its application's domain changes.

use super::{App, AppError, spec};
use crate::apply::{Edited, Transaction};
use crate::audit::event::Subject;
use crate::people::assets::AssetId;
use crate::people::{admission, suspension};
use crate::table::AppTokens;
use crate::{AuditTarget, Done, Missing, Refused, SecretHash, State, Time, UserId, key_parts, user};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// The start of every token, which is followed by its ID, a dash and its secret.
pub const TOKEN_START: &str = "hskey-app-";

const MAX_PER_USER: usize = 50;
const MAX_TOKENS: usize = 20_000;
/// The longest lifetime that anyone but an admin can choose: a year, and a day for leap years and clocks that are ahead.
const MAX_OWN_LIFETIME: Duration = Duration::from_secs(366 * 24 * 60 * 60);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppToken {
    /// The public part of the token: 12 hex digits.
    pub id: String,
    pub hash: SecretHash,
    pub app: u64,
    pub user: UserId,
    pub description: String,
    pub created: Time,
    pub expires: Time,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewToken {
    pub id: String,
    pub hash: SecretHash,
    pub app: u64,
    pub user: UserId,
    pub description: String,
    pub expires: Time,
}

/// Returns all tokens, including expired ones, sorted by ID.
pub fn all(state: &State) -> impl Iterator<Item = &Arc<AppToken>> {
    state.tables.app_tokens.values()
}

pub fn get<'s>(state: &'s State, id: &str) -> Option<&'s Arc<AppToken>> {
    state.tables.app_tokens.get(id)
}

/// Returns the token that a visitor has sent, if it is [`valid`] and has the right secret.
pub fn verify<'s>(state: &'s State, text: &str, app: &App, now: Time) -> Option<&'s Arc<AppToken>> {
    let (id, secret) = key_parts(text.strip_prefix(TOKEN_START)?)?;
    valid(state, id, app, now).filter(|token| token.hash == SecretHash::of(secret))
}

/// Returns the token with this ID if it still identifies its user to this application.
pub fn valid<'s>(state: &'s State, id: &str, app: &App, now: Time) -> Option<&'s Arc<AppToken>> {
    get(state, id).filter(|token| {
        token.app == app.id
            && now < token.expires
            && admission::of(state, token.user).is_ok()
            && !has_ended(state, token)
    })
}

fn has_ended(state: &State, token: &AppToken) -> bool {
    state.user(token.user).is_none_or(|user| user.is_disabled())
        || suspension::is_suspended(state, &AssetId::AppToken(token.id.clone()))
}

pub(super) fn create(txn: &mut Transaction, new: &NewToken) -> Result<Edited, Refused> {
    let NewToken { id, hash, app, user, description, expires } = new.clone();
    spec::check_text("description", &description)?;
    super::get(txn, app).ok_or_else(|| Missing::App(app.to_string()))?;
    let name = txn.user(user).ok_or(Refused::UserNotFound)?.name.clone();
    user::check_enabled(txn, user)?;
    let created = txn.now();
    if expires <= created {
        return Err(AppError::PastExpiration(expires).into());
    }
    if txn.caller.credential.as_ref().is_some_and(|it| !it.is_admin()) && created + MAX_OWN_LIFETIME < expires {
        return Err(AppError::LateExpiration(expires).into());
    }
    if get(txn, &id).is_some() {
        return Err(Refused::KeyPrefixTaken);
    }
    let is_full = txn.tables.app_tokens.len() >= MAX_TOKENS;
    revoke_where(txn, |_, token| token.expires <= created && (is_full || token.user == user));
    if all(txn).filter(|token| token.user == user).count() >= MAX_PER_USER {
        return Err(AppError::TooManyOwnTokens { user: name, limit: MAX_PER_USER }.into());
    }
    if txn.tables.app_tokens.len() >= MAX_TOKENS {
        return Err(AppError::TooManyTokens(MAX_TOKENS).into());
    }
    let token = AppToken { id, hash, app, user, description, created, expires };
    txn.put::<AppTokens>(token.id.clone(), token.clone());
    Ok(audited(txn, Done::AppToken(token.clone()), "apptoken.create", &token))
}

pub(super) fn revoke(txn: &mut Transaction, id: &str) -> Result<Edited, Refused> {
    let token = get(txn, id).cloned().ok_or_else(|| Missing::AppToken(id.into()))?;
    txn.delete::<AppTokens>(&token.id);
    Ok(audited(txn, Done::Nothing, "apptoken.revoke", &token))
}

fn audited(state: &State, done: Done, action: &str, token: &AppToken) -> Edited {
    let user = state.user(token.user).map_or("", |user| user.name.as_str());
    let subject = Subject::new(user, AuditTarget::User(token.user), Some(user));
    Edited::audited(done, action, subject, format!("{} for {}", token.id, app_label(state, token)))
}

/// Returns the name of a token's application.
pub fn app_label<'s>(state: &'s State, token: &AppToken) -> &'s str {
    super::get(state, token.app).map_or("", |app| app.name.label())
}

pub(super) fn revoke_where(txn: &mut Transaction, matches: impl Fn(&State, &AppToken) -> bool) {
    for (id, token) in txn.tables.app_tokens.clone().iter() {
        if matches(txn, token) {
            txn.delete::<AppTokens>(id);
        }
    }
}

/// Deletes the tokens that a change to a user has ended, so that they stay revoked if the user returns.
pub(super) fn reconcile(txn: &mut Transaction) {
    let has_lost_rights = |id: &UserId| {
        let (before, after) = suspension::rights(txn, *id);
        after < before
    };
    if txn.touched().users.iter().any(has_lost_rights) {
        revoke_where(txn, has_ended);
    }
}

/// Adjusts the tokens after cluster time was moved back.
pub(crate) fn rewind(txn: &mut Transaction, expiry: &dyn Fn(Time, Time) -> Time) {
    for (id, token) in txn.tables.app_tokens.clone().iter() {
        let (created, expires) = (token.created.min(txn.now()), expiry(token.created, token.expires));
        txn.put::<AppTokens>(id.clone(), AppToken { created, expires, ..AppToken::clone(token) });
    }
}
