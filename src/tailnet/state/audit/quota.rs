//! Bounds the audit log so that one principal cannot evict another's entries.
//!
//! Each [`Actor`] has a quota. When an actor exceeds it, that actor's oldest entry is evicted. Each list also has a
//! much larger overall limit, which bounds memory use regardless of the number of actors. When a list is full, an entry
//! is evicted from the actor with the most entries.

use super::event::EventDetail;
use super::{AuditList, stored_record};
use crate::apply::{Cause, Transaction};
use crate::table::AuditTable;
use crate::{Actor, AuditRecord, ConsoleSession, ConsoleSessionKind, Done, State, audit, log_stream, table};

/// Stores an entry, evicting an older entry if a limit is exceeded.
pub(crate) fn append(txn: &mut Transaction, cause: Cause, done: &Done, record: AuditRecord, detail: EventDetail) {
    let actor = record.actor.clone().or_else(|| signed_in_member(done)).unwrap_or(Actor::Operator(record.by.clone()));
    let list = AuditList::of(&actor);
    let number = numbers(txn, list).next_back().map_or(1, |last| last + 1);
    txn.put::<AuditTable>((list as u64, number), AuditRecord { actor: Some(actor.clone()), ..record });
    // Members and nodes must not be able to store long text.
    let text = detail.text.filter(|_| list == AuditList::Administration);
    audit::changes::store(txn, cause, actor.clone(), EventDetail { text, ..detail });
    if let Some(evicted) = txn.indexes.audit.excess(list, actor) {
        if let Some(id) = txn.tables.audit.stored(&(list as u64, evicted)).and_then(|it| it.read(stored_record::id)) {
            txn.delete::<table::AuditDetails>(&id);
            log_stream::count_eviction(txn, id);
        }
        txn.delete::<AuditTable>(&(list as u64, evicted));
    }
}

/// Returns the member whose console session a command started, whichever command it was.
fn signed_in_member(done: &Done) -> Option<Actor> {
    match done {
        Done::ConsoleSession(ConsoleSession { kind: ConsoleSessionKind::Member(user), .. }) => {
            Some(Actor::Member(*user))
        }
        _ => None,
    }
}

fn numbers(state: &State, list: AuditList) -> impl DoubleEndedIterator<Item = u64> + '_ {
    state.tables.audit.range((list as u64, 0)..=(list as u64, u64::MAX)).map(|((_, number), _)| *number)
}
