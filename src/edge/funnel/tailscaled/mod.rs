//! Supervises the stock `tailscaled` through which this replica reaches nodes.

mod confine;
mod process;
mod session;

pub use quorumscale_local_api::{HttpError, LocalApi, Upgraded, upgrade};

use crate::report::Health;
use crate::{Environment, meters};
use process::Process;
use quorumscale_config::Config;
use quorumscale_util::backoff::Backoff;
use std::io;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// The delay before a restart doubles between these bounds, and is reset by a run that outlasts the maximum.
const MIN_BACKOFF: Duration = Duration::from_millis(500);
const MAX_BACKOFF: Duration = Duration::from_secs(15);

/// The reason that `tailscaled` can't forward connections.
#[derive(Debug, thiserror::Error)]
pub enum DaemonError {
    #[error("all Funnel ports are turned off on this replica: to use it, set funnel.listen_addr_443")]
    NoPorts,
    #[error("tailscaled is not installed: install Tailscale on this replica, or set funnel.tailscaled_path")]
    NotInstalled,
    #[error("tailscaled was not found at {}: install Tailscale, or correct funnel.tailscaled_path", .0.display())]
    WrongPath(PathBuf),
    #[error("cannot run {}: {source}; install Tailscale, or correct funnel.tailscaled_path", program.display())]
    Spawn { program: PathBuf, source: io::Error },
    #[error("cannot prepare the directory {}: {source}; check its owner and permissions", path.display())]
    Directory { path: PathBuf, source: io::Error },
    #[error("tailscaled exited and is being restarted ({0})")]
    Exited(String),
    #[error("tailscaled is not responding and is being restarted: {0}")]
    Unresponsive(#[from] HttpError),
    #[error(
        "tailscaled has not logged in to {0}: check that this replica can reach that URL and trusts its certificate"
    )]
    NotLoggedIn(String),
    #[error("the ingress node cannot join the tailnet: {0}")]
    Refused(quorumscale_state::Refused),
    #[error("the ingress node was deleted or replaced, and is joining again")]
    Deleted,
}

/// Returns the directory for `tailscaled`'s socket and keys. It outlasts restarts, because tailnet lock signs the key.
pub fn directory(config: &Config) -> PathBuf {
    config.data_dir.join("funnel")
}

/// Keeps `tailscaled` running and logged in until the future is dropped.
pub async fn supervise(env: &Environment, health: &Health) {
    let config = env.config.borrow().clone();
    if config.funnel.ports.is_empty() {
        return health.set_tailscaled(Err(DaemonError::NoPorts));
    }
    let mut backoff = Backoff::new(MIN_BACKOFF, MAX_BACKOFF);
    loop {
        let started = Instant::now();
        let error = run_once(env, &config, health).await;
        // Looking for the program is cheap, and an admin who installs it is waiting for the result.
        if matches!(error, DaemonError::NotInstalled | DaemonError::WrongPath(_)) || started.elapsed() > MAX_BACKOFF {
            backoff.reset();
        }
        health.set_tailscaled(Err(error));
        backoff.pause().await;
    }
}

/// Runs `tailscaled` until it has to be restarted, and returns the reason.
async fn run_once(env: &Environment, config: &Config, health: &Health) -> DaemonError {
    let path = directory(config);
    let mut process = match Process::start(&config.funnel, &path).await {
        Ok(process) => process,
        Err(error) => return error,
    };
    let error = tokio::select! {
        error = process.exited() => error,
        Err(error) = session::maintain(env, LocalApi::in_directory(&path), health) => error,
    };
    process.stop().await;
    meters::restarts().increment(1);
    // A deleted node's key may have been revoked on purpose, so it is never used again.
    if matches!(error, DaemonError::Deleted)
        && let Err(source) = tokio::fs::remove_dir_all(&path).await
    {
        return DaemonError::Directory { path, source };
    }
    error
}
