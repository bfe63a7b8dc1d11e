//! The `approvals` command.

use super::context::Context;
use super::error::Error;
use super::table::Table;
use quorumscale_api::people::access::AccessRequests;
use quorumscale_api::route::V1;
use quorumscale_api::types::{Inbox, InboxItem};
use serde::Serialize;

const ACTION: &str = "listing requests";

#[derive(Serialize)]
struct Request {
    kind: &'static str,
    name: String,
    detail: String,
    /// The arguments that approve the request.
    command: String,
}

pub(super) async fn run(context: &mut Context<'_>) -> Result<(), Error> {
    let client = context.client()?;
    let items = client.get_all(ACTION, V1::listInbox, &[], |page: Inbox| (page.items, page.total)).await?;
    let mut all: Vec<_> = items.into_iter().map(of_node).collect();
    let AccessRequests { requests, unapproved_users, .. } = client.call(ACTION, V1::listAccessRequests).await?;
    all.extend(unapproved_users.into_iter().map(|it| Request {
        kind: "user",
        command: format!("users approve {}", it.id),
        name: it.name,
        detail: it.email,
    }));
    all.extend(requests.into_iter().filter(|it| it.status == "pending").map(|it| Request {
        kind: "access",
        name: it.user,
        detail: format!("{} for {}", it.group, it.duration),
        command: format!("access approve {}", it.id),
    }));
    let page: serde_json::Value = client.call(ACTION, V1::listInbox.param("limit", 1)).await?;
    if let Some(count @ 1..) = page["lockedOut"].as_u64() {
        all.push(Request {
            kind: "signature",
            name: "tailnet lock".into(),
            detail: format!("unsigned nodes: {count}"),
            command: "lock status".into(),
        });
    }
    for request in &mut all {
        request.command = context.scoped(&format!("\"{}\"", request.command)).trim_matches('"').into();
    }
    let mut table = Table::new(&["Kind", "Name", "Request", "To approve"]);
    all.iter().for_each(|it| table.row([it.kind, &it.name, &it.detail, &it.command].map(Into::into).into()));
    context.show(
        if all.is_empty() { "Nothing is waiting for approval.".into() } else { table.render(context.terminal.style()) },
        &all,
    )
}

fn of_node(InboxItem { kind, name, node_id, owner, route, service, auth, .. }: InboxItem) -> Request {
    let (command, detail) = match (kind.name(), auth) {
        ("ssh", Some(auth)) => {
            (format!("auth approve {}", auth.auth_id), format!("to {}@{}", auth.local_user, auth.destination))
        }
        (_, Some(auth)) if !node_id.is_empty() => {
            (format!("auth register {}", auth.auth_id), format!("logging in again from {}", auth.address))
        }
        (_, Some(auth)) => (format!("auth register {} --user USER", auth.auth_id), format!("from {}", auth.address)),
        ("route", _) => (format!("nodes approve-routes {node_id} --add -r {route}"), route),
        ("exit-node", _) => (format!("nodes approve-routes {node_id} --add -r 0.0.0.0/0"), owner),
        ("service-host", _) => (format!("services approve {service} {node_id}"), service),
        _ => (format!("nodes approve {node_id}"), owner),
    };
    Request { kind: kind.name(), name, detail, command }
}
