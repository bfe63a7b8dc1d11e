//! Reads the tailnet-wide values of a file, and the files that it refers to, to import or compare them.

use super::{InvalidValue, Kind, Setting, SettingValues};
use crate::{ClientSecret, Config, Oidc, PolicySource};
use quorumscale_dns::parse_extra_records;
use quorumscale_util::text_file;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::{fmt, io};

/// The maximum size of a file that provides a setting.
const MAX_FILE: u64 = 4 << 20;
/// The longest value that a comparison shows.
const MAX_SHOWN: usize = 48;

/// The values that `settings import` stores.
#[derive(Debug, Default)]
pub struct Importable {
    pub values: SettingValues,
    pub notes: Vec<ImportNote>,
}

/// A value that is not imported, or that behaves differently afterward.
#[derive(Debug)]
pub enum ImportNote {
    Skipped(SkipReason),
    /// The setting gets the content of a file instead of its path.
    FileCopied {
        key: &'static str,
        path: PathBuf,
    },
}

impl fmt::Display for ImportNote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Skipped(reason) => write!(f, "Skipped {reason}"),
            Self::FileCopied { key, path } => {
                write!(
                    f,
                    "{key} gets the current content of {}. Later changes to that file have no effect",
                    path.display()
                )
            }
        }
    }
}

