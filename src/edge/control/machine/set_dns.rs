//! `POST /machine/set-dns`: a node publishes its response to an ACME DNS challenge (docs/contributing/protocol.md, "Certificates").

use super::ClientMachine;
use super::lookup_limiter::RetryLater;
use super::operations::acme_challenge::{Publisher, SetDnsError, SetDnsRequest};
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use bytes::Bytes;
use http::{StatusCode, header};
use quorumscale_cluster::WriteError;
use quorumscale_dns::Certificates;
use quorumscale_state::{Refused, ServiceConflict};
use std::sync::Arc;

/// Returns an empty object once the record is published. Clients truncate errors to 200 characters.
pub(super) async fn endpoint(
    State(publisher): State<Arc<Publisher>>,
    Extension(peer): Extension<ClientMachine>,
    body: Bytes,
) -> Response {
    if publisher.certificates.get() == Certificates::Nowhere {
        let text = "HTTPS certificates are not enabled on this control server: an admin can run \"quorumscale dns https enable\"\n";
        return (StatusCode::NOT_IMPLEMENTED, text).into_response();
    }
    let request = match serde_json::from_slice::<SetDnsRequest>(&body) {
        Ok(request) => request,
        Err(error) => {
            return (StatusCode::BAD_REQUEST, format!("invalid DNS record request: {error}")).into_response();
        }
    };
    match publisher.publish(&peer, request).await {
        Ok(()) => Json(serde_json::json!({})).into_response(),
        Err(error) => {
            tracing::info!(machine = ?peer.machine_key, ip = %peer.ip, %error, "rejected DNS record");
            error.into_response()
        }
    }
}

impl IntoResponse for SetDnsError {
    fn into_response(self) -> Response {
        let text = self.to_string();
        let status = match self {
            Self::NodeNotFound | Self::Write(WriteError::Refused(Refused::NodeNotFound)) => StatusCode::NOT_FOUND,
            Self::Denied(_)
            | Self::ServerName
            | Self::ForbiddenRecord(_)
            | Self::Write(WriteError::Refused(Refused::Conflict(_)))
            | Self::Write(WriteError::Refused(Refused::Service(ServiceConflict::NotFound(_)))) => StatusCode::FORBIDDEN,
            Self::Busy(_) => {
                quorumscale_util::work::count_refusal("DNS records");
                return (StatusCode::TOO_MANY_REQUESTS, [(header::RETRY_AFTER, "60")], text).into_response();
            }
            Self::Value(_) => StatusCode::BAD_REQUEST,
            Self::RateLimited(RetryLater(seconds)) => {
                let retry_after = [(header::RETRY_AFTER, seconds.to_string())];
                return (StatusCode::TOO_MANY_REQUESTS, retry_after, text).into_response();
            }
            Self::Provider(error) if !error.retry_after().is_zero() => {
                let retry_after = [(header::RETRY_AFTER, (error.retry_after().as_secs() + 1).to_string())];
                return (StatusCode::TOO_MANY_REQUESTS, retry_after, text).into_response();
            }
            Self::Publish(_) | Self::Update(_) | Self::Provider(_) => StatusCode::BAD_GATEWAY,
            Self::Write(_) | Self::Interrupted | Self::ProviderChanged => StatusCode::SERVICE_UNAVAILABLE,
        };
        (status, text).into_response()
    }
}
