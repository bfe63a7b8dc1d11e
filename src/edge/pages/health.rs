//! Endpoints for load balancers and monitoring systems.

use super::Options;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use quorumscale_cluster::Cluster;
use std::sync::Arc;

/// Reports whether this replica can reach a quorum that commits writes.
pub async fn health(State(options): State<Arc<Options>>) -> impl IntoResponse {
    let (status, body) = match *options.cluster.quorum().borrow() && options.cluster.check_progress().is_ok() {
        true => (StatusCode::OK, r#"{"status":"pass"}"#),
        false => (StatusCode::SERVICE_UNAVAILABLE, r#"{"status":"fail"}"#),
    };
    (status, [(header::CONTENT_TYPE, "application/health+json; charset=utf-8")], body)
}

/// Reports whether this replica should receive traffic.
pub async fn ready(State(cluster): State<Cluster>) -> (StatusCode, String) {
    let withdrawn = cluster.is_out_of_rotation().then_some("withdrawn, because the client port fails its probes");
    match cluster.unready_reason().or(withdrawn) {
        Some(reason) => (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")),
        None => (StatusCode::OK, "ok\n".into()),
    }
}
