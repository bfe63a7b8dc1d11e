//! Creates a new cluster from a surviving replica after the majority is permanently lost.
//!
//! Recovery runs on a stopped replica's data directory. It applies the whole log, including entries that may be
//! uncommitted, and rewrites the store as a single-replica cluster with a new ID. The new cluster remembers the old ID,
//! so old replicas that restart are rejected and exit, and their IDs are never reused. See `plan` for when a recovery
//! is rejected.

mod plan;

pub use plan::{RecoveryPlan, Survivor};

use crate::keys::Keyring;
use crate::keys::new_identity::{NewIdentityError, renew};
use crate::keys::secret::Secrets;
use crate::peer::{ConnectProblem, PeerConnections, PeerTls};
use crate::peer_monitor::{self, was_removed};
use crate::store::{InitialContents, OfflineStore, StoreContents};
use crate::{KeysError, SecretError, StoreError, wire};
use futures::future::join_all;
use quorumscale_state::restoration::{self, CopyStatus};
use quorumscale_state::{ReplicaId, State};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The timeout for a member's response. It is generous, because mistaking a live member for dead could lose data.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The surviving replica.
#[derive(Clone, Debug)]
pub struct Survivors {
    pub id: ReplicaId,
    pub data_dir: PathBuf,
    /// The address at which peers connect to this replica, as `host:port`.
    pub address: String,
    pub secret_path: PathBuf,
    pub previous_secret_path: Option<PathBuf>,
}

