//! Serves calls from other replicas.

use super::history_sync::HistorySource;
use super::identity::Caller;
use crate::feed::Feed;
use crate::invite::{InvitationService, Reception};
use crate::raft::divergence::Divergence;
use crate::raft::types::TypeConfig;
use crate::replica::Replica;
use crate::store::{OldLeader, check_entries};
use crate::wire::{self, AppendResult, ErrorCode, TransferResult};
use futures::StreamExt;
use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest, VoteRequest};
use quorumscale_state::ReplicaId;
use quorumscale_util::request_id::TraceId;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use tonic::{Request, Response, Status, Streaming};
use tracing::{Instrument, Span};

/// The gRPC service. It has a weak reference to the replica, so that a connection that stays open
/// does not keep a stopped replica in memory.
pub struct PeerService {
    replica: Weak<Replica>,
    reception: Weak<Reception>,
}

impl PeerService {
    pub fn new(replica: &Arc<Replica>) -> Self {
        Self { replica: Arc::downgrade(replica), reception: Arc::downgrade(&replica.reception) }
    }

    /// Returns the service for applicants.
    pub fn reception(&self) -> InvitationService {
        InvitationService::new(self.reception.clone())
    }

    fn replica(&self) -> Result<Arc<Replica>, Status> {
        self.replica.upgrade().ok_or_else(stopping)
    }

    fn history(&self) -> Result<Arc<dyn HistorySource>, Status> {
        self.replica()?.history_source.get().cloned().ok_or_else(|| Status::unavailable("this replica is starting"))
    }
}

/// Returns the calling replica.
fn caller<T>(request: &Request<T>) -> Result<Caller, Status> {
    request.extensions().get::<Caller>().copied().ok_or_else(|| Status::internal("the caller is not identified"))
}

/// Checks that this replica still has the data that the caller expects, before Raft handles a call.
async fn check_own_data(replica: &Replica, caller: Caller) -> Result<(), Status> {
    replica.bootstrap.admit(caller.id, caller.knows_us).await?;
    replica.rollback.divergence.admit(caller.id).await?;
    replica.node.links().acknowledged.record(replica.node.id(), caller.acknowledged);
    replica.rollback.check().await;
    Ok(())
}

/// Checks with current responses that the caller's log has not diverged, before a call that discards this replica's data.
async fn check_same_history(replica: &Replica, caller: Caller) -> Result<(), Status> {
    let responses = replica.prober.probe_all().await;
    replica.rollback.divergence.update(&responses).await;
    replica.rollback.divergence.admit(caller.id).await
}

/// Returns the span for work that a peer forwarded for an HTTP request. Unless debug logging is enabled, the span is
/// disabled, and nothing is allocated or formatted.
pub fn forwarded_span(trace_id: u64) -> Span {
    TraceId::from_wire(trace_id).map_or_else(Span::none, |request_id| tracing::debug_span!("request", %request_id))
}

fn stopping() -> Status {
    Status::unavailable("this replica is stopping")
}

type Appends = (Streaming<wire::AppendRequest>, Arc<Feed>, Arc<Divergence>, Arc<AtomicBool>);

/// Reads a leader's next request. One whose entries are too old is the last, and reaches Raft without them.
async fn next_append(
    (mut messages, feed, divergence, is_refused): Appends,
) -> Option<(AppendEntriesRequest<TypeConfig>, Appends)> {
    if is_refused.load(Ordering::Relaxed) {
        return None;
    }
    let request = messages.next().await?.and_then(|message| Ok(AppendEntriesRequest::try_from(message)?));
    let mut request =
        request.inspect_err(|status| tracing::debug!("a leader's stream ended: {}", status.message())).ok()?;
    if !divergence.accepts(&request) {
        return None;
    }
    if check_entries(&feed.view(), &request.entries).is_err() {
        request.entries.clear();
        is_refused.store(true, Ordering::Relaxed);
    }
    Some((request, (messages, feed, divergence, is_refused)))
}

