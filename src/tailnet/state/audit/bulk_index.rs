//! Indexes a stored audit log. A start reads every entry, so each actor is decoded and indexed only once.

use super::stored_detail::StoredDetail;
use super::{Actor, SKIPPED, stored_record};
use crate::index::Indexes;
use std::collections::HashMap;

/// The entries and details that were read, by the JSON of their actor.
#[derive(Default)]
pub(crate) struct BulkIndex {
    lists: Vec<(u64, HashMap<String, Entries>)>,
    details: HashMap<String, Entries>,
    skipped: Vec<u64>,
}

struct Entries {
    actor: Option<Actor>,
    numbers: Vec<u64>,
    bytes: usize,
}

impl BulkIndex {
    pub fn add_entry(&mut self, (list, number): (u64, u64), json: &str) -> serde_json::Result<()> {
        if stored_record::action(json) == Some(SKIPPED) {
            self.skipped.extend(stored_record::id(json));
        }
        let position = self.lists.iter().rposition(|(known, _)| *known == list).unwrap_or_else(|| {
            self.lists.push((list, HashMap::default()));
            self.lists.len() - 1
        });
        add(&mut self.lists[position].1, stored_record::actor(json).unwrap_or("null"), number, json.len())
    }

    pub fn add_detail(&mut self, id: u64, json: &str) -> serde_json::Result<()> {
        StoredDetail::charged_actor(json).map_or(Ok(()), |actor| add(&mut self.details, actor, id, json.len()))
    }

    pub fn finish(self, ix: &mut Indexes) {
        ix.skipped_entry.extend(self.skipped);
        for (list, actors) in self.lists {
            let Some(index) = ix.audit.of(list) else { continue };
            for Entries { actor, numbers, .. } in actors.into_values() {
                index.edit(&actor, |all| all.extend_sorted(numbers));
            }
        }
        for Entries { actor, numbers, bytes } in self.details.into_values() {
            if let Some(actor) = actor {
                ix.audit_details.charge(actor, bytes).extend_sorted(numbers);
            }
        }
    }
}

fn add(all: &mut HashMap<String, Entries>, actor: &str, number: u64, bytes: usize) -> serde_json::Result<()> {
    if let Some(entries) = all.get_mut(actor) {
        entries.numbers.push(number);
        entries.bytes += bytes;
    } else {
        all.insert(actor.into(), Entries { actor: serde_json::from_str(actor)?, numbers: vec![number], bytes });
    }
    Ok(())
}
