//! Stores tailnet-wide settings in the cluster, and merges them with this replica's configuration file.
//!
//! [`quorumscale_config::settings`] defines the settings. The `change` module validates a change against the resulting
//! configuration and writes it as a single command. On every replica, the `follow` module then rebuilds the
//! configuration and publishes it as a [`LiveConfig`](quorumscale_config::LiveConfig).
//!
//! # Design
//!
//! `src/config/settings/catalog.rs` defines every tailnet-wide setting once. The state stores their values without
//! interpreting them, and secrets are encrypted with the data key. Each replica merges these values into its own
//! configuration and runs the configuration file parser on the result, so the file and the API share one set of rules.
//! A change is validated the same way before it is written, and the command records the version of the settings that it
//! was validated against. The result is published as a `LiveConfig`. Request handlers read the current value, and
//! background tasks restart when the settings that they use change.
//!
//! Commands depend on a few settings and must have the same outcome on every replica. Address ranges, the base domain,
//! the default key expiry and the ephemeral timeout are therefore always in the state, starting with the values in the
//! first replica's configuration file. Until `devices.approval` is stored in the cluster, each replica's record
//! contains the value from its configuration file, and approval is required if any replica enables it.
//!
//! Each replica also reports the tailnet-wide values in its configuration file, with a keyed fingerprint in place of
//! secrets and long values. `cluster status` compares these reports.
//!
//! | Key in the file | Setting in the cluster |
//! |---|---|
//! | `dns.extra_records_path` | `dns.extra_records` |
//! | `derp.paths` | `derp.map` |
//! | `oidc.client_secret_path` | `oidc.client_secret` |
//! | `cluster.backup.key_path` | `cluster.backup.key` |
//! | `console.admins`, `console.viewers` | `oidc.roles.admin`, `oidc.roles.auditor` |
//!
//! A replica that joins by invitation gets the settings from the cluster. A tailnet-wide key is copied to the new
//! replica's configuration file only if the key has not been imported, or if the file would be invalid without it.

#![forbid(unsafe_code)]

mod advice;
mod allow_lists;
mod change;
mod consequences;
mod core_record;
mod drift;
mod examples;
mod follow;
mod initial;
mod reseal;
mod restored_lists;
#[cfg(test)]
mod tests;

pub use change::{ChangeError, ChangeProblem, Changes, Imported};
pub use consequences::{AffectedUser, Consequences, RemovedProvider};
pub use core_record::core_settings;
pub use follow::restart_on_change;
pub use initial::INITIAL_SETTINGS;
pub use quorumscale_state::setting_rules::{MAX_NAMESERVERS, MAX_SEARCH_DOMAINS};

use futures::future::BoxFuture;
use quorumscale_cluster::Cluster;
use quorumscale_config::settings::{Resolved, Setting, SettingValues, ValueSource};
use quorumscale_config::{Config, Key, Oidc, SettingValue};
use quorumscale_state::{FileSettings, State, StoredValue};
use quorumscale_util::sensitive::Sensitive;
use serde_json::Value;
use std::sync::Arc;

/// The purpose label used when encrypting secrets.
const SEALED_FOR: &str = "settings";

/// A handle for reading and changing tailnet-wide settings. Cloning is cheap.
#[derive(Clone)]
pub struct TailnetSettings {
    cluster: Cluster,
    /// This replica's configuration without the stored settings.
    file: Arc<Config>,
    /// The values that this replica reported before it started, or `None` if it is new.
    previous_report: Option<Arc<FileSettings>>,
    /// The keys with `allowed_*` lists that were edited in the file since that report.
    edited_lists: Vec<&'static str>,
    provider_check: Option<ProviderCheck>,
    virtual_ip_check: VirtualIpCheck,
    /// Held while a change is validated and written.
    writing: Arc<tokio::sync::Mutex<()>>,
}

/// Checks an identity provider, given its settings and `server_url`. Returns the reason why logins would fail.
pub type ProviderCheck = Arc<dyn Fn(Oidc, String) -> BoxFuture<'static, Option<String>> + Send + Sync>;

/// Returns the reason why this replica cannot hold a virtual IP, if there is one.
pub type VirtualIpCheck = fn(std::net::IpAddr) -> Option<String>;

/// The current value of a setting on this replica.
#[derive(Debug)]
pub struct CurrentValue {
    /// `None` if the setting is unset, has a derived default, or comes from another file.
    pub value: Option<Value>,
    pub source: ValueSource,
    /// The value in this replica's file or environment, if the cluster overrides it with a different one.
    pub overridden: Option<Value>,
    /// The files that provide the value.
    pub files: Vec<std::path::PathBuf>,
}

impl TailnetSettings {
    /// Creates a handle for a replica whose local configuration is `file`.
    pub fn new(cluster: Cluster, file: Config) -> Self {
        let view = cluster.view();
        let settings = Self {
            previous_report: view.file_settings(cluster.id()).cloned().map(Arc::new),
            edited_lists: Vec::new(),
            cluster,
            file: Arc::new(file),
            provider_check: None,
            virtual_ip_check: |_| None,
            writing: Arc::default(),
        };
        Self { edited_lists: settings.find_edited_lists(&view), ..settings }
    }

    /// Returns a handle that writes through `cluster`, which is a caller's handle for the same tailnet.
    pub fn through(&self, cluster: &Cluster) -> Self {
        Self { cluster: cluster.clone(), ..self.clone() }
    }

