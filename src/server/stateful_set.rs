//! Starts the cluster layer of a StatefulSet's pod, which may have to wait a long time before it can join.

use super::sockets::Sockets;
use super::{StartError, cluster_options, listen};
use axum::Router;
use axum::http::{StatusCode, header};
use quorumscale_api::types::Problem;
use quorumscale_cluster::Cluster;
use quorumscale_config::Config;
use quorumscale_util::supervisor::spawn_until;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Starts the cluster layer, and meanwhile reports on the admin socket and /readyz why the pod is waiting. Returns `None` if
/// `shutdown` completes first.
pub(super) async fn start(
    config: &Config,
    sockets: &Sockets,
    shutdown: impl Future<Output = ()>,
) -> Result<Option<Cluster>, StartError> {
    let (waiting, stop) = (&sockets.metrics.waiting, CancellationToken::new());
    spawn_until(&stop, listen::unix(sockets.admin_copy()?, unavailable(waiting.subscribe()), stop.clone()));
    let _stop_on_return = stop.drop_guard();
    let failed = |error| StartError::new("starting the cluster", error);
    let mut start = Box::pin(Cluster::start_pod(cluster_options::of(config), waiting));
    tokio::select! {
        cluster = &mut start => return cluster.map(Some).map_err(failed),
        () = shutdown => tracing::info!("stopping"),
    }
    // The process must not exit with its store open, so let the pod either start or begin to wait.
    let mut reason = waiting.subscribe();
    let started = tokio::select! {
        biased;
        _ = reason.wait_for(Option::is_some) => None,
        cluster = start => Some(cluster),
    };
    if let Some(cluster) = started {
        cluster.map_err(failed)?.shutdown().await;
    }
    Ok(None)
}

/// Returns a router that rejects every request with the reason for waiting.
fn unavailable(reason: watch::Receiver<Option<String>>) -> Router {
    Router::new().fallback(move || {
        let detail = reason.borrow().clone().unwrap_or_else(|| "this pod is starting: try again".into());
        let status = StatusCode::SERVICE_UNAVAILABLE;
        let title = status.canonical_reason().unwrap_or_default().into();
        let problem = Problem { title, status: status.as_u16(), message: detail.clone(), detail, ..Problem::default() };
        std::future::ready((status, [(header::CONTENT_TYPE, "application/problem+json")], axum::Json(problem)))
    })
}
