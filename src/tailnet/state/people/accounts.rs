//! Built-in accounts. Replicas check passwords and signatures, and the state machine consumes the one-time values.

use super::local_user::BeforeLink;
use super::{audited, edit_person, find, invites, merge, throttle};
use crate::apply::{Edited, Transaction};
use crate::credential::console;
use crate::table::Accounts;
use crate::{
    ConsoleSession, ConsoleSessionKind, Credential, Limit, Refused, SecretHash, State, Time, User, UserConflict,
    UserId, user,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How long one code of an authenticator app is valid.
pub const TOTP_PERIOD: Duration = Duration::from_secs(30);
pub const CHALLENGE_LIFETIME: Duration = Duration::from_secs(5 * 60);
const MAX_PASSKEYS: usize = 20;
const MAX_USED_CHALLENGES: usize = 50;

/// The ways in which a user can sign in.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// A random ID that changes when the account is reset.
    pub handle: String,
    /// The Argon2id hash, encrypted under the cluster's data key.
    pub password: Option<String>,
    pub totp: Option<Totp>,
    pub passkeys: Vec<Passkey>,
    used_challenges: Vec<Challenge>,
    /// When the user accepted the invitation. An import keeps the account from the later reset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    created: Option<Time>,
    /// When the methods last changed. An import keeps the newer of two copies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    changed: Option<Time>,
}

/// An authenticator app.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totp {
    /// Encrypted under the cluster's data key.
    pub secret: String,
    /// Only codes from later time steps are accepted.
    pub last_step: u64,
    pub recovery_codes: Vec<SecretHash>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passkey {
    /// The credential ID, in URL-safe base64.
    pub id: String,
    pub name: String,
    /// A COSE key, in URL-safe base64.
    pub public_key: String,
    pub counter: u32,
    pub created: Time,
}

/// A WebAuthn challenge. It is stored only after it has been used, so unauthenticated clients cannot fill the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Challenge {
    pub nonce: u64,
    pub expires: Time,
}

