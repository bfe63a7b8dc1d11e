//! Starts from the data directories of earlier releases, with log entries that they had not applied yet.

use super::migrate::is_old;
use super::{OfflineStore, OldLeader, Store, check_entries, log};
use crate::raft::types::{Entry, LoggedProposal, Membership};
use crate::recover::{Recovery, Survivors};
use crate::tests::{TestReplicas, create, golden};
use crate::wire;
use openraft::storage::{RaftLogStorageExt, RaftStateMachine};
use openraft::{BasicNode, EntryPayload};
use quorumscale_state::{
    COMMAND_FORMAT, Command, PREVIOUS_FORMAT, Replica, ReplicaId, SettingsEdit, State, StoredValue,
};
use serde_json::json;
use std::collections::BTreeMap;

const OLD_RELEASES: [&str; 4] = ["0.1.0", "0.2.0", "0.3.0", "0.4.0"];
const ONE: ReplicaId = ReplicaId(1);

fn entry(term: u64, index: u64, payload: openraft::alias::EntryPayloadOf<crate::raft::types::TypeConfig>) -> Entry {
    Entry { log_id: (&wire::LogId { term, replica: 1, index }).into(), payload }
}

fn command(term: u64, index: u64, format: u32, command: serde_json::Value) -> Entry {
    let request = json!({"incarnation": 7, "sequence": index, "acknowledged": 0});
    let proposal =
        json!({"format": format, "request": request, "deadline": 9_000_000_000_000_u64, "time": 0, "command": command});
    entry(term, index, EntryPayload::Normal(LoggedProposal(proposal.to_string().into_bytes().into())))
}

fn with_data_of(release: &str) -> TestReplicas {
    let (replicas, fixture) = (TestReplicas::new(3, 1), golden::root().join(release).join("replica"));
    golden::copy(&fixture.join("data"), &replicas.data_dir(1));
    std::fs::copy(fixture.join("secret"), replicas.secret_path()).unwrap();
    replicas
}

/// Gives replica 1 a release's data, whose log then ends in a new user, a policy and a command that is refused.
async fn with_unapplied_entries(release: &str, voters: u64, members: u64) -> TestReplicas {
    let replicas = with_data_of(release);
    let (store, machine, _) = Store::open(&replicas.data_dir(1), ONE).unwrap();
    let last = log::entries(&store.disk, 0).last().unwrap().unwrap().log_id;
    let (term, index) = (last.leader_id.term, last.index);
    let user = |name| json!({"CreateUser": {"name": name, "display_name": "", "email": "", "profile_pic_url": ""}});
    let nodes: BTreeMap<_, _> = (1..=members).map(|id| (id, BasicNode::new(replicas.address(id)))).collect();
    let membership = Membership::new(vec![(1..=voters).collect()], nodes).unwrap();
    let entries = [
        command(term, index + 1, 1, user("last")),
        command(term, index + 2, 1, json!({"SetPolicy": {"text": "{}", "author": "root", "expected_version": null}})),
        command(term, index + 3, 1, user("user0")),
        entry(term, index + 4, EntryPayload::Membership(membership)),
    ];
    store.log().blocking_append(entries).await.unwrap();
    drop(machine);
    store.close();
    replicas
}

