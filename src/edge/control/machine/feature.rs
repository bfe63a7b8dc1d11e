//! `POST /machine/feature/query`: the client asks how to enable `tailscale serve` or `tailscale funnel`, and prints the
//! text of the response (docs/contributing/protocol.md, "Certificates").

use super::ClientMachine;
use super::node_lookup::now;
use super::operations::acme_challenge::Publisher;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use bytes::Bytes;
use http::StatusCode;
use quorumscale_dns::Certificates;
use quorumscale_policy::{CompiledPolicies, FunnelDenied};
use quorumscale_state::{Node, State as View};
use quorumscale_tailcfg::NodeKey;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const NO_CERTIFICATES: &str = "\
\"tailscale serve TARGET\" requires HTTPS certificates, which are not enabled on this tailnet.
To serve over plain HTTP within the tailnet instead, run: tailscale serve --http=80 TARGET
To enable certificates, an administrator can run \"quorumscale dns https enable\".";

const FUNNEL_NEEDS_CERTIFICATES: &str =
    "HTTPS certificates are not enabled on this tailnet: an admin can run \"quorumscale dns https enable\"";

const NO_FUNNEL_PORT: &str =
    "no replica listens on a port that this node may use: an admin can check \"quorumscale funnel status\"";

/// `tailcfg.QueryFeatureRequest`.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct FeatureRequest {
    feature: String,
    node_key: Option<NodeKey>,
}

/// `tailcfg.QueryFeatureResponse`. Without `ShouldWait`, the command prints the text and exits.
#[derive(Default, Serialize)]
#[serde(rename_all = "PascalCase")]
struct FeatureResponse {
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    complete: bool,
    #[serde(skip_serializing_if = "String::is_empty")]
    text: String,
}

/// Returns whether a feature is available.
pub(super) async fn endpoint(
    State(publisher): State<Arc<Publisher>>,
    Extension(peer): Extension<ClientMachine>,
    body: Bytes,
) -> Response {
    let request: FeatureRequest = match serde_json::from_slice(&body) {
        Ok(request) => request,
        Err(error) => {
            return (StatusCode::BAD_REQUEST, format!("invalid feature query: {error}")).into_response();
        }
    };
    let view = publisher.cluster.view();
    let node = request.node_key.and_then(|key| view.node_by_key(&key));
    let node = node.filter(|node| node.machine_key == peer.machine_key);
    let has_certificates = publisher.certificates.get() != Certificates::Nowhere;
    let obstacle = match (request.feature.as_str(), node) {
        ("serve", _) if !has_certificates => Some(NO_CERTIFICATES.to_owned()),
        ("serve", Some(node)) => match view.check_certificate_access(node, now(&view)) {
            Ok(()) => {
                view.domain_name(node).and_then(|name| publisher.check_name(&name).err()).map(|it| it.to_string())
            }
            Err(denied) => Some(denied.to_string()),
        },
        ("funnel", _) if !view.is_funnel_enabled() => Some(FunnelDenied::Disabled.to_string()),
        ("funnel", Some(node)) => funnel_obstacles(&view, &publisher.policies, node, has_certificates),
        ("serve" | "funnel", None) => return (StatusCode::NOT_FOUND, "node not found").into_response(),
        (other, _) => return (StatusCode::NOT_IMPLEMENTED, format!("unknown feature {other:?}\n")).into_response(),
    };
    let text = super::error_text::in_tailnet(obstacle.as_deref().unwrap_or_default(), &view.tailnet_flag());
    Json(FeatureResponse { complete: obstacle.is_none(), text }).into_response()
}

/// Lists the reasons why a node cannot use Funnel, or returns `None` if it can.
fn funnel_obstacles(view: &View, policies: &CompiledPolicies, node: &Node, has_certificates: bool) -> Option<String> {
    let policy = policies.in_force(view);
    let denied = match policy.check_funnel(view, node) {
        Ok(()) => policy.funnel_ports(view, node).is_empty().then(|| NO_FUNNEL_PORT.to_owned()),
        Err(denied) => Some(denied.to_string()),
    };
    let certificates = (!has_certificates).then_some(FUNNEL_NEEDS_CERTIFICATES);
    let reasons: Vec<&str> = denied.as_deref().into_iter().chain(certificates).collect();
    (!reasons.is_empty()).then(|| format!("This node cannot use Funnel:\n  - {}", reasons.join("\n  - ")))
}
