//! The `users orphans` and `users adopt` commands.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::go_format;
use crate::cli::table::{Cell, Color, Table, sanitize};
use quorumscale_api::people::orphans::{Adopted, Orphan, Orphans};
use quorumscale_api::route::V1;
use serde_json::json;

pub(super) async fn list(context: &mut Context<'_>) -> Result<(), Error> {
    let Orphans { orphans } = fetch(context).await?;
    if orphans.is_empty() {
        return context.show("No credentials or nodes need to be adopted.", &orphans);
    }
    let mut table = Table::new(&["ID", "Name", "Reason", "Status"]);
    for Orphan { id, name, reason, works_until, .. } in &orphans {
        let status = match works_until {
            Some(time) => Cell::colored(format!("works until {}", go_format::table_time(time)), Color::Yellow),
            None => Cell::good("suspended", false),
        };
        table.row(vec![id.as_str().into(), name.as_str().into(), reason.as_str().into(), status]);
    }
    context.show(table.render(context.terminal.style()), &orphans)?;
    context.eprintln(&format!("To keep one, run \"{} users adopt ID\". Delete the others.", context.invocation()));
    Ok(())
}

/// Names the credentials and nodes that stop now or later after a user has lost rights, because others depend on them.
/// The change has already been made, so a failure to list them is ignored.
pub(in crate::cli::users) async fn warn_of_suspended(context: &mut Context<'_>) {
    let Ok(Orphans { orphans }) = fetch(context).await else { return };
    for (works, effect) in [(false, "are suspended until"), (true, "stop working within 14 days unless")] {
        let ids: Vec<_> =
            orphans.iter().filter(|it| it.works_until.is_some() == works).map(|it| sanitize(&it.id)).collect();
        if !ids.is_empty() {
            let kinds = match ids.iter().filter(|id| id.starts_with("node:")).count() {
                0 => "credentials",
                nodes if nodes == ids.len() => "nodes",
                _ => "credentials and nodes",
            };
            let (ids, program) = (ids.join(", "), context.invocation());
            context
                .warn(&format!("these {kinds} {effect} an admin adopts them: {ids}. See \"{program} users orphans\""));
        }
    }
}

async fn fetch(context: &mut Context<'_>) -> Result<Orphans, Error> {
    context.client()?.call("listing orphans", V1::listOrphans).await
}

pub(super) async fn adopt(context: &mut Context<'_>, id: &str) -> Result<(), Error> {
    let mut body = json!({ "id": id });
    // Without the list, the server refuses to adopt a credential that has nodes.
    let orphans = fetch(context).await.map(|it| it.orphans).unwrap_or_default();
    if let Some(Orphan { nodes, .. }) = orphans.iter().find(|it| it.id == id && !it.nodes.is_empty()) {
        context.eprintln("It has given access to these nodes during its notice. Delete any that you don't recognize.");
        for (id, name) in nodes {
            context.eprintln(&sanitize(&format!("  {name} (ID {id})")));
        }
        context.require_confirmation("Adopt it, and keep these nodes beyond its deadline?")?;
        body["nodeIds"] = nodes.keys().cloned().collect();
    }
    let adopted: Adopted = context.client()?.send("adopting the orphan", V1::adoptCredential, &body).await?;
    let message = if id.starts_with("node:") { "Node adopted" } else { "Credential adopted" };
    let Some(secret) = &adopted.secret else { return context.show(message, &adopted) };
    context.show(secret, &adopted)?;
    context.eprintln("This secret is shown only once. Give it to the programs that used the former one.");
    Ok(())
}
