//! Reduces an audit log entry to the part that a list shows. A complete entry can have thousands of changes.

use quorumscale_log_stream::entry::FieldChange;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The number of changes in a summary.
const MAX_CHANGES: usize = 4;
/// The number of a list's added items in a summary, and also of its removed ones.
const MAX_ITEMS: usize = 12;
/// The number of characters of a text in a summary.
const MAX_TEXT: usize = 300;
/// The end of a truncated list or text.
const TRUNCATED: &str = "…";

/// The changes to list below an entry's sentence.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct AuditSummary {
    /// The first notable changes. For a list, `before` has the first removed items, and `after` the first added ones.
    pub(super) changes: Vec<FieldChange>,
    /// The number of other notable changes.
    more_changes: usize,
    /// The names that the entry recorded for the resources in `changes`, which may have been deleted since.
    recorded_names: BTreeMap<String, String>,
}

impl AuditSummary {
    /// Summarizes an entry's changes, except for the one at `covers`. If `focus` has changes, others are left out.
    pub(super) fn of(action: &str, all: &[FieldChange], covers: Option<usize>, focus: &str) -> Self {
        let is_listed = |change: &FieldChange| {
            let is_version = change.target == "policy" && change.field == "version";
            !is_version && !is_empty_field(change)
        };
        let has_focus = all.iter().any(|change| change.target == focus && is_listed(change));
        let is_described = is_described(action);
        let mut notable = all.iter().enumerate().filter(|(position, change)| {
            (!has_focus || change.target == focus)
                && is_listed(change)
                && Some(*position) != covers
                && (!is_described || grants_access(change))
        });
        let changes: Vec<_> = notable.by_ref().take(MAX_CHANGES).map(|(_, change)| reduced(change)).collect();
        let recorded_name = |target: String| {
            let change = all.iter().find(|change| change.target == target && change.field == "name")?;
            Some((target, change.after.as_str().or(change.before.as_str())?.to_owned()))
        };
        let recorded_names = changes.iter().flat_map(mentioned).filter_map(recorded_name).collect();
        Self { changes, more_changes: notable.count(), recorded_names }
    }
}

/// Returns the target of a change, and the users or nodes whose IDs are its values.
pub(super) fn mentioned(change: &FieldChange) -> Vec<String> {
    let ids = [&change.before, &change.after].into_iter().filter_map(|value| value.as_str()?.parse::<u64>().ok());
    let values = ids.filter_map(|id| match change.field.as_str() {
        "creator" | "user" => Some(format!("user:{id}")),
        "node" => Some(format!("node:{id}")),
        _ => None,
    });
    values.chain([change.target.clone()]).collect()
}

/// Truncates a long text.
pub(super) fn shorten(text: &mut String) {
    if let Some((end, _)) = text.char_indices().nth(MAX_TEXT) {
        text.replace_range(end.., TRUNCATED);
    }
}

/// Returns true if an action creates or removes a whole record, or if its sentence already has the values.
fn is_described(action: &str) -> bool {
    let category = action.split('.').next().unwrap_or_default();
    let verb = action.rsplit('.').next().unwrap_or_default();
    matches!(verb, "create" | "delete" | "invite" | "owner" | "restore" | "uninvite" | "wireguard")
        || matches!(category, "addresses" | "console" | "dns" | "invitation" | "login")
        || action == "service.rename"
}

/// Returns true if a change gives a user access, which can happen as soon as they are created.
fn grants_access(FieldChange { target, field, after, .. }: &FieldChange) -> bool {
    target.starts_with("user:") && matches!(field.as_str(), "groups" | "role") && !after.is_null() && *after != "member"
}

/// Returns true for an empty field of a new or deleted record.
fn is_empty_field(FieldChange { target, field, before, after }: &FieldChange) -> bool {
    let is_blank = |value: &Value| match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(members) => members.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    };
    let is_unset = |value: &Value| is_blank(value) || value.as_bool() == Some(false);
    let is_possession = field.strip_prefix("has").is_some_and(|thing| thing.starts_with(char::is_uppercase));
    !matches!(target.as_str(), "addresses" | "dns" | "policy" | "settings")
        && is_unset(before)
        && (is_blank(after) || is_possession && is_unset(after))
}

fn reduced(FieldChange { target, field, before, after }: &FieldChange) -> FieldChange {
    let lists = items(before).zip(items(after)).map(|(old, new)| [only(&old, &new), only(&new, &old)]);
    // A list can also change only its order.
    let [before, after] = match lists.filter(|lists| lists.iter().any(|list| !list.is_empty())) {
        Some(lists) => lists.map(Value::from),
        None => [before, after].map(|value| {
            let mut text = as_text(value);
            if text.len() <= MAX_TEXT {
                return value.clone();
            }
            shorten(&mut text);
            Value::String(text)
        }),
    };
    FieldChange { target: target.clone(), field: field.clone(), before, after }
}

/// Returns the items of a list or the members of an object, or `None` for a single value.
fn items(value: &Value) -> Option<Vec<String>> {
    match value {
        Value::Null => Some(Vec::new()),
        Value::Array(items) => Some(items.iter().map(as_text).collect()),
        Value::Object(members) => {
            let members = members.iter().filter(|(_, member)| !member.is_null());
            Some(members.map(|(key, member)| format!("{key}: {}", as_text(member))).collect())
        }
        Value::Bool(_) | Value::Number(_) | Value::String(_) => None,
    }
}

/// Returns the first items that are not in `others`. Truncated items can differ even if they look the same.
fn only(items: &[String], others: &[String]) -> Vec<String> {
    let others: BTreeSet<&String> = others.iter().collect();
    let distinct = items.iter().filter(|item| item.ends_with(TRUNCATED) || !others.contains(*item));
    let mut shown: Vec<String> = distinct.take(MAX_ITEMS + 1).cloned().collect();
    shown.iter_mut().for_each(shorten);
    if let Some(excess) = shown.get_mut(MAX_ITEMS) {
        *excess = TRUNCATED.to_owned();
    }
    shown
}

fn as_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
