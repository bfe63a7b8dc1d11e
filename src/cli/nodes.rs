//! The `nodes` commands.

mod attributes;
mod health;
mod show;
mod update_client;
mod wireguard;

pub(super) use wireguard::warn_about_peer_dns;

use super::auth::{RegisteredNode, show_registered};
use super::client::segment;
use super::context::Context;
use super::error::Error;
use super::{go_format, users};
use clap::{Args, Subcommand};
use quorumscale_api::types::{Node, NodeHealthStatus, WireguardConfig};
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List nodes
    #[command(visible_aliases = ["ls", "show"])]
    List(List),
    /// List advertised and approved routes
    #[command(visible_aliases = ["lsr", "routes"])]
    ListRoutes(RouteFilter),
    /// Show a node and its client's messages and health warnings
    Get(Selector),
    /// Register a pending node to a user (deprecated: use "auth register")
    #[command(hide = true)]
    Register(Register),
    /// Approve a node that is waiting for device approval
    Approve(Approve),
    /// Expire a node's key, or change when it expires
    #[command(visible_aliases = ["logout", "exp", "e"])]
    Expire(Expire),
    /// Rename a node
    Rename(Rename),
    /// Change a node's IPv4 address, IPv6 address or both
    SetIp(SetIp),
    /// Delete a node
    #[command(visible_alias = "del")]
    Delete(Selector),
    /// Replace a node's tags
    #[command(visible_aliases = ["tags", "t"])]
    Tag(Tag),
    /// Replace a node's approved routes
    ApproveRoutes(ApproveRoutes),
    /// Update the Tailscale client on one node, or on many in batches
    ///
    /// Each node must be connected and must allow updates ("tailscale set --auto-update"). It installs the latest version
    /// that is available to it. For several nodes, the command waits for each batch to reconnect, stops if an update
    /// fails, and reports the result for each node.
    UpdateClient(Box<update_client::UpdateClient>),
    /// Manage a node's posture attributes
    Attributes(attributes::Group),
    /// Add a plain WireGuard peer, such as a router or a commercial VPN server
    AddWireguard(Box<wireguard::Add>),
    /// Print the client keys and addresses to configure on a WireGuard peer
    WireguardConfig(Selector),
    /// Assign missing IP addresses and remove those whose family has no prefix
    #[command(name = "backfillips")]
    BackfillIps,
}

#[derive(Debug, Args)]
struct List {
    /// Filter by user name
    #[arg(short, long, value_name = "string", default_value = "")]
    user: String,
    /// Read the replica's local data, which may be out of date; works without a quorum, over the local socket only
    #[arg(long)]
    stale: bool,
    /// Show only nodes that are waiting for approval
    #[arg(long)]
    pending: bool,
}

#[derive(Debug, Args)]
struct RouteFilter {
    /// Filter by node ID
    #[arg(short, long, value_name = "uint", default_value = "0", value_parser = go_format::uint)]
    identifier: u64,
}

#[derive(Debug, Args)]
struct Selector {
    /// Node ID
    #[arg(short, long, value_name = "uint", required = true, value_parser = go_format::uint)]
    identifier: u64,
}

#[derive(Debug, Args)]
struct Register {
    /// Name of the user who will own the node
    #[arg(short, long, value_name = "string", required = true)]
    user: String,
    /// Registration key, shown on the client's login page
    #[arg(short, long, value_name = "string", required = true)]
    key: String,
}

#[derive(Debug, Args)]
struct Approve {
    #[command(flatten)]
    selector: Selector,
    /// Revoke the node's access until it is approved again
    #[arg(long)]
    revoke: bool,
}

