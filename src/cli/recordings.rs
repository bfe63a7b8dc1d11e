//! The `recordings` commands. Only `status` needs a server.

mod status;

use super::context::Context;
use super::error::Error;
use super::output::Format;
use super::recorder::StorageArgs;
use super::table::{Cell, Table};
use clap::{Args, Subcommand, value_parser};
use futures::{StreamExt, TryStreamExt, stream};
use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use quorumscale_recorder::{Archive, ArchiveError, DamageCheck, Progress, RecordingId, RecordingName, Summary};
use quorumscale_tailcfg::one_line;
use serde::Serialize;
use std::io::ErrorKind;

pub(super) const EXAMPLES: &[&str] = &["recordings status", "recordings list --dir . --node web --days 30"];

/// The number of headers that are read concurrently.
const CONCURRENT_READS: usize = 8;
/// The number of bytes of a header field that the table shows.
const MAX_CELL: usize = 60;

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show the recorders, the SSH rules that use them, and recent failures
    Status,
    /// List the recordings in a recorder's directory or in S3, newest first
    #[command(visible_alias = "ls")]
    List(List),
    /// Write a recording to standard output in asciinema's format
    Get(Get),
}

#[derive(Debug, Args)]
struct List {
    #[command(flatten)]
    storage: StorageArgs,
    /// Filter by the name of the destination node, without the tailnet's domain
    #[arg(long, value_name = "string")]
    node: Option<String>,
    /// Last day to list in UTC, such as 2026-01-31 (default: today)
    #[arg(long, value_name = "date", value_parser = date)]
    until: Option<Date>,
    /// Number of days to list
    #[arg(long, value_name = "uint", default_value_t = 7, value_parser = value_parser!(u16).range(1..=3660))]
    days: u16,
    /// Maximum number of recordings
    #[arg(long, value_name = "uint", default_value_t = 100, value_parser = value_parser!(u16).range(1..))]
    limit: u16,
}

#[derive(Debug, Args)]
struct Get {
    /// The ID from "recordings list"
    #[arg(value_name = "ID")]
    id: RecordingId,
    #[command(flatten)]
    storage: StorageArgs,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Entry {
    id: String,
    path: String,
    started_at: String,
    state: &'static str,
    #[serde(flatten)]
    summary: Summary,
}

impl From<ArchiveError> for Error {
    fn from(error: ArchiveError) -> Self {
        Self::message(error.to_string())
    }
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::Status => status::run(context).await,
        Command::List(args) => list(context, &args).await,
        Command::Get(args) => get(context, &args).await,
    }
}

async fn list(context: &mut Context<'_>, args: &List) -> Result<(), Error> {
    let (archive, limit) = (args.storage.archive(context)?, usize::from(args.limit));
    let until = args.until.unwrap_or_else(|| TimeZone::UTC.to_datetime(Timestamp::now()).date());
    let is_match =
        |name: &RecordingName| args.node.as_ref().is_none_or(|node| node.eq_ignore_ascii_case(name.id.node()));
    let mut names = Vec::new();
    for day in until.series((-1).days()).take(args.days.into()) {
        names.extend(archive.list(day).await?.into_iter().rev().filter(is_match));
        if names.len() > limit {
            names.truncate(limit);
            context.eprintln(&format!("Showing the newest {limit}. Use --limit, --until or --node to see others."));
            break;
        }
    }
    let entries = stream::iter(names).map(|name| entry(&archive, name)).buffered(CONCURRENT_READS);
    let entries: Vec<Entry> = entries.try_collect().await?;
    let text = match entries.is_empty() {
        true => "No recordings found. Use --days or --until to search other days.".into(),
        false => table(&entries).render(context.terminal.style()),
    };
    context.show(text, &entries)
}

fn date(text: &str) -> Result<Date, &'static str> {
    text.parse().map_err(|_| "must be a date such as 2026-01-31")
}

async fn entry(archive: &Archive, name: RecordingName) -> Result<Entry, ArchiveError> {
    Ok(Entry {
        id: name.id.to_string(),
        path: name.path(),
        started_at: format!("{}Z", name.id.started()),
        state: name.progress.as_str(),
        summary: archive.summary(&name).await?,
    })
}

fn table(entries: &[Entry]) -> Table {
    let cell = |text: &str| Cell::from(one_line(text, MAX_CELL));
    let mut table = Table::new(&["ID", "User", "From", "Login", "State", "Command"]);
    for Entry { id, state, summary, .. } in entries {
        let tags = summary.src_node_tags.join(", ");
        let state = if summary.is_damaged { "damaged" } else { *state };
        table.row(vec![
            id.into(),
            cell(if tags.is_empty() { &summary.src_node_user } else { &tags }),
            cell(summary.src_node.split('.').next().unwrap_or_default()),
            cell(&summary.local_user),
            Cell::good(state, !summary.is_damaged && state != Progress::Partial.as_str()),
            cell(if summary.command.is_empty() { "(shell)" } else { &summary.command }),
        ]);
    }
    table
}

async fn get(context: &mut Context<'_>, args: &Get) -> Result<(), Error> {
    if context.format != Format::Human {
        return Err(Error::message("a recording is always written in asciinema's format: remove --output"));
    }
    // The file is untrusted, and may contain escape sequences.
    let archive = args.storage.archive(context);
    let Some(out) = context.terminal.redirected() else {
        return Err(Error::message("redirect the recording to a file, or pipe it to \"asciinema play -\""));
    };
    let (archive, mut written, mut check) = (archive?, Ok(()), DamageCheck::default());
    let name = archive.find(&args.id).await?;
    let write = |part: &[u8]| {
        check.add(part);
        written = out.write_all(part);
        written.is_ok()
    };
    archive.read(&name, write).await?;
    match written.and_then(|()| out.flush()).map(|()| check.finish(name.progress)) {
        Ok(0) => Ok(()),
        Ok(count) => Err(Error::message(format!(
            "recording {} is damaged: {count} {} cannot be read, so output may be missing. The file was written \
             unchanged, so you can inspect it in a text editor",
            args.id,
            if count == 1 { "line" } else { "lines" }
        ))),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        Err(error) => Err(Error::message(format!("cannot write the recording: {error}"))),
    }
}
