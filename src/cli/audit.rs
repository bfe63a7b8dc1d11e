//! The `audit` commands, which list and stream the audit log.

mod stream;

use super::context::Context;
use super::error::Error;
use super::identifier::{self, Identifier};
use super::table::{Column, FittedTable};
use super::{go_format, nodes, users};
use clap::{Args, Subcommand};
use jiff::Timestamp;
use quorumscale_api::route::{Route, V1};
use quorumscale_api::types::AuditRecord;
use quorumscale_config::duration;
use serde::Deserialize;
use std::time::Duration;

pub(super) const EXAMPLES: &[&str] = &[
    "audit list --since 24h --action apikey",
    "audit list --user alice --since 2026-01-01 --until 1h",
    "audit stream set-splunk --url https://splunk.example.com:8088/services/collector/event --token-file hec.token",
    "audit stream set-s3 --bucket audit --endpoint https://minio.example.com:9000 --access-key-id ACCESS_KEY_ID --secret-file s3.secret",
    "audit stream status",
    "audit stream delete",
];

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

const COLUMNS: &[Column] = &[
    Column::new("ID"),
    Column::new("Time"),
    Column::new("Who").min_width(9),
    Column::new("From").min_width(15).priority(1),
    Column::new("Action").min_width(18),
    Column::new("Subject").min_width(20),
    Column::new("Detail").min_width(16).priority(2),
];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List audit log entries, newest first
    #[command(visible_aliases = ["ls", "show"])]
    List(Box<Filter>),
    /// Stream the audit log to an HTTP collector or to S3
    Stream(stream::Group),
}

#[derive(Debug, Args)]
struct Filter {
    /// Maximum number of entries, from 1 to 1000
    #[arg(short, long, value_name = "uint", default_value = "100", value_parser = go_format::uint)]
    limit: u64,
    /// Filter by actor: part of a user name, key prefix or key owner
    #[arg(long, value_name = "string", default_value = "")]
    by: String,
    /// Filter by source: part of an IP address, or 'socket'
    #[arg(long, value_name = "string", default_value = "")]
    from: String,
    /// Filter by action, such as 'node.delete' or 'apikey'
    #[arg(long, value_name = "string", default_value = "")]
    action: String,
    /// Filter by part of the changed object's name
    #[arg(long, value_name = "string", default_value = "")]
    subject: String,
    /// Filter by text in any column
    #[arg(short, long, value_name = "string", value_parser = go_format::non_blank)]
    search: Option<String>,
    /// Show only entries about this node; use the ID for a deleted node
    #[arg(long, value_name = "node", value_parser = identifier::parse)]
    node: Option<Identifier>,
    /// Show only entries about or by this user; use the ID for a deleted user
    #[arg(short, long, value_name = "user", value_parser = identifier::parse)]
    user: Option<Identifier>,
    /// Show only entries newer than a duration such as 24h or 90d, or from a UTC date or an RFC 3339 time on
    #[arg(long, value_name = "string", default_value = "")]
    since: String,
    /// Show only entries older than a duration or an RFC 3339 time, or up to and including a UTC date
    #[arg(long, value_name = "string", default_value = "")]
    until: String,
    /// Show only entries with a lower ID; pass the last ID shown to get the next page
    #[arg(long, value_name = "uint", default_value = "0", value_parser = go_format::uint)]
    before: u64,
}

#[derive(Deserialize)]
struct Response {
    records: Vec<Entry>,
}

#[derive(Deserialize, serde::Serialize)]
struct Entry {
    #[serde(flatten)]
    record: AuditRecord,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    changes: Vec<serde_json::Value>,
    #[serde(flatten)]
    typed_fields: serde_json::Map<String, serde_json::Value>,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::List(filter) => list(context, &filter).await,
        Command::Stream(group) => stream::run(context, group).await,
    }
}

async fn list(context: &mut Context<'_>, filter: &Filter) -> Result<(), Error> {
    let mut response: Response = context.client()?.call("reading the audit log", filter.route(context).await?).await?;
    // `description` has the same sentence without the console's markup.
    for entry in &mut response.records {
        entry.typed_fields.remove("wording");
    }
    let mut table = FittedTable::new(COLUMNS);
    for Entry { record, .. } in &response.records {
        table.row(vec![
            record.id.as_str().into(),
            go_format::table_time(&record.time).into(),
            record.by.as_str().into(),
            record.from.as_str().into(),
            record.action.as_str().into(),
            record.subject.as_str().into(),
            record.detail.as_str().into(),
        ]);
    }
    context.show(table.text(context.terminal.style(), Vec::new()), &response.records)
}

impl Filter {
    async fn route(&self, context: &Context<'_>) -> Result<Route, Error> {
        let (since, until) = (time("--since", &self.since, Duration::ZERO)?, time("--until", &self.until, DAY)?);
        if since.zip(until).is_some_and(|(since, until)| since > until) {
            let Self { since, until, .. } = self;
            return Err(Error::message(format!("--since {since:?} is later than --until {until:?}: swap them")));
        }
        let [since, until] = [since, until].map(|time| time.map(|time| time.to_string()).unwrap_or_default());
        let resource = match (&self.node, &self.user) {
            (None, None) => String::new(),
            (Some(node), None) => format!("node:{}", nodes::id_of(context, node).await?),
            (None, Some(user)) => format!("user:{}", users::id_of(context, user).await?),
            _ => return Err(Error::message("--node cannot be combined with --user: use --by to filter by actor")),
        };
        let before = if self.before == 0 { String::new() } else { self.before.to_string() };
        let parameters: &[(&str, &str)] = &[
            ("limit", &self.limit.to_string()),
            ("by", &self.by),
            ("from", &self.from),
            ("action", &self.action),
            ("subject", &self.subject),
            ("q", self.search.as_deref().unwrap_or_default()),
            ("resource", &resource),
            ("since", &since),
            ("until", &until),
            ("before", &before),
        ];
        Ok(V1::listChanges.filters(parameters))
    }
}

/// Parses an age, a time or a date. A date stands for `time_of_day` after its midnight in UTC.
fn time(flag: &str, text: &str, time_of_day: Duration) -> Result<Option<Timestamp>, Error> {
    if text.is_empty() {
        return Ok(None);
    }
    let date = || go_format::time(&format!("{text}T00:00:00Z")).ok()?.checked_add(time_of_day).ok();
    if let Some(time) = go_format::time(text).ok().or_else(date) {
        return Ok(Some(time));
    }
    let age = duration::any(text).map_err(|error| {
        Error::message(format!("invalid {flag}: {error}; use a value such as 24h, 2027-01-02 or 2027-01-02T03:04:05Z"))
    })?;
    Timestamp::now()
        .checked_sub(age)
        .map(Some)
        .map_err(|_| Error::message(format!("invalid {flag}: {text:?} is too long")))
}
