//! The `tailnets` commands.

mod usage;

use super::cluster::encryption::EncryptionArgs;
use super::context::Context;
use super::error::Error;
use super::table::{Cell, Table, sanitize};
use clap::{Args, Subcommand};
use quorumscale_api::route::V1;
use quorumscale_api::tailnets::{ImportedTailnet, TailnetExport, TailnetList, TailnetQuotas, TailnetSummary};
use quorumscale_cluster::ClusterStatus;
use quorumscale_cluster::tailnets::export_file;
use quorumscale_util::sensitive::Sensitive;
use serde_json::{Value, json};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;
use usage::mebibytes;

pub(super) const EXAMPLES: &[&str] = &[
    "tailnets create acme --domain acme.example.org --nodes 50",
    "tailnets rename acme lab",
    "tailnets quota lab --writes-per-second 50",
    "tailnets usage lab --hourly",
    "tailnets suspend lab",
    "tailnets resume lab",
    "tailnets export lab lab.tailnet --passphrase-file passphrase",
    "tailnets delete lab",
    "tailnets import lab.tailnet --replace --passphrase-file passphrase",
];

const TRANSFER_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Create a tailnet
    Create {
        #[arg(value_name = "NAME")]
        name: String,
        /// Domain of the nodes' MagicDNS names (default: NAME.internal)
        #[arg(long, value_name = "string")]
        domain: Option<String>,
        #[command(flatten)]
        quotas: QuotaArgs,
    },
    /// List tailnets and their usage
    #[command(visible_alias = "ls")]
    List,
    /// Rename a tailnet, keeping its ID and its domain
    Rename {
        #[arg(value_name = "NAME")]
        name: String,
        #[arg(value_name = "NEW_NAME")]
        new_name: String,
    },
    /// Show or change a tailnet's quotas
    #[command(visible_alias = "quotas")]
    Quota {
        #[arg(value_name = "NAME")]
        name: String,
        #[command(flatten)]
        quotas: QuotaArgs,
    },
    /// Show each tailnet's resource usage, or one tailnet's history
    Usage(usage::UsageArgs),
    /// Disconnect a tailnet's nodes and lock out its admins, but keep its data
    Suspend {
        #[arg(value_name = "NAME")]
        name: String,
    },
    /// Reactivate a suspended tailnet
    Resume {
        #[arg(value_name = "NAME")]
        name: String,
    },
    /// Save one tailnet to an encrypted file
    Export {
        #[arg(value_name = "NAME")]
        name: String,
        #[arg(value_name = "FILE")]
        file: PathBuf,
        #[command(flatten)]
        encryption: EncryptionArgs,
    },
    /// Move a tailnet to the trash
    ///
    /// Its nodes are disconnected immediately. To undo this, run "trash restore tailnet:NAME".
    Delete {
        #[arg(value_name = "NAME")]
        name: String,
    },
    /// Restore an exported tailnet, or add it to another cluster
    Import {
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// Name to use instead of the exported one
        #[arg(long, value_name = "string")]
        name: Option<String>,
        /// Domain of a tailnet that is new to this cluster (default: NAME.internal)
        #[arg(long, value_name = "string")]
        domain: Option<String>,
        /// Replace the tailnet's current data, if it is on this cluster or in its trash
        #[arg(long)]
        replace: bool,
        #[command(flatten)]
        encryption: EncryptionArgs,
    },
}

#[derive(Debug, Args)]
struct QuotaArgs {
    /// Maximum number of nodes
    #[arg(long, value_name = "int")]
    nodes: Option<u32>,
    /// Maximum size of the stored data, in MiB
    #[arg(long, value_name = "int")]
    storage_mib: Option<u32>,
    /// Writes per second, on each replica
    #[arg(long, value_name = "int")]
    writes_per_second: Option<u32>,
    /// Seconds of policy checks per minute, on each replica
    #[arg(long, value_name = "int")]
    policy_seconds_per_minute: Option<u32>,
    /// Relayed traffic in Mbit/s, on each replica
    #[arg(long, value_name = "int")]
    relay_mbit_per_second: Option<u32>,
}

