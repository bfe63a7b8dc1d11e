//! Commands for the log stream.

use super::BEGIN;
use quorumscale_state::{
    Command, LogBucket, LogCompression, LogDelivery, LogDestination, LogStreamConfig, LogStreamEdit,
};

/// Returns the commands. Results are only recorded for the current version, which is a log index, so these samples
/// cover their encoding and have no effect.
pub(super) fn commands() -> Vec<Command> {
    let set = |destination, compression| {
        let (user, sealed_secret) = ("user".into(), "c2VhbGVk".into());
        let config = LogStreamConfig {
            destination,
            user,
            sealed_secret,
            sealed_url: String::new(),
            upload_period_minutes: 5,
            compression,
        };
        LogStreamEdit::Set(Box::new(config))
    };
    let bucket = LogBucket {
        endpoint: "https://minio.example.com:9000".into(),
        name: "audit".into(),
        region: "us-east-1".into(),
        key_prefix: "vpn/".into(),
        access_key_id: "id".into(),
    };
    let collector = LogDestination::Splunk { url: "https://splunk.example.com:8088/services/collector/event".into() };
    let edits = [
        set(collector.clone(), LogCompression::None),
        LogStreamEdit::Delete,
        set(collector, LogCompression::Gzip),
        set(LogDestination::S3(bucket), LogCompression::Zstd),
        LogStreamEdit::ReserveObjectTime(BEGIN),
        LogStreamEdit::Failed { version: 1, error: "the server returned 503".into() },
        LogStreamEdit::Delivered(LogDelivery { version: 1, after: 0, through: 1, entries: 1, bytes: 300, evicted: 0 }),
    ];
    edits.map(|edit| Command::EditLogStream { edit }).into()
}
