//! Routes control-to-node (c2n) requests to the replica that holds the node's map stream.
//!
//! The requests are a closed set, because a client's c2n handlers also expose its network map and, in some
//! configurations, its whole local API.

use crate::Cluster;
use crate::peer::ConnectionPurpose;
use crate::wire::{self, node_request, node_response};
use bytes::Bytes;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
#[allow(clippy::disallowed_types, reason = "selects the tailnet of a request")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{NodeId, ReplicaId, TailnetId};
use quorumscale_util::boxed::SpawnBoxed;
use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio_util::task::AbortOnDropHandle;
use tonic::{Code, Status};

/// The longest time that a replica waits for a node on behalf of another replica.
const MAX_TIME_LIMIT: Duration = Duration::from_secs(30);
/// The extra time for a forwarded request, so that a slow node isn't mistaken for an unreachable replica.
const FORWARDING_MARGIN: Duration = Duration::from_millis(500);

/// A request to a node's client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum C2nRequest {
    /// Lists the Tailscale Services that the node hosts.
    VipServices,
    /// Lists the client's health warnings.
    Health,
    /// Checks whether the client can update itself, and whether it is doing so.
    UpdateStatus,
    /// Starts an update of the client. With `force`, it starts even if Tailscale SSH sessions are open.
    StartUpdate { force: bool },
    /// Returns the client's preferences, without its private keys.
    Preferences,
    /// Returns the client's debug counters in the Prometheus text format.
    Metrics,
    /// Pings the peer that an address is routed to, outside the tunnel, which reveals the path.
    PathPing(IpAddr),
    /// Pings a peer's client through the WireGuard tunnel. Packet filters don't apply to this ping.
    TunnelPing(IpAddr),
    /// Broadcasts a Wake-on-LAN packet on the client's networks.
    Wake(quorumscale_state::wake::MacAddress),
}

/// A client's successful response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct C2nResponse {
    /// The replica that holds the stream on which the node responded.
    pub replica: ReplicaId,
    /// Untrusted JSON.
    pub body: Bytes,
}

/// Why a request to a node failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum C2nError {
    #[error("the node is not connected")]
    NotConnected,
    #[error("the node disconnected before it responded")]
    Disconnected,
    #[error("too many requests to nodes are in progress: try again in a few seconds")]
    Busy,
    #[error("the node did not respond within {0:?}")]
    TimedOut(Duration),
    #[error("the node's client does not support this request")]
    Unsupported,
    #[error("the node's client responded with status {0}")]
    Status(u16),
    #[error("the node's response is too large")]
    TooLarge,
    #[error("the node's response is malformed")]
    Malformed,
    #[error("the node is connected to replica {0}, which is not responding: try again after the node has reconnected")]
    ReplicaUnreachable(ReplicaId),
    #[error("the node is connected to replica {0}, whose release does not support this request: upgrade that replica")]
    ReplicaTooOld(ReplicaId),
}

type Handler = dyn Fn(NodeId, C2nRequest, Duration) -> BoxFuture<'static, Result<Bytes, C2nError>> + Send + Sync;

/// Sends requests to the nodes whose streams are on this replica.
#[derive(Default)]
pub struct LocalNodes {
    handlers: Mutex<HashMap<TailnetId, Arc<Handler>>>,
}

impl LocalNodes {
    async fn ask(&self, node: NodeId, request: C2nRequest, time_limit: Duration) -> Result<Bytes, C2nError> {
        let handler = {
            let handlers = self.handlers.lock().unwrap_or_else(PoisonError::into_inner);
            handlers.get(&TailnetId::of_node(node)).or(handlers.get(&TailnetId::DEFAULT)).cloned()
        };
        handler.ok_or(C2nError::NotConnected)?(node, request, time_limit).await
    }

    /// Handles a request that another replica forwarded.
    pub async fn forwarded(&self, message: wire::NodeRequest) -> Result<wire::NodeResponse, Status> {
        let request = decode_request(&message).ok_or_else(|| Status::unimplemented("unknown kind of request"))?;
        let time_limit = Duration::from_millis(message.time_limit_ms).min(MAX_TIME_LIMIT);
        Ok(encode_response(self.ask(NodeId(message.node), request, time_limit).await))
    }
}

