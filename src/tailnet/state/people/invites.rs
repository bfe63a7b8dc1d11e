//! Single-use invitations to create a built-in account.

use super::*;
use crate::apply::{console, users};
use crate::table::UserInvites;
use std::time::Duration;

const LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);
const EMAIL_INTERVAL: Duration = Duration::from_secs(60);
const MAX_INVITES: usize = 5000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invite {
    pub id: String,
    /// Encrypted rather than hashed, because Tailscale's API lists and resends links.
    pub secret: String,
    pub user: UserId,
    pub inviter: Option<UserId>,
    pub created: Time,
    pub expires: Time,
    pub emailed: Option<Time>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewInvite {
    pub id: String,
    pub secret: String,
    /// The name or email address of a user, who is created if necessary.
    pub name: String,
    pub email: String,
    pub role: Option<Role>,
    /// Deletes the user's current account.
    pub resets: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum InviteEdit {
    Create {
        inviter: Option<UserId>,
        invites: Vec<NewInvite>,
    },
    Revoke(String),
    /// Claims the right to send the link by email.
    Email(String),
}

impl Invite {
    fn is_valid(&self, state: &State, now: Time) -> bool {
        now < self.expires && self.inviter.is_none_or(|inviter| state.active_role(inviter) == Some(Role::Admin))
    }
}

/// Returns the invitations that can be accepted.
pub fn valid(state: &State, now: Time) -> impl Iterator<Item = &Invite> {
    state.tables.user_invites.values().map(AsRef::as_ref).filter(move |invite| invite.is_valid(state, now))
}

pub fn get<'s>(state: &'s State, id: &str, now: Time) -> Result<&'s Invite, Refused> {
    let invite = state.tables.user_invites.get(id).filter(|invite| invite.is_valid(state, now));
    invite.map(AsRef::as_ref).ok_or_else(|| Refused::Missing(GONE.into()))
}

pub const GONE: &str = "this invitation has expired, or was used or revoked: ask an admin for a new one";

impl InviteEdit {
    pub(super) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match self {
            Self::Create { inviter, invites } => {
                revoke_where(txn, |state, invite| !invite.is_valid(state, state.clock()));
                let names = invites.iter().map(|new| create(txn, *inviter, new)).collect::<Result<Vec<_>, _>>()?;
                if invites.iter().any(|new| get(txn, &new.id, txn.now()).is_err()) {
                    return conflict("invite each person once, and without giving up your own admin role");
                }
                let action = if invites.iter().any(|new| new.resets) { "account.reset" } else { "user.invite" };
                Ok(Edited::audited(Done::Nothing, action, names.join(", "), ""))
            }
            Self::Revoke(id) => {
                let user = consume(txn, id)?;
                audited("user.uninvite", &find(txn, user)?, "")
            }
            Self::Email(id) => {
                let invite = get(txn, id, txn.now())?.clone();
                if invite.emailed.is_some_and(|last| txn.now() < last + EMAIL_INTERVAL) {
                    return conflict("this invitation was emailed less than a minute ago: try again later");
                }
                txn.put::<UserInvites>(id.clone(), Invite { emailed: Some(txn.now()), ..invite });
                Ok(Edited::UNAUDITED)
            }
        }
    }
}

fn create(txn: &mut Transaction, inviter: Option<UserId>, new: &NewInvite) -> Result<String, Refused> {
    let named = |state: &State| {
        let user = state.user_by_name(&new.name).or_else(|| state.users().find(|user| user.has_label(&new.name)));
        user.map(|user| User::clone(user)).ok_or(Refused::UserNotFound)
    };
    if named(txn).is_err() && !new.resets {
        users::create(txn, &new.name, "", "", "")?;
    }
    let mut user = named(txn)?;
    let (id, name) = (user.id, user.name.clone());
    users::check_enabled(txn, id)?;
    if new.resets {
        accounts::delete(txn, id);
    } else if accounts::get(txn, id).is_some() {
        return conflict(format!(
            "{name} already has an account: to replace it, run \"quorumscale users reset {name}\""
        ));
    }
    user.access.role = new.role.unwrap_or(user.access.role);
    if !new.email.is_empty() && !new.email.eq_ignore_ascii_case(&user.email) {
        if let Some(other) = txn.users().find(|other| other.id != id && other.has_label(&new.email)) {
            return conflict(format!("{} belongs to {}: invite that user instead", new.email, other.name));
        }
        user.email = new.email.clone();
    }
    if !user.provider_id.is_empty() && user != named(txn)? {
        return conflict(format!("{name} gets their role and email address from an identity provider: omit both"));
    }
    txn.put::<Users>(id, user);
    console::end_invalid(txn);
    revoke_where(txn, |_, invite| invite.user == id);
    if txn.tables.user_invites.len() >= MAX_INVITES {
        return conflict(format!("there can be at most {MAX_INVITES} open invitations: revoke some first"));
    }
    let (created, expires, secret) = (txn.now(), txn.now() + LIFETIME, new.secret.clone());
    txn.put::<UserInvites>(
        new.id.clone(),
        Invite { id: new.id.clone(), secret, user: id, inviter, created, expires, emailed: None },
    );
    Ok(name)
}

pub(super) fn consume(txn: &mut Transaction, id: &str) -> Result<UserId, Refused> {
    let user = get(txn, id, txn.now())?.user;
    txn.delete::<UserInvites>(&id.to_owned());
    Ok(user)
}

/// Revokes the invitations to and from a user.
pub(super) fn revoke_all(txn: &mut Transaction, user: UserId) {
    revoke_where(txn, |_, invite| invite.user == user || invite.inviter == Some(user));
}

fn revoke_where(txn: &mut Transaction, matches: impl Fn(&State, &Invite) -> bool) {
    for (id, invite) in txn.tables.user_invites.clone().iter() {
        if matches(txn, invite) {
            txn.delete::<UserInvites>(id);
        }
    }
}

pub(super) fn rewind(txn: &mut Transaction, expiry: &dyn Fn(Time, Time) -> Time) {
    for (id, invite) in txn.tables.user_invites.clone().iter() {
        let (created, expires) = (invite.created.min(txn.now()), expiry(invite.created, invite.expires));
        let emailed = invite.emailed.map(|time| time.min(txn.now()));
        txn.put::<UserInvites>(id.clone(), Invite { created, expires, emailed, ..Invite::clone(invite) });
    }
}
