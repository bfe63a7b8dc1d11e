//! Implements openraft's network with gRPC calls.

use super::connections::{ConnectionPurpose, MemberClient, PeerConnections};
use super::identity::is_superseded;
use super::voter_logs::VoterLogs;
use crate::blocking::blocking;
use crate::fatal::die;
use crate::raft::timing::response_timeout;
use crate::raft::types::{TypeConfig, Vote};
use crate::store::{SnapshotFile, Snapshots};
use crate::wire::{self, AppendResult, TransferResult, WireError};
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt};
use openraft::alias::SnapshotOf;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{RPCOption, RPCTypes, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{BasicNode, OptionalSend};
use quorumscale_state::ReplicaId;
use quorumscale_util::boxed;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::mpsc;
use tonic::{Code, Status};

/// The timeout for a follower's response to an append. Its disk may stall for a second, and resending everything would
/// slow it down further.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// How many heartbeats are sent on one stream.
const HEARTBEATS_PER_STREAM: u32 = 100;
/// The size of a snapshot chunk, in bytes.
const CHUNK: usize = 256 << 10;
/// The number of snapshot chunks buffered ahead of the network.
const CHUNKS_AHEAD: usize = 4;

type Error = RPCError<TypeConfig>;

/// Creates a [`RaftPeer`] for each replica and purpose.
pub struct RaftNetwork {
    links: Arc<PeerConnections>,
    own: u64,
    voter_logs: VoterLogs,
    snapshots: Snapshots,
}

impl RaftNetwork {
    pub fn new(links: Arc<PeerConnections>, own: ReplicaId, snapshots: &Snapshots) -> Self {
        Self { links, own: own.0, voter_logs: VoterLogs::default(), snapshots: snapshots.clone() }
    }

    fn peer(&self, target: u64, node: &BasicNode, purpose: ConnectionPurpose) -> RaftPeer {
        RaftPeer {
            links: self.links.clone(),
            purpose,
            address: node.addr.clone(),
            own: self.own,
            target,
            heartbeats: None,
            voter_logs: self.voter_logs.clone(),
            snapshots: self.snapshots.clone(),
            transfer_failure: None,
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for RaftNetwork {
    type Network = RaftPeer;

    async fn new_client(&mut self, target: u64, node: &BasicNode) -> RaftPeer {
        self.peer(target, node, ConnectionPurpose::Log)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &BasicNode) -> RaftPeer {
        self.peer(target, node, ConnectionPurpose::Heartbeat)
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &BasicNode) -> RaftPeer {
        self.peer(target, node, ConnectionPurpose::Snapshot)
    }
}

/// Sends Raft's requests to one other replica.
pub struct RaftPeer {
    links: Arc<PeerConnections>,
    purpose: ConnectionPurpose,
    /// The replica's address when Raft created this client.
    address: String,
    own: u64,
    target: u64,
    /// The heartbeat stream, while it is idle.
    heartbeats: Option<HeartbeatStream>,
    voter_logs: VoterLogs,
    snapshots: Snapshots,
    /// The last logged reason for a failed snapshot transfer. Raft's retries often fail in the same way.
    transfer_failure: Option<String>,
}

/// A long-lived stream that carries heartbeats one at a time. A separate call for each would take several times as much
/// CPU on both replicas, ten times a second.
struct HeartbeatStream {
    requests: mpsc::Sender<wire::AppendRequest>,
    responses: tonic::Streaming<wire::AppendResponse>,
    /// How many more heartbeats this stream sends before a new one replaces it. The other replica
    /// checks the caller when a stream starts.
    left: u32,
}

impl RaftPeer {
    /// Opens a stream with its first heartbeat, which would otherwise wait a round trip for the response's headers.
    async fn open_heartbeat_stream(&self, first: wire::AppendRequest) -> Result<HeartbeatStream, Error> {
        let (requests, receiver) = mpsc::channel(1);
        let all = futures::stream::iter([first]).chain(tokio_stream::wrappers::ReceiverStream::new(receiver));
        let call = self.client().append(all).await;
        Ok(HeartbeatStream {
            requests,
            responses: call.map_err(|status| error(&status))?.into_inner(),
            left: HEARTBEATS_PER_STREAM,
        })
    }

    /// Sends a heartbeat and returns the response. Cancellation drops the stream, so that a late response is not
    /// mistaken for the response to the next heartbeat.
    async fn send_heartbeat(&mut self, request: AppendEntriesRequest<TypeConfig>) -> Result<AppendResult, Error> {
        let request = wire::AppendRequest::from(&request);
        let (sent, mut heartbeats) = match self.heartbeats.take() {
            Some(heartbeats) => (heartbeats.requests.send(request).await, heartbeats),
            None => (Ok(()), self.open_heartbeat_stream(request).await?),
        };
        // If the stream has ended, its last response holds the reason.
        let response = heartbeats.responses.message().await.map_err(|status| error(&status))?;
        let response =
            response.filter(|_| sent.is_ok()).ok_or_else(|| network("the stream ended without a response"))?;
        let appended = AppendResult::try_from(&response).map_err(malformed)?;
        heartbeats.left -= 1;
        if appended.is_err() {
            // The voter may have lost entries since the election.
            self.voter_logs.forget(self.target);
        }
        // No responses follow a rejection.
        if appended.is_ok() && heartbeats.left > 0 {
            self.heartbeats = Some(heartbeats);
        }
        Ok(appended)
    }

    /// Returns a client for the replica's current address. Raft does not create a new `RaftPeer`
    /// when a member's address changes.
    fn client(&self) -> MemberClient {
        let target = ReplicaId(self.target);
        let moved = self.links.member_address(target);
        self.links.client(target, moved.as_deref().unwrap_or(&self.address), self.purpose)
    }

    /// Logs why a snapshot transfer failed, and has the file checked, because Raft would retry a corrupt one forever.
    fn report_transfer_failure(&mut self, failure: &Error) {
        let reason = failure.to_string();
        if self.transfer_failure.as_ref() != Some(&reason) {
            tracing::warn!("cannot send a snapshot to replica {}: {reason}", self.target);
            self.transfer_failure = Some(reason);
        }
        if !matches!(failure, RPCError::Unreachable(_)) {
            self.snapshots.request_check();
        }
    }

    /// Waits up to `time_limit` for a response.
    async fn bounded<T>(
        &self,
        action: RPCTypes,
        time_limit: Duration,
        call: impl Future<Output = Result<tonic::Response<T>, Status>>,
    ) -> Result<T, Error> {
        match tokio::time::timeout(time_limit, call).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(error(&status)),
            Err(_) => Err(Timeout { action, id: self.own, target: self.target, timeout: time_limit }.into()),
        }
    }
}

impl RaftNetworkV2<TypeConfig> for RaftPeer {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<wire::AppendResult, Error> {
        let mut responses = self.stream_append(futures::stream::iter([request]), option).await?;
        responses.next().await.unwrap_or_else(|| Err(network("the stream ended without a response")))
    }

    /// Pipelines Raft's requests on one stream, without waiting for earlier responses.
    fn stream_append<'s, S>(
        &'s mut self,
        mut input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<wire::AppendResult, Error>>, Error>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(async move {
            // Take the first request before connecting. Raft backs off by delaying the request stream, which would have
            // no effect if the connection were refused before a request was taken.
            let Some(first) = input.next().await else { return Ok(futures::stream::empty().boxed()) };
            let (own, target) = (self.own, self.target);
            let time_limit = response_timeout(self.links.round_trips.to(ReplicaId(target)));
            if self.purpose == ConnectionPurpose::Heartbeat {
                let late = |_| Timeout { action: RPCTypes::AppendEntries, id: own, target, timeout: time_limit };
                let response = tokio::time::timeout(time_limit, self.send_heartbeat(first)).await.map_err(late)??;
                return Ok(futures::stream::iter([Ok(response)]).boxed());
            }
            if let Some(last) = self.voter_logs.already_has(target, &first) {
                return Ok(futures::stream::iter([Ok(Ok(Some(last)))]).boxed());
            }
            let outstanding = Arc::new(AtomicUsize::new(0));
            let sent = outstanding.clone();
            let requests = futures::stream::iter([first]).chain(input).map(move |request| {
                sent.fetch_add(1, Ordering::Relaxed);
                wire::AppendRequest::from(&request)
            });
            let mut client = self.client();
            let responses = self.bounded(RPCTypes::AppendEntries, time_limit, client.append(requests)).await?;
            let responses = futures::stream::unfold(Some((responses, outstanding)), move |state| async move {
                let (mut responses, outstanding) = state?;
                match next_response(&mut responses, &outstanding, own, target).await? {
                    Ok(Ok(matching)) => Some((Ok(Ok(matching)), Some((responses, outstanding)))),
                    // Responses after a rejection or failure are meaningless.
                    end => Some((end, None)),
                }
            });
            Ok(responses.boxed())
        })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Error> {
        let mut client = self.client();
        let call = client.vote(wire::VoteRequest::from(&request));
        let response = self.bounded(RPCTypes::Vote, option.soft_ttl(), call).await?;
        let response = VoteResponse::try_from(&response).map_err(malformed)?;
        self.voter_logs.record(self.target, &request, &response);
        Ok(response)
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Error> {
        let mut client = self.client();
        let call = client.pre_vote(wire::VoteRequest::from(&request));
        let response = self.bounded(RPCTypes::Vote, option.soft_ttl(), call).await?;
        VoteResponse::try_from(&response).map_err(malformed)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<TypeConfig, SnapshotFile>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let (chunks, receiver) = mpsc::channel(CHUNKS_AHEAD);
        let file = snapshot.snapshot;
        let start = wire::snapshot_chunk::Start { vote: Some((&vote).into()), size: file.size() };
        // The task ends when the receiver is dropped, or at the end of the file. If the file cannot
        // be read, the task ends early, and the other replica notices that the rest is missing.
        boxed::spawn(send_chunks(file, start, chunks));
        let mut client = self.client();
        let call = client.install_snapshot(tokio_stream::wrappers::ReceiverStream::new(receiver));
        let response = tokio::select! {
            response = self.bounded(RPCTypes::InstallSnapshot, option.soft_ttl(), call) => response,
            closed = cancel => return Err(closed.into()),
        };
        let response = response.inspect_err(|failure| self.report_transfer_failure(failure))?;
        let vote = wire::vote(response.vote.as_ref()).map_err(malformed)?;
        Ok(SnapshotResponse::new(vote))
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, Error> {
        let mut client = self.client();
        let call = client.transfer_leader(wire::TransferRequest::from(&request));
        let response = self.bounded(RPCTypes::TransferLeader, option.soft_ttl(), call).await?;
        TransferResult::try_from(&response).map_err(malformed)
    }
}

/// Returns the next response on a stream. There is no timeout while no request is outstanding, because the stream idles
/// when there is nothing to replicate.
async fn next_response(
    responses: &mut tonic::Streaming<wire::AppendResponse>,
    outstanding: &AtomicUsize,
    own: u64,
    target: u64,
) -> Option<Result<AppendResult, Error>> {
    loop {
        match tokio::time::timeout(RESPONSE_TIMEOUT, responses.message()).await {
            Ok(Ok(Some(message))) => {
                outstanding.fetch_sub(1, Ordering::Relaxed);
                return Some(AppendResult::try_from(&message).map_err(malformed));
            }
            Ok(Ok(None)) => return None,
            Ok(Err(status)) => return Some(Err(error(&status))),
            Err(_) if outstanding.load(Ordering::Relaxed) == 0 => {}
            Err(_) => {
                let action = RPCTypes::AppendEntries;
                return Some(Err(Timeout { action, id: own, target, timeout: RESPONSE_TIMEOUT }.into()));
            }
        }
    }
}

async fn send_chunks(
    file: SnapshotFile,
    start: wire::snapshot_chunk::Start,
    chunks: mpsc::Sender<wire::SnapshotChunk>,
) {
    use wire::snapshot_chunk::Part;
    let send = async |part| chunks.send(wire::SnapshotChunk { part: Some(part) }).await.is_ok();
    let mut offset = 0;
    let mut open = send(Part::Start(start)).await;
    while open {
        let from = file.clone();
        match blocking(move || from.read_at(offset, CHUNK)).await {
            Ok(bytes) if bytes.is_empty() => return,
            Ok(bytes) => {
                offset += bytes.len() as u64;
                open = send(Part::Data(bytes)).await;
            }
            Err(error) => {
                tracing::error!("cannot read snapshot {}: {error}", file.path().display());
                return;
            }
        }
    }
}

/// Converts an error for Raft. Raft backs off before retrying a replica that is unreachable or has the wrong identity,
/// and retries promptly after other errors.
fn error(status: &Status) -> Error {
    if is_superseded(status) {
        // Several such replicas could form a second cluster for the same clients.
        die(
            "this replica's cluster was replaced by a recovered one",
            status.message(),
            "move its data directory away, give it a cluster.id that was never used, and add it to the new cluster \
             (with cluster.servers or in a StatefulSet, only start it again once that cluster is confirmed)",
        );
    }
    match status.code() {
        Code::Unavailable | Code::FailedPrecondition | Code::PermissionDenied => {
            Unreachable::from_string(status.message()).into()
        }
        _ => network(status.message()),
    }
}

fn network(reason: impl ToString) -> Error {
    NetworkError::from_string(reason).into()
}

fn malformed(error: WireError) -> Error {
    network(format!("malformed response: {error}"))
}
