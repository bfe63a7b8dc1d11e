//! Applies `oidc.trust_usernames` to the names that an earlier release or an import stored.

use super::{DiscoveredProvider, Oidc};
use quorumscale_cluster::WriteError;
use quorumscale_config::Usernames;
use quorumscale_state::people::addresses::{has_provisioned_name, numbered_name};
use quorumscale_state::people::provider_id::is_from;
use quorumscale_state::{AuditAuthor, Command, Origin, State, User};
use std::time::Duration;

/// An import, or a replica with an older release, can add such names at any time.
const REVIEW_INTERVAL: Duration = Duration::from_secs(10);

impl Oidc {
    /// Periodically looks for names that resemble unverified addresses while this replica is the leader. Replaces them
    /// if usernames are untrusted, because their users may never log in again. Logs a warning if the setting is absent.
    pub(super) async fn review_names(&self, idp: &DiscoveredProvider) {
        if idp.rules.usernames == Usernames::Trusted {
            return;
        }
        let cluster = &self.environment.cluster;
        let mut has_warned = false;
        loop {
            tokio::time::sleep(REVIEW_INTERVAL).await;
            if !cluster.is_leader() {
                continue;
            }
            let view = cluster.view();
            if idp.rules.usernames == Usernames::Untrusted {
                if let Err(error) = self.rename_unverified_users(idp).await {
                    tracing::warn!(%error, "failed to replace a user name that looks like an address");
                }
            } else if !has_warned && let Some(user) = view.users().find(|user| needs_review(&view, user, idp)) {
                has_warned = true;
                tracing::warn!(
                    provider = idp.rules.name,
                    example = user.name,
                    "the policy matches user names that look like addresses but are not verified. Set \
                     oidc.trust_usernames to true if the provider assigns them, or to false if users choose them"
                );
            }
        }
    }

    pub(super) async fn rename_unverified_users(&self, idp: &DiscoveredProvider) -> Result<(), WriteError> {
        let cluster = &self.environment.cluster;
        let view = cluster.view();
        for user in view.users().filter(|user| needs_review(&view, user, idp)) {
            let origin = Origin::new(format!("oidc {}", idp.rules.issuer), "trust_usernames");
            let name = numbered_name(&view, user.id);
            cluster
                .acting_as(AuditAuthor::Provider)
                .submit(origin.into(), Command::RenameUser { id: user.id, name })
                .await?;
        }
        Ok(())
    }
}

fn needs_review(state: &State, user: &User, idp: &DiscoveredProvider) -> bool {
    user.has_unverified_address_as_name()
        && !has_provisioned_name(state, user)
        && is_from(&user.provider_id, &idp.rules.issuer)
}
