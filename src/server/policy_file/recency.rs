//! Decides whether a policy file is newer than the active policy.
//!
//! A change that a running replica observes is an edit. A file that it finds at startup can also come from an old image,
//! and provisioning tools give old content a new modification time, so that time is never the only evidence.

use quorumscale_state::{PolicyText, ReplicaId, SecretHash, State, Time, restoration};

/// Nix and reproducible images set every modification time to the start of 1970.
const EARLIEST_REAL_TIME: Time = Time(24 * 60 * 60 * 1000);

/// A replica's policy file.
pub struct LocalFile {
    pub text: String,
    pub modified: Time,
    /// The [`hash`] of the previous text. It is empty after database mode, and `None` on a new replica.
    pub previous: Option<String>,
    /// Whether the replica has declined this text.
    pub was_declined: bool,
    /// The policy version that was active when the running replica saw the file change.
    pub edited_at: Option<u64>,
}

pub fn hash(text: &str) -> String {
    hex::encode(SecretHash::of(text).0)
}

impl LocalFile {
    /// Returns true if the replica has already applied or declined this text.
    pub fn is_unchanged(&self) -> bool {
        self.previous.as_ref().is_some_and(|previous| *previous == hash(&self.text))
    }

    /// Returns true if the file may replace the active policy.
    pub fn is_newer(&self, state: &State, replica: ReplicaId) -> bool {
        let Some(active) = state.policy() else { return true };
        if self.is_unchanged() {
            return self.was_lost_in_restore(state, active, replica);
        }
        self.edited_at == Some(active.version) || self.was_edited_offline(state, active)
    }

    /// Returns true if this replica applied the text, and was then restored from a backup that predates it.
    fn was_lost_in_restore(&self, state: &State, active: &PolicyText, replica: ReplicaId) -> bool {
        let is_from_backup =
            restoration::latest(state).is_some_and(|it| it.replica == replica && active.updated <= it.time);
        is_from_backup && !self.was_declined && self.modified > active.updated && !self.is_in_history(state)
    }

    fn was_edited_offline(&self, state: &State, active: &PolicyText) -> bool {
        let Some(previous) = &self.previous else { return false };
        let (was_active, is_later) = (*previous == hash(&active.text), self.modified > active.updated);
        if self.is_in_history(state) {
            // On a single server, a restart is a common way to undo a change.
            return was_active && is_later && state.replicas().count() <= 1;
        }
        is_later || was_active && self.modified < EARLIEST_REAL_TIME
    }

    fn is_in_history(&self, state: &State) -> bool {
        state.policy_versions().any(|policy| policy.text.lines().eq(self.text.lines()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy_file::tests::{cluster, put};
    use quorumscale_state::Command;
    use quorumscale_state::testing::replica;

    const OLD: &str = "{} // with the contractor";
    const ACTIVE: &str = "{} // without the contractor";
    const OTHER: &str = "{} // never applied";

    /// Returns a state whose active policy is version 2, and times before and after that version.
    fn state(replicas: u64) -> (State, Time, Time) {
        let cluster = cluster();
        for command in (1..=replicas).map(|id| Command::ReplicaUp(replica(id, 1))).chain([put(OLD), put(ACTIVE)]) {
            cluster.write_now(command).unwrap();
        }
        let updated = cluster.view().policy().unwrap().updated;
        (State::clone(&cluster.view()), Time(updated.0 - 1000), Time(updated.0 + 1000))
    }

    fn file(text: &str, modified: Time, previous: Option<&str>) -> LocalFile {
        LocalFile { text: text.into(), modified, previous: previous.map(hash), was_declined: false, edited_at: None }
    }

    #[test]
    fn file_found_at_startup_needs_evidence() {
        for (replicas, text, is_later, previous, expected) in [
            (3, OLD, true, None, false),
            (3, OTHER, true, None, false),
            (3, OLD, true, Some(ACTIVE), false),
            (3, OTHER, false, Some(ACTIVE), false),
            (3, OTHER, true, Some(OTHER), false),
            (3, OTHER, true, Some(ACTIVE), true),
            (3, OTHER, true, Some(OLD), true),
            (1, OLD, false, Some(ACTIVE), false),
            (1, OLD, true, Some(ACTIVE), true),
        ] {
            let (state, before, after) = state(replicas);
            let file = file(text, if is_later { after } else { before }, previous);
            assert_eq!(file.is_newer(&state, ReplicaId(1)), expected, "{replicas} {text} {is_later} {previous:?}");
        }
    }

    #[test]
    fn file_without_a_time_replaces_only_its_predecessor() {
        let (state, ..) = state(3);
        let is_newer = |text, previous| file(text, Time(1000), Some(previous)).is_newer(&state, ReplicaId(1));
        assert!(is_newer(OTHER, ACTIVE) && !is_newer(OTHER, OLD) && !is_newer(OLD, ACTIVE));
    }

    #[test]
    fn delayed_edit_does_not_replace_a_later_one() {
        let (state, before, _) = state(3);
        let edited_at = |version| LocalFile { edited_at: Some(version), ..file(OLD, before, Some(OTHER)) };
        assert!(edited_at(2).is_newer(&state, ReplicaId(1)) && !edited_at(1).is_newer(&state, ReplicaId(1)));
    }

    #[test]
    fn restored_replica_applies_only_a_file_that_it_applied_after_the_backup() {
        let (mut state, before, after) = state(1);
        restoration::prepare(&mut state, ReplicaId(1), "backup".into(), after).unwrap();
        let is_newer = |file: LocalFile, id| file.is_newer(&state, ReplicaId(id));
        let applied = |text, modified| file(text, modified, Some(text));
        assert!(is_newer(applied(OTHER, after), 1) && !is_newer(applied(OTHER, after), 2));
        assert!(!is_newer(applied(OTHER, before), 1) && !is_newer(applied(OLD, after), 1));
        assert!(!is_newer(LocalFile { was_declined: true, ..applied(OTHER, after) }, 1));
        // A new server, or one that has lost its data, may have any image's file.
        assert!(!is_newer(file(OTHER, after, None), 1));
    }
}
