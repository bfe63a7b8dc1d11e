//! Endpoints for load balancers and monitoring systems.

use super::Options;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use quorumscale_cluster::Cluster;
use std::sync::Arc;

/// Reports whether this replica can reach a quorum.
pub async fn health(State(options): State<Arc<Options>>) -> impl IntoResponse {
    let (status, body) = match *options.cluster.quorum().borrow() {
        true => (StatusCode::OK, r#"{"status":"pass"}"#),
        false => (StatusCode::SERVICE_UNAVAILABLE, r#"{"status":"fail"}"#),
    };
    (status, [(header::CONTENT_TYPE, "application/health+json; charset=utf-8")], body)
}

/// Reports whether this replica should receive traffic: it is a member that is not shutting down, it has a quorum, and
/// the cluster is initialized and has recorded the replica's latest start.
pub async fn ready(State(cluster): State<Cluster>) -> (StatusCode, &'static str) {
    if cluster.is_removed() {
        return (StatusCode::SERVICE_UNAVAILABLE, "removed from the cluster\n");
    }
    if cluster.leaving().is_cancelled() {
        return (StatusCode::SERVICE_UNAVAILABLE, "stopping\n");
    }
    if !*cluster.quorum().borrow() {
        return (StatusCode::SERVICE_UNAVAILABLE, "no quorum\n");
    }
    if cluster.noise_key().is_none() {
        return (StatusCode::SERVICE_UNAVAILABLE, "not set up yet\n");
    }
    if !cluster.knows_this_run() {
        return (StatusCode::SERVICE_UNAVAILABLE, "just started\n");
    }
    // Otherwise a rolling update would stop the next voter before this one can take its place.
    if cluster.is_joining() {
        return (StatusCode::SERVICE_UNAVAILABLE, "joining the cluster\n");
    }
    (StatusCode::OK, "ok\n")
}
