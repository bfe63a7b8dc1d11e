//! Runs openraft's test suite on the store, and tests the cases that the suite doesn't cover.

use super::*;
use crate::raft::types::{Entry, LoggedProposal, TypeConfig};
use crate::wire;
use openraft::storage::RaftStateMachine;
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{EntryPayload, RaftSnapshotBuilder, StorageError};
use prost::Message;
use quorumscale_state::{Command, Proposal, RequestId, State};
use std::time::Duration;
use tempfile::TempDir;

struct Builder;

/// Keeps the store and its directory until the end of a test. The fields are dropped in this order:
/// the store is closed before its directory is deleted.
struct Guard {
    _store: Store,
    _dir: TempDir,
}

impl StoreBuilder<TypeConfig, RaftLog, StateMachine, Guard> for Builder {
    async fn build(&self) -> Result<(Guard, RaftLog, StateMachine), StorageError<TypeConfig>> {
        let dir = tempfile::tempdir().unwrap();
        let (store, machine, _feed) = Store::open(dir.path(), ReplicaId(1)).unwrap();
        let log = store.log();
        Ok((Guard { _store: store, _dir: dir }, log, machine))
    }
}

#[test]
fn store_passes_openraft_suite() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(Suite::test_all(Builder)).unwrap();
}

struct Simulated;

impl StoreBuilder<TypeConfig, RaftLog, StateMachine, Guard> for Simulated {
    async fn build(&self) -> Result<(Guard, RaftLog, StateMachine), StorageError<TypeConfig>> {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::simulated(crate::store::simulated::SimDisk::default());
        let (store, machine, _feed) = Store::on(disk, dir.path(), ReplicaId(1)).unwrap();
        let log = store.log();
        Ok((Guard { _store: store, _dir: dir }, log, machine))
    }
}

#[test]
fn simulated_disk_passes_openraft_suite() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(Suite::test_all(Simulated)).unwrap();
}

#[test]
fn rejects_foreign_or_newer_directory() {
    let dir = tempfile::tempdir().unwrap();
    let (store, machine, _) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    drop(machine);
    store.close();
    let error = Store::open(dir.path(), ReplicaId(2)).err().unwrap().to_string();
    assert!(error.contains("belongs to replica 1") && error.contains("cluster.id is 2"), "{error}");

    let disk = Disk::open(&dir.path().join("store")).unwrap();
    let mut batch = disk.batch();
    batch.put(disk::ColumnFamily::LogMeta, b"format", &99u64.to_be_bytes());
    batch.write();
    drop(disk);
    let error = Store::open(dir.path(), ReplicaId(1)).err().unwrap().to_string();
    assert!(error.contains("format 99") && error.contains("newer release"), "{error}");
}

#[test]
fn rocksdb_info_log_is_bounded() {
    let dir = tempfile::tempdir().unwrap();
    drop(Disk::open(dir.path()).unwrap());
    let log = std::fs::read_to_string(dir.path().join("LOG")).unwrap();
    let option = |name: &str| {
        let line =
            log.lines().find(|line| line.contains(name)).unwrap_or_else(|| panic!("{name} is missing from {log}"));
        line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()
    };
    let max_bytes = option("Options.max_log_file_size:") * option("Options.keep_log_file_num:");
    assert!((1 << 20..=16 << 20).contains(&max_bytes), "{max_bytes} bytes");
}

#[test]
fn open_waits_for_closing_store() {
    let dir = tempfile::tempdir().unwrap();
    let (store, machine, _) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    let next = std::thread::spawn({
        let path = dir.path().to_owned();
        move || Store::open(&path, ReplicaId(1)).map(|(store, ..)| store.close())
    });
    std::thread::sleep(Duration::from_millis(300));
    assert!(!next.is_finished());
    let names = std::fs::read_dir(dir.path().join(super::DIRECTORY)).unwrap().map(|entry| entry.unwrap().file_name());
    let rotated: Vec<_> = names.filter(|name| name.to_string_lossy().starts_with("LOG.old")).collect();
    assert!(rotated.is_empty(), "waiting should not touch the open store: {rotated:?}");
    drop(machine);
    store.close();
    next.join().unwrap().unwrap();
}

