//! Reports in `cluster status` what leavers have left behind that an admin may not expect.

use quorumscale_cluster::{Cluster, Concern};
use quorumscale_state::State;
use quorumscale_state::people::assets::AssetId;
use quorumscale_state::people::{directory, local_user, notice_expiry, suspension};
use std::time::Duration;

/// Listing the credentials scans all of them.
const INTERVAL: Duration = Duration::from_secs(3);

/// Runs until the future is dropped.
pub async fn run(cluster: Cluster) {
    let mut applied = cluster.applied();
    loop {
        let view = cluster.view();
        cluster.report(Concern::OrphanedCredentials, problem(&view).or_else(|| second_user(&view)));
        drop(view);
        if applied.changed().await.is_err() {
            return std::future::pending().await;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Finds someone who was disabled as a local user, but still has a user from a provider. Earlier releases allowed that.
fn second_user(view: &State) -> Option<String> {
    let mut disabled = view
        .users()
        .filter(|user| user.suspended && user.provider_id.is_empty() && directory::user(view, user.id).is_none());
    disabled.find_map(|user| {
        let other = *local_user::duplicates(view, user).first()?;
        Some(format!(
            "user {} is disabled, but user {} has the same address: offboard the second if they have left, or else \
             delete the first",
            user.id, other.id
        ))
    })
}

fn problem(view: &State) -> Option<String> {
    let tokens = directory::all(view).filter(|(_, directory)| directory.token.is_some());
    let token_effect = "a SCIM token is suspended, so people who leave are not deactivated";
    let destinations = [
        (AssetId::BackupBucket, "the backup bucket is suspended, so backups are saved only on the replicas"),
        (AssetId::LogStream, "the log stream is suspended, so audit log entries are not sent"),
        (AssetId::MailServer, "the mail server is suspended, so email is not sent"),
    ];
    let suspended: Vec<_> = tokens
        .map(|(domain, _)| (AssetId::ScimToken(domain.into()), token_effect))
        .chain(destinations)
        .filter(|(id, _)| suspension::is_suspended(view, id))
        .map(|(id, effect)| format!("{effect}: run \"quorumscale users adopt {id}\""))
        .collect();
    if !suspended.is_empty() {
        return Some(suspended.join("; "));
    }
    let end = notice_expiry::next_deadline(view)?;
    Some(format!(
        "some credentials or nodes stop working at {end} unless you adopt them: see \"quorumscale users orphans\""
    ))
}
