//! Guests, who sign in to open applications, but cannot have nodes or a role.

use super::{audited, edit_person, find};
use crate::apply::{Edited, Transaction};
use crate::table::{Nodes, PreAuthKeys, Users};
use crate::{Command, Owner, Refused, Role, State, User, UserConflict, UserId};

pub fn is_guest(state: &State, user: UserId) -> bool {
    state.tables.people.get(&user).is_some_and(|person| person.is_guest)
}

/// Returns true if a user has nothing that a guest cannot have.
pub(super) fn can_be_guest(state: &State, id: UserId) -> bool {
    state.user(id).is_some_and(|user| user.access.role == Role::Member) && state.nodes_of_user(id).next().is_none()
}

pub(super) fn set(txn: &mut Transaction, id: UserId, is_guest: bool) -> Result<Edited, Refused> {
    let user = find(txn, id)?;
    if is_guest && !can_be_guest(txn, id) {
        return Err(UserConflict::NotOnlyGuest(user.name).into());
    }
    edit_person(txn, id, |person| person.is_guest = is_guest);
    audited("user.guest", &user, if is_guest { "now a guest" } else { "now a member" })
}

/// Refuses a role that an admin assigns to a guest.
pub(crate) fn check_role(state: &State, user: &User, role: Role) -> Result<(), Refused> {
    if role > Role::Member && is_guest(state, user.id) {
        return Err(UserConflict::Guest(user.name.clone()).into());
    }
    Ok(())
}

/// Discards a guest's role from any other source, such as `oidc.roles`. Refusing it would block their sign-in, and the
/// revocations that come with the provider's report.
pub(super) fn limit_role(txn: &mut Transaction, id: UserId) {
    if is_guest(txn, id)
        && let Ok(mut user) = find(txn, id)
        && user.access.role > Role::Member
    {
        user.access.role = Role::Member;
        txn.put::<Users>(id, user);
    }
}

/// Refuses a command that gives a guest a node or an auth key. Checking the result covers every command.
pub(crate) fn check(txn: &Transaction, command: Option<&Command>) -> Result<(), Refused> {
    let nodes = txn.written_keys::<Nodes>().filter_map(|id| txn.node(id)).map(|node| &node.owner);
    let keys = txn.written_keys::<PreAuthKeys>().filter(|id| txn.record_before::<PreAuthKeys>(id).is_none());
    let owners = nodes.chain(keys.filter_map(|id| txn.pre_auth_key(id)).map(|key| &key.owner));
    let users = owners.filter_map(|owner| if let Owner::User(user) = owner { Some(*user) } else { None });
    // A login can also add a tagged node.
    let approver = if let Some(Command::ApproveLogin { user, .. }) = command { Some(*user) } else { None };
    match users.chain(approver).find(|user| is_guest(txn, *user)) {
        Some(guest) => Err(UserConflict::Guest(find(txn, guest)?.name).into()),
        None => Ok(()),
    }
}
