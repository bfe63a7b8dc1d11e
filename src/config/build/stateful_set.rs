//! Parses the `cluster.stateful_set` section.

use crate::reader::Reader;
use quorumscale_cluster_types::stateful_set::{InvalidPeerAddress, MAX_REPLICAS, StatefulSet};
use quorumscale_state::Time;

const POD_NAME: &str = "cluster.stateful_set.pod_name";
const PEER_ADDRESS: &str = "cluster.stateful_set.peer_address";
const REPLICAS_PATH: &str = "cluster.stateful_set.replicas_path";
const BOOTSTRAP_UNTIL: &str = "cluster.stateful_set.bootstrap_until";

/// The keys whose values a pod determines automatically.
const AUTOMATIC: [&str; 4] = ["cluster.id", "cluster.peers", "cluster.advertise_addr", "cluster.initial_state"];

pub(super) fn stateful_set(reader: &mut Reader) -> Option<StatefulSet> {
    let ordinal = ordinal(reader);
    let peer_address = reader.non_empty(PEER_ADDRESS).and_then(|text| {
        text.parse().map_err(|error: InvalidPeerAddress| reader.problem(PEER_ADDRESS, &text, error)).ok()
    });
    let replicas_path = reader.path(REPLICAS_PATH);
    let bootstrap_until = reader.parsed(BOOTSTRAP_UNTIL, "must be a time such as 2030-01-02T03:04:05Z");
    if ![POD_NAME, PEER_ADDRESS, REPLICAS_PATH, BOOTSTRAP_UNTIL].iter().any(|key| has_value(reader, key)) {
        return None;
    }
    check_other_keys(reader);
    Some(StatefulSet {
        ordinal: ordinal?,
        peer_address: peer_address?,
        replicas_path: replicas_path?,
        bootstrap_until: bootstrap_until.map(Time::from_jiff),
    })
}

fn ordinal(reader: &mut Reader) -> Option<u64> {
    let name = reader.non_empty(POD_NAME)?;
    let ordinal = name.rsplit_once('-').and_then(|(_, ordinal)| ordinal.parse().ok()).filter(|n| *n < MAX_REPLICAS);
    if ordinal.is_none() {
        let reason = format!("must end in an ordinal from 0 to {}, as in quorumscale-0", MAX_REPLICAS - 1);
        reader.problem(POD_NAME, &name, reason);
    }
    ordinal
}

fn check_other_keys(reader: &mut Reader) {
    const CLEANUP: &str = "cluster.autopilot.cleanup_dead_servers";
    for key in [POD_NAME, PEER_ADDRESS, REPLICAS_PATH, "cluster.secret_path"] {
        if !has_value(reader, key) {
            reader.problem(key, "", "must be set for a pod of a StatefulSet");
        }
    }
    for key in AUTOMATIC {
        if has_value(reader, key) {
            reader.problem(key, "", "must not be set together with cluster.stateful_set, which determines it");
        }
    }
    if reader.boolean(CLEANUP) == Some(true) {
        reader.problem(CLEANUP, "true", "must be false with cluster.stateful_set, because pods replace themselves");
    }
}

pub(super) fn has_value(reader: &Reader, key: &str) -> bool {
    reader.given(key).is_some_and(|(value, _)| !value.display().is_empty())
}
