//! Creates the data directory of a new cluster from a backup.

use super::archive::Manifest;
use super::file::{self, Decoded};
use super::{BackupError, Contents, EncryptionKey};
use crate::keys::Keyring;
use crate::keys::new_identity::{NewIdentityError, renew};
use crate::keys::secret::Secrets;
use crate::store::{InitialContents, Loader, OfflineStore, discard_unused};
use quorumscale_state::restoration::CopyStatus;
use quorumscale_state::{ReplicaId, State, Time, restoration};
use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// The entries in a data directory that hold a replica's data.
const DATA: [&str; 3] = ["store", "snapshots", "removed"];

/// The replica that starts the new cluster.
#[derive(Clone, Debug)]
pub struct RestoreTarget {
    pub id: ReplicaId,
    pub data_dir: PathBuf,
    /// The address at which peers connect to this replica, as `host:port`.
    pub address: String,
    /// The file with the new cluster's secret. It is created if it is missing.
    pub secret_path: PathBuf,
}

/// A valid backup in memory.
pub struct Backup {
    /// The file or URL that it was read from.
    path: PathBuf,
    manifest: Manifest,
    contents: Contents,
    state: State,
}

impl Backup {
    /// Reads and verifies a file.
    pub fn read(path: &Path, key: &EncryptionKey) -> Result<Self, BackupError> {
        let mut rows = Loader::default();
        let decoded = file::read(path, key, |key, value| rows.extend([(key.to_vec(), value.to_vec())]))?;
        Self::load(path.to_owned(), decoded, rows)
    }

    /// Reads and verifies a backup from a stream. `name` describes the stream in errors.
    pub fn read_from(input: &mut dyn io::Read, name: &str, key: &EncryptionKey) -> Result<Self, BackupError> {
        let (name, mut rows) = (Path::new(name), Loader::default());
        let decoded = file::decode(input, name, key, |key, value| rows.extend([(key.to_vec(), value.to_vec())]))?;
        Self::load(name.to_owned(), decoded, rows)
    }

    pub(crate) fn load(path: PathBuf, decoded: Decoded, rows: Loader) -> Result<Self, BackupError> {
        let Decoded { manifest, contents } = decoded;
        let mut state = rows.finish().map(|loaded| loaded.state).map_err(|error| BackupError::Unreadable {
            path: path.clone(),
            reason: format!("{error}; it was saved by release {}", manifest.release),
        })?;
        state.migrate();
        Ok(Self { path, manifest, contents, state })
    }

    /// Returns the summary of the backup.
    pub fn contents(&self) -> &Contents {
        &self.contents
    }

    /// Returns the state of the cluster at the time of the backup.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// Returns the numbers of users and of nodes. Unlike [`Contents::count`], they include the hosted tailnets.
    #[allow(clippy::disallowed_types, reason = "a backup covers all tailnets")]
    pub fn users_and_nodes(&self) -> (usize, usize) {
        use quorumscale_state::tailnets::AcrossTailnets;
        let total = |count: fn(&State) -> usize| self.state.all_tailnets().map(count).sum();
        (total(|tailnet| tailnet.users().count()), total(State::node_count))
    }

    fn renewed(&self, secrets: &Secrets, replica: ReplicaId, status: CopyStatus) -> Result<State, BackupError> {
        let unreadable = |reason: String| BackupError::Unreadable { path: self.path.clone(), reason };
        let keys = self.state.server_keys().ok_or_else(|| unreadable("it has no server keys".into()))?;
        let keyring = Keyring::with_data_key(&self.manifest.data_key.0, keys)?;
        let previous = keys.previous_cluster_ids.iter().chain([&keys.cluster_id]).cloned().collect();
        let mut state = self.state.clone();
        let prepared = restoration::prepare(&mut state, replica, self.path.display().to_string(), Time::cluster_now());
        prepared.map_err(|refused| unreadable(refused.to_string()))?;
        renew(&state, &keyring, secrets.current(), previous, status).map_err(|error| match error {
            NewIdentityError::Keys(keys) => keys.into(),
            NewIdentityError::Unreadable(reason) => unreadable(reason),
        })
    }
}

