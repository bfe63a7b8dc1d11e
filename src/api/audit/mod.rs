//! Who changed what.

pub mod admin_actions;

use crate::rest::formats;
use crate::rest::operation::Operation;
use crate::rest::problem::ApiError;
use crate::rest::query::Query;
use crate::rest::request::{RFC_3339, ReadState, id, wrong};
use crate::types;
use axum::Json;
use quorumscale_state::{AdminAction, AuditRecord, Time, shown_part};
use schemars::JsonSchema;
use serde::Deserialize;

/// How many records an answer has unless told otherwise.
const DEFAULT_LIMIT: u64 = 100;
/// How many records an answer has at most: some hundred kilobytes.
const MAX_LIMIT: u64 = 1000;

/// The record of changes.
pub fn operations() -> Vec<Operation> {
    vec![
        Operation::get("/audit", "listChanges", "Shows who changed what", list)
            .more("From the newest record on; the parameters narrow it down, all of them together."),
    ]
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct AuditQuery {
    /// A text that is in who did it; upper and lower case are the same.
    by: String,
    /// A text that is in where it was done from.
    from: String,
    /// A text that is in what was done, as `user.create`.
    action: String,
    /// A text that is in what it was done to.
    subject: String,
    /// Not before this time.
    #[schemars(with = "formats::Time")]
    since: String,
    /// Before this time.
    #[schemars(with = "formats::Time")]
    until: String,
    /// Records with a smaller id.
    #[schemars(with = "formats::IdOrEmpty")]
    before: String,
    /// How many records at most, 1 to 1000; 100 unless given.
    #[schemars(with = "formats::Limit")]
    limit: String,
}

async fn list(ReadState(view): ReadState, Query(asked): Query<AuditQuery>) -> Result<Json<types::AuditList>, ApiError> {
    let filter = Filter::of(&asked)?;
    let records = view.audit().filter(|record| filter.takes(record)).take(filter.limit).map(|record| shown(record));
    Ok(Json(types::AuditList { records: records.collect() }))
}

/// Which records are asked for.
struct Filter {
    by: String,
    from: String,
    action: String,
    subject: String,
    since: Option<Time>,
    until: Option<Time>,
    before: Option<u64>,
    limit: usize,
}

impl Filter {
    fn of(asked: &AuditQuery) -> Result<Self, ApiError> {
        Ok(Self {
            by: bare_prefix(&asked.by).to_lowercase(),
            from: asked.from.to_lowercase(),
            action: asked.action.to_lowercase(),
            subject: asked.subject.to_lowercase(),
            since: time("since", &asked.since)?,
            until: time("until", &asked.until)?,
            before: if asked.before.is_empty() { None } else { Some(id("invalid record id", &asked.before)?) },
            limit: limit(&asked.limit)?,
        })
    }

    fn takes(&self, record: &AuditRecord) -> bool {
        let has = |field: &str, text: &str| text.is_empty() || field.to_lowercase().contains(text);
        has(&record.by, &self.by)
            && has(&record.from, &self.from)
            && has(&record.action, &self.action)
            && has(&record.subject, &self.subject)
            && self.since.is_none_or(|since| record.time >= since)
            && self.until.is_none_or(|until| record.time < until)
            && self.before.is_none_or(|before| record.id < before)
    }
}

/// Returns the prefix of a key that is given as lists show it, `hskey-api-PREFIX-***`, because entries have only that part.
fn bare_prefix(actor: &str) -> &str {
    let starts = [crate::keys::apikeys::KEY_START, crate::keys::preauthkeys::KEY_START];
    starts.iter().find_map(|start| actor.strip_prefix(start)).map_or(actor, shown_part)
}

fn time(name: &str, text: &str) -> Result<Option<Time>, ApiError> {
    match text {
        "" => Ok(None),
        text => match text.parse() {
            Ok(time) => Ok(Some(Time::from_jiff(time))),
            Err(_) => Err(wrong(name, RFC_3339, text)),
        },
    }
}

fn limit(text: &str) -> Result<usize, ApiError> {
    let limit = match text {
        "" => DEFAULT_LIMIT,
        text => text.parse().map_err(|_| wrong("limit", "a number from 1 to 1000", text))?,
    };
    match limit {
        1..=MAX_LIMIT => Ok(usize::try_from(limit).unwrap_or(usize::MAX)),
        other => Err(wrong("limit", "a number from 1 to 1000", &other.to_string())),
    }
}

fn shown(record: &AuditRecord) -> types::AuditRecord {
    let AuditRecord { id, time, by, from, action, subject, detail, .. } = record;
    types::AuditRecord {
        action: action.clone(),
        by: by.clone(),
        detail: detail.clone(),
        from: from.clone(),
        id: id.to_string(),
        subject: subject.clone(),
        time: time.to_string(),
    }
}

/// What was done to the cluster itself, for the record.
pub fn admin_action(action: &str, subject: impl Into<String>, detail: impl Into<String>) -> AdminAction {
    AdminAction { action: action.into(), subject: subject.into(), detail: detail.into() }
}