impl From<QuotaArgs> for TailnetQuotas {
    fn from(args: QuotaArgs) -> Self {
        let QuotaArgs { nodes, storage_mib, writes_per_second, policy_seconds_per_minute, relay_mbit_per_second } =
            args;
        Self { nodes, storage_mib, writes_per_second, policy_seconds_per_minute, relay_mbit_per_second }
    }
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::Create { name, domain, quotas } => {
            let body = json!({"name": name, "domain": domain, "quotas": TailnetQuotas::from(quotas)});
            let new: TailnetSummary = context.client()?.send("creating the tailnet", V1::createTailnet, &body).await?;
            // The tailnet exists by now, so a server that lacks this operation must not fail the command.
            let server = context.client()?.call::<serde_json::Value>("reading the URL", V1::getLoginServer).await.ok();
            let login =
                server.and_then(|it| Some(format!("\n\nClients log in at {}/t/{}", it["url"].as_str()?, new.name)));
            let login = login.unwrap_or_default();
            let (TailnetSummary { name, id, domain, .. }, program) = (&new, context.invocation());
            let text = format!(
                "Created tailnet {name} (ID {id}), with the domain {domain}. Next, add a user or open its console:\n\n  \
                 {program} --tailnet {name} users create USERNAME\n  {program} --tailnet {name} console{login}"
            );
            context.show(text, &new)
        }
        Command::List => list(context).await,
        Command::Usage(args) => usage::show(context, args).await,
        Command::Rename { name, new_name } => {
            let tailnet = update(context, &name, json!({"name": new_name})).await?;
            context.show(
                format!(
                    "Renamed the tailnet to {0}. Its domain is still {1}. New machines log in at /t/{0}.",
                    tailnet.name, tailnet.domain
                ),
                &tailnet,
            )
        }
        Command::Quota { name, quotas } => {
            let tailnet = update(context, &name, json!({"quotas": TailnetQuotas::from(quotas)})).await?;
            context.show(quota_table(&tailnet).render(context.terminal.style()), &tailnet)
        }
        Command::Suspend { name } => {
            confirm(context, "Suspend", &name).await?;
            let tailnet = update(context, &name, json!({"isSuspended": true})).await?;
            let undo = format!("{} tailnets resume {}", context.invocation(), tailnet.name);
            context.show(format!("Suspended {}. To undo this, run \"{undo}\".", tailnet.name), &tailnet)
        }
        Command::Resume { name } => {
            let tailnet = update(context, &name, json!({"isSuspended": false})).await?;
            context.show(format!("{} is active.", tailnet.name), &tailnet)
        }
        Command::Delete { name } => {
            let tailnet = confirm(context, "Delete", &name).await?;
            let _: Value = context.client()?.call("deleting the tailnet", V1::deleteTailnet.at([&tailnet.id])).await?;
            let undo = format!("{} trash restore tailnet:{}", context.invocation(), tailnet.name);
            context.show(format!("Moved {} to the trash. To undo this, run \"{undo}\".", tailnet.name), &tailnet)
        }
        Command::Export { name, file, encryption } => export(context, &name, &file, &encryption).await,
        Command::Import { file, name, domain, replace, encryption } => {
            import(context, &file, name, domain, replace, &encryption).await
        }
    }
}

async fn update(context: &Context<'_>, name: &str, body: Value) -> Result<TailnetSummary, Error> {
    context.client()?.send("changing the tailnet", V1::updateTailnet.at([&name]), &body).await
}

