//! Keeps the `oidc.allowed_*` lists of a restored or recovered cluster.
//!
//! Such a cluster has no other replica to compare a configuration file with, so the file may be older or newer than the
//! data. Until a list is edited in the file or stored as a setting, the state keeps its own, and logins must match both.

use super::{TailnetSettings, allow_lists};
use quorumscale_config::settings::SettingValues;
use quorumscale_config::{Config, Oidc, key};
use quorumscale_state::{FileSettings, ProviderLists, State, generation};
use std::collections::BTreeSet;

const DOMAINS: &str = key::OIDC_ALLOWED_DOMAINS.name();
const USERS: &str = key::OIDC_ALLOWED_USERS.name();
const GROUPS: &str = key::OIDC_ALLOWED_GROUPS.name();
const PROVIDERS: &str = key::OIDC_PROVIDERS.name();
const ISSUER: &str = key::OIDC_ISSUER.name();

/// Combines a list in the state with the one in the file.
type Merge = fn(&BTreeSet<String>, &BTreeSet<String>) -> Vec<String>;

fn only_restored(restored: &BTreeSet<String>, _: &BTreeSet<String>) -> Vec<String> {
    restored.iter().cloned().collect()
}

/// Returns the entries that both lists admit. An empty list admits everyone, so it cannot be the result of a conflict.
fn in_both(restored: &BTreeSet<String>, own: &BTreeSet<String>) -> Vec<String> {
    match (restored.is_empty(), restored.is_disjoint(own)) {
        (true, _) => own.iter().cloned().collect(),
        (false, true) => only_restored(restored, own),
        (false, false) => restored.intersection(own).cloned().collect(),
    }
}

impl TailnetSettings {
    /// Returns the keys with lists that were edited in the file while this replica was stopped.
    pub(super) fn find_edited_lists(&self, view: &State) -> Vec<&'static str> {
        let Some(previous) = self.previous_report.as_deref() else { return Vec::new() };
        let current = self.summarize_file();
        // A provider that appears together with its lists may have been copied from an old file.
        let had = |key: &str| previous.contains_key(key) || view.stored_setting(key).is_some();
        let summary = |report: &FileSettings, key: &str| report.get(key).map(|value| value.summary.clone());
        [(DOMAINS, ISSUER), (USERS, ISSUER), (GROUPS, ISSUER), (PROVIDERS, PROVIDERS)]
            .into_iter()
            .filter(|&(key, provider)| had(provider) && summary(previous, key) != summary(&current, key))
            .map(|(key, _)| key)
            .collect()
    }

    /// Limits logins to the users whom the restored lists admit too. `config` must be built from `stored`.
    pub(super) fn limit_to_restored_lists(&self, config: &mut Config, stored: &SettingValues, view: &State) {
        self.merge_lists(config, stored, view, in_both);
    }

    /// Returns the lists that the state should have if `stored` replaces the settings of `view`, and the keys whose
    /// values in the file are not used for them.
    pub(super) fn lists_for_state(
        &self,
        stored: &SettingValues,
        view: &State,
    ) -> (ProviderLists, BTreeSet<&'static str>) {
        let mut config = self.file.source.resolve(stored).config;
        let ignored = self.merge_lists(&mut config, stored, view, only_restored);
        (allow_lists::of(&config), ignored)
    }

    /// Merges the lists of `view` into those that may be outdated in `config`, and returns the keys that differed.
    fn merge_lists(
        &self,
        config: &mut Config,
        stored: &SettingValues,
        view: &State,
        merge: Merge,
    ) -> BTreeSet<&'static str> {
        let mut replaced = BTreeSet::new();
        let Some(restored) = view.allow_lists().filter(|_| generation::takeover(view).is_some()) else {
            return replaced;
        };
        let configured = allow_lists::of(config);
        // A key that only `view` stores is being unset, which asks for the file's value.
        let is_doubtful = |key: &'static str| {
            !stored.contains_key(key) && view.stored_setting(key).is_none() && !self.edited_lists.contains(&key)
        };
        for provider in &mut config.oidc {
            let (Some(kept), Some(own)) = (restored.0.get(&provider.issuer), configured.0.get(&provider.issuer)) else {
                continue;
            };
            let has_own_keys = provider.name == Oidc::DEFAULT_NAME;
            for (key, list, kept, own) in [
                (DOMAINS, &mut provider.allowed_domains, &kept.domains, &own.domains),
                (USERS, &mut provider.allowed_users, &kept.users, &own.users),
                (GROUPS, &mut provider.allowed_groups, &kept.groups, &own.groups),
            ] {
                let key = if has_own_keys { key } else { PROVIDERS };
                if kept != own && is_doubtful(key) {
                    *list = merge(kept, own);
                    replaced.insert(key);
                }
            }
        }
        replaced
    }

    /// Returns a warning if the restored lists differ from those in this replica's file.
    pub(super) fn restored_lists_warning(&self, view: &State) -> Option<String> {
        generation::takeover(view)?;
        let keys = Vec::from_iter(self.lists_for_state(&self.stored(view), view).1);
        (!keys.is_empty()).then(|| {
            format!(
                "{}: this replica's file differs from the restored or recovered data, and either may be outdated. Logins \
                 must match both. Set the right list with \"quorumscale settings set\", or edit it in the file and \
                 restart the replica",
                keys.join(", ")
            )
        })
    }
}
