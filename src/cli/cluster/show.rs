//! Formats the status of the cluster.

use super::status::{can_write, is_cut_off, votes};
use crate::cli::error::Error;
use crate::cli::go_format::table_time;
use crate::cli::table::{Cell, Color, Column, FittedTable, Table, TableStyle, paint};
use quorumscale_api::types::ClusterAnswer;
use quorumscale_cluster::{ClusterStatus, MemberStatus, PodStatus, ProblemKind, Rejoin, Verification, VerifiedReplica};
use std::collections::BTreeMap;

/// Returns the status: a headline, the next steps if there is a problem, the replicas, and the
/// warnings.
pub(super) fn status(answer: &ClusterAnswer, style: TableStyle, program: &str) -> String {
    let status = &answer.status;
    let (headline, status_color) = headline(answer);
    let mut text = paint(&headline, style.color.then_some(status_color)) + "\n";
    let mut steps = next_steps(status, program);
    if answer.joins_fail.is_some() || answer.joins_degraded.is_some() && steps.is_empty() {
        steps.insert(0, "Next: follow the warning below about the address that clients use.".into());
    }
    if let Some(obstacle) = answer.forming.as_ref().filter(|_| steps.is_empty() && status.outside.is_none()) {
        steps.push(format!("The cluster is still forming, because {obstacle}."));
    }
    for step in steps.iter().chain(&status.unstable) {
        text += &format!("{step}\n");
    }
    if !status.members.is_empty() {
        text += "\n";
        text += &members(status).text(style, Vec::new());
    }
    text += &round_trips(status);
    text += &rejoined_pods(status);
    if let Some(id) = status.preferred_leader {
        text += &format!("\nPreferred leader: replica {id}\n");
    }
    for id in &status.witnesses {
        text += &format!("\nWitness: replica {id} votes, but serves no clients\n");
    }
    if let Some(generation) = answer.generation.filter(|number| *number > 0) {
        text += &format!("\nGeneration: {generation} (restored or recovered)\n");
    }
    if let Some(backup) = &status.backup {
        text += &format!("\n{}\n", super::backup_status::last_backup(backup));
        text += &super::backup_status::advice(backup, program);
    }
    text += &super::backup_status::recovery(answer, program);
    text += &super::client_access::summary(status, style.color, program);
    if !status.warnings.is_empty() {
        text += "\n";
    }
    for warning in &status.warnings {
        text += &format!("{} {warning}\n", paint("Warning:", style.color.then_some(Color::Yellow)));
    }
    text
}

/// Lists the pods that have had another replica before, each on its own line.
fn rejoined_pods(status: &ClusterStatus) -> String {
    let line = |pod: &PodStatus| {
        let Rejoin { replaces, time } = pod.rejoined.as_ref()?;
        let (ordinal, replica, time) = (pod.ordinal, pod.replica, table_time(time));
        Some(format!("Pod {ordinal} rejoined as replica {replica} at {time} UTC, replacing replica {replaces}\n"))
    };
    let lines: String = status.pods.iter().filter_map(line).collect();
    if lines.is_empty() { lines } else { format!("\n{lines}") }
}

fn headline(answer: &ClusterAnswer) -> (String, Color) {
    let status = &answer.status;
    if let Some(outside) = &status.outside {
        return (format!("OUTSIDE: {outside}"), Color::Red);
    }
    let (total, healthy_count) = (status.members.len(), healthy_count(status));
    let replicas = if total == 1 { "replica" } else { "replicas" };
    let Some(leader) = status.leader.filter(|_| can_write(status)) else {
        return (
            format!("NO QUORUM: {healthy_count} of {total} {replicas} healthy, nothing can be written"),
            Color::Red,
        );
    };
    if status.writes_refused.is_some() {
        let state = match status.revocations_accepted {
            true => format!("LOW DISK: leader {leader} accepts only essential writes, such as revocations"),
            false => format!("NO WRITES: leader {leader} is read-only"),
        };
        return (format!("{state}, {healthy_count} of {total} {replicas} healthy"), Color::Red);
    }
    let (label, status_color) = match status.unstable {
        _ if answer.joins_fail.is_some() => ("CLIENTS CANNOT JOIN", Color::Red),
        _ if answer.forming.is_some() => ("FORMING", Color::Yellow),
        Some(_) => ("UNSTABLE", Color::Red),
        None if healthy_count == total && answer.joins_degraded.is_none() => ("healthy", Color::Green),
        None => ("DEGRADED", Color::Yellow),
    };
    let tolerates = tolerates(status.failures_tolerated);
    let copy = match (answer.rehearsal, answer.unconfirmed) {
        (true, _) => "; REHEARSAL",
        (false, true) => "; NOT CONFIRMED as production",
        (false, false) => "",
    };
    (format!("{label}: {healthy_count} of {total} {replicas}, leader {leader}, {tolerates}{copy}"), status_color)
}