/// The credentials that a replica has verified.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Proof {
    Password { stored: SecretHash, factor: SecondFactor, buckets: Vec<throttle::Bucket> },
    Passkey { id: String, counter: u32, challenge: Challenge },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum SecondFactor {
    None,
    Totp {
        stored: SecretHash,
        step: u64,
    },
    RecoveryCode(SecretHash),
    /// The account has none yet, and the settings require one.
    Enroll(Totp),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum MethodChange {
    SetPassword(String),
    SetTotp(Totp),
    AddPasskey(Passkey, Challenge),
    RemovePassword,
    RemoveTotp,
    RemovePasskey(String),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum AccountEdit {
    /// Consumes an invitation, creates the account and signs its user in.
    Create {
        invite: String,
        methods: Vec<MethodChange>,
        session: ConsoleSession,
    },
    SignIn {
        user: UserId,
        proof: Proof,
        session: ConsoleSession,
    },
    /// Changes sign-in methods, and ends the user's other sessions.
    Change {
        user: UserId,
        changes: Vec<MethodChange>,
        session: String,
    },
    /// Merges a signed-in user into the account that they have proven to own.
    Link {
        from: UserId,
        into: UserId,
        proof: Proof,
    },
}

pub fn get(state: &State, user: UserId) -> Option<&Account> {
    state.tables.accounts.get(&user).map(AsRef::as_ref)
}

pub fn all(state: &State) -> impl Iterator<Item = (&User, &Account)> {
    state.tables.accounts.iter().filter_map(|(id, account)| Some((&**state.user(id)?, &**account)))
}

pub fn totp_step(time: Time) -> u64 {
    time.since(Time::default()).as_secs() / TOTP_PERIOD.as_secs()
}

impl AccountEdit {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match self {
            Self::Create { invite, methods, session } => {
                let user = invites::consume(txn, invite)?;
                let created = txn.has_current_rules().then(|| txn.now());
                let account = Account { handle: invite.clone(), created, ..Account::default() };
                let detail = change(txn, user, account, methods)?;
                console::start(txn, session.clone(), None)?;
                audited("account.create", &find(txn, user)?, detail)
            }
            Self::SignIn { user, proof, session } => {
                let method = consume(txn, *user, proof)?;
                console::start(txn, session.clone(), None)?;
                if proof.enrolls() {
                    end_other_sessions(txn, *user, &session.id);
                    let detail = format!("set up an authenticator app, and signed in with session {}", session.id);
                    return audited("account.update", &find(txn, *user)?, detail);
                }
                audited("account.signin", &find(txn, *user)?, format!("session {} with {method}", session.id))
            }
            Self::Change { user, changes, session } => {
                let account = get(txn, *user).cloned().ok_or(Refused::CredentialRevoked)?;
                let detail = change(txn, *user, account, changes)?;
                end_other_sessions(txn, *user, session);
                audited("account.update", &find(txn, *user)?, detail)
            }
            Self::Link { from, into, proof } => {
                consume(txn, *into, proof)?;
                let User { email, access, provider_id, .. } = find(txn, *into)?;
                let merged = merge::merge(txn, *from, *into)?;
                if txn.has_current_rules() && provider_id.is_empty() {
                    edit_person(txn, *into, |person| {
                        person.before_link = Some(BeforeLink { email, role: access.role })
                    });
                }
                Ok(merged)
            }
        }
    }
}

fn end_other_sessions(txn: &mut Transaction, user: UserId, session: &str) {
    console::keep_newest(txn, 0, |other| other.kind == ConsoleSessionKind::Member(user) && other.id != session);
    console::end_invalid(txn);
}

/// Signs out the users who have a password but no authenticator app, except in the session that now requires one.
pub(crate) fn end_sessions_without_second_factor(txn: &mut Transaction) {
    let users = all(txn).filter(|(_, account)| account.password.is_some() && account.totp.is_none());
    let kinds: Vec<_> = users.map(|(user, _)| ConsoleSessionKind::Member(user.id)).collect();
    let own = if let Some(Credential::Session(id, _)) = &txn.caller.credential { id.clone() } else { String::new() };
    console::keep_newest(txn, 0, |session| kinds.contains(&session.kind) && session.id != own);
    console::end_invalid(txn);
}

impl Proof {
    /// Returns true if using the proof also sets up an authenticator app.
    pub fn enrolls(&self) -> bool {
        matches!(self, Self::Password { factor: SecondFactor::Enroll(_), .. })
    }
}

impl Account {
    /// Returns the newer of two copies of a user's account, without the one-time values that either has used.
    pub(super) fn merged(&self, exported: &Self) -> Self {
        // A reset wins over later changes in the other copy, where an intruder may still have access.
        let is_outdated = if self.handle == exported.handle {
            self.changed < exported.changed
        } else {
            self.created < exported.created
        };
        let (mut kept, other) = if is_outdated { (exported.clone(), self) } else { (self.clone(), exported) };
        if let (Some(own), Some(other)) = (&mut kept.totp, &other.totp)
            && own.secret == other.secret
        {
            own.last_step = own.last_step.max(other.last_step);
            own.recovery_codes.retain(|code| other.recovery_codes.contains(code));
        }
        kept
    }

    /// Returns true if this copy of an account has used a recovery code that still works in the other.
    pub(super) fn has_used_code_of(&self, other: &Self) -> bool {
        self.totp.as_ref().zip(other.totp.as_ref()).is_some_and(|(own, other)| {
            own.secret == other.secret && other.recovery_codes.iter().any(|code| !own.recovery_codes.contains(code))
        })
    }

    fn mark_changed(&mut self, txn: &Transaction) {
        self.changed = self.changed.max(txn.has_current_rules().then(|| txn.now()));
    }

    fn consume_challenge(&mut self, challenge: Challenge, now: Time) -> Result<(), Refused> {
        self.used_challenges.retain(|used| now < used.expires);
        // A challenge from further in the future was issued while the clock was wrong.
        let is_current =
            |challenge: &Challenge| now < challenge.expires && challenge.expires <= now + CHALLENGE_LIFETIME * 2;
        if !is_current(&challenge) || self.used_challenges.contains(&challenge) {
            return Err(UserConflict::ChallengeUsed.into());
        }
        if self.used_challenges.iter().filter(|used| is_current(used)).count() >= MAX_USED_CHALLENGES {
            return Err(Limit::PasskeyUses.into());
        }
        self.used_challenges.push(challenge);
        Ok(())
    }

    fn consume_factor(&mut self, factor: &SecondFactor) -> Result<&'static str, Refused> {
        match (factor, &mut self.totp) {
            (SecondFactor::None, None) => return Ok("a password"),
            (SecondFactor::Enroll(totp), none @ None) => *none = Some(totp.clone()),
            (SecondFactor::Totp { stored, step }, Some(totp))
                if *stored == SecretHash::of(&totp.secret) && *step > totp.last_step =>
            {
                totp.last_step = *step
            }
            (SecondFactor::RecoveryCode(code), Some(totp)) if totp.recovery_codes.contains(code) => {
                totp.recovery_codes.retain(|other| other != code);
                return Ok("a password and a recovery code");
            }
            _ => return Err(UserConflict::CodeUsed.into()),
        }
        Ok("a password and an authenticator app")
    }
}

