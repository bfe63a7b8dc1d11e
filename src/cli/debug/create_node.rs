//! The `debug create-node` command, which creates a pending login for tests.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::{go_format, users};
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_api::types::Node;
use serde::Deserialize;
use serde_json::json;

#[derive(Debug, Args)]
pub(super) struct CreateNode {
    /// Hostname of the node
    #[arg(long, value_name = "string", required = true)]
    name: String,
    /// ID, name or email address of an existing user
    #[arg(short, long, value_name = "string", required = true)]
    user: String,
    /// ID for the pending login: hskey-authreq- followed by 24 hexadecimal digits
    #[arg(short, long, value_name = "string", required = true)]
    key: String,
    /// Routes that the node advertises
    #[arg(short, long, value_name = "strings", value_parser = go_format::strings)]
    route: Vec<Vec<String>>,
}

#[derive(Deserialize)]
struct CreatedNode {
    node: Node,
}

pub(super) async fn run(context: &mut Context<'_>, args: CreateNode) -> Result<(), Error> {
    context.load_json_format();
    let body = json!({
        "name": args.name, "user": args.user, "key": args.key, "routes": args.route.concat()
    });
    let created = context.client()?.send("creating node", V1::debugCreateNode, &body).await;
    let response: CreatedNode = users::explain_unknown(context, &args.user, false, created).await?;
    context.show("Node created", &response.node)
}
