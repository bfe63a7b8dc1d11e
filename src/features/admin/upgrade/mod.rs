//! Starts, cancels and finishes an upgrade of all replicas. `src/server/upgrade` carries it out.

pub mod calls;
pub mod source;

pub use quorumscale_release::{CHECKSUMS, MAX_MANIFEST_SIZE, SIGNATURE};

use crate::error::OperationError;
use crate::{Options, write};
use calls::{CheckRelease, ReleasePart};
use futures::future::join_all;
use quorumscale_cluster::WriteContext;
use quorumscale_state::upgrade::{self, Member, Phase, Plan, UpgradeConflict, UpgradeEdit};
use quorumscale_state::{Command, ReplicaId};
use source::ReleaseUrl;
use std::time::Duration;

pub const DEFAULT_WAIT: Duration = Duration::from_hours(1);
/// The held format can keep security fixes off, so the wait has a limit.
const MAX_WAIT: Duration = Duration::from_hours(7 * 24);
const STARTING: &str = "starting the upgrade";

pub enum Release {
    Url(String),
    /// The caller uploads the packages afterward.
    Uploaded(CheckRelease),
}

/// Starts an upgrade, if every replica is healthy and trusts the release. Does nothing if that release is being
/// installed or is installed, so the call can be repeated.
pub async fn start(
    options: &Options,
    ctx: WriteContext,
    release: Release,
    wait: Duration,
    skips_backup: bool,
) -> Result<(), OperationError> {
    if wait > MAX_WAIT {
        let text = format!("the waiting period of {} seconds is too long: the maximum is 7 days", wait.as_secs());
        return Err(OperationError::bad_request(text));
    }
    let (url, signed) = match release {
        Release::Uploaded(signed) => (None, signed),
        Release::Url(url) => {
            let signed = download_manifest(options, &url).await;
            (Some(url), signed.map_err(|error| OperationError::bad_request(STARTING).because(error))?)
        }
    };
    let view = options.cluster.linearizable().await?;
    let (status, members) = calls::observe(&options.cluster).await;
    if let Some(latest) = upgrade::latest(&view) {
        let is_same = latest.plan.checksums == signed.checksums;
        let is_installed = status.members.iter().all(|member| member.version == latest.plan.version);
        match latest.phase {
            Phase::Finished if is_same && is_installed => return Ok(()),
            Phase::Finished | Phase::RolledBack | Phase::Abandoned => {}
            phase if is_same && phase != Phase::RollingBack => return Ok(()),
            _ => return Err(refused(UpgradeConflict::Active(latest.plan.version.clone()))),
        }
    }
    let version = verify(options, &members, &signed).await?;
    if let Some(problem) = members.iter().find_map(Member::problem) {
        return Err(refused(format!("{problem}: see \"quorumscale cluster status\"")));
    }
    if status.backup.is_none() && !skips_backup {
        return Err(refused(
            "no replica saves backups: set cluster.backup.enabled to true, or save one yourself and pass --skip-backup",
        ));
    }
    let CheckRelease { checksums, signature } = signed;
    let from_version = env!("CARGO_PKG_VERSION").into();
    let plan = Plan { version, from_version, checksums, signature, url, wait_seconds: wait.as_secs(), skips_backup };
    write(options, ctx, STARTING, Command::Upgrade(UpgradeEdit::Start(plan))).await.map(drop)
}

fn refused(reason: impl std::fmt::Display) -> OperationError {
    OperationError::conflict(STARTING).because(reason)
}

async fn download_manifest(options: &Options, url: &str) -> Result<CheckRelease, source::DownloadError> {
    let url = ReleaseUrl::new(&options.outbound, url)?;
    Ok(CheckRelease { checksums: url.text(CHECKSUMS).await?, signature: url.text(SIGNATURE).await? })
}

/// Returns the release's version. Each replica has its own pinned keys and platform, so all of them are asked.
async fn verify(options: &Options, members: &[Member], signed: &CheckRelease) -> Result<String, OperationError> {
    let ids: Vec<ReplicaId> = members.iter().map(|member| member.id).collect();
    let checks: Vec<_> = ids.iter().map(|id| options.cluster.call(*id, signed)).collect();
    let mut version = None;
    for (id, checked) in ids.iter().zip(join_all(checks).await) {
        let checked = checked.map_err(|_| refused(format!("replica {id} does not respond: start or remove it")))?;
        version = Some(checked.map_err(|reason| refused(format!("replica {id}: {reason}")))?);
    }
    version.ok_or_else(|| refused("this replica is not a member of the cluster: use another one"))
}

/// Passes a part of a package on to every replica, so that consecutive parts can arrive at different ones.
pub async fn upload(options: &Options, part: ReleasePart) -> Result<(), OperationError> {
    const UPLOADING: &str = "uploading the release";
    if upgrade::active(&*options.cluster.linearizable().await?).is_none() {
        return Err(OperationError::conflict(UPLOADING).because(UpgradeConflict::Inactive));
    }
    let ids: Vec<ReplicaId> = options.cluster.peer_addresses().into_iter().map(|(id, _)| id).collect();
    let calls: Vec<_> = ids.iter().map(|id| options.cluster.call(*id, &part)).collect();
    for (id, stored) in ids.iter().zip(join_all(calls).await) {
        if let Err(reason) = stored.unwrap_or_else(|_| Err("it did not respond in time: try again".into())) {
            return Err(OperationError::conflict(UPLOADING).because(format!("replica {id}: {reason}")));
        }
    }
    Ok(())
}

pub async fn cancel(options: &Options, ctx: WriteContext, abandons: bool) -> Result<(), OperationError> {
    write(options, ctx, "canceling the upgrade", Command::Upgrade(UpgradeEdit::Cancel { abandons })).await.map(drop)
}

/// Ends the waiting period. Writes nothing without an active upgrade, because a format that an admin holds may not
/// have the command.
pub async fn finish(options: &Options, ctx: WriteContext) -> Result<(), OperationError> {
    if upgrade::active(&*options.cluster.linearizable().await?).is_none() {
        return Ok(());
    }
    write(options, ctx, "finishing the upgrade", Command::Upgrade(UpgradeEdit::Finish)).await.map(drop)
}