/// Shows how many nodes an action disconnects, and asks for confirmation.
async fn confirm(context: &mut Context<'_>, verb: &str, name: &str) -> Result<TailnetSummary, Error> {
    let tailnet = update(context, name, json!({})).await?;
    let TailnetSummary { name, nodes, nodes_online, .. } = &tailnet;
    context
        .require_confirmation(&format!("{verb} {name}, and disconnect its nodes ({nodes}, {nodes_online} online)?"))?;
    Ok(tailnet)
}

async fn list(context: &mut Context<'_>) -> Result<(), Error> {
    let TailnetList { tailnets } = context.client()?.call("listing tailnets", V1::listTailnets).await?;
    let mut table = Table::new(&["ID", "Name", "Domain", "Status", "Users", "Nodes", "Online", "Stored (MiB)"]);
    for tailnet in &tailnets {
        let quotas = tailnet.quotas.unwrap_or_default();
        let usage = |used: String, quota: Option<u32>| quota.map_or(used.clone(), |quota| format!("{used} of {quota}"));
        table.row(vec![
            tailnet.id.as_str().into(),
            tailnet.name.as_str().into(),
            tailnet.domain.as_str().into(),
            Cell::good(if tailnet.is_suspended { "suspended" } else { "active" }, !tailnet.is_suspended),
            tailnet.users.to_string().into(),
            usage(tailnet.nodes.to_string(), quotas.nodes).into(),
            tailnet.nodes_online.to_string().into(),
            usage(mebibytes(tailnet.stored_bytes), quotas.storage_mib).into(),
        ]);
    }
    context.show(table.render(context.terminal.style()), &tailnets)
}

fn quota_table(tailnet: &TailnetSummary) -> Table {
    let (quotas, mut table) = (tailnet.quotas.unwrap_or_default(), Table::new(&["Quota", "Limit", "Used"]));
    for (name, limit, used) in [
        ("nodes", quotas.nodes, tailnet.nodes.to_string()),
        ("storage-mib", quotas.storage_mib, mebibytes(tailnet.stored_bytes)),
        ("writes-per-second", quotas.writes_per_second, String::new()),
        ("policy-seconds-per-minute", quotas.policy_seconds_per_minute, String::new()),
        ("relay-mbit-per-second", quotas.relay_mbit_per_second, String::new()),
    ] {
        table.row(vec![name.into(), limit.unwrap_or_default().to_string().into(), used.into()]);
    }
    table
}

async fn export(context: &mut Context<'_>, name: &str, file: &Path, encryption: &EncryptionArgs) -> Result<(), Error> {
    let client = context.client()?.with_min_timeout(TRANSFER_TIMEOUT);
    client.must_be_private()?;
    if file.exists() {
        return Err(Error::message(format!("{} already exists: choose another file", file.display())));
    }
    let key = encryption.new_key(context)?;
    let export: TailnetExport = client.call("exporting the tailnet", V1::exportTailnet.at([&name])).await?;
    let content = Sensitive::new(json!(export).to_string());
    let failed = |error| Error::message(format!("writing {}: {error}", file.display()));
    let written = export_file::write(File::create_new(file).map_err(failed)?, content.as_bytes(), &key);
    written.and_then(|file| file.sync_all()).inspect_err(|_| _ = std::fs::remove_file(file)).map_err(failed)?;
    let omitted = left_out(&export.left_out, "Set them again after an import on another cluster.");
    context.show(
        format!("Exported {} to {}{omitted}", sanitize(name), file.display()),
        &json!({ "file": file, "leftOut": export.left_out }),
    )
}

