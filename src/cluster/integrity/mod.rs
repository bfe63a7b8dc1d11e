//! Tracks the results of replica comparisons: which replicas have diverged, and whether writes are allowed.

pub mod comparison;
pub mod record_hasher;
pub mod scrub;
pub mod verify;

use crate::fatal::FatalExit;
use crate::repair::AT_NEXT_START;
use crate::store::RecordChecker;
use crate::wire;
use metrics::gauge;
use quorumscale_state::ReplicaId;
use quorumscale_util::boxed;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, PoisonError};

/// The comparison results known to this replica.
pub struct Integrity {
    id: ReplicaId,
    record_checker: RecordChecker,
    fatal: Arc<FatalExit>,
    /// The replicas that differ from the majority, with the kinds of the records that differ.
    wrong: Mutex<BTreeMap<ReplicaId, Vec<String>>>,
    /// Why writes are rejected, if they are.
    halted: Mutex<Option<String>>,
}

impl Integrity {
    /// Loads the reason for rejecting writes that the previous run stored, if any.
    pub fn load(id: ReplicaId, record_checker: &RecordChecker, fatal: &Arc<FatalExit>) -> io::Result<Self> {
        let halted = Mutex::new(record_checker.halted()?);
        Ok(Self { id, record_checker: record_checker.clone(), fatal: fatal.clone(), wrong: Mutex::default(), halted })
    }

    /// Returns why writes are rejected, if the replicas have diverged and no version has a majority.
    pub fn halted(&self) -> Option<String> {
        self.halted.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the replicas that were found to differ and have not matched since, with the kinds of
    /// the records.
    pub fn wrong(&self) -> BTreeMap<ReplicaId, Vec<String>> {
        self.wrong.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set_wrong(&self, comparison: &wire::ComparisonResult) {
        let mut wrong = self.wrong.lock().unwrap_or_else(PoisonError::into_inner);
        let before = wrong.clone();
        wrong.retain(|id, _| comparison.members.contains(&id.0) && !comparison.compared.contains(&id.0));
        wrong.extend(comparison.wrong.iter().map(|w| (ReplicaId(w.replica), w.kinds.clone())));
        let labels = |known: &BTreeMap<ReplicaId, Vec<String>>| -> BTreeSet<(String, String)> {
            known.iter().flat_map(|(id, kinds)| kinds.iter().map(|kind| (id.to_string(), kind.clone()))).collect()
        };
        let now = labels(&wrong);
        for (replica, kind) in labels(&before).union(&now) {
            let differs = now.contains(&(replica.clone(), kind.clone()));
            gauge!("quorumscale_replica_differs", "replica" => replica.clone(), "kind" => kind.clone())
                .set(if differs { 1.0 } else { 0.0 });
        }
    }

    /// Applies the result of a leader's comparison.
    pub async fn apply_comparison(&self, comparison: wire::ComparisonResult) {
        self.set_wrong(&comparison);
        for wrong in &comparison.wrong {
            tracing::error!(
                "replica {} differs from the others at log entry {} in records of kind {}",
                wrong.replica,
                comparison.index,
                wrong.kinds.join(", ")
            );
        }
        match (comparison.wrong.iter().find(|wrong| wrong.replica == self.id.0), comparison.majority) {
            (Some(wrong), true) => self.mark_corrupt(&wrong.kinds, comparison.index).await,
            (None, true) => self.set_halted(None).await,
            // Too few replicas could be compared to allow writes again.
            (_, false) if comparison.wrong.is_empty() => {}
            (_, false) => self.set_halted(Some(no_majority(&comparison))).await,
        }
    }

    async fn mark_corrupt(&self, kinds: &[String], index: u64) {
        let reason =
            format!("at log entry {index}, its records of kind {} differed from the majority's", kinds.join(", "));
        let (record_checker, text) = (self.record_checker.clone(), reason.clone());
        let noted = boxed::spawn_blocking(move || record_checker.mark_corrupt(&text)).await;
        if let Ok(Err(error)) = noted {
            tracing::error!("cannot mark this replica's data as corrupt on disk: {error}");
        }
        self.fatal.exit("this replica has diverged from the others", &reason, AT_NEXT_START);
    }

    async fn set_halted(&self, reason: Option<String>) {
        let before = self.halted();
        if before == reason {
            return;
        }
        match &reason {
            Some(_) if before.is_some() => {}
            Some(reason) => tracing::error!("writes are disabled: {reason}"),
            None => tracing::info!("a majority of the replicas agree again: accepting writes"),
        }
        gauge!("quorumscale_writes_halted").set(if reason.is_some() { 1.0 } else { 0.0 });
        *self.halted.lock().unwrap_or_else(PoisonError::into_inner) = reason.clone();
        let record_checker = self.record_checker.clone();
        let noted = boxed::spawn_blocking(move || record_checker.halt(reason.as_deref())).await;
        if let Ok(Err(error)) = noted {
            tracing::error!("cannot record on disk whether writes are disabled: {error}");
        }
    }
}

fn no_majority(comparison: &wire::ComparisonResult) -> String {
    let each: Vec<_> =
        comparison.wrong.iter().map(|w| format!("replica {} in {}", w.replica, w.kinds.join(", "))).collect();
    format!(
        "the replicas differ at log entry {} ({}), and no version has a majority: use \"cluster verify\" to decide \
         which replica is correct, and remove the others with \"cluster remove\"; reads still work",
        comparison.index,
        each.join("; ")
    )
}
