//! The `cluster events` command, which lists the cluster's history.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::go_format::{self, table_time};
use crate::cli::table::{Cell, Color, Table, TableStyle};
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_api::types::{ClusterEvent, ClusterEventList};
use quorumscale_config::duration::display_prometheus;
use std::time::Duration;

#[derive(Debug, Args)]
pub(super) struct Events {
    /// Maximum number of events, from 1 to 1000
    #[arg(short, long, value_name = "uint", default_value = "100", value_parser = go_format::uint)]
    limit: u64,
}

pub(super) async fn list(context: &mut Context<'_>, args: &Events) -> Result<(), Error> {
    let route = V1::listClusterEvents.param("limit", args.limit);
    let list: ClusterEventList = context.client()?.call("listing cluster events", route).await?;
    let text = render(&list, context.terminal.style());
    context.show(text.trim_end_matches('\n'), &list)
}

/// Renders the ongoing faults, followed by the table of events.
fn render(list: &ClusterEventList, style: TableStyle) -> String {
    let mut lines: Vec<String> = list.faults.iter().map(fault).collect();
    lines.extend(list.stale_since.as_ref().map(|time| {
        format!("Replica {} has no quorum, so it may have missed events since {}.", list.answered_by, since(time))
    }));
    if !lines.is_empty() {
        lines.push(String::new());
    }
    let mut table = Table::new(&["TIME (UTC)", "EVENT", "OBSERVED BY"]);
    for event in &list.events {
        let text = event.text.as_str();
        let pending = if event.replicated { "" } else { " (not replicated yet)" };
        table.row(vec![
            table_time(&event.time).into(),
            if event.ongoing { Cell::colored(text, Color::Red) } else { text.into() },
            format!("replica {}{pending}", event.observed_by).into(),
        ]);
    }
    lines.push(if list.events.is_empty() { "No events have been recorded yet.".into() } else { table.render(style) });
    lines.join("\n")
}

fn fault(event: &ClusterEvent) -> String {
    let since = since(&event.time);
    match (event.kind.as_str(), event.replica) {
        ("replica-down", Some(replica)) => format!("Replica {replica} has been down since {since}."),
        ("backup-failed", Some(replica)) => format!("Backups on replica {replica} have been failing since {since}."),
        ("quorum-lost", _) => format!("There has been no quorum since {since}."),
        (kind, _) => format!("Ongoing since {since}: {}.", kind.escape_default()),
    }
}

/// Formats a time with its age.
fn since(time: &str) -> String {
    let age = time.parse::<jiff::Timestamp>().map_or(0, |time| jiff::Timestamp::now().duration_since(time).as_secs());
    let age = display_prometheus(Duration::from_secs(age.try_into().unwrap_or(0)));
    format!("{} UTC ({age} ago)", table_time(time))
}
