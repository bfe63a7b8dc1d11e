//! Tailnet-wide settings that are stored in the cluster. The `config` crate interprets them.

use super::{Nameserver, Settings, State};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The record of a stored setting. Like all records, it is a struct, so that later releases can add fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredSetting {
    pub value: StoredValue,
}

/// The value of a stored setting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoredValue {
    /// A scalar value in canonical form.
    Text(String),
    /// A list or a map, as JSON.
    Json(String),
    /// JSON that contains a secret, encrypted under the cluster's data key.
    Sealed(String),
}

/// An atomic change to one or more settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsEdit {
    /// The [`State::settings_version`] that the change was validated against.
    pub version: u64,
    /// The new values, by key. `None` unsets a value.
    pub values: BTreeMap<String, Option<StoredValue>>,
    /// Present if the change affects the settings that commands depend on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub core: Option<Box<CoreChange>>,
    /// The name servers from [`DnsEdit::AddNameserver`](super::DnsEdit::AddNameserver) that the new values replace.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_nameservers: Vec<Nameserver>,
}

/// A change to the [`Settings`] record. An import or `dns set-domain` can also modify the record, so the edit includes
/// both the old and the new version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CoreChange {
    pub before: Settings,
    pub after: Settings,
}

impl State {
    /// Returns a number that increases with every [`SettingsEdit`].
    pub fn settings_version(&self) -> u64 {
        self.tables.settings_version.get(&()).map_or(0, |version| **version)
    }

    /// Returns the stored settings, sorted by key.
    pub fn stored_settings(&self) -> impl Iterator<Item = (&str, &StoredValue)> {
        self.tables.stored_settings.iter().map(|(key, setting)| (key.as_str(), &setting.value))
    }

    /// Returns the stored value of a setting, if it has one.
    pub fn stored_setting(&self, key: &str) -> Option<&StoredValue> {
        self.tables.stored_settings.get(key).map(|setting| &setting.value)
    }

    /// Returns the stored value of a setting if it is a scalar and not a secret.
    pub fn setting_text(&self, key: &str) -> Option<String> {
        match self.stored_setting(key)? {
            StoredValue::Text(text) => Some(text.clone()),
            StoredValue::Json(_) | StoredValue::Sealed(_) => None,
        }
    }
}
