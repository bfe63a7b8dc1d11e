//! Lists the clients that have to log in again after a restore.

use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::route::operation;
use quorumscale_state::restoration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub(crate) fn operations() -> Vec<Operation> {
    vec![operation!(
        V1::listStrandedClients,
        get,
        "/cluster/stranded",
        "Lists the clients that must log in after a restore",
        list,
    )]
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct StrandedList {
    pub clients: Vec<StrandedClient>,
}

/// A client whose login is newer than the backup. It is not authenticated, and reports its own name and system.
#[derive(Deserialize, JsonSchema, Serialize)]
pub struct StrandedClient {
    pub hostname: String,
    pub os: String,
    /// The address that it connected from. Empty after the import of a tailnet.
    pub address: String,
    pub since: String,
    /// The ID of the node that the backup has for this machine, if any.
    pub node: Option<String>,
}

async fn list(ReadState(view): ReadState) -> Json<StrandedList> {
    let render = |client: &restoration::StrandedClient| StrandedClient {
        hostname: client.hostname.clone(),
        os: client.os.clone(),
        address: if client.source.is_unspecified() { String::new() } else { client.source.to_string() },
        since: client.since.to_string(),
        node: view.nodes_of_machine(&client.machine_key).next().map(|node| node.id.to_string()),
    };
    let mut clients: Vec<_> = restoration::stranded(&view).map(render).collect();
    clients.sort_by(|a, b| a.hostname.cmp(&b.hostname));
    Json(StrandedList { clients })
}
