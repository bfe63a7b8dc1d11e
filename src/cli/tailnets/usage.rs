//! The `tailnets usage` command.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::table::Table;
use clap::Args;
use jiff::civil::Date;
use quorumscale_api::route::V1;
use quorumscale_api::usage::UsageList;

#[derive(Debug, Args)]
pub(super) struct UsageArgs {
    /// Show one row for each day or hour in which this tailnet was active
    #[arg(value_name = "NAME")]
    name: Option<String>,
    /// Use the last 48 hours instead of the last 92 days
    #[arg(long)]
    hourly: bool,
    /// First day in UTC, such as 2027-01-01
    #[arg(long, value_name = "date")]
    since: Option<Date>,
    /// Last day in UTC
    #[arg(long, value_name = "date")]
    until: Option<Date>,
}

pub(super) async fn show(
    context: &mut Context<'_>,
    UsageArgs { name, hourly, since, until }: UsageArgs,
) -> Result<(), Error> {
    let mut route = V1::getTailnetUsage.param("period", if hourly { "hour" } else { "day" });
    for (key, value) in [
        ("name", name.clone()),
        ("since", since.map(|day| format!("{day}T00:00:00Z"))),
        ("until", until.map(|day| format!("{day}T23:59:59Z"))),
    ] {
        route = value.iter().fold(route, |route, value| route.param(key, value));
    }
    let UsageList { mut usage } = context.client()?.call("reading the usage", route).await?;
    usage.retain(|row| name.is_none() || row.stored_bytes > 0);
    let first = if name.is_some() { "From (UTC)" } else { "Tailnet" };
    let mut table = Table::new(&[
        first,
        "Nodes",
        "Stored (MiB)",
        "Requests",
        "Writes",
        "CPU (s)",
        "Apply (s)",
        "Relayed (MiB)",
        "Refused",
    ]);
    for row in &usage {
        let refusals: Vec<_> = row.refusals.iter().map(|(limit, count)| format!("{limit}: {count}")).collect();
        let label = if name.is_some() {
            format!("{:.*}", if hourly { 16 } else { 10 }, row.time.replace('T', " "))
        } else {
            row.name.clone()
        };
        let cells = [
            label,
            row.nodes.to_string(),
            mebibytes(Some(row.stored_bytes)),
            row.requests.to_string(),
            row.writes.to_string(),
            format!("{:.1}", row.cpu_seconds),
            format!("{:.1}", row.apply_seconds),
            mebibytes(Some(row.relay_bytes)),
            refusals.join(", "),
        ];
        table.row(cells.into_iter().map(Into::into).collect());
    }
    context.show(table.render(context.terminal.style()), &usage)
}

pub(super) fn mebibytes(bytes: Option<u64>) -> String {
    bytes.map(|bytes| format!("{:.1}", bytes as f64 / f64::from(1 << 20))).unwrap_or_default()
}
