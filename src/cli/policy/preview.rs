//! The `policy preview` command.

use super::super::context::Context;
use super::super::error::Error;
use super::super::table::{Cell, Table};
use crate::cli::input::read_text;
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_policy::explain::PreviewMatch;
use serde::Deserialize;
use serde_json::json;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(super) struct PreviewArgs {
    #[arg(value_name = "SUBJECT")]
    subject: String,
    /// Policy file to evaluate instead of the current policy
    #[arg(short, long, value_name = "string")]
    file: Option<PathBuf>,
}

#[derive(Deserialize)]
struct Preview {
    matches: Vec<PreviewMatch>,
}

pub(super) async fn run(context: &mut Context<'_>, args: PreviewArgs) -> Result<(), Error> {
    let body = json!({ "subject": args.subject, "policy": args.file.as_deref().map(read_text).transpose()? });
    let Preview { matches } = context.client()?.send("previewing policy", V1::previewRules, &body).await?;
    if matches.is_empty() {
        return context.show(format!("No rule applies to {}", args.subject), &matches);
    }
    let mut table = Table::new(&["Line", "Sources", "Destinations", "Postures"]);
    for found in &matches {
        let line = if found.line_number == 0 { "default".into() } else { found.line_number.to_string() };
        table.row(vec![line.into(), Cell::list(&found.users), Cell::list(&found.ports), Cell::list(&found.postures)]);
    }
    context.show(table.render(context.terminal.style()), &matches)
}