async fn import(
    context: &mut Context<'_>,
    file: &Path,
    name: Option<String>,
    domain: Option<String>,
    replace: bool,
    encryption: &EncryptionArgs,
) -> Result<(), Error> {
    let client = context.client()?.with_min_timeout(TRANSFER_TIMEOUT);
    client.must_be_private()?;
    let failed = |error: &dyn std::fmt::Display| Error::message(format!("reading {}: {error}", file.display()));
    let opened = File::open(file).map_err(|error| failed(&error))?;
    let content = export_file::read(opened, file, &encryption.key(context)?).map_err(|error| failed(&error))?;
    let export: TailnetExport = serde_json::from_slice(&content).map_err(|error| failed(&error))?;
    let state = export.content.open().map_err(|error| failed(&error))?;
    let body = json!({"export": export, "name": name, "domain": domain, "replace": replace});
    if replace && !context.globals.force {
        let mut dry_run = body.clone();
        dry_run["dryRun"] = json!(true);
        let preview: Result<ImportedTailnet, Error> =
            client.send("previewing the import", V1::importTailnet, &dry_run).await;
        let effects = match preview {
            Ok(preview) => access_changes(&preview, ["will not be", "will overwrite"]),
            // A replica that is not upgraded yet has no dry run, and the import itself reports any other refusal.
            Err(error) => format!("\nThe access that would be lost is unknown: {error}"),
        };
        effects.lines().skip(1).for_each(|line| context.eprintln(line));
        let (name, time) = (state.tailnet_name(), state.clock());
        context.require_confirmation(&format!("Discard all changes to the tailnet {name} since {time}?"))?;
    }
    let mut imported: ImportedTailnet = client.send("importing the tailnet", V1::importTailnet, &body).await?;
    imported.left_out.extend(export.left_out);
    let tailnet = &imported.tailnet;
    let text = format!(
        "Imported {} (users: {}, nodes: {}).\nClients that joined after the export must log in again. So must all \
         clients if the export is from another cluster.",
        tailnet.name, tailnet.users, tailnet.nodes
    );
    let review = format!(
        "\nCredentials that were revoked after the export are suspended. To review them, run \"{} --tailnet {} users \
         orphans\".",
        context.invocation(),
        tailnet.name
    );
    let text = if replace { text + &review } else { text };
    let text = text + &access_changes(&imported, ["was not", "overwrote"]);
    let advice = format!(
        "This cluster's values apply. To change them, run \"{0} --tailnet {1} settings set\" or \"{0} tailnets quota {1}\".",
        context.invocation(),
        tailnet.name
    );
    context.show(text + &left_out(&imported.left_out, &advice), &imported)
}

/// Lists the access that an import takes away, on lines that follow other text. The verbs set the tense.
fn access_changes(imported: &ImportedTailnet, [was_not, overwrote]: [&str; 2]) -> String {
    let mut text = String::new();
    for (heading, lines) in [
        (format!("The access of these users changed after the export, and {was_not} rolled back"), &imported.held_back),
        (format!("The import {overwrote} these users and credentials on this cluster"), &imported.overwritten),
    ] {
        if !lines.is_empty() {
            text.extend(["\n", heading.as_str(), ":"]);
            text.extend(lines.iter().map(|line| format!("\n  {}", sanitize(line))));
        }
    }
    text
}

fn left_out(parts: &[String], advice: &str) -> String {
    if parts.is_empty() {
        return String::new();
    }
    format!("\nLeft out, because cluster operators decide them: {}.\n{advice}", sanitize(&parts.join(", ")))
}

/// Returns true for the status that a hosted tailnet gets.
pub(super) fn is_hosted(status: &ClusterStatus) -> bool {
    status.members.is_empty() && status.cluster_id.is_empty() && status.outside.is_none()
}

/// Shows `cluster status` in a hosted tailnet, where it has no replicas.
pub(super) fn show_status(context: &mut Context<'_>, status: &ClusterStatus) -> Result<(), Error> {
    let state = match status.has_quorum {
        true => "The cluster is serving this tailnet. Only cluster operators can see the replicas.",
        false => "The cluster has no quorum. Existing connections continue, but logins and changes fail.",
    };
    let warnings = status.warnings.iter().map(|warning| format!("\nWarning: {}", sanitize(warning)));
    context.show(warnings.fold(state.to_owned(), |text, warning| text + &warning), status)?;
    if status.has_quorum { Ok(()) } else { Err(Error::Shown) }
}
