//! Decides whether a person is admitted. Every sign-in, credential and node asks here.

use super::*;

/// Why a user is not admitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exclusion {
    Deleted,
    /// An admin has disabled the user, or their end date has passed. No provider or directory can undo this.
    Admin,
    AwaitingApproval,
    Directory,
    /// The next successful login undoes this.
    Provider,
    /// Nothing confirms the user anymore. Their nodes keep running, so that a mistake in the settings is not an outage.
    ProviderRemoved,
}

/// Returns a user's role, or the strongest reason why they have none.
pub fn of(state: &State, id: UserId) -> Result<Role, Exclusion> {
    let user = state.user(id).ok_or(Exclusion::Deleted)?;
    if user.suspended {
        Err(suspension(state.tables.people.get(&id).map(AsRef::as_ref), directory::user(state, id)))
    } else if user.access.disabled {
        Err(Exclusion::Provider)
    } else if state.provider_removal(user).is_some() {
        Err(Exclusion::ProviderRemoved)
    } else {
        Ok(user.access.role)
    }
}

fn suspension(person: Option<&Person>, record: Option<&directory::DirectoryUser>) -> Exclusion {
    if person.is_some_and(|person| person.needs_approval) {
        Exclusion::AwaitingApproval
    } else if record.is_some_and(|record| record.content.was_disabled_here) {
        Exclusion::Directory
    } else {
        Exclusion::Admin
    }
}

/// Returns true if an admin has disabled a user who matches, even if that user is now in the trash. A new login or
/// directory record of that person must start out disabled.
pub(super) fn is_barred(state: &State, matches: &dyn Fn(&User, Option<&directory::DirectoryUser>) -> bool) -> bool {
    let is_current =
        |user: &User| of(state, user.id) == Err(Exclusion::Admin) && matches(user, directory::user(state, user.id));
    state.users().any(|user| user.suspended && is_current(user))
        || directory::deleted::all(state).any(|(_, it, record)| {
            it.user.suspended
                && suspension(it.person.as_ref(), record.as_ref()) == Exclusion::Admin
                && matches(&it.user, record.as_ref())
        })
}

/// Marks a user as disabled or enabled by a directory or a merge. Unlike an admin, these cannot overrule a provider.
pub(super) fn set_suspended(txn: &mut Transaction, id: UserId, suspended: bool) -> Result<(), Refused> {
    let before = find(txn, id)?;
    crate::apply::users::set_disabled(txn, id, suspended)?;
    if txn.has_join_rules() {
        txn.put::<Users>(id, User { suspended, ..before });
    }
    Ok(())
}
