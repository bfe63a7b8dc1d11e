//! Lists the revocations that a restore to an earlier time undoes, from the audit log of the later data.

use crate::cli::go_format::table_time;
use crate::cli::table::sanitize;
#[allow(clippy::disallowed_types, reason = "a backup covers all tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::wording::Wording;
use quorumscale_state::{State, Time, may_revoke};
use std::collections::BTreeSet;

/// The audit log entries to repeat, oldest first.
#[derive(Default)]
pub(super) struct Revocations(BTreeSet<(Time, u64, String)>);

impl Revocations {
    /// Adds the entries of `later` that `restored` doesn't have.
    pub(super) fn add(&mut self, restored: &State, later: &State) {
        for tailnet in later.all_tailnets() {
            // A tailnet that was created later is not restored at all.
            let Some(earlier) = restored.of_tailnet(tailnet.tailnet_id()) else { continue };
            let known: BTreeSet<_> =
                earlier.audit_of_actions(may_revoke).map(|record| (record.id, record.time)).collect();
            let place = tailnet.tailnet().map(|_| format!(" (tailnet {})", tailnet.tailnet_name())).unwrap_or_default();
            for record in tailnet.audit_of_actions(may_revoke).filter(|it| !known.contains(&(it.id, it.time))) {
                let sentence = Wording::of(&record, tailnet.audit_facts(record.id).as_ref()).description();
                self.0.insert((record.time, record.id, sanitize(&(sentence + &place))));
            }
        }
    }

    /// Describes the entries. `end` is the time of the newest data that was read.
    pub(super) fn describe(&self, end: Time) -> String {
        let time = |time: Time| table_time(&time.to_string());
        if self.0.is_empty() {
            return format!("The later data, which ends at {} UTC, has no revocations.", time(end));
        }
        let lines: Vec<_> = self.0.iter().map(|(at, _, sentence)| format!("  {}  {sentence}", time(*at))).collect();
        format!(
            "Warning: --until undoes these changes, which may have revoked access. Repeat those that you still \
             need:\n{}\nThe list ends with the newest data, from {} UTC.",
            lines.join("\n"),
            time(end)
        )
    }
}
