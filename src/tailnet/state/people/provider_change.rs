//! Completes the demotions that began with the removal of an identity provider.
//!
//! The removal takes its users' roles, but their credentials keep working, because an admin needs them for the move.
//! If the next provider grants a lower role, the user's record shows no change, so the former role is kept until then.

use super::admission::{self, Exclusion};
use super::{edit_person, find, issuance, person};
use crate::apply::Transaction;
use crate::credential::console;
use crate::table::Users;
use crate::{Command, Refused, UserId};

pub(super) fn reconcile(txn: &mut Transaction, command: Option<&Command>) -> Result<(), Refused> {
    let decided = match command {
        Some(Command::SetUserAccess { user, .. }) => Some(*user),
        _ => None,
    };
    for id in txn.touched_users().into_iter().chain(decided) {
        let Some(role) = txn.user(id).map(|user| user.access.role) else { continue };
        if admission::of(txn, id) == Err(Exclusion::ProviderRemoved) {
            let before = txn.record_before::<Users>(&id).map(|user| user.access.role);
            if Some(role) < before {
                edit_person(txn, id, |person| person.role_before_removal = person.role_before_removal.max(before));
            }
        } else if decided == Some(id) || !txn.merged.is_empty() {
            settle(txn, id)?;
        }
    }
    Ok(())
}

fn settle(txn: &mut Transaction, id: UserId) -> Result<(), Refused> {
    let Some(former) = person(txn, id).role_before_removal else { return Ok(()) };
    edit_person(txn, id, |person| person.role_before_removal = None);
    let mut user = find(txn, id)?;
    if user.access.role < former {
        user.access.role = former;
        issuance::demote(txn, &user)?;
        console::end_invalid(txn);
    }
    Ok(())
}
