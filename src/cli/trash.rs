//! The `trash` commands.

use super::context::Context;
use super::error::Error;
use super::relative_time;
use super::table::{Table, sanitize};
use clap::{Args, Subcommand};
use jiff::Timestamp;
use quorumscale_api::route::V1;
use quorumscale_api::trash::{TrashList, TrashResult};
use serde_json::json;

pub(super) const EXAMPLES: &[&str] = &["trash list", "trash restore user:bob", "trash purge --all"];

/// The number of items that a summary names.
const MAX_NAMED: usize = 5;

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List deleted nodes, users, services and applications, newest first
    #[command(visible_alias = "ls")]
    List,
    /// Restore a whole deletion, or single items
    ///
    /// TARGET is the number of a deletion, an item's ID such as node:7, or its name. A user comes back with the nodes
    /// that were deleted with them. If any item has a conflict, nothing is restored.
    Restore {
        #[arg(value_name = "TARGET", required = true)]
        targets: Vec<String>,
    },
    /// Permanently erase a whole deletion, or single items
    ///
    /// TARGET has the same forms as in "trash restore".
    Purge {
        #[arg(value_name = "TARGET")]
        targets: Vec<String>,
        /// Erase everything in the trash
        #[arg(long)]
        all: bool,
    },
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::List => list(context).await,
        Command::Restore { targets } => restore(context, &targets).await,
        Command::Purge { targets, all } if all == targets.is_empty() => purge(context, &targets).await,
        Command::Purge { .. } => Err(Error::message("specify either the items to erase, or --all")),
    }
}

async fn list(context: &mut Context<'_>) -> Result<(), Error> {
    let TrashList { deletions } = context.client()?.call("listing the trash", V1::listTrash).await?;
    let mut table = Table::new(&["Deletion", "ID", "Name", "Address", "Deleted", "By", "Purged"]);
    for deletion in &deletions {
        let [deleted, purged] =
            [&deletion.deleted_at, &deletion.expires_at].map(|time| relative_time::short(Some(time), Timestamp::now()));
        for item in &deletion.items {
            let address = item.addresses.first().cloned().unwrap_or_default();
            let cells = [&deletion.id, &item.target, &item.name, &address, &deleted, &deletion.deleted_by, &purged];
            table.row(cells.map(|text| text.as_str().into()).into());
        }
    }
    let text = if deletions.is_empty() { "The trash is empty.".into() } else { table.render(context.terminal.style()) };
    context.show(text, &deletions)
}

pub(super) async fn restore(context: &mut Context<'_>, targets: &[String]) -> Result<(), Error> {
    let result: TrashResult =
        context.client()?.send("restoring", V1::restoreTrash, &json!({ "targets": targets })).await?;
    context.show(summary("Restored", &result), &result)?;
    result.warnings.iter().for_each(|warning| context.warn(warning));
    Ok(())
}

async fn purge(context: &mut Context<'_>, targets: &[String]) -> Result<(), Error> {
    let describe =
        |target: &String| target.parse::<u64>().map_or(target.clone(), |id| format!("all items of deletion {id}"));
    let selection = if targets.is_empty() {
        "everything in the trash".into()
    } else {
        targets.iter().map(describe).collect::<Vec<_>>().join(", ")
    };
    let mut client = context.client()?;
    // The answer must not apply to an item that arrives while the prompt is open.
    if context.can_ask() {
        client = client.read_for_update::<TrashList>("listing the trash", V1::listTrash).await?.1;
    }
    context.require_confirmation(&format!("Permanently erase {}?", sanitize(&selection)))?;
    let result = match targets {
        [] => client.call("purging", V1::emptyTrash).await?,
        _ => client.send("purging", V1::purgeTrash, &json!({ "targets": targets })).await?,
    };
    context.show(summary("Erased", &result), &result)
}

fn summary(verb: &str, TrashResult { items, .. }: &TrashResult) -> String {
    sanitize(&match items.len() {
        0 => "The trash is empty.".into(),
        1..=MAX_NAMED => format!("{verb} {}", items.join(", ")),
        count => format!("{verb} {} and {} more", items[..MAX_NAMED].join(", "), count - MAX_NAMED),
    })
}
