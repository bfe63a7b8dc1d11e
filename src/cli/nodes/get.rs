//! The `nodes get` command.

use super::wireguard::PeerSettings;
use super::{NodeResponse, NodeSelector, attributes, description, health, labels, show};
use crate::cli::context::Context;
use crate::cli::error::Error;
use clap::Args;
use jiff::Timestamp;
use quorumscale_api::route::V1;
use quorumscale_api::types::{Machine, MachineDetails, NodeAttribute, NodeHealth, NodeHealthStatus};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const ACTION: &str = "getting node";

#[derive(Debug, Args)]
pub(super) struct Get {
    #[command(flatten)]
    selector: NodeSelector,
    /// Include the full description in piped output and JSON
    #[arg(long)]
    details: bool,
}

/// Everything that the server reports about a node.
pub(super) struct NodeInfo {
    pub machine: Machine,
    pub connection: Connection,
    pub health: Option<NodeHealth>,
    pub attributes: Vec<NodeAttribute>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Connection {
    pub replicas: Vec<u64>,
    pub relay: Option<Relay>,
    pub messages: Vec<String>,
    pub endpoints: Vec<String>,
    pub warnings: Vec<String>,
    pub wireguard: Option<PeerSettings>,
}

#[derive(Deserialize, Serialize)]
pub(super) struct Relay {
    pub name: String,
    pub region: u32,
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

impl NodeInfo {
    /// Returns the node's row of Headscale's table, followed by one line for each message.
    fn piped_text(&self, now: Timestamp) -> String {
        let (node, connection) = (&self.machine.node, &self.connection);
        let mut lines = vec![show::nodes(std::slice::from_ref(node), now).piped()];
        lines.extend(connection.messages.iter().cloned());
        if node.wireguard {
            lines.push(format!("Endpoint: {}", connection.endpoints.join(", ")));
            lines.extend(connection.wireguard.iter().flat_map(|settings| settings.lines(node)));
        }
        lines.extend(connection.warnings.iter().map(|warning| format!("Warning: {warning}")));
        lines.extend(
            self.health
                .iter()
                .filter(|health| connection.warnings.is_empty() || !health.warnings.is_empty())
                .flat_map(health::lines),
        );
        lines.extend(self.attributes.iter().map(attributes::line));
        lines.join("\n")
    }

    fn payload(&self, with_details: bool) -> Value {
        let Self { machine, connection, health, attributes } = self;
        let mut payload = if with_details { json!(machine) } else { json!(machine.node) };
        payload["messages"] = json!(connection.messages);
        if let Some(settings) = &connection.wireguard {
            payload["wireguardSettings"] = json!(settings);
        }
        if machine.node.wireguard || with_details || !connection.warnings.is_empty() {
            payload["endpoints"] = json!(connection.endpoints);
            payload["warnings"] = json!(connection.warnings);
        }
        if with_details {
            payload["relay"] = json!(connection.relay);
            payload["replicas"] = json!(connection.replicas);
        }
        if let Some(health) = health {
            payload["health"] = json!({ "omitted": health.omitted, "warnings": health.warnings });
        }
        if !attributes.is_empty() {
            payload["attributes"] = json!(attributes);
        }
        payload
    }
}
