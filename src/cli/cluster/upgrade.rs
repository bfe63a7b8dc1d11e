//! The `cluster upgrade` commands, which set `upgrade.hold_format`.

use crate::cli::context::Context;
use crate::cli::error::Error;
use clap::{Args, Subcommand};
use quorumscale_api::route::V1;
use serde_json::{Value, json};

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Keep the current data format, so that all replicas can go back to the previous release
    ///
    /// Run this before you upgrade the last replica.
    Hold,
    /// Switch to the new data format once all replicas are upgraded; this cannot be undone
    Finish,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    let holds = matches!(group.command, Command::Hold);
    if !holds {
        context.require_confirmation(
            "Finish the upgrade? Afterward, the replicas cannot go back to the previous release.",
        )?;
    }
    let body = json!({"values": {"upgrade.hold_format": holds}});
    let _: Value = context.client()?.send("changing the hold", V1::changeSettings, &body).await?;
    let status: Value = context.client()?.call("reading the data format", V1::getCluster).await?;
    let can_downgrade = holds && status["has_earlier_format"] == true;
    let text = match holds {
        true if can_downgrade => format!(
            "The cluster keeps its current data format until you run \"{} cluster upgrade finish\".",
            context.invocation()
        ),
        true => format!(
            "The data already has this release's format, so the replicas CANNOT go back to an earlier one.\nThe hold \
             applies to the next upgrade. To cancel it, run \"{} cluster upgrade finish\".",
            context.invocation()
        ),
        false => "The new data format takes effect as soon as all replicas are running the new release.".into(),
    };
    context.show(text, &json!({ "held": holds, "can_downgrade": can_downgrade }))
}
