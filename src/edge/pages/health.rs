//! Endpoints for load balancers, monitoring systems and crawlers.

use super::Options;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use axum::{Json, Router};
use quorumscale_api::types::VersionInfo;
use quorumscale_cluster::Cluster;
use std::sync::Arc;

/// Returns the routes for `/health`, the version and `robots.txt`.
pub fn routes() -> Router<Arc<Options>> {
    Router::new()
        .route("/health", get(health))
        .route("/version", get(async || Json(VersionInfo::for_programs())))
        .route("/robots.txt", get(async || "User-agent: *\nDisallow: /\n"))
}

/// Returns the routes for liveness and readiness probes. Neither depends on the main listener's certificate, because
/// the CA can only reach a replica that is ready.
pub fn probes(cluster: Cluster) -> Router {
    Router::new().route("/livez", get(async || "ok\n")).route("/readyz", get(ready)).with_state(cluster)
}

/// Reports whether this replica can reach a quorum.
async fn health(State(options): State<Arc<Options>>) -> impl IntoResponse {
    let (status, body) = match *options.cluster.quorum().borrow() {
        true => (StatusCode::OK, r#"{"status":"pass"}"#),
        false => (StatusCode::SERVICE_UNAVAILABLE, r#"{"status":"fail"}"#),
    };
    (status, [(header::CONTENT_TYPE, "application/health+json; charset=utf-8")], body)
}

/// Reports whether this replica should receive traffic: it is a member that is not shutting down, it has a quorum, and
/// the cluster is initialized and has recorded the replica's latest start.
async fn ready(State(cluster): State<Cluster>) -> (StatusCode, &'static str) {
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
