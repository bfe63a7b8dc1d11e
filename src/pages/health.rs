//! Endpoints for load balancers, monitoring systems and crawlers.

use super::Options;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use axum::{Json, Router};
use quorumscale_api::types::VersionInfo;
use std::sync::Arc;

/// Returns the routes for the health checks, the version and `robots.txt`.
pub fn routes() -> Router<Arc<Options>> {
    Router::new()
        .route("/health", get(health))
        .route("/livez", get(async || "ok\n"))
        .route("/readyz", get(ready))
        .route("/version", get(async || Json(VersionInfo::for_programs())))
        .route("/robots.txt", get(async || "User-agent: *\nDisallow: /\n"))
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
async fn ready(State(options): State<Arc<Options>>) -> (StatusCode, &'static str) {
    if options.cluster.is_removed() {
        return (StatusCode::SERVICE_UNAVAILABLE, "removed from the cluster\n");
    }
    if options.cluster.leaving().is_cancelled() {
        return (StatusCode::SERVICE_UNAVAILABLE, "stopping\n");
    }
    if !*options.cluster.quorum().borrow() {
        return (StatusCode::SERVICE_UNAVAILABLE, "no quorum\n");
    }
    if options.cluster.noise_key().is_none() {
        return (StatusCode::SERVICE_UNAVAILABLE, "not set up yet\n");
    }
    if !options.cluster.knows_this_run() {
        return (StatusCode::SERVICE_UNAVAILABLE, "just started\n");
    }
    (StatusCode::OK, "ok\n")
}
