//! Keeps the corrupt data of the last repair for diagnosis, and reports that repair to the cluster.

use super::Obstacle;
use crate::health::disk_space::free;
use crate::replica::Replica;
use crate::{Concern, WriteContext, durable_file, store};
use quorumscale_state::{ClusterEvent, ClusterEventKind, Command, EventSubject, ReplicaId, Time};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

/// The directory in `data_dir`. Each repair replaces its content, so it never holds more than one copy of the data.
const DIRECTORY: &str = "corrupt";
const REPORT: &str = "report.json";
/// How long a repair rules out another one, and stays in the status.
const RECENT: Duration = Duration::from_secs(24 * 60 * 60);
/// The maximum length of the reason, in characters.
const MAX_REASON: usize = 300;
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

pub struct Evidence {
    data_dir: PathBuf,
}

#[derive(Serialize, Deserialize)]
struct Report {
    /// The replica whose data was corrupt.
    replica: ReplicaId,
    cluster_id: String,
    /// The time by this host's clock.
    time: Time,
    reason: String,
}

impl Evidence {
    pub fn of(data_dir: &Path) -> Self {
        Self { data_dir: data_dir.to_owned() }
    }

    pub fn directory(&self) -> PathBuf {
        self.data_dir.join(DIRECTORY)
    }

    /// Fails if an earlier replica on this server was repaired recently. A report about `id` is from an interrupted
    /// attempt.
    pub fn check_interval(&self, id: ReplicaId) -> Result<(), Obstacle> {
        match self.recent().filter(|report| report.replica != id) {
            Some(report) => Err(Obstacle::TooSoon { time: report.time, path: self.directory() }),
            None => Ok(()),
        }
    }

    /// Fails if a second copy of the data would use up the disk's reserve.
    pub fn check_room(&self, reserve: u64) -> Result<(), Obstacle> {
        let needed = self.parts().iter().map(|part| size_of_tree(part)).fold(reserve, u64::saturating_add);
        let available = free(&self.data_dir)?.saturating_add(size_of_tree(&self.directory()));
        if available < needed { Err(Obstacle::NoRoom(needed)) } else { Ok(()) }
    }

    /// Moves the data here, and makes the server join again through `members`.
    pub fn set_aside(
        &self,
        replica: ReplicaId,
        cluster_id: String,
        reason: &str,
        members: &[String],
    ) -> io::Result<()> {
        let reason = reason.chars().take(MAX_REASON).collect();
        self.start_report(&Report { replica, cluster_id, time: local_time(), reason })?;
        // From here on, the next start finishes the job, and cannot mistake this server for a new one.
        crate::formation::request_rejoin(&self.data_dir, members)?;
        for part in self.parts().iter().filter(|part| part.exists()) {
            fs::rename(part, self.directory().join(part.file_name().unwrap_or_default()))?;
        }
        durable_file::sync_directory(&self.directory())?;
        durable_file::sync_directory(&self.data_dir)
    }

    /// Replaces the previous repair's evidence with a report.
    fn start_report(&self, report: &Report) -> io::Result<()> {
        let directory = self.directory();
        if directory.exists() {
            fs::remove_dir_all(&directory)?;
        }
        fs::create_dir(&directory)?;
        durable_file::write(&directory.join(REPORT), &serde_json::to_vec_pretty(report)?)
    }

    fn parts(&self) -> [PathBuf; 2] {
        [self.data_dir.join("snapshots"), store::directory(&self.data_dir)]
    }

    fn recent(&self) -> Option<Report> {
        let report: Report = serde_json::from_slice(&fs::read(self.directory().join(REPORT)).ok()?).ok()?;
        // A report from the future is recent only within the same margin, so a corrected clock cannot block repairs.
        let now = local_time();
        (now.since(report.time).max(report.time.since(now)) < RECENT).then_some(report)
    }
}

