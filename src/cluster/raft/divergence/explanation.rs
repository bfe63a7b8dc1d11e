//! Describes the changes that only one side of a divergence has, and how to keep them.

#[allow(clippy::disallowed_types, reason = "counts the changes that are at stake in every tailnet")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{AuditRecord, State, may_revoke};
use std::collections::BTreeMap;

/// The number of changes of each kind that are named.
const NAMED: usize = 10;

/// Returns the problem of a replica whose log differs from those in `conflicts`, or `None` if there are none.
pub fn explain(view: &State, conflicts: &BTreeMap<u64, u64>, is_majority: bool) -> Option<String> {
    let first = *conflicts.values().min()?;
    let ids: Vec<String> = conflicts.keys().map(u64::to_string).collect();
    let others = format!("{} {}", if ids.len() == 1 { "replica" } else { "replicas" }, ids.join(", "));
    let remedy = match is_majority {
        true => {
            let commands: Vec<String> = ids.iter().map(|id| format!("\"cluster remove {id}\"")).collect();
            format!("run {} on this replica", commands.join(" and "))
        }
        false => "stop this replica, run \"cluster recover\" on its server, and start it".into(),
    };
    Some(format!(
        "its log has diverged from that of {others} at entry {first}, probably because a disk was reverted. Only its \
         side has {}. To keep these changes and discard those of {others}, {remedy}",
        changes_since(view, first)
    ))
}

fn changes_since(view: &State, first: u64) -> String {
    let is_at_stake = |record: &AuditRecord| record.id >= first;
    let (revocations, others): (Vec<_>, Vec<_>) =
        view.audit().take_while(is_at_stake).partition(|record| may_revoke(&record.action));
    // The cluster's status must not show the content of a hosted tailnet.
    let count = |tailnet: &State| tailnet.audit().take_while(|record| record.id >= tailnet.audit_id(first)).count();
    let hosted: usize = view.all_hosted().map(|tailnet| count(tailnet)).sum();
    let mut text = format!("{} and {}", list(&revocations, "possible revocation"), list(&others, "other change"));
    if hosted > 0 {
        text += &format!(", plus {hosted} in hosted tailnets");
    }
    text
}

/// Counts the records, and names the oldest ones.
fn list(newest_first: &[AuditRecord], noun: &str) -> String {
    let named = newest_first.iter().rev().take(NAMED);
    let named: Vec<String> = named.map(|record| format!("{} {}", record.action, record.subject)).collect();
    match newest_first.len() {
        0 => format!("no {noun}s"),
        1 => format!("1 {noun} ({})", named.join("; ")),
        count if count <= NAMED => format!("{count} {noun}s ({})", named.join("; ")),
        count => format!("{count} {noun}s ({}; and {} more)", named.join("; "), count - NAMED),
    }
}
