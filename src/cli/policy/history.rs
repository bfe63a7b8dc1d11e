//! The `policy history`, `policy diff` and `policy rollback` commands.

use super::super::context::Context;
use super::super::error::Error;
use super::super::go_format;
use super::super::output::Format;
use super::super::table::{Cell, Color, Table, paint};
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_api::types::{PolicyDiff, PolicyHistory, PolicyOfVersion, PolicyVersion};
use serde_json::json;

#[derive(Debug, Args)]
pub(super) struct Selector {
    #[arg(value_name = "VERSION", value_parser = go_format::uint)]
    version: Option<u64>,
}

#[derive(Debug, Args)]
pub(super) struct Versions {
    #[arg(value_name = "FROM", value_parser = go_format::uint)]
    from: Option<u64>,
    #[arg(value_name = "TO", value_parser = go_format::uint)]
    to: Option<u64>,
}

/// Lists the policy versions, or prints one version. Only its text is printed, unless JSON or YAML is requested.
pub(super) async fn show(context: &mut Context<'_>, selector: Selector) -> Result<(), Error> {
    let client = context.client()?;
    if let Some(version) = selector.version {
        let route = V1::getPolicyVersion.at([&version]);
        let policy: PolicyOfVersion = client.call("getting policy version", route).await?;
        if context.format == Format::Human {
            return context.terminal.print_document(&(policy.policy + "\n"));
        }
        return context.show("", &policy);
    }
    let history: PolicyHistory = client.call("getting policy history", V1::listPolicies).await?;
    let text = table(&history.versions).render(context.terminal.style());
    context.show(text.trim_end_matches('\n'), &history.versions)
}

fn table(versions: &[PolicyVersion]) -> Table {
    let mut table = Table::new(&["Version", "Since", "Author", "Bytes", "Change"]);
    for version in versions {
        let number = match version.in_force {
            true => Cell::colored(format!("{} (current)", version.version), Color::Green),
            false => version.version.clone().into(),
        };
        table.row(vec![
            number,
            go_format::table_time(&version.updated_at).into(),
            version.author.clone().into(),
            version.bytes.clone().into(),
            version.summary.clone().into(),
        ]);
    }
    table
}

pub(super) async fn diff(context: &mut Context<'_>, versions: Versions) -> Result<(), Error> {
    let [from, to] = [versions.from, versions.to].map(|version| version.map(|it| it.to_string()).unwrap_or_default());
    let route = V1::diffPolicies.filters(&[("from", &from), ("to", &to)]);
    let diff: PolicyDiff = context.client()?.call("comparing policies", route).await?;
    if diff.diff.is_empty() {
        return context.show(format!("Versions {} and {} are the same", diff.from, diff.to), &diff);
    }
    let color = context.terminal.color && context.format == Format::Human;
    let line = |line: &str| match line.as_bytes().first().filter(|_| color) {
        Some(b'+') => paint(line, Some(Color::Green)),
        Some(b'-') => paint(line, Some(Color::Red)),
        Some(b'@') => paint(line, Some(Color::Yellow)),
        _ => line.into(),
    };
    let text: Vec<String> = diff.diff.lines().map(line).collect();
    context.show(text.join("\n"), &diff)
}

/// Restores an earlier version. Doesn't ask for confirmation, because another rollback undoes it.
pub(super) async fn rollback(context: &mut Context<'_>, selector: Selector) -> Result<(), Error> {
    let Some(version) = selector.version else {
        let program = &context.program;
        return Err(Error::message(format!(
            "missing argument VERSION; run \"{program} policy history\" to see all versions"
        )));
    };
    let body = json!({ "version": version.to_string() });
    let client = context.client()?;
    let policy: PolicyOfVersion = client.send("rolling back policy", V1::rollBackPolicy, &body).await?;
    context.show(format!("Restored policy version {version} as version {}.", policy.version), &policy)
}