/// Checks that a proof still matches the account, and uses up its one-time values. Returns the method.
fn consume(txn: &mut Transaction, user: UserId, proof: &Proof) -> Result<&'static str, Refused> {
    user::check_enabled(txn, user)?;
    let mut account = get(txn, user).cloned().ok_or(Refused::CredentialRevoked)?;
    let method = match proof {
        Proof::Password { stored, factor, buckets } => {
            if account.password.as_deref().map(SecretHash::of) != Some(*stored) {
                return Err(Refused::CredentialRevoked);
            }
            // A browser learns that it needs a code from a first attempt.
            throttle::refund(txn, buckets, if *factor == SecondFactor::None { 1 } else { 2 });
            account.consume_factor(factor)?
        }
        Proof::Passkey { id, counter, challenge } => {
            account.consume_challenge(*challenge, txn.now())?;
            let passkey = account.passkeys.iter_mut().find(|key| key.id == *id).ok_or(Refused::CredentialRevoked)?;
            // Synchronized passkeys always report zero.
            if passkey.counter > 0 && *counter <= passkey.counter {
                return Err(UserConflict::ClonedPasskey.into());
            }
            passkey.counter = *counter;
            "a passkey"
        }
    };
    if proof.enrolls() {
        account.mark_changed(txn);
    }
    txn.put::<Accounts>(user, account);
    Ok(method)
}

/// Stores an account with the changes, and describes them.
fn change(
    txn: &mut Transaction,
    user: UserId,
    mut account: Account,
    changes: &[MethodChange],
) -> Result<String, Refused> {
    for change in changes {
        match change {
            MethodChange::SetPassword(hash) => account.password = Some(hash.clone()),
            MethodChange::SetTotp(totp) => account.totp = Some(totp.clone()),
            MethodChange::RemovePassword => (account.password, account.totp) = (None, None),
            MethodChange::RemoveTotp => account.totp = None,
            MethodChange::RemovePasskey(id) => account.passkeys.retain(|key| key.id != *id),
            MethodChange::AddPasskey(passkey, challenge) => {
                if all(txn).any(|(_, other)| other.passkeys.iter().any(|key| key.id == passkey.id)) {
                    return Err(UserConflict::DuplicatePasskey.into());
                }
                account.consume_challenge(*challenge, txn.now())?;
                account.passkeys.push(passkey.clone());
            }
        }
    }
    account.mark_changed(txn);
    match (&account.password, account.passkeys.len()) {
        (None, 0) => return Err(UserConflict::NoSignInMethod.into()),
        (None, _) if account.totp.is_some() => return Err(UserConflict::NoPassword.into()),
        (_, ..=MAX_PASSKEYS) => txn.put::<Accounts>(user, account),
        _ => return Err(Limit::Passkeys(MAX_PASSKEYS).into()),
    }
    Ok(changes.iter().map(MethodChange::describe).collect::<Vec<_>>().join(", "))
}

impl MethodChange {
    fn describe(&self) -> &'static str {
        match self {
            Self::SetPassword(_) => "set a password",
            Self::SetTotp(_) => "set up an authenticator app",
            Self::AddPasskey(..) => "added a passkey",
            Self::RemovePassword => "removed the password",
            Self::RemoveTotp => "removed the authenticator app",
            Self::RemovePasskey(_) => "removed a passkey",
        }
    }
}

pub(super) fn delete(txn: &mut Transaction, user: UserId) {
    txn.delete::<Accounts>(&user);
    console::end_all_of(txn, user);
    console::end_invalid(txn);
}

pub(super) fn rewind(txn: &mut Transaction) {
    for (user, account) in txn.tables.accounts.clone().iter() {
        let mut account = Account::clone(account);
        account.totp.iter_mut().for_each(|totp| totp.last_step = totp.last_step.min(totp_step(txn.now()) + 1));
        account.created = account.created.min(Some(txn.now()));
        account.changed = account.changed.min(Some(txn.now()));
        txn.put::<Accounts>(user, account);
    }
}
