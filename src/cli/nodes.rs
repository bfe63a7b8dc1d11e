//! The `nodes` commands.

mod attributes;
mod description;
mod edit;
mod expire;
mod get;
mod health;
mod info;
mod labels;
mod list;
pub(super) mod lookup;
mod membership;
mod offline;
mod pending;
mod reusable_key;
mod routes;
mod show;
mod summary;
mod update_client;
mod wireguard;

pub(super) use lookup::{NodeSelector, id_of};
pub(super) use wireguard::warn_about_peer_dns;

use super::context::Context;
use super::error::Error;
use clap::{Args, Subcommand};
use quorumscale_api::route::V1;
use quorumscale_api::types::WireguardConfig;

pub(super) const EXAMPLES: &[&str] = &[
    "nodes list --user alice",
    "nodes list --os linux --status offline",
    "nodes list --search 1.102 --details -o json",
    "nodes list-routes",
    "nodes get -i laptop",
    "nodes get -i 100.64.0.1",
    "nodes pending --kind route",
    "nodes approve -i 1",
    "nodes approve -i phone --revoke",
    "nodes reject -i phone",
    "nodes expire -i 1 --expiry 2030-01-02T03:04:05Z",
    "nodes expire -i 1 --disable",
    "nodes expire -i 1 --enable",
    "nodes rename -i 1 laptop",
    "nodes rename -i 3 --reset",
    "nodes set-ip -i 1 100.64.8.1",
    "nodes set-owner -i phone --user caroline",
    "nodes delete -i phone",
    "nodes restore phone",
    "nodes stranded",
    "nodes absent --owners autogroup:member --after 30d",
    "nodes tag -i 3 -t tag:server",
    "nodes approve-routes -i gateway -r 10.0.0.0/8",
    "nodes approve-routes -i gateway --add -r 0.0.0.0/0",
    "nodes reject-routes -i gateway -r 0.0.0.0/0",
    "nodes update-client -i 1 --dry-run",
    "nodes update-client --tag tag:server --older-than 1.102.0 --batch-size 5",
    "nodes attributes list -i 1",
    "nodes attributes set -i 1 custom:oncall true --expiry 8h --comment 'database outage'",
    "nodes attributes set -i 1 custom:team web",
    "nodes attributes delete -i 1 custom:oncall",
    "nodes add-wireguard office --user alice --public-key V2lyZUd1YXJkIHBlZXIgaW4gdGhlIGV4YW1wbGVzIDE= --endpoint 192.0.2.1:51820",
    "nodes add-wireguard -f wg0.conf --user alice --jailed",
    "nodes add-wireguard -f relays.json --user alice --country se --city Stockholm --dry-run",
];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List nodes
    ///
    /// On a terminal, the table fits the window and shows each node's OS, client version and routes. Piped output has
    /// Headscale's columns. A node must match all of the given filters.
    #[command(visible_aliases = ["ls", "show"])]
    List(list::List),
    /// List advertised and approved routes
    #[command(visible_aliases = ["lsr", "routes"])]
    ListRoutes(routes::RouteFilter),
    /// Describe a node, including its client, routes, connection and health
    Get(get::Get),
    /// Register a pending node to a user (deprecated: use "auth register")
    #[command(hide = true)]
    Register(membership::Register),
    /// List the logins, nodes, routes and service hosts that are waiting for approval
    Pending(pending::Pending),
    /// Approve a node that is waiting for device approval
    Approve(membership::Approve),
    /// Reject a node that is waiting for device approval
    Reject(NodeSelector),
    /// Expire a node's key, or change when it expires
    #[command(visible_aliases = ["logout", "exp", "e"])]
    Expire(expire::Expire),
    /// Rename a node
    Rename(edit::Rename),
    /// Change a node's IPv4 address, IPv6 address or both
    SetIp(edit::SetIp),
    /// Transfer a node to another user
    ///
    /// The node keeps its name, addresses and approved routes, and does not need to log in again. It loses its custom
    /// posture attributes. A tagged node also loses its tags and stops hosting services.
    #[command(visible_alias = "move")]
    SetOwner(edit::SetOwner),
    /// Delete a node
    #[command(visible_alias = "del")]
    Delete(membership::Delete),
    /// Restore a deleted node from the trash, by its name or ID
    Restore {
        #[arg(value_name = "NAME")]
        name: String,
    },
    /// List the clients that have to log in again after the cluster was restored from a backup
    Stranded,
    /// List the offline nodes that the cleanup would move to the trash, and when
    Absent(offline::Absent),
    /// Wake a node with Wake-on-LAN, through an online node on the same LAN
    Wake(offline::Wake),
    /// Replace a node's tags
    #[command(visible_aliases = ["tags", "t"])]
    Tag(edit::Tag),
    /// Replace a node's approved routes
    ///
    /// Reports the routes that were approved and withdrawn on standard error. Warns if every route was withdrawn, or if
    /// the node does not advertise an approved route.
    ApproveRoutes(routes::ApproveRoutes),
    /// Reject advertised routes, or withdraw their approval
    ///
    /// A rejection overrides autoApprovers in the policy until you approve the route.
    RejectRoutes(routes::RejectRoutes),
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
    WireguardConfig(NodeSelector),
    /// Assign missing IP addresses and remove those whose family has no prefix
    #[command(name = "backfillips")]
    BackfillIps,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::List(args) => list::run(context, &args).await,
        Command::Get(args) => get::run(context, &args).await,
        Command::Register(args) => membership::register(context, &args).await,
        Command::Approve(args) => membership::approve(context, &args).await,
        Command::Reject(selector) => membership::reject(context, &selector).await,
        Command::Pending(args) => pending::run(context, &args).await,
        Command::Delete(args) => membership::delete(context, &args).await,
        Command::Restore { name } => {
            super::trash::restore(context, &[format!("node:{}", name.trim_start_matches("node:"))]).await
        }
        Command::Stranded => membership::stranded(context).await,
        Command::Absent(args) => offline::absent(context, &args).await,
        Command::Wake(args) => offline::wake(context, args).await,
        Command::Expire(args) => expire::run(context, &args).await,
        Command::Rename(args) => edit::rename(context, &args).await,
        Command::SetIp(args) => edit::set_ip(context, &args).await,
        Command::SetOwner(args) => edit::set_owner(context, &args).await,
        Command::Tag(args) => edit::tag(context, &args).await,
        Command::BackfillIps => edit::backfill_ips(context).await,
        Command::ListRoutes(filter) => routes::list(context, &filter).await,
        Command::ApproveRoutes(args) => routes::approve(context, &args).await,
        Command::RejectRoutes(args) => routes::reject(context, &args).await,
        Command::UpdateClient(args) => update_client::run(context, &args).await,
        Command::Attributes(group) => attributes::run(context, group).await,
        Command::AddWireguard(args) => wireguard::add(context, &args).await,
        Command::WireguardConfig(selector) => {
            let route = V1::getWireguardConfig.at([&selector.id(context).await?]);
            let response: WireguardConfig = context.client()?.call("getting node", route).await?;
            context.show(&response.config, &response)
        }
    }
}
