//! Finds the node that a command's flags select.
//!
//! Only exact names and addresses match, and both are unique in a tailnet. Host names never match, because any node can
//! report the host name of another.

use crate::cli::client::Client;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::identifier::{self, Identifier};
use crate::cli::suggest;
use crate::cli::table::sanitize;
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_api::types::{MachineList, Node};
use serde::Deserialize;
use std::collections::BTreeSet;

const ACTION: &str = "looking up node";

#[derive(Debug, Args)]
pub(in crate::cli) struct NodeSelector {
    /// Node ID, name or IP address
    #[arg(short, long, value_name = "node", required = true, value_parser = identifier::parse)]
    identifier: Identifier,
}

impl NodeSelector {
    /// Returns the node's ID. A command must look it up only once, because a name can move to another node.
    pub async fn id(&self, context: &Context<'_>) -> Result<u64, Error> {
        id_of(context, &self.identifier).await
    }
}

/// Returns a node's ID. Only a name or an address needs a request.
pub(in crate::cli) async fn id_of(context: &Context<'_>, node: &Identifier) -> Result<u64, Error> {
    let name = match node {
        Identifier::Id(id) => return Ok(*id),
        Identifier::Name(name) => name,
    };
    let client = context.client()?;
    let problem = match search(&client, "name", name).await?.as_slice() {
        [Node { id, .. }] => {
            return id.parse().map_err(|_| Error::message(format!("the server returned an invalid node ID {id:?}")));
        }
        // The suggestions are optional, so a failed search doesn't replace the error.
        [] => match search(&client, "search", name).await.unwrap_or_default().as_slice() {
            [] => match suggestion(&client, name).await {
                Some(hint) => format!("node not found{hint}"),
                None => format!("node not found; run \"{} nodes list\" to see all nodes", context.invocation()),
            },
            similar => {
                format!("node not found; specify the full name or the ID. Similar nodes:{}", candidates(similar))
            }
        },
        several => format!("multiple nodes match; specify the node by ID:{}", candidates(several)),
    };
    Err(Error::message(format!("{ACTION} {name:?}: {problem}")))
}

async fn search(client: &Client, filter: &str, text: &str) -> Result<Vec<Node>, Error> {
    let found: MachineList = client.call(ACTION, V1::searchNodes.filters(&[(filter, text), ("limit", "5")])).await?;
    Ok(found.machines.into_iter().map(|machine| machine.node).collect())
}

async fn suggestion(client: &Client, typed: &str) -> Option<String> {
    let mut names = BTreeSet::new();
    for term in suggest::search_terms(typed) {
        let route = V1::searchNodes.filters(&[("search", term.as_str()), ("limit", "1000")]);
        let found: MachineList = client.call(ACTION, route).await.ok()?;
        names.extend(found.machines.into_iter().map(|machine| machine.node.given_name));
    }
    suggest::names(typed, &names)
}

fn candidates(nodes: &[Node]) -> String {
    let describe = |node: &Node| format!("ID {}: {} ({})", node.id, node.given_name, node.ip_addresses.join(", "));
    nodes.iter().map(|node| format!("\n  {}", sanitize(&describe(node)))).collect()
}

#[derive(Deserialize)]
pub(super) struct NodeResponse {
    pub node: Node,
}

#[derive(Deserialize)]
pub(super) struct NodeList {
    pub nodes: Vec<Node>,
}
