//! Cluster health, membership and leadership.

mod activity;
pub mod debug_bundle;
mod encrypted_backup;
pub mod health;
mod history;
pub mod invitations;
mod network;
pub mod upgrade;

use crate::rest::body::{Body, OptionalBody};
use crate::rest::json::Json;
use crate::rest::operation::{Operation, Reach, within};
use crate::rest::request::{AllowStale, ReadState, id};
use crate::route::operation;
use crate::tailnets::CurrentTailnet;
use crate::{Options, types};
use axum::Extension;
use axum::body::Body as Bytes;
use axum::extract::{Path, State};
use axum::http::{Uri, header};
use axum::response::{IntoResponse, Response};
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::{cluster, formats};
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::{ClusterStatus, Concern, Rotation, Verification, archive};
use quorumscale_state::restoration::CopyStatus;
use quorumscale_state::{Replica, ReplicaId, Time, generation};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::sync::Arc;

/// Returns the operations on the cluster. A change that the cluster refuses returns 409 with the reason.
pub fn operations() -> Vec<Operation> {
    let in_any_tailnet = [
        operation!(
            V1::getCluster,
            get,
            "/cluster",
            "Shows the health of each replica and the cluster's failure tolerance",
            status,
        )
        .description("Works without a quorum. In a hosted tailnet, the response omits the replicas."),
        Operation::get(
            "/network",
            "getNetwork",
            "Shows the DNS and relay settings that clients receive",
            network::show,
        )
        .description("Each value includes its source."),
    ];
    let others = vec![
        operation!(V1::listClusterEvents, get, "/cluster/events", "Lists cluster events", history::list)
            .description("Includes events that the responding replica has not replicated yet. Works without a quorum."),
        operation!(
            V1::getClusterActivity,
            get,
            "/cluster/activity",
            "Shows the cluster's recent activity",
            activity::show,
        )
        .description("Includes nodes online, write latency and relay traffic. Works without a quorum."),
        operation!(V1::getDebugBundle, get, "/cluster/debug-bundle", "Collects a debug bundle", debug_bundle::collect)
            .expensive()
            .description(
                "Contains the status, events, configuration and metrics of every reachable replica, without secrets. \
                 Works without a quorum.",
            ),
        operation!(V1::verifyCluster, get, "/cluster/verify", "Verifies that all replicas have the same data", verify)
            .expensive(),
        operation!(V1::addMember, post, "/cluster/member", "Adds a replica as a learner", add)
            .audits(&["replica.add"])
            .description("The request completes when the replica has caught up."),
        operation!(V1::promoteMember, post, "/cluster/member/{id}/promote", "Promotes a learner to a voter", promote)
            .audits(&["replica.promote"]),
        operation!(V1::removeMember, delete, "/cluster/member/{id}", "Permanently removes a replica", remove)
            .audits(&["replica.remove"]),
        operation!(
            V1::transferLeader,
            post,
            "/cluster/leader",
            "Transfers leadership to another replica",
            transfer_leadership,
        )
        .audits(&["leader.transfer"])
        .description("If `id` is omitted, the most up-to-date voter becomes the leader."),
        operation!(V1::skipLogEntry, post, "/cluster/skip", "Skips a log entry that crashes the replicas", skip_entry)
            .audits(&["cluster.skip"]),
        operation!(V1::confirmCluster, post, "/cluster/confirm", "Confirms a restored cluster as production", confirm)
            .audits(&["cluster.confirm"])
            .description(
                "Starts the work that a restored or recovered cluster holds back, such as DNS changes, webhooks and \
                 backups to shared storage. A rehearsal cannot be confirmed.",
            ),
        operation!(V1::rotateSecret, post, "/cluster/secret", "Switches to the new cluster secret", rotate)
            .audits(&["secret.rotate"])
            .description("All replicas must already be configured to accept the new secret."),
        operation!(V1::getBackup, get, "/cluster/snapshot", "Downloads an unencrypted backup", backup)
            .audits(&["backup.take"])
            .needs(Permission::TakeBackups)
            .description("The backup contains the server's private keys. Set `stale` to take one without a quorum."),
        operation!(V1::backUpNow, post, "/cluster/backups", "Saves a backup outside of the schedule", back_up_now)
            .audits(&["backup.request"])
            .needs(Permission::TakeBackups)
            .expensive()
            .description(
                "Uses the destination and key of the scheduled backups, and waits up to 15 seconds for the result.",
            ),
        Operation::post("/cluster/snapshot", "createBackup", "Downloads an encrypted backup", encrypted_backup::take)
            .audits(&["backup.take"])
            .needs(Permission::TakeBackups)
            .description(
                "The file has the same format as the output of `backup save`, and is verified before it is \
                 sent.",
            ),
    ];
    in_any_tailnet.into_iter().chain(within(Reach::CLUSTER, others)).collect()
}

