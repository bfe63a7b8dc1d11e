//! Changes the cluster's members and secret, and audits downloads of backups and recordings.

use crate::audit::{AdminActions, admin_action};
use crate::error::OperationError;
use crate::{Options, write};
use bytes::Bytes;
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::invite::{InvitationRequest, IssuedInvitation};
use quorumscale_cluster::{LastBackup, Rotation, Unavailable};
use quorumscale_limits::MinimumRate;
use quorumscale_limits::workers::Workers;
use quorumscale_recorder::RecordingId;
use quorumscale_state::people::under_notice;
use quorumscale_state::restoration::{self, CopyStatus, RestorationEdit};
use quorumscale_state::{AuditValues, Command, InvitationStep, ReplicaId, State as View};
use quorumscale_util::boxed;
use std::io;
use std::sync::Arc;
use tokio::sync::mpsc;

pub async fn add_member(
    options: &Options,
    ctx: WriteContext,
    id: ReplicaId,
    address: String,
) -> Result<(), OperationError> {
    let recorder = AdminActions::begin(options, ctx, "replica.add", format!("replica {id}"), &address).await?;
    recorder.end(options.cluster.add(id, address).await).await?;
    Ok(())
}

pub async fn promote_member(options: &Options, ctx: WriteContext, id: ReplicaId) -> Result<(), OperationError> {
    let recorder = AdminActions::begin(options, ctx, "replica.promote", format!("replica {id}"), "").await?;
    recorder.end(options.cluster.promote(id).await).await?;
    Ok(())
}

pub async fn remove_member(options: &Options, ctx: WriteContext, id: ReplicaId) -> Result<(), OperationError> {
    let recorder = AdminActions::begin(options, ctx, "replica.remove", format!("replica {id}"), "").await?;
    let removed = options.cluster.remove(id).await;
    match removed {
        // A replica that has removed itself can no longer write to the audit log.
        Ok(_) if id == options.cluster.id() => {}
        other => drop(recorder.end(other).await?),
    }
    Ok(())
}

/// Transfers leadership. The transfer is audited afterward, under the new leader, because a leader that cannot write to
/// its disk must still be able to step down.
pub async fn transfer_leadership(
    options: &Options,
    ctx: WriteContext,
    to: Option<ReplicaId>,
) -> Result<ReplicaId, OperationError> {
    let leader = options.cluster.transfer_leader(to).await?;
    AdminActions::record(options, &ctx, None, admin_action("leader.transfer", format!("replica {leader}"), "")).await;
    Ok(leader)
}

/// Nothing can be written before the entry is skipped, so the caller is audited afterward.
pub async fn skip_entry(
    options: &Options,
    ctx: WriteContext,
    index: u64,
    same_kind: bool,
) -> Result<(), OperationError> {
    let skipped = quorumscale_cluster::crashes::skip_entry(&options.cluster, index, same_kind).await;
    skipped.map_err(|error| OperationError::conflict(error.to_string()))?;
    let action = admin_action(
        "cluster.skip",
        format!("log entry {index}"),
        if same_kind { "and others of its kind that crash" } else { "" },
    );
    // The replicas may already be waiting at another entry.
    let origin = ctx.origin.unwrap_or_else(|| quorumscale_state::Origin::new("unknown", "unknown"));
    options.journal.audit(options.cluster.caller_noting(Default::default()), origin, action).await;
    Ok(())
}

pub async fn rotate_secret(options: &Options, ctx: WriteContext) -> Result<Rotation, OperationError> {
    let recorder = AdminActions::begin(options, ctx, "secret.rotate", "cluster secret".into(), "").await?;
    let rotated = options.cluster.rotate_secret().await;
    let secret = rotated.as_ref().map(|rotation| rotation.secret.to_string()).unwrap_or_default();
    Ok(recorder.details(format!("to {secret}")).end(rotated).await?)
}

/// Confirms a restored or recovered cluster as production. Does nothing in a cluster that already is.
pub async fn confirm(options: &Options, ctx: WriteContext) -> Result<(), OperationError> {
    if restoration::status(&*options.cluster.linearizable().await?) == CopyStatus::Confirmed {
        return Ok(());
    }
    write(options, ctx, "confirming the cluster", Command::Restoration(RestorationEdit::Confirm)).await.map(drop)
}

pub async fn invite(
    options: &Options,
    ctx: WriteContext,
    request: InvitationRequest,
) -> Result<IssuedInvitation, OperationError> {
    Ok(options.cluster.invite(ctx, request).await?)
}

pub async fn revoke_invitation(options: &Options, ctx: WriteContext, id: u64) -> Result<(), OperationError> {
    let command = Command::AdvanceInvitation { id: id.to_string(), step: InvitationStep::Revoke };
    write(options, ctx, "revoking invitation", command).await.map(drop)
}

/// Checks that the caller may receive the server's keys. No command decides this, because a download is only noted.
pub(crate) fn check_download(options: &Options, root: &View, action: &str) -> Result<(), OperationError> {
    let caller = options.cluster.caller_noting(AuditValues::default());
    under_notice::check_download(root, &caller).map_err(|refused| OperationError::refused(action, &refused))
}

/// Returns the parts of a backup. It contains the server's keys, so it is audited first. If that fails (no quorum, or a
/// full disk), only a stale backup continues, and is recorded in the server log instead.
pub async fn take_backup(
    options: &Options,
    ctx: WriteContext,
    view: Arc<View>,
    stale: bool,
) -> Result<mpsc::Receiver<io::Result<Bytes>>, OperationError> {
    /// Each has a thread and a compressor, and keeps an old state in memory.
    static BACKUPS: Workers = Workers::new("backups", 2, 16).one_per_principal();
    check_download(options, &view, "taking a backup")?;
    let slot = BACKUPS.enter().await?;
    let mut parts = options.cluster.backup(view).ok_or(Unavailable::NoQuorum)?;
    let admin_action = admin_action("backup.take", "the whole state and the server's keys", "");
    match stale {
        true => AdminActions::record(options, &ctx, None, admin_action).await,
        false => AdminActions::record_or_fail(options, &ctx, None, admin_action).await?,
    }
    let (sender, receiver) = mpsc::channel(1);
    boxed::spawn(async move {
        let mut rate = MinimumRate::default();
        while let Some(part) = parts.recv().await {
            let bytes = part.as_ref().map_or(0, Bytes::len);
            if !rate.send(&sender, part, bytes).await {
                drop((slot, parts));
                return drop(sender.send(Err(io::ErrorKind::TimedOut.into())).await);
            }
        }
    });
    Ok(receiver)
}

/// Saves a backup outside of the schedule. Returns `None` if it is still running.
pub async fn back_up_now(options: &Options, ctx: WriteContext) -> Result<Option<LastBackup>, OperationError> {
    AdminActions::record_or_fail(options, &ctx, None, admin_action("backup.request", "the whole state", "")).await?;
    Ok(options.cluster.back_up_now().await?)
}

/// Audits the viewing of an SSH recording, which must not start unless this succeeds.
pub async fn start_playback(options: &Options, ctx: WriteContext, id: &RecordingId) -> Result<(), OperationError> {
    AdminActions::record_or_fail(options, &ctx, None, admin_action("playback.start", id.to_string(), "")).await
}