#[tonic::async_trait]
impl wire::Peer for PeerService {
    async fn append(
        &self,
        request: Request<Streaming<wire::AppendRequest>>,
    ) -> Result<Response<wire::grpc::Responses<wire::AppendResponse>>, Status> {
        let caller = caller(&request)?;
        let replica = self.replica()?;
        check_own_data(&replica, caller).await?;
        let (feed, is_refused) = (replica.node.feed().clone(), Arc::new(AtomicBool::new(false)));
        let appends = (request.into_inner(), feed, replica.rollback.divergence.clone(), is_refused.clone());
        let requests = futures::stream::unfold(appends, next_append);
        let has_conflict = is_refused.clone();
        let responses = replica.node.raft().stream_append(requests).map(move |response| {
            let appended: AppendResult = response.map_err(|_| stopping())?;
            // The leader was only looking for the end of this replica's log, and may send a snapshot next.
            has_conflict.fetch_and(appended.is_ok(), Ordering::Relaxed);
            Ok(wire::AppendResponse::from(&appended))
        });
        let notes = replica.notes.clone();
        let refusal = async move { is_refused.load(Ordering::Relaxed).then(|| Err(OldLeader.report(&notes))) };
        let refusal = futures::stream::once(refusal).filter_map(std::future::ready);
        Ok(Response::new(responses.chain(refusal).boxed()))
    }

    async fn vote(&self, request: Request<wire::VoteRequest>) -> Result<Response<wire::VoteResponse>, Status> {
        let (caller, replica) = (caller(&request)?, self.replica()?);
        check_own_data(&replica, caller).await?;
        let request = VoteRequest::try_from(request.get_ref())?;
        let response = replica.elections.vote(request).await.map_err(|_| stopping())?;
        Ok(Response::new((&response).into()))
    }

    async fn pre_vote(&self, request: Request<wire::VoteRequest>) -> Result<Response<wire::VoteResponse>, Status> {
        let (caller, replica) = (caller(&request)?, self.replica()?);
        check_own_data(&replica, caller).await?;
        let request = VoteRequest::try_from(request.get_ref())?;
        let response = replica.elections.pre_vote(request).await.map_err(|_| stopping())?;
        Ok(Response::new((&response).into()))
    }

    async fn transfer_leader(
        &self,
        request: Request<wire::TransferRequest>,
    ) -> Result<Response<wire::TransferResponse>, Status> {
        let request = TransferLeaderRequest::try_from(request.get_ref())?;
        let response = self.replica()?.elections.accept_transfer(request).await.map_err(|_| stopping())?;
        Ok(Response::new(wire::TransferResponse::from(&response as &TransferResult)))
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<wire::SnapshotChunk>>,
    ) -> Result<Response<wire::SnapshotResponse>, Status> {
        let (caller, replica) = (caller(&request)?, self.replica()?);
        check_own_data(&replica, caller).await?;
        check_same_history(&replica, caller).await?;
        let vote = replica.snapshots.install(request.into_inner()).await?;
        Ok(Response::new(wire::SnapshotResponse { vote: Some((&vote).into()) }))
    }

    async fn forward(&self, request: Request<wire::ForwardRequest>) -> Result<Response<wire::ForwardResponse>, Status> {
        let mut responses = self.replica()?.writer.forwarded(vec![request.into_inner()]).await;
        let response = responses.pop().ok_or_else(|| Status::internal("no response to a command"))?;
        Ok(Response::new(response))
    }

    async fn forward_many(
        &self,
        request: Request<wire::ForwardManyRequest>,
    ) -> Result<Response<wire::ForwardManyResponse>, Status> {
        let responses = self.replica()?.writer.forwarded(request.into_inner().requests).await;
        Ok(Response::new(wire::ForwardManyResponse { responses }))
    }

    async fn read_index(
        &self,
        request: Request<wire::ReadIndexRequest>,
    ) -> Result<Response<wire::ReadIndexResponse>, Status> {
        use wire::read_index_response::Result;
        let (caller, replica) = (caller(&request)?.id, self.replica()?);
        // The other side has different entries at the same index, so it would take its own data for current.
        replica.rollback.divergence.admit(caller).await?;
        let witness = request.get_ref().vote.as_ref().map(|vote| (caller, vote.into()));
        let (result, log_id) = match replica.reader.read_position_here(witness).await.map_err(|_| stopping())? {
            Ok(id) => (Result::Index(id.index), Some((&id).into())),
            Err(leader) => (Result::NotLeader(wire::NotLeader::new(leader)), None),
        };
        Ok(Response::new(wire::ReadIndexResponse { result: Some(result), log_id }))
    }