/// Why a recovery failed. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    #[error("{0} contains no replica data: run this command on a surviving replica, with its configuration file")]
    NoData(PathBuf),
    #[error(
        "the data in {path} is in use: stop the replica first, then run this command again; \"cluster status\" shows \
         whether there is a quorum"
    )]
    InUse { path: PathBuf },
    #[error(
        "replica {0} was removed from its cluster, so its data may be out of date: run this command on a replica that \
         was still a member, or restore a backup"
    )]
    Removed(ReplicaId),
    /// A recovery is not necessary, and would lose writes.
    #[error("{0}")]
    NotNeeded(String),
    #[error("{0}: {1}")]
    Io(PathBuf, std::io::Error),
    #[error("the records in {path} cannot be read: {reason}")]
    Unreadable { path: PathBuf, reason: String },
    #[error("the data in {0} changed after the recovery was planned: run this command again")]
    Changed(PathBuf),
    #[error("{0}")]
    Tls(String),
    #[error(transparent)]
    Secret(#[from] SecretError),
    #[error(transparent)]
    Keys(#[from] KeysError),
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// A prepared recovery.
pub struct Recovery {
    own: Survivors,
    secrets: Secrets,
    contents: StoreContents,
    plan: RecoveryPlan,
    status: CopyStatus,
    ends_downgrade: bool,
}

impl Recovery {
    /// Reads this replica's data, asks every other member, and creates a plan. Writes nothing. The
    /// plan may refuse the recovery: see [`RecoveryPlan::refusal`].
    pub async fn plan_recovery(own: Survivors) -> Result<Self, RecoverError> {
        if !own.data_dir.join("store").exists() {
            return Err(RecoverError::NoData(own.data_dir));
        }
        if was_removed(&own.data_dir) {
            return Err(RecoverError::Removed(own.id));
        }
        let secrets = Secrets::load_existing(&own.secret_path, own.previous_secret_path.as_deref())?;
        let (contents, state, store) = read(&own).await?;
        let feed = store.feed();
        store.close();
        let keys = state.server_keys().ok_or_else(|| RecoverError::NoData(own.data_dir.clone()))?;
        let (_, slot) = Keyring::open(&secrets, keys)?;
        let tls = PeerTls::new(&secrets, own.id).map_err(|error| RecoverError::Tls(error.to_string()))?;
        tls.present(slot);
        let links = PeerConnections::new(own.id, tls, own.secret_path.clone(), feed);
        let others = contents.membership.nodes().filter(|(id, _)| **id != own.id.0);
        let responses = join_all(others.map(async |(id, node)| {
            let id = ReplicaId(*id);
            let status_request = wire::StatusRequest::default();
            let response = peer_monitor::probe(&links, (id, &node.addr), status_request, REQUEST_TIMEOUT).await;
            (id, response)
        }));
        let responses = responses.await;
        // A member that rejects this replica is not gone. Its cluster may have moved on, and would step aside for ours.
        let rejection = responses.iter().find_map(|(id, response)| {
            let (error, address) = (response.as_ref().err()?, &contents.membership.get_node(&id.0)?.addr);
            (error.is_superseded || links.problem(*id, address) == Some(ConnectProblem::OtherSecret)).then_some(error)
        });
        if let Some(error) = rejection {
            return Err(RecoverError::NotNeeded(format!(
                "{error}. That replica is running and may have newer data: run \"cluster status\" there. To recover from \
                 this replica anyway, stop that one first"
            )));
        }
        let plan = RecoveryPlan::new(own.id, &keys.cluster_id, &contents, responses.into_iter().collect());
        let status = match restoration::status(&state) {
            CopyStatus::Rehearsal => CopyStatus::Rehearsal,
            CopyStatus::Confirmed | CopyStatus::Unconfirmed => CopyStatus::Unconfirmed,
        };
        Ok(Self { own, secrets, contents, plan, status, ends_downgrade: state.can_downgrade() })
    }

    /// Sets the status of the new cluster, which is otherwise unconfirmed. A rehearsal remains one.
    pub fn with_status(self, status: CopyStatus) -> Self {
        if self.status == CopyStatus::Rehearsal { self } else { Self { status, ..self } }
    }

    /// Returns the status that the new cluster will have.
    pub fn status(&self) -> CopyStatus {
        self.status
    }

    /// Returns true if the previous release can read the data now, but not after the recovery.
    pub fn ends_downgrade(&self) -> bool {
        self.ends_downgrade
    }

    pub fn plan(&self) -> &RecoveryPlan {
        &self.plan
    }

    /// Creates the new cluster. Returns its ID and the path to a copy of the previous data.
    pub async fn run(self) -> Result<(String, PathBuf), RecoverError> {
        if let Some(refusal) = self.plan.refusal() {
            return Err(RecoverError::NotNeeded(refusal));
        }
        let copy = self.keep_copy().map_err(|error| RecoverError::Io(self.own.data_dir.clone(), error))?;
        let (contents, state, store) = read(&self.own).await?;
        let result = match contents.last == self.contents.last {
            true => self.replace(&contents, &state, &store).await,
            false => Err(RecoverError::Changed(self.own.data_dir.clone())),
        };
        store.close();
        result.map(|cluster_id| (cluster_id, copy))
    }

    async fn replace(
        &self,
        contents: &StoreContents,
        state: &State,
        store: &OfflineStore,
    ) -> Result<String, RecoverError> {
        let unreadable =
            |reason: &str| RecoverError::Unreadable { path: self.own.data_dir.clone(), reason: reason.into() };
        let keys = state.server_keys().ok_or_else(|| unreadable("there are no server keys"))?;
        let (keyring, slot) = Keyring::open(&self.secrets, keys)?;
        let mut previous = keys.previous_cluster_ids.clone();
        previous.push(keys.cluster_id.clone());
        let state =
            renew(state, &keyring, self.secrets.get(slot), previous, self.status).map_err(|error| match error {
                NewIdentityError::Keys(keys) => keys.into(),
                NewIdentityError::Unreadable(reason) => unreadable(&reason),
            })?;
        let cluster_id = state.server_keys().map(|keys| keys.cluster_id.clone()).unwrap_or_default();
        let members = contents.membership.nodes().map(|(id, _)| ReplicaId(*id)).filter(|id| *id != self.own.id);
        let removed: BTreeSet<ReplicaId> = members.chain(contents.removed.iter().copied()).collect();
        let index = contents.last.map_or(0, |id| id.index) + 1;
        let seed =
            InitialContents { state, index, term: contents.term + 1, address: self.own.address.clone(), removed };
        store.replace(seed).await?;
        Ok(cluster_id)
    }

    /// Copies the data, in case this turns out to be the wrong replica to recover from.
    fn keep_copy(&self) -> std::io::Result<PathBuf> {
        let index = self.contents.last.map_or(0, |id| id.index);
        let name = format!("before-recovery-{index}-{:08x}", rand::random::<u32>());
        let copy = self.own.data_dir.join(name);
        for part in ["store", "snapshots"] {
            copy_directory(&self.own.data_dir.join(part), &copy.join(part))?;
        }
        Ok(copy)
    }
}

async fn read(own: &Survivors) -> Result<(StoreContents, State, OfflineStore), RecoverError> {
    let store = OfflineStore::open(&own.data_dir, own.id).map_err(|error| match error {
        StoreError::InUse { path } => RecoverError::InUse { path },
        other => other.into(),
    })?;
    match store.read().await {
        Ok((contents, state)) => Ok((contents, state, store)),
        Err(error) => {
            store.close();
            Err(error.into())
        }
    }
}

fn copy_directory(from: &Path, to: &Path) -> std::io::Result<()> {
    use std::os::unix::fs::DirBuilderExt;
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_directory(&entry.path(), &target)?;
        } else {
            std::fs::copy(entry.path(), &target)?;
            std::fs::File::open(&target)?.sync_all()?;
        }
    }
    std::fs::File::open(to)?.sync_all()
}
