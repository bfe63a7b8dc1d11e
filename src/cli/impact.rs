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
        let impact = match fetch(context, &[&target]).await {
            Err(error) if self.dry_run => return Err(error),
            // The command itself has its own permission and its own errors.
            impact => impact.unwrap_or_default(),
        };
        let mut lines = list(&impact);
        let undo = format!("{} trash restore {}", context.invocation(), quorumscale_util::shell::word(&target));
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

/// Lets a person confirm a revocation that reaches other credentials. A script's revocation never waits.
pub(super) async fn confirm_revocation(context: &mut Context<'_>, target: String) -> Result<(), Error> {
    if !context.can_ask() {
        return Ok(());
    }
    let lines = list(&fetch(context, &[&target]).await.unwrap_or_default());
    if lines.is_empty() {
        Ok(())
    } else {
        context.require_confirmation(&format!("{}\nRevoke {target}?", lines.join("\n")))
    }
}

/// Returns a warning for each consequence. A caller who may not preview the change gets none.
pub(super) async fn warnings(context: &mut Context<'_>, targets: &[String]) -> Vec<String> {
    let impact = fetch(context, &targets.iter().collect::<Vec<_>>()).await.unwrap_or_default();
    impact.consequences.iter().map(|text| sanitize(text)).collect()
}

pub(super) async fn fetch(context: &mut Context<'_>, targets: &[&String]) -> Result<Impact, Error> {
    context.client()?.send("checking the consequences", V1::previewImpact, &json!({ "targets": targets })).await
}

/// Returns a line for each consequence.
pub(super) fn list(impact: &Impact) -> Vec<String> {
    impact.consequences.iter().map(|text| format!("- {}", sanitize(text))).collect()
}
