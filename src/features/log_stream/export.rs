//! Encodes a period of the audit log for API v2. This is not in the API's crate, which is optimized for build time.

use crate::entry::{LogEntry, LogEvent};
use quorumscale_state::{State, Time};
use std::ops::Range;
use std::sync::Arc;

/// The number of entries that are converted at a time.
const CHUNK: usize = 256;

/// Returns the matching entries as the elements of a JSON array, oldest first and a few at a time.
pub fn chunks(
    view: Arc<State>,
    period: Range<Time>,
    matches: Box<dyn Fn(&LogEvent) -> bool + Send>,
) -> Box<dyn Iterator<Item = Vec<u8>> + Send> {
    let mut records = view.clone().audit_since(period.start).take_while(move |it| it.time < period.end).peekable();
    let mut is_first = true;
    Box::new(std::iter::from_fn(move || {
        records.peek()?;
        let mut chunk = Vec::new();
        for record in records.by_ref().take(CHUNK) {
            LogEvent::append(&view, &record, &mut chunk, |event, chunk| {
                if matches(&event) {
                    chunk.push(b',');
                    let entry = LogEntry::new(record.time, event);
                    serde_json::to_writer(chunk, &entry).expect("entries should serialize to JSON");
                }
            });
        }
        // No comma precedes the first entry.
        if is_first && !chunk.is_empty() {
            chunk.remove(0);
            is_first = false;
        }
        Some(chunk)
    }))
}
