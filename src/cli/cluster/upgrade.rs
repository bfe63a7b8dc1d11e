//! The `cluster upgrade` commands.

mod start;

use crate::cli::client::Client;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::go_format;
use crate::cli::table::Table;
use clap::{Args, Subcommand};
use quorumscale_api::route::V1;
use quorumscale_api::types::UpgradeStatus;
use serde_json::{Value, json};

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Install a signed release on all replicas, one at a time
    ///
    /// Verifies the release, stages it on every replica, saves a backup, and restarts each replica in turn. If one does
    /// not become healthy, all go back. The command returns when the waiting period begins, and exits with 1 if the
    /// upgrade was rolled back. Once the release is staged, the upgrade continues without the command.
    Start(start::Start),
    /// Show the progress of the latest upgrade
    Status,
    /// Roll back the active upgrade, or dismiss the warning about one that failed
    Cancel {
        /// Stop a rollback that cannot complete, and leave each replica on its current release
        #[arg(long)]
        abandon: bool,
    },
    /// Keep the current data format, so that all replicas can go back to the previous release
    ///
    /// If you upgrade the replicas yourself, run this before the last one. "start" holds the format automatically.
    Hold,
    /// End the waiting period or a hold, and switch to the new data format; this cannot be undone
    Finish,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::Start(args) => start::run(context, &args).await,
        Command::Status => {
            let status = get_status(&context.client()?).await?;
            let text = describe(context, &status);
            context.show(text, &status)
        }
        Command::Cancel { abandon } => cancel(context, abandon).await,
        Command::Hold => set_hold(context, true).await,
        Command::Finish => set_hold(context, false).await,
    }
}

async fn get_status(client: &Client) -> Result<UpgradeStatus, Error> {
    client.call("getting the upgrade's status", V1::getUpgrade).await
}

fn describe(context: &Context<'_>, status: &UpgradeStatus) -> String {
    let Some(upgrade) = &status.upgrade else { return "No upgrade has been started.".into() };
    let mut lines = vec![format!("{}.", upgrade.summary)];
    lines.extend(upgrade.failure.iter().map(|failure| format!("Reason: {failure}")));
    lines.push(format!("Started: {} UTC", go_format::table_time(&upgrade.started)));
    lines.extend(upgrade.backup.iter().map(|backup| format!("Backup: {backup}")));
    if !upgrade.replicas.is_empty() {
        let mut table = Table::new(&["Replica", "Release", "State", "Problem"]);
        for replica in &upgrade.replicas {
            table.row(vec![
                replica.id.to_string().into(),
                replica.version.as_str().into(),
                replica.state.as_str().into(),
                replica.problem.as_deref().unwrap_or("-").into(),
            ]);
        }
        lines.push(table.render(context.terminal.style()).trim_end_matches('\n').into());
    }
    if let Some(time) = &upgrade.finishes {
        lines.push(format!(
            "The upgrade finishes automatically after {} UTC. Until then, \"{} cluster upgrade cancel\" goes back.",
            go_format::table_time(time),
            context.invocation()
        ));
    }
    lines.join("\n")
}

async fn cancel(context: &mut Context<'_>, abandon: bool) -> Result<(), Error> {
    let client = context.client()?;
    if abandon {
        context.require_confirmation("Abandon the rollback? Replicas that run the new release keep it.")?;
    } else if get_status(&client).await?.upgrade.is_some_and(|upgrade| upgrade.active) {
        context.require_confirmation("Cancel the upgrade? Upgraded replicas restart with their previous release.")?;
    }
    let body = json!({ "abandon": abandon });
    let status: UpgradeStatus = client.send("canceling the upgrade", V1::cancelUpgrade, &body).await?;
    let text = describe(context, &status);
    context.show(text, &status)
}

async fn set_hold(context: &mut Context<'_>, holds: bool) -> Result<(), Error> {
    if !holds {
        context.require_confirmation(
            "Finish the upgrade? Afterward, the replicas cannot go back to the previous release.",
        )?;
        let _: Value = context.client()?.call("finishing the upgrade", V1::finishUpgrade).await?;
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
