//! Merges two users who are the same person.

use super::*;
use crate::apply::{console, users};
use crate::refusal::UserConflict;

/// Moves everything from one user to another, and deletes the first.
pub(super) fn merge(txn: &mut Transaction, from: UserId, into: UserId) -> Result<Edited, Refused> {
    let (source, mut target) = (find(txn, from)?, find(txn, into)?);
    check(txn, &source, &target)?;
    txn.merged = Some(from);
    for asset in offboarding::assets(txn, &source) {
        asset.id.transfer(txn, from, &target)?;
    }
    creators::reassign_nodes(txn, from, into);
    if accounts::get(txn, from).is_some() {
        invites::revoke_all(txn, into);
    }
    table::lifecycle::merge(txn, from, into);
    let moved = person(txn, from);
    users::delete(txn, from)?;
    let gains_provider = !source.provider_id.is_empty();
    if gains_provider {
        target = User { id: into, name: target.name, created: target.created, suspended: false, ..source.clone() };
    } else if target.email.is_empty() && target.provider_id.is_empty() {
        target.email = source.email;
    }
    txn.put::<Users>(into, target.clone());
    edit_person(txn, into, |person| {
        person.requests.extend(moved.requests.into_iter().filter(|request| request.end().is_some()));
        person.end = person.end.into_iter().chain(moved.end).min();
        person.keeps_name |= gains_provider;
    });
    console::end_invalid(txn);
    audited("user.merge", &target, format!("with {} (ID {from})", source.name))
}

fn check(state: &State, source: &User, target: &User) -> Result<(), Refused> {
    if source.id == target.id {
        return Err(UserConflict::SelfMerge(&source.name).into());
    }
    let both = |has: &dyn Fn(&User) -> bool| has(source) && has(target);
    let problem = if both(&|user| !user.provider_id.is_empty()) {
        "come from an identity provider: offboard one, and transfer their nodes to the other"
    } else if both(&|user| directory::user(state, user.id).is_some()) {
        "are provisioned through SCIM: remove one in the identity provider"
    } else if both(&|user| accounts::get(state, user.id).is_some()) {
        "have a built-in account: reset one of them first"
    } else {
        // A new user can be merged into an existing one without being approved first.
        if !person(state, source.id).needs_approval {
            users::check_enabled(state, source.id)?;
        }
        return users::check_enabled(state, target.id);
    };
    Err(UserConflict::Unmergeable { first: &source.name, second: &target.name, problem }.into())
}
