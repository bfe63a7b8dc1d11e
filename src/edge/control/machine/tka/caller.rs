//! Authenticates and rate-limits tailnet lock requests.

use super::error::{LockError, RateLimited};
use super::workers;
use super::{Endpoints, SIGN_PATH, spend};
use crate::connection::ClientMachine;
use crate::machine::node_lookup::now;
use crate::machine::operations::lock;
use axum::extract::{FromRequest, Request};
use bytes::Bytes;
use quorumscale_state::tka::Log;
use quorumscale_state::{LockEdit, LockRefusal, Node, Refused, State};
use quorumscale_tailcfg::tka::Sender;
use serde::de::DeserializeOwned;
use std::sync::Arc;

/// A response with more data than this counts as an expensive request.
const LARGE_RESPONSE: usize = 128 << 10;

/// A request from a node that has access to the tailnet. The node need not be signed.
pub(super) struct Caller {
    pub endpoints: Arc<Endpoints>,
    /// A linearizable view. The client's map may come from another replica, and a client stops syncing if it receives
    /// its own head.
    pub view: Arc<State>,
    pub node: Arc<Node>,
    pub body: Bytes,
    peer: ClientMachine,
}

impl FromRequest<Arc<Endpoints>> for Caller {
    type Rejection = LockError;

    async fn from_request(request: Request, endpoints: &Arc<Endpoints>) -> Result<Self, LockError> {
        let peer = *request.extensions().get::<ClientMachine>().ok_or(Refused::NodeNotFound)?;
        endpoints.lookups.record(&peer)?;
        let limiter = if request.uri().path() == SIGN_PATH { &endpoints.signatures } else { &endpoints.requests };
        spend(limiter, peer.machine_key)?;
        let body = Bytes::from_request(request, &()).await?;
        let Sender { node_key } = serde_json::from_slice(&body)?;
        let view = endpoints.cluster.linearizable().await?;
        let node = view.node_by_key(&node_key).filter(|node| node.machine_key == peer.machine_key);
        let node = node.cloned().ok_or(Refused::NodeNotFound)?;
        if !view.node_access(&node, now(&view)).is_granted() {
            return Err(LockRefusal::NoAccess.into());
        }
        Ok(Self { endpoints: endpoints.clone(), view, node, body, peer })
    }
}

impl Caller {
    /// Parses the request's body.
    pub fn parse<T: DeserializeOwned>(&self) -> Result<T, LockError> {
        Ok(serde_json::from_slice(&self.body)?)
    }

    /// Returns the log, or an error if the lock is disabled.
    pub fn log(&self) -> Result<&Log, LockRefusal> {
        self.view.lock_log().ok_or(LockRefusal::NotEnabled)
    }

    /// Counts the request as expensive.
    pub fn charge(&self) -> Result<(), RateLimited> {
        spend(&self.endpoints.expensive, self.peer.machine_key)
    }

    /// Counts the request as expensive if its response is large.
    pub fn charge_for_response(&self, bytes: usize) -> Result<(), RateLimited> {
        if bytes > LARGE_RESPONSE { self.charge() } else { Ok(()) }
    }

    /// Runs `verify` on a worker and checks the edit that it returns, so that invalid requests never reach Raft. A
    /// failure counts as an expensive request.
    pub async fn prepare(
        &self,
        verify: impl FnOnce() -> Result<LockEdit, LockError> + Send + 'static,
    ) -> Result<LockEdit, LockError> {
        let (limiter, machine, view) = (&self.endpoints.expensive, self.peer.machine_key, self.view.clone());
        if let Some(wait) = limiter.wait(machine) {
            return Err(RateLimited::record(wait).into());
        }
        let checked = workers::run(&workers::NODES, move || -> Result<LockEdit, LockError> {
            let edit = verify()?;
            view.check_lock_edit(&edit, now(&view))?;
            Ok(edit)
        });
        limiter.attempt(machine, checked).await?.inspect_err(|error| {
            limiter.spend(machine);
            tracing::info!(node = %self.node.id, ip = %self.peer.ip, %error, "rejected tailnet lock change");
        })
    }

    /// Writes an edit, with the node as its author in the audit log.
    pub async fn write(&self, edit: LockEdit) -> Result<(), LockError> {
        Ok(lock::edit(&self.endpoints.cluster, &self.peer, &self.node, edit).await?)
    }
}
