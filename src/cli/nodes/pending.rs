//! The `nodes pending` command, which lists the same requests as the console's inbox.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::output::Format;
use crate::cli::suggest;
use crate::cli::table::{Cell, Column, FittedTable};
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_api::types::{Inbox, InboxItem};

const KINDS: &[&str] = &["login", "ssh", "device", "route", "exit-node", "service-host"];

/// The commands that decide each kind of request.
const COMMANDS: [(&[&str], &str); 4] = [
    (&["login", "ssh"], "Logins and SSH checks: see \"auth list\"."),
    (&["device"], "Devices: use \"nodes approve\" or \"nodes reject\"."),
    (&["route", "exit-node"], "Routes: use \"nodes approve-routes --add\" or \"nodes reject-routes\"."),
    (&["service-host"], "Service hosts: use \"services approve\" or \"services reject\"."),
];

const COLUMNS: &[Column] = &[
    Column::new("Kind"),
    Column::new("ID"),
    Column::new("Node").min_width(14),
    Column::new("Owner").min_width(10).priority(2),
    Column::new("OS").min_width(7).priority(1),
    Column::new("Request").min_width(18).priority(3),
];

#[derive(Debug, Args)]
pub(super) struct Pending {
    #[arg(short, long, value_name = "string", value_parser = suggest::one_of(KINDS))]
    #[arg(help = format!("Filter by kind: {}", KINDS.join(", ")))]
    kind: Option<String>,
    /// List rejected requests instead
    #[arg(long)]
    rejected: bool,
}

pub(super) async fn run(context: &mut Context<'_>, args: &Pending) -> Result<(), Error> {
    // Headscale 0.29 has no such command.
    context.older_json = false;
    let filters =
        [("kind", args.kind.as_deref().unwrap_or_default()), ("rejected", if args.rejected { "true" } else { "" })];
    let split = |page: Inbox| (page.items, page.total);
    let items = context.client()?.get_all("listing requests", V1::listInbox, &filters, split).await?;
    if args.kind.is_none() && !args.rejected && context.format == Format::Human {
        mention_locked_out(context).await?;
    }
    if items.is_empty() && context.is_on_screen() {
        return context.show("No requests found.", &items);
    }
    let mut table = FittedTable::new(COLUMNS);
    items.iter().for_each(|item| table.row(row(item)));
    let notes = COMMANDS.into_iter().filter(|(kinds, _)| items.iter().any(|item| kinds.contains(&item.kind.name())));
    context.show(table.render(context.terminal, notes.map(|(_, note)| note.into()).collect()), &items)
}

/// Points out the nodes that need a signature, which an admin cannot approve here.
async fn mention_locked_out(context: &mut Context<'_>) -> Result<(), Error> {
    let page: serde_json::Value = context.client()?.call("listing requests", V1::listInbox.param("limit", 1)).await?;
    if let Some(count @ 1..) = page["lockedOut"].as_u64() {
        let program = context.invocation();
        context.eprintln(&format!(
            "Nodes that need a tailnet lock signature: {count}. To sign them, run: {program} lock status"
        ));
    }
    Ok(())
}

fn row(item: &InboxItem) -> Vec<Cell> {
    let request = match (item.kind.name(), &item.auth) {
        ("ssh", Some(auth)) => format!("to {}@{}", auth.local_user, auth.destination),
        (_, Some(auth)) => format!("from {}", auth.address),
        ("service-host", _) => item.service.clone(),
        _ => item.route.clone(),
    };
    vec![
        item.kind.name().into(),
        item.node_id.as_str().into(),
        item.name.as_str().into(),
        if item.tags.is_empty() { item.owner.as_str().into() } else { Cell::list(&item.tags) },
        item.os.as_str().into(),
        request.into(),
    ]
}
