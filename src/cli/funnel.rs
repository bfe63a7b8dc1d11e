//! The `funnel` commands.

mod domains;
mod enable;
mod show;

use super::context::Context;
use super::error::Error;
use clap::{Args, Subcommand};
use quorumscale_api::route::V1;
use quorumscale_api::types::{FunnelNodeList, FunnelStatus};
use serde_json::json;

pub(super) const EXAMPLES: &[&str] = &[
    "funnel enable",
    "funnel enable --domain net.example.com --allow tag:web",
    "funnel enable --wait 0",
    "funnel disable",
    "funnel status",
    "funnel list",
    "funnel domains set app.example.org laptop",
    "funnel domains delete app.example.org",
];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Enable Funnel and wait until it is ready
    ///
    /// Each replica starts an ingress, which forwards connections from the internet to the nodes that have the funnel
    /// attribute in the policy. The flags set up the domain, certificates, addresses and policy without a restart. The
    /// command lists any missing requirement with its fix, and fails if an ingress does not become ready. Funnel then stays enabled, and the replica keeps retrying.
    Enable(enable::Enable),
    /// Disable Funnel and close all connections from the internet
    ///
    /// Nodes keep their Funnel configuration, so their services become public again if you enable Funnel later.
    Disable,
    /// Show whether Funnel is ready on each replica, and what is missing
    Status(Consistency),
    /// List the nodes that run a Funnel, and whether they are public
    #[command(visible_alias = "ls")]
    List(Consistency),
    /// Publish nodes under your own domains
    #[command(subcommand, visible_alias = "domain")]
    Domains(domains::Command),
}

#[derive(Debug, Args)]
struct Consistency {
    /// Read the replica's local data, which may be out of date; works without a quorum, over the local socket only
    #[arg(long)]
    stale: bool,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::Enable(args) => enable::run(context, args).await,
        Command::Domains(command) => domains::run(context, command).await,
        Command::Disable => disable(context).await,
        Command::Status(Consistency { stale }) => status(context, stale).await,
        Command::List(Consistency { stale }) => list(context, stale).await,
    }
}

async fn disable(context: &mut Context<'_>) -> Result<(), Error> {
    let client = context.client()?;
    let before: FunnelStatus = client.call("reading the Funnel status", V1::getFunnel).await?;
    if before.published > 0 {
        let nodes = show::node_count(before.published);
        context
            .require_confirmation(&format!("Disable Funnel? {nodes} will not be public until you enable it again."))?;
    }
    let status: FunnelStatus = client.send("disabling Funnel", V1::disableFunnel, &json!({})).await?;
    context.show("Funnel is disabled.", &status)
}

async fn status(context: &mut Context<'_>, stale: bool) -> Result<(), Error> {
    let status = context.client()?.call("reading the Funnel status", V1::getFunnel.stale(stale)).await;
    let status: FunnelStatus = status.map_err(|error| error.suggest_stale(stale))?;
    context.show(show::status(context, &status), &status)
}

async fn list(context: &mut Context<'_>, stale: bool) -> Result<(), Error> {
    let filters: &[(&str, &str)] = if stale { &[("stale", "true")] } else { &[] };
    let split = |page: FunnelNodeList| (page.nodes, page.total);
    let nodes = context.client()?.get_all("listing Funnel nodes", V1::listFunnelNodes, filters, split).await;
    let nodes = nodes.map_err(|error| error.suggest_stale(stale))?;
    context.show(show::nodes(context, &nodes), &nodes)
}
