//! Keeps the results of comparing the replicas: which of them differ, and whether writes are
//! allowed.

pub mod comparison;
pub mod scrub;
pub mod verify;

use crate::replica::Replica;
use crate::store::REPLACE;
use crate::wire;
use metrics::gauge;
use quorumscale_state::{Command, ReplicaId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// The results that this replica knows.
#[derive(Default)]
pub struct Integrity {
    /// The replicas that differ from the majority, with the kinds of the records that differ.
    wrong: Mutex<BTreeMap<ReplicaId, Vec<String>>>,
    /// Why writes are refused, if they are.
    halted: Mutex<Option<String>>,
    /// Why this replica ended its process, or would have in a test.
    fatal_error: OnceLock<String>,
}

impl Integrity {
    /// Starts with the reason for refusing writes that was stored when this replica last ran, if
    /// there was one.
    pub fn new(halted: Option<String>) -> Self {
        Self { halted: Mutex::new(halted), ..Self::default() }
    }

    /// Returns why writes are refused, if they are: the replicas differ, and no version has a
    /// majority.
    pub fn halted(&self) -> Option<String> {
        self.halted.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the replicas that were found to differ and have not matched since, with the kinds of
    /// the records.
    pub fn wrong(&self) -> BTreeMap<ReplicaId, Vec<String>> {
        self.wrong.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns why this replica must not continue, if it must not.
    #[cfg(test)]
    pub fn fatal_error(&self) -> Option<&str> {
        self.fatal_error.get().map(String::as_str)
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
}

impl Replica {
    /// Applies the result of a comparison that a leader made.
    pub async fn apply_comparison(self: &Arc<Self>, comparison: wire::ComparisonResult) {
        self.integrity.set_wrong(&comparison);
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

    /// Returns why a command must not be proposed now, if so. The commands that an administrator
    /// needs for removing the wrong replicas stay allowed.
    pub fn refusal(&self, command: &Command) -> Option<String> {
        let halted = self.integrity.halted().filter(|_| !matches!(command, Command::ReplicaRemoved(_)));
        halted.or_else(|| self.space.refusal(self.id))
    }

    async fn mark_corrupt(self: &Arc<Self>, kinds: &[String], index: u64) {
        let reason = format!(
            "at log entry {index} its records of kind {} were not those of the majority of the replicas",
            kinds.join(", ")
        );
        let (record_checker, text) = (self.record_checker.clone(), reason.clone());
        let noted = tokio::task::spawn_blocking(move || record_checker.mark_corrupt(&text)).await;
        if let Ok(Err(error)) = noted {
            tracing::error!("that this data must not be used is not noted on disk: {error}");
        }
        self.exit_fatally("this replica is not what the others are", &reason, REPLACE);
    }

    async fn set_halted(self: &Arc<Self>, reason: Option<String>) {
        let before = self.integrity.halted();
        if before == reason {
            return;
        }
        match &reason {
            Some(_) if before.is_some() => {}
            Some(reason) => tracing::error!("nothing is written any more: {reason}"),
            None => tracing::info!("a majority of the replicas is equal again: writes are taken"),
        }
        gauge!("quorumscale_writes_halted").set(if reason.is_some() { 1.0 } else { 0.0 });
        *self.integrity.halted.lock().unwrap_or_else(PoisonError::into_inner) = reason.clone();
        let record_checker = self.record_checker.clone();
        let noted = tokio::task::spawn_blocking(move || record_checker.halt(reason.as_deref())).await;
        if let Ok(Err(error)) = noted {
            tracing::error!("whether anything may be written is not noted on disk: {error}");
        }
    }

    /// Ends the process, because this replica must not continue. In a test, the process continues
    /// and the reason is stored.
    pub fn exit_fatally(&self, what: &str, reason: &str, remedy: &str) {
        let said = self.integrity.fatal_error.set(format!("{what}: {reason}"));
        #[cfg(test)]
        crate::sim::host::stop_replica(&format!("{what}: {reason}"));
        if cfg!(not(test)) {
            quorumscale_util::process::die(what, reason, remedy);
        } else if said.is_ok() {
            tracing::error!("{what}: {reason}; {remedy}");
        }
    }
}

fn no_majority(comparison: &wire::ComparisonResult) -> String {
    let each: Vec<_> =
        comparison.wrong.iter().map(|w| format!("replica {} in {}", w.replica, w.kinds.join(", "))).collect();
    format!(
        "the replicas differ at log entry {} ({}), and no majority of them has the same: decide which one is right \
         (\"cluster verify\" shows them), and remove the others with \"cluster remove\"; reads go on",
        comparison.index,
        each.join("; ")
    )
}
