//! The stream of audit log entries to an external service: its configuration, and how far it has advanced.

use crate::apply::Transaction;
use crate::audit::event::{AuditEvent, event};
use crate::table::{LogObjectTime, LogStreamTable};
use crate::{AuditRecord, Done, Missing, Outcome, Refused, State, Time};
use serde::{Deserialize, Serialize};

/// The tailnet's log stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogStream {
    /// The log index at which the configuration was last set.
    pub version: u64,
    pub created: Time,
    pub config: LogStreamConfig,
    pub progress: LogStreamProgress,
}

/// Where and how entries are sent. Values keep the spelling of the request, because Terraform compares them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogStreamConfig {
    pub destination: LogDestination,
    /// The user name for a collector. May be empty.
    pub user: String,
    /// The collector's token or the S3 secret access key, encrypted under the cluster's data key.
    pub sealed_secret: String,
    /// The collector's full URL, encrypted. Empty if `destination` has it, as in releases before 0.6.0.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub sealed_url: String,
    /// How long entries are collected before they are sent.
    pub upload_period_minutes: u32,
    pub compression: LogCompression,
}

/// A service that receives entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogDestination {
    /// An HTTP collector that accepts Splunk's event format.
    Splunk { url: String },
    /// A bucket in S3-compatible storage.
    S3(LogBucket),
}

/// A bucket, and the ID of an access key for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogBucket {
    /// Empty for Amazon S3.
    pub endpoint: String,
    pub name: String,
    pub region: String,
    pub key_prefix: String,
    pub access_key_id: String,
}

/// The compression of a request or an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogCompression {
    None,
    Gzip,
    Zstd,
}

/// The position and statistics of a stream. The totals count from the stream's creation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogStreamProgress {
    /// Every entry with an ID up to this one was delivered, was evicted, or is older than the stream.
    pub position: u64,
    pub entries_sent: u64,
    pub bytes_sent: u64,
    pub max_body_size: u64,
    pub requests: u64,
    pub failed_requests: u64,
    /// The number of entries that were evicted from the audit log before they were delivered.
    pub evicted: u64,
    /// The part of `evicted` that the destination has been notified of.
    pub evicted_reported: u64,
    pub last_eviction: Option<Time>,
    pub last_request: Option<Time>,
    /// Present if the last request with the current configuration failed.
    pub failure: Option<LogStreamFailure>,
    /// Whether a request has succeeded with the current configuration.
    pub is_verified: bool,
}

/// A series of failed requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogStreamFailure {
    pub attempts: u32,
    /// The error of the last attempt.
    pub error: String,
}

/// A batch that the destination has accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogDelivery {
    /// The [`LogStream::version`] that the batch was sent with.
    pub version: u64,
    /// The stream's position before the batch.
    pub after: u64,
    /// The stream's position after the batch.
    pub through: u64,
    pub entries: u64,
    pub bytes: u64,
    /// The value of [`LogStreamProgress::evicted`] that the batch reported.
    pub evicted: u64,
}

/// A change to the stream. Results for an earlier version or position are ignored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogStreamEdit {
    /// Creates the stream, or replaces its configuration and keeps its position.
    Set(Box<LogStreamConfig>),
    /// Deletes the stream.
    Delete,
    /// Reserves the timestamp in the name of an S3 object, so that no upload overwrites another. Rejected as stale
    /// unless the time is later than the last reserved one.
    ReserveObjectTime(Time),
    /// Advances the position.
    Delivered(LogDelivery),
    /// Replaces a configuration from an earlier release by its encrypted form.
    Seal { version: u64, config: Box<LogStreamConfig> },
    /// Records a failed request.
    Failed { version: u64, error: String },
}

impl LogStreamProgress {
    /// Returns the number of evicted entries that the destination has not been notified of.
    pub fn unreported_evictions(&self) -> u64 {
        self.evicted.saturating_sub(self.evicted_reported)
    }
}

