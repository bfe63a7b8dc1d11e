//! The `policy preview` and `policy who` commands.

use super::super::context::Context;
use super::super::error::Error;
use super::super::table::{Cell, Table, sanitize};
use crate::cli::input::read_text;
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_policy::explain::{AllowedSources, PreviewMatch};
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(super) struct PreviewArgs {
    #[arg(value_name = "SUBJECT")]
    subject: String,
    /// Policy file to evaluate instead of the current policy
    #[arg(short, long, value_name = "string")]
    file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct WhoArgs {
    #[arg(value_name = "DST:PORT")]
    destination: String,
    /// IP protocol: tcp, udp, icmp, sctp or a number
    #[arg(long, value_name = "string", default_value = "tcp")]
    proto: String,
    /// Policy file to evaluate instead of the current policy
    #[arg(short, long, value_name = "string")]
    file: Option<PathBuf>,
}

#[derive(Deserialize)]
struct Preview {
    matches: Vec<PreviewMatch>,
    #[serde(default)]
    members: BTreeMap<String, Vec<String>>,
}

pub(super) async fn run(context: &mut Context<'_>, args: PreviewArgs) -> Result<(), Error> {
    let body = json!({ "subject": args.subject, "policy": args.file.as_deref().map(read_text).transpose()? });
    let Preview { matches, mut members } = context.client()?.send("previewing policy", V1::previewRules, &body).await?;
    if matches.is_empty() {
        return context.show(format!("No rule applies to {}", args.subject), &matches);
    }
    let mut table = Table::new(&["Line", "Sources", "Destinations", "Postures"]);
    for found in &matches {
        let line = if found.line_number == 0 { "default".into() } else { found.line_number.to_string() };
        let mut sources = Vec::new();
        for source in &found.users {
            sources.push(source.clone());
            // A large group can be in many rules, so only the first lists its members.
            sources.extend(members.remove(source).into_iter().flatten().map(|user| format!("- {user}")));
        }
        table.row(vec![line.into(), Cell::list(&sources), Cell::list(&found.ports), Cell::list(&found.postures)]);
    }
    context.show(table.render(context.terminal.style()), &matches)
}

pub(super) async fn who(context: &mut Context<'_>, args: WhoArgs) -> Result<(), Error> {
    let policy = args.file.as_deref().map(read_text).transpose()?;
    let body = json!({ "destination": args.destination, "protocol": args.proto, "policy": policy });
    let found: AllowedSources = context.client()?.send("listing the sources", V1::explainSources, &body).await?;
    found.notes.iter().for_each(|note| context.eprintln(&format!("Note: {}", sanitize(note))));
    if found.sources.is_empty() {
        return context.show(format!("No user or node can reach {}", args.destination), &found);
    }
    let mut table = Table::new(&["User", "Node", "Tags", "Reaches"]);
    for source in &found.sources {
        let node = if source.node.is_empty() { "(no active node)" } else { source.node.as_str() };
        table.row(vec![
            source.user.as_str().into(),
            node.into(),
            Cell::list(&source.tags),
            Cell::list(&source.destinations),
        ]);
    }
    context.show(table.render(context.terminal.style()), &found)
}
