//! Finds the node that a command's flags select.
//!
//! Only exact names and addresses match, and both are unique in a tailnet. Host names never match, because any node can
//! report the host name of another.

use super::NodeList;
use crate::cli::client::{Client, with_query};
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::identifier::{self, Identifier};
use crate::cli::suggest;
use crate::cli::table::sanitize;
use clap::Args;
use quorumscale_api::types::{MachineList, Node};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The path of the paged list of nodes, which release 0.2.0 does not have.
pub(super) const MACHINES: &str = "/api/v1/machines";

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

    /// Looks up the node and returns the path of one of its operations.
    pub(super) async fn path(&self, context: &Context<'_>, suffix: &str) -> Result<String, Error> {
        Ok(node_path(self.id(context).await?, suffix))
    }
}

pub(super) fn node_path(id: u64, suffix: &str) -> String {
    format!("/api/v1/node/{id}{suffix}")
}

/// Returns a node's ID. Only a name or an address needs a request.
pub(in crate::cli) async fn id_of(context: &Context<'_>, node: &Identifier) -> Result<u64, Error> {
    let name = match node {
        Identifier::Id(id) => return Ok(*id),
        Identifier::Name(name) => name,
    };
    let client = context.client()?;
    let problem = match find(&client, name).await?.as_slice() {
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

async fn find(client: &Client, name: &str) -> Result<Vec<Node>, Error> {
    match search(client, "name", name).await {
        Err(error) if error.is_not_found() => {
            let NodeList { mut nodes } = client.get(ACTION, "/api/v1/node").await?;
            nodes.retain(|node| match name.parse::<IpAddr>() {
                Ok(address) => node.ip_addresses.contains(&address.to_string()),
                Err(_) => node.given_name.eq_ignore_ascii_case(name),
            });
            Ok(nodes)
        }
        result => result,
    }
}

async fn search(client: &Client, filter: &str, text: &str) -> Result<Vec<Node>, Error> {
    let found: MachineList = client.get(ACTION, &with_query(MACHINES, &[(filter, text), ("limit", "5")])).await?;
    Ok(found.machines.into_iter().map(|machine| machine.node).collect())
}

async fn suggestion(client: &Client, typed: &str) -> Option<String> {
    let mut names = BTreeSet::new();
    for term in suggest::search_terms(typed) {
        let path = with_query(MACHINES, &[("search", term.as_str()), ("limit", "1000")]);
        let found: MachineList = client.get(ACTION, &path).await.ok()?;
        names.extend(found.machines.into_iter().map(|machine| machine.node.given_name));
    }
    suggest::names(typed, &names)
}

fn candidates(nodes: &[Node]) -> String {
    let describe = |node: &Node| format!("ID {}: {} ({})", node.id, node.given_name, node.ip_addresses.join(", "));
    nodes.iter().map(|node| format!("\n  {}", sanitize(&describe(node)))).collect()
}
