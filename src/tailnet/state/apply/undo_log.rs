//! Reconstructs the state before a command, on demand.
//!
//! While a clone of the state exists, every write copies its path in each tree. Avoiding a clone per command lets the
//! commands in a batch share those copies.

use crate::table::Table;
use crate::{State, tailnets};
use std::cell::OnceCell;
use std::sync::Arc;

/// Reverts one write.
type Undo = Box<dyn Fn(&mut State)>;

/// The writes made by one command.
#[derive(Default)]
pub(super) struct UndoLog {
    /// Oldest first. Writes are no longer recorded once `before` is initialized.
    writes: Vec<Undo>,
    has_hosted: bool,
    before: OnceCell<State>,
}

impl UndoLog {
    /// Records a write before it is made.
    pub fn add<T: Table>(&mut self, key: &T::Key, old: &Option<Arc<T::Record>>, new: &Option<Arc<T::Record>>) {
        if self.before.get().is_none() {
            let (key, old, new) = (key.clone(), old.clone(), new.clone());
            self.writes.push(Box::new(move |state| T::replace(state, key.clone(), new.as_deref(), old.clone())));
        }
    }

    /// Records the hosted tailnets before they are replaced.
    pub fn add_hosted(&mut self, old: tailnets::Directory) {
        // The first record is undone last, so later ones would have no effect.
        if self.before.get().is_none() && !std::mem::replace(&mut self.has_hosted, true) {
            self.writes.push(Box::new(move |state| *state.hosted = old.clone()));
        }
    }

    /// Returns the state before the first write. `now` is the state after the last one.
    pub fn before(&self, now: &State) -> &State {
        self.before.get_or_init(|| {
            let mut state = now.clone();
            self.writes.iter().rev().for_each(|undo| undo(&mut state));
            state
        })
    }
}