/// Applies commands like a leader, so that there are records, an applied index and a membership.
pub fn filled(machine: &mut StateMachine, users: u64) {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(async {
        let secret = crate::keys::secret::Secret::random_for_tests();
        let (_, keys) = crate::keys::Keyring::generate(&secret, None);
        let settings = crate::tests::settings();
        let mut commands = vec![Command::Bootstrap { settings, keys }];
        commands.extend((0..users).map(|n| crate::tests::user(&format!("user{n}"))));
        let entries = commands.into_iter().enumerate().map(|(n, command)| {
            let index = n as u64 + 1;
            Ok((entry(index, command), None))
        });
        let entries: Vec<std::io::Result<_>> = entries.collect();
        machine.apply(futures::stream::iter(entries)).await.unwrap();
    });
}

pub fn entry(index: u64, command: Command) -> Entry {
    let proposal = Proposal {
        format: quorumscale_state::COMMAND_FORMAT,
        request: RequestId { incarnation: 1, sequence: index, acknowledged: index - 1 },
        deadline: quorumscale_state::Time(i64::MAX),
        time: quorumscale_state::Time(1_000_000),
        idempotency_key: None,
        origin: None,
        envelope: command.into(),
    };
    let id = wire::LogId { term: 1, replica: 1, index };
    let payload = EntryPayload::Normal(LoggedProposal(serde_json::to_vec(&proposal).unwrap().into()));
    Entry { log_id: (&id).into(), payload }
}

fn snapshot_of(machine: &mut StateMachine) -> SnapshotFile {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let mut builder = machine.try_create_snapshot_builder(true).await.unwrap();
        builder.build_snapshot().await.unwrap().snapshot
    })
}

#[test]
fn interrupted_install_resumes_on_start() {
    let dir = tempfile::tempdir().unwrap();
    let (store, mut machine, feed) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    filled(&mut machine, 5);
    let hash = feed.view().hash();
    let file = snapshot_of(&mut machine);
    let name = file.path().file_name().unwrap().to_str().unwrap().to_owned();
    // The state after a crash during the installation: the marker exists, and some of the records
    // are deleted.
    let mut batch = store.disk.batch();
    batch.put(disk::ColumnFamily::StateMeta, b"installing", name.as_bytes());
    batch.delete_range(disk::ColumnFamily::State, &[], &[0xff; 64]);
    batch.write();
    drop(machine);
    store.close();
    let (store, machine, feed) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    assert_eq!(feed.view().hash(), hash);
    assert_eq!(feed.view().users().count(), 5);
    assert_eq!(*feed.applied().borrow(), 6);
    assert_eq!(store.disk.get(disk::ColumnFamily::StateMeta, b"installing").unwrap(), None);
    drop(machine);
    store.close();
}

