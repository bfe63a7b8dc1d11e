//! Records cluster events, such as elections, replica failures and outages.
//!
//! Once a second, the leader compares the cluster's status with the recorded history. If there is no quorum, every
//! surviving replica does this instead. Changes are added to the [`Journal`] and copied to the replicated state as soon
//! as it is writable. Nothing is written while the cluster's status is unchanged.
//!
//! # Design
//!
//! The history is sorted by event time and drops duplicates, so several replicas can report the same outage.
//!
//! Without a quorum, each survivor keeps its observations in `journal.json` in its `data_dir` and marks them "not
//! replicated yet". When the quorum is restored, the reports of all survivors are merged into one set of events. A
//! replica that is cut off from the others cannot distinguish the partition from a cluster-wide outage. If the other
//! replicas kept their quorum, the isolated replica discards its report, and the history shows only that this replica
//! was down.

mod observer;
#[cfg(test)]
mod tests;

use observer::Observer;
use quorumscale_cluster::journal::{DeferredAudit, Journal};
use quorumscale_cluster::{Cluster, Unavailable, WriteContext, WriteError};
use quorumscale_state::Command;
use std::time::Duration;
use tokio::time::{sleep_until, timeout_at};

/// How often the status of the cluster is checked.
const ROUND: Duration = Duration::from_secs(1);

/// How often the journal is checked for records to replicate.
const FLUSH_INTERVAL: Duration = Duration::from_millis(250);

/// The retry delay after a failed write, for example when the leader's disk is full.
const RETRY_INTERVAL: Duration = Duration::from_secs(3);

pub async fn run(cluster: Cluster, journal: Journal) {
    // A write can block for seconds when the quorum is lost, so observe the cluster concurrently with replication.
    tokio::join!(observe(&cluster, &journal), replicate(&cluster, &journal));
}

async fn observe(cluster: &Cluster, journal: &Journal) {
    let now = || cluster.now();
    let mut observer = Observer::new(cluster.id(), journal.clone(), now());
    let (quorum, mut leadership) = (cluster.quorum(), cluster.leadership());
    loop {
        let (started, next_round) = (now(), cluster.metronome().next(ROUND));
        let read = cluster.linearizable().await;
        let has_quorum = *quorum.borrow();
        match read {
            Ok(_) => {
                journal.confirm(started);
                let needs_status = cluster.is_leader() || journal.backlog().outage.is_some();
                let status = if needs_status { Some(cluster.status().await) } else { None };
                observer.with_quorum(&cluster.view(), status.as_ref(), now());
            }
            Err(Unavailable::NoQuorum) if !has_quorum => {
                let status = cluster.status().await;
                observer.without_quorum(&cluster.view(), &status, now());
                journal.save().await;
            }
            Err(_) => {}
        }
        // A new leader records its election right away. The channel closes only when the replica stops.
        if let Ok(Err(_)) = timeout_at(next_round, leadership.changed()).await {
            sleep_until(next_round).await;
        }
    }
}

async fn replicate(cluster: &Cluster, journal: &Journal) {
    let quorum = cluster.quorum();
    loop {
        let has_quorum = *quorum.borrow();
        let flushed = if has_quorum { flush(cluster, journal).await } else { Ok(()) };
        journal.save().await;
        if let Err(error) = &flushed {
            tracing::debug!(%error, "cannot replicate the journal yet");
        }
        cluster.metronome().tick(if flushed.is_ok() { FLUSH_INTERVAL } else { RETRY_INTERVAL }).await;
    }
}

/// Moves the journal's records to the replicated state.
async fn flush(cluster: &Cluster, journal: &Journal) -> Result<(), WriteError> {
    let backlog = journal.backlog();
    for entry in backlog.audit {
        let (caller, DeferredAudit { id, origin, action, .. }) = (journal.caller_of(&entry), entry);
        let ctx = WriteContext { idempotency_key: Some(id.clone()), origin: Some(origin) };
        cluster.acting_as(caller).submit(ctx, Command::Note(action)).await?;
        journal.update(|backlog| backlog.audit.retain(|entry| entry.id != id));
    }
    // Later events may resolve faults that began during an outage, so hold them until the outage has been evaluated.
    if backlog.events.is_empty() || backlog.outage.is_some() {
        return Ok(());
    }
    let command = Command::RecordEvents { events: backlog.events.clone() };

    cluster.write(command).await?;
    journal.update(|rest| rest.events.retain(|event| !backlog.events.contains(event)));
    Ok(())
}