#[derive(Debug, Args)]
struct Expire {
    #[command(flatten)]
    selector: Selector,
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

#[derive(Debug, Args)]
struct Rename {
    #[arg(value_name = "NEW_NAME")]
    new_name: Option<String>,
    #[command(flatten)]
    selector: Selector,
    /// Make the name follow the node's host name again
    #[arg(long)]
    reset: bool,
}

#[derive(Debug, Args)]
struct SetIp {
    #[arg(value_name = "ADDRESS", required = true)]
    addresses: Vec<String>,
    #[command(flatten)]
    selector: Selector,
}

#[derive(Debug, Args)]
struct Tag {
    #[command(flatten)]
    selector: Selector,
    /// Complete list of tags for the node
    #[arg(short, long, value_name = "strings", value_parser = go_format::strings)]
    tags: Vec<Vec<String>>,
}

#[derive(Debug, Args)]
struct ApproveRoutes {
    #[command(flatten)]
    selector: Selector,
    /// Complete list of routes to approve; an empty value removes all approvals
    #[arg(short, long, value_name = "strings", value_parser = go_format::strings)]
    routes: Vec<Vec<String>>,
}

#[derive(Deserialize)]
struct NodeResponse {
    node: Node,
}

#[derive(Deserialize)]
struct NodeList {
    nodes: Vec<Node>,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::List(args) => list(context, &args).await,
        Command::ListRoutes(selector) => list_routes(context, selector.identifier).await,
        Command::Get(selector) => get(context, &selector).await,
        Command::Register(args) => register(context, &args).await,
        Command::Approve(Approve { selector, revoke }) => {
            let response: NodeResponse = context
                .client()?
                .post("approving node", &selector.path("/approve"), &json!({ "revoke": revoke }))
                .await?;
            let done = match revoke {
                true => format!(
                    "has no access until you run \"{} nodes approve -i {}\"",
                    context.invocation(),
                    response.node.id
                ),
                false => "approved".into(),
            };
            context.show(format!("Node {} {done}", response.node.given_name), &response.node)
        }
        Command::Expire(args) if args.enable => enable_expiry(context, &args).await,
        Command::Expire(args) => expire(context, &args).await,
        Command::Rename(Rename { reset: true, new_name: Some(name), .. }) => {
            Err(Error::message(format!("--reset cannot be combined with the name {name:?}: use only one of them")))
        }
        Command::Rename(Rename { reset: true, selector, .. }) => {
            let NodeResponse { node } =
                context.client()?.post("resetting the name", &selector.path("/reset_name"), &json!({})).await?;
            context.show(format!("Node {} follows its host name again", node.given_name), &node)
        }
        Command::Rename(args) => rename(context, &args).await,
        Command::SetIp(args) => set_ip(context, &args).await,
        Command::Delete(selector) => delete(context, &selector).await,
        Command::Tag(args) => {
            let body = json!({ "tags": args.tags.concat() });
            let path = args.selector.path("/tags");
            update(context, "setting tags", &path, &body).await
        }
        Command::ApproveRoutes(args) => {
            let body = json!({ "routes": args.routes.concat() });
            let path = args.selector.path("/approve_routes");
            update(context, "setting approved routes", &path, &body).await
        }
        Command::UpdateClient(args) => update_client::run(context, &args).await,
        Command::Attributes(group) => attributes::run(context, group).await,
        Command::AddWireguard(args) => wireguard::add(context, &args).await,
        Command::WireguardConfig(selector) => {
            let response: WireguardConfig = context.client()?.get("getting node", &selector.path("/wireguard")).await?;
            context.show(&response.config, &response)
        }
        Command::BackfillIps => backfill_ips(context).await,
    }
}

impl Selector {
    fn path(&self, suffix: &str) -> String {
        format!("/api/v1/node/{}{suffix}", self.identifier)
    }
}

async fn update(context: &mut Context<'_>, action: &'static str, path: &str, body: &Value) -> Result<(), Error> {
    let response: NodeResponse = context.client()?.post(action, path, body).await?;
    context.show("Node updated", &response.node)
}

async fn list(context: &mut Context<'_>, List { user, stale, pending }: &List) -> Result<(), Error> {
    let filter = (!user.is_empty()).then(|| format!("user={}", segment(user)));
    let query: Vec<String> = filter.into_iter().chain(stale.then(|| "stale=true".into())).collect();
    let query = if query.is_empty() { String::new() } else { format!("?{}", query.join("&")) };
    let listed = context.client()?.get("listing nodes", &format!("/api/v1/node{query}")).await;
    let listed = listed.map_err(|error| error.suggest_stale(*stale));
    let mut response: NodeList = users::explain_unknown(context, user, *stale, listed).await?;
    response.nodes.retain(|node| node.awaits_approval || !pending);
    let table = show::nodes(&response.nodes, jiff::Timestamp::now());
    context.show(table.render(context.terminal.color), &response.nodes)
}

#[derive(Deserialize)]
struct Connection {
    messages: Vec<String>,
    #[serde(default)]
    endpoints: Vec<String>,
    #[serde(default)]
    warnings: Vec<String>,
    wireguard: Option<wireguard::PeerSettings>,
}

async fn get(context: &mut Context<'_>, selector: &Selector) -> Result<(), Error> {
    let client = context.client()?;
    let NodeResponse { node } = client.get("getting node", &selector.path("")).await?;
    let Connection { messages, endpoints, warnings, wireguard } =
        client.get("getting node", &selector.path("/connection")).await?;
    let mut payload = json!(node);
    payload["messages"] = json!(messages);
    let mut lines = messages;
    if node.wireguard {
        lines.push(format!("Endpoint: {}", endpoints.join(", ")));
        if let Some(settings) = wireguard {
            lines.extend(settings.lines(&node));
            payload["wireguardSettings"] = json!(settings);
        }
        lines.extend(warnings.iter().map(|warning| format!("Warning: {warning}")));
        payload["endpoints"] = json!(endpoints);
        payload["warnings"] = json!(warnings);
    }
    let health = if node.online { health::fetch(&client, selector).await } else { None };
    match health {
        Some(health) if health.status == NodeHealthStatus::Reported => {
            lines.extend(health::lines(&health));
            payload["health"] = json!({ "omitted": health.omitted, "warnings": health.warnings });
        }
        Some(health) if health.status == NodeHealthStatus::Unavailable => {
            context.warn(&format!("the node's health is unknown: {}", health.message));
        }
        _ => {}
    }
    let attributes = attributes::custom(&client, selector).await?;
    if !attributes.is_empty() {
        lines.extend(attributes.iter().map(attributes::line));
        payload["attributes"] = json!(attributes);
    }
    let table = show::nodes(&[node], jiff::Timestamp::now()).render(context.terminal.color);
    context.show([vec![table], lines].concat().join("\n"), &payload)
}

