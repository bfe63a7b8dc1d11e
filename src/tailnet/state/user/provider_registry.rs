//! The identity providers that the replicas use. A provider's users lose access when it is removed, because nothing
//! confirms them anymore.

use crate::{AuthKeyId, ReplicaId, State, User};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A replica's providers. Each is named by the prefix of its users' provider IDs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderReport {
    pub replica: ReplicaId,
    pub providers: BTreeSet<String>,
    /// Providers that a change of the settings has removed from all replicas, including those that are down.
    pub removed_everywhere: BTreeSet<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProviderRegistry {
    used: BTreeSet<(String, ReplicaId)>,
    /// The newest auth key at the time of each removal. An admin can still create new keys for these users.
    removed: BTreeMap<String, AuthKeyId>,
}

impl State {
    /// Returns the registry after a report, or `None` if the report changes nothing.
    pub(crate) fn providers_after(&self, report: &ProviderReport) -> Option<ProviderRegistry> {
        let before = self.tables.providers.get(&()).cloned().unwrap_or_default();
        let mut after = ProviderRegistry::clone(&before);
        after.used.retain(|(provider, replica)| {
            *replica != report.replica
                && self.replica(*replica).is_some()
                && !report.removed_everywhere.contains(provider)
        });
        after.used.extend(report.providers.iter().map(|provider| (provider.clone(), report.replica)));
        after.removed.extend(before.used.iter().map(|(provider, _)| (provider.clone(), self.last_auth_key())));
        after.removed.retain(|provider, _| after.used.iter().all(|(used, _)| used != provider));
        (after != *before).then_some(after)
    }

    /// Returns true if a report has a provider that is new to the settings, or to the replica's file.
    pub(crate) fn adds_provider(&self, report: &ProviderReport) -> bool {
        let used = || self.tables.providers.get(&()).into_iter().flat_map(|registry| &registry.used);
        let counts = |replica: ReplicaId| replica == report.replica || !report.removed_everywhere.is_empty();
        // A new replica has replaced nothing.
        used().any(|(_, replica)| counts(*replica))
            && report.providers.iter().any(|new| !used().any(|(old, replica)| old == new && counts(*replica)))
    }

    /// Returns true if a report would change the state.
    pub fn needs_provider_report(&self, report: &ProviderReport) -> bool {
        self.providers_after(report).is_some()
    }

    /// Returns the providers that any replica has reported.
    pub fn used_providers(&self) -> BTreeSet<String> {
        let used = self.tables.providers.get(&()).into_iter().flat_map(|registry| &registry.used);
        used.map(|(provider, _)| provider.clone()).collect()
    }

    /// Returns the newest auth key from before the removal of a user's provider, if it has been removed.
    pub(crate) fn provider_removal(&self, user: &User) -> Option<AuthKeyId> {
        self.provider_of(user)?.1
    }

    /// Returns the prefix of a user's provider, with its removal.
    pub fn provider_of(&self, user: &User) -> Option<(&String, Option<AuthKeyId>)> {
        let registry = self.tables.providers.get(&())?;
        let removed = registry.removed.iter().map(|(provider, key)| (provider, Some(*key)));
        let all = registry.used.iter().map(|(provider, _)| (provider, None)).chain(removed);
        // One issuer's URL can be a prefix of another's.
        all.filter(|(provider, _)| user.provider_id.starts_with(*provider)).max_by_key(|(provider, _)| provider.len())
    }

    pub(crate) fn last_auth_key(&self) -> AuthKeyId {
        AuthKeyId(self.tables.counters.get(&()).map_or(0, |counters| counters.pre_auth_keys))
    }
}
