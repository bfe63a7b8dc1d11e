//! Lists cluster events.

use crate::Options;
use crate::rest::json::Json;
use crate::rest::query::Query;
use crate::rest::request::invalid_param;
use crate::types::{ClusterEvent as Listed, ClusterEventList};
use axum::extract::State;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_config::duration::display_prometheus;
use quorumscale_state::ClusterEventKind::*;
use quorumscale_state::{ClockCorrection, ClusterEvent, ClusterHistory, MAX_CLUSTER_EVENTS, Time, restoration};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const DEFAULT_LIMIT: usize = 100;

/// How long a request waits for a quorum to confirm that the history is complete.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct EventQuery {
    /// The number of events, from 1 to 1000. The default is 100.
    #[schemars(with = "formats::Limit")]
    limit: String,
}

pub(super) async fn list(
    State(options): State<Arc<Options>>,
    Query(EventQuery { limit }): Query<EventQuery>,
) -> Result<Json<ClusterEventList>, OperationError> {
    let limit = match limit.parse() {
        _ if limit.is_empty() => DEFAULT_LIMIT,
        Ok(number @ 1..=MAX_CLUSTER_EVENTS) => number,
        _ => return Err(invalid_param("limit", "a number from 1 to 1000", &limit)),
    };
    let cluster = &options.cluster;
    let has_quorum = *cluster.quorum().borrow();
    let is_current =
        has_quorum && matches!(tokio::time::timeout(CONFIRMATION_TIMEOUT, cluster.linearizable()).await, Ok(Ok(_)));
    Ok(Json(recent(&options, limit, is_current)))
}

/// Returns the newest events that this replica has, including those that are not replicated yet.
pub(super) fn recent(Options { cluster, journal, .. }: &Options, limit: usize, is_current: bool) -> ClusterEventList {
    // Reading in this order ensures that an event that is being replicated appears in at least one of the two.
    let (local, view) = (journal.backlog().all_events(), cluster.view());
    let corrections = view.clock_corrections().iter().map(|it| (it.time, describe_correction(it)));
    let others = corrections.chain(restoration::latest(&view).map(|it| (it.time, describe_restoration(&it)))).collect();
    let mut events = newest_first(&view.cluster_history(), &local, others);
    let faults = events.iter().filter(|event| event.ongoing).cloned().collect();
    events.truncate(limit);
    let stale_since = (!is_current).then(|| journal.current_as_of(&view).to_string());
    ClusterEventList { answered_by: cluster.id().0, stale_since, faults, events }
}

fn newest_first(replicated: &ClusterHistory, local: &[ClusterEvent], mut others: Vec<(Time, Listed)>) -> Vec<Listed> {
    let history = replicated.with(local);
    let faults: Vec<_> = history.current().filter(|event| event.kind.is_fault()).collect();
    let mut latest = BTreeMap::new();
    let listed = history.iter().map(|event| {
        let (kind, text) = describe(event, latest.insert(event.kind.subject(), event));
        Listed {
            time: event.time.to_string(),
            kind: kind.into(),
            replica: event.kind.replica().map(|id| id.0),
            text,
            observed_by: event.observer.0,
            ongoing: faults.contains(&event),
            replicated: replicated.contains(event),
        }
    });
    let mut events: Vec<_> = listed.collect();
    others.sort_by_key(|(time, _)| *time);
    for (time, other) in others.into_iter().rev() {
        let position = history.iter().take_while(|event| event.time <= time).count();
        events.insert(position, other);
    }
    events.reverse();
    events
}

fn describe_restoration(restoration: &restoration::Restoration) -> Listed {
    Listed {
        time: restoration.time.to_string(),
        kind: "cluster-restored".into(),
        replica: Some(restoration.replica.0),
        text: format!("The cluster was restored from a backup, with the changes up to {}", restoration.data_time),
        observed_by: restoration.replica.0,
        ongoing: false,
        replicated: true,
    }
}

fn describe_correction(correction: &ClockCorrection) -> Listed {
    let amount = display_prometheus(Duration::from_secs(correction.amount.as_secs()));
    let restored = match correction.restored_nodes {
        0 => String::new(),
        1 => ", and 1 node is no longer expired".into(),
        count => format!(", and {count} nodes are no longer expired"),
    };
    Listed {
        time: correction.time.to_string(),
        kind: "clock-corrected".into(),
        replica: None,
        text: format!("Cluster time was moved back by {amount} to match the replicas' clocks{restored}"),
        observed_by: correction.observer.0,
        ongoing: false,
        replicated: true,
    }
}

/// Returns the name and the text of an event. `previous` is the preceding event with the same subject.
fn describe(event: &ClusterEvent, previous: Option<&ClusterEvent>) -> (&'static str, String) {
    let fault = previous.filter(|previous| previous.kind.is_fault());
    let seconds = fault.map(|fault| event.time.since(fault.time).as_secs().max(1));
    let after = seconds.map(|seconds| format!(" after {}", display_prometheus(Duration::from_secs(seconds))));
    let after = after.unwrap_or_default();
    match (&event.kind, previous.map(|previous| &previous.kind)) {
        (ReplicaDown(replica), _) => ("replica-down", format!("Replica {replica} went down or became unreachable")),
        (ReplicaBack(replica), _) => ("replica-back", format!("Replica {replica} came back{after}")),
        (ReplicaStarted { replica, version, .. }, Some(ReplicaDown(_))) => {
            ("replica-back", format!("Replica {replica} came back{after}, restarted with version {version}"))
        }
        (ReplicaStarted { replica, version, .. }, _) => {
            ("replica-started", format!("Replica {replica} started with version {version}"))
        }
        (LeaderElected { replica, term }, Some(LeaderElected { replica: former, .. })) if former != replica => {
            ("leader-elected", format!("Replica {replica} replaced replica {former} as the leader (term {term})"))
        }
        (LeaderElected { replica, term }, _) => {
            ("leader-elected", format!("Replica {replica} was elected leader (term {term})"))
        }
        (QuorumLost, _) => ("quorum-lost", "The quorum was lost".into()),
        (QuorumRestored, _) => ("quorum-restored", format!("The quorum was restored{after}")),
        (Member { replica, address, .. }, Some(Member { address: former, .. })) if former != address => {
            ("member-moved", format!("Replica {replica} moved from {former} to {address}"))
        }
        (Member { replica, address, voter, initial }, previous) => {
            let role = if *voter { "voter" } else { "learner" };
            match (previous, initial) {
                (Some(Member { .. }), _) => ("member-changed", format!("Replica {replica} became a {role}")),
                (_, true) => ("member-listed", format!("Replica {replica} at {address} is a {role}")),
                (_, false) => ("member-added", format!("Replica {replica} at {address} joined as a {role}")),
            }
        }
        (MemberRemoved(replica), _) => ("member-removed", format!("Replica {replica} was removed")),
        (ReplicaRepaired { replica, successor, reason }, _) => (
            "replica-repaired",
            format!(
                "The data of replica {replica} was corrupt, and its server rejoined as replica {successor}: {reason}"
            ),
        ),
        (BackupFailed { replica, reason }, _) => {
            ("backup-failed", format!("A scheduled backup failed on replica {replica}: {reason}"))
        }
        (BackupRecovered(replica), _) => {
            ("backup-recovered", format!("Scheduled backups recovered on replica {replica}{after}"))
        }
    }
}
