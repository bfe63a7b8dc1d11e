//! The `addresses` commands.

use super::context::Context;
use super::error::Error;
use super::go_format;
use super::table::Table;
use clap::{Args, Subcommand};
use quorumscale_api::route::V1;
use quorumscale_api::types::Reservations;
use serde_json::{Value, json};

pub(super) const EXAMPLES: &[&str] =
    &["addresses reserve 100.64.8.0/24 --comment servers", "addresses release 100.64.8.0/24"];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List reserved addresses
    #[command(visible_alias = "ls")]
    List,
    /// Exclude an address or prefix from automatic assignment; "nodes set-ip" can still assign it
    Reserve {
        #[arg(value_name = "PREFIX")]
        prefix: String,
        /// Reason for the reservation
        #[arg(long, value_name = "string", default_value = "")]
        comment: String,
    },
    /// Remove a reservation
    Release {
        #[arg(value_name = "PREFIX")]
        prefix: String,
    },
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    let client = context.client()?;
    match group.command {
        Command::List => {
            let Reservations { reservations } = client.call("listing reservations", V1::listReservations).await?;
            let mut table = Table::new(&["Prefix", "Comment", "Created"]);
            for reservation in &reservations {
                table.row(vec![
                    reservation.prefix.as_str().into(),
                    reservation.comment.as_str().into(),
                    go_format::table_time(&reservation.created_at).into(),
                ]);
            }
            context.show(table.render(context.terminal.style()), &reservations)
        }
        Command::Reserve { prefix, comment } => {
            let response: Value = client
                .send("reserving addresses", V1::reserveAddresses, &json!({ "prefix": prefix, "comment": comment }))
                .await?;
            context.show(format!("{prefix} reserved"), &response)
        }
        Command::Release { prefix } => {
            let response: Value =
                client.call("releasing addresses", V1::releaseAddresses.param("prefix", &prefix)).await?;
            context.show(format!("{prefix} released"), &response)
        }
    }
}
