//! Collects the notes that `cluster status` shows for this replica.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// At most one note for each topic.
#[derive(Default)]
pub struct Notes(Mutex<BTreeMap<&'static str, String>>);

impl Notes {
    /// Sets the note for a topic, or removes it with `None`. Returns true if that is a change.
    pub fn set(&self, topic: &'static str, note: Option<String>) -> bool {
        let mut notes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let before = match &note {
            Some(note) => notes.insert(topic, note.clone()),
            None => notes.remove(topic),
        };
        before != note
    }

    pub fn get(&self, topic: &str) -> Option<String> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(topic).cloned()
    }

    pub fn all(&self) -> Vec<String> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }
}
