//! Holds the cluster events and audit entries that this replica could not replicate yet.
//!
//! Nothing can be written to the replicated state during an outage, which is when these records matter most. They wait
//! in a file in the data directory, so they also survive a restart of the replica. The file exists only while there is
//! something in it.

use quorumscale_state::{
    AdminAction, AuditAuthor, AuditValues, Caller, ClusterEvent, ClusterEventKind, Origin, ReplicaId, State, Time,
};
use quorumscale_util::boxed;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

const FILE_NAME: &str = "journal.json";

/// The number of events in each list of the journal. They are replicated in one command.
const MAX_EVENTS: usize = 256;

/// The local journal of a replica. Clones share their contents. The default one has no file.
#[derive(Clone, Default)]
pub struct Journal(Arc<Shared>);

#[derive(Default)]
struct Shared {
    path: Option<PathBuf>,
    backlog: Mutex<Backlog>,
    authors: Mutex<Authors>,
    /// The contents of the file. The lock also orders the writes.
    saved: tokio::sync::Mutex<Backlog>,
    confirmed: Mutex<Option<Time>>,
}

/// The authors of the deferred entries whose requests had a credential, by ID.
type Authors = std::collections::BTreeMap<String, AuditAuthor>;

#[derive(Default, Serialize, Deserialize)]
struct JournalFile {
    #[serde(flatten)]
    backlog: Backlog,
    #[serde(default)]
    authors: Authors,
}

/// The records that wait for a quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Backlog {
    pub events: Vec<ClusterEvent>,
    pub outage: Option<Outage>,
    pub audit: Vec<DeferredAudit>,
}

/// A period in which this replica had no quorum. Whether the other replicas had one is only known afterward.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outage {
    pub observer: ReplicaId,
    pub since: Time,
    /// The replica started without a quorum at `since`, so the outage may be older.
    pub found_at_startup: bool,
    pub until: Option<Time>,
    /// The replicas that went down or came back during the outage.
    pub events: Vec<ClusterEvent>,
}

/// An audit entry for an action that did not need a quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeferredAudit {
    /// The idempotency key of its write, so that a crash cannot duplicate the entry.
    pub id: String,
    pub origin: Origin,
    pub action: AdminAction,
    #[serde(default)]
    values: AuditValues,
}

impl Journal {
    /// Opens the journal in a data directory. A damaged file is logged, and must not keep the replica from starting.
    pub fn open(data_dir: &Path) -> Self {
        let path = data_dir.join(FILE_NAME);
        let JournalFile { backlog, mut authors } = read(&path).unwrap_or_else(|error| {
            tracing::warn!(path = %path.display(), %error, "cannot read the journal; its events and audit entries are lost");
            JournalFile::default()
        });
        // Release 0.4.0 appended the author to the ID.
        let appended = |id: &String| Some((id.clone(), serde_json::from_str(id.split_once(' ')?.1).ok()?));
        authors.extend(backlog.audit.iter().filter_map(|entry| appended(&entry.id)));
        let saved = backlog.clone().into();
        Self(Arc::new(Shared {
            path: Some(path),
            backlog: backlog.into(),
            authors: authors.into(),
            saved,
            confirmed: Mutex::default(),
        }))
    }

    pub fn backlog(&self) -> Backlog {
        self.0.backlog.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the caller to write an entry as.
    pub fn caller_of(&self, entry: &DeferredAudit) -> Caller {
        let author = self.authors().get(&entry.id).cloned();
        Caller { values: entry.values.clone(), ..author.map(Caller::from).unwrap_or_default() }
    }

    fn authors(&self) -> std::sync::MutexGuard<'_, Authors> {
        self.0.authors.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the backlog in memory. [`Self::save`] makes the change durable.
    pub fn update(&self, change: impl FnOnce(&mut Backlog)) {
        let mut backlog = self.0.backlog.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut backlog);
        self.authors().retain(|id, _| backlog.audit.iter().any(|entry| entry.id == *id));
        let Backlog { events, outage, .. } = &mut *backlog;
        for list in std::iter::once(events).chain(outage.as_mut().map(|outage| &mut outage.events)) {
            list.drain(..list.len().saturating_sub(MAX_EVENTS));
        }
    }

    /// Logs an action now, and queues its audit entry. Callers bound the number of entries.
    pub async fn audit(&self, caller: Caller, origin: Origin, action: AdminAction) {
        let AdminAction { action: name, subject, detail } = &action;
        tracing::warn!(by = origin.by, from = origin.from, action = name, subject, detail, "audit entry deferred");
        let id = format!("journal-{}", hex::encode(rand::random::<[u8; 16]>()));
        self.update(|backlog| {
            self.authors().extend(caller.author().map(|author| (id.clone(), author)));
            backlog.audit.push(DeferredAudit { id, origin, action, values: caller.values });
        });
        self.save().await;
    }

