//! Web console sessions.

use crate::apply::Transaction;
use crate::table::{ConsoleSessions, Users};
use crate::{
    ApiKeyId, Command, Done, Limit, Outcome, Refused, Role, SecretHash, State, Time, User, UserId, previous_release,
};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A browser that is signed in to the console, or a sign-in link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsoleSession {
    /// A unique, public identifier of 12 hex digits.
    pub id: String,
    pub hash: SecretHash,
    pub kind: ConsoleSessionKind,
    /// The role that the session was created with. A user's own session has the user's current role instead.
    #[serde(serialize_with = "Role::serialize_wire_name")]
    pub role: Role,
    /// The name for the audit log.
    pub owner: String,
    pub created: Time,
    /// The session is deleted at this time.
    pub expires: Time,
    /// The credential that created the session. Absent for a user's own session. `migrate` ends any others without one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer: Option<Issuer>,
}

/// How a session is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ConsoleSessionKind {
    /// A single-use sign-in link.
    Link,
    /// The cookie of a browser that signed in with a link or an API key.
    Browser,
    /// The cookie of a user who signed in through the identity provider, with any role.
    Member(UserId),
}

/// The credential that issued a session or link. Revoking it also revokes the session or link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Issuer {
    /// The admin socket, which cannot be revoked.
    Socket,
    ApiKey(ApiKeyId),
    /// Another session, by its ID.
    Session(String),
}

impl ConsoleSession {
    /// Returns true for a link that has not been used yet.
    pub fn is_link(&self) -> bool {
        self.kind == ConsoleSessionKind::Link
    }

    /// Returns true for a link or browser session from before 0.3.0, which could derive from any credential.
    pub(crate) fn lacks_issuer(&self) -> bool {
        self.issuer.is_none() && !matches!(self.kind, ConsoleSessionKind::Member(_))
    }

    /// Returns the session's role without checking that the session is still valid.
    pub fn nominal_role(&self, state: &State) -> Role {
        match self.kind {
            ConsoleSessionKind::Member(user) => state.user(user).map(|user| user.access.role).unwrap_or_default(),
            ConsoleSessionKind::Link | ConsoleSessionKind::Browser => self.role,
        }
    }
}

impl State {
    /// Returns all console sessions and links, sorted by ID.
    pub fn console_sessions(&self) -> impl Iterator<Item = &Arc<ConsoleSession>> + '_ {
        self.tables.console_sessions.values()
    }

    pub fn console_session(&self, id: &str) -> Option<&Arc<ConsoleSession>> {
        self.tables.console_sessions.get(id)
    }
}

/// The maximum number of browser sessions per user. A new session evicts the oldest.
const MAX_PER_USER: usize = 20;
/// The maximum number of sessions and links issued by one API key or session.
const MAX_PER_ISSUER: usize = 100;
/// The maximum length of a session chain, in which each session is opened by a link from the previous session. The
/// chain is validated on every request.
const MAX_DEPTH: usize = 4;

/// Stores a session or link. If `link` is given, it is consumed and the session inherits its role and issuer.
pub(crate) fn start(txn: &mut Transaction, mut session: ConsoleSession, link: Option<&str>) -> Outcome {
    if txn.console_session(&session.id).is_some() {
        return Err(Refused::KeyPrefixTaken);
    }
    if let ConsoleSessionKind::Member(user) = session.kind {
        txn.user(user).ok_or(Refused::UserNotFound)?;
        keep_newest(txn, MAX_PER_USER - 1, |other| other.kind == session.kind);
    }
    if let Some(id) = link {
        let link = txn.console_session(id).filter(|link| link.is_link() && txn.now() < link.expires);
        let link = link.cloned().ok_or(Refused::SignInLinkInvalid)?;
        (session.role, session.owner, session.issuer) = (link.role, link.owner.clone(), link.issuer.clone());
        txn.delete::<ConsoleSessions>(&link.id);
    }
    session.created = txn.now();

    // The issuer may have been revoked since the request was authenticated.
    let authority = txn.session_authority(&session, txn.now()).ok_or(Refused::CredentialRevoked)?;
    if authority.depth > MAX_DEPTH {
        return Err(Limit::SessionDepth(MAX_DEPTH).into());
    }
    if matches!(session.issuer, Some(Issuer::ApiKey(_) | Issuer::Session(_))) {
        keep_newest(txn, MAX_PER_ISSUER - 1, |other| other.issuer == session.issuer);
    }
    session.expires = authority.expires.unwrap_or(session.expires);
    txn.put::<ConsoleSessions>(session.id.clone(), session.clone());
    Ok(Done::ConsoleSession(session))
}

pub(crate) fn end(txn: &mut Transaction, id: &str) -> Outcome {
    if txn.console_session(id).is_none() {
        return Err(Refused::ConsoleSessionNotFound);
    }
    txn.delete::<ConsoleSessions>(&id.to_owned());
    Ok(Done::Nothing)
}

/// Signs a user out of every browser.
pub(crate) fn end_all_of(txn: &mut Transaction, user: UserId) {
    keep_newest(txn, 0, |session| session.kind == ConsoleSessionKind::Member(user));
}

/// Deletes the sessions and links whose issuer was revoked by `command`. They are already invalid, but would otherwise
/// become valid again if a demoted user were promoted.
pub(crate) fn end_revoked(txn: &mut Transaction, command: &Command) {
    let lost_rights = |id: &UserId| {
        let role = |user: &User| (!user.is_disabled()).then_some(user.access.role);
        let before = txn.record_before::<Users>(id).and_then(|user| role(&user));
        before > Some(Role::Member) && txn.user(*id).and_then(|user| role(user)) < before
    };
    let is_revocation = match command {
        Command::ExpireApiKey { .. } | Command::DeleteApiKey { .. } => true,
        Command::SetUserAccess { user, .. }
        | Command::SetUserDisabled { user, .. }
        | Command::DeleteUser { id: user }
        | Command::DeleteUserWithNodes { id: user } => {
            if !lost_rights(user) {
                return;
            }
            true
        }
        Command::StartConsoleSession { .. } | Command::EndConsoleSession { .. } => false,
        _ => return,
    };
    if is_revocation {
        previous_release::end_sessions_without_issuer(txn);
    }
    end_invalid(txn);
}

/// Deletes the sessions and links that no longer work.
pub(crate) fn end_invalid(txn: &mut Transaction) {
    let invalid = txn.console_sessions().filter(|session| txn.session_authority(session, txn.now()).is_none());
    for id in invalid.map(|session| session.id.clone()).collect::<Vec<_>>() {
        txn.delete::<ConsoleSessions>(&id);
    }
}

/// Deletes all but the `count` newest of the matching sessions.
pub(crate) fn keep_newest(txn: &mut Transaction, count: usize, matches: impl Fn(&ConsoleSession) -> bool) {
    let found = txn.console_sessions().filter(|session| matches(session));
    let mut found: Vec<_> = found.map(|session| (session.created, session.id.clone())).collect();
    found.sort();
    for (_, id) in found.iter().rev().skip(count) {
        txn.delete::<ConsoleSessions>(id);
    }
}
