//! Derives the resource and the values from the text of entries that have no typed form: those that 0.3.0 and earlier
//! wrote, or that were written while such a replica was a member. Entries whose changes were dropped to save space also
//! get their values here. The wording is frozen, so new actions need no code here.

use super::principal::CLIENTS;
use super::{LogTarget, LogValue};
use quorumscale_state::AuditRecord;

/// Returns the ID and the name in a subject of the form `service NAME`, `KIND ID` or `KIND ID (NAME)`.
pub(super) fn resource(subject: &str) -> Option<(String, &str)> {
    const KINDS: [&str; 6] = ["node ", "user ", "pre-auth key ", "API key ", "session ", "webhook "];
    if let Some(name) = subject.strip_prefix("service ") {
        return Some((name.into(), name));
    }
    let rest = KINDS.iter().chain(&CLIENTS).find_map(|kind| subject.strip_prefix(kind))?;
    Some(match rest.split_once(" (") {
        Some((id, name)) => (id.into(), name.strip_suffix(')').unwrap_or(name)),
        None => (rest.into(), subject),
    })
}

/// Returns the old and the new value, for the actions whose details consist of them.
pub(super) fn values(record: &AuditRecord, target: &LogTarget) -> (Option<LogValue>, Option<LogValue>) {
    let text = |text: &str| LogValue::Text(text.into());
    match (record.action.as_str(), record.detail.as_str()) {
        // A truncated value would be mistaken for the whole.
        (_, detail) if detail.ends_with('…') => (None, None),
        ("node.rename" | "user.rename", detail) => (Some(text(&target.name)), detail.strip_prefix("now ").map(text)),
        ("node.routes", "none") => (None, Some(LogValue::List(Vec::new()))),
        ("node.routes" | "node.tags", list) => (None, Some(LogValue::List(list.split(", ").map(Into::into).collect()))),
        _ => (None, None),
    }
}
