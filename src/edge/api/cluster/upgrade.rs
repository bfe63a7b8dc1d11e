//! Upgrades of all replicas.

use crate::rest::body::{Body, OptionalBody};
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::route::operation;
use crate::{Options, types};
use axum::extract::State;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::upgrade::calls::{self, CheckRelease, ReleasePart};
use quorumscale_admin::upgrade::{self as operations, Release};
use quorumscale_cluster::WriteContext;
use quorumscale_config::key;
use quorumscale_state::upgrade::{self, Duty, Member, Phase, Upgrade};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// Returns the operations on upgrades.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::getUpgrade, get, "/cluster/upgrade", "Shows the progress of the latest upgrade", show)
            .description("Works without a quorum."),
        operation!(V1::startUpgrade, post, "/cluster/upgrade", "Upgrades all replicas to a signed release", start)
            .audits(&["upgrade.start"])
            .expensive()
            .description(
                "Pass either `url`, or `checksums` and `signature`. In the second case, upload each replica's \
                 `missingFile` afterward. Repeating the request for the same release changes nothing.",
            ),
        operation!(V1::uploadRelease, post, "/cluster/upgrade/parts", "Uploads a part of a release's package", upload)
            .not_audited("the start of the upgrade is audited, and only its signed packages are installed"),
        operation!(V1::cancelUpgrade, post, "/cluster/upgrade/cancel", "Rolls back the active upgrade", cancel)
            .audits(&["upgrade.cancel", "upgrade.abandon"])
            .description("After a failed upgrade, this dismisses the warning in the cluster's status."),
        operation!(V1::finishUpgrade, post, "/cluster/upgrade/finish", "Ends an upgrade's waiting period", finish)
            .audits(&["upgrade.finish"])
            .description("Afterward, the replicas cannot go back. Does nothing if no upgrade is active."),
    ]
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct StartUpgrade {
    /// The URL of the directory that contains the release's files. Every replica downloads from it.
    url: Option<String>,
    /// The contents of the release's `SHA256SUMS`.
    checksums: Option<String>,
    /// The contents of the release's `SHA256SUMS.minisig`.
    signature: Option<String>,
    /// How long all replicas run the release before the upgrade is finished. The default is an hour, and the maximum is 7
    /// days.
    wait_seconds: Option<u32>,
    skip_backup: bool,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct CancelUpgrade {
    /// Stops a rollback that cannot complete, and leaves each replica on its current release.
    abandon: bool,
}

/// The latest upgrade, and the source of new releases.
#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct UpgradeStatus {
    /// The value of `upgrade.release_url`.
    pub release_url: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<UpgradeProgress>,
}

/// The progress of an upgrade.
#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct UpgradeProgress {
    /// Whether the upgrade is in progress.
    pub active: bool,
    /// The location of the backup from before the first restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<String>,
    /// Why the upgrade failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// The earliest time at which the waiting period ends (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finishes: Option<String>,
    pub phase: UpgradePhase,
    /// Empty once the upgrade has ended.
    pub replicas: Vec<UpgradeReplica>,
    /// When the upgrade started (RFC 3339).
    pub started: String,
    /// A description of the phase.
    pub summary: String,
    /// The release that is being installed.
    pub version: String,
}

/// The phase of an upgrade.
#[derive(Clone, Copy, Deserialize, JsonSchema, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum UpgradePhase {
    Staging,
    BackingUp,
    Installing,
    Waiting,
    Finishing,
    Finished,
    RollingBack,
    RolledBack,
    Abandoned,
}

/// A replica's part in an upgrade.
#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct UpgradeReplica {
    pub id: u64,
    /// The package that has to be uploaded for this replica.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing_file: Option<String>,
    /// Why the replica failed, or is not healthy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// A short description, such as `staged` or `upgraded`.
    pub state: String,
    /// The release that the replica runs. Empty if it doesn't respond.
    pub version: String,
}

async fn show(State(options): State<Arc<Options>>) -> Json<UpgradeStatus> {
    Json(status(&options).await)
}

async fn start(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<StartUpgrade>,
) -> Result<Json<UpgradeStatus>, OperationError> {
    let release = match (body.url, body.checksums, body.signature) {
        (Some(url), None, None) => Release::Url(url),
        (None, Some(checksums), Some(signature)) => Release::Uploaded(CheckRelease { checksums, signature }),
        _ => return Err(OperationError::bad_request("specify either url, or both checksums and signature")),
    };
    let wait = body.wait_seconds.map_or(operations::DEFAULT_WAIT, |seconds| Duration::from_secs(seconds.into()));
    operations::start(&options, ctx, release, wait, body.skip_backup).await?;
    Ok(Json(status(&options).await))
}

