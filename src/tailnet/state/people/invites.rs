//! Single-use invitations to create a built-in account.

use super::{Rewind, accounts, audited, find, guests, has_lost_admin_role, local_user, renaming, suspension};
use crate::apply::{Edited, Transaction};
use crate::credential::console;
use crate::table::{UserInvites, Users};
use crate::{Done, Limit, Missing, Refused, Role, State, Time, User, UserConflict, UserId, user};
use serde::{Deserialize, Serialize};
use std::time::Duration;

const LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);
const EMAIL_INTERVAL: Duration = Duration::from_secs(60);
const MAX_INVITES: usize = 5000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invite {
    pub id: String,
    /// Encrypted rather than hashed, so that the link can be emailed again.
    pub secret: String,
    pub user: UserId,
    /// The invitation is revoked when this user is disabled or stops being an admin.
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
    /// Limits the user to applications.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_guest: bool,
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
        now < self.expires && self.inviter.is_none_or(|inviter| state.active_role(inviter).is_some())
    }
}

/// Returns the invitations that can be accepted.
pub fn valid(state: &State, now: Time) -> impl Iterator<Item = &Invite> {
    state.tables.user_invites.values().map(AsRef::as_ref).filter(move |invite| invite.is_valid(state, now))
}

pub fn get<'s>(state: &'s State, id: &str, now: Time) -> Result<&'s Invite, Refused> {
    let invite = state.tables.user_invites.get(id).filter(|invite| invite.is_valid(state, now));
    invite.map(AsRef::as_ref).ok_or(Missing::Invitation.into())
}

impl InviteEdit {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match self {
            Self::Create { inviter, invites } => {
                revoke_where(txn, |state, invite| !invite.is_valid(state, state.clock()));
                let names = invites.iter().map(|new| create(txn, *inviter, new)).collect::<Result<Vec<_>, _>>()?;
                if invites.iter().any(|new| get(txn, &new.id, txn.now()).is_err()) {
                    return Err(UserConflict::InvitedTwice.into());
                }
                if inviter.is_some_and(|inviter| has_lost_admin_role(txn, inviter)) {
                    return Err(UserConflict::OwnAdminRole.into());
                }
                let action = if invites.iter().any(|new| new.resets) { "account.reset" } else { "user.invite" };
                Ok(Edited::audited(Done::Nothing, action, names.join(", "), ""))
            }
            Self::Revoke(id) => {
                let user = consume(txn, id)?;
                audited("user.uninvite", &find(txn, user)?, "")
            }
            Self::Email(id) => claim_email(txn, id).map(|()| Edited::UNAUDITED),
        }
    }
}

pub(crate) fn claim_email(txn: &mut Transaction, id: &str) -> Result<(), Refused> {
    let invite = get(txn, id, txn.now())?.clone();
    if invite.emailed.is_some_and(|last| txn.now() < last + EMAIL_INTERVAL) {
        return Err(Limit::InvitationEmails.into());
    }
    txn.put::<UserInvites>(id.into(), Invite { emailed: Some(txn.now()), ..invite });
    Ok(())
}

/// Stores an invitation, and returns the name of its user.
fn create(txn: &mut Transaction, inviter: Option<UserId>, new: &NewInvite) -> Result<String, Refused> {
    let User { id: user, name, .. } = find_or_create_user(txn, new)?;
    user::check_enabled(txn, user)?;
    if new.resets {
        accounts::delete(txn, user);
        if txn.has_current_rules() {
            suspension::after_reset(txn, &find(txn, user)?)?;
            local_user::undo_link(txn, user)?;
        }
    } else if accounts::get(txn, user).is_some() {
        return Err(UserConflict::HasAccount(name.clone()).into());
    }
    update_user(txn, user, new)?;
    if new.is_guest {
        guests::set(txn, user, true)?;
    }
    revoke_where(txn, |_, invite| invite.user == user);
    if txn.tables.user_invites.len() >= MAX_INVITES {
        return Err(Limit::Invitations(MAX_INVITES).into());
    }
    let NewInvite { id, secret, .. } = new.clone();
    let (created, expires) = (txn.now(), txn.now() + LIFETIME);
    txn.put::<UserInvites>(id.clone(), Invite { id, secret, user, inviter, created, expires, emailed: None });
    Ok(name)
}

