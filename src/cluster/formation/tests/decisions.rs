//! Tests of the decisions that need no running pods.

use super::super::admit::{choose_id, predecessor};
use super::super::client::CallError;
use super::super::decide::{self, Obstacle, check_founding_pod, check_founding_server, next_step};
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
            let pods = [(own, 0), (1 - own, first), (2, second)].map(|(n, kind)| (n.to_string(), pod(n, kind)));
            let survey = Survey { responses: pods.into() };
            let bootstraps =
                matches!(next_step(&survey, check_founding_pod(own, may_bootstrap)), decide::Step::Bootstrap);
            assert_eq!(bootstraps, own == 0 && may_bootstrap && (first, second) == (0, 0), "{survey:?}");
        }
    }
}

fn strings(texts: &[&str]) -> Vec<String> {
    texts.iter().copied().map(String::from).collect()
}

fn empty(address: &str) -> Pod {
    Pod { address: address.into(), listed: strings(&["a", "b", "c"]), ..Pod::default() }
}

fn survey_of(servers: impl IntoIterator<Item = Pod>) -> Survey {
    Survey { responses: servers.into_iter().map(|server| (server.address.clone(), Ok(server))).collect() }
}

/// Returns the leader of replicas 1, 2 and 3, which are at a, b and c.
fn leader(listed: &[&str]) -> Pod {
    Pod {
        replica: 1,
        cluster_id: "x".into(),
        leads: true,
        members: vec![1, 2, 3],
        newest: vec![1, 2, 3],
        member_addresses: strings(&["a", "b", "c"]),
        listed: strings(listed),
        ..empty("a")
    }
}

#[test]
fn only_the_first_of_a_complete_and_agreed_list_creates_a_cluster() {
    let check =
        |own, expected, third| check_founding_server(own, expected, &survey_of([empty("a"), empty("b"), third]));
    assert!(check("a", 3, empty("c")).is_ok());
    assert!(matches!(check("b", 3, empty("c")), Err(Obstacle::NotFirstServer(_))));
    assert!(matches!(check("d", 3, empty("d")), Err(Obstacle::NotListed(_))));
    assert!(matches!(check("a", 5, empty("c")), Err(Obstacle::TooFew { found: 3, expected: 5 })));
    let other_list = Pod { listed: strings(&["c"]), ..empty("c") };
    assert!(matches!(check("a", 3, other_list), Err(Obstacle::OtherList { .. })));
    assert!(matches!(check("a", 3, Pod { had_data: true, ..empty("c") }), Err(Obstacle::HadData(_))));
    assert!(check("a", 3, Pod { had_data: true, may_create: true, ..empty("c") }).is_ok());
}

#[test]
fn empty_server_joins_only_the_current_copy() {
    let joined = |copy: Pod, original_leads| {
        let original = Pod { generation: 5, leads: original_leads, ..leader(&[]) };
        let copy = Pod { replica: 2, cluster_id: "y".into(), leads: true, applied: 99, ..copy };
        match next_step(&survey_of([original, copy, empty("c")]), Ok(())) {
            decide::Step::Claim { leader } => Some(leader.cluster_id.clone()),
            _ => None,
        }
    };
    for lower in [Pod { unconfirmed: true, ..empty("b") }, Pod { generation: 4, ..empty("b") }] {
        assert_eq!(joined(lower.clone(), true).as_deref(), Some("x"));
        assert_eq!(joined(lower, false), None);
    }
    assert_eq!(joined(Pod { generation: 6, ..empty("b") }, true).as_deref(), Some("y"));
}

#[test]
fn successor_keeps_the_ordinal_and_a_new_server_gets_a_free_one() {
    let place = |listed: &[&str], address, is_third_alive: bool| {
        let leader = leader(listed);
        let replaced = predecessor(&leader, &survey_of([leader.clone()]), address, |id| id.0 != 3 || is_third_alive);
        let replaced = replaced.unwrap();
        (replaced.map(|id| id.0), choose_id(&leader, address, replaced).unwrap().0)
    };
    assert_eq!(place(&["a", "b", "c"], "c", false), (Some(3), 13));
    assert_eq!(place(&["a", "b", "d"], "d", false), (Some(3), 13), "the list has d in place of c");
    assert_eq!(place(&["a", "b", "d"], "d", true), (None, 4));
    assert_eq!(place(&["a", "b", "c", "d", "e"], "e", false), (None, 5), "a listed server may return");
    assert_eq!(place(&["a", "b"], "d", false), (None, 4));
}

#[test]
fn member_that_has_moved_is_not_replaced() {
    let moved = Pod { replica: 3, cluster_id: "x".into(), ..empty("d") };
    assert!(predecessor(&leader(&[]), &survey_of([moved]), "c", |_| false).is_err());
}

#[test]
fn learner_of_an_administrator_is_not_promoted() {
    let mut cluster = Observation { size: None, ..observation(3, &[1, 2, 11], &[]) };
    let learner = MemberState { is_voter: false, is_alive: true, has_caught_up: true };
    cluster.members.extend([(ReplicaId(4), learner), (ReplicaId(5), learner)]);
    cluster.assigned.insert(ReplicaId(5));
    assert_eq!(cluster.steps(), [Step::Promote(ReplicaId(5))]);
}

/// Returns a cluster that replica 1 leads, in which all members are voters.
fn observation(size: u64, members: &[u64], down: &[u64]) -> Observation {
    let state = |id| MemberState { is_voter: true, is_alive: !down.contains(id), has_caught_up: true };
    let ids = || members.iter().map(|id| ReplicaId(*id));
    Observation {
        leader: ReplicaId(1),
        size: Some(size),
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
