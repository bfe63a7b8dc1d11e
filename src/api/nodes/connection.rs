//! How a node is connected.

use crate::Options;
use crate::rest::problem::ApiError;
use crate::rest::request::{self, ReadState};
use crate::types::LocalSettings;
use axum::extract::Path;
use axum::{Extension, Json};
use quorumscale_state::{NodeId, State, Time};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(JsonSchema, Serialize)]
pub struct NodeConnection {
    /// The replicas to which it is connected now.
    replicas: BTreeSet<u64>,
    /// The relay through which others reach it at first; `null`: it has reported none yet.
    relay: Option<HomeRelay>,
    /// Where its peers try to reach it directly.
    endpoints: Vec<String>,
    /// What its client shows to its user.
    messages: Vec<String>,
}

#[derive(JsonSchema, Serialize)]
struct HomeRelay {
    region: u32,
    /// Empty if this replica knows no such region.
    name: String,
}

pub async fn show(
    axum::extract::State(options): axum::extract::State<Arc<Options>>,
    ReadState(view): ReadState,
    local: Option<Extension<LocalSettings>>,
    Path(id): Path<String>,
) -> Result<Json<NodeConnection>, ApiError> {
    let id: NodeId = request::id("invalid node id", &id)?;
    let node = view.node(id).ok_or_else(|| ApiError::not_found("node not found"))?;
    let region =
        node.hostinfo.preferred_derp.and_then(|region| u32::try_from(region).ok()).filter(|region| *region > 0);
    let settings = local.as_ref().map(|local| local.messages.get()).unwrap_or_default();
    let shown = settings.messages(&view, &options.policies.in_force(&view), node, Time::now());

    Ok(Json(NodeConnection {
        messages: shown.warnings.values().map(ToString::to_string).collect(),
        replicas: view.sessions_of(id).map(|session| session.replica.0).collect(),
        relay: region.map(|region| HomeRelay { region, name: region_name(&view, local.as_deref(), region) }),
        endpoints: node.endpoints.iter().map(|endpoint| endpoint.addr.to_string()).collect(),
    }))
}

/// The name of a region of a replica's own relay, or of one in the map of other relays.
fn region_name(view: &State, local: Option<&LocalSettings>, region: u32) -> String {
    let own = view.replicas().filter_map(|replica| replica.relay.as_ref()).find(|relay| relay.region_id == region);
    let elsewhere = || Some(local?.derp_map.borrow().regions.get(&region)?.region_name.clone());
    own.map(|relay| relay.region_name.clone()).or_else(elsewhere).unwrap_or_default()
}