#[test]
fn snapshot_round_trips_and_rejects_damage() {
    let (from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (store, mut machine, feed) = Store::open(from.path(), ReplicaId(1)).unwrap();
    filled(&mut machine, 50);
    let file = snapshot_of(&mut machine);
    let bytes = file.read_at(0, usize::try_from(file.size()).unwrap()).unwrap();

    let (other, other_machine, _) = Store::open(to.path(), ReplicaId(2)).unwrap();
    let receive = |bytes: &[u8]| {
        let mut incoming = other.snapshots().receive(bytes.len() as u64)?;
        bytes.chunks(1000).try_for_each(|chunk| incoming.write(chunk))?;
        incoming.finish()
    };
    let received = receive(&bytes).unwrap();
    let mut rows = snapshot::Rows::open(&received).unwrap();
    let state = State::load(&mut rows).unwrap();
    rows.finish().unwrap();
    assert_eq!(state.hash(), feed.view().hash());

    for at in [9, bytes.len() / 2, bytes.len() - 1] {
        let mut damaged = bytes.clone();
        damaged[at] ^= 1;
        assert!(receive(&damaged).is_err(), "byte {at} of {}", bytes.len());
    }
    assert!(receive(&bytes[..bytes.len() - 1]).is_err(), "the last byte is missing");
    let left = std::fs::read_dir(to.path().join("snapshots")).unwrap().count();
    assert_eq!(left, 1, "a rejected snapshot leaves no file behind");
    drop((machine, other_machine));
    store.close();
    other.close();
}

#[test]
fn unknown_command_stops_replica() {
    let dir = tempfile::tempdir().unwrap();
    let (store, mut machine, feed) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    filled(&mut machine, 1);
    let mut newer = entry(3, crate::tests::user("bob"));
    let json = br#"{"format":99,"request":{"incarnation":1,"sequence":3,"acknowledged":2},"deadline":9,"time":9,"command":{"Teleport":{}}}"#;
    newer.payload = EntryPayload::Normal(LoggedProposal(json.to_vec().into()));
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let applied = runtime.block_on(machine.apply(futures::stream::iter([Ok((newer, None))])));
    let error = applied.unwrap_err().to_string();
    assert!(error.contains("log entry 3") && error.contains("release"), "{error}");
    assert_eq!(*feed.applied().borrow(), 2);
    drop(machine);
    store.close();
}

#[test]
fn detects_disk_memory_mismatch_by_kind() {
    let dir = tempfile::tempdir().unwrap();
    let (store, mut machine, _feed) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    filled(&mut machine, 3);
    let record_checker = machine.record_checker();
    assert!(record_checker.audit(|_| true).unwrap() == RecordCheck::default());

    let (key, _) = store.disk.last(disk::ColumnFamily::State).unwrap().unwrap();
    let mut batch = store.disk.batch();
    batch.put(disk::ColumnFamily::State, &key, b"{}");
    batch.write();
    assert_eq!(
        record_checker.audit(|_| true).unwrap().disk.into_iter().collect::<Vec<_>>(),
        [quorumscale_state::Row::kind(&key)]
    );

    let mut batch = store.disk.batch();
    batch.delete(disk::ColumnFamily::State, &key);
    batch.put(disk::ColumnFamily::State, &[7, 0xff, 0, 0, 0, 0, 0, 0, 0], b"{}");
    batch.write();
    assert_eq!(record_checker.audit(|_| true).unwrap().disk.len(), 2, "one record is missing and one is extra");
    drop(machine);
    store.close();
}

/// Applies the fault that a test has requested for this replica to a command.
pub fn inject_fault(feed: &Feed, state: &mut State, entry: Entry) -> Entry {
    use crate::feed::InjectedFault;
    let EntryPayload::Normal(LoggedProposal(bytes)) = &entry.payload else { return entry };
    let mut proposal: Proposal = match serde_json::from_slice(bytes) {
        Ok(proposal) => proposal,
        Err(_) => return entry,
    };
    let mut planned = feed.injected_fault.lock().unwrap();
    match (planned.clone(), &mut proposal.envelope.command) {
        (Some(InjectedFault::Memory), _) => state.corrupt_a_user(),
        (Some(InjectedFault::Apply(other)), Command::CreateUser { name, .. }) => *name = other,
        _ => return entry,
    }
    *planned = None;
    let payload = EntryPayload::Normal(LoggedProposal(serde_json::to_vec(&proposal).unwrap().into()));
    Entry { payload, ..entry }
}

#[test]
fn corrupt_record_is_detected_on_start() {
    let dir = tempfile::tempdir().unwrap();
    let (store, mut machine, _) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    filled(&mut machine, 3);
    drop(machine);
    store.close();
    let (store, machine, _) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    let users = |(key, _): &disk::Pair| quorumscale_state::Row::kind(key) == "users";
    let (key, value) =
        store.disk.scan(disk::ColumnFamily::State, &[], None).map(std::io::Result::unwrap).find(users).unwrap();
    let mut damaged = value.into_vec();
    let at = damaged.windows(4).position(|w| w == b"user").unwrap();
    damaged[at] ^= 1;
    let mut batch = store.disk.batch();
    batch.put(disk::ColumnFamily::State, &key, &damaged);
    batch.write();
    drop(machine);
    store.close();
    for _ in 0..2 {
        let error = Store::open(dir.path(), ReplicaId(1)).err().unwrap().to_string();
        assert!(error.contains("records of kind users") && error.contains("cluster remove"), "{error}");
    }
}

#[test]
fn rewrites_records_from_other_release() {
    let dir = tempfile::tempdir().unwrap();
    let (store, mut machine, feed) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    filled(&mut machine, 3);
    let (hash, state_hash) = (feed.view().hash(), feed.view().state_hash().clone());
    // In this test, the older form has additional spaces, and its release stored no hashes.
    let mut batch = store.disk.batch();
    for row in store.disk.scan(disk::ColumnFamily::State, &[], None) {
        let (key, value) = row.unwrap();
        let value: serde_json::Value = serde_json::from_slice(&value).unwrap();
        batch.put(disk::ColumnFamily::State, &key, &serde_json::to_vec_pretty(&value).unwrap());
    }
    let applied = store.disk.get(disk::ColumnFamily::StateMeta, b"applied").unwrap().unwrap();
    let mut applied = wire::Applied::decode(checksum::open("it", &applied).unwrap()).unwrap();
    applied.state_hash.clear();
    batch.put(disk::ColumnFamily::StateMeta, b"applied", &applied.encode_to_vec());
    batch.write();
    drop(machine);
    store.close();
    for _ in 0..2 {
        let (store, machine, feed) = Store::open(dir.path(), ReplicaId(1)).unwrap();
        assert_eq!((feed.view().hash(), feed.view().state_hash()), (hash, &state_hash));
        assert_eq!(machine.record_checker().audit(|_| true).unwrap(), RecordCheck::default());
        drop(machine);
        store.close();
    }
}

/// Creates a store whose log has the entries 1 to `last`, each of them synced.
fn with_log(dir: &Path, last: u64) -> (Store, StateMachine) {
    let (store, machine, _) = Store::open(dir, ReplicaId(1)).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(async {
        let mut log = store.log();
        for index in 1..=last {
            let command = crate::tests::user(&format!("user{index}"));
            openraft::storage::RaftLogStorageExt::blocking_append(&mut log, [entry(index, command)]).await.unwrap();
        }
    });
    (store, machine)
}

#[test]
fn corrupt_log_entry_fails_start_and_read() {
    use openraft::storage::{RaftLogReader, RaftLogStorage};
    let dir = tempfile::tempdir().unwrap();
    let (store, machine) = with_log(dir.path(), 5);
    drop(machine);
    store.close();
    // After this, no log entry is cached in memory.
    let (store, machine, _) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    let key = 3u64.to_be_bytes();
    let mut bytes = store.disk.get(disk::ColumnFamily::Log, &key).unwrap().unwrap();
    let at = bytes.windows(5).position(|w| w == b"user3").unwrap();
    bytes[at] ^= 1;
    let mut batch = store.disk.batch();
    batch.put(disk::ColumnFamily::Log, &key, &bytes);
    batch.write();
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let read = runtime.block_on(async {
        let mut reader = store.log().get_log_reader().await;
        reader.try_get_log_entries(2..5).await
    });
    assert!(read.unwrap_err().to_string().contains("log entry 3 is damaged"));
    drop(machine);
    store.close();
    let error = Store::open(dir.path(), ReplicaId(1)).err().unwrap().to_string();
    assert!(error.contains("log entry 3 is damaged") && error.contains("cluster remove"), "{error}");
}

#[test]
fn missing_entry_or_corrupt_vote_fails_start() {
    use openraft::storage::RaftLogStorage;
    let dir = tempfile::tempdir().unwrap();
    let (store, machine) = with_log(dir.path(), 5);
    let mut batch = store.disk.batch();
    batch.delete(disk::ColumnFamily::Log, &3u64.to_be_bytes());
    batch.write();
    drop(machine);
    store.close();
    let error = Store::open(dir.path(), ReplicaId(1)).err().unwrap().to_string();
    assert!(error.contains("log entry 3 is missing"), "{error}");

    let dir = tempfile::tempdir().unwrap();
    let (store, machine) = with_log(dir.path(), 1);
    let vote = wire::Vote { term: 4, replica: 1, committed: false };
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(store.log().save_vote(&(&vote).into())).unwrap();
    let mut bytes = store.disk.get(disk::ColumnFamily::LogMeta, b"vote").unwrap().unwrap();
    bytes[1] ^= 1;
    let mut batch = store.disk.batch();
    batch.put(disk::ColumnFamily::LogMeta, b"vote", &bytes);
    batch.write();
    drop(machine);
    store.close();
    let error = Store::open(dir.path(), ReplicaId(1)).err().unwrap().to_string();
    assert!(error.contains("the vote is damaged"), "{error}");
}

/// Copies a store as a SIGKILL would leave it, and returns the path of the write-ahead log.
pub fn crashed_copy(from: &Path) -> (TempDir, std::path::PathBuf) {
    let copy = tempfile::tempdir().unwrap();
    let to = copy.path().join("store");
    std::fs::create_dir_all(&to).unwrap();
    let mut wal = None;
    for file in std::fs::read_dir(from.join("store")).unwrap() {
        let path = file.unwrap().path();
        let target = to.join(path.file_name().unwrap());
        if path.file_name().unwrap() != "LOCK" {
            std::fs::copy(&path, &target).unwrap();
        }
        if path.extension().is_some_and(|e| e == "log") && path.metadata().unwrap().len() > 0 {
            wal = Some(target);
        }
    }
    (copy, wal.expect("a write-ahead log"))
}

#[test]
fn truncated_wal_must_contain_synced_data() {
    let dir = tempfile::tempdir().unwrap();
    let (store, machine) = with_log(dir.path(), 30);
    let whole = crashed_copy(dir.path()).1.metadata().unwrap().len();
    let (mut refused, mut read) = (0, 0);
    for n in 0..24 {
        // Half of the copies have no sync marker, as after a power failure that deleted it. Such a
        // store opens with a prefix of the log.
        let marked = n % 2 == 0;
        let (copy, wal) = crashed_copy(dir.path());
        std::fs::OpenOptions::new().write(true).open(&wal).unwrap().set_len(rand::random_range(1..whole)).unwrap();
        if !marked {
            std::fs::remove_file(copy.path().join("store/synced")).unwrap();
        }
        match Store::open(copy.path(), ReplicaId(1)) {
            Err(error) => {
                assert!(matches!(error, StoreError::Lost { .. }) && marked, "{error}");
                assert!(error.to_string().contains("its write-ahead log is truncated"), "{error}");
                refused += 1;
            }
            Ok((store, machine, _)) => {
                assert!(!marked, "the loss of synced data went undetected");
                let rows = store.disk.scan(disk::ColumnFamily::Log, &[], None);
                let found: Vec<u64> =
                    rows.map(|row| u64::from_be_bytes((*row.unwrap().0).try_into().unwrap())).collect();
                assert_eq!(found, (1..=found.len() as u64).collect::<Vec<_>>(), "a prefix of the log remains");
                read += 1;
                drop(machine);
                store.close();
            }
        }
    }
    assert_eq!((refused, read), (12, 12));
    drop(machine);
    store.close();
}

#[test]
fn tolerates_torn_final_write() {
    use std::io::Write;
    let dir = tempfile::tempdir().unwrap();
    let (store, machine) = with_log(dir.path(), 10);
    let (copy, wal) = crashed_copy(dir.path());
    // The header of a record that is longer than the rest of the file.
    let mut file = std::fs::OpenOptions::new().append(true).open(&wal).unwrap();
    file.write_all(&[0x11, 0x22, 0x33, 0x44, 0xff, 0x00, 0x01, 0x7b]).unwrap();
    let (copied, copied_machine, _) = Store::open(copy.path(), ReplicaId(1)).unwrap();
    assert_eq!(copied.disk.scan(disk::ColumnFamily::Log, &[], None).count(), 10, "all acknowledged entries remain");
    drop((copied_machine, machine));
    copied.close();
    store.close();
}

#[test]
fn full_disk_does_not_advise_replacement() {
    let path = std::path::Path::new("/data");
    let rocksdb = "IO error: No space left on device: While appending to file: /data/store/000008.sst";
    let system = std::io::Error::from_raw_os_error(rustix::io::Errno::NOSPC.raw_os_error());
    for error in [super::open_error(path, &rocksdb), super::read_error(path, &system)] {
        let error = error.to_string();
        assert!(error.contains("free up space") && !error.contains("cluster remove"), "{error}");
    }
}

#[test]
fn corrupt_wal_fails_start() {
    let dir = tempfile::tempdir().unwrap();
    let (store, machine) = with_log(dir.path(), 30);
    for (part, marked) in [(3, true), (2, true), (2, false)] {
        let (copy, wal) = crashed_copy(dir.path());
        if !marked {
            std::fs::remove_file(copy.path().join("store/synced")).unwrap();
        }
        let mut bytes = std::fs::read(&wal).unwrap();
        let at = bytes.len() / part;
        bytes[at] ^= 1;
        std::fs::write(&wal, bytes).unwrap();
        let error = Store::open(copy.path(), ReplicaId(1)).err().unwrap().to_string();
        let expected = if marked { "its write-ahead log is truncated or damaged" } else { "cannot open the store" };
        assert!(error.contains(expected) && error.contains("cluster remove"), "{error}");
    }
    drop(machine);
    store.close();
}

#[test]
fn corrupt_table_fails_scrub_and_start() {
    let dir = tempfile::tempdir().unwrap();
    let (store, mut machine, _) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    filled(&mut machine, 2000);
    drop(machine);
    store.close();
    // Startup flushes the write-ahead log to tables.
    let (store, machine, _) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    assert_eq!(machine.record_checker().audit(|_| true).unwrap(), RecordCheck::default());
    // The end of an audit starts a compaction, which could replace the table with a correct copy.
    drop(machine);
    store.close();
    let (store, machine, _) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    let tables = std::fs::read_dir(dir.path().join("store")).unwrap().map(|file| file.unwrap().path());
    let largest = tables.filter(|path| path.extension().is_some_and(|e| e == "sst"));
    let largest = largest.max_by_key(|path| path.metadata().unwrap().len()).unwrap();
    let mut bytes = std::fs::read(&largest).unwrap();
    let at = bytes.len() / 4;
    bytes[at] ^= 1;
    // Changes the existing file, because the database has it open.
    std::os::unix::fs::FileExt::write_all_at(
        &std::fs::OpenOptions::new().write(true).open(&largest).unwrap(),
        &bytes[at..=at],
        at as u64,
    )
    .unwrap();
    let error = machine.record_checker().audit(|_| true).unwrap_err().to_string();
    assert!(error.contains("Corruption"), "{error}");
    drop(machine);
    store.close();
    let error = Store::open(dir.path(), ReplicaId(1)).err().unwrap().to_string();
    assert!(error.contains("Corruption") && error.contains("cluster remove"), "{error}");
}

#[test]
fn start_does_not_rely_on_a_corrupt_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let (store, mut machine, _) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    filled(&mut machine, 50);
    let file = snapshot_of(&mut machine);
    assert!(file.check().is_ok());
    let mut bytes = std::fs::read(file.path()).unwrap();
    let at = bytes.len() - 40;
    bytes[at] ^= 1;
    std::fs::write(file.path(), bytes).unwrap();
    assert!(store.snapshots().current().unwrap().check().is_err());
    drop(machine);
    store.close();
    // The snapshot is ahead of an empty state, so Raft would install it.
    let empty = tempfile::tempdir().unwrap();
    std::fs::create_dir(empty.path().join("snapshots")).unwrap();
    std::fs::copy(file.path(), empty.path().join("snapshots").join(file.path().file_name().unwrap())).unwrap();
    // The name doesn't confirm the log ID, up to which Raft would purge the log.
    std::fs::rename(file.path(), file.path().with_file_name("00000000000000000007-9-9.snapshot")).unwrap();
    for data_dir in [empty.path(), dir.path()] {
        let (store, machine, _) = Store::open(data_dir, ReplicaId(1)).unwrap();
        assert!(store.snapshots().current().is_none(), "a new snapshot is built on demand");
        drop(machine);
        store.close();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_snapshot_is_rebuilt_right_after_the_start() {
    use crate::testing::{TestReplicas, create, eventually};
    let mut replicas = TestReplicas::new(1, 1);
    replicas.start_all(&[1]).await;
    create(replicas.at(1), "alice").await;
    replicas.stop(1).await;
    // A first restart may write a snapshot to convert the log, which would hide the result.
    replicas.start_all(&[1]).await;
    replicas.replica(1).node.raft().trigger().snapshot().await.unwrap();
    let current = |replicas: &TestReplicas| replicas.replica(1).snapshots.files().current();
    eventually("there is a snapshot", || current(&replicas).is_some()).await;
    replicas.stop(1).await;
    for file in std::fs::read_dir(replicas.data_dir(1).join("snapshots")).unwrap() {
        let path = file.unwrap().path();
        let mut bytes = std::fs::read(&path).unwrap();
        bytes.push(0);
        std::fs::write(path, bytes).unwrap();
    }
    replicas.start_all(&[1]).await;
    eventually("the snapshot is rebuilt", || current(&replicas).is_some_and(|file| file.check().is_ok())).await;
    replicas.stop_all().await;
}

#[test]
fn stopped_replica_leaves_no_write_ahead_log_to_replay() {
    // The table files must reach the sync marker, regardless of the kind of the last write.
    for last_write in ["put", "delete", "delete range"] {
        let dir = tempfile::tempdir().unwrap();
        let syncs = SyncLatency::new(Duration::ZERO);
        let (store, mut machine, feed) = Store::open_watched(dir.path(), ReplicaId(1), syncs).unwrap();
        filled(&mut machine, 50);
        let mut batch = store.disk.batch();
        match last_write {
            "put" => batch.put(disk::ColumnFamily::LogMeta, b"unused", b""),
            "delete" => batch.delete(disk::ColumnFamily::LogMeta, b"unused"),
            _ => batch.delete_range(disk::ColumnFamily::Log, b"a", b"b"),
        }
        batch.write();
        store.disk.sync();
        drop(machine);
        store.close();
        for file in std::fs::read_dir(directory(dir.path())).unwrap() {
            let path = file.unwrap().path();
            if path.extension().is_some_and(|extension| extension == "log") {
                std::fs::write(path, b"").unwrap();
            }
        }
        let (store, machine, reopened) = Store::open(dir.path(), ReplicaId(1)).unwrap();
        assert_eq!(reopened.view().hash(), feed.view().hash(), "{last_write}");
        drop(machine);
        store.close();
    }
}
