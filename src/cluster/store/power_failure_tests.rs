//! Tests recovery from a power failure, after which unsynced pages of the write-ahead log are missing.

use super::disk::{ColumnFamily, Disk};
use super::simulated::SimDisk;
use super::tests::{crashed_copy, entry, filled};
use super::{StateMachine, Store, StoreError};
use openraft::storage::RaftStateMachine;
use quorumscale_state::ReplicaId;
use std::fs::OpenOptions;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// The unit in which a disk writes.
const PAGE: u64 = 4096;

/// The effect of a power failure on the write-ahead log.
#[derive(Clone, Debug)]
enum Loss {
    /// These ranges contain zeros.
    Zeroed(Vec<Range<u64>>),
    /// The file ends here.
    CutAt(u64),
}

impl Loss {
    fn image(&self, from: &Path) -> TempDir {
        let (copy, wal) = crashed_copy(from);
        let file = OpenOptions::new().write(true).open(wal).unwrap();
        match self {
            Self::Zeroed(ranges) => ranges.iter().for_each(|range| {
                let zeros = vec![0; usize::try_from(range.end - range.start).unwrap()];
                file.write_all_at(&zeros, range.start).unwrap();
            }),
            Self::CutAt(length) => file.set_len(*length).unwrap(),
        }
        copy
    }
}

/// Returns the pages of a file from `from` to `to`. The first one starts at `from`.
fn pages(from: u64, to: u64) -> Vec<Range<u64>> {
    (from / PAGE..to.div_ceil(PAGE)).map(|page| (page * PAGE).max(from)..((page + 1) * PAGE).min(to)).collect()
}

/// Returns losses of single pages, of several pages, and truncated files.
fn losses(pages: &[Range<u64>]) -> Vec<Loss> {
    let one = pages.iter().map(|page| Loss::Zeroed(vec![page.clone()]));
    let several = (0..8).map(|_| Loss::Zeroed(pages.iter().filter(|_| rand::random_bool(0.3)).cloned().collect()));
    let cut = pages.iter().step_by(3).map(|page| Loss::CutAt(page.start));
    one.chain(several).chain(cut).collect()
}

fn wals(data_dir: &Path) -> impl Iterator<Item = PathBuf> {
    let files = std::fs::read_dir(data_dir.join("store")).unwrap().map(|file| file.unwrap().path());
    files.filter(|path| path.extension().is_some_and(|extension| extension == "log"))
}

fn wal_of(data_dir: &Path) -> PathBuf {
    wals(data_dir).max().unwrap()
}

fn length(path: &Path) -> u64 {
    path.metadata().unwrap().len()
}

fn apply(machine: &mut StateMachine, index: u64) {
    let command = crate::tests::user(&format!("later{index}"));
    let entries = futures::stream::iter([Ok((entry(index, command), None))]);
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(machine.apply(entries)).unwrap();
}

#[test]
fn recovers_unless_synced_page_is_lost() {
    let dir = tempfile::tempdir().unwrap();
    let (store, mut machine, feed) = Store::open(dir.path(), ReplicaId(1)).unwrap();
    filled(&mut machine, 20);
    store.disk.sync();
    let (first, wal) = (*feed.applied().borrow(), wal_of(dir.path()));
    let synced = length(&wal);
    // The hash of the state at each index from there on.
    let mut hashes = vec![feed.view().hash()];
    while length(&wal) < synced + 20 * PAGE {
        apply(&mut machine, first + hashes.len() as u64);
        hashes.push(feed.view().hash());
    }

    for loss in losses(&pages(synced, length(&wal))) {
        let image = loss.image(dir.path());
        let (store, machine, feed) =
            Store::open(image.path(), ReplicaId(1)).unwrap_or_else(|error| panic!("{loss:?}: {error}"));
        let applied = usize::try_from(*feed.applied().borrow() - first).unwrap();
        assert_eq!(hashes.get(applied), Some(&feed.view().hash()), "{loss:?}");
        let is_whole = matches!(&loss, Loss::Zeroed(pages) if pages.is_empty());
        assert!(is_whole || applied + 1 < hashes.len(), "{loss:?}: the unsynced writes should be lost");
        drop(machine);
        store.close();
    }

    let synced_pages = pages(0, synced / PAGE * PAGE);
    assert!(!synced_pages.is_empty());
    for page in synced_pages {
        for loss in [Loss::CutAt(page.start), Loss::Zeroed(vec![page])] {
            let image = loss.image(dir.path());
            // The store is rejected every time.
            for _ in 0..2 {
                let error = Store::open(image.path(), ReplicaId(1)).err().unwrap_or_else(|| panic!("{loss:?}"));
                assert!(matches!(error, StoreError::Lost { .. }), "{loss:?}: {error}");
                assert!(error.to_string().contains("cluster remove"), "{error}");
            }
        }
    }
    drop(machine);
    store.close();
}

