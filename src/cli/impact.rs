//! Shows the consequences of a destructive command before it asks for confirmation.

use super::context::Context;
use super::error::Error;
use super::table::sanitize;
use quorumscale_admin::impact::Impact;
use quorumscale_api::route::V1;
use serde_json::json;

#[derive(Debug, clap::Args)]
pub(super) struct Preview {
    /// Show the consequences, and change nothing
    #[arg(long)]
    pub dry_run: bool,
}

impl Preview {
    /// Prints what depends on the target. Returns false if the command must stop there.
    pub(super) async fn proceeds(&self, context: &mut Context<'_>, target: String) -> Result<bool, Error> {
        if context.globals.force && !self.dry_run {
            return Ok(true);
        }
        let body = json!({ "targets": [target] });
        let impact: Impact = match context.client()?.send("checking the consequences", V1::previewImpact, &body).await {
            Err(error) if self.dry_run => return Err(error.suggest_upgrade("--dry-run")),
            // Older servers have no preview.
            impact => impact.unwrap_or_default(),
        };
        let mut lines: Vec<_> = impact.consequences.iter().map(|text| format!("- {}", sanitize(text))).collect();
        let undo = format!("{} trash restore {target}", context.invocation());
        lines.extend(impact.retention.iter().map(|time| format!("For {time}, you can undo this with \"{undo}\".")));
        if self.dry_run {
            lines.push("This was a dry run, so nothing was changed.".into());
            context.show(lines.join("\n"), &impact)?;
        } else {
            lines.iter().for_each(|line| context.eprintln(line));
        }
        Ok(!self.dry_run)
    }
}
