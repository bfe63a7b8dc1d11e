//! Tailnet-wide settings: keys that a file can set and that the cluster can store.
//!
//! `catalog` defines each setting, and `value` checks a value against its kind. Rules that involve several keys are in
//! `build`, which the file and the stored values both go through (`source`).

pub(crate) mod catalog;
mod files;
mod source;
pub(crate) mod typed;
mod value;

pub use catalog::SECTIONS;
pub use files::{ComparedValue, ImportNote, Importable, SkipReason};
pub use source::{Resolved, Source, ValueSource};
pub use value::{InvalidValue, REDACTED};

use super::{keys, suggestion};
use std::collections::BTreeMap;

/// Values by key, in the form that [`Setting::parse`] returns.
pub type SettingValues = BTreeMap<&'static str, serde_json::Value>;

/// A group of related settings.
#[derive(Debug)]
pub struct Section {
    pub title: &'static str,
    pub access: Access,
    pub settings: &'static [Setting],
}

/// Who may change the settings of a section.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Admins, and OAuth clients with the scope for feature settings.
    Features,
    /// Admins and network admins.
    Network,
    /// Only admins, because these settings can grant roles or disclose the cluster's keys.
    Admin,
}

/// A tailnet-wide setting.
#[derive(Debug)]
pub struct Setting {
    pub key: &'static str,
    pub kind: Kind,
    pub default: DefaultValue,
    pub description: &'static str,
    /// The equivalent file-only key, which is ignored once this setting is stored in the cluster.
    pub replaces: Option<&'static str>,
}

/// The type of a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Boolean,
    /// A positive integer.
    Number,
    Duration,
    /// A duration that may be written in days.
    Expiry,
    Choice(&'static [&'static str]),
    Text,
    /// Text that is stored encrypted and never shown.
    Secret,
    /// An absolute path.
    Directory,
    List,
    /// A map, or a list of maps.
    Structure,
    /// A map of identity providers, which contains their client secrets.
    Providers,
    /// The text of a DERP map.
    RelayMap,
}

/// The value of a setting that is not set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DefaultValue {
    Unset,
    /// A fixed value, in environment variable syntax.
    Value(&'static str),
    /// A description of a default that depends on other keys.
    Derived(&'static str),
}

/// A key that is not a tailnet-wide setting.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnknownSetting {
    #[error("{0} is specific to each replica: set it in that replica's configuration file, and restart the replica")]
    PerReplica(&'static str),
    #[error("{key} can only be set in a file: use {instead}")]
    FileOnly { key: &'static str, instead: &'static str },
    #[error("unknown setting {key:?}: did you mean {nearest}?")]
    Misspelled { key: String, nearest: &'static str },
    #[error("unknown setting {0:?}: \"quorumscale settings list\" shows all of them")]
    Unknown(String),
}

impl Setting {
    /// Returns all settings.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        SECTIONS.iter().flat_map(|section| section.settings)
    }

    /// Returns the setting with exactly this key.
    pub fn find(key: &str) -> Option<&'static Self> {
        Self::all().find(|setting| setting.key == key)
    }

    /// Returns the setting that a user named, or an error with a suggestion.
    pub fn named(name: &str) -> Result<&'static Self, UnknownSetting> {
        /// No key is this long, and comparing a long name with every key would be slow.
        const LONGEST: usize = 80;
        let key: String = name.trim().chars().take(LONGEST).collect::<String>().to_ascii_lowercase();
        if let Some(setting) = Self::find(&key) {
            return Ok(setting);
        }
        if let Some(known) = keys::find(&key).filter(|known| known.is_supported()) {
            return Err(match Self::all().find(|setting| setting.replaces == Some(known.path)) {
                Some(setting) => UnknownSetting::FileOnly { key: known.path, instead: setting.key },
                None => UnknownSetting::PerReplica(known.path),
            });
        }
        let all = || Self::all().map(|setting| setting.key);
        let has_part = |known: &&str| known.split('.').any(|part| part == key);
        Err(match suggestion::nearest(&key, all()).or_else(|| all().find(has_part)) {
            Some(nearest) => UnknownSetting::Misspelled { key, nearest },
            None => UnknownSetting::Unknown(key),
        })
    }

    /// Returns who may change the setting.
    pub fn access(&self) -> Access {
        let section = SECTIONS.iter().find(|section| section.settings.iter().any(|setting| setting.key == self.key));
        section.map_or(Access::Admin, |section| section.access)
    }

    /// Returns true if the value has to be stored encrypted.
    pub fn has_secrets(&self) -> bool {
        matches!(self.kind, Kind::Secret | Kind::Providers) || self.is_dns_provider()
    }

    /// The released [`Kind`] has no variant for this map of credentials.
    fn is_dns_provider(&self) -> bool {
        self.key == catalog::key::DNS_CHALLENGE_PROVIDER.name()
    }

    /// Returns the default, if it is a fixed value.
    pub(super) fn default_text(&self) -> Option<&'static str> {
        match self.default {
            DefaultValue::Value(text) => Some(text),
            DefaultValue::Unset | DefaultValue::Derived(_) => None,
        }
    }
}

/// Returns true if the cluster can store this key.
pub fn is_tailnet_wide(key: &str) -> bool {
    Setting::find(key).is_some()
}
