//! The `nodes add-wireguard` command.

mod args;
mod file;
mod peer_list;

pub(super) use args::Add;

use crate::cli::client::Client;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::table::{Cell, Table};
use quorumscale_api::route::V1;
use quorumscale_api::types::Node;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The settings of an existing peer.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PeerSettings {
    pub masquerade_addresses: Vec<String>,
    pub dns: Vec<String>,
    pub jailed: bool,
}

impl PeerSettings {
    /// Returns the lines that `nodes get` prints.
    pub(super) fn lines(&self, node: &Node) -> Vec<String> {
        let lists = [
            ("Routes", &node.available_routes),
            ("Masquerade addresses", &self.masquerade_addresses),
            ("DNS", &self.dns),
        ];
        let lists = lists.into_iter().filter(|(_, items)| !items.is_empty());
        let jailed = format!("Jailed: {}", if self.jailed { "yes" } else { "no" });
        lists.map(|(label, items)| format!("{label}: {}", items.join(", "))).chain([jailed]).collect()
    }
}

#[derive(Deserialize)]
struct Added {
    nodes: Vec<Node>,
    #[serde(default)]
    warnings: Vec<String>,
}

pub(super) async fn add(context: &mut Context<'_>, args: &Add) -> Result<(), Error> {
    let (peers, notes) = match (&args.name, &args.file) {
        (_, Some(path)) => {
            let read = file::read(path, args).await;
            read.map_err(|error| Error::message(format!("reading {}: {error}", path.display())))?
        }
        _ if args.has_list_flags() => {
            return Err(Error::message("--provider and --port require --file with a server list"));
        }
        (Some(_), None) => (vec![args.fields().into()], Vec::new()),
        (None, None) => return Err(Error::message("specify either a peer NAME or --file with a list of peers")),
    };
    let print_notes = |context: &mut Context| notes.iter().for_each(|note| context.eprintln(&format!("Note: {note}")));
    if args.dry_run {
        print_notes(context);
        let table = table(&peers).render(context.terminal.style());
        return context.show(format!("{table}Nothing was added: --dry-run"), &peers);
    }
    let body = json!({ "peers": peers, "replace": args.replace });
    let Added { nodes, warnings } =
        context.client()?.send("adding WireGuard peers", V1::addWireguardPeers, &body).await?;
    print_notes(context);
    warnings.iter().for_each(|warning| context.warn(warning));
    let (done, id) = match &nodes[..] {
        [node] => (
            format!(
                "WireGuard peer {} is node {}, with the addresses {}.",
                node.given_name,
                node.id,
                node.ip_addresses.join(", ")
            ),
            &*node.id,
        ),
        _ => {
            let mut table = Table::new(&["ID", "Name"]);
            nodes.iter().for_each(|node| table.row(vec![node.id.as_str().into(), node.given_name.as_str().into()]));
            (format!("Added {} WireGuard peers.\n{}", nodes.len(), table.render(context.terminal.style())), "ID")
        }
    };
    context.show(
        format!(
            "{done}\nNext, add the client keys to the peer's configuration: {} nodes wireguard-config -i {id}",
            context.invocation()
        ),
        &nodes,
    )
}

/// Warns after a DNS change if clients now ignore the resolvers of WireGuard peers.
pub(in crate::cli) async fn warn_about_peer_dns(context: &mut Context<'_>, client: &Client) {
    #[derive(Deserialize)]
    struct Warnings {
        warnings: Vec<String>,
    }
    // The change has succeeded, so the command must not fail if this check does.
    if let Ok(Warnings { warnings }) = client.call("checking WireGuard peers", V1::listWireguardWarnings).await {
        warnings.iter().for_each(|warning| context.warn(warning));
    }
}

fn table(peers: &[Value]) -> Table {
    let mut table = Table::new(&["Name", "Endpoints", "Routes", "Masquerade addresses", "DNS", "Country", "City"]);
    for peer in peers {
        let cell = |field: &str| match &peer[field] {
            Value::Array(items) => {
                Cell::list(&items.iter().filter_map(Value::as_str).map(String::from).collect::<Vec<_>>())
            }
            other => other.as_str().unwrap_or_default().into(),
        };
        table.row(["name", "endpoints", "routes", "masqueradeAddresses", "dns", "country", "city"].map(cell).into());
    }
    table
}