async fn list_routes(context: &mut Context<'_>, identifier: u64) -> Result<(), Error> {
    let mut response: NodeList = context.client()?.get("listing nodes", "/api/v1/node").await?;
    response.nodes.retain(|node| {
        let is_match = identifier == 0 || node.id == identifier.to_string();
        is_match
            && !(node.approved_routes.is_empty() && node.available_routes.is_empty() && node.subnet_routes.is_empty())
    });
    context.show(show::routes(&response.nodes).render(context.terminal.color), &response.nodes)
}

async fn register(context: &mut Context<'_>, args: &Register) -> Result<(), Error> {
    context.eprintln(&format!(
        "Command \"register\" is deprecated, use '{} auth register --auth-id <id> --user <user>' instead",
        context.program
    ));
    let path = format!("/api/v1/node/register?user={}&key={}", segment(&args.user), segment(&args.key));
    let registered = context.client()?.post("registering node", &path, &json!({})).await;
    let response: RegisteredNode = users::explain_unknown(context, &args.user, false, registered).await?;
    show_registered(context, &response.node)
}

async fn expire(context: &mut Context<'_>, args: &Expire) -> Result<(), Error> {
    let (body, done) = if args.disable {
        (json!({ "disableExpiry": true }), "Node expiry disabled")
    } else if args.expiry.is_empty() {
        (json!({}), "Node expired")
    } else {
        let when =
            go_format::time(&args.expiry).map_err(|error| Error::message(format!("parsing expiry time: {error}")))?;
        let done = if when > jiff::Timestamp::now() { "Node expiration updated" } else { "Node expired" };
        (json!({ "expiry": when.to_string() }), done)
    };
    let response: NodeResponse = context.client()?.post("expiring node", &args.selector.path("/expire"), &body).await?;
    context.show(done, &response.node)
}

async fn enable_expiry(context: &mut Context<'_>, args: &Expire) -> Result<(), Error> {
    if args.disable || !args.expiry.is_empty() {
        return Err(Error::message("--enable cannot be combined with --disable or --expiry: use only one of them"));
    }
    let NodeResponse { node } =
        context.client()?.post("enabling key expiry", &args.selector.path("/enable_expiry"), &json!({})).await?;
    let result = match node.expiry.as_deref().and_then(|time| time.parse::<jiff::Timestamp>().ok()) {
        Some(time) if time > jiff::Timestamp::now() => format!("the key expires at {time:.0}"),
        Some(_) => "the earlier expiry time has passed, so the node must log in again".into(),
        None => "the key does not expire while the setting node.expiry is 0".into(),
    };
    context.show(format!("Node expiry enabled: {result}"), &node)
}

async fn rename(context: &mut Context<'_>, args: &Rename) -> Result<(), Error> {
    let new_name = args.new_name.as_deref().filter(|name| !name.is_empty());
    let new_name = new_name.ok_or_else(|| Error::message("missing argument NEW_NAME: specify the node's new name"))?;
    let path = args.selector.path(&format!("/rename/{}", segment(new_name)));
    let response: NodeResponse = context.client()?.post("renaming node", &path, &json!({})).await?;
    context.show("Node renamed", &response.node)
}

async fn set_ip(context: &mut Context<'_>, args: &SetIp) -> Result<(), Error> {
    let mut body = serde_json::Map::new();
    for address in args.addresses.iter().flat_map(|text| text.split(',')) {
        let family = if address.contains(':') { "ipv6" } else { "ipv4" };
        if let Some(other) = body.insert(family.into(), address.into()) {
            return Err(Error::message(format!(
                "a node can have only one address per family: choose {other} or {address:?}"
            )));
        }
    }
    let NodeResponse { node } =
        context.client()?.post("setting addresses", &args.selector.path("/ip"), &Value::Object(body)).await?;
    context.show(format!("Node {} has the addresses {}", node.given_name, node.ip_addresses.join(", ")), &node)
}

async fn delete(context: &mut Context<'_>, selector: &Selector) -> Result<(), Error> {
    let client = context.client()?;
    let found: NodeResponse = client.get("getting node", &selector.path("")).await?;
    if !context.confirm(&format!("Do you want to remove the node {}?", found.node.given_name)) {
        return context.show("Node not deleted", &json!({ "Result": "Node not deleted" }));
    }
    let _: Value = client.delete("deleting node", &selector.path("")).await?;
    context.show("Node deleted", &json!({ "Result": "Node deleted" }))
}

async fn backfill_ips(context: &mut Context<'_>) -> Result<(), Error> {
    if !context.confirm("Are you sure that you want to assign/remove IPs to/from nodes?") {
        return Ok(());
    }
    let path = "/api/v1/node/backfillips?confirmed=true";
    let response: Value = context.client()?.post("backfilling IPs", path, &json!({})).await?;
    context.show("Node IPs backfilled successfully", &response)
}
