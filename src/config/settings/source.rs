//! Applies stored settings on top of a replica's file.

use super::{SECTIONS, Setting, SettingValues};
use crate::load::{self, Environment, LoadError, Notice};
use crate::reader::Reader;
use crate::tree::Value as Tree;
use crate::{Config, build, new_replica};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The unparsed values of a replica's file and environment.
#[derive(Clone)]
pub struct Source(Arc<Inner>);

struct Inner {
    reader: Reader,
    file: Option<PathBuf>,
    environment: Environment,
}

/// Where the value of a setting comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ValueSource {
    Cluster,
    Environment,
    File,
    Default,
}

/// The result of combining a file with stored settings.
#[derive(Debug)]
pub struct Resolved {
    /// Invalid values are replaced with defaults.
    pub config: Config,
    /// The problems that would prevent a replica from starting.
    pub problems: Vec<String>,
    /// The problems with values that are ignored in a file, and that the cluster refuses to store.
    pub ignored: Vec<String>,
    pub warnings: Vec<String>,
}

impl Source {
    pub(crate) fn new(reader: &Reader, file: Option<&Path>, environment: &Environment) -> Self {
        Self(Arc::new(Inner {
            reader: reader.clone(),
            file: file.map(Path::to_owned),
            environment: environment.clone(),
        }))
    }

    /// Returns the configuration that a hosted tailnet starts from. It inherits nothing from the file or the
    /// environment, which have the default tailnet's settings and secrets.
    pub fn for_hosted_tailnet(server_url: &str) -> Result<Config, LoadError> {
        let environment = Environment { env: Default::default(), directories: Vec::new(), root: false, package: None };
        let mut reader = Reader::open(None, &environment)?;
        reader.insert("server_url", Tree::Text(server_url.into()));
        Ok(Self::new(&reader, None, &environment).build(reader).config)
    }

    /// Returns the path of the file, if there is one.
    pub fn file(&self) -> Option<&Path> {
        self.0.file.as_deref()
    }