/// Records a recent repair in the cluster's events, and shows it in the status until it is old or its evidence is deleted.
pub async fn report(replica: &Replica) {
    let (node, evidence) = (&replica.node, Evidence::of(&replica.node.options().data_dir));
    while let Some(report) = evidence.recent().filter(|report| report.replica != node.id()) {
        if replica.quorum.is_available() && node.feed().cluster_id().as_ref() == Some(&report.cluster_id) {
            let note = format!(
                "it replaced replica {} at {}, whose data was corrupt ({}): check this server's disk and memory, then \
                 delete {}. Until then, it is not repaired again within a day",
                report.replica,
                report.time,
                report.reason,
                evidence.directory().display()
            );
            replica.notes.set(Concern::Repaired, Some(note));
            record_event(replica, report).await;
        }
        node.metronome().tick(CHECK_INTERVAL).await;
    }
    replica.notes.set(Concern::Repaired, None);
}

async fn record_event(replica: &Replica, report: Report) {
    let history = replica.node.feed().view().cluster_history();
    if history.latest(EventSubject::Repair(report.replica)).is_some() {
        return;
    }
    let successor = replica.node.id();
    let kind = ClusterEventKind::ReplicaRepaired { replica: report.replica, successor, reason: report.reason };
    let events = vec![ClusterEvent { time: replica.clocks.now(), observer: successor, kind }];
    if let Err(error) = replica.writer.write(WriteContext::default(), Command::RecordEvents { events }).await {
        tracing::debug!(%error, "cannot record the repair yet");
    }
}

#[allow(clippy::disallowed_methods, reason = "a repair happens before the replica knows the cluster's time")]
fn local_time() -> Time {
    Time::now()
}

/// Returns the total size of the files in a directory and below it, or 0 if it is missing.
fn size_of_tree(directory: &Path) -> u64 {
    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => size_of_tree(&entry.path()),
        metadata => metadata.map_or(0, |metadata| metadata.len()),
    };
    fs::read_dir(directory).into_iter().flatten().flatten().map(size).sum()
}

/// Leaves the report of an earlier replica's repair, so that the server is not repaired again.
#[cfg(test)]
pub fn pretend_recent_repair(data_dir: &Path) {
    let report =
        Report { replica: ReplicaId(99), cluster_id: String::new(), time: local_time(), reason: String::new() };
    Evidence::of(data_dir).start_report(&report).unwrap();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_repair_of_an_earlier_replica_blocks() {
        let dir = tempfile::tempdir().unwrap();
        let evidence = Evidence::of(dir.path());
        let blocks = |replica, time| {
            let report = Report { replica: ReplicaId(replica), cluster_id: String::new(), time, reason: String::new() };
            evidence.start_report(&report).unwrap();
            evidence.check_interval(ReplicaId(13)).is_err()
        };
        let now = local_time();
        assert!(blocks(3, now - RECENT / 2));
        assert!(!blocks(3, now - RECENT));
        assert!(!blocks(3, now + 2 * RECENT), "the clock was corrected");
        assert!(!blocks(13, now), "the attempt was interrupted");
    }

    #[test]
    fn only_the_last_copy_is_kept() {
        let dir = tempfile::tempdir().unwrap();
        let evidence = Evidence::of(dir.path());
        for (replica, file) in [(3, "store/first"), (13, "store/second")] {
            fs::create_dir(store::directory(dir.path())).unwrap();
            fs::write(dir.path().join(file), "data").unwrap();
            assert!(evidence.check_room(0).is_ok());
            assert!(matches!(evidence.check_room(u64::MAX), Err(Obstacle::NoRoom(_))));
            evidence.set_aside(ReplicaId(replica), String::new(), "a test", &[]).unwrap();
        }
        let is_kept = |file| evidence.directory().join(file).exists();
        assert!(is_kept("store/second") && !is_kept("store/first") && !store::has_data(dir.path()));
    }
}
