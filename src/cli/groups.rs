//! The `groups` commands.

use super::context::Context;
use super::error::Error;
use super::table::{Cell, Table, sanitize};
use clap::{Args, Subcommand};
use quorumscale_admin::policy::groups::{GroupChange, GroupChanged, Groups, full_name};
use quorumscale_api::route::V1;
use serde_json::{Value, json};

pub(super) const EXAMPLES: &[&str] = &[
    "groups create support",
    "groups add-members support alice",
    "groups add-members support bob --for 7d",
    "groups remove-members support alice bob",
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
    AddMembers {
        #[command(flatten)]
        members: Members,
        /// End the membership after this time, such as 7d, and leave the policy unchanged
        #[arg(long = "for", value_name = "duration")]
        duration: Option<String>,
    },
    /// Remove users from a group, and end their temporary memberships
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
    let (name, change) = match command {
        Command::List => return list(context).await,
        Command::Delete { name } => {
            context.require_confirmation(&format!("Delete the group {name:?}?"))?;
            let response: Value = context.client()?.call("deleting the group", V1::deleteGroup.at([&name])).await?;
            return context.show("Group deleted", &response);
        }
        Command::AddMembers { members: Members { name, users }, duration: Some(duration) } => {
            let body = json!({ "group": name, "users": users, "duration": duration });
            let response: Value = context.client()?.send("adding temporary members", V1::grantAccess, &body).await?;
            let text = format!("Added {} to {} for {duration}", users.join(", "), full_name(&name));
            return context.show(sanitize(&text), &response);
        }
        Command::Create { name, users } => (name, GroupChange { create: true, add: users, remove: Vec::new() }),
        Command::AddMembers { members: Members { name, users }, duration: None } => {
            (name, GroupChange { add: users, ..Default::default() })
        }
        Command::RemoveMembers(Members { name, users }) => (name, GroupChange { remove: users, ..Default::default() }),
    };
    let response: Value = context.client()?.send("changing the group", V1::changeGroup.at([&name]), &change).await?;
    let text = match serde_json::from_value::<GroupChanged>(response.clone()) {
        _ if change.create => "Group created".into(),
        Ok(changed) => summary(&full_name(&name), &changed),
        // An older server doesn't report the details.
        Err(_) => "Group changed".into(),
    };
    context.show(text, &response)
}

fn summary(group: &str, GroupChanged { added, removed, ended }: &GroupChanged) -> String {
    let parts =
        [("Added", added, "to"), ("Removed", removed, "from"), ("Ended the temporary membership of", ended, "in")];
    let lines: Vec<_> = parts
        .into_iter()
        .filter(|(_, users, _)| !users.is_empty())
        .map(|(verb, users, preposition)| sanitize(&format!("{verb} {} {preposition} {group}", users.join(", "))))
        .collect();
    if lines.is_empty() { "Nothing was changed: the group already lists these users".into() } else { lines.join("\n") }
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
