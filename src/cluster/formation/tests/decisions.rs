//! Tests of the decisions that need no running pods.

use super::super::client::CallError;
use super::super::join::{self, next_step};
use super::super::reconcile::{MemberState, Observation, Reason, Step};
use super::super::survey::Survey;
use super::super::volume::{PREVIOUS, set_aside};
use crate::peer_monitor::was_removed;
use crate::wire::Pod;
use quorumscale_state::ReplicaId;
use std::sync::Arc;

#[test]
fn bootstrap_requires_first_pod_permission_and_all_pods_empty() {
    let pod = |ordinal, kind| match kind {
        0 => Ok(Pod { ordinal, ..Pod::default() }),
        1 => Err(CallError::OtherSecret(String::new())),
        _ => Ok(Pod { ordinal, replica: ordinal + 1, leads: kind == 3, ..Pod::default() }),
    };
    for (own, may_bootstrap) in [(0, true), (0, false), (1, true)] {
        for (first, second) in (0..16).map(|kinds| (kinds / 4, kinds % 4)) {
            let pods = [(own, 0), (1 - own, first), (2, second)].map(|(n, kind)| (n, pod(n, kind)));
            let survey = Survey { pods: pods.into() };
            let bootstraps = matches!(next_step(own, &survey, may_bootstrap), join::Step::Bootstrap);
            assert_eq!(bootstraps, own == 0 && may_bootstrap && (first, second) == (0, 0), "{survey:?}");
        }
    }
}

/// Returns a cluster that replica 1 leads, in which all members are voters.
fn observation(size: u64, members: &[u64], down: &[u64]) -> Observation {
    let state = |id| MemberState { is_voter: true, is_alive: !down.contains(id), has_caught_up: true };
    let ids = || members.iter().map(|id| ReplicaId(*id));
    Observation {
        leader: ReplicaId(1),
        size,
        is_joint: false,
        members: ids().zip(members.iter().map(state)).collect(),
        assigned: ids().collect(),
        announced: ids().collect(),
        removed: Arc::default(),
    }
}

#[test]
fn unresponsive_member_is_kept() {
    assert_eq!(observation(3, &[1, 2, 3], &[3]).steps(), []);
    assert_eq!(observation(5, &[1, 2, 3], &[2]).steps(), []);
}

#[test]
fn leader_with_outdated_state_keeps_newer_member() {
    let mut cluster = observation(3, &[1, 2, 13], &[]);
    cluster.assigned = [1, 2, 3].map(ReplicaId).into();
    assert_eq!(cluster.steps(), []);
}

#[test]
fn learner_is_promoted_only_after_catching_up() {
    let mut cluster = observation(3, &[1, 2, 13], &[]);
    for (has_caught_up, steps) in [(false, vec![]), (true, vec![Step::Promote(ReplicaId(13))])] {
        cluster.members.insert(ReplicaId(13), MemberState { is_voter: false, is_alive: true, has_caught_up });
        assert_eq!(cluster.steps(), steps);
    }
}

#[test]
fn working_voters_leave_last() {
    let remove = |id| Step::Remove(ReplicaId(id), Reason::BeyondSize(3));
    assert_eq!(observation(3, &[1, 2, 3, 4, 5], &[5]).steps(), [remove(5), remove(4)]);
    assert_eq!(observation(3, &[1, 2, 4, 5], &[5]).steps(), [remove(5)], "pod 2 has no voter");
}

#[test]
fn interrupted_move_of_old_data_is_finished() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name);
    for directory in ["store/new", "previous-replica/store/older", "previous-replica/snapshots/new"] {
        std::fs::create_dir_all(path(directory)).unwrap();
    }
    std::fs::write(path("removed"), "").unwrap();
    set_aside(dir.path()).unwrap();
    assert!(!was_removed(dir.path()) && !path("store").exists());
    let kept = ["store/new", "snapshots/new", "store/older"].map(|name| path(PREVIOUS).join(name).exists());
    assert_eq!(kept, [true, true, false]);
}
