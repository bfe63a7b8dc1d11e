//! The audit log.

mod entry;
mod summary;
mod wording;

use crate::nodes::listing::scan;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::{MAX_SEARCH, Query, page_size, search_text};
use crate::rest::request::{RFC_3339, ReadState, id, invalid_param, parse_timestamp};
use crate::route::operation;
use crate::{Options, types};
use axum::extract;
use entry::AuditEntry;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_admin::history::Resource;
use quorumscale_admin::policy::workers::SEARCHES;
use quorumscale_state::{AuditRecord, State, Time, shown_part};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Returns the operations on the audit log.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listChanges, get, "/audit", "Lists audit log entries", list)
            .bulky()
            .description("Entries are returned newest first. An entry must match all of the given filters."),
    ]
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct AuditQuery {
    /// Filters by a case-insensitive substring of the actor.
    by: String,
    /// Filters by a substring of the request's origin.
    from: String,
    /// Filters by a substring of the action, such as `user.create`.
    action: String,
    /// Filters by a substring of the affected resource.
    subject: String,
    /// Filters by a case-insensitive substring of the actor, origin, action, subject or detail.
    #[schemars(length(max = MAX_SEARCH))]
    q: String,
    /// Returns only entries about a node (`node:ID`), or entries about or by a user (`user:ID`).
    #[schemars(regex(pattern = "^((node|user):[0-9]{1,19})?$"))]
    resource: String,
    /// Returns only entries at or after this time.
    #[schemars(with = "formats::Time")]
    since: String,
    /// Returns only entries before this time.
    #[schemars(with = "formats::Time")]
    until: String,
    /// Returns only entries with an ID lower than this one.
    #[schemars(with = "formats::IdOrEmpty")]
    before: String,
    /// The maximum number of entries, from 1 to 1000. The default is 100.
    #[schemars(with = "formats::Limit")]
    limit: String,
    /// Shortens long text, and returns each entry's `summary` instead of its `changes`.
    summary: bool,
}

/// Audit log entries. The response confirms `q` and `resource`, which the CLI of 0.5.0 checks.
#[derive(JsonSchema, Serialize)]
#[schemars(rename = "AuditList")]
struct AuditPage {
    records: Vec<AuditEntry>,
    /// The `q` parameter, if there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    q: Option<String>,
    /// The `resource` parameter, if there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    resource: Option<String>,
}

async fn list(
    extract::State(options): extract::State<Arc<Options>>,
    ReadState(view): ReadState,
    Query(query): Query<AuditQuery>,
) -> Result<Json<AuditPage>, OperationError> {
    let filter = Filter::of(&query)?;
    let records = if filter.is_search() {
        SEARCHES.run(&options, view, move |view, _| filter.page(view)).await?
    } else {
        // A page can have megabytes of changes to decode, even if only their summaries are returned.
        scan(move || Ok(filter.page(&view))).await?
    };
    let [q, resource] = [query.q, query.resource].map(|text| Some(text).filter(|text| !text.is_empty()));
    Ok(Json(AuditPage { records, q, resource }))
}

/// The parsed filters of a request.
struct Filter {
    by: String,
    from: String,
    action: String,
    subject: String,
    text: String,
    resource: Option<Resource>,
    since: Option<Time>,
    until: Option<Time>,
    before: Option<u64>,
    limit: usize,
    /// If summaries were requested, the resource whose changes they prefer. It can be empty.
    summary_focus: Option<String>,
}

impl Filter {
    fn of(query: &AuditQuery) -> Result<Self, OperationError> {
        Ok(Self {
            by: bare_prefix(&query.by).to_lowercase(),
            from: query.from.to_lowercase(),
            action: query.action.to_lowercase(),
            subject: query.subject.to_lowercase(),
            text: search_text(&query.q)?,
            resource: if query.resource.is_empty() {
                None
            } else {
                Some(
                    Resource::parse(&query.resource).ok_or_else(|| {
                        invalid_param("resource", "node:ID or user:ID, such as node:7", &query.resource)
                    })?,
                )
            },
            since: time("since", &query.since)?,
            until: time("until", &query.until)?,
            before: if query.before.is_empty() { None } else { Some(id("invalid record id", &query.before)?) },
            limit: page_size(&query.limit)?,
            summary_focus: query.summary.then(|| query.resource.clone()),
        })
    }

    /// Returns true if a page may have to skip any number of entries.
    fn is_search(&self) -> bool {
        let texts = [&self.by, &self.from, &self.action, &self.subject, &self.text];
        self.resource.is_some() || texts.iter().any(|text| !text.is_empty())
    }

    fn page(&self, view: &State) -> Vec<AuditEntry> {
        let records = view.audit_before(self.before, self.until);
        let entries = records.take_while(|record| self.since.is_none_or(|since| record.time >= since));
        let matching = entries.filter_map(|record| {
            let record = view.audit_entry(&record);
            self.matches(view, &record).then(|| AuditEntry::of(view, &record))
        });
        let as_requested = |entry: AuditEntry| match &self.summary_focus {
            Some(focus) => entry.summarized(focus),
            None => entry,
        };
        matching.take(self.limit).map(as_requested).collect()
    }

    fn matches(&self, view: &State, record: &AuditRecord) -> bool {
        let has = |field: &str, text: &str| text.is_empty() || field.to_lowercase().contains(text);
        let AuditRecord { by, from, action, subject, detail, .. } = record;
        // A renamed user or node is also found by its current name.
        let current = std::cell::LazyCell::new(|| entry::current_names(view, record));
        has(from, &self.from)
            && has(action, &self.action)
            && (has(by, &self.by) || has(&current.0, &self.by))
            && (has(subject, &self.subject) || has(&current.1, &self.subject))
            && self.resource.as_ref().is_none_or(|resource| resource.matches(view, record))
            && ([by, from, action, subject, detail].into_iter().any(|field| has(field, &self.text))
                || has(&current.0, &self.text)
                || has(&current.1, &self.text))
    }
}

/// Extracts the prefix from a masked key (`hskey-api-PREFIX-***`), because audit entries contain only the prefix.
fn bare_prefix(actor: &str) -> &str {
    let starts = [crate::keys::apikeys::KEY_START, crate::keys::preauthkeys::KEY_START];
    starts.iter().find_map(|start| actor.strip_prefix(start)).map_or(actor, shown_part)
}

fn time(name: &str, text: &str) -> Result<Option<Time>, OperationError> {
    match text {
        "" => Ok(None),
        text => match parse_timestamp(text) {
            Some(time) => Ok(Some(Time::from_jiff(time))),
            None => Err(invalid_param(name, RFC_3339, text)),
        },
    }
}

pub fn render_record(record: &AuditRecord) -> types::AuditRecord {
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
