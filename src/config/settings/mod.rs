//! The declarations of the configuration keys, and tailnet-wide settings, which the cluster can also store.
//!
//! `catalog` declares the tailnet-wide settings, and `per_replica` the other keys. `value` converts a value from the
//! API to its stored form, and `validate` checks a value against its declaration. Rules that involve several keys are
//! in `build`. The file and the stored values both go through the last two (`source`).

pub(crate) mod catalog;
mod declaration;
mod files;
mod list;
pub(crate) mod per_replica;
mod secret_files;
mod source;
pub(crate) mod typed;
mod validate;
mod value;

pub use catalog::SECTIONS;
pub use declaration::Setting;
pub use files::{ComparedValue, ImportNote, Importable, SkipReason};
pub use source::{Resolved, Source, ValueSource};
pub use typed::Values;
pub use value::{InvalidValue, REDACTED};

use super::{keys, suggestion};
use std::collections::BTreeMap;

/// Values by key, in the form that [`Setting::parse`] returns.
pub type SettingValues = BTreeMap<&'static str, serde_json::Value>;

/// A group of related settings.
#[derive(Debug)]
pub struct Section {
    pub title: &'static str,
    /// The title in the console, if it differs.
    pub label: Option<&'static str>,
    manual: &'static str,
    pub access: Access,
    pub settings: &'static [&'static Setting],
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
    /// Text that is stored encrypted and never shown. A file or the environment can give it as `file:PATH`.
    Secret,
    /// An absolute path.
    Directory,
    /// A path that may be relative to the file. Only for per-replica keys.
    Path,
    /// `IP:PORT`. Only for per-replica keys.
    ListenAddr,
    List,
    /// A map, or a list of maps.
    Structure,
    /// A map of identity providers, which contains their client secrets.
    Providers,
    /// A DNS provider's name and credentials.
    DnsProvider,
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
    /// Returns all tailnet-wide settings.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        SECTIONS.iter().flat_map(|section| section.settings).copied()
    }

    /// Returns the tailnet-wide settings, followed by the per-replica keys.
    pub(crate) fn declared() -> impl Iterator<Item = &'static Self> {
        Self::all().chain(per_replica::ALL.iter().copied())
    }

    /// Returns the tailnet-wide setting with exactly this key.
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
        self.section().map_or(Access::Admin, |section| section.access)
    }

    /// Returns the page of the manual that explains a tailnet-wide setting, such as `guides/dns#records`.
    pub fn manual_link(&self) -> Option<&'static str> {
        self.manual.or_else(|| Some(self.section()?.manual))
    }

    fn section(&self) -> Option<&'static Section> {
        SECTIONS.iter().find(|section| section.settings.iter().any(|setting| setting.key == self.key))
    }

    /// Returns true if the value has to be stored encrypted.
    pub fn has_secrets(&self) -> bool {
        matches!(self.kind, Kind::Secret | Kind::Providers | Kind::DnsProvider)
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
