//! Formats the results of a swarm as tables.

use crate::cli::table::{Table, TableStyle};
use quorumscale_swarm::{Kind, Operations, Phase, Quantiles, Report, Traffic};

/// Returns a line for each result, followed by the errors.
pub(super) fn table(report: &Report, style: TableStyle) -> String {
    let mut table = Table::new(&["Phase", "Measured", "Value"]);
    for Row { phase, label, value } in rows(report).into_iter().chain(extra_rows(report)) {
        table.row(vec![phase.into(), label.into(), value.into()]);
    }
    let mut text = table.render(style);
    for error in &report.complaints {
        text += &format!("! {error}\n");
    }
    text
}

/// Returns a Markdown table with a column for each report.
pub(super) fn side_by_side(reports: &[Report]) -> String {
    let columns: Vec<Vec<Row>> = reports.iter().map(rows).collect();
    let mut lines: Vec<(&str, String)> = Vec::new();
    for column in &columns {
        for row in column {
            let line = (row.phase, row.label.clone());
            if !lines.contains(&line) {
                // The line is inserted after the other lines of its phase.
                let at = lines.iter().rposition(|(phase, _)| *phase == line.0).map_or(lines.len(), |at| at + 1);
                lines.insert(at, line);
            }
        }
    }
    let nodes = reports.iter().map(|report| format!(" {} nodes |", report.nodes));
    let mut text =
        format!("| phase | measured |{}\n|---|---|{}\n", nodes.collect::<String>(), "--:|".repeat(reports.len()));
    for (phase, label) in lines {
        let value = |column: &Vec<Row>| {
            let found = column.iter().find(|row| row.phase == phase && row.label == label);
            format!(" {} |", found.map_or("-", |row| row.value.as_str()))
        };
        text += &format!("| {phase} | {label} |{}\n", columns.iter().map(value).collect::<String>());
    }
    text
}

struct Row {
    phase: &'static str,
    label: String,
    value: String,
}

fn rows(report: &Report) -> Vec<Row> {
    let mut rows = Rows { rows: Vec::new(), phase: "" };
    if let Some(join) = rows.enter("join", &report.join) {
        rows.row("nodes registered", format!("{} of {}", report.nodes - join.failed, report.nodes));
        rows.row("registrations per second", format!("{:.0}", join.per_s));
        rows.latency("registration latency", &join.latency);
    }
    rows.cost(&report.join);
    if let Some(connect) = rows.enter("connect", &report.connect) {
        rows.row("all streams open", seconds(connect.all_streams_s));
        rows.row("all peers received", seconds(connect.all_peers_s));
        rows.row(
            "nodes with all peers",
            format!("{} of {}", connect.nodes_with_all_peers, report.connected.unwrap_or(report.nodes)),
        );
        rows.row("received", format!("{:.1} MiB", connect.received_mib));
        rows.latency("initial map latency", &connect.latency);
    }
    rows.cost(&report.connect);
    if let Some(idle) = rows.enter("idle", &report.connected_idle) {
        let (percent, kib) = (idle.cpu_percent_of_a_core_per_server, idle.kib_per_node);
        rows.row("CPU per server", percent.map_or("-".into(), |percent| format!("{percent:.2} % of a core")));
        rows.row("memory per node, all servers", kib.map_or("-".into(), |kib| format!("{kib:.1} KiB")));
    }
    rows.cost(&report.connected_idle);
    if let Some(fanout) = rows.enter("fanout", &report.fanout) {
        rows.kind("endpoint change", &fanout.endpoint);
        rows.kind("home relay change", &fanout.relay);
        rows.kind("node coming online", &fanout.online);
        if let Some(bare) = &fanout.bare {
            rows.row("bytes per reader", bare.bytes.to_string());
            rows.row("plain TCP readers", bare.readers.to_string());
            rows.latency("plain TCP baseline", &bare.latency);
        }
        let ratio = |ratio: Option<f64>| ratio.map_or("-".into(), |ratio| format!("{ratio:.1}"));
        rows.row(
            "endpoint change relative to baseline, p50 / p99",
            format!("{} / {}", ratio(fanout.ratio_p50), ratio(fanout.ratio_p99)),
        );
    }
    rows.cost(&report.fanout);
    if let Some(flap) = rows.enter("flap", &report.flap) {
        rows.row("nodes reconnected", flap.returned.to_string());
        rows.latency("reconnect latency", &flap.latency);
    }
    rows.cost(&report.flap);
    if let Some(policy) = rows.enter("policy", &report.policy) {
        rows.row("change delivered to one site", policy.one_site_s.map_or("timed out".into(), seconds));
        rows.row("change delivered to all nodes", policy.all_sites_s.map_or("timed out".into(), seconds));
    }
    rows.cost(&report.policy);
    if let Some(storm) = rows.enter("storm", &report.storm) {
        let time = |time: Option<f64>| time.map_or("timed out".into(), seconds);
        rows.row("first successful write", time(storm.first_write_s));
        rows.row("all streams reopened", time(storm.all_streams_s));
        rows.row("change delivered to all nodes", time(storm.all_know_s));
        if let Some(time) = storm.survivor_delivery_s {
            rows.row("change delivered to open streams", seconds(time));
        }
        if let Some(time) = storm.revocation_s {
            rows.row("revocation latency", seconds(time));
        }
        rows.row("streams dropped", storm.streams_dropped.to_string());
        rows.row("peers reported offline", storm.offline_marks.to_string());
    }
    rows.cost(&report.storm);
    if let Some(restart) = rows.enter("restart", &report.restart) {
        rows.row("all servers healthy", restart.serving_s.map_or("timed out".into(), seconds));
    }
    rows.cost(&report.restart);
    if let Some(leave) = rows.enter("leave", &report.leave) {
        rows.row("failed logouts", leave.failed.to_string());
    }
    if let Some(cpu) = report.driver_cpu_s {
        rows.phase = "all";
        rows.row("driver CPU time", seconds(cpu));
    }
    rows.rows
}

