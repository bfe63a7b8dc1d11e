//! A node's details from the server, and their form in piped output and JSON.

use super::wireguard::PeerSettings;
use super::{attributes, health, show};
use jiff::Timestamp;
use quorumscale_api::types::{Machine, NodeAttribute, NodeHealth};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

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

impl NodeInfo {
    /// Returns the node's row of Headscale's table, followed by one line for each message.
    pub(super) fn piped_text(&self, now: Timestamp) -> String {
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

    pub(super) fn payload(&self, with_details: bool) -> Value {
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
