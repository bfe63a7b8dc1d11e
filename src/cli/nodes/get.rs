//! The `nodes get` command.

use super::info::NodeInfo;
use super::lookup::{NodeResponse, NodeSelector};
use super::{attributes, description, health, labels};
use crate::cli::context::Context;
use crate::cli::error::Error;
use clap::Args;
use jiff::Timestamp;
use quorumscale_api::route::V1;
use quorumscale_api::types::{MachineDetails, NodeHealth, NodeHealthStatus};

const ACTION: &str = "getting node";

#[derive(Debug, Args)]
pub(super) struct Get {
    #[command(flatten)]
    selector: NodeSelector,
    /// Include the full description in piped output and JSON
    #[arg(long)]
    details: bool,
}

pub(super) async fn run(context: &mut Context<'_>, args: &Get) -> Result<(), Error> {
    let (client, id) = (context.client()?, args.selector.id(context).await?);
    let is_detailed = args.details || context.is_on_screen();
    let machine = match is_detailed {
        true => client.call::<MachineDetails>(ACTION, V1::getNodeDetails.at([&id])).await?.machine,
        false => labels::without_details(client.call::<NodeResponse>(ACTION, V1::getNode.at([&id])).await?.node),
    };
    let connection = client.call(ACTION, V1::getNodeConnection.at([&id])).await?;
    let health = if machine.node.online { health::fetch(&client, id).await } else { None };
    if let Some(NodeHealth { status: NodeHealthStatus::Unavailable, message, .. }) = &health {
        context.warn(&format!("the node's health is unknown: {message}"));
    }
    let health = health.filter(|health| health.status == NodeHealthStatus::Reported);
    let info = NodeInfo { machine, connection, health, attributes: attributes::custom(&client, id).await? };
    let now = Timestamp::now();
    let text = if is_detailed { description::render(&info, context.terminal, now) } else { info.piped_text(now) };
    context.show(text, &info.payload(args.details))
}