    /// Returns the keys whose secret could not be read from its file, with the reason. A server must not start with any.
    pub fn unreadable_secrets(&self) -> &[(&'static str, String)] {
        &self.0.reader.unreadable_secrets
    }

    /// Reloads the file from disk.
    pub fn reload(&self) -> Result<Config, LoadError> {
        let environment = Environment { directories: Vec::new(), ..self.0.environment.clone() };
        Ok(load::load(self.file(), &environment)?.config)
    }

    /// Builds the configuration of a server in `cluster.servers` that has found its replica ID and its peer address.
    /// Several defaults are derived from them.
    pub fn with_identity(&self, id: u64, address: &str) -> Resolved {
        let mut reader = self.reader().clone();
        reader.identity = Some((id, address.to_owned()));
        Self::new(&reader, self.file(), &self.0.environment).build(reader)
    }

    pub(crate) fn reader(&self) -> &Reader {
        &self.0.reader
    }

    /// Returns the value that the file or the environment gives a setting.
    pub fn value(&self, setting: &Setting) -> Option<(Value, ValueSource)> {
        let keys = std::iter::once(setting.key).chain(setting.replaces);
        let keys: Vec<_> = keys.filter(|key| *key == setting.key || !super::files::is_path(key)).collect();
        let mut given = keys.iter().filter_map(|key| self.reader().given(key));
        let (first, is_from_environment) = given.next()?;
        let mut value = setting.value_from_file(first);
        // Merge in the role entries that are listed under the legacy key.
        if let (Some(list), Some((more, _))) = (value.as_array_mut(), given.next()) {
            list.extend(setting.value_from_file(more).as_array().cloned().unwrap_or_default());
        }
        Some((value, if is_from_environment { ValueSource::Environment } else { ValueSource::File }))
    }

    /// Builds the configuration in which `stored` overrides the file and the environment.
    pub fn resolve(&self, stored: &SettingValues) -> Resolved {
        let mut reader = self.reader().clone();
        for (key, value) in stored {
            overridden_keys(key).for_each(|key| reader.remove(key));
            reader.insert(key, Tree::from_json(value));
        }
        self.build(reader)
    }

    fn build(&self, mut reader: Reader) -> Resolved {
        let config =
            Config { file: self.0.file.clone(), ..build::config(&mut reader, self.clone(), self.0.environment.root) };
        let ignored = reader.ignored().to_vec();
        let lost_restrictions = std::mem::take(&mut reader.lost_restrictions);
        let (notes, problems) = reader.finish();
        let about_ignored: std::collections::HashSet<_> = ignored.iter().map(|value| &value.warning).collect();
        let warnings = notes.into_iter().filter_map(|note| match note {
            Notice::Warning(text) if !about_ignored.contains(&text) => Some(text),
            Notice::Warning(_) | Notice::Info(_) => None,
        });
        let warnings = warnings.collect();
        let ignored = ignored.into_iter().map(|value| value.problem).chain(lost_restrictions).collect();
        Resolved { config, problems, warnings, ignored }
    }

    /// Returns the keys that `stored` overrides and that the file is valid without. A file has to be valid on its own,
    /// because a replica reads it before it has any data.
    pub fn redundant_keys(&self, stored: &SettingValues) -> BTreeSet<&'static str> {
        let overridden = |settings: &mut dyn Iterator<Item = &'static Setting>| -> Vec<&'static str> {
            let keys = settings.filter(|setting| stored.contains_key(setting.key) && setting.key != "server_url");
            keys.flat_map(|setting| overridden_keys(setting.key)).filter(|key| self.reader().is_set(key)).collect()
        };
        // Keys that require each other can only be removed together, so the largest groups come first.
        let mut groups = vec![overridden(&mut Setting::all())];
        groups.push(overridden(&mut Setting::all().filter(|setting| setting.key.starts_with("oidc."))));
        groups.extend(SECTIONS.iter().map(|section| overridden(&mut section.settings.iter().copied())));
        groups.extend(Setting::all().map(|setting| overridden(&mut std::iter::once(setting))));
        let mut redundant = BTreeSet::new();
        for group in groups.into_iter().filter(|group| !group.is_empty()) {
            let mut reader = self.reader().clone();
            redundant.iter().chain(&group).for_each(|key| reader.remove(key));
            if self.build(reader).problems.is_empty() {
                redundant.extend(group);
            }
        }
        redundant
    }

    /// Returns the YAML that a joining replica copies from this file. `current` is the configuration with `stored`
    /// applied.
    pub fn for_joining_replica(&self, stored: &SettingValues, current: &Config) -> Result<String, LoadError> {
        let file = self.file().map(Path::to_owned).unwrap_or_default();
        let mut shared =
            Tree::parse(&new_replica::shared(self.file())?).map_err(|problem| LoadError::Parse { file, problem })?;
        let redundant = self.redundant_keys(stored);
        shared.retain(&|key| !redundant.contains(key) && key != "cluster.virtual_ip_interface");
        if let Tree::Map(entries) = &mut shared {
            if let Some(url) = stored.get("server_url").filter(|_| !entries.is_empty()) {
                entries.retain(|(key, _)| !key.eq_ignore_ascii_case("server_url"));
                entries.insert(0, ("server_url".into(), Tree::from_json(url)));
            }
            // The relay is on by default only in a file that names no other relays.
            if redundant.contains("derp.urls") || redundant.contains("derp.paths") {
                let is_enabled = Tree::Text(current.derp.server.is_some().to_string());
                shared.put("derp.server.enabled", is_enabled);
            }
        }
        let virtual_ip =
            current.cluster.client_access.virtual_ip.map(|address| format!("# cluster.virtual_ip: {address}\n"));
        Ok(virtual_ip.unwrap_or_default() + &serde_json::to_string(&shared).unwrap_or_default())
    }
}

/// Returns the keys of a file that a stored setting overrides.
fn overridden_keys(key: &'static str) -> impl Iterator<Item = &'static str> {
    std::iter::once(key).chain(Setting::find(key).and_then(|setting| setting.replaces))
}

/// Is always equal, so that configurations are compared by their parsed values.
impl PartialEq for Source {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

/// Omits the values, which include secrets.
impl std::fmt::Debug for Source {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Source")
    }
}