impl Cluster {
    /// Sets the function that sends a request to a node on this replica and returns the body of its response.
    pub fn set_c2n_handler(
        &self,
        handler: impl Fn(NodeId, C2nRequest, Duration) -> BoxFuture<'static, Result<Bytes, C2nError>>
        + Send
        + Sync
        + 'static,
    ) {
        let mut handlers = self.replica.local_nodes.handlers.lock().unwrap_or_else(PoisonError::into_inner);
        let root = self.root_view();
        handlers.retain(|id, _| root.of_tailnet(*id).is_some());
        handlers.insert(self.tailnet(), Arc::new(handler));
    }

    /// Sends a request to a node, whichever replica it is connected to.
    ///
    /// A node that has just moved still has a session on its previous replica, which may be down. The request is
    /// therefore sent through all of them at once, and may arrive twice. Use [`Cluster::ask_node_through`] for a request
    /// that changes something.
    pub async fn ask_node(
        &self,
        node: NodeId,
        request: C2nRequest,
        time_limit: Duration,
    ) -> Result<C2nResponse, C2nError> {
        let replicas: BTreeSet<ReplicaId> = self.view().sessions_of(node).map(|session| session.replica).collect();
        let mut attempts: FuturesUnordered<_> =
            replicas.into_iter().map(|replica| self.ask_node_through(replica, node, request, time_limit)).collect();
        let mut failure = C2nError::NotConnected;
        while let Some(result) = attempts.next().await {
            match result {
                Ok(response) => return Ok(response),
                // The node itself responded, so the other sessions are obsolete.
                Err(
                    error @ (C2nError::Unsupported | C2nError::Status(_) | C2nError::TooLarge | C2nError::Malformed),
                ) => {
                    return Err(error);
                }
                Err(C2nError::NotConnected) => {}
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// Sends a request to a node through one replica, at most once.
    pub async fn ask_node_through(
        &self,
        replica: ReplicaId,
        node: NodeId,
        request: C2nRequest,
        time_limit: Duration,
    ) -> Result<C2nResponse, C2nError> {
        if self.scope.is_some() && TailnetId::of_node(node) != self.tailnet() {
            return Err(C2nError::NotConnected);
        }
        let body = match replica == self.id() {
            true => self.replica.local_nodes.ask(node, request, time_limit).await?,
            false => self.forward_to_node(replica, encode_request(node, request, time_limit), time_limit).await?,
        };
        Ok(C2nResponse { replica, body })
    }

    async fn forward_to_node(
        &self,
        replica: ReplicaId,
        message: wire::NodeRequest,
        time_limit: Duration,
    ) -> Result<Bytes, C2nError> {
        let own = &self.replica.node;
        let address = own.address(replica).ok_or(C2nError::ReplicaUnreachable(replica))?;
        let (links, deadline) = (own.links().clone(), own.timing().allow(time_limit + FORWARDING_MARGIN, 3));
        // Connections to peers belong to the cluster's runtime.
        let call = AbortOnDropHandle::new(own.runtime().spawn_boxed(async move {
            let mut client = links.client(replica, &address, ConnectionPurpose::Calls);
            tokio::time::timeout(deadline, client.ask_node(message)).await
        }));
        match call.await {
            Ok(Ok(Ok(response))) => decode_response(response.into_inner(), time_limit),
            Ok(Ok(Err(status))) if status.code() == Code::Unimplemented => Err(C2nError::ReplicaTooOld(replica)),
            _ => Err(C2nError::ReplicaUnreachable(replica)),
        }
    }
}

fn encode_request(node: NodeId, request: C2nRequest, time_limit: Duration) -> wire::NodeRequest {
    use node_request::Kind;
    let (kind, target) = match request {
        C2nRequest::VipServices => (Kind::VipServices, None),
        C2nRequest::Health => (Kind::Health, None),
        C2nRequest::UpdateStatus => (Kind::UpdateStatus, None),
        C2nRequest::StartUpdate { force: false } => (Kind::StartUpdate, None),
        C2nRequest::StartUpdate { force: true } => (Kind::ForceUpdate, None),
        C2nRequest::Preferences => (Kind::Preferences, None),
        C2nRequest::Metrics => (Kind::Metrics, None),
        C2nRequest::Wake(target) => (Kind::Wake, Some(target.to_string())),
        C2nRequest::PathPing(target) => (Kind::PathPing, Some(target.to_string())),
        C2nRequest::TunnelPing(target) => (Kind::TunnelPing, Some(target.to_string())),
    };
    let time_limit_ms = u64::try_from(time_limit.as_millis()).unwrap_or(u64::MAX);
    let target = target.unwrap_or_default();
    wire::NodeRequest { node: node.0, kind: kind.into(), time_limit_ms, target }
}

/// Returns `None` for a kind of request that a later release added.
fn decode_request(message: &wire::NodeRequest) -> Option<C2nRequest> {
    use node_request::Kind;
    Some(match message.kind() {
        Kind::Unspecified => return None,
        Kind::VipServices => C2nRequest::VipServices,
        Kind::Health => C2nRequest::Health,
        Kind::UpdateStatus => C2nRequest::UpdateStatus,
        Kind::StartUpdate => C2nRequest::StartUpdate { force: false },
        Kind::ForceUpdate => C2nRequest::StartUpdate { force: true },
        Kind::Preferences => C2nRequest::Preferences,
        Kind::Metrics => C2nRequest::Metrics,
        Kind::Wake => C2nRequest::Wake(message.target.parse().ok()?),
        Kind::PathPing => C2nRequest::PathPing(message.target.parse().ok()?),
        Kind::TunnelPing => C2nRequest::TunnelPing(message.target.parse().ok()?),
    })
}

fn encode_response(result: Result<Bytes, C2nError>) -> wire::NodeResponse {
    use node_response::{Failure, Result as Outcome};
    let failed = |failure: Failure| Outcome::Failure(failure.into());
    let result = match result {
        Ok(body) => Outcome::Body(body.into()),
        Err(C2nError::Status(status)) => Outcome::HttpStatus(status.into()),
        // A forwarded request is never forwarded again, so the errors about replicas don't occur.
        Err(C2nError::NotConnected | C2nError::ReplicaUnreachable(_) | C2nError::ReplicaTooOld(_)) => {
            failed(Failure::NotConnected)
        }
        Err(C2nError::Disconnected) => failed(Failure::Disconnected),
        Err(C2nError::Busy) => failed(Failure::Busy),
        Err(C2nError::TimedOut(_)) => failed(Failure::TimedOut),
        Err(C2nError::Unsupported) => failed(Failure::Unsupported),
        Err(C2nError::TooLarge) => failed(Failure::TooLarge),
        Err(C2nError::Malformed) => failed(Failure::Malformed),
    };
    wire::NodeResponse { result: Some(result) }
}

fn decode_response(response: wire::NodeResponse, time_limit: Duration) -> Result<Bytes, C2nError> {
    use node_response::{Failure, Result as Outcome};
    match response.result.ok_or(C2nError::Malformed)? {
        Outcome::Body(body) => Ok(body.into()),
        Outcome::HttpStatus(status) => Err(u16::try_from(status).map_or(C2nError::Malformed, C2nError::Status)),
        Outcome::Failure(failure) => Err(match Failure::try_from(failure).unwrap_or(Failure::Unspecified) {
            Failure::NotConnected => C2nError::NotConnected,
            Failure::Disconnected => C2nError::Disconnected,
            Failure::Busy => C2nError::Busy,
            Failure::TimedOut => C2nError::TimedOut(time_limit),
            Failure::Unsupported => C2nError::Unsupported,
            Failure::TooLarge => C2nError::TooLarge,
            Failure::Malformed | Failure::Unspecified => C2nError::Malformed,
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIME_LIMIT: Duration = Duration::from_secs(3);

    #[test]
    fn messages_round_trip() {
        use C2nRequest::*;
        let requests = [VipServices, Health, UpdateStatus, StartUpdate { force: false }, StartUpdate { force: true }];
        let pings = [PathPing([100, 64, 0, 1].into()), TunnelPing("fd7a:115c:a1e0::1".parse().unwrap())];
        for request in requests.into_iter().chain([Preferences, Metrics]).chain(pings) {
            assert_eq!(decode_request(&encode_request(NodeId(7), request, TIME_LIMIT)), Some(request));
        }
        let errors = [
            C2nError::NotConnected,
            C2nError::Disconnected,
            C2nError::Busy,
            C2nError::TimedOut(TIME_LIMIT),
            C2nError::Unsupported,
            C2nError::Status(500),
            C2nError::TooLarge,
            C2nError::Malformed,
        ];
        for result in errors.into_iter().map(Err).chain([Ok(Bytes::from("{}"))]) {
            assert_eq!(decode_response(encode_response(result.clone()), TIME_LIMIT), result);
        }
    }

    #[tokio::test]
    async fn request_from_later_release_is_unimplemented() {
        let message = wire::NodeRequest { kind: 99, ..encode_request(NodeId(7), C2nRequest::Metrics, TIME_LIMIT) };
        assert_eq!(LocalNodes::default().forwarded(message).await.unwrap_err().code(), Code::Unimplemented);
    }
}
