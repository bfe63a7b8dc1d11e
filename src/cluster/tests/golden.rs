//! Tests that this release can read data written by earlier releases.
//!
//! `tests/fixtures/golden/VERSION` holds the data that release VERSION writes to disk and to the network: a log entry
//! for every kind of command, the outcomes and records that result from applying them all (`forms.json` has the exact
//! bytes), a snapshot, every peer message, and a replica's data directory. These tests read the files of all versions.
//!
//! `QUORUMSCALE_GOLDEN=write cargo test -p quorumscale-cluster --lib golden` writes the files for the version in
//! Cargo.toml. Run it before that version is released and never afterward, because a release's output can't change.

mod features;
mod lifecycle;
mod people;
pub(super) mod samples;

use super::*;
use crate::raft::types::{Entry, LoggedProposal};
use crate::store::{SnapshotFile, StateMachine, Store};
use crate::wire;
use openraft::RaftSnapshotBuilder;
use openraft::storage::RaftStateMachine;
use quorumscale_state::{NodeId, Outcome, Owner, PREVIOUS_FORMAT, Proposal, Row, State, UserId};
use samples::Sample;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// Returns the directory with the files of all versions.
pub(crate) fn root() -> PathBuf {
    quorumscale_testing::project_root().join("tests/fixtures/golden")
}

/// Returns the directories of all versions.
fn versions() -> Vec<PathBuf> {
    let is_directory = |path: &PathBuf| path.is_dir();
    let versions: Vec<_> =
        fs::read_dir(root()).unwrap().map(|entry| entry.unwrap().path()).filter(is_directory).collect();
    assert!(!versions.is_empty());
    versions
}

/// Returns whether the files should be written instead of read.
fn writes() -> bool {
    std::env::var("QUORUMSCALE_GOLDEN").is_ok_and(|value| value == "write")
}

fn read<T: serde::de::DeserializeOwned>(path: &Path) -> T {
    let bytes = fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    serde_json::from_slice(&bytes).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn write(path: &Path, bytes: impl AsRef<[u8]>) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, bytes).unwrap();
}

/// Returns the proposals of a version, in the order of the log.
fn log_of(version: &Path) -> Vec<Proposal> {
    let names: Vec<String> = read(&version.join("log.json"));
    names.iter().map(|name| read(&version.join("commands").join(format!("{name}.json")))).collect()
}

/// Returns the name of each proposal's file: the kind of its command, numbered from its second use on.
fn file_names(log: &[Proposal]) -> Vec<String> {
    let mut uses = BTreeMap::new();
    let name = |proposal: &Proposal| {
        let kind = proposal.envelope.command.name();
        match *uses.entry(kind).and_modify(|count| *count += 1).or_insert(1) {
            1 => kind.to_owned(),
            count => format!("{kind}-{count}"),
        }
    };
    log.iter().map(name).collect()
}

/// Applies a log, and returns the final state and all outcomes.
fn apply(log: &[Proposal]) -> (State, Vec<Outcome>) {
    let mut state = State::default();
    let outcomes = (1..).zip(log).map(|(index, proposal)| state.apply(index, proposal).outcome).collect();
    (state, outcomes)
}

/// Returns a state's records: their stored keys in hexadecimal, and their values.
fn records(state: &State) -> BTreeMap<String, Value> {
    let record = |row: Row| (hex::encode(&row.key), serde_json::from_slice(&row.value.unwrap()).unwrap());
    state.rows().map(record).collect()
}

/// Returns the same records with the exact texts that are stored.
fn forms(state: &State) -> BTreeMap<String, String> {
    let form = |row: Row| (hex::encode(&row.key), String::from_utf8(row.value.unwrap()).unwrap());
    state.rows().map(form).collect()
}

/// Returns true if `actual` contains everything in `expected`. Extra fields are allowed, but different values are not.
fn contains_json(actual: &Value, expected: &Value) -> bool {
    match (actual, expected) {
        (Value::Object(actual), Value::Object(expected)) => {
            expected.iter().all(|(key, value)| actual.get(key).is_some_and(|actual| contains_json(actual, value)))
        }
        (Value::Array(actual), Value::Array(expected)) => {
            actual.len() == expected.len()
                && actual.iter().zip(expected).all(|(actual, expected)| contains_json(actual, expected))
        }
        _ => actual == expected,
    }
}

