//! Starts the cluster layer, which may have to wait a long time before it can join, and restarts a server that rejoins.

use super::sockets::Sockets;
use super::{StartError, cluster_options, listen};
use axum::Router;
use axum::http::{StatusCode, header};
use quorumscale_api::types::Problem;
use quorumscale_cluster::Cluster;
use quorumscale_config::Config;
use quorumscale_diagnostics::allocator;
use quorumscale_util::boxed;
use quorumscale_util::supervisor::spawn_until;
use std::os::unix::process::CommandExt;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Starts the cluster layer, and meanwhile reports on the admin socket and /readyz why the server is waiting. Returns
/// `None` if `shutdown` completes during that wait.
pub(super) async fn start(
    config: &Config,
    sockets: &Sockets,
    shutdown: impl Future<Output = ()>,
) -> Result<Option<Cluster>, StartError> {
    let cluster = start_or_stop(config, sockets, shutdown).await?;
    // The allocators would keep the buffers that read the store for seconds, while the rest of the server starts.
    let _ = boxed::spawn_blocking(allocator::give_back).await;
    Ok(cluster)
}

async fn start_or_stop(
    config: &Config,
    sockets: &Sockets,
    shutdown: impl Future<Output = ()>,
) -> Result<Option<Cluster>, StartError> {
    let (waiting, stop) = (&sockets.metrics.waiting, CancellationToken::new());
    let failed = |error| StartError::new("starting the cluster", error);
    let mut start = Box::pin(Cluster::start_waiting(cluster_options::of(config), waiting));
    let mut reason = waiting.subscribe();
    // Most starts are short, so requests and signals can wait for the running server.
    tokio::select! {
        cluster = &mut start => return cluster.map(Some).map_err(failed),
        _ = reason.wait_for(Option::is_some) => {}
    }
    spawn_until(&stop, listen::unix(sockets.admin_copy()?, unavailable(waiting.subscribe()), stop.clone()));
    super::systemd::report_ready();
    let _stop_on_return = stop.drop_guard();
    tokio::select! {
        cluster = &mut start => return cluster.map(Some).map_err(failed),
        () = shutdown => tracing::info!("stopping"),
    }
    // The process must not exit with its store open, so let the server either start or begin to wait.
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

/// Applies the replica ID and the peer address that a server in `cluster.servers` has found.
pub(super) fn identify(config: Config, cluster: &Cluster) -> Config {
    if config.cluster.servers.is_none() {
        return config;
    }
    let logged = config.source.resolve(&Default::default()).warnings;
    let resolved = config.source.with_identity(cluster.id().0, cluster.advertised_address());
    for warning in resolved.warnings.iter().chain(&resolved.problems).filter(|text| !logged.contains(text)) {
        tracing::warn!("{warning}");
    }
    Config { limits: config.limits, ..resolved.config }
}

/// Replaces this process with a new server, because a service manager doesn't restart one that exits normally. Returns
/// only if that fails.
pub(super) fn restart() -> StartError {
    let mut arguments = std::env::args_os().filter(|argument| argument != "--welcome");
    let error = match std::env::current_exe() {
        Ok(program) => {
            std::process::Command::new(program).arg0(arguments.next().unwrap_or_default()).args(arguments).exec()
        }
        Err(error) => error,
    };
    StartError::new("restarting", format_args!("{error}; start the server again"))
}

/// Returns a router that rejects every request with the reason for waiting.
fn unavailable(reason: watch::Receiver<Option<String>>) -> Router {
    Router::new().fallback(move || {
        let detail = reason.borrow().clone().unwrap_or_else(|| "this server is starting: try again".into());
        let status = StatusCode::SERVICE_UNAVAILABLE;
        let title = status.canonical_reason().unwrap_or_default().into();
        let problem = Problem { title, status: status.as_u16(), message: detail.clone(), detail, ..Problem::default() };
        std::future::ready((status, [(header::CONTENT_TYPE, "application/problem+json")], axum::Json(problem)))
    })
}
