//! The `access` commands.

use super::context::Context;
use super::error::Error;
use super::relative_time;
use super::table::{Table, sanitize};
use clap::{Args, Subcommand};
use quorumscale_api::people::access::{AccessRequest, AccessRequests};
use quorumscale_api::route::V1;
use serde_json::{Value, json};

pub(super) const EXAMPLES: &[&str] = &["access list", "access approve 42", "access revoke 42"];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List open access requests, users who need approval, and end dates
    #[command(visible_alias = "ls")]
    List,
    /// Approve an access request
    Approve {
        #[arg(value_name = "ID")]
        id: u64,
    },
    /// Reject an access request, or end its access early
    #[command(visible_alias = "reject")]
    Revoke {
        #[arg(value_name = "ID")]
        id: u64,
    },
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    let client = context.client()?;
    let (text, response): (_, Value) = match group.command {
        Command::List => return list(context).await,
        Command::Approve { id } => {
            ("Access approved", client.send("approving access", V1::approveAccessRequest.at([&id]), &json!({})).await?)
        }
        Command::Revoke { id } => {
            ("Request closed", client.call("closing the request", V1::closeAccessRequest.at([&id])).await?)
        }
    };
    context.show(text, &response)
}

async fn list(context: &mut Context<'_>) -> Result<(), Error> {
    let all: AccessRequests = context.client()?.call("listing access requests", V1::listAccessRequests).await?;
    let mut table = Table::new(&["ID", "User", "Group", "Duration", "Status", "Expires", "Reason"]);
    for AccessRequest { id, user, group, duration, status, ends_at, reason, .. } in &all.requests {
        let end = relative_time::short(ends_at.as_deref(), jiff::Timestamp::now());
        table.row([id, user, group, duration, status, &end, reason].map(|text| text.as_str().into()).into());
    }
    let mut text = if all.requests.is_empty() {
        "No open access requests.".into()
    } else {
        table.render(context.terminal.style())
    };
    for user in &all.unapproved_users {
        let (name, program) = (sanitize(&user.name), context.invocation());
        text += &format!("\nUser {name} needs approval: run \"{program} users approve {}\"", user.id);
    }
    for end in &all.end_dates {
        text += &format!("\nUser {} will be disabled at {}", sanitize(&end.user), end.ends_at);
    }
    context.show(text, &all)?;
    for group in &all.undefined_groups {
        context.warn(&format!("{} cannot be requested until you define it in the policy", sanitize(group)));
    }
    Ok(())
}
