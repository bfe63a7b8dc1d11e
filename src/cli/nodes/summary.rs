//! The table that `nodes list` shows on a terminal.

use super::labels;
use super::routes::partition;
use crate::cli::relative_time;
use crate::cli::table::{Cell, Color, Column, FittedTable};
use crate::cli::terminal::Terminal;
use jiff::Timestamp;
use quorumscale_api::types::{Machine, MachineList};

const COLUMNS: &[Column] = &[
    Column::new("ID"),
    Column::new("Name").min_width(14),
    Column::new("Address").priority(4),
    Column::new("Owner").min_width(10).priority(3),
    Column::new("OS").min_width(7).priority(6),
    Column::new("Version").min_width(8).priority(5),
    Column::new("Status").priority(8),
    Column::new("Last seen").priority(2),
    Column::new("Key expiry").priority(1),
    // Wide enough for any IPv4 route and its marker.
    Column::new("Routes").min_width(19).priority(7),
];

pub(super) fn render(list: &MachineList, terminal: &Terminal, now: Timestamp) -> String {
    let MachineList { machines, total, .. } = list;
    if machines.is_empty() && terminal.columns.is_some() {
        return "No nodes found.".into();
    }
    let mut table = FittedTable::new(COLUMNS);
    machines.iter().for_each(|machine| table.row(row(machine, now)));
    let online = machines.iter().filter(|machine| machine.node.online).count();
    let mut note = match machines.len() {
        shown if shown < *total => format!("Showing {shown} of {total} nodes."),
        1 => format!("1 node, {online} online."),
        shown => format!("{shown} nodes, {online} online."),
    };
    if machines.iter().any(|machine| !machine.pending_routes.is_empty()) {
        note += " Routes marked * are waiting for approval.";
    }
    let mut sections = vec![table.render(terminal, vec![note])];
    if terminal.columns.is_some() {
        sections.extend(crate::cli::lock::sign_commands(machines, terminal));
    }
    sections.join("\n\n")
}

fn row(machine: &Machine, now: Timestamp) -> Vec<Cell> {
    let node = &machine.node;
    let cell = |text: &str, color: Option<Color>| color.map_or_else(|| text.into(), |color| Cell::colored(text, color));
    let (status, status_color) = labels::status(machine);
    let version = machine.client_version.split('-').next().unwrap_or_default();
    vec![
        node.id.as_str().into(),
        node.given_name.as_str().into(),
        node.ip_addresses.first().map_or("", String::as_str).into(),
        Cell::list(&labels::owner(node)),
        machine.os.as_str().into(),
        match machine.security_update {
            Some(_) => Cell::colored(format!("{version} (unsafe)"), Color::Red),
            None => cell(version, machine.update_available.then_some(Color::Yellow)),
        },
        cell(&status, status_color),
        if node.online { "now".into() } else { relative_time::short(node.last_seen.as_deref(), now).into() },
        cell(&relative_time::short(node.expiry.as_deref(), now), machine.expiring.then_some(Color::Yellow)),
        routes(machine),
    ]
}

/// Lists the pending routes first and puts their marker in front, so that truncation hides neither.
fn routes(Machine { node, pending_routes, .. }: &Machine) -> Cell {
    let pending = labels::routes(pending_routes.iter().map(String::as_str)).map(|route| format!("*{route}"));
    let (approved, _) = partition(&node.available_routes, &node.approved_routes);
    Cell::list(&pending.chain(labels::routes(approved).map(String::from)).collect::<Vec<_>>())
}
