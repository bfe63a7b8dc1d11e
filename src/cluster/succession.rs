//! Lets the replicas of an old cluster recognize the cluster that has replaced it, and step aside.
//!
//! The copies of a cluster may have different secrets, but they have the same data key, which authenticates two kinds
//! of claims. An *owner record* states a copy's [`Generation`], and is stored at everything that the copies share. A
//! claim on an ancestor is a MAC of its cluster ID, which is the only kind that the previous release understands.
//!
//! Only a cluster that is confirmed as production makes claims.

use crate::Cluster;
use crate::calls::Call;
use crate::keys::store::KeyStore;
use crate::peer_monitor::{Quorum, replaced_at, set_replaced};
use crate::raft::node::RaftNode;
use futures::future::join_all;
use quorumscale_state::generation::{self, Generation};
use quorumscale_state::restoration::RestorationEdit;
use quorumscale_state::{Command, SecretHash, Time};
use serde::{Deserialize, Serialize};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The HTTP header that carries claims.
pub const HEADER: &str = "quorumscale-replaces";
/// The HTTP header that distinguishes the copies of a cluster, which all have the same server key.
pub const IDENTITY_HEADER: &str = "quorumscale-copy";
/// The number of earlier clusters that are claimed.
const MAX_CLAIMS: usize = 16;
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const INFORM_INTERVAL: Duration = Duration::from_secs(1);

/// Anyone can obtain the claims in a response or in DNS, so they must be useless in a request.
#[derive(Clone, Copy)]
pub enum Carrier {
    Request,
    Response,
    Stored,
}

/// Tracks the claims of other copies that this replica has seen.
pub(crate) struct Succession {
    node: Arc<RaftNode>,
    quorum: Arc<Quorum>,
    keys: Arc<KeyStore>,
    highest_seen: AtomicU64,
    /// Describes the shared resource at which a newer copy was found.
    lost: OnceLock<String>,
}

/// Exchanges the resource at which a newer copy was found, if any. A member may be unable to reach the owner record.
#[derive(Serialize, Deserialize)]
struct StepAside {
    resource: Option<String>,
}

impl Call for StepAside {
    const NAME: &str = "step-aside";
    type Response = Option<String>;
}

impl Succession {
    pub fn new(node: &Arc<RaftNode>, quorum: &Arc<Quorum>, keys: &Arc<KeyStore>) -> Self {
        Self {
            node: node.clone(),
            quorum: quorum.clone(),
            keys: keys.clone(),
            highest_seen: AtomicU64::new(0),
            lost: replaced_at(&node.options().data_dir).map(OnceLock::from).unwrap_or_default(),
        }
    }

    pub fn is_superseded(&self) -> bool {
        self.lost.get().is_some()
    }

    /// Returns this cluster's owner record. Generation 0 has none, because it is older than every other.
    pub fn record(&self, carrier: Carrier) -> Option<String> {
        let own = generation::current(&self.node.feed().view()).filter(|own| own.number > 0)?;
        self.sign(carrier, &own).filter(|_| !self.is_superseded() && !self.quorum.is_removed())
    }

    /// Steps aside if `record` is that of a newer copy. Records of unrelated clusters are ignored.
    pub fn observe(&self, carrier: Carrier, record: &str, resource: &str) {
        let is_authentic = |theirs: &Generation| {
            self.sign(carrier, theirs).as_deref().map(SecretHash::of) == Some(SecretHash::of(record))
        };
        let Some(theirs) = parse_record(record).filter(is_authentic) else { return };
        self.highest_seen.fetch_max(theirs.number, Ordering::Relaxed);
        let view = self.node.feed().view();
        // A follower may only be missing the command that assigned its cluster's generation.
        let is_overtaken = self.node.is_leader()
            && view.server_keys().is_some_and(|keys| keys.cluster_id != theirs.cluster)
            && generation::is_overtaken(&view, &theirs, Time::cluster_now());
        if is_overtaken || generation::is_older(&view, &theirs) {
            self.step_aside(resource);
        }
    }

    pub fn step_aside(&self, resource: &str) {
        if self.lost.set(resource.into()).is_ok() {
            set_replaced(&self.node, &self.quorum, resource);
        }
    }

    fn sign(&self, carrier: Carrier, Generation { number, cluster }: &Generation) -> Option<String> {
        let text = format!("{number}-{cluster}");
        // Half of the MAC keeps the record short enough to read in a file name.
        self.mac(carrier, &text).map(|mac| format!("{text}-{mac:.32}"))
    }

