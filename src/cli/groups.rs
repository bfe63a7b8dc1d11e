//! The `groups` commands.

use super::context::Context;
use super::error::Error;
use super::table::{Cell, Table};
use clap::{Args, Subcommand};
use quorumscale_admin::policy::groups::{GroupChange, Groups};
use quorumscale_api::route::V1;
use serde_json::Value;

pub(super) const EXAMPLES: &[&str] = &[
    "groups create support",
    "groups add-members support alice",
    "groups remove-members support alice",
    "groups delete support",
];

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// List the groups of the policy and of identity providers, with their members
    #[command(visible_alias = "ls")]
    List,
    /// Add a group to the policy
    Create {
        #[arg(value_name = "GROUP")]
        name: String,
        #[arg(value_name = "[USER...]")]
        users: Vec<String>,
    },
    /// Add users to a group, by name or email address
    AddMembers(Members),
    /// Remove users from a group
    RemoveMembers(Members),
    /// Delete a group from the policy
    Delete {
        #[arg(value_name = "GROUP")]
        name: String,
    },
}

#[derive(Debug, Args)]
pub(super) struct Members {
    #[arg(value_name = "GROUP")]
    name: String,
    #[arg(value_name = "USER...", required = true)]
    users: Vec<String>,
}

pub(super) async fn run(context: &mut Context<'_>, command: Command) -> Result<(), Error> {
    let (name, change, text) = match command {
        Command::List => return list(context).await,
        Command::Delete { name } => {
            context.require_confirmation(&format!("Delete the group {name:?}?"))?;
            let response: Value = context.client()?.call("deleting the group", V1::deleteGroup.at([&name])).await?;
            return context.show("Group deleted", &response);
        }
        Command::Create { name, users } => {
            (name, GroupChange { create: true, add: users, remove: Vec::new() }, "Group created")
        }
        Command::AddMembers(Members { name, users }) => {
            (name, GroupChange { add: users, ..Default::default() }, "Members added")
        }
        Command::RemoveMembers(Members { name, users }) => {
            (name, GroupChange { remove: users, ..Default::default() }, "Members removed")
        }
    };
    let response: Value = context.client()?.send("changing the group", V1::changeGroup.at([&name]), &change).await?;
    context.show(text, &response)
}

async fn list(context: &mut Context<'_>) -> Result<(), Error> {
    let Groups { groups } = context.client()?.call("listing groups", V1::listGroups).await?;
    let mut table = Table::new(&["Group", "Managed in", "Members"]);
    for group in &groups {
        let members = Cell::list(&Vec::from_iter(
            group.members.values().cloned().chain(group.unmatched.iter().map(|it| format!("{it} (no user)"))),
        ));
        table.row(vec![
            group.name.as_str().into(),
            if group.in_policy { "policy" } else { "identity provider" }.into(),
            members,
        ]);
    }
    let empty = format!("There are no groups. To add one, run: {} groups create NAME USER...", context.invocation());
    context.show(if groups.is_empty() { empty } else { table.render(context.terminal.style()) }, &groups)
}
