//! The `nodes expire` command.

use super::lookup::{NodeResponse, NodeSelector};
use super::reusable_key;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::go_format;
use clap::Args;
use quorumscale_api::route::V1;
use serde_json::json;

const EXPIRED: &str = "Node expired";

#[derive(Debug, Args)]
pub(super) struct Expire {
    #[command(flatten)]
    selector: NodeSelector,
    /// Expiry time in RFC 3339 format, such as 2027-01-02T03:04:05Z (default: now)
    #[arg(short, long, value_name = "string", default_value = "")]
    expiry: String,
    /// Disable key expiry for the node
    #[arg(short, long)]
    disable: bool,
    /// Enable key expiry: restore the earlier expiry time, or else apply node.expiry from now
    #[arg(long)]
    enable: bool,
}

pub(super) async fn run(context: &mut Context<'_>, args: &Expire) -> Result<(), Error> {
    if args.enable { enable_expiry(context, args).await } else { expire(context, args).await }
}

async fn expire(context: &mut Context<'_>, args: &Expire) -> Result<(), Error> {
    let (body, done) = if args.disable {
        (json!({ "disableExpiry": true }), "Node expiry disabled")
    } else if args.expiry.is_empty() {
        (json!({}), EXPIRED)
    } else {
        let when =
            go_format::time(&args.expiry).map_err(|error| Error::message(format!("parsing expiry time: {error}")))?;
        let done = if when > jiff::Timestamp::now() { "Node expiration updated" } else { EXPIRED };
        (json!({ "expiry": when.to_string() }), done)
    };
    let response: NodeResponse =
        context.client()?.send("expiring node", V1::expireNode.at([&args.selector.id(context).await?]), &body).await?;
    context.show(done, &response.node)?;
    if done == EXPIRED {
        reusable_key::offer_expiry(context, &response.node).await?;
    }
    Ok(())
}

async fn enable_expiry(context: &mut Context<'_>, args: &Expire) -> Result<(), Error> {
    if args.disable || !args.expiry.is_empty() {
        return Err(Error::message("--enable cannot be combined with --disable or --expiry: use only one of them"));
    }
    let NodeResponse { node } = context
        .client()?
        .send("enabling key expiry", V1::enableNodeExpiry.at([&args.selector.id(context).await?]), &json!({}))
        .await?;
    let result = match node.expiry.as_deref().and_then(|time| time.parse::<jiff::Timestamp>().ok()) {
        Some(time) if time > jiff::Timestamp::now() => format!("the key expires at {time:.0}"),
        Some(_) => "the earlier expiry time has passed, so the node must log in again".into(),
        None => "the key does not expire while the setting node.expiry is 0".into(),
    };
    context.show(format!("Node expiry enabled: {result}"), &node)
}