/// Checks that nothing was lost silently, and that a new replica gets the same state.
async fn check_converted(mut replicas: TestReplicas, new: u64) {
    replicas.start_all(&[1]).await;
    let view = replicas.at(1).linearizable().await.unwrap();
    assert_eq!((view.users().count(), view.policy().map(|policy| &*policy.text)), (61, Some("{}")));
    let refused: Vec<_> = view.audit().filter(|entry| entry.action == "cluster.upgrade.refused").collect();
    assert!(matches!(&refused[..], [entry] if entry.detail.contains("CreateUser")), "{refused:?}");
    replicas.start_all(&[new]).await;
    replicas.at(1).add(ReplicaId(new), replicas.address(new)).await.unwrap();
    let verified = replicas.at(1).verify().await.unwrap();
    assert!(verified.equal && verified.replicas.len() == 2, "{verified:?}");
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn single_server_converts_its_data_and_its_unapplied_entries() {
    for release in OLD_RELEASES {
        check_converted(with_unapplied_entries(release, 1, 1).await, 2).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn old_cluster_is_left_unchanged_and_can_be_recovered() {
    // With one voter, the other member is a learner.
    for (release, voters) in OLD_RELEASES.into_iter().zip([2, 1, 2, 1]) {
        let replicas = with_unapplied_entries(release, voters, 2).await;
        let stored = async || {
            let store = OfflineStore::open(&replicas.data_dir(1), ONE).unwrap();
            let (view, (contents, _)) = (store.feed().view(), store.read().await.unwrap());
            store.close();
            (view.hash(), contents.last.unwrap(), contents.applied)
        };
        let before = stored().await;
        let refusal = replicas.try_start(replicas.options(1)).await.err().unwrap().to_string();
        let position = format!("term {}, leader 1, entry {}", before.1.leader_id.term, before.1.index);
        assert!(refusal.contains("cluster recover") && refusal.ends_with(&position), "{refusal}");
        assert_eq!(stored().await, before);

        let own = Survivors {
            id: ONE,
            data_dir: replicas.data_dir(1),
            address: replicas.address(1),
            secret_path: replicas.secret_path(),
            previous_secret_path: None,
        };
        Recovery::plan_recovery(own).await.unwrap().run().await.unwrap();
        check_converted(replicas, 3).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn log_that_begins_in_an_old_format_is_replaced_by_a_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let entries = [entry(1, 0, EntryPayload::Blank), command(1, 1, 1, json!("Tick")), command(1, 2, 12, json!("Tick"))];
    assert!(
        check_entries(&State::default(), &entries).is_err() && check_entries(&State::default(), &entries[2..]).is_ok()
    );
    let (store, mut machine, feed) = Store::open(dir.path(), ONE).unwrap();
    store.log().blocking_append(entries.iter().cloned().chain([command(1, 3, 1, json!("Tick"))])).await.unwrap();
    machine.apply(futures::stream::iter(entries.clone().map(|entry| Ok((entry, None))))).await.unwrap();
    assert!(check_entries(&feed.view(), &entries).is_ok(), "later entries follow the rules of the state's format");
    drop(machine);
    store.close();

    let syncs = crate::health::disk_latency::SyncLatency::new(Default::default());
    let (store, machine, _) = Store::open_watched(dir.path(), ONE, syncs).unwrap();
    let kept: Vec<_> = log::entries(&store.disk, 0).map(|entry| entry.unwrap().log_id.index).collect();
    assert_eq!((kept, store.snapshots().current().unwrap().applied().index()), (vec![3], 2));
    drop(machine);
    store.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn old_snapshot_is_replaced_even_if_the_log_is_new() {
    let replicas = with_data_of("0.4.0");
    let (store, mut machine, _) = Store::open(&replicas.data_dir(1), ONE).unwrap();
    let (state, applied) = machine.contents();
    assert!(is_old(&store.snapshots().write(&state, &applied).unwrap()).unwrap());
    let last = log::entries(&store.disk, 0).last().unwrap().unwrap().log_id;
    assert_eq!(Some(last), applied.last);
    log::purge(&store.disk, last).unwrap();
    let tick = command(last.leader_id.term, last.index + 1, 12, json!("Tick"));
    store.log().blocking_append([tick.clone()]).await.unwrap();
    machine.apply(futures::stream::iter([Ok((tick, None))])).await.unwrap();
    drop(machine);
    store.close();

    let syncs = crate::health::disk_latency::SyncLatency::new(Default::default());
    let (store, machine, _) = Store::open_watched(&replicas.data_dir(1), ONE, syncs).unwrap();
    assert!(!is_old(&store.snapshots().current().unwrap()).unwrap());
    drop(machine);
    store.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn format_changes_once_every_member_is_upgraded_and_nothing_holds_it() {
    let mut replicas = with_data_of("0.5.0");
    replicas.start_all(&[1, 2]).await;
    replicas.at(1).add(ReplicaId(2), replicas.address(2)).await.unwrap();
    let mut users = 0;
    let mut format_after = async |command: Option<Command>| {
        if let Some(command) = command {
            replicas.at(1).write(command).await.unwrap();
        }
        users += 1;
        create(replicas.at(1), &format!("new{users}")).await;
        replicas.at(1).view().command_format()
    };
    let starts = |id, command_format| {
        let record = quorumscale_state::testing::replica(id, replicas.at(id).incarnation());
        Some(Command::ReplicaUp(Replica { command_format, ..record }))
    };
    let hold = |value: Option<&str>| {
        let values = [("upgrade.hold_format".to_owned(), value.map(|it| StoredValue::Text(it.into())))].into();
        let version = replicas.at(1).view().settings_version();
        Some(Command::EditSettings {
            edit: SettingsEdit { version, values, core: None, removed_nameservers: Vec::new(), omitted_admins: None },
        })
    };
    assert_eq!(format_after(None).await, PREVIOUS_FORMAT, "no replica has reported its release");
    assert_eq!(format_after(starts(1, COMMAND_FORMAT)).await, PREVIOUS_FORMAT, "replica 2 has not reported");
    assert_eq!(format_after(starts(2, PREVIOUS_FORMAT)).await, PREVIOUS_FORMAT, "replica 2 is old");
    assert_eq!(format_after(hold(Some("true"))).await, PREVIOUS_FORMAT);
    assert_eq!(format_after(starts(2, COMMAND_FORMAT)).await, PREVIOUS_FORMAT, "the format is held");
    assert_eq!(format_after(hold(None)).await, COMMAND_FORMAT);
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn status_names_an_old_leader_until_the_replica_has_its_data() {
    let mut replicas = with_data_of("0.5.0");
    replicas.start_all(&[1, 2]).await;
    _ = OldLeader.report(&replicas.at(2).replica.notes);
    let outside = replicas.at(2).status().await.outside.unwrap();
    assert!(outside.contains("upgrade the cluster's other replicas first"), "{outside}");

    replicas.at(1).add(ReplicaId(2), replicas.address(2)).await.unwrap();
    replicas.status_when(1, |it| it.members.len() == 2 && it.members.iter().all(|member| member.healthy)).await;
    assert_eq!(replicas.at(2).reported(crate::Concern::SnapshotTransfer), None);
    replicas.stop_all().await;
}

#[test]
fn snapshots_before_the_previous_release_are_old() {
    for release in OLD_RELEASES.into_iter().chain([env!("CARGO_PKG_VERSION")]) {
        let snapshot = super::SnapshotFile::open(&golden::root().join(release).join("snapshot.bin")).unwrap();
        assert_eq!(is_old(&snapshot).unwrap(), OLD_RELEASES.contains(&release), "{release}");
    }
}