    /// Returns `None` until the keys are decrypted.
    fn mac(&self, carrier: Carrier, text: &str) -> Option<String> {
        let label = match carrier {
            Carrier::Request => "succession request",
            Carrier::Response => "succession response",
            Carrier::Stored => "succession record",
        };
        Some(hex::encode(self.keys.keyring()?.derive(label, text.as_bytes())))
    }
}

/// Returns the generation in an owner record, without authenticating it.
pub(crate) fn parse_record(record: &str) -> Option<Generation> {
    let (number, cluster) = record.rsplit_once('-')?.0.split_once('-')?;
    Some(Generation { number: number.parse().ok()?, cluster: cluster.into() })
}

/// Returns the claims on the clusters that this one replaces, if there are any.
pub fn claims(cluster: &Cluster, carrier: Carrier) -> Option<String> {
    let (view, succession) = (cluster.root_view(), &cluster.replica.succession);
    let previous = view.server_keys()?.previous_cluster_ids.iter().rev().take(MAX_CLAIMS);
    let claims: Vec<_> =
        previous.filter_map(|id| succession.mac(carrier, id)).chain(succession.record(carrier)).collect();
    (!claims.is_empty() && cluster.is_production() && !cluster.is_removed()).then(|| claims.join(" "))
}

/// Takes this replica out of service if the claims are those of a descendant or of a newer generation.
pub fn honor(cluster: &Cluster, carrier: Carrier, claims: &[u8]) {
    const RESOURCE: &str = "the clients' address";
    let (claims, succession) = (String::from_utf8_lossy(claims), &cluster.replica.succession);
    let own = cluster.root_view().server_keys().and_then(|keys| succession.mac(carrier, &keys.cluster_id));
    let Some(own) = own.as_deref().map(SecretHash::of) else { return };
    if claims.split(' ').take(MAX_CLAIMS).any(|it| SecretHash::of(it) == own) {
        succession.step_aside(RESOURCE);
    }
    succession.observe(carrier, claims.rsplit(' ').next().unwrap_or_default(), RESOURCE);
}

/// Returns the value of [`IDENTITY_HEADER`].
pub fn identity(cluster: &Cluster) -> Option<String> {
    let (id, keyring) = (cluster.replica.node.feed().cluster_id()?, cluster.replica.keys.keyring()?);
    Some(hex::encode(&keyring.derive("copy identity", id.as_bytes())[..8]))
}

/// Returns the owner record to store at a shared resource, if this cluster has one.
pub fn stored_record(cluster: &Cluster) -> Option<String> {
    cluster.replica.succession.record(Carrier::Stored)
}

/// Takes this replica out of service if one of the records that are stored at `resource` is a newer generation's.
pub fn honor_stored(cluster: &Cluster, records: &[String], resource: &str) {
    for record in records {
        cluster.replica.succession.observe(Carrier::Stored, record, resource);
    }
}

/// Waits until this replica may read owner records, and can authenticate them.
pub async fn until_ready(cluster: &Cluster) {
    cluster.until_production().await;
    while cluster.noise_key().is_none() {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Gives a confirmed copy a generation that is higher than every one that this replica has seen.
pub async fn assign_generation(cluster: &Cluster) -> Result<(), crate::WriteError> {
    let highest_seen = cluster.replica.succession.highest_seen.load(Ordering::Relaxed);
    let command = Command::Restoration(RestorationEdit::AssignGeneration { highest_seen });
    cluster.submit(Default::default(), command).await.map(drop)
}

/// Makes all members step aside once one has. Returns when all of them have.
pub async fn inform_members(cluster: &Cluster) {
    serve_members(cluster);
    while !(cluster.replica.succession.is_superseded() && consult_members(cluster).await) {
        cluster.metronome().tick(INFORM_INTERVAL).await;
    }
}

/// Responds to [`consult_members`] from now on.
pub fn serve_members(cluster: &Cluster) {
    let succession = cluster.replica.succession.clone();
    cluster.serve_call(move |StepAside { resource }| {
        if let Some(resource) = resource {
            succession.step_aside(&resource);
        }
        Some(succession.lost.get().cloned())
    });
}

/// Makes this replica and each member that responds step aside if either has. Returns true if all members responded.
pub async fn consult_members(cluster: &Cluster) -> bool {
    let succession = &cluster.replica.succession;
    let request = StepAside { resource: succession.lost.get().cloned() };
    let others = cluster.peer_addresses().into_iter().filter(|(id, _)| *id != cluster.id());
    let calls: Vec<_> = others.map(|(id, _)| cluster.call(id, &request)).collect();
    let responses = join_all(calls).await;
    for resource in responses.iter().flatten().flatten() {
        succession.step_aside(resource);
    }
    responses.iter().all(Result::is_ok)
}
