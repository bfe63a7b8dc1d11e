//! Lists the settings of WireGuard peers that clients will not use.

use crate::rest::json::Json;
use crate::rest::request::ReadState;
use axum::Extension;
use quorumscale_admin::LocalSettings;
use quorumscale_admin::wireguard::warnings;
use quorumscale_state::Node;
use schemars::JsonSchema;
use serde::Serialize;

#[derive(JsonSchema, Serialize)]
pub(super) struct WireguardWarnings {
    /// One warning for each kind of problem, with the affected peers and the fix.
    warnings: Vec<String>,
}

pub(super) async fn list(
    ReadState(view): ReadState,
    local: Option<Extension<LocalSettings>>,
) -> Json<WireguardWarnings> {
    let nodes: Vec<&Node> = view.nodes().map(AsRef::as_ref).collect();
    Json(WireguardWarnings { warnings: warnings::of(&view, local.as_deref(), &nodes) })
}
