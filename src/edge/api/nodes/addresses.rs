//! Fixed and reserved addresses.

use crate::nodes::{self, NodeAnswer};
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::Query;
use crate::rest::request::ReadState;
use crate::route::operation;
use crate::{Options, types};
use axum::extract::{Path, State};
use ipnet::IpNet;
use quorumscale_admin::addresses;
use quorumscale_admin::error::OperationError;
use quorumscale_cluster::WriteContext;
use schemars::JsonSchema;
use serde::Deserialize;
use std::net::IpAddr;
use std::sync::Arc;

/// Returns the operations on addresses.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::setNodeAddresses, post, "/node/{nodeId}/ip", "Changes a node's addresses", assign)
            .audits(&["node.addresses"]),
        operation!(V1::listReservations, get, "/reservations", "Lists reserved addresses", list),
        operation!(
            V1::reserveAddresses,
            post,
            "/reservations",
            "Reserves addresses so that they are not assigned to new nodes",
            reserve,
        )
        .audits(&["addresses.reserve"]),
        operation!(V1::releaseAddresses, delete, "/reservations", "Removes a reservation", release)
            .audits(&["addresses.release"]),
    ]
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Addresses {
    /// The new IPv4 address. Omit it to keep the current one.
    ipv4: String,
    /// The new IPv6 address. Omit it to keep the current one.
    ipv6: String,
}

#[derive(Deserialize, JsonSchema)]
struct NewReservation {
    /// A CIDR prefix or a single address.
    prefix: String,
    /// The purpose of the reservation.
    #[serde(default)]
    comment: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct ReservationQuery {
    /// A CIDR prefix or a single address.
    #[schemars(length(min = 1))]
    prefix: String,
}

async fn assign(
    State(options): State<Arc<Options>>,
    principal: quorumscale_admin::auth::Principal,
    ctx: WriteContext,
    Path(node): Path<String>,
    Body(body): Body<Addresses>,
) -> Result<Json<NodeAnswer>, OperationError> {
    let id = nodes::node_id(&node)?;
    let _ = NodeAnswer::of(&*options.cluster.linearizable().await?, id)?;
    let mut addresses = Vec::new();
    if !body.ipv4.is_empty() || body.ipv6.is_empty() {
        let invalid =
            |_| OperationError::conflict(format!("{:?} is not an IPv4 address, such as 100.64.0.7", body.ipv4));
        addresses.push(IpAddr::V4(body.ipv4.parse().map_err(invalid)?));
    }
    if !body.ipv6.is_empty() {
        let invalid =
            |_| OperationError::conflict(format!("{:?} is not an IPv6 address, such as fd7a:115c:a1e0::7", body.ipv6));
        addresses.push(IpAddr::V6(body.ipv6.parse().map_err(invalid)?));
    }
    addresses::assign(&options, &principal, ctx, id, addresses).await?;
    NodeAnswer::of(&options.cluster.view(), id)
}

async fn list(ReadState(view): ReadState) -> Json<types::Reservations> {
    let all = view.reservations().map(|(prefix, reservation)| types::Reservation {
        comment: reservation.comment.clone(),
        created_at: reservation.created.to_string(),
        prefix: prefix.to_string(),
    });
    Json(types::Reservations { reservations: all.collect() })
}

async fn reserve(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(NewReservation { prefix, comment }): Body<NewReservation>,
) -> Result<Json<types::Empty>, OperationError> {
    addresses::reserve(&options, ctx, parse(&prefix)?, comment).await?;
    Ok(Json(types::Empty {}))
}

async fn release(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Query(query): Query<ReservationQuery>,
) -> Result<Json<types::Empty>, OperationError> {
    addresses::release(&options, ctx, parse(&query.prefix)?).await?;
    Ok(Json(types::Empty {}))
}

fn parse(text: &str) -> Result<IpNet, OperationError> {
    match text.parse::<IpNet>().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)) {
        Ok(prefix) if prefix == prefix.trunc() => Ok(prefix),
        Ok(prefix) => Err(OperationError::conflict(format!(
            "{text:?} has host bits set: use {} or {}",
            prefix.trunc(),
            prefix.addr()
        ))),
        Err(_) => {
            Err(OperationError::conflict(format!("{text:?} is not an IP address or a prefix, such as 100.64.8.0/24")))
        }
    }
}
