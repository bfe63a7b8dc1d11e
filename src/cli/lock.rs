//! The `lock` commands, and the signing instructions that other commands show.

mod show;

pub(super) use show::sign_commands;

use super::client::Client;
use super::context::Context;
use super::error::Error;
use super::identifier::{self, Identifier};
use super::nodes::lookup;
use clap::{Args, Subcommand};
use jiff::Timestamp;
use quorumscale_api::route::V1;
use quorumscale_api::shares::ShareList;
use quorumscale_api::types::{Empty, LockEnabled, LockStatus, Machine, MachineList};
use serde_json::json;

pub(super) const EXAMPLES: &[&str] = &["lock status", "lock allow-init --node 1", "lock allow-init --revoke"];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show the trusted keys, and the locked-out nodes with the command that signs each
    Status(Status),
    /// Allow one "tailscale lock init" within the next hour
    ///
    /// The node that runs it chooses the trusted keys. After that, only those keys can admit nodes, and only a
    /// disablement secret can turn the lock off.
    AllowInit(AllowInit),
}

#[derive(Debug, Args)]
struct Status {
    /// Read the replica's local data, which may be out of date; works without a quorum, over the local socket only
    #[arg(long)]
    stale: bool,
}

#[derive(Debug, Args)]
struct AllowInit {
    /// ID, name or IP address of the only node that may enable the lock (default: any node)
    #[arg(short, long, value_name = "node", value_parser = identifier::parse)]
    node: Vec<Identifier>,
    /// Withdraw the consent instead
    #[arg(long)]
    revoke: bool,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::Status(Status { stale }) => status(context, stale).await.map_err(|error| error.suggest_stale(stale)),
        Command::AllowInit(args) => match (args.node.as_slice(), args.revoke) {
            ([], true) => revoke(context).await,
            (_, true) => Err(Error::message("--revoke withdraws the consent for all nodes: omit --node")),
            ([] | [_], false) => allow(context, args.node.first()).await,
            (_, false) => Err(Error::message("--node takes one value: choose the node that will enable the lock")),
        },
    }
}

async fn status(context: &mut Context<'_>, stale: bool) -> Result<(), Error> {
    const ACTION: &str = "reading the state of tailnet lock";
    let client = context.client()?;
    let status: LockStatus = client.call(ACTION, V1::getLockStatus.stale(stale)).await?;
    let first_page = V1::searchNodes.filters(&[("status", "locked-out"), ("sort", "id")]).stale(stale);
    let locked_out =
        if status.locked_out > 0 { client.call(ACTION, first_page).await? } else { MachineList::default() };
    let entry = |Machine { node, sign_command, .. }: &Machine| json!({"id": node.id, "name": node.given_name, "signCommand": sign_command});
    let mut payload = json!(status);
    payload["lockedOutNodes"] = locked_out.machines.iter().map(entry).collect();
    context.show(show::status(context, &status, &locked_out, Timestamp::now()), &payload)
}

async fn allow(context: &mut Context<'_>, node: Option<&Identifier>) -> Result<(), Error> {
    let body = match node {
        Some(node) => json!({"node": lookup::id_of(context, node).await?.to_string()}),
        None => json!({}),
    };
    let status: LockStatus = context.client()?.send("allowing initialization", V1::allowLockInit, &body).await?;
    if node.is_none() {
        context.warn("the first node to use this consent chooses the trusted keys: use --node to allow only one node");
    }
    // The consent has been given, so an error here must not fail the command.
    let shares = context.client()?.call::<ShareList>("listing shares", V1::listShares).await;
    if shares.is_ok_and(|shares| !shares.guests.is_empty()) {
        context
            .warn("enabling the lock disconnects the nodes that are shared with other tailnets: see \"shares list\"");
    }
    context.show(show::status(context, &status, &MachineList::default(), Timestamp::now()), &status)
}

async fn revoke(context: &mut Context<'_>) -> Result<(), Error> {
    let response: Empty = context.client()?.call("withdrawing consent", V1::revokeLockInit).await?;
    context.show("Consent withdrawn. No node can enable tailnet lock.", &response)
}

/// Returns the instructions for signing a new auth key, if the lock is enabled. Errors are ignored, because the key
/// has been created and must be shown.
pub(super) async fn auth_key_hint(client: &Client, key: &str) -> Option<String> {
    let lock: LockEnabled = client.call("reading the state of tailnet lock", V1::isLockEnabled).await.ok()?;
    // The client recognizes an auth key only by Tailscale's prefix, which the server accepts too.
    let rest = key.strip_prefix("hskey-").filter(|_| lock.enabled)?;
    Some(format!(
        "Tailnet lock is enabled, so new nodes are locked out until you sign them. To sign\n\
         the key instead, run this on a signing node and use the key that it prints:\n  \
         tailscale lock sign tskey-{rest}"
    ))
}
