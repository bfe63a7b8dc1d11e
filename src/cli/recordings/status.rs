//! The `recordings status` command.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::go_format::table_time;
use crate::cli::table::{Cell, Table, sanitize};
use quorumscale_api::route::V1;
use quorumscale_api::types::{AuditRecord, Recorder, RecorderState, RecordingRule, RecordingStatus};

pub(super) async fn run(context: &mut Context<'_>) -> Result<(), Error> {
    let client = context.client()?;
    let status: RecordingStatus =
        client.call("reading the status of session recording", V1::getSessionRecording).await?;
    let render = |table: Table| table.render(context.terminal.style()).trim_end().to_owned();
    let mut parts = if status.rules.iter().all(|rule| rule.recorder_tags.is_empty()) {
        vec!["No sessions are recorded. To record them, add \"recorder\" to an SSH rule in the policy.".into()]
    } else if status.recorders.is_empty() {
        let advice = "No node has a recorder's tag. Tag a node, and run \"quorumscale recorder\" on it.";
        vec![advice.into(), render(rules(&status.rules))]
    } else {
        vec![render(recorders(&status.recorders)), render(rules(&status.rules))]
    };
    if !status.failures.is_empty() {
        parts.push(format!("Recent failures:\n{}", status.failures.iter().map(failure).collect::<Vec<_>>().join("\n")));
    }
    context.show(parts.join("\n\n"), &status)
}

fn recorders(recorders: &[Recorder]) -> Table {
    let mut table = Table::new(&["Recorder", "Address", "Tags", "Node"]);
    for recorder in recorders {
        let state = match recorder.state {
            RecorderState::Online => "online",
            RecorderState::Offline => "offline",
            RecorderState::Expired => "key expired",
            RecorderState::Unapproved => "needs approval",
        };
        table.row(vec![
            recorder.name.as_str().into(),
            recorder.addresses.first().map_or("", String::as_str).into(),
            Cell::list(&recorder.tags),
            Cell::good(state, recorder.state == RecorderState::Online),
        ]);
    }
    table
}

fn rules(rules: &[RecordingRule]) -> Table {
    let mut table = Table::new(&["Rule", "Sources", "Destinations", "Logins", "Recording"]);
    for rule in rules {
        let mode = if rule.enforced { "enforced" } else { "best effort" };
        let recording = match rule.online_recorders {
            _ if rule.recorder_tags.is_empty() => "off".into(),
            0 => Cell::good(format!("{mode}, no recorder online"), false),
            _ => Cell::good(mode, true),
        };
        let [sources, destinations, users] =
            [&rule.sources, &rule.destinations, &rule.users].map(|list| Cell::list(list));
        table.row(vec![rule.name.as_str().into(), sources, destinations, users, recording]);
    }
    table
}

fn failure(record: &AuditRecord) -> String {
    let outcome = match record.action.as_str() {
        "recording.reject" => "refused",
        "recording.terminate" => "closed",
        _ => "not recorded",
    };
    format!("  {} {outcome}: {}\n    {}", table_time(&record.time), sanitize(&record.subject), sanitize(&record.detail))
}
