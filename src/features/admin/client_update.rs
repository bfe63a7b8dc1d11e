//! Asks a node's Tailscale client to update itself.

use crate::Options;
use crate::audit::{AdminActions, admin_action};
use crate::error::{ErrorKind, OperationError};
use crate::nodes::health::safe_text;
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::{C2nError, C2nRequest, C2nResponse, Cluster};
use quorumscale_state::AuditValues;
use quorumscale_state::{Command, Node, ReplicaId, State as View};
use serde::Deserialize;
use std::time::Duration;

const ACTION: &str = "updating the client";

const AUDIT_ACTION: &str = "node.update_client";

const CHECK_TIME_LIMIT: Duration = Duration::from_secs(3);

/// The client runs `tailscale version` and starts the updater before it responds.
const START_TIME_LIMIT: Duration = Duration::from_secs(10);

/// The maximum lengths of the node's texts in bytes.
pub const MAX_VERSION: usize = 64;

const MAX_REASON: usize = 200;

/// The end of the client's error if Tailscale SSH sessions are open. The response has no error code.
const SSH_ERROR: &str = "active SSH connections";

/// `tailcfg.C2NUpdateResponse`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct UpdateResponse {
    enabled: bool,
    supported: bool,
    started: bool,
    #[serde(default)]
    err: String,
}

/// Why a client was not updated.
#[derive(Debug, thiserror::Error)]
pub enum UpdateError {
    #[error("the node is offline: try again when it is connected")]
    Offline,
    #[error("the node does not allow remote updates: run `tailscale set --auto-update` on it")]
    Disabled,
    #[error("this client cannot update itself: use its app store, package manager or container image")]
    Unsupported,
    #[error("a WireGuard peer has no Tailscale client")]
    Wireguard,
    #[error("this node is a Funnel ingress: update tailscaled on the replica's host instead")]
    Ingress,
    #[error("Tailscale SSH sessions are open: try again later, or close them with --interrupt-ssh (force in the API)")]
    SshSessions,
    #[error("the client could not start the update ({0}): run `tailscale update` on the node")]
    Failed(String),
    #[error("{0}; the update may have started anyway")]
    Unconfirmed(C2nError),
    #[error(transparent)]
    Request(C2nError),
}

impl From<C2nError> for UpdateError {
    fn from(error: C2nError) -> Self {
        match error {
            C2nError::NotConnected => Self::Offline,
            C2nError::Unsupported => Self::Unsupported,
            other => Self::Request(other),
        }
    }
}

/// The statuses with which an API reports a node that cannot be updated.
#[derive(Clone, Copy)]
pub enum ErrorStyle {
    /// 409 if the node declines or is offline, and 424 if it tries and fails.
    Detailed,
    /// 404 in all of these cases, as in Tailscale's API and Headscale's.
    NotFound,
}

impl UpdateError {
    fn into_error(self, style: ErrorStyle) -> OperationError {
        let kind = match (&self, style) {
            (Self::Request(error) | Self::Unconfirmed(error), _) => match error {
                C2nError::TimedOut(_) => ErrorKind::UpstreamTimedOut,
                C2nError::Busy | C2nError::ReplicaUnreachable(_) | C2nError::ReplicaTooOld(_) => ErrorKind::Unavailable,
                _ => ErrorKind::UpstreamFailed,
            },
            (_, ErrorStyle::NotFound) => return OperationError::not_found("not found").because(self),
            (Self::Failed(_), ErrorStyle::Detailed) => ErrorKind::NodeFailed,
            (_, ErrorStyle::Detailed) => ErrorKind::Conflict,
        };
        OperationError::new(kind, self.to_string())
    }
}

