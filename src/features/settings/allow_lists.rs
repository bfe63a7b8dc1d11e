//! Applies the `oidc.allowed_*` lists to the users who have already logged in.

use super::TailnetSettings;
use crate::Consequences;
use quorumscale_cluster::{WriteContext, WriteError};
use quorumscale_config::{Config, LiveConfig, Oidc, Usernames};
use quorumscale_state::{AllowLists, Command, FileSettings, Origin, ProviderLists, State, UserAccess};
use quorumscale_util::boxed;
use std::time::Duration;

const RETRY: Duration = Duration::from_millis(500);
/// How often a replica with outdated lists checks whether the other replicas' files have come to agree.
const RECHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The prefixes of the keys that the lists are derived from.
const KEYS: [&str; 3] = ["oidc.allowed_", "oidc.providers", "oidc.trust_usernames"];

pub(crate) fn of(config: &Config) -> ProviderLists {
    let lowercase = |list: &[String]| list.iter().map(|entry| entry.to_ascii_lowercase()).collect();
    let lists = |provider: &Oidc| AllowLists {
        domains: lowercase(&provider.allowed_domains),
        users: lowercase(&provider.allowed_users),
        groups: provider.allowed_groups.iter().cloned().collect(),
        trusts_usernames: provider.usernames == Usernames::Trusted,
        is_open_to_public: provider.is_open_to_public(),
    };
    ProviderLists(config.oidc.iter().map(|provider| (provider.issuer.clone(), lists(provider))).collect())
}

impl TailnetSettings {
    /// Applies this replica's lists when it starts, which covers its file, and whenever they change. Never returns.
    pub async fn follow_allow_lists(self, config: LiveConfig) {
        let follow = async |lists: ProviderLists| {
            let mut applied = self.cluster.applied();
            while !lists.0.is_empty() {
                // An admin can hold the previous format for days.
                while !self.cluster.view().has_current_rules() && applied.changed().await.is_ok() {}
                match self.apply_unless_outdated().await {
                    Ok(true) => return,
                    Ok(false) => tokio::time::sleep(RECHECK_INTERVAL).await,
                    Err(error) => tracing::debug!(%error, "failed to apply the allowed lists to existing users"),
                }
                tokio::time::sleep(RETRY).await;
            }
        };
        crate::restart_on_change(config, of, follow).await;
    }

    /// Applies this replica's lists, and returns true. If its file may be outdated, only adds the lists of new providers.
    pub(crate) async fn apply_unless_outdated(&self) -> Result<bool, WriteError> {
        let view = self.cluster.linearizable().await?;
        let (lists, ignored) = self.lists_for_state(&self.stored(&view), &view);
        let (kept, this, state) = (lists.clone().or_stored(&view), self.clone(), view.clone());
        // Writing restored lists back could undo a concurrent change that unsets one of them.
        let is_outdated = !ignored.is_empty() && self.edited_lists.is_empty()
            || kept != lists && boxed::spawn_blocking(move || this.may_be_outdated(&state)).await.unwrap_or(true);
        let context = Origin::new("settings", "oidc.allowed_*").into();
        self.write_allow_lists(&context, &view, if is_outdated { kept } else { lists }).await?;
        Ok(!is_outdated && ignored.is_empty())
    }

    /// Returns true if another replica's file has other lists, and this replica is new or its own have not been edited.
    /// Its file may then come from an old image.
    fn may_be_outdated(&self, view: &State) -> bool {
        let relevant = |report: &FileSettings| {
            let mut report = report.clone();
            report.retain(|key, _| {
                KEYS.iter().any(|prefix| key.starts_with(prefix)) && view.stored_setting(key).is_none()
            });
            report
        };
        let own = relevant(&self.summarize_file());
        let others = view.replicas().filter(|replica| replica.id != self.cluster.id());
        let is_disputed =
            others.filter_map(|replica| view.file_settings(replica.id)).any(|other| relevant(other) != own);
        is_disputed && self.previous_report.as_deref().is_none_or(|previous| relevant(previous) == own)
    }

    pub(crate) async fn apply_allow_lists(&self, context: &WriteContext) -> Result<(), WriteError> {
        self.apply_lists_since(context, &self.cluster.view()).await
    }

    /// Applies the current lists. Those that were unset since `before` fall back to this replica's file.
    async fn apply_lists_since(&self, context: &WriteContext, before: &State) -> Result<(), WriteError> {
        let view = self.cluster.linearizable().await?;
        self.write_allow_lists(context, &view, self.lists_for_state(&self.stored(&view), before).0).await
    }

    async fn write_allow_lists(
        &self,
        context: &WriteContext,
        view: &State,
        lists: ProviderLists,
    ) -> Result<(), WriteError> {
        if view.has_current_rules() && lists.are_new(view) {
            let context = WriteContext { idempotency_key: None, ..context.clone() };
            self.cluster.submit(context, Command::SetAllowLists(lists)).await?;
        }
        Ok(())
    }

    /// Ends the access that a change has taken away, so that it is gone when the caller gets a response.
    pub(crate) async fn enforce(&self, context: &WriteContext, view: &State, consequences: &Consequences) {
        let mut result = self.apply_lists_since(context, view).await;
        // The previous release has no command for lists, and doesn't disable the users of a removed provider.
        let users = consequences.losing_access.iter().filter(|_| !view.has_current_rules());
        for user in users.filter_map(|it| view.user(it.id)) {
            let access = UserAccess { disabled: true, ..user.access.clone() };
            let command = Command::SetUserAccess { user: user.id, access, token: None, used_token: None };
            let context = WriteContext { idempotency_key: None, ..context.clone() };
            result = result.and(self.cluster.submit(context, command).await.map(drop));
        }
        if let Err(error) = result {
            tracing::warn!(%error, "failed to apply the oidc settings to existing users");
        }
    }
}