    async fn status(&self, request: Request<wire::StatusRequest>) -> Result<Response<wire::StatusResponse>, Status> {
        let caller = caller(&request)?;
        let replica = self.replica()?;
        replica.prober.note_clock(caller.id, request.get_ref().time_ms);
        Ok(Response::new(replica.local_status.own_status(caller.id).await))
    }

    async fn activity(&self, _: Request<wire::ActivityRequest>) -> Result<Response<wire::ActivityResponse>, Status> {
        Ok(Response::new(self.history()?.activity()))
    }

    async fn debug_report(
        &self,
        _: Request<wire::DebugReportRequest>,
    ) -> Result<Response<wire::DebugReportResponse>, Status> {
        let report = self.replica()?.node.links().debug_reporter.report().await;
        let json = report.ok_or_else(|| Status::aborted("this replica is starting or stopping"))?;
        Ok(Response::new(wire::DebugReportResponse { json }))
    }

    async fn digest(&self, request: Request<wire::DigestRequest>) -> Result<Response<wire::DigestResponse>, Status> {
        Ok(Response::new(self.replica()?.verifier.digest(request.into_inner().index).await))
    }

    async fn tally(
        &self,
        request: Request<wire::StateHashRequest>,
    ) -> Result<Response<wire::StateHashResponse>, Status> {
        let (caller, replica) = (caller(&request)?, self.replica()?);
        replica.rollback.divergence.admit(caller.id).await?;
        Ok(Response::new(replica.comparison.state_hash(request.into_inner().index).await))
    }

    async fn judge(
        &self,
        request: Request<wire::ComparisonResult>,
    ) -> Result<Response<wire::ComparisonResultResponse>, Status> {
        let (caller, replica) = (caller(&request)?, self.replica()?);
        let comparison = request.into_inner();
        if comparison.wrong.iter().any(|wrong| wrong.replica == replica.node.id().0) {
            check_same_history(&replica, caller).await?;
        }
        replica.integrity.apply_comparison(comparison).await;
        Ok(Response::new(wire::ComparisonResultResponse {}))
    }

    async fn save_backup(
        &self,
        _request: Request<wire::SaveBackupRequest>,
    ) -> Result<Response<wire::SaveBackupResponse>, Status> {
        self.replica()?.backups.request_backup();
        Ok(Response::new(wire::SaveBackupResponse {}))
    }

    async fn node_history(
        &self,
        request: Request<wire::NodeHistoryRequest>,
    ) -> Result<Response<wire::NodeHistoryResponse>, Status> {
        Ok(Response::new(self.history()?.node_history(request.get_ref())))
    }

    async fn ask_node(&self, request: Request<wire::NodeRequest>) -> Result<Response<wire::NodeResponse>, Status> {
        self.replica()?.local_nodes.forwarded(request.into_inner()).await.map(Response::new)
    }

    async fn call_feature(
        &self,
        request: Request<wire::FeatureRequest>,
    ) -> Result<Response<wire::FeatureResponse>, Status> {
        self.replica()?.calls.handle(request.into_inner()).await.map(Response::new)
    }

    async fn membership(
        &self,
        request: Request<wire::MembershipRequest>,
    ) -> Result<Response<wire::MembershipResponse>, Status> {
        use wire::membership_response::Result;
        let wire::MembershipRequest { change, trace_id } = request.into_inner();
        let change = change.ok_or_else(|| Status::invalid_argument("change is missing"))?;
        let replica = self.replica()?;
        let handle = async {
            tracing::debug!(replica = replica.node.id().0, "handling a forwarded membership change");
            replica.membership.change_here(change.into()).await
        };
        let mut code = ErrorCode::Unspecified;
        let result = match handle.instrument(forwarded_span(trace_id)).await {
            Ok(Ok(id)) => Result::Done(id.0),
            Ok(Err(leader)) => Result::NotLeader(wire::NotLeader::new(leader)),
            Err(refusal) => {
                code = refusal.code();
                Result::Refused(refusal.to_string())
            }
        };
        Ok(Response::new(wire::MembershipResponse { result: Some(result), code: code.into() }))
    }
}

impl wire::NotLeader {
    /// Creates a response that names the current leader, if it is known.
    pub fn new(leader: Option<ReplicaId>) -> Self {
        Self { leader: leader.map_or(0, |id| id.0) }
    }

    /// Returns the leader according to the responding replica.
    pub fn hint(&self) -> Option<ReplicaId> {
        (self.leader != 0).then_some(ReplicaId(self.leader))
    }
}