    /// Writes the backlog to the file if it has changed. A full disk must not lock admins out, so errors are only logged.
    pub async fn save(&self) {
        let Some(path) = self.0.path.clone() else { return };
        let mut saved = self.0.saved.lock().await;
        let backlog = self.backlog();
        if *saved == backlog {
            return;
        }
        saved.clone_from(&backlog);
        let content = JournalFile { backlog, authors: self.authors().clone() };
        let written = boxed::spawn_blocking(move || write(&path, &content)).await;
        if let Ok(Err(error)) = written {
            tracing::warn!(%error, "cannot save the journal; a restart would lose its events and audit entries");
        }
    }

    /// Records that a quorum confirmed this replica's state to be current as of `time`.
    pub fn confirm(&self, time: Time) {
        *self.0.confirmed.lock().unwrap_or_else(PoisonError::into_inner) = Some(time);
    }

    /// Returns the time of the last confirmation since this process started.
    pub fn confirmed(&self) -> Option<Time> {
        *self.0.confirmed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the latest time at which this replica's state is known to have been current.
    pub fn current_as_of(&self, view: &State) -> Time {
        let outage = self.backlog().outage.filter(|outage| !outage.found_at_startup);
        self.confirmed().or(outage.map(|outage| outage.since)).unwrap_or(view.clock())
    }
}

impl Backlog {
    /// Returns all events, including those recorded during the outage.
    pub fn all_events(&self) -> Vec<ClusterEvent> {
        self.events.iter().cloned().chain(self.outage.iter().flat_map(Outage::all_events)).collect()
    }
}

impl Outage {
    /// Returns the events during the outage, and those for its start and its end.
    pub fn all_events(&self) -> Vec<ClusterEvent> {
        let event = |time, kind| ClusterEvent { time, observer: self.observer, kind };
        let mut events = self.events.clone();
        events.push(event(self.since, ClusterEventKind::QuorumLost));
        events.extend(self.until.map(|until| event(until, ClusterEventKind::QuorumRestored)));
        events
    }
}

fn read(path: &Path) -> io::Result<JournalFile> {
    match std::fs::read(path) {
        Ok(bytes) => Ok(serde_json::from_slice(&bytes)?),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(JournalFile::default()),
        Err(error) => Err(error),
    }
}

fn write(path: &Path, content: &JournalFile) -> io::Result<()> {
    if content.backlog == Backlog::default() {
        return if path.exists() { std::fs::remove_file(path) } else { Ok(()) };
    }
    crate::durable_file::write(path, &serde_json::to_vec(content)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn deferred_entry_keeps_its_author_and_values() {
        let dir = tempfile::tempdir().unwrap();
        let token = AuditAuthor::Token { client: "a b".into() };
        let action = AdminAction { action: "console.signout".into(), subject: String::new(), detail: String::new() };
        let origin = Origin::new("someone", "somewhere");
        let old = serde_json::json!({"audit": [{"id": "journal-00 \"Session\"", "origin": origin, "action": action}]});
        std::fs::write(dir.path().join(FILE_NAME), old.to_string()).unwrap();
        let journal = Journal::open(dir.path());
        let by_token = Caller { values: AuditValues::of("role", "auditor"), ..token.into() };
        journal.audit(Caller::default(), origin.clone(), action.clone()).await;
        journal.audit(by_token.clone(), origin, action).await;
        let journal = Journal::open(dir.path());
        let callers: Vec<_> = journal.backlog().audit.iter().map(|entry| journal.caller_of(entry)).collect();
        assert_eq!(callers, [AuditAuthor::Session.into(), Caller::default(), by_token]);
    }

    #[tokio::test]
    async fn backlog_survives_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let journal = Journal::open(dir.path());
        let event =
            |time| ClusterEvent { time: Time(time), observer: ReplicaId(1), kind: ClusterEventKind::QuorumLost };
        journal.update(|backlog| backlog.events.extend((0..300).map(event)));
        let action = AdminAction { action: "console.link".into(), subject: String::new(), detail: String::new() };
        journal.audit(Caller::default(), Origin::new("root", "socket"), action).await;

        let reopened = Journal::open(dir.path());
        assert_eq!(reopened.backlog(), journal.backlog());
        assert_eq!((reopened.backlog().events.len(), reopened.backlog().events[0].time), (MAX_EVENTS, Time(44)));
        reopened.update(|backlog| *backlog = Backlog::default());
        reopened.save().await;
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }

    #[test]
    fn damaged_file_is_ignored() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(FILE_NAME), "{\"events\": [").unwrap();
        assert_eq!(Journal::open(dir.path()).backlog(), Backlog::default());
    }
}