fn next_steps(status: &ClusterStatus, program: &str) -> Vec<String> {
    if status.outside.is_some() {
        // The headline already includes the next step.
        return Vec::new();
    }
    if let Some(reason) = &status.writes_refused {
        return vec![format!("Next: {reason}")];
    }
    let has_warning = |member: &&MemberStatus| {
        member.term.is_some()
            && !is_cut_off(member)
            && member.problems.iter().any(|problem| problem.kind == ProblemKind::Other)
    };
    let (warned, others): (Vec<_>, Vec<_>) = status.members.iter().partition(has_warning);
    let unhealthy = others.into_iter().filter(|member| !member.healthy);
    let (cut_off, unreachable): (Vec<_>, Vec<_>) = unhealthy.partition(|member| is_cut_off(member));
    let named = |members: &[&MemberStatus]| {
        let many = if members.len() == 1 { "replica" } else { "replicas" };
        let names: Vec<String> = members.iter().map(|m| format!("{} ({})", m.id, m.address)).collect();
        format!("{many} {}", names.join(", "))
    };
    let mut reconnect = format!("Next: start or reconnect {} and check the logs.", named(&unreachable));
    // During an election, nothing can be written although a majority responds.
    let voters = status.members.iter().filter(|member| votes(member));
    let (responding, silent): (Vec<_>, Vec<_>) = voters.partition(|member| member.term.is_some());
    if responding.len() <= silent.len() {
        reconnect += match status.pods.is_empty() {
            true => "\nIf they are lost permanently, recover from a survivor; see docs/guides/outages.md.",
            false => " If their volumes are lost, run \"cluster recover\" in this pod.",
        };
    }
    let open = format!(
        "Next: allow {} to reach the other replicas. The warnings below name the blocked port.",
        named(&cut_off)
    );
    let follow = format!("Next: follow the warning below about {}.", named(&warned));
    let steps = [(unreachable, reconnect), (cut_off, open), (warned, follow)]
        .into_iter()
        .filter(|(members, _)| !members.is_empty());
    let steps: Vec<String> = steps.map(|(_, step)| step).collect();
    if !steps.is_empty() {
        return steps;
    }
    if !(can_write(status) && status.leader.is_some()) {
        return vec!["Next: wait a few seconds for an election, then check again.".into()];
    }
    // Pods are promoted automatically.
    let learners = status.members.iter().filter(|member| !votes(member) && status.pods.is_empty());
    learners
        .map(|m| format!("Next: run \"{program} cluster promote {}\" to make replica {} a voter.", m.id, m.id))
        .collect()
}

pub(super) fn members(status: &ClusterStatus) -> FittedTable {
    const COLUMNS: &[Column] = &[
        Column::new("ID"),
        Column::new("ADDRESS").min_width(21),
        Column::new("ROLE"),
        Column::new("HEALTH"),
        Column::new("TERM").priority(1),
        Column::new("APPLIED").priority(2),
        Column::new("LAG").priority(6),
        Column::new("CLIENTS").priority(4),
        Column::new("VERSION").priority(5),
        Column::new("SECRET").priority(3),
    ];
    let mut table = FittedTable::new(COLUMNS);
    let number = |number: Option<u64>| number.map_or("-".into(), |number| number.to_string());
    let text = |text: &str| if text.is_empty() { "-".to_owned() } else { text.to_owned() };
    for member in &status.members {
        table.row(vec![
            member.id.to_string().into(),
            member.address.as_str().into(),
            member.role.as_str().into(),
            Cell::good(health(member), is_healthy(member)),
            number(member.term).into(),
            number(member.applied).into(),
            // Without a quorum, an unreachable replica may have newer entries.
            number(member.lag.filter(|_| status.has_quorum)).into(),
            number(member.clients).into(),
            text(&member.version).into(),
            text(&member.secret).into(),
        ]);
    }
    table
}

/// Returns a line with the round-trip time of each pair of replicas. If both measured it, the longer time is shown.
fn round_trips(status: &ClusterStatus) -> String {
    let mut pairs = BTreeMap::<(u64, u64), u64>::new();
    for member in &status.members {
        for trip in &member.round_trips {
            let micros = pairs.entry((member.id.min(trip.to), member.id.max(trip.to))).or_default();
            *micros = trip.microseconds.max(*micros);
        }
    }
    if pairs.is_empty() {
        return String::new();
    }
    let describe = |((one, other), micros): ((u64, u64), u64)| match micros {
        ..10_000 => format!("{one}-{other}: {}.{} ms", micros / 1000, micros % 1000 / 100),
        _ => format!("{one}-{other}: {} ms", micros / 1000),
    };
    format!("\nRound trips between replicas {}\n", pairs.into_iter().map(describe).collect::<Vec<_>>().join(", "))
}

