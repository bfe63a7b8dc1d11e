//! A real replica on a simulated disk and network, and the internals that a simulation checks.

use super::{Dialer, SimDisk};
use crate::keys::secret::{Secret, Secrets};
use crate::peer::{Checker, PeerConnections, PeerInfo, PeerService, PeerTls, certificate, service};
use crate::raft::types::{LogId, Vote};
use crate::read::confirm_leadership::Confirmations;
use crate::replica::{Replica, start};
use crate::store::{Disk, Store};
use crate::wire::{Peer, grpc};
use crate::{Cluster, Options, RunningReplica, StartError, wire};
use openraft::ServerState;
use prost::Message;
use quorumscale_state::{Proposal, ReplicaId, State};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use tonic::body::Body;
use tonic::service::interceptor::InterceptedService;
use tower::Service;

/// The secret of a simulated cluster.
pub struct ClusterSecret(Secret);

/// The secret and the certificate of one replica.
#[derive(Clone)]
pub struct Credentials {
    pub(super) secrets: Secrets,
    tls: PeerTls,
    peer: PeerInfo,
}

impl ClusterSecret {
    pub fn random() -> Self {
        Self(Secret::random_for_tests())
    }

    pub fn credentials(&self, id: ReplicaId) -> Credentials {
        let secrets = Secrets::from(self.0.clone());
        let tls = PeerTls::new(&secrets, id).expect("a random secret is valid");
        Credentials { secrets, tls, peer: PeerInfo { certificate: Arc::new(certificate(&self.0, id)) } }
    }
}

/// A replica that runs on the caller's runtime. Dropping that runtime simulates a crash.
#[derive(Clone)]
pub struct SimulatedReplica {
    replica: Arc<Replica>,
    service: InterceptedService<grpc::Server<dyn Peer>, Checker>,
    _store: Arc<Store>,
}

/// A replica's Raft state. An index is 0 if there is no such entry.
#[derive(Clone, Copy, Debug)]
pub struct RaftProgress {
    pub term: u64,
    pub leader: Option<ReplicaId>,
    pub leads: bool,
    pub last_log: u64,
    pub committed: u64,
    pub applied: u64,
    pub snapshot: u64,
}

impl SimulatedReplica {
    /// Opens the store and builds the replica, which can then serve its peers.
    pub async fn build(
        options: Options,
        credentials: Credentials,
        disk: SimDisk,
        dialer: Box<dyn Dialer>,
    ) -> Result<Self, StartError> {
        let (id, Credentials { secrets, tls, .. }) = (options.id, credentials);
        let (store, machine, feed) = Store::on(Disk::simulated(disk), &options.data_dir, id)?;
        let links = Arc::new(PeerConnections::simulated(id, dialer, feed.clone()));
        let replica = start::build(options, (secrets, tls), links, (&store, machine, feed.clone())).await?;
        let service = service(PeerService::new(&replica), Checker { own: id, feed });
        Ok(Self { replica, service, _store: Arc::new(store) })
    }

    /// Starts Raft, and returns when [`Cluster::start`] would.
    pub async fn run(&self) -> Result<Cluster, StartError> {
        start::run(&self.replica).await?;
        Ok(Cluster {
            replica: Arc::new(RunningReplica::new(self.replica.clone())),
            scope: None,
            caller: None,
            is_prepaid: false,
        })
    }

    /// Handles a gRPC call from the replica with these credentials.
    pub async fn serve(mut self, mut request: http::Request<Body>, caller: Credentials) -> http::Response<Body> {
        request.extensions_mut().insert(caller.peer);
        let Ok(response) = self.service.call(request).await;
        response.map(Body::new)
    }

    pub fn view(&self) -> Arc<State> {
        self.replica.node.feed().view()
    }

    /// Returns the index up to which [`Self::view`] contains the log.
    pub fn applied(&self) -> u64 {
        *self.replica.node.feed().applied().borrow()
    }

    pub fn is_rolled_back(&self) -> bool {
        self.replica.rollback.is_rolled_back()
    }

    pub fn has_quorum(&self) -> bool {
        self.replica.quorum.is_available()
    }

    /// Returns the members with their addresses, and whether each is a voter.
    pub fn members(&self) -> BTreeMap<ReplicaId, (String, bool)> {
        self.replica.node.members()
    }

    pub fn progress(&self) -> RaftProgress {
        let metrics = self.replica.node.metrics();
        let index = |id: Option<LogId>| id.map_or(0, |id| id.index);
        RaftProgress {
            term: metrics.current_term,
            leader: metrics.current_leader.map(ReplicaId),
            leads: metrics.state == ServerState::Leader,
            last_log: metrics.last_log_index.unwrap_or(0),
            committed: index(metrics.local_committed),
            applied: index(metrics.last_applied),
            snapshot: index(metrics.snapshot),
        }
    }

    /// Asks Raft to build a snapshot. Does nothing if Raft has stopped.
    pub async fn trigger_snapshot(self) {
        let _ = self.replica.node.raft().trigger().snapshot().await;
    }

    /// Returns true if a quorum confirms that this replica leads in `term`, as for a read by `witness`.
    pub async fn confirm_leadership(self, term: u64, witness: Option<ReplicaId>) -> bool {
        let node = &self.replica.node;
        Confirmations::new(node).confirm_leadership(Vote::new_committed(term, node.id().0), witness).await
    }
}

/// Decodes a log entry as it is stored on disk. Returns `None` if it is not a command.
pub fn decode_command(entry: &[u8]) -> io::Result<Option<Proposal>> {
    let entry = wire::Entry::decode(entry).map_err(io::Error::other)?;
    if entry.kind != i32::from(wire::entry::Kind::Command) {
        return Ok(None);
    }
    Ok(Some(Proposal::decode(&entry.payload)?))
}

/// Decodes the index in a stored record of the applied position.
pub fn decode_applied_index(record: &[u8]) -> io::Result<u64> {
    let applied = wire::Applied::decode(record).map_err(io::Error::other)?;
    Ok(applied.last.map_or(0, |last| last.index))
}
