//! The `auth` commands, which list, approve or reject pending logins and SSH checks.

mod list;

use super::context::Context;
use super::error::Error;
use super::users;
use clap::{Args, Subcommand};
use quorumscale_api::route::{Route, V1};
use quorumscale_api::types::Node;
use serde::Deserialize;
use serde_json::{Value, json};

pub(super) const EXAMPLES: &[&str] =
    &["auth list", "auth register --user alice --auth-id KEY", "auth approve --auth-id KEY"];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List pending logins and SSH checks, oldest first
    ///
    /// Anyone who can reach the server can start a login under any name. Before you register a node, compare its auth ID
    /// with the one that the client shows.
    #[command(visible_alias = "ls")]
    List,
    /// Register a pending node to a user
    Register(Register),
    /// Approve a pending SSH check
    ///
    /// To accept a pending login, use "auth register".
    Approve(Selector),
    /// Reject a pending login or SSH check
    Reject(Selector),
}

#[derive(Debug, Args)]
struct Register {
    /// Name of the user who will own the node
    #[arg(short, long, value_name = "string", required = true)]
    user: String,
    /// ID of the pending login, shown on the client's login page
    #[arg(long, value_name = "string", required = true)]
    auth_id: String,
}

#[derive(Debug, Args)]
struct Selector {
    /// ID of the pending login
    #[arg(long, value_name = "string", required = true)]
    auth_id: String,
}

#[derive(Deserialize)]
pub(super) struct RegisteredNode {
    pub(super) node: Node,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::List => list::run(context).await,
        Command::Register(args) => {
            let body = json!({ "user": args.user, "authId": args.auth_id });
            let registered = context.client()?.send("registering node", V1::authRegister, &body).await;
            let response: RegisteredNode = users::explain_unknown(context, &args.user, false, registered).await?;
            show_registered(context, &response.node)
        }
        Command::Approve(selector) => decide(context, V1::authApprove, "Auth request approved", selector).await,
        Command::Reject(selector) => decide(context, V1::authReject, "Auth request rejected", selector).await,
    }
}

pub(super) fn show_registered(context: &mut Context<'_>, node: &Node) -> Result<(), Error> {
    context.show(format!("Node {} registered", node.given_name), node)
}

async fn decide(context: &mut Context<'_>, route: Route, done: &str, selector: Selector) -> Result<(), Error> {
    let body = json!({ "authId": selector.auth_id });
    let response: Value = context.client()?.send("updating auth request", route, &body).await?;
    context.show(done, &response)
}
