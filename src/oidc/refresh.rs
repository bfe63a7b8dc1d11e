//! The leader asks the providers about users periodically, with their refresh tokens.

use super::provider::ProviderError;
use super::{DiscoveredProvider, Oidc, access_rules, user_access};
use crate::cluster::WriteError;
use crate::sensitive::Sensitive;
use crate::state::{Command, Origin, RefreshToken, UserAccess, UserId};
use futures::StreamExt;
use std::time::Duration;

/// How often the leader looks for users who are due. Failed refreshes are repeated as often.
const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// Requests to one provider at a time.
const CONCURRENCY: usize = 4;
const WRITE_RETRY: Duration = Duration::from_secs(1);

impl Oidc {
    /// Refreshes the users of a provider while this replica leads.
    pub(super) async fn refresh_users(&self, via: &DiscoveredProvider) {
        let Some(interval) = via.rules.refresh_interval else { return };
        let cluster = &self.environment.cluster;
        loop {
            tokio::time::sleep(interval.clamp(Duration::from_secs(1), POLL_INTERVAL)).await;
            let is_due =
                |token: &RefreshToken| token.issuer == via.rules.issuer && token.refreshed + interval <= self.now();
            let due: Vec<UserId> =
                cluster.view().refresh_tokens().filter(|(_, token)| is_due(token)).map(|(user, _)| user).collect();
            futures::stream::iter(due)
                .for_each_concurrent(CONCURRENCY, |user| async move {
                    if cluster.is_leader()
                        && let Some(command) = self.refresh(via, user).await
                    {
                        self.store(via, command).await;
                    }
                })
                .await;
        }
    }

    /// Returns what is to be stored. If the provider fails, the user keeps their access: its outage must not become one of
    /// the tailnet.
    async fn refresh(&self, via: &DiscoveredProvider, user: UserId) -> Option<Command> {
        // Some providers accept a token only once, so it has to be the newest one.
        let view = self.environment.cluster.linearizable().await.ok()?;
        let (stored, known) = (view.refresh_token(user)?, &view.user(user)?.access);
        let secret = Sensitive::new(self.refresh_tokens.open::<String>(&stored.sealed)?.1);
        let command = |access, token| {
            Some(Command::SetUserAccess { user, access, token, used_token: Some(stored.sealed.clone()) })
        };
        let disable = |why: &str| {
            tracing::warn!(%user, why, "a user is disabled until their next login");
            count("disabled");
            command(UserAccess { disabled: true, ..UserAccess::default() }, None)
        };
        let fail = |error: ProviderError| {
            tracing::warn!(%user, issuer = via.rules.issuer, %error, "a user could not be refreshed, and keeps their access");
            count("failed");
        };
        let tokens = match via.provider.refresh(&via.client(), &secret).await {
            Err(ProviderError::Refused(why)) if why.starts_with("invalid_grant") => return disable(&why),
            other => other.map_err(fail).ok()?,
        };
        let next = if tokens.refresh_token.is_empty() { &secret } else { &tokens.refresh_token };
        let token = self.seal_refresh_token(via, &stored.subject, next)?;
        match via.provider.refreshed_claims(&via.client(), &tokens, &stored.subject, self.now()).await.map_err(fail) {
            Ok(claims) => match access_rules::check(&claims, &via.rules) {
                Err(denied) => disable(denied.name()),
                Ok(()) => {
                    count("confirmed");
                    command(user_access::of(&claims, &via.rules), Some(token))
                }
            },
            Err(()) => command(known.clone(), Some(RefreshToken { refreshed: stored.refreshed, ..token })),
        }
    }

    /// Repeats the write until there is a quorum, because the provider may have replaced the old token.
    async fn store(&self, via: &DiscoveredProvider, command: Command) {
        let origin = Origin::new(format!("oidc {}", via.rules.issuer), "refresh");
        while let Err(WriteError::Unavailable(_)) =
            self.environment.cluster.write_once(origin.clone().into(), command.clone()).await
        {
            tokio::time::sleep(WRITE_RETRY).await;
        }
    }

    /// Returns `None` if there is no token, or the provider's users are not refreshed.
    pub(super) fn seal_refresh_token(
        &self,
        via: &DiscoveredProvider,
        subject: &str,
        token: &str,
    ) -> Option<RefreshToken> {
        (via.rules.refresh_interval.is_some() && !token.is_empty()).then(|| RefreshToken {
            issuer: via.rules.issuer.clone(),
            subject: subject.into(),
            sealed: self.refresh_tokens.seal(&token).1,
            refreshed: self.now(),
        })
    }
}

fn count(outcome: &'static str) {
    metrics::counter!("quorumscale_oidc_refreshes_total", "outcome" => outcome).increment(1);
}
