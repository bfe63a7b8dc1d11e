//! `POST /machine/feature/query`: the client asks how to enable `tailscale serve` or `tailscale funnel`, and prints the
//! text of the response (docs/protocol.md, "Certificates").

use axum::Json;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::StatusCode;
use serde::{Deserialize, Serialize};

const NO_CERTIFICATES: &str = "\
This tailnet has no HTTPS certificates for machines, which \"tailscale serve TARGET\" needs.
Without one, the tailnet reaches the same with: tailscale serve --http=80 TARGET
Whoever runs the control server gets certificates with dns.authoritative.listen_addr in its configuration.";

const NO_FUNNEL: &str = "\
This control server does not offer Funnel: nobody outside of the tailnet reaches its machines.
Inside of it, \"tailscale serve\" takes the same arguments.";

/// `tailcfg.QueryFeatureRequest`. The response does not depend on the node.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct FeatureRequest {
    feature: String,
}

/// `tailcfg.QueryFeatureResponse`. Without `ShouldWait`, the command ends after it has printed the text.
#[derive(Default, Serialize)]
#[serde(rename_all = "PascalCase")]
struct FeatureResponse {
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    complete: bool,
    #[serde(skip_serializing_if = "str::is_empty")]
    text: &'static str,
}

/// Returns whether a feature is available. The state is whether nodes can get certificates.
pub(super) async fn endpoint(State(has_certificates): State<bool>, body: Bytes) -> Response {
    let request: FeatureRequest = match serde_json::from_slice(&body) {
        Ok(request) => request,
        Err(error) => {
            return (StatusCode::BAD_REQUEST, format!("the body asks for no feature: {error}")).into_response();
        }
    };
    let response = match request.feature.as_str() {
        "serve" if has_certificates => FeatureResponse { complete: true, ..Default::default() },
        "serve" => FeatureResponse { text: NO_CERTIFICATES, ..Default::default() },
        "funnel" => FeatureResponse { text: NO_FUNNEL, ..Default::default() },
        other => {
            let text = format!("this control server does not know the feature {other:?}\n");
            return (StatusCode::NOT_IMPLEMENTED, text).into_response();
        }
    };
    Json(response).into_response()
}