/// Formats the destination for the audit log, without the path and query of a URL.
impl std::fmt::Display for LogDestination {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        fn host(url: &str) -> &str {
            let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
            rest.split(['/', '?']).next().unwrap_or_default()
        }
        match self {
            Self::Splunk { url } => write!(f, "collector at {}", host(url)),
            Self::S3(LogBucket { endpoint, name, key_prefix, .. }) => {
                write!(f, "s3://{name}/{key_prefix}")?;
                if endpoint.is_empty() { Ok(()) } else { write!(f, " at {}", host(endpoint)) }
            }
        }
    }
}

impl State {
    /// Returns the log stream, if one is configured.
    pub fn log_stream(&self) -> Option<&LogStream> {
        self.tables.log_stream.get(&()).map(|stream| &**stream)
    }

    /// Returns the audit log entries that the stream has yet to deliver, oldest first.
    pub fn pending_log_entries(&self) -> impl Iterator<Item = AuditRecord> + '_ {
        self.log_stream().into_iter().flat_map(|stream| self.audit_after(stream.progress.position))
    }

    /// Counts the [`State::pending_log_entries`] without decoding them.
    pub fn pending_log_count(&self) -> usize {
        self.log_stream().map_or(0, |stream| self.audit_count_after(stream.progress.position))
    }

    /// Returns the last time reserved with [`LogStreamEdit::ReserveObjectTime`]. It outlives the stream, because the
    /// next stream may use the same bucket.
    pub fn last_log_object_time(&self) -> Time {
        self.tables.log_object_time.get(&()).map_or(Time::default(), |time| **time)
    }
}

pub(crate) fn edit(txn: &mut Transaction, edit: &LogStreamEdit) -> Outcome {
    match edit {
        LogStreamEdit::Set(config) => set(txn, config),
        LogStreamEdit::Delete if txn.log_stream().is_none() => {
            return Err(Missing::LogStream.into());
        }
        LogStreamEdit::Delete => txn.delete::<LogStreamTable>(&()),
        LogStreamEdit::ReserveObjectTime(time) if *time <= txn.last_log_object_time() => return Err(Refused::Stale),
        LogStreamEdit::ReserveObjectTime(time) => txn.put::<LogObjectTime>((), *time),
        LogStreamEdit::Seal { version, config } => {
            if let Some(stream) = txn.log_stream().filter(|stream| stream.version == *version).cloned() {
                txn.put::<LogStreamTable>((), LogStream { config: LogStreamConfig::clone(config), ..stream });
            }
        }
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
        None => (txn.now(), LogStreamProgress { position: txn.audit_id(version) - 1, ..LogStreamProgress::default() }),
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

/// Counts an audit log entry that is about to be evicted, if the stream has not delivered it.
pub(crate) fn count_eviction(txn: &mut Transaction, id: u64) {
    let Some(stream) = txn.log_stream() else { return };
    if id > stream.progress.position {
        let mut stream = stream.clone();
        stream.progress.evicted += 1;
        stream.progress.last_eviction = Some(txn.now());
        txn.put::<LogStreamTable>((), stream);
    }
}

/// Describes an edit for the audit log. Progress is not audited, because each delivery would cause another.
pub(crate) fn describe(txn: &Transaction, edit: &LogStreamEdit) -> Option<AuditEvent> {
    match edit {
        LogStreamEdit::Set(config) => match txn.before().log_stream() {
            None => event("logstream.create", config.destination.to_string(), ""),
            Some(old) => {
                event("logstream.update", config.destination.to_string(), format!("was {}", old.config.destination))
            }
        },
        LogStreamEdit::Delete => {
            let LogStream { config, progress, .. } = txn.before().log_stream()?;
            let pending = txn.before().pending_log_count();
            let detail = format!("entries not streamed: {pending} pending, {} evicted", progress.evicted);
            event("logstream.delete", config.destination.to_string(), detail)
        }
        LogStreamEdit::ReserveObjectTime(_)
        | LogStreamEdit::Seal { .. }
        | LogStreamEdit::Delivered(_)
        | LogStreamEdit::Failed { .. } => None,
    }
}
