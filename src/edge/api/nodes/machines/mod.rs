//! Searches, sorts and pages nodes. These operations are separate from `GET /node`, whose format is Headscale's.

mod query;
mod render;
mod summary;
pub mod types;

use super::listing::scan;
use super::node_id;
use crate::Options;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::Query;
use crate::rest::request::ReadState;
use crate::route::operation;
use axum::extract::{Path, State};
use query::MachineQuery;
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::own_names::OwnNames;
use quorumscale_config::key;
use quorumscale_inventory::Inventory;
use quorumscale_state::{State as View, Time};
use std::sync::Arc;
use summary::MachineSummary;
use types::{MachineDetails, MachinePage};

/// Returns the operations that search and describe nodes.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::searchNodes, get, "/machines", "Lists one page of nodes, with their details", list)
            .description("A node must match all of the given filters. Members receive only their own nodes."),
        Operation::get("/machines/summary", "countNodes", "Counts nodes by status, property, system and owner", count),
        operation!(V1::getNodeDetails, get, "/node/{nodeId}/details", "Shows a node with its details", show),
    ]
}

async fn list(
    State(options): State<Arc<Options>>,
    principal: Principal,
    Query(query): Query<MachineQuery>,
    ReadState(view): ReadState,
) -> Result<Json<MachinePage>, OperationError> {
    let own = OwnNames::collect_for_nodes(&options, &view).await;
    let search = move || {
        let list = query.run(&inventory(&options, &view, &principal, &own))?;
        let ids = |is_flagged: &dyn Fn(quorumscale_state::NodeId) -> bool| {
            list.machines
                .iter()
                .map(|machine| &machine.node.id)
                .filter(|id| id.parse().is_ok_and(is_flagged))
                .cloned()
                .collect()
        };
        let multiple_connections = ids(&|id| view.has_multiple_connections(id));
        let former_url = ids(&|id| view.key_on_former_url(id).is_some());
        Ok(Json(MachinePage { list, multiple_connections, former_url, applied_filters: query.recent_filters() }))
    };
    scan(search).await
}

async fn count(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ReadState(view): ReadState,
) -> Result<Json<MachineSummary>, OperationError> {
    let own = OwnNames::collect_for_nodes(&options, &view).await;
    scan(move || Ok(Json(MachineSummary::of(&inventory(&options, &view, &principal, &own))))).await
}

async fn show(
    State(options): State<Arc<Options>>,
    principal: Principal,
    Path(node): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<MachineDetails>, OperationError> {
    let own = OwnNames::collect_for_nodes(&options, &view).await;
    let node = view.node(node_id(&node)?).ok_or_else(|| OperationError::not_found("node not found"))?;
    Ok(Json(MachineDetails { machine: render::machine(&inventory(&options, &view, &principal, &own), node) }))
}

fn inventory<'v>(options: &Options, view: &'v View, principal: &Principal, own: &OwnNames) -> Inventory<'v> {
    let latest_version = options.settings.get(view, key::DEVICES_LATEST_VERSION);
    let latest_version = latest_version.parse().ok();
    let inventory = Inventory::new(view, principal.member(), Time::cluster_now(), latest_version);
    if !view.is_funnel_enabled() {
        return inventory;
    }
    inventory.with_published(crate::funnel::nodes::forwarded_to(view, &options.policies.in_force(view), own))
}