fn extra_rows(report: &Report) -> Vec<Row> {
    let mut rows = Rows { rows: Vec::new(), phase: "" };
    if let Some(reconnect) = rows.enter("reconnect", &report.reconnect) {
        rows.operations("reconnect", &reconnect.operations);
        let cpu = reconnect.server_cpu_ms_each;
        rows.row("CPU time per reconnect, all servers", cpu.map_or("-".into(), |ms| format!("{ms:.2} ms")));
    }
    if let Some(day) = rows.enter("workday", &report.workday) {
        rows.operations("registration", &day.registration);
        rows.operations("reconnect", &day.reconnect);
        rows.operations("recovery of a broken stream", &day.recovery);
        rows.operations("endpoint update", &day.update);
        rows.operations("delivery of a change", &day.change);
        rows.operations("logout", &day.logout);
        rows.traffic("always-connected node", &day.always_connected);
        rows.traffic("sleeping node", &day.sleeping);
        if let Some(output) = day.command_output.as_ref().filter(|output| !output.is_empty()) {
            rows.row("command output", output.clone());
        }
    }
    rows.cost(&report.workday);
    rows.rows
}

struct Rows {
    rows: Vec<Row>,
    phase: &'static str,
}

impl Rows {
    fn enter<'a, T>(&mut self, phase: &'static str, result: &'a Option<Phase<T>>) -> Option<&'a T> {
        self.phase = phase;
        result.as_ref().map(|phase| &phase.result)
    }

    fn row(&mut self, label: &str, value: String) {
        self.rows.push(Row { phase: self.phase, label: label.into(), value });
    }

    fn latency(&mut self, label: &str, latency: &Quantiles) {
        self.row(&format!("{label}, p50 / p99 / max"), quantiles(latency));
    }

    fn kind(&mut self, label: &str, kind: &Kind) {
        self.latency(label, &kind.latency);
        if kind.missing + kind.errors > 0 {
            self.row(&format!("{label}: missing / failed"), format!("{} / {}", kind.missing, kind.errors));
        }
    }

    fn operations(&mut self, label: &str, operations: &Operations) {
        self.latency(label, &operations.latency);
        self.row(&format!("{label}: succeeded / failed"), format!("{} / {}", operations.count, operations.failed));
    }

    fn traffic(&mut self, label: &str, traffic: &Traffic) {
        if let Some((p50, p99)) = traffic.p50_kib_per_hour.zip(traffic.p99_kib_per_hour) {
            self.row(&format!("received per {label}, p50 / p99"), format!("{p50:.0} / {p99:.0} KiB per hour"));
        }
    }

    fn cost<T>(&mut self, phase: &Option<Phase<T>>) {
        let Some(phase) = phase else { return };
        if let Some(cpu) = phase.server_cpu_s {
            self.row("CPU time, all servers", seconds(cpu));
        }
        if let Some(rss) = phase.server_rss_mib {
            self.row("memory, all servers", format!("{rss:.0} MiB"));
        }
    }
}

fn seconds(seconds: f64) -> String {
    format!("{seconds:.2} s")
}

fn quantiles(latency: &Quantiles) -> String {
    let ms = |ms: Option<f64>| ms.map_or("-".into(), |ms| format!("{ms:.1}"));
    format!("{} / {} / {} ms", ms(latency.p50_ms), ms(latency.p99_ms), ms(latency.max_ms))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_swarm::Join;

    #[test]
    fn comparison_includes_every_figure() {
        let flap = quorumscale_swarm::Flap { returned: 3, latency: Quantiles::default() };
        let flap = Some(Phase { result: flap, ..Phase::default() });
        let reports = [Report { nodes: 10, ..Report::default() }, Report { nodes: 30, flap, ..Report::default() }];
        let text = side_by_side(&reports);
        assert!(text.starts_with("| phase | measured | 10 nodes | 30 nodes |\n|---|---|--:|--:|\n"), "{text}");
        assert!(text.contains("| flap | nodes reconnected | - | 3 |\n"), "{text}");
    }

    #[test]
    fn table_omits_skipped_phases_and_shows_errors() {
        let join = Join { per_s: 1234.4, failed: 1, latency: Quantiles::default() };
        let join = Phase { wall_s: 1.0, server_cpu_s: Some(0.5), result: join, ..Phase::default() };
        let complaints = vec!["a node could not register: no".into()];
        let report = Report { nodes: 10, join: Some(join), complaints, ..Report::default() };
        let text = table(&report, TableStyle { width: None, color: false });
        let line = |label: &str| text.lines().find(|line| line.contains(label)).map(|line| line.trim_end().to_owned());
        let second = line("registrations per second").unwrap();
        assert!(second.starts_with("join  | ") && second.ends_with("| 1234"), "{text}");
        assert!(text.contains("9 of 10") && text.contains("- / - / - ms") && text.contains("0.50 s"), "{text}");
        assert!(!text.contains("storm") && text.ends_with("! a node could not register: no\n"), "{text}");
    }
}