#[test]
fn writes_golden_files_on_request() {
    if !writes() {
        return;
    }
    let version = root().join(env!("CARGO_PKG_VERSION"));
    let log = samples::log();
    let names = file_names(&log);
    write(&version.join("log.json"), pretty(&names));
    for (name, proposal) in names.iter().zip(&log) {
        write(&version.join("commands").join(format!("{name}.json")), pretty(proposal));
    }
    let (state, outcomes) = apply(&log);
    write(&version.join("outcomes.json"), pretty(&outcomes));
    write(&version.join("records.json"), pretty(&records(&state)));
    write(&version.join("forms.json"), pretty(&forms(&state)));
    for Sample { name, bytes, .. } in samples::messages() {
        write(&version.join("messages").join(format!("{name}.bin")), bytes);
    }
    write(&version.join("snapshot.bin"), snapshot_of(&log));
    // The store is different each time, so an existing one is kept.
    if !version.join("replica").exists() {
        write_store(&version.join("replica"));
    }
}

fn pretty(value: &impl serde::Serialize) -> Vec<u8> {
    let mut text = serde_json::to_vec_pretty(value).unwrap();
    text.push(b'\n');
    text
}

#[test]
fn every_kind_of_command_has_a_golden_file() {
    if writes() {
        return;
    }
    let version = root().join(env!("CARGO_PKG_VERSION"));
    for name in file_names(&samples::log()) {
        let path = version.join("commands").join(format!("{name}.json"));
        assert!(
            path.exists(),
            "{} is missing: run QUORUMSCALE_GOLDEN=write cargo test -p quorumscale-cluster golden",
            path.display()
        );
    }
}

/// Returns the state that a version stored after its log.
fn stored_state(version: &Path) -> State {
    let forms: BTreeMap<String, String> = read(&version.join("forms.json"));
    State::load(forms.into_iter().map(|(key, value)| (hex::decode(key).unwrap(), value.into_bytes()))).unwrap()
}

/// Replicas of two releases in one cluster compare the hashes of these bytes.
#[test]
fn old_records_keep_their_bytes() {
    for version in versions().into_iter().filter(|_| !writes()) {
        let (now, then) =
            (forms(&stored_state(&version)), read::<BTreeMap<String, String>>(&version.join("forms.json")));
        for key in now.keys().chain(then.keys()) {
            let kind = Row::kind(&hex::decode(key).unwrap());
            assert_eq!(
                now.get(key),
                then.get(key),
                "{kind}: this release writes different bytes than {} did, so the replicas would appear to diverge \
                 during an upgrade. Omit a new field while it has its default value",
                version.display()
            );
        }
    }
}

#[test]
fn old_records_migrate_whole() {
    for version in versions().into_iter().filter(|_| !writes()) {
        let mut state = stored_state(&version);
        let before = records(&state);
        state.migrate();
        assert!(!state.needs_migration());
        check(&state);
        let after = records(&state);
        for (key, value) in &before {
            let kind = Row::kind(&hex::decode(key).unwrap());
            assert!(kind == "clock" || after.get(key) == Some(value), "{}: {kind} {key} changed", version.display());
        }
    }
}

#[test]
fn old_commands_are_readable() {
    for version in versions().into_iter().filter(|_| !writes()) {
        let names: Vec<String> = read(&version.join("log.json"));
        for (name, proposal) in names.iter().zip(log_of(&version)) {
            let mut then: Value = read(&version.join("commands").join(format!("{name}.json")));
            if let Some(policy) = then["command"].as_object_mut().and_then(|command| command.remove("SetPolicy")) {
                then["command"]["PutPolicy"] = policy;
            }
            assert!(contains_json(&serde_json::to_value(proposal).unwrap(), &then), "{}: {name}", version.display());
        }
    }
}

/// Logs from before format 12 are not replayed by replicas, so their outcomes may change.
#[test]
fn replicated_logs_produce_the_same_outcomes_and_records() {
    for version in versions().into_iter().filter(|version| !writes() && log_of(version)[0].format >= PREVIOUS_FORMAT) {
        let (state, outcomes) = apply(&log_of(&version));
        assert_eq!(outcomes, read::<Vec<Outcome>>(&version.join("outcomes.json")), "{}", version.display());

        assert_eq!(forms(&state), forms(&stored_state(&version)), "{}", version.display());
    }
}

