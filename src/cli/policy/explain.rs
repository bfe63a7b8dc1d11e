//! The `policy test` and `policy explain` commands.

use super::super::context::Context;
use super::super::error::Error;
use super::super::table::{Cell, Table, TableStyle};
use crate::cli::input::read_text;
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_policy::explain::{
    AccessExplanation, AccessVerdict, End, Explanation, NearMiss, Place, RouteApprover, RouteExplanation, RouteUse,
    RuleMatch, ServiceExplanation, SshExplanation, TagExplanation, Trials,
};
use serde_json::{Value, json};
use std::path::PathBuf;

/// Longer rules are truncated in text output. JSON output includes them in full.
const SHOWN_LINES: usize = 12;

#[derive(Debug, Args)]
pub(super) struct TestArgs {
    /// Policy file to evaluate instead of the current policy
    #[arg(short, long, value_name = "string")]
    file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct ExplainArgs {
    #[arg(value_name = "QUESTION", num_args = 0..=3)]
    words: Vec<String>,
    /// IP protocol: tcp, udp, icmp, sctp or a number
    #[arg(long, value_name = "string", default_value = "tcp")]
    proto: String,
    /// Policy file to evaluate instead of the current policy
    #[arg(short, long, value_name = "string")]
    file: Option<PathBuf>,
}

/// Runs the policy's tests, and returns an error if any of them fails.
pub(super) async fn test(context: &mut Context<'_>, args: TestArgs) -> Result<(), Error> {
    let body = with_policy(json!({}), args.file)?;
    let trials: Trials = context.client()?.send("testing policy", V1::testPolicy, &body).await?;
    if trials.tests.is_empty() {
        return context.show("The policy has no tests: add \"tests\" or \"sshTests\" to it", &trials);
    }
    let mut table = Table::new(&["Test", "Line", "Source", "Expected", "What", "Result"]);
    for test in &trials.tests {
        let result = if test.passed { "passed".to_owned() } else { format!("FAILED: {}", test.fault) };
        table.row(vec![
            test.test.clone().into(),
            test.line.to_string().into(),
            test.source.clone().into(),
            test.expected.clone().into(),
            test.what.clone().into(),
            Cell::good(result, test.passed),
        ]);
    }
    let table = table.render(context.terminal.style());
    context.show(format!("{table}{} passed, {} failed", trials.passed, trials.failed), &trials)?;
    if trials.failed == 0 { Ok(()) } else { Err(Error::Shown) }
}

pub(super) async fn explain(context: &mut Context<'_>, args: ExplainArgs) -> Result<(), Error> {
    let words: Vec<&str> = args.words.iter().map(String::as_str).collect();
    let (operation, body) = match words.as_slice() {
        ["ssh", source, destination] => (V1::explainSsh, json!({ "source": source, "destination": destination })),
        ["route", prefix, node] => (V1::explainRoute, json!({ "prefix": prefix, "node": node })),
        ["service", service, node] => (V1::explainService, json!({ "service": service, "node": node })),
        ["tag", tag, user] => (V1::explainTag, json!({ "tag": tag, "user": user })),
        [source, destination] => {
            (V1::explainAccess, json!({ "source": source, "destination": destination, "protocol": args.proto }))
        }
        _ => {
            let program = &context.program;
            return Err(Error::message(format!(
                "invalid arguments; use one of these forms:\n  \
                 {program} policy explain SRC DST:PORT [--proto PROTOCOL]\n  \
                 {program} policy explain ssh SRC USER@DST\n  \
                 {program} policy explain route PREFIX NODE\n  \
                 {program} policy explain service SERVICE NODE\n  \
                 {program} policy explain tag TAG USER"
            )));
        }
    };
    let body = with_policy(body, args.file)?;
    let explanation: Explanation = context.client()?.send("explaining policy", operation, &body).await?;
    let text = match &explanation {
        Explanation::Access(report) => access(report, context.terminal.style()),
        Explanation::Ssh(report) => ssh(report, context.terminal.style()),
        Explanation::Route(report) => route(report, context.terminal.style()),
        Explanation::Service(report) => service(report, context.terminal.style()),
        Explanation::Tag(report) => tag(report),
    };
    context.show(context.scoped(text.trim_end()), &explanation)
}

fn with_policy(mut body: Value, file: Option<PathBuf>) -> Result<Value, Error> {
    if let Some(file) = file {
        body["policy"] = json!(read_text(&file)?);
    }
    Ok(body)
}

fn access(report: &AccessExplanation, style: TableStyle) -> String {
    let AccessExplanation { source, destination, protocol, port, .. } = report;
    let mut text = format!("{} {source} -> {destination} {protocol}/{port}", word(report.verdict));
    text += &pair_count(report.verdict, report.allowed, report.asked);
    let shown =
        report.pairs.iter().map(|pair| (&pair.source, &pair.destination, verdict_text(pair.allowed).to_owned()));
    text += &pairs(shown, report.asked, style);
    for rule in &report.rules {
        text += &matching_rule(rule);
    }
    // If no pair was evaluated, a note has the reason.
    if report.asked > 0 || !report.near_misses.is_empty() {
        text += &near_misses(&report.near_misses, report.verdict);
    }
    text + &notes(&report.notes)
}

fn ssh(report: &SshExplanation, style: TableStyle) -> String {
    let SshExplanation { source, user, destination, .. } = report;
    let mut text = format!("{} ssh {source} -> {user}@{destination}", word(report.verdict));
    text += &pair_count(report.verdict, report.allowed, report.asked);
    let shown = report.pairs.iter().map(|pair| {
        let mut result = pair.action.clone();
        if !pair.check_period.is_empty() {
            result += &format!(" (period {})", pair.check_period);
        }
        if !pair.packets {
            result += ", but port 22 is blocked";
        }
        (&pair.source, &pair.destination, result)
    });
    text += &pairs(shown, report.asked, style);
    let mut rules: Vec<&Place> = report.pairs.iter().filter_map(|pair| pair.rule.as_ref()).collect();
    rules.dedup();
    for rule in rules {
        text += &format!("Matched by {}", place(rule));
    }
    // If a note has the reason, "no rule matches" could be untrue.
    if !report.near_misses.is_empty() || !report.pairs.iter().any(|pair| pair.packets) || report.notes.is_empty() {
        text += &near_misses(&report.near_misses, report.verdict);
    }
    text + &notes(&report.notes)
}

fn route(report: &RouteExplanation, style: TableStyle) -> String {
    let RouteExplanation { prefix, node, owner, .. } = report;
    let mut table = Table::new(&["Route", "Node", "Owner", "Announced", "Approved", "Primary", "Auto-approved"]);
    table.row(vec![
        prefix.clone().into(),
        node.clone().into(),
        owner.clone().into(),
        flag(report.announced),
        flag(report.approved),
        flag(report.primary),
        flag(report.auto_approved),
    ]);
    table.render(style) + &approvers(&report.approvers, "route") + &uses(&report.uses, "route") + &notes(&report.notes)
}

fn service(report: &ServiceExplanation, style: TableStyle) -> String {
    let ServiceExplanation { service, node, owner, .. } = report;
    let mut table = Table::new(&["Service", "Node", "Owner", "Advertised", "Approved", "Auto-approved"]);
    table.row(vec![
        service.clone().into(),
        node.clone().into(),
        owner.clone().into(),
        flag(report.advertised),
        flag(report.approved),
        flag(report.auto_approved),
    ]);
    let text = table.render(style) + &approvers(&report.approvers, "service's host");
    text + &uses(&report.uses, "service") + &notes(&report.notes)
}

fn flag(flag: bool) -> Cell {
    Cell::from(if flag { "yes" } else { "no" })
}

/// Formats the entries of `autoApprovers` that cover a route or a host, which `subject` names.
fn approvers(approvers: &[RouteApprover], subject: &str) -> String {
    if approvers.is_empty() {
        return format!("\nNo autoApprovers entry covers this {subject}, so an administrator must approve it.\n");
    }
    let mut text = String::from("\nApproved automatically for:\n");
    for entry in approvers {
        let matches = if entry.matches { "the owner" } else { "not the owner" };
        text += &format!("  {} (line {}, {}): {matches}\n", entry.name, entry.place.line, entry.place.name);
    }
    text
}

/// Formats the rules that allow traffic to a route or a service, which `subject` names.
fn uses(uses: &[RouteUse], subject: &str) -> String {
    if uses.is_empty() {
        return format!("\nNo rule grants access to this {subject}.\n");
    }
    let mut text = String::from("\nUsed by:\n");
    for entry in uses {
        let (sources, ports) = (entry.sources.join(", "), entry.ports.join(", "));
        text += &format!("  {sources} ({}, ports {ports}): {}\n", entry.protocols, head(&entry.rule));
        text += &format!(
            "    current nodes: {}\n",
            if entry.nodes.is_empty() { "none".into() } else { entry.nodes.join(", ") }
        );
    }
    text
}

fn tag(report: &TagExplanation) -> String {
    let verdict = if report.allowed { AccessVerdict::Allowed } else { AccessVerdict::Denied };
    let mut text = format!("{} {} may be given by {}\n", word(verdict), report.tag, report.user);
    if !report.allowed {
        text = format!("{} {} may not be given by {}\n", word(verdict), report.tag, report.user);
    }
    if let Some(at) = &report.place {
        text += &format!("\nOwners defined in {}", place(at));
    }
    for owner in &report.owners {
        let via =
            if owner.through.is_empty() { String::new() } else { format!(", through {}", owner.through.join(", ")) };
        let matches = if owner.matches {
            format!("includes {}{via}", report.user)
        } else {
            format!("does not include {}", report.user)
        };
        text += &format!("  {}: {matches}\n", owner.name);
    }
    text + &notes(&report.notes)
}

fn word(verdict: AccessVerdict) -> &'static str {
    match verdict {
        AccessVerdict::Allowed => "ALLOWED:",
        AccessVerdict::Partly => "PARTLY ALLOWED:",
        AccessVerdict::Denied => "DENIED:",
    }
}

