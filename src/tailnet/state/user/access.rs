//! User groups and roles.

use crate::apply::Transaction;
use crate::people::{accounts, issuance, person};
use crate::table::Users;
use crate::{Credential, Issuer, Node, Owner, Refused, Role, State, Time, User, UserConflict, UserGroups, UserId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A user's groups, role and status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserAccess {
    /// The groups at the identity provider, as policies name them: `group:NAME@PROVIDER`.
    pub groups: UserGroups,
    pub role: Role,
    /// Whether the identity provider has rejected the user, or no longer confirms them. If so, they have no access.
    pub disabled: bool,
}

impl UserAccess {
    /// Returns true for an enabled member without groups.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// The token that the leader uses to revalidate a user with the identity provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefreshToken {
    pub issuer: String,
    /// The user's identifier at the provider.
    pub subject: String,
    /// The token, encrypted under the cluster's data key.
    pub sealed: String,
    /// When the user's claims were last refreshed.
    pub refreshed: Time,
    /// The `oidc.client_id` that the token was issued to. Releases before 0.3.0 did not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    /// Set while a user who was rejected by the provider still has access.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace: Option<GracePeriod>,
    /// Whether the last refresh lacked claims that the user's access depends on, and so did not confirm them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_inconclusive: bool,
}

/// The period in which a user can log in again after a rejection that may be unrelated to their account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GracePeriod {
    /// When the provider first rejected the user.
    pub started: Time,
    /// A rejection after this time disables the user.
    pub deadline: Time,
    /// When the provider last rejected the user.
    pub last_refused: Time,
    /// Whether the provider rejected many users at the same time.
    pub mass_refusal: bool,
}

impl State {
    /// Returns the deadline of a user who is asked to log in again: they are in a [`GracePeriod`], or their confirmation
    /// is about to lapse. A grace period's deadline may be in the past, because it takes a rejection to end it.
    pub fn login_deadline(&self, user: UserId) -> Option<Time> {
        let grace = self.refresh_token(user).and_then(|token| Some(token.grace?.deadline));
        let lapse = self.tables.confirmations.get(&user).and_then(|confirmation| confirmation.warning());
        let deadline = grace.into_iter().chain(lapse).min()?;
        (!self.user(user)?.is_disabled()).then_some(deadline)
    }

    /// Returns the [login deadline](Self::login_deadline) of the node's user. Tagged nodes have none.
    pub fn node_login_deadline(&self, node: &Node) -> Option<Time> {
        match node.owner {
            Owner::User(user) => self.login_deadline(user),
            Owner::Tags(_) => None,
        }
    }
}

impl State {
    /// Returns true if the user is an admin who can sign in.
    pub fn can_administer(&self, user: &User) -> bool {
        self.active_role(user.id) == Some(Role::Admin)
            && (!user.provider_id.is_empty() || accounts::get(self, user.id).is_some())
    }

    /// Returns true if at least one admin can still sign in after the pending demotions.
    fn keeps_an_admin(&self) -> bool {
        self.users().filter(|user| self.can_administer(user)).any(|admin| {
            let person = person(self, admin.id);
            !person.is_demotion_pending || person.roles.is_some_and(|roles| roles.assigned == Role::Admin)
        })
    }

    pub fn refresh_token(&self, user: UserId) -> Option<&Arc<RefreshToken>> {
        self.tables.refresh_tokens.get(&user)
    }

    /// Returns all refresh tokens, sorted by user ID.
    pub fn refresh_tokens(&self) -> impl Iterator<Item = (UserId, &Arc<RefreshToken>)> + '_ {
        self.tables.refresh_tokens.iter().map(|(user, token)| (*user, token))
    }
}

/// Refuses a command by which its caller has given up the admin role, unless another admin can sign in. An admin whose
/// demotion is pending doesn't count.
pub(crate) fn check_last_admin(txn: &Transaction) -> Result<(), Refused> {
    if txn.touched().users.is_empty() || !txn.has_current_rules() {
        return Ok(());
    }
    let Some(caller) = calling_person(txn) else { return Ok(()) };
    let was_admin = txn.record_before::<Users>(&caller).is_some_and(|old| old.access.role == Role::Admin);
    if let Some(user) = txn.user(caller)
        && was_admin
        && user.access.role != Role::Admin
        && !txn.keeps_an_admin()
    {
        return Err(UserConflict::LastAdmin(user.name.clone()).into());
    }
    check_pending_demotions(txn)
}

/// Refuses an admin's command if it would leave only admins with a pending demotion. Both settings edits and
/// user commands are checked, so whichever of two concurrent changes is applied second fails.
pub(crate) fn check_pending_demotions(txn: &Transaction) -> Result<(), Refused> {
    let Some(caller) = calling_person(txn) else { return Ok(()) };
    let before = txn.before();
    if before.user(caller).is_some_and(|user| before.can_administer(user))
        && !txn.keeps_an_admin()
        && before.keeps_an_admin()
        && let Some(last) = txn.users().find(|user| txn.can_administer(user))
    {
        return Err(UserConflict::LastAdminOmitted(last.name.clone()).into());
    }
    Ok(())
}

/// Returns the person behind the caller's API key or console session.
fn calling_person(txn: &Transaction) -> Option<UserId> {
    let issuer = match txn.caller.credential.as_ref()? {
        Credential::ApiKey(id, _) => Issuer::ApiKey(*id),
        Credential::Session(id, _) => Issuer::Session(id.clone()),
        Credential::Token(..) | Credential::Verified(_) => return None,
    };
    issuance::person_behind(txn.before(), &issuer)
}