/// Why a value is not imported.
#[derive(Debug, thiserror::Error)]
pub enum SkipReason {
    #[error(transparent)]
    Invalid(#[from] InvalidValue),
    #[error("{key} {}: {error}", path.display())]
    Unreadable { key: &'static str, path: PathBuf, error: io::Error },
    #[error("oidc.providers: {}: {error}", path.display())]
    UnreadableClientSecret { path: PathBuf, error: io::Error },
    #[error("{key}: {reason}")]
    UnreadableSecret { key: &'static str, reason: String },
    #[error("{key}: more than one file is listed. Merge them, and run \"settings set {setting} --file FILE\"")]
    SeveralFiles { key: &'static str, setting: &'static str },
    #[error("{0}: the cluster already has a different value. Run \"quorumscale settings set {0} VALUE\" to change it")]
    Conflict(&'static str),
}

/// A value that should be the same on all replicas.
#[derive(Debug)]
pub struct ComparedValue {
    pub key: &'static str,
    /// The setting that overrides it.
    pub setting: Option<&'static str>,
    /// A human-readable description that never contains a secret.
    pub label: String,
    /// The content, if the label does not identify it.
    pub content: Option<String>,
    /// Whether it is normal that only some replicas have the value.
    pub optional: bool,
}

/// Returns true if a key names files whose content is the value of a setting.
pub(super) fn is_path(key: &str) -> bool {
    key.ends_with("_path") || key == "derp.paths"
}

/// Converts the content of the file that `key` names to a setting's value.
fn file_value(key: &str, content: String) -> Value {
    // A records file may have comments, which a setting's parser would misread as YAML.
    let is_jsonc = key == "dns.extra_records_path" && serde_json::from_str::<Value>(&content).is_err();
    let records = is_jsonc.then(|| parse_extra_records(&content).ok()).flatten();
    records.and_then(|records| serde_json::to_value(records).ok()).unwrap_or_else(|| content.into())
}

impl Config {
    /// Returns the tailnet-wide values of this file. The content of a file that it refers to replaces the path.
    pub fn importable_settings(&self) -> Importable {
        let mut found = Importable::default();
        for setting in Setting::all() {
            let value = self.portable_value(setting, &mut found.notes);
            match value.and_then(|value| Ok(value.map(|value| setting.parse(&value)).transpose()?)) {
                Ok(value) => found.values.extend(value.map(|value| (setting.key, value))),
                Err(reason) => found.notes.push(ImportNote::Skipped(reason)),
            }
        }
        found
    }

    fn portable_value(&self, setting: &Setting, notes: &mut Vec<ImportNote>) -> Result<Option<Value>, SkipReason> {
        let given = self
            .source
            .value(setting)
            .map(|(value, _)| value)
            .filter(|value| setting.kind == Kind::Text || value != "");
        match (&self.referenced_files(setting)[..], setting.replaces) {
            ([path], Some(key)) => {
                let content = read(path).map_err(|error| SkipReason::Unreadable { key, path: path.clone(), error })?;
                notes.push(ImportNote::FileCopied { key: setting.key, path: path.clone() });
                return Ok(Some(file_value(key, content)));
            }
            ([_, _, ..], Some(key)) => return Err(SkipReason::SeveralFiles { key, setting: setting.key }),
            _ => {}
        }
        match (setting.kind, given) {
            (Kind::Directory, Some(Value::String(path))) => {
                Ok(self.source.reader().absolute(&path).to_str().map(Value::from))
            }
            (Kind::Providers, Some(providers)) => self.with_client_secrets(providers).map(Some),
            (Kind::DnsProvider, Some(fields)) => {
                let unreadable = |reason| SkipReason::UnreadableSecret { key: setting.key, reason };
                self.source.reader().with_secrets(fields).map(Some).map_err(unreadable)
            }
            (_, given) => Ok(given),
        }
    }

    fn with_client_secrets(&self, mut providers: Value) -> Result<Value, SkipReason> {
        for (name, section) in providers.as_object_mut().into_iter().flatten() {
            let Some((path, section)) = self.client_secret_file(name).zip(section.as_object_mut()) else { continue };
            let secret = read(&path).map_err(|error| SkipReason::UnreadableClientSecret { path, error })?;
            section.retain(|key, _| !key.to_ascii_lowercase().starts_with("client_secret"));
            section.insert("client_secret".into(), secret.trim().into());
        }
        Ok(providers)
    }

    fn client_secret_file(&self, provider: &str) -> Option<PathBuf> {
        match &self.oidc.iter().find(|rules| rules.name.eq_ignore_ascii_case(provider))?.client_secret {
            ClientSecret::File(path) => Some(path.clone()),
            ClientSecret::Text(_) => None,
        }
    }

    /// Returns the files that provide the value of a setting.
    pub fn referenced_files(&self, setting: &Setting) -> Vec<PathBuf> {
        match setting.replaces {
            Some("dns.extra_records_path") => self.dns.extra_records_path.iter().cloned().collect(),
            Some("oidc.client_secret_path") => self.client_secret_file(Oidc::DEFAULT_NAME).into_iter().collect(),
            Some("derp.paths") => self.derp.paths.clone(),
            Some(key) if is_path(key) => self.source.reader().clone().path(key).into_iter().collect(),
            _ => Vec::new(),
        }
    }

    /// Returns the values of this file that differ from the defaults and that all replicas should agree on.
    pub fn compared_values(&self) -> Vec<ComparedValue> {
        // Each replica can have its own URL and its own directory for backups.
        let shared =
            Setting::all().filter(|setting| !["server_url", "cluster.backup.directory"].contains(&setting.key));
        let mut values: Vec<_> = shared.flat_map(|setting| self.compared(setting)).collect();
        if let PolicySource::File(path) = &self.policy {
            let mode = ComparedValue {
                key: "policy.mode",
                setting: None,
                label: "file".into(),
                content: None,
                optional: false,
            };
            values.push(mode);
            values.extend(path.iter().map(|path| of_files("policy.path", None, std::slice::from_ref(path))));
        }
        values.extend(self.dns.challenge_command.iter().map(|program| ComparedValue {
            key: "dns.challenge_command",
            setting: None,
            label: if program.is_file() { "set" } else { "missing" }.into(),
            content: None,
            optional: false,
        }));
        values
    }

    fn compared(&self, setting: &'static Setting) -> Option<ComparedValue> {
        // A cluster can save backups on only some of its replicas.
        let optional = setting.key.starts_with("cluster.backup.");
        let files = self.referenced_files(setting);
        if let Some(key) = setting.replaces.filter(|_| !files.is_empty()) {
            return Some(ComparedValue { optional, ..of_files(key, Some(setting.key), &files) });
        }
        let (mut value, _) = self.source.value(setting)?;
        let is_empty = value == "" || value == Value::Array(Vec::new()) || value == Value::Object(Default::default());
        if setting.default_value().map_or(is_empty, |default| default == value) {
            return None;
        }
        if setting.kind == Kind::Providers {
            value = self.with_client_secrets(value).unwrap_or_else(|_| "unreadable".into());
        }
        let shown = Some(setting.display(&value)).filter(|text| !setting.has_secrets() && text.len() <= MAX_SHOWN);
        let content = shown.is_none().then(|| value.to_string());
        let label = shown.unwrap_or_else(|| "value".into());
        Some(ComparedValue { key: setting.key, setting: Some(setting.key), label, content, optional })
    }
}

fn of_files(key: &'static str, setting: Option<&'static str>, paths: &[PathBuf]) -> ComparedValue {
    let lines = |text: String| text.trim().lines().collect::<Vec<_>>().join("\n");
    let content = paths.iter().map(|path| read(path).map(lines)).collect::<Result<Vec<_>, _>>().ok();
    let label = if content.is_some() { "content" } else { "the file is missing or unreadable" };
    ComparedValue { key, setting, label: label.into(), content: content.map(|texts| texts.join("\n")), optional: false }
}

fn read(path: &Path) -> io::Result<String> {
    let metadata = std::fs::metadata(path)?;
    if !metadata.is_file() || metadata.len() > MAX_FILE {
        let message = format!("must be a regular file of at most {} MiB", MAX_FILE >> 20);
        return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
    }
    text_file::read(path)
}