/// Returns a headline, and each replica with its differences.
pub(super) fn verification(verification: &Verification, style: TableStyle) -> String {
    let replicas = &verification.replicas;
    let differ = |r: &&VerifiedReplica| !r.differs.is_empty() || !r.differs_on_disk.is_empty();
    let (count, differing) = (replicas.len(), replicas.iter().filter(differ).count());
    let compared = replicas.iter().filter(|replica| replica.problem.is_none()).count();
    let (headline, status_color) = match (differing, verification.equal) {
        (0, true) => (format!("equal: {count} of {count} replicas"), Color::Green),
        (0, false) if compared < 2 => (
            format!("INCOMPLETE: nothing was compared, because {compared} of {count} replicas responded"),
            Color::Yellow,
        ),
        (0, false) => {
            (format!("INCOMPLETE: {compared} of {count} replicas could be compared, and are equal"), Color::Yellow)
        }
        _ if verification.majority => (format!("DIFFERENT: {differing} of {count} replicas"), Color::Red),
        _ => ("DIFFERENT: no majority of replicas has the same data".into(), Color::Red),
    };
    let headline = format!("{headline}, at log entry {}", verification.index);
    let mut table = Table::new(&["ID", "RECORDS", "HASH", "MEMORY", "DISK"]);
    for replica in replicas {
        let verdict = |different: &[String], good: &str| match (&replica.problem, different) {
            (Some(_), []) => Cell::good("-", false),
            (_, []) => Cell::good(good, true),
            (_, kinds) => Cell::good(format!("differs: {}", kinds.join(", ")), false),
        };
        table.row(vec![
            replica.id.to_string().into(),
            replica.records.map_or("-".into(), |records| records.to_string()).into(),
            if replica.hash.is_empty() { "-" } else { &replica.hash[..replica.hash.len().min(16)] }.into(),
            verdict(&replica.differs, "equal"),
            verdict(&replica.differs_on_disk, "as in memory"),
        ]);
    }
    let mut text = paint(&headline, style.color.then_some(status_color)) + "\n\n" + &table.render(style);
    let problems = replicas.iter().filter_map(|r| Some((r.id, r.problem.as_ref()?)));
    for (n, (id, problem)) in problems.enumerate() {
        let gap = if n == 0 { "\n" } else { "" };
        text += &format!("{gap}{} replica {id}: {problem}\n", paint("Warning:", style.color.then_some(Color::Yellow)));
    }
    text
}

/// Describes the cluster after the removal of a replica.
pub(super) fn removal(status: &ClusterStatus, id: u64) -> Result<String, Error> {
    let removed = status.members.iter().find(|member| member.id == id);
    let removed = removed.ok_or_else(|| {
        Error::message(format!("replica {id} not found; run \"cluster members\" to see all replicas"))
    })?;
    let rest: Vec<&MemberStatus> = status.members.iter().filter(|member| votes(member) && member.id != id).collect();
    if rest.is_empty() && votes(removed) {
        return Err(Error::message(format!(
            "replica {id} is the only voter and cannot be removed: add another voter first"
        )));
    }
    let healthy = rest.iter().filter(|member| member.healthy).count();
    let voters = if rest.len() == 1 { "voter" } else { "voters" };
    let kind = if votes(removed) { "replica" } else { "non-voting replica" };
    let summary = format!("Removing {kind} {id} leaves {} {voters}, {healthy} of them healthy", rest.len());
    let needed = rest.len() / 2 + 1;
    let consequence = match healthy.checked_sub(needed) {
        None => "the cluster would have NO QUORUM and could not accept writes".into(),
        Some(spare) => format!("the cluster {}", tolerates(spare)),
    };
    Ok(format!("{summary}: {consequence}."))
}

fn tolerates(failures: usize) -> String {
    match failures {
        0 => "tolerates no failure".into(),
        1 => "tolerates 1 failure".into(),
        many => format!("tolerates {many} failures"),
    }
}

fn healthy_count(status: &ClusterStatus) -> usize {
    status.members.iter().filter(|member| is_healthy(member)).count()
}

fn is_healthy(member: &MemberStatus) -> bool {
    member.healthy && member.problems.is_empty()
}

/// Returns "healthy" or "unhealthy", and the names of the replica's problems.
fn health(member: &MemberStatus) -> String {
    let name = |kind: ProblemKind| if kind == ProblemKind::Other { "see warning" } else { kind.name() };
    let mut problems: Vec<_> = member.problems.iter().map(|problem| name(problem.kind)).collect();
    problems.dedup();
    let state = match (member.healthy, member.problems.is_empty()) {
        (true, true) => Some("healthy"),
        (true, false) => None,
        (false, _) => Some("unhealthy"),
    };
    state.into_iter().chain(problems).collect::<Vec<_>>().join(", ")
}
