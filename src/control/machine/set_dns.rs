//! `POST /machine/set-dns`: a node publishes its response to an ACME DNS challenge (docs/protocol.md, "Certificates").

use super::ClientMachine;
use super::lookup_limiter::{LookupLimiter, RetryLater};
use super::node_lookup::{find, is_expired, is_valid};
use super::publish_command::{PublishError, publish};
use crate::cluster::{Cluster, WriteError};
use crate::dns::Certificates;
use crate::dns::update::UpdateError;
use crate::state::{AcmeDigest, AcmeDigestError, Command, Refused};
use crate::tailcfg::NodeKey;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use bytes::Bytes;
use http::{StatusCode, header};
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

/// How long a response is published. CAs validate within minutes.
const LIFETIME: Duration = Duration::from_secs(60 * 60);
/// How long to wait until all replicas have the record, because a CA may query any of them immediately. A replica that
/// does not answer in time is probably down, and does not answer the CA either.
const PUBLISHED: Duration = Duration::from_secs(3);

/// The state of the endpoint.
pub(super) struct Publisher {
    pub cluster: Cluster,
    pub lookups: LookupLimiter,
    pub certificates: Certificates,
}

/// The used fields of `tailcfg.SetDNSRequest`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SetDnsRequest {
    node_key: NodeKey,
    #[serde(default)]
    name: String,
    #[serde(default, rename = "Type")]
    kind: String,
    #[serde(default)]
    value: String,
}

/// Returns an empty object after the record was published. Clients show 200 characters of an error.
pub(super) async fn endpoint(
    State(publisher): State<Arc<Publisher>>,
    Extension(peer): Extension<ClientMachine>,
    body: Bytes,
) -> Response {
    if publisher.certificates == Certificates::Nowhere {
        let text =
            "this control server gives nodes no certificates: set dns.authoritative.listen_addr in its configuration\n";
        return (StatusCode::NOT_IMPLEMENTED, text).into_response();
    }
    let request = match serde_json::from_slice::<SetDnsRequest>(&body) {
        Ok(request) => request,
        Err(error) => {
            return (StatusCode::BAD_REQUEST, format!("the body is no request for a record: {error}")).into_response();
        }
    };
    match publisher.publish(&peer, request).await {
        Ok(()) => Json(serde_json::json!({})).into_response(),
        Err(error) => {
            tracing::info!(machine = ?peer.machine_key, ip = %peer.ip, %error, "refused a DNS record");
            error.into_response()
        }
    }
}

/// A record was not published.
#[derive(Debug, thiserror::Error)]
enum SetDnsError {
    /// No node of this machine has this key.
    #[error("node not found")]
    NodeNotFound,
    #[error("this node's key has expired: run \"tailscale up\"")]
    Expired,
    #[error("this node has no access to the tailnet: \"tailscale status\" says why")]
    NotAuthorized,
    /// Another name, or another type of record. The text is the node's own name for challenges.
    #[error("this node may set TXT records of {0} alone, for certificates")]
    NotItsOwn(String),
    #[error(transparent)]
    Value(#[from] AcmeDigestError),
    #[error(transparent)]
    Later(#[from] RetryLater),
    #[error(transparent)]
    Publish(#[from] PublishError),
    #[error(transparent)]
    Update(#[from] UpdateError),
    #[error(transparent)]
    Write(#[from] WriteError),
}

impl IntoResponse for SetDnsError {
    fn into_response(self) -> Response {
        let text = self.to_string();
        let status = match self {
            Self::NodeNotFound | Self::Write(WriteError::Refused(Refused::NodeNotFound)) => StatusCode::NOT_FOUND,
            Self::Expired | Self::NotAuthorized | Self::NotItsOwn(_) => StatusCode::FORBIDDEN,
            Self::Value(_) => StatusCode::BAD_REQUEST,
            Self::Later(RetryLater(seconds)) => {
                let retry_after = [(header::RETRY_AFTER, seconds.to_string())];
                return (StatusCode::TOO_MANY_REQUESTS, retry_after, text).into_response();
            }
            Self::Publish(_) | Self::Update(_) => StatusCode::BAD_GATEWAY,
            Self::Write(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        (status, text).into_response()
    }
}

impl Publisher {
    async fn publish(&self, peer: &ClientMachine, request: SetDnsRequest) -> Result<(), SetDnsError> {
        self.lookups.ask(peer)?;
        let found = find(&self.cluster, &request.node_key, |node| is_valid(node, &peer.machine_key)).await;
        let (view, node) = found.map_err(WriteError::from)?;
        let node = node.filter(|node| node.machine_key == peer.machine_key).ok_or(SetDnsError::NodeNotFound)?;
        if is_expired(&node) {
            return Err(SetDnsError::Expired);
        }
        if !view.is_authorized(&node) {
            return Err(SetDnsError::NotAuthorized);
        }
        let own = view.domain_name(&node).map(|name| format!("_acme-challenge.{name}")).unwrap_or_default();
        let is_own = request.name.trim_end_matches('.').eq_ignore_ascii_case(&own);
        if !is_own || !request.kind.eq_ignore_ascii_case("TXT") {
            return Err(SetDnsError::NotItsOwn(own));
        }
        let digest: AcmeDigest = request.value.parse()?;
        self.cluster.write(Command::PutAcmeChallenge { node: node.id, digest, lifetime: LIFETIME }).await?;
        let values: Vec<_> =
            self.cluster.view().acme_challenges(node.id).iter().map(|known| known.digest.to_string()).collect();
        match &self.certificates {
            Certificates::Command(program) => publish(program, &own, values).await?,
            Certificates::Update(server) => {
                server.replace_texts(&own, &values).await?;
                tokio::time::sleep(server.propagation_delay).await;
            }
            Certificates::NameServer | Certificates::Nowhere => self.cluster.applied_everywhere(PUBLISHED).await,
        }
        tracing::info!(node = %node.id, name = own, "published a response to an ACME challenge");
        Ok(())
    }
}
