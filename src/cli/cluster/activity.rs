//! The `cluster activity` command, which charts the cluster's recent load.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::suggest;
use crate::cli::table::{Cell, Column, FittedTable};
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_history::activity::{Activity, ActivityPoint, ActivityRange};
use std::collections::BTreeSet;

/// The width of a chart. It divides the number of points in every range.
const BARS: usize = 24;
const LEVELS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

const COLUMNS: &[Column] =
    &[Column::new("Metric"), Column::new("Latest"), Column::new("Peak"), Column::new("History").priority(1)];

#[derive(Debug, Args)]
pub(super) struct Period {
    /// Period to show: 1h, 24h or 7d
    #[arg(long, value_name = "string", default_value = "1h", value_parser = suggest::one_of(&ActivityRange::NAMES))]
    range: String,
}

pub(super) async fn show(context: &mut Context<'_>, Period { range }: &Period) -> Result<(), Error> {
    let activity: Activity =
        context.client()?.call("reading the activity", V1::getClusterActivity.param("range", range)).await?;
    let series = |value: fn(&ActivityPoint) -> Option<f64>| activity.points.iter().map(value).collect::<Vec<_>>();
    let mut table = FittedTable::new(COLUMNS);
    table.row(row("Nodes online", 0, &series(|point| Some(point.nodes_online? as f64))));
    table.row(row("Write latency (ms)", 1, &series(|point| point.write_latency_ms)));
    table.row(row("Relay traffic (kB/s)", 1, &series(|point| Some(point.relay_bytes_per_second? / 1000.0))));
    let note = format!("The last {range}, as seen by replica {}.", activity.answered_by);
    context.show(table.render(context.terminal, vec![note]), &activity)?;
    let missing = activity.points.iter().flat_map(|point| &point.missing);
    for id in missing.chain(&activity.unreachable).collect::<BTreeSet<_>>() {
        context.warn(&format!("data from replica {id} is missing for part of this period"));
    }
    Ok(())
}

fn row(name: &str, decimals: usize, values: &[Option<f64>]) -> Vec<Cell> {
    let number = |value: Option<f64>| value.map_or("-".to_owned(), |value| format!("{value:.decimals$}"));
    // The last interval may have no sample yet. Anything before the previous one is not current.
    let latest = values.iter().rev().take(2).find_map(|value| *value);
    vec![name.into(), number(latest).into(), number(peak(values)).into(), chart(values).into()]
}

fn peak(values: &[Option<f64>]) -> Option<f64> {
    values.iter().flatten().copied().reduce(f64::max)
}

fn chart(values: &[Option<f64>]) -> String {
    let top = peak(values).filter(|top| *top > 0.0).unwrap_or(1.0);
    let bar = |value: f64| LEVELS[(value / top * (LEVELS.len() - 1) as f64).round() as usize];
    values.chunks(values.len().div_ceil(BARS).max(1)).map(|chunk| peak(chunk).map_or('·', bar)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chart_distinguishes_gaps_from_zero() {
        assert_eq!(chart(&[Some(0.0), None, Some(3.0), Some(7.0)]), "▁·▄█");
        assert_eq!(chart(&[Some(0.0); 120]), "▁".repeat(BARS));
    }
}
