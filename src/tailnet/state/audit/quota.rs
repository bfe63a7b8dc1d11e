//! Bounds the audit log so that one principal cannot evict another's entries.
//!
//! Each [`Actor`] has a quota. When an actor exceeds it, that actor's oldest entry is evicted. Each list also has a
//! much larger overall limit, which bounds memory use regardless of the number of actors. When a list is full, an entry
//! is evicted from the actor with the most entries.

use super::AuditList;
use crate::apply::{Cause, Transaction};
use crate::table::AuditTable;
use crate::{
    Actor, AuditRecord, AuditResource, AuditValues, Command, ConsoleSession, ConsoleSessionKind, Done, Owner, State,
    audit, log_stream, table,
};

/// Stores an entry, evicting an older entry if a limit is exceeded.
pub(crate) fn append(
    txn: &mut Transaction,
    cause: Cause,
    done: &Done,
    record: AuditRecord,
    resource: Option<AuditResource>,
    values: Option<AuditValues>,
    whole_text: Option<(String, String)>,
) {
    let explicit = cause.origin.and_then(|origin| origin.actor.clone());
    let actor = explicit.or_else(|| actor_of(txn, cause.command, done)).unwrap_or(Actor::Operator(record.by.clone()));
    let list = AuditList::of(&actor);
    let number = numbers(txn, list).next_back().map_or(1, |last| last + 1);
    txn.put::<AuditTable>((list as u64, number), AuditRecord { actor: Some(actor.clone()), ..record });
    // Members and nodes must not be able to store long text.
    let text = whole_text.filter(|_| list == AuditList::Administration);
    audit::changes::store(txn, cause, actor.clone(), resource, values, text);
    if let Some(evicted) = txn.indexes.audit.excess(list, actor) {
        if let Some(id) = txn.tables.audit.get(&(list as u64, evicted)).map(|record| record.id) {
            txn.delete::<table::AuditDetails>(&id);
        }
        log_stream::count_eviction(txn, &(list as u64, evicted));
        txn.delete::<AuditTable>(&(list as u64, evicted));
    }
}

/// Returns the owner on whose behalf a login or client acts. Keys and machines are not actors, because there is no
/// limit on how many can be created.
fn actor_of(txn: &Transaction, command: Option<&Command>, done: &Done) -> Option<Actor> {
    let of_owner = |owner: &Owner| match owner {
        Owner::User(user) => Actor::Member(*user),
        Owner::Tags(tags) => Actor::Tagged(tags.first().map(ToString::to_string).unwrap_or_default()),
    };
    match (command, done) {
        (Some(Command::PutProviderUser(_)), Done::User(user)) => Some(Actor::Member(user.id)),
        (Some(Command::ApproveLogin { user, .. }), _) => Some(Actor::Member(*user)),
        // Role and status changes come from the identity provider, so the user must not be able to evict them.
        (Some(Command::SetUserAccess { user, access, .. }), _) => {
            let before = &txn.before().user(*user)?.access;
            ((before.role, before.disabled) == (access.role, access.disabled)).then_some(Actor::Member(*user))
        }
        (_, Done::ConsoleSession(ConsoleSession { kind: ConsoleSessionKind::Member(user), .. })) => {
            Some(Actor::Member(*user))
        }
        (Some(Command::RegisterWithKey { .. }), Done::Node(id)) => Some(of_owner(&txn.node(*id)?.owner)),
        (Some(Command::Logout { node_key, .. }), _) => Some(of_owner(&txn.before().node_by_key(node_key)?.owner)),
        (Some(Command::DecideSshCheck { auth_id, .. }), _) => {
            Some(of_owner(&txn.node(txn.ssh_check(auth_id)?.source)?.owner))
        }
        _ => None,
    }
}

fn numbers(state: &State, list: AuditList) -> impl DoubleEndedIterator<Item = u64> + '_ {
    state.tables.audit.range((list as u64, 0)..=(list as u64, u64::MAX)).map(|((_, number), _)| *number)
}
