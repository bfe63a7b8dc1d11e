//! Decides whether a person is admitted. Every sign-in, credential and node asks here.

use super::{Person, directory, find};
use crate::apply::Transaction;
use crate::table::Users;
use crate::{Refused, Role, State, Time, User, UserId, user};

/// Why a user is not admitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exclusion {
    Deleted,
    /// An admin has disabled the user, or their end date has passed. No provider or directory can undo this.
    Admin,
    AwaitingApproval,
    Directory,
    /// The provider has rejected the user, or their confirmation has lapsed. The next successful login undoes this.
    Provider,
    /// Nothing confirms the user anymore. Their nodes keep running only while they are being moved to another provider.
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

/// The decisions about a person that apply to a new user of theirs.
#[derive(Clone, Copy, Default)]
pub(crate) struct Inherited {
    pub is_barred: bool,
    /// The person was deleted, or a directory has deactivated them. A directory or an admin can admit them again.
    pub needs_approval: bool,
    end: Option<Time>,
    is_guest: bool,
}

impl Inherited {
    /// Looks at the users who match, and at the latest one in the trash.
    pub(super) fn from(state: &State, matches: &dyn Fn(&User, Option<&directory::DirectoryUser>) -> bool) -> Self {
        let mut found = Self::default();
        let is_match = |id: UserId| state.user(id).is_some_and(|user| matches(user, directory::user(state, id)));
        for id in state.indexes.suspended_user.iter().copied().filter(|id| is_match(*id)) {
            found.is_barred |= of(state, id) == Err(Exclusion::Admin);
            found.needs_approval |= of(state, id) == Err(Exclusion::Directory);
        }
        found.is_guest = state.indexes.guest_user.iter().copied().any(is_match);
        let deleted = directory::deleted::all(state).filter(|(_, it, record)| matches(&it.user, record.as_ref()));
        if let Some((_, it, record)) = deleted.last() {
            found.end = it.person.as_ref().and_then(|person| person.end);
            found.is_guest |= it.person.as_ref().is_some_and(|person| person.is_guest);
            found.needs_approval |= record.is_some() || state.has_current_rules();
            found.is_barred |= it.user.suspended && suspension(it.person.as_ref(), record.as_ref()) == Exclusion::Admin
                || found.end.is_some_and(|end| end <= state.clock());
        }
        found
    }

    /// Copies the limits to the new user's record.
    pub(super) fn pass_to(self, person: &mut Person) {
        (person.end, person.is_guest) = (self.end, self.is_guest);
    }
}

/// Marks a user as disabled or enabled by a directory or a merge. Unlike an admin, these cannot overrule a provider.
pub(super) fn set_suspended(txn: &mut Transaction, id: UserId, suspended: bool) -> Result<(), Refused> {
    let before = find(txn, id)?;
    user::set_disabled(txn, id, suspended)?;
    txn.put::<Users>(id, User { suspended, ..before });
    Ok(())
}