#[derive(Deserialize, JsonSchema)]
struct AddMember {
    /// The replica's `cluster.id`.
    #[schemars(with = "formats::Id")]
    id: String,
    /// The host and port at which other replicas reach it.
    address: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct TransferLeader {
    /// The replica to transfer leadership to.
    #[schemars(with = "formats::IdOrEmpty")]
    id: Option<String>,
}

#[derive(JsonSchema, Serialize)]
struct LeaderAnswer {
    leader: u64,
}

#[derive(JsonSchema, Serialize)]
struct RequestedBackup {
    /// The verified backup. Absent while it is still being saved, in which case the cluster's status shows the result.
    #[serde(skip_serializing_if = "Option::is_none")]
    backup: Option<quorumscale_cluster::LastBackup>,
}

async fn back_up_now(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
) -> Result<Json<RequestedBackup>, OperationError> {
    Ok(Json(RequestedBackup { backup: cluster::back_up_now(&options, ctx).await? }))
}

const HELD_BACK_FOR_HOSTED: &str = "webhooks, email, the log stream, token refreshes and certificates are held back \
    until a cluster operator confirms this restored cluster as production";

const RENEWAL_OVERDUE: std::time::Duration = std::time::Duration::from_secs(14 * 24 * 60 * 60);

/// The status of the cluster, with details about the responding replica.
#[derive(Default, Deserialize, JsonSchema, Serialize)]
pub struct ClusterAnswer {
    #[serde(flatten)]
    pub status: ClusterStatus,
    /// The continuous archive, if a responding replica has written one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archive: Option<archive::ArchiveStatus>,
    /// The number of clients that have to log in again after a restore.
    pub stranded: usize,
    /// Whether the cluster is a copy that holds back its actions on other systems, because it is not confirmed as
    /// production.
    #[serde(default)]
    pub unconfirmed: bool,
    /// Whether the cluster is a rehearsal, which cannot be confirmed.
    #[serde(default)]
    pub rehearsal: bool,
    /// The number that orders the copies of the cluster, which is 0 for an original. Absent until a copy is confirmed,
    /// and in a hosted tailnet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generation: Option<u64>,
    /// The reason and the remedy, if a new cluster waits for a configured server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub forming: Option<String>,
    /// The reason and the remedy, if new clients cannot connect to the server URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub joins_fail: Option<String>,
    /// The reason and the remedy, if only some addresses of the server URL work.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub joins_degraded: Option<String>,
    /// The server URL that clients use.
    pub server_url: String,
    /// Whether clients and browsers reach this replica over TLS.
    pub has_tls: bool,
    /// When the TLS certificate expires (RFC 3339), if known.
    pub certificate_end: Option<String>,
    /// Whether the TLS certificate should have been renewed by now.
    pub certificate_overdue: bool,
    /// Whether the data still has the format of an earlier release, which a hold would keep.
    pub has_earlier_format: bool,
    /// The total number of nodes.
    pub nodes: usize,
    pub nodes_online: usize,
    /// Whether an access policy is set.
    pub has_policy: bool,
    /// Whether an application is published.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_apps: bool,
    /// Whether the policy has rules, and none of them lets everyone reach everything.
    #[serde(default)]
    pub restricts_access: bool,
    /// The number of pending requests and locked-out nodes in the caller's inbox.
    pub inbox: usize,
    /// The number of logins, nodes and SSH sessions awaiting approval, regardless of the caller's role.
    pub pending: usize,
    /// The direct URL of each replica. Omits replicas that browsers can reach only through the shared name.
    pub urls: Vec<ReplicaUrl>,
    /// The tailnet of the request, if the cluster has several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tailnet: Option<CurrentTailnet>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct ReplicaUrl {
    pub id: u64,
    pub url: String,
}

async fn status(
    State(options): State<Arc<Options>>,
    principal: Principal,
    local: Option<Extension<types::LocalSettings>>,
) -> Json<ClusterAnswer> {
    let view = options.cluster.view();
    let url = options.server_url.get().parse::<Uri>().unwrap_or_default();
    let host = url.host().unwrap_or_default();
    let from_ca = || {
        let own = view.certificates().filter(|(id, _)| id.host_name.eq_ignore_ascii_case(host));
        own.filter_map(|(_, certificate)| Some(certificate.issued.as_ref()?.not_after)).max()
    };
    let (mut status, archive) = match options.cluster.hosted_status() {
        Some(status) => (status, None),
        None => tokio::join!(options.cluster.status(), archive::status(&options.cluster)),
    };
    let copy = options.cluster.copy_status();
    if copy != CopyStatus::Confirmed && !options.cluster.tailnet().is_default() {
        status.warnings.push(HELD_BACK_FOR_HOSTED.into());
    }
    status.warnings.extend(quorumscale_admin::funnel::domains::problem(&view));
    let from_file = local.and_then(|Extension(local)| (local.certificate_end)());
    let end = from_file.or_else(from_ca);
    // A certificate of the short-lived profile is always close to its expiry.
    let is_renewing = from_file.is_none() && options.cluster.reported(Concern::Certificate).is_none();
    let now = Time::cluster_now().max(view.clock());
    Json(ClusterAnswer {
        status,
        archive,
        stranded: quorumscale_state::restoration::stranded(&view).count(),
        unconfirmed: copy != CopyStatus::Confirmed,
        rehearsal: copy == CopyStatus::Rehearsal,
        generation: generation::current(&view).filter(|_| options.cluster.tailnet().is_default()).map(|it| it.number),
        forming: options.cluster.formation_obstacle(),
        joins_fail: options.cluster.reported(Concern::JoinsFail),
        joins_degraded: options.cluster.reported(Concern::JoinsDegraded),
        server_url: options.server_url.get(),
        has_tls: options.has_tls,
        certificate_end: end.map(|end| end.to_string()),
        certificate_overdue: end.is_some_and(|end| end <= now || !is_renewing && end.since(now) < RENEWAL_OVERDUE),
        has_earlier_format: view.can_downgrade(),
        nodes: view.node_count(),
        nodes_online: view.online_count(),
        has_policy: view.policy().is_some_and(|policy| !policy.text.trim().is_empty()),
        has_apps: quorumscale_state::apps::exist(&view),
        restricts_access: options.policies.in_force(&view).restricts_access(),
        inbox: crate::inbox::pending_count(&view, &principal) + crate::people::access::pending_count(&view),
        pending: view.pending_logins(now).count()
            + view.pending_ssh_checks(now).count()
            + view.nodes_awaiting_approval().count(),
        urls: view.replicas().filter_map(|replica| own_url(&url, replica)).collect(),
        tailnet: CurrentTailnet::of(&options, &view, &principal),
    })
}

/// Derives a replica's direct URL from the shared server URL. Returns `None` for an HTTPS URL with a host name, because
/// its certificate is not valid for an IP address.
pub(super) fn own_url(shared: &Uri, replica: &Replica) -> Option<ReplicaUrl> {
    let (scheme, host) = (shared.scheme_str()?, shared.host()?);
    let is_address = host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    let address = replica.client_addresses.first().filter(|_| is_address || scheme == "http")?;
    let port = shared.port_u16().map_or_else(String::new, |port| format!(":{port}"));
    let host = if address.is_ipv6() { format!("[{address}]") } else { address.to_string() };
    Some(ReplicaUrl { id: replica.id.0, url: format!("{scheme}://{host}{port}") })
}

async fn verify(State(options): State<Arc<Options>>) -> Result<Json<Verification>, OperationError> {
    Ok(Json(options.cluster.verify().await?))
}

async fn add(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<AddMember>,
) -> Result<Json<types::Empty>, OperationError> {
    cluster::add_member(&options, ctx, replica(&body.id)?, body.address).await?;
    Ok(Json(types::Empty {}))
}

async fn promote(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(member): Path<String>,
) -> Result<Json<types::Empty>, OperationError> {
    cluster::promote_member(&options, ctx, replica(&member)?).await?;
    Ok(Json(types::Empty {}))
}

async fn remove(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(member): Path<String>,
) -> Result<Json<types::Empty>, OperationError> {
    cluster::remove_member(&options, ctx, replica(&member)?).await?;
    Ok(Json(types::Empty {}))
}

async fn transfer_leadership(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    OptionalBody(body): OptionalBody<TransferLeader>,
) -> Result<Json<LeaderAnswer>, OperationError> {
    let to = body.id.as_deref().filter(|id| !id.is_empty()).map(replica).transpose()?;
    Ok(Json(LeaderAnswer { leader: cluster::transfer_leadership(&options, ctx, to).await?.0 }))
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct SkipEntry {
    /// The entry that the status names.
    #[schemars(with = "formats::Id")]
    index: String,
    /// Also skips later commands of the same kind if they crash, until this replica restarts.
    #[serde(default)]
    same_kind: bool,
}

async fn skip_entry(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<SkipEntry>,
) -> Result<Json<crate::types::Empty>, OperationError> {
    cluster::skip_entry(&options, ctx, id("invalid log entry", &body.index)?, body.same_kind)
        .await
        .map(|()| Json(crate::types::Empty {}))
}

async fn confirm(State(options): State<Arc<Options>>, ctx: WriteContext) -> Result<Json<types::Empty>, OperationError> {
    cluster::confirm(&options, ctx).await?;
    Ok(Json(types::Empty {}))
}

async fn rotate(State(options): State<Arc<Options>>, ctx: WriteContext) -> Result<Json<Rotation>, OperationError> {
    cluster::rotate_secret(&options, ctx).await.map(Json)
}

async fn backup(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    AllowStale(stale): AllowStale,
    ReadState(view): ReadState,
) -> Result<Response, OperationError> {
    let parts = cluster::take_backup(&options, ctx, view, stale).await?;
    let body = Bytes::from_stream(tokio_stream::wrappers::ReceiverStream::new(parts));
    Ok(([(header::CONTENT_TYPE, "application/octet-stream")], body).into_response())
}

fn replica(text: &str) -> Result<ReplicaId, OperationError> {
    id("invalid replica id", text)
}
