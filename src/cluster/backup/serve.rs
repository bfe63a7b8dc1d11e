//! Streams an archive of a replica's view.

use super::BackupError;
use super::archive::{self, DataKey, Manifest};
use crate::Options;
use crate::health::clock_skew::PeerClocks;
use crate::keys::Keyring;
use crate::keys::store::KeyStore;
use crate::raft::divergence::{Divergence, WRITES_STOPPED};
use crate::raft::node::RaftNode;
use crate::read::Reader;
use crate::succession::Succession;
use bytes::Bytes;
use quorumscale_state::restoration::{self, CopyStatus};
use quorumscale_state::{ReplicaId, State, Time};
use quorumscale_util::boxed;
use quorumscale_util::sensitive::Sensitive;
use std::io::{self, BufWriter, Write};
use std::sync::Arc;
use tokio::sync::mpsc;

/// The size of one part of the stream, in bytes.
const PART: usize = 64 << 10;
/// The number of chunks buffered for a slow reader. Beyond that, the writer blocks and holds only the view in memory.
const PARTS_AHEAD: usize = 16;

/// Returns the parts of an archive of `view`, or `None` before the cluster has its keys.
fn stream(
    view: Arc<State>,
    keyring: &Keyring,
    replica: ReplicaId,
    term: u64,
) -> Option<mpsc::Receiver<io::Result<Bytes>>> {
    let manifest = manifest(&view, keyring, replica, term)?;
    let (parts, receiver) = mpsc::channel(PARTS_AHEAD);
    boxed::spawn_blocking(move || {
        let out = BufWriter::with_capacity(PART, Parts(parts.clone()));
        if let Err(error) = archive::write(out, &manifest, &view) {
            // The reader either receives the error, or is gone.
            let _ = parts.blocking_send(Err(error));
        }
    });
    Some(receiver)
}

/// Returns the manifest for a backup of `view`, or `None` before the cluster has its keys.
pub fn manifest(view: &State, keyring: &Keyring, replica: ReplicaId, term: u64) -> Option<Manifest> {
    Some(Manifest {
        format: Manifest::FORMAT,
        command_format: view.command_format(),
        release: env!("CARGO_PKG_VERSION").into(),
        cluster_id: view.server_keys()?.cluster_id.clone(),
        replica: replica.0,
        index: view.index(),
        term,
        time: Time::cluster_now().to_string(),
        data_key: DataKey(Sensitive::new(*keyring.data_key())),
    })
}

/// Provides this replica's data for backups.
pub struct BackupSource {
    node: Arc<RaftNode>,
    clocks: Arc<PeerClocks>,
    keys: Arc<KeyStore>,
    reader: Arc<Reader>,
    pub(crate) succession: Arc<Succession>,
    pub(crate) divergence: Arc<Divergence>,
}

impl BackupSource {
    pub fn new(
        node: &Arc<RaftNode>,
        clocks: &Arc<PeerClocks>,
        keys: &Arc<KeyStore>,
        reader: &Arc<Reader>,
        succession: &Arc<Succession>,
        divergence: &Arc<Divergence>,
    ) -> Self {
        Self {
            node: node.clone(),
            clocks: clocks.clone(),
            keys: keys.clone(),
            reader: reader.clone(),
            succession: succession.clone(),
            divergence: divergence.clone(),
        }
    }

    /// Returns false for a restored or recovered cluster that is not confirmed as production.
    pub fn is_confirmed(&self) -> bool {
        restoration::status(&self.node.feed().view()) == CopyStatus::Confirmed
    }

    /// Returns a backup: see [`crate::Cluster::backup`].
    pub fn stream(&self, view: Arc<State>) -> Option<mpsc::Receiver<io::Result<Bytes>>> {
        stream(view, &*self.keys.keyring()?, self.node.id(), self.node.metrics().current_term)
    }

    /// Returns a view with every write that was acknowledged before the call, and its manifest.
    pub(crate) async fn current(&self) -> Result<(Arc<State>, Manifest), BackupError> {
        // New files would displace the older ones, which may be the only copy of the other side's changes.
        if self.divergence.is_unresolved() {
            return Err(crate::Unavailable::Refused(WRITES_STOPPED.into()).into());
        }
        let view = self.reader.linearizable().await?;
        let keyring = self.keys.keyring().ok_or(BackupError::NotReady)?;
        let manifest =
            manifest(&view, &keyring, self.node.id(), self.node.metrics().current_term).ok_or(BackupError::NotReady)?;
        Ok((view, manifest))
    }

    pub(crate) fn cluster_id(&self) -> Option<String> {
        self.node.feed().cluster_id()
    }

    pub(crate) fn now(&self) -> Time {
        self.clocks.now()
    }

    pub(crate) fn options(&self) -> &Options {
        self.node.options()
    }
}

struct Parts(mpsc::Sender<io::Result<Bytes>>);

impl Write for Parts {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = self.0.blocking_send(Ok(Bytes::copy_from_slice(bytes)));
        sent.map(|()| bytes.len()).map_err(|_| io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