/// A restarted replica acknowledges the entries that it finds, even if it was killed before it synced them.
#[test]
fn writes_found_after_a_kill_survive_power_failure() {
    let put = |disk: &Disk, key: &[u8]| {
        let mut batch = disk.batch();
        batch.put(ColumnFamily::Log, key, b"value");
        batch.write();
    };
    let keys =
        |disk: Disk| -> Vec<_> { disk.scan(ColumnFamily::Log, &[], None).map(|row| row.unwrap().0.to_vec()).collect() };

    let dir = tempfile::tempdir().unwrap();
    let killed = Disk::open(&dir.path().join("store")).unwrap();
    put(&killed, b"found");
    let (dir, _) = crashed_copy(dir.path());
    let restarted = Disk::open(&dir.path().join("store")).unwrap();
    put(&restarted, b"later");
    let (image, _) = crashed_copy(dir.path());
    // Neither process has synced its write-ahead log.
    wals(image.path()).for_each(|wal| std::fs::write(wal, "").unwrap());
    assert_eq!(keys(Disk::open(&image.path().join("store")).unwrap()), [b"found"]);

    let simulated = SimDisk::default();
    put(&Disk::simulated(simulated.clone()), b"found");
    put(&Disk::simulated(simulated.clone()), b"later");
    simulated.lose_power(0);
    assert_eq!(keys(Disk::simulated(simulated)), [b"found"]);
}

/// RocksDB treats zeros between two records as unused space and continues past them.
#[test]
fn detects_gap_at_record_boundary() {
    let dir = tempfile::tempdir().unwrap();
    let disk = Disk::open(&dir.path().join("store")).unwrap();
    let wal = wal_of(dir.path());
    let mut rows = 0u64;
    let mut put = |bytes: u64| {
        let mut batch = disk.batch();
        batch.put(ColumnFamily::Log, &rows.to_be_bytes(), &vec![b'x'; usize::try_from(bytes).unwrap()]);
        batch.write();
        rows += 1;
        length(&wal)
    };
    let before = put(500);
    let around = put(500) - before - 500;
    // From here on, each page has two records.
    let aligned = put(PAGE * 2 - (before + 500 + around) - around);
    assert_eq!(aligned, PAGE * 2);
    disk.sync();
    let records = 64;
    for _ in 0..records {
        put(PAGE / 2 - around);
    }
    let end = length(&wal);
    assert_eq!(end, aligned + records * PAGE / 2);

    for loss in losses(&pages(aligned, end)) {
        let first = match &loss {
            Loss::Zeroed(pages) => pages.first().map_or(end, |page| page.start),
            Loss::CutAt(length) => *length,
        };
        let image = loss.image(dir.path());
        let disk = Disk::open(&image.path().join("store")).unwrap();
        let existing = disk.scan(ColumnFamily::Log, &[], None).map(|row| row.unwrap().0);
        let existing: Vec<u64> = existing.map(|key| u64::from_be_bytes((*key).try_into().unwrap())).collect();
        let expected = 3 + (first - aligned) / (PAGE / 2);
        assert_eq!(existing, (0..expected).collect::<Vec<_>>(), "{loss:?}");
    }
}