/// Checks the state after a log of all commands.
fn check(state: &State) {
    let alice = state.user(UserId(1)).unwrap();
    assert_eq!((&*alice.name, &*alice.email), ("alicia", "alice@example.com"));
    let node = state.node(NodeId(1)).unwrap();
    assert_eq!((&*node.given_name, node.ipv4.unwrap().to_string().as_str()), ("chosen", "100.64.0.1"));
    assert!(matches!(&node.owner, Owner::Tags(tags) if tags.iter().any(|tag| tag.as_str() == "tag:server")));
    assert!(state.is_online(node.id) && state.node(NodeId(2)).is_none());
    assert_eq!(state.primary_routes(node.id).len(), 1);
    assert_eq!(state.policy().unwrap().text, "{\"acls\":[]}");
    assert_eq!(state.server_keys().unwrap().cluster_id, "golden");
    assert_eq!(state.settings().unwrap().base_domain, "example.net");
    assert_eq!(state.replica(ReplicaId(1)).unwrap().client_addresses.len(), 1);
    assert_eq!(state.pre_auth_keys().filter(|key| key.owner == Owner::User(alice.id)).count(), 1);
    assert_eq!(state.api_keys().filter(|key| key.user.is_none()).count(), 1);
}

#[test]
fn unknown_fields_are_ignored() {
    if writes() {
        return;
    }
    let addition = || Value::from("from a newer release");
    for version in versions() {
        for proposal in log_of(&version) {
            let mut json = serde_json::to_value(&proposal).unwrap();
            json["novelty"] = addition();
            if let Some(fields) =
                json["command"].get_mut(proposal.envelope.command.name()).and_then(Value::as_object_mut)
            {
                fields.insert("novelty".into(), addition());
            }
            assert_eq!(serde_json::from_value::<Proposal>(json).unwrap(), proposal);
        }
        let mut rows: BTreeMap<String, Value> = read(&version.join("records.json"));
        for (key, record) in rows.iter_mut().filter(|(_, record)| record.is_object()) {
            match Row::kind(&hex::decode(key).unwrap()) {
                // An outcome is an enum without fields of its own.
                "requests" => {}
                // This record is a map from nodes to enum values.
                "service_approvals" => {}
                // This record is a map from names to attributes.
                "posture_attributes" => {
                    record.as_object_mut().unwrap().values_mut().for_each(|entry| entry["novelty"] = addition());
                }
                _ => record["novelty"] = addition(),
            }
        }
        let rows = rows.iter().map(|(key, value)| (hex::decode(key).unwrap(), serde_json::to_vec(value).unwrap()));
        check(&State::load(rows).unwrap());
    }
}

#[test]
fn old_messages_decode_unchanged() {
    if writes() {
        return;
    }
    for version in versions() {
        for entry in fs::read_dir(version.join("messages")).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_stem().unwrap().to_str().unwrap();
            let sample = samples::messages().into_iter().find(|sample| sample.name == name);
            let sample = sample.unwrap_or_else(|| panic!("{name}: this release has no such message"));
            let bytes = fs::read(&path).unwrap();
            assert_eq!((sample.read)(&bytes).unwrap(), sample.bytes, "{}", path.display());
            // Field 1000, a number, as a newer release might add it.
            let newer = [bytes.as_slice(), &[0xc0, 0x3e, 0x07]].concat();
            assert_eq!((sample.read)(&newer).unwrap(), sample.bytes, "{name} with an unknown field");
        }
    }
    let all: BTreeSet<_> = samples::messages().into_iter().map(|sample| sample.name).collect();
    let files = fs::read_dir(root().join(env!("CARGO_PKG_VERSION")).join("messages")).unwrap();
    assert_eq!(all.len(), files.count(), "run QUORUMSCALE_GOLDEN=write cargo test -p quorumscale-cluster golden");
}

fn machine(log: &[Proposal], dir: &Path) -> (Store, StateMachine, Arc<crate::feed::Feed>) {
    let (store, mut machine, feed) = Store::open(dir, ReplicaId(1)).unwrap();
    let entry = |(index, proposal): (u64, &Proposal)| {
        let log_id = (&wire::LogId { term: 1, replica: 1, index }).into();
        let payload = openraft::EntryPayload::Normal(LoggedProposal(serde_json::to_vec(proposal).unwrap().into()));
        std::io::Result::Ok((Entry { log_id, payload }, None))
    };
    let entries: Vec<_> = (1..).zip(log).map(entry).collect();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(machine.apply(futures::stream::iter(entries))).unwrap();
    (store, machine, feed)
}

