//! Determines a pod's replica ID before Raft starts.

use super::client::{CallError, PodClient};
use super::service::PodService;
use super::size::Size;
use super::survey::{MajorityLost, Survey};
use super::{StatefulSet, volume};
use crate::keys::secret::{SecretSlot, Secrets};
use crate::peer::{ANY_REPLICA, Listener, PeerTls};
use crate::peer_monitor::{replaced_at, was_removed};
use crate::recover::{RecoverError, Recovery, Survivors};
use crate::replica::initial_state::remove_bootstrap_marker;
use crate::store::{StoredReplica, has_data};
use crate::wire::Pod;
use crate::{InitialState, NEW_CLUSTER, Options, StartError};
use quorumscale_state::restoration::CopyStatus;
use quorumscale_state::{ReplicaId, Time};
use quorumscale_util::boxed;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How often an empty pod asks the others.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How often an unchanged reason for waiting is logged.
const LOG_INTERVAL: Duration = Duration::from_secs(30);

/// The identity with which a pod starts Raft.
pub struct Identity {
    pub id: ReplicaId,
    /// Whether an empty store creates a cluster or waits for the leader.
    pub initial_state: InitialState,
    /// The secret that the cluster uses, for a replica that has no keys yet.
    pub secret: SecretSlot,
}

/// The next step of an empty pod.
#[derive(Debug)]
pub(super) enum Step<'a> {
    Bootstrap,
    Claim { leader: &'a Pod },
    Wait(Obstacle),
}

/// Why an empty pod has not joined yet.
#[derive(Debug, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("no responding pod has data, but the others might: {0}")]
    Unreachable(String),
    #[error("all pods are empty, and pod 0 is about to create the cluster")]
    NotFirst,
    #[error(
        "all pods are empty, and cluster.stateful_set.bootstrap_until does not permit a new cluster. If the volumes \
         still exist, reattach them. To restore a backup, run \"quorumscale backup restore\" in one pod. To \
         start with no users or nodes, run \"quorumscale cluster bootstrap\" in pod 0"
    )]
    NoCluster,
    #[error("the cluster has no leader{}", .0.as_ref().map(|failures| format!(": {failures}")).unwrap_or_default())]
    NoLeader(Option<String>),
    #[error(transparent)]
    MajorityLost(MajorityLost),
    #[error("the leader has not assigned a replica ID: {0}")]
    NotAssigned(CallError),
}

/// Returns this pod's identity. An empty pod waits until it can join or create a cluster, and reports the reason in
/// `waiting`.
pub async fn join(
    options: &Options,
    set: &StatefulSet,
    waiting: &watch::Sender<Option<String>>,
) -> Result<Identity, StartError> {
    let secrets = Secrets::load_existing(&options.secret_path, options.previous_secret_path.as_deref())?;
    let client = PodClient::new(&set.peer_address, &secrets).map_err(config_error)?;
    let size = Arc::new(Size::open(&set.replicas_path).map_err(config_error)?);
    let joiner = Joiner { options, set, secrets, client, size };
    loop {
        if let Some(id) = joiner.resume().await? {
            return Ok(Identity { id, initial_state: InitialState::Existing, secret: SecretSlot::Current });
        }
        let identity = joiner.wait_as_empty_pod(waiting).await;
        waiting.send_replace(None);
        if let Some(identity) = identity? {
            return Ok(identity);
        }
    }
}

struct Joiner<'a> {
    options: &'a Options,
    set: &'a StatefulSet,
    secrets: Secrets,
    client: PodClient,
    size: Arc<Size>,
}