/// Starts an update, unless one is already running. `view` must be linearizable.
pub async fn start(
    options: &Options,
    ctx: WriteContext,
    view: &View,
    node: &Node,
    force: bool,
    style: ErrorStyle,
) -> Result<(), OperationError> {
    let cluster = &options.cluster;

    if ctx.idempotency_key.as_ref().is_some_and(|key| view.remembered_outcome(key).is_some()) {
        // The write changes nothing. It fails if the key belongs to a different request.
        cluster.submit(ctx, record_of(node)).await.map_err(|error| OperationError::write(ACTION, error))?;
        return Ok(());
    }
    let updater = check(cluster, node).await.map_err(|error| error.into_error(style))?;
    if !updater.is_running {
        let entry = |detail| admin_action(AUDIT_ACTION, format!("node {} ({})", node.id, node.given_name), detail);
        let version = safe_text(&node.hostinfo.ipn_version, MAX_VERSION);
        let detail = format!("requested for version {version:?}{}", if force { ", closing SSH sessions" } else { "" });
        let values = AuditValues::of("version", version).with("note", force.then_some("closing SSH sessions"));
        AdminActions::record_or_fail(&options.noting(values), &ctx, Some(node.id), entry(detail)).await?;
        if let Err(error) = send(cluster, updater.replica, node, force).await {
            let options = options.noting(AuditValues::of("stage", "failed").with("note", error.to_string()));
            AdminActions::record(&options, &ctx, Some(node.id), entry(format!("failed: {error}"))).await;
            return Err(error.into_error(style));
        }
    }
    // The update is running, so the request has succeeded even if the record is lost.
    if let Err(error) = cluster.submit(ctx, record_of(node)).await {
        tracing::warn!(node = node.id.0, %error, "could not record a client update");
    }
    Ok(())
}

fn record_of(node: &Node) -> Command {
    Command::RecordClientUpdate { id: node.id, from_version: node.hostinfo.ipn_version.clone() }
}

/// A client that accepts requests to update itself.
pub struct Updater {
    /// The replica that the node is connected to.
    replica: ReplicaId,
    pub is_running: bool,
}

/// Checks whether a client can be updated, without changing anything.
pub async fn check(cluster: &Cluster, node: &Node) -> Result<Updater, UpdateError> {
    if node.ingress {
        return Err(UpdateError::Ingress);
    }
    if node.wireguard.is_some() {
        return Err(UpdateError::Wireguard);
    }
    let ask = || cluster.ask_node(node.id, C2nRequest::UpdateStatus, CHECK_TIME_LIMIT);
    let response = match ask().await {
        // Another admin's checks can take all of a replica's slots, but only for this long.
        Err(C2nError::Busy) => {
            tokio::time::sleep(CHECK_TIME_LIMIT).await;
            ask().await
        }
        result => result,
    }?;
    Ok(Updater { replica: response.replica, is_running: parse(&response)?.started })
}

async fn send(cluster: &Cluster, replica: ReplicaId, node: &Node, force: bool) -> Result<(), UpdateError> {
    let response =
        cluster.ask_node_through(replica, node.id, C2nRequest::StartUpdate { force }, START_TIME_LIMIT).await;
    let response = response.map_err(|error| match error {
        C2nError::TimedOut(_) | C2nError::Disconnected | C2nError::ReplicaUnreachable(_) => {
            UpdateError::Unconfirmed(error)
        }
        other => other.into(),
    })?;
    match parse(&response)? {
        UpdateResponse { started: true, .. } => Ok(()),
        UpdateResponse { err, .. } if err.ends_with(SSH_ERROR) => Err(UpdateError::SshSessions),
        UpdateResponse { err, .. } => Err(UpdateError::Failed(safe_text(&err, MAX_REASON))),
    }
}

fn parse(response: &C2nResponse) -> Result<UpdateResponse, UpdateError> {
    match serde_json::from_slice(&response.body).map_err(|_| C2nError::Malformed)? {
        // This comes first, because such a client rejects `tailscale set --auto-update`.
        UpdateResponse { supported: false, .. } => Err(UpdateError::Unsupported),
        UpdateResponse { enabled: false, .. } => Err(UpdateError::Disabled),
        response => Ok(response),
    }
}