fn snapshot_of(log: &[Proposal]) -> Vec<u8> {
    let dir = tempfile::tempdir().unwrap();
    let (store, mut machine, _feed) = machine(log, dir.path());
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let file: SnapshotFile = runtime.block_on(async {
        let mut builder = machine.try_create_snapshot_builder(true).await.unwrap();
        builder.build_snapshot().await.unwrap().snapshot
    });
    let bytes = fs::read(file.path()).unwrap();
    drop(machine);
    store.close();
    bytes
}

#[test]
fn old_snapshot_installs() {
    if writes() {
        return;
    }
    for version in versions() {
        let dir = tempfile::tempdir().unwrap();
        let (store, mut machine, feed) = Store::open(dir.path(), ReplicaId(2)).unwrap();
        let bytes = fs::read(version.join("snapshot.bin")).unwrap();
        let mut incoming = store.snapshots().receive(bytes.len() as u64).unwrap();
        incoming.write(&bytes).unwrap();
        let file = incoming.finish().unwrap();
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let meta = openraft::alias::SnapshotMetaOf::<crate::raft::types::TypeConfig> {
            last_log_id: Some((&wire::LogId { term: 1, replica: 1, index: log_of(&version).len() as u64 }).into()),
            last_membership: Default::default(),
        };
        let stored = stored_state(&version);
        assert_eq!(State::load(crate::store::SnapshotRows::open(&file).unwrap()).unwrap().hash(), stored.hash());
        runtime.block_on(machine.install_snapshot(&meta, file)).unwrap();
        assert_eq!(feed.view().hash(), stored.hash());
        drop(machine);
        store.close();
    }
}

/// Writes the data directory of a replica and its secret, as this release creates them.
fn write_store(to: &Path) {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut replicas = TestReplicas::new(1, 1);
    runtime.block_on(async {
        replicas.start_all(&[1]).await;
        for n in 0..60 {
            create(replicas.at(1), &format!("user{n}")).await;
        }
        replicas.stop(1).await;
    });
    let _ = fs::remove_dir_all(to);
    copy(&replicas.data_dir(1), &to.join("data"));
    write(&to.join("secret"), fs::read(replicas.secret_path()).unwrap());
}

/// Copies the files that a store needs, without the lock, RocksDB's own log and its options.
pub(crate) fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let (path, name) = entry.map(|entry| (entry.path(), entry.file_name().into_string().unwrap())).unwrap();
        if path.is_dir() {
            copy(&path, &to.join(name));
        } else if !(name == "LOCK" || name.starts_with("LOG") || name.starts_with("OPTIONS")) {
            fs::copy(&path, to.join(name)).unwrap();
        }
    }
}

#[test]
fn replica_starts_from_old_data_dir() {
    if writes() {
        return;
    }
    let runtime = tokio::runtime::Runtime::new().unwrap();
    for version in versions() {
        let mut replicas = TestReplicas::new(1, 1);
        copy(&version.join("replica/data"), &replicas.data_dir(1));
        fs::copy(version.join("replica/secret"), replicas.secret_path()).unwrap();
        runtime.block_on(async {
            replicas.start_all(&[1]).await;
            let view = replicas.at(1).linearizable().await.unwrap();
            assert!((0..60).all(|n| view.user_by_name(&format!("user{n}")).is_some()), "{}", version.display());
            assert!(replicas.at(1).noise_key().is_some(), "the secret decrypts the keys");

            // The same request shortly after the last one of that release. It returns the earlier
            // outcome, and not an error.
            replicas.set_clock(1, view.clock());
            create(replicas.at(1), "user0").await;
            assert_eq!(replicas.at(1).view().users().count(), 60, "{}", version.display());
            // Two days later, the same key belongs to a new request.
            replicas.set_clock(1, view.clock() + Duration::from_secs(48 * 60 * 60));
            create(replicas.at(1), "user0-afterwards").await;
            let ctx = WriteContext { idempotency_key: Some("key-user0".into()), origin: None };
            let again = replicas.at(1).submit(ctx, user("user0")).await;
            assert!(matches!(again, Err(WriteError::Refused(Refused::UserExists))), "{again:?}");

            let verified = replicas.at(1).verify().await.unwrap();
            assert!(verified.equal, "{verified:?}");
            replicas.stop_all().await;
        });
    }
}