async fn upload(
    State(options): State<Arc<Options>>,
    Body(part): Body<ReleasePart>,
) -> Result<Json<types::Empty>, OperationError> {
    operations::upload(&options, part).await?;
    Ok(Json(types::Empty {}))
}

async fn cancel(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    OptionalBody(body): OptionalBody<CancelUpgrade>,
) -> Result<Json<UpgradeStatus>, OperationError> {
    operations::cancel(&options, ctx, body.abandon).await?;
    Ok(Json(status(&options).await))
}

async fn finish(State(options): State<Arc<Options>>, ctx: WriteContext) -> Result<Json<types::Empty>, OperationError> {
    operations::finish(&options, ctx).await?;
    Ok(Json(types::Empty {}))
}

async fn status(options: &Options) -> UpgradeStatus {
    let latest = upgrade::latest(&options.cluster.view()).cloned();
    let is_active = latest.as_ref().is_some_and(|upgrade| upgrade.is_active());
    let members = if is_active { calls::observe(&options.cluster).await.1 } else { Vec::new() };
    let upgrade = latest.map(|upgrade| progress(&upgrade, &members));
    UpgradeStatus { release_url: options.setting(key::UPGRADE_RELEASE_URL), upgrade }
}

fn progress(upgrade: &Upgrade, members: &[Member]) -> UpgradeProgress {
    let version = &upgrade.plan.version;
    let (phase, summary) = match upgrade.phase {
        Phase::Staging => (UpgradePhase::Staging, format!("Staging {version} on every replica")),
        Phase::BackingUp => (UpgradePhase::BackingUp, format!("Saving a backup before installing {version}")),
        Phase::Installing(id) => (UpgradePhase::Installing, format!("Installing {version} on replica {id}")),
        Phase::Waiting => (UpgradePhase::Waiting, format!("All replicas run {version}, and can still go back")),
        Phase::Finishing => (UpgradePhase::Finishing, format!("Waiting for every replica to keep {version}")),
        Phase::Finished => (UpgradePhase::Finished, format!("The upgrade to {version} is finished")),
        Phase::RollingBack => (UpgradePhase::RollingBack, format!("Rolling back the upgrade to {version}")),
        Phase::RolledBack => (UpgradePhase::RolledBack, format!("The upgrade to {version} was rolled back")),
        Phase::Abandoned => (UpgradePhase::Abandoned, format!("The upgrade to {version} was left incomplete")),
    };
    let finishes = upgrade.changed + Duration::from_secs(upgrade.plan.wait_seconds);
    UpgradeProgress {
        active: upgrade.is_active(),
        backup: upgrade.backup.clone(),
        failure: upgrade.failure.clone(),
        finishes: (upgrade.phase == Phase::Waiting).then(|| finishes.to_string()),
        phase,
        replicas: members.iter().map(|member| replica(upgrade, member)).collect(),
        started: upgrade.started.to_string(),
        summary,
        version: version.clone(),
    }
}

fn replica(upgrade: &Upgrade, member: &Member) -> UpgradeReplica {
    let duty = upgrade.duty(member.id);
    // A report from before the upgrade describes an earlier one.
    let current = member.report.as_ref().filter(|report| report.revision >= upgrade.id);
    let state = match (current, duty) {
        (None, Duty::Install | Duty::Revert) => "restarting",
        (None, _) if member.report.is_none() => "not responding",
        (Some(report), Duty::Revert) if report.has_release || report.is_installing => "going back",
        (Some(report), _) if report.has_release => "upgraded",
        (Some(report), _) if report.failure.is_some() => "failed",
        (Some(report), _) if report.is_installing => "installing",
        (Some(_), Duty::Revert | Duty::Commit | Duty::Nothing) => "not upgraded",
        (Some(report), _) if report.is_staged => "staged",
        _ => "staging",
    };
    UpgradeReplica {
        id: member.id.0,
        missing_file: current.and_then(|report| report.missing_file.clone()),
        problem: current.and_then(|report| report.failure.clone().or_else(|| report.problem.clone())),
        state: state.into(),
        version: member.report.as_ref().map(|report| report.version.clone()).unwrap_or_default(),
    }
}
