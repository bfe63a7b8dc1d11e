//! Lets a feature exchange unreplicated data with the same feature on another replica.

use crate::peer::ConnectionPurpose;
use crate::{Cluster, wire};
use futures::future::BoxFuture;
#[allow(clippy::disallowed_types, reason = "drops the handlers of purged tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{ReplicaId, TailnetId};
use quorumscale_util::boxed::{self, SpawnBoxed};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio_util::task::AbortOnDropHandle;
use tonic::{Code, Status};

/// The timeout on a LAN.
const TIMEOUT: Duration = Duration::from_secs(2);

/// A request. Other releases read it and its response, so new fields need a default.
pub trait Call: Serialize + DeserializeOwned {
    const NAME: &str;
    type Response: Serialize + DeserializeOwned;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallError {
    Unreachable,
    /// The feature is not running on that replica.
    NotServed,
}

type Handler = dyn Fn(&[u8]) -> Option<Vec<u8>> + Send + Sync;

#[derive(Default)]
pub(crate) struct CallHandlers(Mutex<HashMap<(TailnetId, String), Arc<Handler>>>);

impl CallHandlers {
    pub async fn handle(&self, request: wire::FeatureRequest) -> Result<wire::FeatureResponse, Status> {
        let wire::FeatureRequest { name, tailnet, json } = request;
        let handler = self.0.lock().unwrap_or_else(PoisonError::into_inner).get(&(TailnetId(tailnet), name)).cloned();
        // A handler may visit every connection, which must not delay Raft.
        let json = boxed::spawn_blocking(move || handler?(&json)).await.ok().flatten();
        json.map(|json| wire::FeatureResponse { json }).ok_or_else(|| Status::unimplemented("the call is not served"))
    }
}

impl Cluster {
    /// Sets this tailnet's handler for a call. It may block briefly, and must not own a [`Cluster`].
    pub fn serve_call<C: Call>(&self, handler: impl Fn(C) -> Option<C::Response> + Send + Sync + 'static) {
        let handler = move |json: &[u8]| serde_json::to_vec(&handler(serde_json::from_slice(json).ok()?)?).ok();
        let (root, mut handlers) =
            (self.root_view(), self.replica.calls.0.lock().unwrap_or_else(PoisonError::into_inner));
        handlers.retain(|(id, _), _| root.of_tailnet(*id).is_some());
        handlers.insert((self.tailnet(), C::NAME.into()), Arc::new(handler));
    }

    /// Calls this tailnet's handler on a replica, which may be this one.
    pub async fn call<C: Call>(&self, replica: ReplicaId, request: &C) -> Result<C::Response, CallError> {
        let json = serde_json::to_vec(request).map_err(|_| CallError::NotServed)?;
        serde_json::from_slice(&self.send_call(replica, C::NAME, json).await?).map_err(|_| CallError::NotServed)
    }

    fn send_call(&self, replica: ReplicaId, name: &str, json: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, CallError>> {
        let request = wire::FeatureRequest { name: name.into(), tailnet: self.tailnet().0, json };
        Box::pin(async move {
            if replica == self.id() {
                return Ok(self.replica.calls.handle(request).await.map_err(|_| CallError::NotServed)?.json);
            }
            let node = &self.replica.node;
            let address = node.address(replica).ok_or(CallError::Unreachable)?;
            let (links, time_limit) = (node.links().clone(), node.timing().allow(TIMEOUT, 3));
            // Connections to peers belong to the cluster's runtime.
            let call = AbortOnDropHandle::new(node.runtime().spawn_boxed(async move {
                let mut client = links.client(replica, &address, ConnectionPurpose::Calls);
                tokio::time::timeout(time_limit, client.call_feature(request)).await
            }));
            match call.await {
                Ok(Ok(Ok(response))) => Ok(response.into_inner().json),
                Ok(Ok(Err(status))) if status.code() == Code::Unimplemented => Err(CallError::NotServed),
                _ => Err(CallError::Unreachable),
            }
        })
    }
}