fn verdict_text(allowed: bool) -> &'static str {
    if allowed { "allowed" } else { "denied" }
}

fn pair_count(verdict: AccessVerdict, allowed: usize, total: usize) -> String {
    match verdict {
        AccessVerdict::Partly => format!(" ({allowed} of {total} pairs of nodes)\n"),
        _ if total > 1 => format!(" (all {total} pairs of nodes)\n"),
        _ => "\n".into(),
    }
}

fn pairs<'p>(pairs: impl Iterator<Item = (&'p End, &'p End, String)>, total: usize, style: TableStyle) -> String {
    let mut table = Table::new(&["Source", "Address", "Owner", "Destination", "Address", "Owner", "Result"]);
    let mut shown = 0;
    for (from, to, result) in pairs {
        let cells = [&from.node, &from.ip, &from.owner, &to.node, &to.ip, &to.owner, &result];
        table.row(cells.into_iter().map(|text| text.clone().into()).collect());
        shown += 1;
    }
    match (shown, total.saturating_sub(shown)) {
        (0, _) => String::new(),
        (_, 0) => format!("\n{}", table.render(style)),
        (_, more) => format!("\n{}and {more} more\n", table.render(style)),
    }
}

fn matching_rule(rule: &RuleMatch) -> String {
    let list = |name: &str, texts: &[String]| match texts {
        [] => String::new(),
        texts => format!("    {name}: {}\n", texts.join(", ")),
    };
    let (src, dst) = (list("source matches", &rule.sources), list("destination matches", &rule.destinations));
    format!("\nMatched by {}{src}{dst}", place(&rule.rule))
}

fn near_misses(misses: &[NearMiss], verdict: AccessVerdict) -> String {
    if verdict == AccessVerdict::Allowed {
        return String::new();
    }
    if misses.is_empty() {
        return "\nNo rule matches either the source or the destination.\n".into();
    }
    let lines = misses.iter().map(|miss| format!("  {}: {}\n", head(&miss.rule), miss.why));
    format!("\nClosest rules:\n{}", lines.collect::<String>())
}

fn notes(notes: &[String]) -> String {
    notes.iter().map(|note| format!("\nNote: {note}\n")).collect()
}

fn head(place: &Place) -> String {
    format!("{} (line {}, column {})", place.name, place.line, place.column)
}

/// Formats a rule's location, followed by its text.
fn place(place: &Place) -> String {
    let lines: Vec<&str> = place.text.lines().collect();
    let shown = lines.iter().take(SHOWN_LINES).map(|line| format!("    {}\n", line.trim_end()));
    let cut = if lines.len() > SHOWN_LINES { "    …\n" } else { "" };
    format!("{}:\n{}{cut}", head(place), shown.collect::<String>())
}
