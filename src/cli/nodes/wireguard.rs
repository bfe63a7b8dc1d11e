//! The `nodes add-wireguard` command.

mod file;
mod peer_list;

use crate::cli::client::Client;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::go_format;
use crate::cli::table::{Cell, Table};
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_api::types::Node;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::num::NonZeroU16;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(super) struct Add {
    #[arg(value_name = "NAME")]
    name: Option<String>,
    /// wg-quick file, server list of Mullvad or gluetun, or list of peers in YAML or JSON
    #[arg(short, long, value_name = "string")]
    file: Option<PathBuf>,
    /// WireGuard public key of the peer, in base64
    #[arg(long, value_name = "string")]
    public_key: Option<String>,
    /// Address that the peer listens on, as IP:PORT
    #[arg(long, value_name = "strings", value_parser = go_format::strings)]
    endpoint: Vec<Vec<String>>,
    /// Name or ID of the user who owns the peer
    #[arg(short, long, value_name = "string")]
    user: Option<String>,
    /// Tags to assign to the peer
    #[arg(short, long, value_name = "strings", value_parser = go_format::strings)]
    tags: Vec<Vec<String>>,
    /// Subnets that the peer routes; 0.0.0.0/0 makes it an exit node
    #[arg(short, long, value_name = "strings", value_parser = go_format::strings)]
    routes: Vec<Vec<String>>,
    /// Source address that the peer expects from clients: IP for all, or NODE=IP for one
    #[arg(long, value_name = "strings", value_parser = go_format::strings)]
    masquerade_address: Vec<Vec<String>>,
    /// DNS resolvers that clients use while the peer is their exit node
    #[arg(long, value_name = "strings", value_parser = go_format::strings)]
    dns: Vec<Vec<String>>,
    /// Block incoming connections from the peer, regardless of the policy
    #[arg(long)]
    jailed: bool,
    /// Country name that clients display, or a country to select from a server list
    #[arg(long, value_name = "string")]
    country: Vec<String>,
    /// Two-letter country code
    #[arg(long, value_name = "string")]
    country_code: Vec<String>,
    /// City name that clients display, or a city to select from a server list
    #[arg(long, value_name = "string")]
    city: Vec<String>,
    /// Provider to select from gluetun's list of all providers
    #[arg(long, value_name = "string")]
    provider: Option<String>,
    /// Port of the servers in a server list (default: the provider's usual port)
    #[arg(long, value_name = "uint")]
    port: Option<NonZeroU16>,
    /// Replace the settings of a WireGuard peer with the same name
    #[arg(long)]
    replace: bool,
    /// List the peers without contacting the server
    #[arg(long)]
    dry_run: bool,
}

impl Add {
    /// Returns the flags as the fields of a peer in the API.
    fn fields(&self) -> Map<String, Value> {
        let fields = [
            ("name", json!(self.name)),
            ("publicKey", json!(self.public_key)),
            ("endpoints", json!(self.endpoint.concat())),
            ("user", json!(self.user)),
            ("tags", json!(self.tags.concat())),
            ("routes", json!(self.routes.concat())),
            ("masqueradeAddresses", json!(self.masquerade_address.concat())),
            ("dns", json!(self.dns.concat())),
            ("jailed", json!(self.jailed)),
            ("country", json!(self.country.last())),
            ("countryCode", json!(self.country_code.last())),
            ("city", json!(self.city.last())),
        ];
        fields.into_iter().map(|(name, value)| (name.into(), value)).collect()
    }

    fn has_list_flags(&self) -> bool {
        self.provider.is_some() || self.port.is_some()
    }
}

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