impl Joiner<'_> {
    /// Returns the ID in the data directory. If there is none that is still valid, empties the directory.
    async fn resume(&self) -> Result<Option<ReplicaId>, StartError> {
        let data_dir = &self.options.data_dir;
        let recovery = volume::take_recovery_request(data_dir).map_err(io_error(data_dir))?;
        let path = data_dir.clone();
        // The data of a replaced cluster may be newer than that of its successor.
        let read = move || match was_removed(&path) && replaced_at(&path).is_none() {
            true => Ok(None),
            false => StoredReplica::read(&path),
        };
        let stored = boxed::spawn_blocking(read).await.map_err(std::io::Error::other);
        if let Some(stored) = stored.map_err(io_error(data_dir))??
            && self.is_current(&stored).await?
        {
            if let Some(status) = recovery
                && let Err(error) = self.recover(stored.id, status).await
            {
                tracing::error!("the cluster was not recovered: {error}");
            }
            return Ok(Some(stored.id));
        }
        if has_data(data_dir) {
            let previous = data_dir.join(volume::PREVIOUS);
            tracing::info!("this pod's replica is not a member: moving its data to {}", previous.display());
        }
        volume::set_aside(data_dir).map_err(io_error(data_dir))?;
        Ok(None)
    }

    /// Returns false if the other pods report that the replica is obsolete. If they don't respond, the replica starts
    /// and checks again later.
    async fn is_current(&self, stored: &StoredReplica) -> Result<bool, StartError> {
        let (id, data_dir) = (stored.id, self.options.data_dir.display());
        if id.pod_ordinal() != self.set.ordinal {
            return Err(StartError::Config(format!(
                "the data in {data_dir} belongs to replica {id} of pod {}, but this is pod {}: attach the correct \
                 volume",
                id.pod_ordinal(),
                self.set.ordinal
            )));
        }
        let survey = self.survey().await;
        if survey.is_obsolete(id, stored.keys.as_ref()) {
            return Ok(false);
        }
        match stored.keys.as_ref().and_then(|keys| Some((keys, survey.rival(keys)?))) {
            None => Ok(true),
            Some((keys, rival)) => Err(StartError::Config(format!(
                "the data in {data_dir} belongs to cluster {}, but pod {} leads cluster {}: if you no longer need \
                 this data, for example because you restored a backup, delete this pod's volume",
                keys.cluster_id, rival.ordinal, rival.cluster_id
            ))),
        }
    }

    async fn recover(&self, id: ReplicaId, status: CopyStatus) -> Result<(), RecoverError> {
        let survivor = Survivors {
            id,
            data_dir: self.options.data_dir.clone(),
            address: self.options.advertise_addr.clone(),
            secret_path: self.options.secret_path.clone(),
            previous_secret_path: self.options.previous_secret_path.clone(),
        };
        let (cluster, copy) = Recovery::plan_recovery(survivor).await?.with_status(status).run().await?;
        tracing::warn!("recovered as cluster {cluster}; the previous data was saved in {}", copy.display());
        Ok(())
    }

    /// Describes this pod as empty to the others while it waits. Returns `None` if a backup was restored meanwhile.
    async fn wait_as_empty_pod(&self, waiting: &watch::Sender<Option<String>>) -> Result<Option<Identity>, StartError> {
        let address = self.options.listen_addr.ok_or_else(|| config_error("cluster.listen_addr must be set"))?;
        let tls = PeerTls::new(&self.secrets, ANY_REPLICA).map_err(config_error)?;
        let listener = Listener::bind(address, tls, self.options.peer_handshakes).await;
        let listener = listener.map_err(|source| StartError::Listen { address, source })?;
        let service = PodService::Empty { ordinal: self.set.ordinal, size: Arc::downgrade(&self.size) };
        tokio::select! {
            identity = self.poll(waiting) => Ok(identity),
            () = listener.serve_empty_pod(service) => Err(config_error("the peer server stopped")),
        }
    }

    async fn poll(&self, waiting: &watch::Sender<Option<String>>) -> Option<Identity> {
        let mut logged_at = Instant::now();
        while !has_data(&self.options.data_dir) {
            let obstacle = match self.try_join().await {
                Ok(identity) => return Some(identity),
                Err(obstacle) => obstacle,
            };
            let reason = format!("pod {} has no data and is waiting to join: {obstacle}", self.set.ordinal);
            if waiting.send_replace(Some(reason.clone())).as_ref() != Some(&reason)
                || logged_at.elapsed() > LOG_INTERVAL
            {
                tracing::warn!("{reason}");
                logged_at = Instant::now();
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            if let Err(error) = self.size.reload() {
                tracing::debug!("{error}");
            }
        }
        None
    }

    #[allow(clippy::disallowed_methods, reason = "there is no cluster yet")]
    async fn try_join(&self) -> Result<Identity, Obstacle> {
        let (ordinal, data_dir) = (self.set.ordinal, &self.options.data_dir);
        let survey = self.survey().await;
        let is_in_time = self.set.bootstrap_until.is_some_and(|until| Time::now() < until);
        match next_step(ordinal, &survey, is_in_time || data_dir.join(NEW_CLUSTER).exists()) {
            Step::Wait(obstacle) => Err(obstacle),
            Step::Bootstrap => {
                tracing::info!("all {} pods are empty: creating a new cluster", survey.pods.len());
                let id = ReplicaId::next_of_pod(ordinal, None);
                Ok(Identity { id, initial_state: InitialState::New, secret: SecretSlot::Current })
            }
            Step::Claim { leader } => {
                let id = leader.next_id(ordinal);
                self.client.claim(leader.ordinal, id).await.map_err(Obstacle::NotAssigned)?;
                remove_bootstrap_marker(data_dir);
                tracing::info!("pod {ordinal} joins cluster {} as replica {id}", leader.cluster_id);
                let in_use = self.secrets.all().find(|(_, secret)| secret.fingerprint() == leader.secret);
                let secret = in_use.map_or(SecretSlot::Current, |(slot, _)| slot);
                Ok(Identity { id, initial_state: InitialState::Existing, secret })
            }
        }
    }

    async fn survey(&self) -> Survey {
        self.client.survey(Pod { ordinal: self.set.ordinal, replicas: self.size.get(), ..Pod::default() }).await
    }
}

pub(super) fn next_step(ordinal: u64, survey: &Survey, may_bootstrap: bool) -> Step<'_> {
    if let Some(leader) = survey.leader() {
        return Step::Claim { leader };
    }
    if survey.replicas().next().is_some() {
        let lost = survey.majority_lost().map(Obstacle::MajorityLost);
        return Step::Wait(lost.unwrap_or_else(|| Obstacle::NoLeader(survey.failures())));
    }
    match survey.failures() {
        Some(failures) => Step::Wait(Obstacle::Unreachable(failures)),
        None if !may_bootstrap => Step::Wait(Obstacle::NoCluster),
        None if ordinal != 0 => Step::Wait(Obstacle::NotFirst),
        None => Step::Bootstrap,
    }
}

fn config_error(error: impl ToString) -> StartError {
    StartError::Config(error.to_string())
}

fn io_error(data_dir: &Path) -> impl FnOnce(std::io::Error) -> StartError {
    move |source| StartError::System { what: format!("preparing {}", data_dir.display()), source }
}
