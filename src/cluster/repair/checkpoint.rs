//! Keeps the facts that a repair depends on in a file next to the database, which may not open when they are needed.

use crate::blocking::blocking;
use crate::raft::history::{History, Run};
use crate::replica::Replica;
use crate::{durable_file, store};
use quorumscale_state::ReplicaId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

/// The file is in the database's directory, so that it is copied, moved and deleted with the data that it describes.
const FILE: &str = "checkpoint.json";
/// The minimum time between two writes, each of which syncs the disk.
const PAUSE: Duration = Duration::from_secs(1);

/// A replica's place in its cluster and in the log.
#[derive(Serialize, Deserialize)]
pub struct Checkpoint {
    pub id: ReplicaId,
    pub cluster_id: String,
    /// The fingerprint of the cluster's secret, which may be the previous one during a rotation.
    pub secret: String,
    /// The peer addresses of the other members.
    pub others: BTreeMap<u64, String>,
    pub history: History,
}

impl Checkpoint {
    /// Reads the file, and adds the store's last committed entry if that is still readable, because it may be newer.
    pub fn read(data_dir: &Path) -> io::Result<Self> {
        let mut checkpoint: Self = serde_json::from_slice(&fs::read(path(data_dir))?)?;
        if let Some(committed) = store::last_committed(data_dir) {
            checkpoint.history.add(Run::from(committed));
        }
        Ok(checkpoint)
    }

    /// Returns `None` if the cluster could not repair this replica: the other voters are not a majority, or the leader
    /// may run the previous release, which assigns no new ID.
    async fn of(replica: &Replica) -> Option<Self> {
        let (node, keys) = (&replica.node, &replica.keys);
        let (id, voters) = (node.id(), node.voters());
        let is_dispensable = 2 * voters.iter().filter(|voter| **voter != id).count() > voters.len();
        if !is_dispensable || !node.feed().view().has_current_rules() {
            return None;
        }
        let others = node.members().into_iter().filter(|(other, _)| *other != id);
        Some(Self {
            id,
            cluster_id: node.feed().cluster_id()?,
            secret: keys.secrets().get(keys.tls().presented()).fingerprint(),
            others: others.map(|(other, (address, _))| (other.0, address)).collect(),
            history: replica.rollback.divergence.history().await,
        })
    }
}

/// Updates the file whenever the replica has applied entries.
pub async fn keep(replica: &Replica) {
    let mut applied = replica.node.feed().applied();
    // Raft's metrics have no members until it runs, which must not cost the previous run's checkpoint.
    while replica.node.members().is_empty() {
        replica.node.metronome().tick(PAUSE).await;
    }
    loop {
        applied.mark_unchanged();
        let (checkpoint, path) = (Checkpoint::of(replica).await, path(&replica.node.options().data_dir));
        if let Err(error) = blocking(move || save(&path, checkpoint.as_ref())).await {
            // The cause, such as a full disk, is reported elsewhere.
            tracing::debug!(%error, "cannot write {FILE}");
        }
        tokio::time::sleep(PAUSE).await;
        if applied.changed().await.is_err() {
            return;
        }
    }
}

/// Leaves no file rather than an outdated one, which could allow a repair that loses entries.
fn save(path: &Path, checkpoint: Option<&Checkpoint>) -> io::Result<()> {
    let written = checkpoint.map(|checkpoint| durable_file::write(path, &serde_json::to_vec(checkpoint)?));
    if !matches!(written, Some(Ok(()))) && path.exists() {
        fs::remove_file(path)?;
    }
    written.unwrap_or(Ok(()))
}

fn path(data_dir: &Path) -> PathBuf {
    store::directory(data_dir).join(FILE)
}
