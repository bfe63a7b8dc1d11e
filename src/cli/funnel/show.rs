//! The text output of the `funnel` commands.

use crate::cli::context::Context;
use crate::cli::table::{Cell, Color, Table, paint, sanitize, wrap};
use quorumscale_api::types::{
    FunnelCheck, FunnelCheckKind, FunnelCheckState, FunnelIngress, FunnelNode, FunnelNodeState, FunnelStatus,
    IngressState,
};

const HOW_TO_PUBLISH: &str = "To publish port 3000 of a node, run this on the node: tailscale funnel 3000";

/// Returns the output of `funnel status` and `funnel enable`.
pub(super) fn status(context: &Context<'_>, status: &FunnelStatus) -> String {
    let program = context.invocation();
    let checks = status.checks.iter().map(|one| check(context, one)).collect::<Vec<_>>().join("\n");
    if !status.enabled {
        return format!("Funnel is disabled.\n\n{checks}\n\nTo enable it, run: {program} funnel enable");
    }
    let ready = status.ingresses.iter().filter(|ingress| ingress.state == IngressState::Ready).count();
    let mut paragraphs = vec![
        format!("Funnel is enabled. Ready ingresses: {ready} of {}.", status.ingresses.len()),
        ingress_table(&status.ingresses).render(context.terminal.style()).trim_end().to_owned(),
    ];
    paragraphs.extend(status.ingresses.iter().filter_map(|ingress| problems(context, ingress)));
    paragraphs.push(checks);
    if status.checks.iter().any(|check| check.state == FunnelCheckState::Missing) {
        paragraphs.push("Fix the missing requirements before you publish a service.".into());
    } else if ready > 0 && status.published == 0 {
        paragraphs.push(HOW_TO_PUBLISH.into());
    }
    if status.published > 0 {
        paragraphs.push(format!(
            "Funnel on: {}. To test which are public, run: {program} funnel list",
            node_count(status.published)
        ));
    }
    paragraphs.join("\n\n")
}

/// Returns the output of `funnel list`.
pub(super) fn nodes(context: &Context<'_>, nodes: &[FunnelNode]) -> String {
    if nodes.is_empty() && context.is_on_screen() {
        return format!("No node runs a Funnel.\n{HOW_TO_PUBLISH}");
    }
    let mut table = Table::new(&["ID", "Public name", "Owner", "Allowed ports", "Status"]);
    for node in nodes {
        table.row(vec![
            node.id.as_str().into(),
            node.dns_name.as_str().into(),
            Cell::list(&node.owner),
            ports(&node.ports),
            match node.state {
                FunnelNodeState::Public if node.verified => Cell::colored("public", Color::Green),
                FunnelNodeState::Public => Cell::colored("unverified", Color::Yellow),
                FunnelNodeState::Offline => Cell::colored("offline", Color::Yellow),
                FunnelNodeState::Blocked => Cell::colored("blocked", Color::Red),
            },
        ]);
    }
    let reason = |node: &FunnelNode| Some(sanitize(&format!("{}: {}", node.name, node.reason.as_ref()?)));
    let mut lines = vec![table.render(context.terminal.style())];
    lines.extend(nodes.iter().filter_map(reason));
    lines.join("\n")
}

pub(super) fn node_count(count: usize) -> String {
    if count == 1 { "1 node".into() } else { format!("{count} nodes") }
}

pub(super) fn ingress_state(state: IngressState) -> (&'static str, Color) {
    match state {
        IngressState::Off => ("off", Color::Yellow),
        IngressState::Starting => ("starting", Color::Yellow),
        IngressState::Ready => ("ready", Color::Green),
        IngressState::Offline => ("connecting", Color::Yellow),
        IngressState::Unsigned => ("needs signature", Color::Yellow),
        IngressState::Failed => ("failed", Color::Red),
        IngressState::Down => ("replica down", Color::Red),
    }
}

fn ingress_table(ingresses: &[FunnelIngress]) -> Table {
    let mut table = Table::new(&["Replica", "Ingress", "Public addresses", "Ports"]);
    for ingress in ingresses {
        let (state, color) = ingress_state(ingress.state);
        table.row(vec![
            ingress.replica.to_string().into(),
            Cell::colored(state, color),
            Cell::list(&ingress.addresses),
            ports(&ingress.ports),
        ]);
    }
    table
}

fn ports(ports: &[u16]) -> Cell {
    ports.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ").into()
}

fn problems(context: &Context<'_>, ingress: &FunnelIngress) -> Option<String> {
    let label = format!("Replica {}: ", ingress.replica);
    let problem = |problem: &String| format!("{label}{}", indented(context, problem, label.len()));
    let mut lines: Vec<_> = ingress.problems.iter().map(problem).collect();
    // The command is never wrapped, so that it can be copied.
    lines.extend(ingress.command.iter().map(|command| format!("  {}", sanitize(command))));
    (!lines.is_empty()).then(|| lines.join("\n"))
}

fn check(context: &Context<'_>, check: &FunnelCheck) -> String {
    const TITLE_WIDTH: usize = 14;
    const STATE_WIDTH: usize = 12;
    let title = match check.kind {
        FunnelCheckKind::Domain => "Base domain",
        FunnelCheckKind::Certificates => "Certificates",
        FunnelCheckKind::Dns => "Public DNS",
        FunnelCheckKind::Addresses => "Addresses",
        FunnelCheckKind::Policy => "Policy",
    };
    let (state, color) = match check.state {
        FunnelCheckState::Ok => ("ok", Color::Green),
        FunnelCheckState::Missing => ("missing", Color::Red),
        FunnelCheckState::Unverified => ("unverified", Color::Yellow),
    };
    let state = paint(&format!("{state:STATE_WIDTH$}"), context.terminal.color.then_some(color));
    format!("{title:TITLE_WIDTH$}{state}{}", indented(context, &check.message, TITLE_WIDTH + STATE_WIDTH))
}

/// Wraps text that starts at the column `indent` to the width of the terminal.
fn indented(context: &Context<'_>, text: &str, indent: usize) -> String {
    let width = context.terminal.columns.unwrap_or(usize::MAX).saturating_sub(indent);
    wrap(text, width).join(&format!("\n{:indent$}", ""))
}