fn find_or_create_user(txn: &mut Transaction, new: &NewInvite) -> Result<User, Refused> {
    let labeled = || {
        let candidates = txn.users().filter(|user| user.has_label(&new.name));
        candidates.min_by_key(|user| accounts::get(txn, user.id).is_none())
    };
    let Some(user) = txn.user_by_name(&new.name).or_else(labeled).map(|user| User::clone(user)) else {
        if new.resets {
            return Err(Refused::UserNotFound);
        }
        user::create(txn, &new.name, "", "", "")?;
        return txn.user_by_name(&new.name).map(|user| User::clone(user)).ok_or(Refused::UserNotFound);
    };
    // People often choose their own name at a provider, so this may be someone else than the admin has in mind.
    let is_addressed = [&new.name, &new.email].iter().any(|text| text.eq_ignore_ascii_case(&user.email));
    if !user.provider_id.is_empty() && !is_addressed && !new.resets {
        return Err(UserConflict::ProviderUser { user: user.name.clone(), email: user.email.clone() }.into());
    }
    if !is_addressed && !new.resets && !new.email.is_empty() && !user.email.is_empty() {
        return Err(UserConflict::OtherAddress { user: user.name.clone(), email: user.email.clone() }.into());
    }
    Ok(user)
}

/// Sets the role and email address that an invitation specifies.
fn update_user(txn: &mut Transaction, id: UserId, new: &NewInvite) -> Result<(), Refused> {
    let before = find(txn, id)?;
    let mut user = before.clone();
    user.access.role = new.role.unwrap_or(user.access.role);
    guests::check_role(txn, &user, user.access.role)?;
    if !new.email.is_empty() && !new.email.eq_ignore_ascii_case(&user.email) {
        if let Some(other) = txn.users().find(|other| other.id != id && other.has_label(&new.email)) {
            return Err(UserConflict::AddressTaken { email: new.email.clone(), user: other.name.clone() }.into());
        }
        user.email = new.email.clone();
    }
    if !user.provider_id.is_empty() && user != before {
        return Err(UserConflict::ManagedByProvider(user.name.clone()).into());
    }
    if !user.has_label(&before.email) && renaming::depends_on(txn, &before, &before.email) {
        return Err(
            UserConflict::AddressInPolicy { email: before.email.clone(), name: renaming::token(&user.name) }.into()
        );
    }
    txn.put::<Users>(id, user);
    console::end_invalid(txn);
    Ok(())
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

/// Revokes the links that went to a user's former address, which may now be someone else's.
pub(super) fn revoke_emailed(txn: &mut Transaction, user: UserId) {
    revoke_where(txn, |_, invite| invite.user == user && invite.emailed.is_some());
}

pub(super) fn revoke_from(txn: &mut Transaction, inviter: UserId) {
    revoke_where(txn, |_, invite| invite.inviter == Some(inviter));
}

pub(super) fn revoke_where(txn: &mut Transaction, matches: impl Fn(&State, &Invite) -> bool) {
    for (id, invite) in txn.tables.user_invites.clone().iter() {
        if matches(txn, invite) {
            txn.delete::<UserInvites>(id);
        }
    }
}

pub(super) fn rewind(txn: &mut Transaction, expiry: Rewind) {
    for (id, invite) in txn.tables.user_invites.clone().iter() {
        let (created, expires) = (invite.created.min(txn.now()), expiry(invite.created, invite.expires));
        let emailed = invite.emailed.map(|time| time.min(txn.now()));
        txn.put::<UserInvites>(id.clone(), Invite { created, expires, emailed, ..Invite::clone(invite) });
    }
}
