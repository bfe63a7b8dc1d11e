//! The client access section of `cluster status`, and the checks that the virtual IP relies on.

use crate::{Cluster, Concern, ProblemKind, Unavailable};
use quorumscale_state::{LeaseHolder, ReplicaId};
use quorumscale_util::boxed::SpawnBoxed;

/// How many log entries a replica may be behind and still hold the virtual IP.
const MAX_LAG: u64 = 1000;

/// How clients reach the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
pub struct ClientAccess {
    /// The URL that clients log in with.
    pub server_url: String,
    #[serde(default)]
    pub virtual_ip: Option<String>,
    /// The replica that holds the virtual IP.
    #[serde(default)]
    pub virtual_ip_holder: Option<u64>,
    /// The replicas that are set up to hold the virtual IP.
    #[serde(default)]
    pub virtual_ip_candidates: Vec<u64>,
    /// The reason that each remaining replica cannot hold the virtual IP, and how to fix it.
    #[serde(default)]
    pub virtual_ip_problems: Vec<String>,
    /// The reason and the remedy, if losing one replica would lock clients out.
    #[serde(default)]
    pub single_point_of_failure: Option<String>,
    /// The replicas that clients depend on while there is a single point of failure.
    #[serde(default)]
    pub depends_on: Vec<u64>,
}

impl Cluster {
    /// Sets the client access section of `cluster status`.
    pub fn set_client_access(&self, access: ClientAccess) {
        self.replica.reporter.set_client_access(access);
    }

    /// Returns why clients should use another replica, if they should.
    pub fn unready_reason(&self) -> Option<&'static str> {
        let reasons = [
            (self.is_removed(), "removed from the cluster"),
            (self.leaving().is_cancelled(), "stopping"),
            (self.is_behind(), "behind the leader"),
            (!*self.quorum().borrow(), "no quorum"),
            (self.noise_key().is_none(), "not set up yet"),
            (!self.knows_this_run(), "just started"),
            // Otherwise a rolling update would stop the next voter before this one can take its place.
            (self.is_joining(), "joining the cluster"),
            (self.replica.health.is_disk_full(), "the disk is full or missing"),
        ];
        reasons.into_iter().find_map(|(applies, reason)| applies.then_some(reason))
    }

    /// Returns true if this replica has handed its clients over, because it fails to keep up with the leader.
    pub fn is_behind(&self) -> bool {
        self.replica.quorum.is_behind()
    }

    /// Fails if this replica is behind, its disk hangs or writes time out, which neither heartbeats nor reads reveal.
    pub fn check_progress(&self) -> Result<(), Unavailable> {
        if self.is_behind() {
            return Err(Unavailable::Behind(self.id()));
        }
        let notes = &self.replica.notes;
        let hung = || notes.get(Concern::DiskHung).map(|text| format!("replica {}: {text}", self.id()));
        notes.get(Concern::WritesStalled).or_else(hung).map_or(Ok(()), |text| Err(Unavailable::Refused(text)))
    }

    /// Returns true if a replica only stores the data and votes (`cluster.witness`).
    pub fn is_witness(&self, id: ReplicaId) -> bool {
        self.replica.node.is_witness(id)
    }

    /// Returns every member with its peer address.
    pub fn peer_addresses(&self) -> Vec<(ReplicaId, String)> {
        self.replica.node.members().into_iter().map(|(id, (address, _))| (id, address)).collect()
    }

    /// Returns true if `replicas` include more than half of the voters.
    pub fn is_majority(&self, replicas: &[ReplicaId]) -> bool {
        let voters = self.replica.node.voters();
        2 * voters.iter().filter(|id| replicas.contains(id)).count() > voters.len()
    }

    /// Asks a member for its status. Returns true if this run of it responds, is up to date and can serve clients.
    pub async fn serves_clients(&self, run: LeaseHolder) -> bool {
        let Some(address) = self.replica.node.address(run.replica) else { return false };
        let (prober, index) = (self.replica.prober.clone(), self.view().index());
        let request =
            self.replica.node.runtime().spawn_boxed(async move { prober.probe_member(run.replica, &address).await });
        let Ok(Ok(status)) = request.await else { return false };
        status.incarnation == run.incarnation
            && status.applied.is_some_and(|applied| index.saturating_sub(applied) <= MAX_LAG)
            && !status.has_problem(Concern::Behind)
            && !status.has_problem(Concern::SnapshotTransfer)
            && !status.problems.iter().any(|problem| ProblemKind::named(&problem.kind).serves_nobody())
    }
}