    /// Warns when an identity provider fails `check` after a change of its issuer or credentials.
    pub fn with_provider_check(
        self,
        check: impl Fn(Oidc, String) -> BoxFuture<'static, Option<String>> + Send + Sync + 'static,
    ) -> Self {
        Self { provider_check: Some(Arc::new(check)), ..self }
    }

    /// Warns about a new virtual IP that fails `check`.
    pub fn with_virtual_ip_check(self, check: VirtualIpCheck) -> Self {
        Self { virtual_ip_check: check, ..self }
    }

    /// Returns this replica's configuration without the stored settings.
    pub fn file_config(&self) -> &Config {
        &self.file
    }

    /// Returns all settings with their current values.
    pub fn list(&self, view: &State) -> Vec<(&'static Setting, CurrentValue)> {
        let mut stored = self.stored(view);
        Setting::all().map(|setting| (setting, self.current(setting, stored.remove(setting.key)))).collect()
    }

    /// Returns the current value of one setting.
    pub fn value(&self, view: &State, key: &str) -> Option<Value> {
        self.value_of(view, Setting::find(key)?)
    }

    /// Returns the value of a setting, or the type's default if it has none.
    pub fn get<T: SettingValue>(&self, view: &State, key: Key<T>) -> T {
        self.find(view, key).unwrap_or_default()
    }

    /// Returns the value of a setting, unless it is unset or has a derived default.
    pub fn find<T: SettingValue>(&self, view: &State, key: Key<T>) -> Option<T> {
        T::of(self.value_of(view, key.setting)?)
    }

    fn value_of(&self, view: &State, setting: &Setting) -> Option<Value> {
        let core = view.settings().and_then(|record| core_record::values(record).remove(setting.key));
        self.current(setting, core.or_else(|| self.decode(setting, view.stored_setting(setting.key)?))).value
    }

    fn current(&self, setting: &Setting, stored: Option<Value>) -> CurrentValue {
        let (configured, files) = (self.file.source.value(setting), self.file.referenced_files(setting));
        let only = |value, source| CurrentValue { value, source, overridden: None, files: Vec::new() };
        match (stored, configured) {
            (Some(stored), configured) => CurrentValue {
                overridden: configured.map(|(value, _)| value).filter(|value| *value != stored),
                ..only(Some(stored), ValueSource::Cluster)
            },
            (None, _) if !files.is_empty() => CurrentValue { files, ..only(None, ValueSource::File) },
            (None, Some((value, source))) => only(Some(value), source),
            (None, None) => only(setting.default_value(), ValueSource::Default),
        }
    }

    /// Returns the stored values, with their secrets decrypted.
    fn stored(&self, view: &State) -> SettingValues {
        // A newer release may have stored settings that this one does not support.
        let known = view.stored_settings().filter_map(|(key, value)| Some((Setting::find(key)?, value)));
        let mut values: SettingValues =
            known.filter_map(|(setting, value)| Some((setting.key, self.decode(setting, value)?))).collect();
        values.extend(view.settings().into_iter().flat_map(|record| core_record::values(record)));
        values
    }

    fn decode(&self, setting: &Setting, value: &StoredValue) -> Option<Value> {
        match value {
            StoredValue::Text(text) => setting.parse(&text.as_str().into()).ok(),
            StoredValue::Json(json) => serde_json::from_str(json).ok(),
            StoredValue::Sealed(sealed) => serde_json::from_slice(&self.cluster.unseal(SEALED_FOR, sealed)?).ok(),
        }
    }

    /// Encodes a value for storage. Returns `None` if it contains secrets and the cluster's keys are unavailable.
    fn encode(&self, setting: &Setting, value: &Value) -> Option<StoredValue> {
        Some(match value {
            _ if setting.is_sealed(value) => {
                StoredValue::Sealed(self.cluster.seal(SEALED_FOR, Sensitive::new(value.to_string()).as_bytes())?)
            }
            Value::Array(_) | Value::Object(_) => StoredValue::Json(value.to_string()),
            Value::String(text) => StoredValue::Text(text.clone()),
            Value::Null | Value::Bool(_) | Value::Number(_) => StoredValue::Text(value.to_string()),
        })
    }

    fn resolve(&self, stored: &SettingValues) -> Resolved {
        self.resolve_over(stored, &self.cluster.view())
    }

    /// Builds the configuration that results if `stored` replaces the settings of `view`.
    fn resolve_over(&self, stored: &SettingValues, view: &State) -> Resolved {
        let mut resolved = self.file.source.resolve(stored);
        self.limit_to_restored_lists(&mut resolved.config, stored, view);
        // These defaults depend on tailnet-wide settings, but the listeners can't change without a restart.
        resolved.config.derp.server.clone_from(&self.file.derp.server);
        resolved.config.cluster.client_addresses.clone_from(&self.file.cluster.client_addresses);
        resolved.config.limits = self.file.limits;
        resolved
    }

    /// Returns the part of this replica's configuration that a joining replica inherits.
    pub fn for_joining_replica(&self) -> Sensitive<String> {
        let stored = self.stored(&self.cluster.view());
        let shared = self.file.source.for_joining_replica(&stored, &self.resolve(&stored).config);
        let report = |error| tracing::warn!("the joining replica cannot copy this replica's configuration: {error}");
        Sensitive::new(shared.map_err(report).unwrap_or_default())
    }
}
