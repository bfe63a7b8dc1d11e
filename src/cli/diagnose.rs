//! The `diagnose` command.

use super::context::Context;
use super::error::Error;
use super::table::{Color, TableStyle, paint, sanitize, wrap};
use clap::Args;
use quorumscale_admin::diagnose::{Diagnosis, Finding, FindingStatus, Reachability, Stage};
use quorumscale_api::route::V1;
use serde_json::json;
use std::time::Duration;

pub(super) const EXAMPLES: &[&str] = &[
    "diagnose laptop server:443",
    "diagnose laptop root@server",
    "diagnose laptop 10.0.0.53:53 --proto udp",
    "diagnose alice app:wiki",
];

/// Twice the longest time that the server needs.
const TIME_LIMIT: Duration = Duration::from_secs(30);

#[derive(Debug, Args)]
pub(super) struct Diagnose {
    #[arg(value_name = "FROM")]
    source: String,
    #[arg(value_name = "[USER@]TO[:PORT]")]
    destination: String,
    /// Protocol of the port: tcp or udp (default: tcp)
    #[arg(long, value_name = "string")]
    proto: Option<String>,
    /// Exit with status 1 unless the destination is reachable
    #[arg(long)]
    exit_code: bool,
}

pub(super) async fn run(context: &mut Context<'_>, args: Diagnose) -> Result<(), Error> {
    let body =
        json!({ "source": args.source, "destination": args.destination, "protocol": args.proto.unwrap_or_default() });
    let client = context.client()?.with_min_timeout(TIME_LIMIT);
    let diagnosis: Diagnosis = client.send("diagnosing the connection", V1::diagnose, &body).await?;
    context.show(context.scoped(&render(&diagnosis, context.terminal.style())), &diagnosis)?;
    if args.exit_code && diagnosis.verdict != Reachability::Reachable { Err(Error::Shown) } else { Ok(()) }
}

fn render(diagnosis: &Diagnosis, style: TableStyle) -> String {
    let (word, color) = match diagnosis.verdict {
        Reachability::Reachable => ("REACHABLE:", Color::Green),
        Reachability::Blocked => ("BLOCKED:", Color::Red),
        Reachability::Unknown => ("UNKNOWN:", Color::Yellow),
    };
    let mut lines = paragraph(word, Some(color), &diagnosis.summary, style);
    if let Some(cause) = &diagnosis.cause {
        lines.extend(paragraph("Cause:", None, &cause.text, style));
        lines.extend(paragraph("Fix:", None, &cause.fix, style));
    }
    lines.push(String::new());
    for finding in &diagnosis.findings {
        lines.extend(finding_lines(finding, diagnosis.cause.as_ref() == Some(finding), style));
    }
    if !diagnosis.not_checked.is_empty() {
        lines.push("\nNot checked:".into());
        lines.extend(diagnosis.not_checked.iter().flat_map(|cause| paragraph(" ", None, cause, style)));
    }
    lines.join("\n")
}

fn finding_lines(finding: &Finding, is_cause: bool, style: TableStyle) -> Vec<String> {
    let (status, color) = match finding.status {
        FindingStatus::Passed => ("ok", Some(Color::Green)),
        FindingStatus::Warning => ("warning", Some(Color::Yellow)),
        FindingStatus::Failed => ("FAILED", Some(Color::Red)),
        FindingStatus::Unknown => ("unknown", Some(Color::Yellow)),
        FindingStatus::Skipped => ("-", None),
    };
    let stage = match finding.stage {
        Stage::Name => "Name",
        Stage::Access => "Access",
        Stage::Online => "Online",
        Stage::Policy => "Policy",
        Stage::Route => "Route",
        Stage::Clients => "Clients",
        Stage::Path => "Path",
    };
    let text = if is_cause { finding.text.clone() } else { format!("{} {}", finding.text, finding.fix) };
    paragraph(&format!("{status:<8} {stage:<8}"), color, text.trim_end(), style)
}

/// Formats a text after a label. On a terminal, it wraps with a hanging indent. An empty text has no lines.
pub(super) fn paragraph(label: &str, color: Option<Color>, text: &str, style: TableStyle) -> Vec<String> {
    let lines = match style.width {
        Some(width) => wrap(text, width.saturating_sub(label.len() + 1).max(20)),
        None => Vec::from_iter((!text.is_empty()).then(|| sanitize(text))),
    };
    let (first, indent) = (paint(label, color.filter(|_| style.color)), " ".repeat(label.len()));
    lines.iter().enumerate().map(|(n, line)| format!("{} {line}", if n == 0 { &first } else { &indent })).collect()
}
