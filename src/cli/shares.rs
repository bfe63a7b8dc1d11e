//! The `shares` commands.

use super::context::Context;
use super::error::Error;
use super::identifier::{self, Identifier};
use super::table::{Cell, Table, sanitize};
use super::{nodes, relative_time, users};
use clap::{Args, Subcommand};
use jiff::Timestamp;
use quorumscale_api::route::V1;
use quorumscale_api::shares::{GuestNode, ReceivedShare, SentShare, ShareList};
use serde_json::{Value, json};

pub(super) const EXAMPLES: &[&str] = &[
    "shares create laptop --ports 443 --reusable",
    "shares accept CODE --tailnet lab --user grace",
    "shares delete 1",
];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Print a code with which another tailnet gets access to a node
    ///
    /// NODE is a name, ID or address. The code is valid for 30 days. The node cannot open connections back.
    Create {
        #[arg(value_name = "NODE", value_parser = identifier::parse)]
        node: Identifier,
        /// Let several users accept the code
        #[arg(long)]
        reusable: bool,
        /// Let the recipients use the node as an exit node
        #[arg(long)]
        exit_node: bool,
        /// Ports to share, such as 443,8000-8099 (default: those that rules for autogroup:shared allow)
        #[arg(long, value_name = "strings", value_delimiter = ',')]
        ports: Vec<String>,
    },
    /// Give a user's nodes access to a node that another tailnet has shared
    Accept {
        #[arg(value_name = "CODE")]
        code: String,
        /// User name or ID
        #[arg(short, long, value_name = "user", value_parser = identifier::parse)]
        user: Identifier,
    },
    /// List shares, the connected nodes of other tailnets, and this tailnet's ID
    #[command(visible_alias = "ls")]
    List,
    /// Revoke a share that this tailnet has created or accepted
    #[command(visible_aliases = ["revoke", "leave"])]
    Delete {
        #[arg(value_name = "ID")]
        id: String,
    },
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    let client = context.client()?;
    match group.command {
        Command::Create { node, reusable, exit_node, ports } => {
            let node = nodes::lookup::id_of(context, &node).await?.to_string();
            let body = json!({"nodeId": node, "isMultiUse": reusable, "allowsExitNode": exit_node, "ports": ports});
            let share: SentShare = client.send("sharing the node", V1::createShare, &body).await?;
            context.show(share.code.clone().unwrap_or_default(), &share)?;
            if share.ports.is_empty() && !exit_node {
                context
                    .warn("without --ports, this share opens only what the policy's rules for autogroup:shared allow");
            }
            if context.is_on_screen() {
                context.eprintln(&format!(
                    "\nSend this code to the other tailnet's admin, who runs \"{} shares accept CODE --user USER\".",
                    context.program
                ));
            }
            Ok(())
        }
        Command::Accept { code, user } => {
            let body = json!({"code": code, "userId": users::lookup::id_of(context, &user).await?});
            let share: ReceivedShare = client.send("accepting the share", V1::acceptShare, &body).await?;
            context.show(sanitize(&format!("The nodes of {} can now reach {}", share.user, share.node)), &share)
        }
        Command::List => {
            let list: ShareList = client.call("listing shares", V1::listShares).await?;
            let has_shares = !list.sent.is_empty() || !list.received.is_empty();
            let tables = [has_shares.then(|| shares(&list)), (!list.guests.is_empty()).then(|| guests(&list.guests))];
            let mut parts: Vec<_> =
                tables.iter().flatten().map(|table| table.render(context.terminal.style())).collect();
            parts.extend(parts.is_empty().then(|| "Nothing is shared.".to_owned()));
            let sent = list.sent.iter().map(|share| (&share.id, &share.problem));
            let all = sent.chain(list.received.iter().map(|share| (&share.id, &share.problem)));
            let inactive =
                all.filter_map(|(id, problem)| Some(format!("Share {id} is inactive: {}.", problem.as_ref()?)));
            parts.extend(inactive.map(|line| sanitize(&line)));
            parts.push(format!("In another tailnet's policy, this tailnet's externalID is \"{}\".", list.tailnet_id));
            context.show(parts.join("\n\n"), &list)
        }
        Command::Delete { id } => {
            let result: Value = client.call("ending the share", V1::endShare.at([&id])).await?;
            context.show("Share deleted", &result)
        }
    }
}

fn shares(list: &ShareList) -> Table {
    let mut table = Table::new(&["ID", "Direction", "Node", "Users", "Code expires", "Ports"]);
    for share in &list.sent {
        let expires = match share.is_open {
            true => relative_time::short(Some(&share.expires_at), Timestamp::now()),
            false if share.recipients.is_empty() || share.is_multi_use => "expired".into(),
            false => "used".into(),
        };
        let users = Cell::list(&share.recipients);
        table.row(vec![
            share.id.as_str().into(),
            "sent".into(),
            share.node.as_str().into(),
            users,
            expires.into(),
            if share.ports.is_empty() { "by policy".into() } else { Cell::list(&share.ports) },
        ]);
    }
    for ReceivedShare { id, node, user, .. } in &list.received {
        table.row([id, "received", node, user, "", ""].map(Into::into).into());
    }
    table
}

fn guests(guests: &[GuestNode]) -> Table {
    let mut table = Table::new(&["Other tailnet's node", "Address here", "Status", "Reachable from", "Can reach"]);
    for guest in guests {
        table.row(vec![
            guest.name.as_str().into(),
            guest.addresses.first().cloned().unwrap_or_default().into(),
            Cell::good(if guest.is_online { "online" } else { "offline" }, guest.is_online),
            Cell::list(&guest.reached_by),
            Cell::list(&guest.reaches),
        ]);
    }
    table
}
