//! Applies changes to the log stream.

use super::super::table::{LogObjectTime, LogStreamTable};
use super::super::*;
use super::audit::{AuditEvent, event};
use super::transaction::Transaction;

pub(super) fn edit(txn: &mut Transaction, edit: &LogStreamEdit) -> Outcome {
    match edit {
        LogStreamEdit::Set(config) => set(txn, config),
        LogStreamEdit::Delete if txn.log_stream().is_none() => {
            return Err(Refused::Missing("no log stream is configured".into()));
        }
        LogStreamEdit::Delete => txn.delete::<LogStreamTable>(&()),
        LogStreamEdit::ReserveObjectTime(time) if *time <= txn.last_log_object_time() => return Err(Refused::Stale),
        LogStreamEdit::ReserveObjectTime(time) => txn.put::<LogObjectTime>((), *time),
        LogStreamEdit::Delivered(delivery) => advance(txn, delivery),
        LogStreamEdit::Failed { version, error } => record_failure(txn, *version, error),
    }
    Ok(Done::Nothing)
}

fn set(txn: &mut Transaction, config: &LogStreamConfig) {
    let version = txn.index();
    let (created, progress) = match txn.log_stream() {
        Some(old) => (old.created, LogStreamProgress { failure: None, is_verified: false, ..old.progress.clone() }),
        // The stream starts with the entry for its own creation.
        None => (txn.now(), LogStreamProgress { position: version - 1, ..LogStreamProgress::default() }),
    };
    txn.put::<LogStreamTable>((), LogStream { version, created, config: config.clone(), progress });
}

fn advance(txn: &mut Transaction, delivery: &LogDelivery) {
    let is_current =
        |stream: &&LogStream| (stream.version, stream.progress.position) == (delivery.version, delivery.after);
    let Some(mut stream) = txn.log_stream().filter(is_current).cloned() else { return };
    // Entries that were evicted while their batch was in flight did reach the destination.
    let retained = txn.pending_log_entries().take_while(|record| record.id <= delivery.through).count() as u64;
    let progress = &mut stream.progress;
    progress.evicted = progress.evicted.saturating_sub(delivery.entries.saturating_sub(retained));
    progress.evicted_reported = progress.evicted_reported.max(delivery.evicted);
    progress.position = delivery.through;
    progress.entries_sent += delivery.entries;
    progress.bytes_sent += delivery.bytes;
    progress.max_body_size = progress.max_body_size.max(delivery.bytes);
    progress.requests += 1;
    progress.last_request = Some(txn.now());
    progress.failure = None;
    progress.is_verified = true;
    txn.put::<LogStreamTable>((), stream);
}

fn record_failure(txn: &mut Transaction, version: u64, error: &str) {
    let Some(mut stream) = txn.log_stream().filter(|stream| stream.version == version).cloned() else { return };
    let progress = &mut stream.progress;
    let attempts = progress.failure.as_ref().map_or(1, |failure| failure.attempts.saturating_add(1));
    progress.failure = Some(LogStreamFailure { attempts, error: error.to_owned() });
    progress.requests += 1;
    progress.failed_requests += 1;
    progress.last_request = Some(txn.now());
    txn.put::<LogStreamTable>((), stream);
}

/// Counts the audit log entry at `key`, which is about to be evicted, if the stream has not delivered it.
pub(super) fn count_eviction(txn: &mut Transaction, key: &(u64, u64)) {
    let (Some(stream), Some(record)) = (txn.log_stream(), txn.tables.audit.get(key)) else { return };
    if record.id > stream.progress.position {
        let mut stream = stream.clone();
        stream.progress.evicted += 1;
        stream.progress.last_eviction = Some(txn.now());
        txn.put::<LogStreamTable>((), stream);
    }
}

/// Describes an edit for the audit log. Progress is not audited, because each delivery would cause another.
pub(super) fn describe(txn: &Transaction, edit: &LogStreamEdit) -> Option<AuditEvent> {
    match edit {
        LogStreamEdit::Set(config) => match txn.before().log_stream() {
            None => event("logstream.create", config.destination.to_string(), ""),
            Some(old) => {
                event("logstream.update", config.destination.to_string(), format!("was {}", old.config.destination))
            }
        },
        LogStreamEdit::Delete => {
            let LogStream { config, progress, .. } = txn.before().log_stream()?;
            let pending = txn.before().pending_log_entries().count();
            let detail = format!("entries not streamed: {pending} pending, {} evicted", progress.evicted);
            event("logstream.delete", config.destination.to_string(), detail)
        }
        LogStreamEdit::ReserveObjectTime(_) | LogStreamEdit::Delivered(_) | LogStreamEdit::Failed { .. } => None,
    }
}