/// A valid backup, and an empty data directory for it.
pub struct Restore {
    backup: Backup,
    target: RestoreTarget,
    status: CopyStatus,
}

impl Restore {
    /// Reads the backup. Writes nothing yet.
    pub fn read(path: &Path, encryption_key: &EncryptionKey, target: RestoreTarget) -> Result<Self, BackupError> {
        // Reading may take a while, so the directory is checked first.
        refuse_data(&target.data_dir)?;
        Self::new(Backup::read(path, encryption_key)?, target)
    }

    /// Checks that the data directory is empty. Writes nothing yet.
    pub fn new(backup: Backup, target: RestoreTarget) -> Result<Self, BackupError> {
        refuse_data(&target.data_dir)?;
        Ok(Self { backup, target, status: CopyStatus::Unconfirmed })
    }

    /// Sets the status of the new cluster, which is otherwise unconfirmed.
    pub fn with_status(self, status: CopyStatus) -> Self {
        Self { status, ..self }
    }

    /// Returns the summary of the backup.
    pub fn contents(&self) -> &Contents {
        self.backup.contents()
    }

    pub fn backup(&self) -> &Backup {
        &self.backup
    }

    /// Creates the data directory atomically and returns the new cluster's ID.
    pub async fn run(self) -> Result<String, BackupError> {
        let RestoreTarget { id, data_dir, address, secret_path } = &self.target;
        let secrets = Secrets::load(secret_path, None)?;
        let state = self.backup.renewed(&secrets, *id, self.status)?;
        let cluster_id = state.server_keys().map(|keys| keys.cluster_id.clone()).unwrap_or_default();
        let (index, term) = (state.index() + 1, self.backup.manifest.term + 1);
        let seed = InitialContents { state, index, term, address: address.clone(), removed: BTreeSet::new() };

        let io = |source| BackupError::Io { path: data_dir.clone(), source };
        fs::DirBuilder::new().recursive(true).mode(0o700).create(data_dir).map_err(io)?;
        let unfinished = data_dir.join(format!(".restoring-{:08x}", rand::random::<u32>()));
        let result = fill(&unfinished, *id, seed).await.and_then(|()| {
            refuse_data(data_dir)?;
            move_all(&unfinished, data_dir).map_err(io)
        });
        if let Err(error) = fs::remove_dir_all(&unfinished) {
            tracing::warn!("cannot remove {}: {error}", unfinished.display());
        }
        result.map(|()| cluster_id)
    }
}

async fn fill(directory: &Path, id: ReplicaId, seed: InitialContents) -> Result<(), BackupError> {
    let store = OfflineStore::open(directory, id)?;
    let filled = store.fill(seed).await;
    store.close();
    Ok(filled?)
}

/// Returns an error if the directory contains a replica's data. Other files, such as the secret,
/// may be there.
fn refuse_data(data_dir: &Path) -> Result<(), BackupError> {
    discard_unused(data_dir);
    let existing = DATA.map(|name| data_dir.join(name)).into_iter().find(|path| path.exists());
    existing.map_or(Ok(()), |path| Err(BackupError::NotEmpty { path }))
}

/// Moves all files. The store is last, because the directory counts as empty without it.
fn move_all(from: &Path, to: &Path) -> io::Result<()> {
    let mut names: Vec<_> =
        fs::read_dir(from)?.map(|entry| entry.map(|entry| entry.file_name())).collect::<Result<_, _>>()?;
    names.sort_by_key(|name| name == "store");
    for name in names {
        fs::rename(from.join(&name), to.join(&name))?;
    }
    fs::File::open(to)?.sync_all()
}
