//! The `auth` commands, which list, approve or reject pending logins and SSH checks.

mod list;

use super::context::Context;
use super::error::Error;
use super::identifier::{self, Identifier};
use super::{nodes, users};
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
    ///
    /// Without --user, a machine that is already registered keeps its user or tags.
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
    /// ID, name or email address of the user who will own the node (required for a new machine)
    #[arg(short, long, value_name = "string", value_parser = super::go_format::non_blank)]
    user: Option<String>,
    /// Node to keep as it is, if the machine has several or requests other tags
    #[arg(long, value_name = "node", value_parser = identifier::parse)]
    node: Option<Identifier>,
    /// The client's login URL, or the ID at its end
    #[arg(long, value_name = "string", required = true)]
    auth_id: String,
}

#[derive(Debug, Args)]
struct Selector {
    /// The client's login URL, or the ID at its end
    #[arg(long, value_name = "string", required = true)]
    auth_id: String,
}

#[derive(Deserialize)]
pub(super) struct RegisteredNode {
    node: Node,
    effect: Option<String>,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::List => list::run(context).await,
        Command::Register(args) => {
            let user = args.user.unwrap_or_default();
            let mut body = json!({ "user": user, "authId": args.auth_id });
            if let Some(node) = &args.node {
                body["nodeId"] = nodes::id_of(context, node).await?.to_string().into();
            }
            let registered = context.client()?.send("registering node", V1::authRegister, &body).await;
            let response: RegisteredNode = users::explain_unknown(context, &user, false, registered).await?;
            show_registered(context, &response)
        }
        Command::Approve(selector) => decide(context, V1::authApprove, "Auth request approved", selector).await,
        Command::Reject(selector) => decide(context, V1::authReject, "Auth request rejected", selector).await,
    }
}

pub(super) fn show_registered(
    context: &mut Context<'_>,
    RegisteredNode { node, effect }: &RegisteredNode,
) -> Result<(), Error> {
    if let Some(effect) = effect {
        context.eprintln(&super::table::sanitize(effect));
    }
    context.show(format!("Node {} registered", node.given_name), node)
}

async fn decide(context: &mut Context<'_>, route: Route, done: &str, selector: Selector) -> Result<(), Error> {
    let body = json!({ "authId": selector.auth_id });
    let response: Value = context.client()?.send("updating auth request", route, &body).await?;
    context.show(done, &response)
}
