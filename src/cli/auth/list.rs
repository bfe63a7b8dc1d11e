//! The `auth list` command.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::table::{Cell, Column, FittedTable};
use crate::cli::{go_format, relative_time};
use jiff::Timestamp;
use quorumscale_api::route::V1;
use quorumscale_api::types::{PendingAuth, PendingAuthList};

const COLUMNS: &[Column] = &[
    Column::new("Auth ID"),
    Column::new("Kind").priority(5),
    Column::new("Node").min_width(16).priority(6),
    Column::new("From").min_width(15).priority(4),
    Column::new("OS").min_width(7).priority(2),
    Column::new("Version").min_width(8).priority(1),
    Column::new("Expires").priority(3),
];

pub(super) async fn run(context: &mut Context<'_>) -> Result<(), Error> {
    // Headscale 0.29 has no such command.
    context.older_json = false;
    let PendingAuthList { pending, .. } = context.client()?.call("listing pending logins", V1::listPendingAuth).await?;
    if pending.is_empty() && context.is_on_screen() {
        return context.show("No logins or SSH checks are pending.", &pending);
    }
    let mut table = FittedTable::new(COLUMNS);
    pending.iter().for_each(|auth| table.row(row(auth, context.is_on_screen())));
    let steps = [
        (
            "login",
            "To register a node, use \"auth register --auth-id ID --user NAME\". Omit --user to keep its current owner.",
        ),
        ("ssh", "To allow an SSH session, use \"auth approve --auth-id ID\"."),
    ];
    let steps = steps.into_iter().filter(|(kind, _)| pending.iter().any(|auth| auth.kind == *kind));
    context.show(table.render(context.terminal, steps.map(|(_, step)| step.into()).collect()), &pending)
}

fn row(auth: &PendingAuth, is_on_screen: bool) -> Vec<Cell> {
    // The requested access shares the node's column, so that a narrow terminal doesn't hide it.
    let mut node = vec![auth.name.clone()];
    node.extend((auth.kind == "ssh").then(|| format!("to {}@{}", auth.local_user, auth.destination)));
    node.extend(auth.tags.iter().map(|tag| format!("as {tag}")));
    let (node, expires) = match is_on_screen {
        true => (Cell::list(&node), relative_time::short(Some(&auth.expiration), Timestamp::now())),
        false => (node.join(" ").into(), go_format::table_time(&auth.expiration)),
    };
    vec![
        auth.auth_id.as_str().into(),
        auth.kind.as_str().into(),
        node,
        auth.address.as_str().into(),
        auth.os.as_str().into(),
        auth.client_version.split('-').next().unwrap_or_default().into(),
        expires.into(),
    ]
}
