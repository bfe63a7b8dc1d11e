//! Keeps a running `tailscaled` logged in as this replica's ingress node.
//!
//! The node logs in interactively and the replica approves that login, so there is no auth key that could leak.

use super::{DaemonError, HttpError};
use crate::Environment;
use crate::report::Health;
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_local_api::{LocalApi, Status};
use quorumscale_state::{AuthId, Command, FunnelEdit, Origin, State};
use std::convert::Infallible;
use std::time::{Duration, Instant};

/// How often the status is read during a start or login, and at other times.
const FAST_POLL: Duration = Duration::from_millis(100);
const SLOW_POLL: Duration = Duration::from_secs(1);
/// How long a start or login may take before it is reported as a problem.
const GRACE: Duration = Duration::from_secs(20);

/// Configures `tailscaled`, logs it in and monitors it. Returns when it has to be restarted.
pub async fn maintain(env: &Environment, api: LocalApi, health: &Health) -> Result<Infallible, DaemonError> {
    let cluster = &env.cluster;
    let (mut control_url, mut approved, mut last_ready) = (String::new(), None, Instant::now());
    loop {
        let status = read_status(&api).await?;
        let server_url = env.config.borrow().server_url.as_str().to_owned();
        let mut pause = FAST_POLL;
        if control_url != server_url {
            control_url = server_url;
            start(&api, &control_url, cluster).await?;
        } else if let Some(login) = pending_login(&status) {
            if approved.as_ref() != Some(&status.auth_url) && approve(cluster, login).await? {
                approved = Some(status.auth_url);
            }
        } else if is_deleted(cluster, &status).await {
            return Err(DaemonError::Deleted);
        } else if is_logged_in(&status) {
            health.set_tailscaled(Ok(()));
            (last_ready, pause) = (Instant::now(), SLOW_POLL);
        }
        if last_ready.elapsed() > GRACE {
            health.set_tailscaled(Err(DaemonError::NotLoggedIn(control_url.clone())));
            pause = SLOW_POLL;
        }
        tokio::time::sleep(pause).await;
    }
}

/// Returns the status. It retries for a while, because the socket doesn't exist at first and may be busy later.
async fn read_status(api: &LocalApi) -> Result<Status, HttpError> {
    let started = Instant::now();
    loop {
        match api.status().await {
            Err(_) if started.elapsed() < GRACE => tokio::time::sleep(FAST_POLL).await,
            result => return result,
        }
    }
}

async fn start(api: &LocalApi, control_url: &str, cluster: &Cluster) -> Result<(), HttpError> {
    api.start(control_url, &format!("funnel-ingress-{}", cluster.id())).await?;
    // A login would replace an existing key, which tailnet lock may have signed.
    if api.status().await?.have_node_key { Ok(()) } else { api.login().await }
}

fn pending_login(status: &Status) -> Option<AuthId> {
    status.auth_url.rsplit_once('/')?.1.parse().ok()
}

/// Makes a pending login this replica's ingress node. Returns false if the cluster is unavailable.
#[allow(clippy::disallowed_methods, reason = "this is the replica's own change, which no request causes")]
async fn approve(cluster: &Cluster, login: AuthId) -> Result<bool, DaemonError> {
    let replica = cluster.id();
    let edit = FunnelEdit::Join { replica, login, seed: rand::random() };
    let origin = Origin::new(format!("replica {replica}"), "funnel");
    match cluster.submit(origin.into(), Command::EditFunnel { edit }).await {
        Ok(_) => Ok(true),
        Err(WriteError::Refused(reason)) => Err(DaemonError::Refused(reason)),
        Err(WriteError::Unavailable(_)) => Ok(false),
    }
}

/// Returns true if `tailscaled` has a key that is not the ingress node's. A stale view never causes a key to be discarded.
async fn is_deleted(cluster: &Cluster, status: &Status) -> bool {
    let is_missing_from = |state: &State| match state.ingress_node(cluster.id()) {
        Some(node) => active_key(status).is_some_and(|key| key != node.node_key.to_string()),
        None => status.have_node_key,
    };
    is_missing_from(&cluster.view()) && cluster.linearizable().await.is_ok_and(|state| is_missing_from(&state))
}

fn is_logged_in(status: &Status) -> bool {
    // The state remains `Starting` until the first connection to a relay or a peer.
    matches!(status.backend_state.as_str(), "Starting" | "Running") && active_key(status).is_some()
}

/// Returns the node key that is in use. The status has a key of all zeros until the first network map arrives.
fn active_key(status: &Status) -> Option<&str> {
    status.node.as_ref().map(|node| node.public_key.as_str()).filter(|key| !key.trim_end_matches('0').ends_with(':'))
}
