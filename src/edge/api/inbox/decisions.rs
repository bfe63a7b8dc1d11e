//! Rejects nodes, and approves or rejects individual routes.
//!
//! # Rejected routes
//!
//! Rejected devices, routes and service hosts move to the **Rejected** tab, where you can still approve them. Logging
//! in again, advertising the route again, a pre-approved key and `autoApprovers` don't undo a rejection. The tab lists
//! a route or a host only while the node advertises it. `autoApprovers` also skips the node's subnet routes that
//! overlap a rejected one.
//!
//! If a node has more than 1,000 rejected routes, the cluster forgets those that it no longer advertises.

use crate::nodes::{NodeAnswer, node_id};
use crate::rest::body::{Body, OptionalBody};
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::route::operation;
use crate::{Options, types};
use axum::extract::{Path, State};
use ipnet::IpNet;
use quorumscale_admin::auth::Permission;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_admin::nodes::{self, routes};
use quorumscale_cluster::WriteContext;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum number of routes in a request, which is the size of the inbox's largest page.
const MAX_ROUTES: usize = 1000;

/// Returns the operations that decide a node's requests.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(
            V1::rejectNode,
            post,
            "/node/{nodeId}/reject",
            "Rejects a node that is awaiting approval",
            reject_node
        )
        .audits(&["node.reject"])
        .description("The node stays registered without access, and can be approved later.")
        .needs(Permission::ManageNodes),
        operation!(
            V1::approveRoutes,
            post,
            "/node/{nodeId}/routes/approve",
            "Approves advertised routes",
            approve_routes
        )
        .audits(&["node.routes.approve", "node.routes"])
        .description("The node's other routes are unchanged.")
        .needs(Permission::ManageRoutes),
        operation!(V1::rejectRoutes, post, "/node/{nodeId}/routes/reject", "Rejects advertised routes", reject_routes)
            .audits(&["node.routes.reject"])
            .description("Revokes any approval, and overrides `autoApprovers` until an admin approves the route.")
            .needs(Permission::ManageRoutes),
    ]
}

#[derive(Deserialize, JsonSchema)]
struct DecidedRoutes {
    /// Routes that the node advertises. Either of 0.0.0.0/0 and ::/0 implies the other.
    #[schemars(with = "Vec<formats::Prefix>", length(min = 1, max = MAX_ROUTES))]
    routes: Vec<String>,
}

impl DecidedRoutes {
    fn parse(&self) -> Result<BTreeSet<IpNet>, OperationError> {
        let count = self.routes.len();
        if !(1..=MAX_ROUTES).contains(&count) {
            return Err(OperationError::bad_request(format!("expected 1 to {MAX_ROUTES} routes, got {count}")));
        }
        routes::parse(&self.routes).map_err(|error| OperationError::bad_request("parsing route").because(error))
    }
}

async fn reject_node(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(node): Path<String>,
    _: OptionalBody<types::Empty>,
) -> Result<Json<NodeAnswer>, OperationError> {
    let id = node_id(&node)?;
    nodes::reject(&options, ctx, id).await?;
    NodeAnswer::of(&options.cluster.view(), id)
}

async fn reject_routes(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(node): Path<String>,
    Body(body): Body<DecidedRoutes>,
) -> Result<Json<NodeAnswer>, OperationError> {
    let (id, routes) = (node_id(&node)?, body.parse()?);
    nodes::reject_routes(&options, ctx, id, routes).await?;
    NodeAnswer::of(&options.cluster.view(), id)
}

async fn approve_routes(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(node): Path<String>,
    Body(body): Body<DecidedRoutes>,
) -> Result<Json<NodeAnswer>, OperationError> {
    let (id, routes) = (node_id(&node)?, body.parse()?);
    nodes::approve_routes(&options, ctx, id, routes).await?;
    NodeAnswer::of(&options.cluster.view(), id)
}
