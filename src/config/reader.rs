//! Looks up values in the environment and the file, and collects the problems it finds.

use super::keys::{self, Status};
use super::load::{self, Environment, LoadError, Notice};
use super::settings::Setting;
use super::tree::{SyntaxError, Value};
use super::{duration, listen_addr, package_paths, restrictions, suggestion};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

/// Environment variables that are read elsewhere, by name or prefix.
const OTHER_VARIABLES: [&str; 4] = ["CONFIG", "DEBUG_", "INTEGRATION_", "IN_CONTAINER"];

#[derive(Clone)]
pub(super) struct Reader {
    values: BTreeMap<String, RawValue>,
    /// The base directory for relative paths.
    base: PathBuf,
    pub(super) has_file: bool,
    /// Whether the file belongs to the packaged service.
    pub(super) is_packaged: bool,
    /// Whether the container image's defaults apply. The image can't set them as variables, because those would
    /// override a mounted file.
    pub(super) has_container_defaults: bool,
    /// The replica ID and the peer address of a server in `cluster.servers`, once it has started.
    pub(super) identity: Option<(u64, String)>,
    /// The keys whose paths were remapped to the package's directories.
    moved: BTreeSet<String>,
    /// The variables used to expand `$NAME` in paths.
    env: BTreeMap<String, String>,
    notes: Vec<Notice>,
    ignored: Vec<IgnoredValue>,
    problems: Vec<String>,
    /// The errors for unknown keys that would have restricted access, and for ambiguous lists. Only a server refuses to
    /// load such a file.
    pub(super) lost_restrictions: Vec<String>,
    /// The keys whose secret could not be read from its file, with the reason. They keep the path as their value.
    pub(super) unreadable_secrets: Vec<(&'static str, String)>,
}

/// An invalid value that a file may contain, but that the cluster refuses to store.
#[derive(Clone)]
pub(super) struct IgnoredValue {
    /// The error for an attempt to store the value.
    pub(super) problem: String,
    /// The warning for a file that contains the value.
    pub(super) warning: String,
}

#[derive(Clone)]
struct RawValue {
    value: Value,
    /// The environment variable or alternative key that supplied the value.
    written_as: Option<String>,
    has_problem: bool,
}

impl RawValue {
    fn new(value: Value, written_as: Option<String>) -> Self {
        Self { value, written_as, has_problem: false }
    }
}

impl Reader {
    /// Reads the file, if any, and applies overrides from the environment.
    pub(super) fn open(file: Option<PathBuf>, environment: &Environment) -> Result<Self, LoadError> {
        let base = match file.as_deref().and_then(Path::parent) {
            Some(parent) if !parent.as_os_str().is_empty() => parent.to_owned(),
            _ => PathBuf::from("."),
        };
        // An absolute path stays valid if the working directory changes.
        let base = std::path::absolute(&base).unwrap_or(base);
        let has_file = file.is_some();
        let env = environment.env.clone();
        let mut reader = Self {
            values: BTreeMap::new(),
            is_packaged: has_file && environment.package.as_ref() == Some(&base),
            has_container_defaults: !has_file && environment.is_container(),
            identity: None,
            moved: BTreeSet::new(),
            base,
            has_file,
            env,
            notes: Vec::new(),
            ignored: Vec::new(),
            problems: Vec::new(),
            lost_restrictions: Vec::new(),
            unreadable_secrets: Vec::new(),
        };
        if let Some(file) = file {
            let text = load::read(&file)?;
            let is_json = file.extension().is_some_and(|extension| extension == "json" || extension == "hujson");
            let document = match is_json {
                true => Value::parse_json(&text).or_else(|problem| Value::parse(&text).map_err(|_| problem)),
                false => Value::parse(&text),
            };
            let document = document.map_err(|problem| LoadError::Parse { file: file.clone(), problem })?;
            match document {
                Value::Map(entries) => reader.flatten(String::new(), entries),
                Value::Null => {}
                _ => {
                    return Err(LoadError::Parse { file, problem: SyntaxError::NotMap });
                }
            }
        }
        reader.apply_environment(environment);
        Ok(reader)
    }

    /// Reads the map at `path` as if it were the section `section`. Problems and warnings name the keys below `path`.
    pub(super) fn nested<T>(
        &mut self,
        path: &str,
        section: &str,
        entries: Vec<(String, Value)>,
        read: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let (outer, problems, notes) = (std::mem::take(&mut self.values), self.problems.len(), self.notes.len());
        let (ignored, lost) = (self.ignored.len(), self.lost_restrictions.len());
        self.flatten(section.into(), entries);
        self.check_key_status();
        let result = read(self);
        self.values = outer;
        let notes = self.notes[notes..].iter_mut().map(|(Notice::Info(text) | Notice::Warning(text))| text);
        let ignored = self.ignored[ignored..].iter_mut().flat_map(|value| [&mut value.problem, &mut value.warning]);
        let problems = self.problems[problems..].iter_mut().chain(&mut self.lost_restrictions[lost..]);
        for text in problems.chain(ignored).chain(notes) {
            *text = text.replacen(&format!("{section}."), &format!("{path}."), 1);
        }
        result
    }

    /// Flattens a section of the document into known keys.
    fn flatten(&mut self, section: String, entries: Vec<(String, Value)>) {
        for (name, value) in entries {
            let name = name.to_lowercase();
            let path = if section.is_empty() { name } else { format!("{section}.{name}") };
            match value {
                Value::Null => {}
                value if keys::find(&path).is_some() => self.store_key(path, value),
                Value::Map(entries) if keys::is_section(&path) => self.flatten(path, entries),
                // The value is not shown, because it may be a key with a secret and no space after the colon.
                _ if keys::is_section(&path) => {
                    self.problem(&path, "", "is a section: indent its keys on the following lines");
                }
                value => {
                    self.lost_restrictions.extend(restrictions::in_key(&path, &value));
                    self.unknown(&path);
                }
            }
        }
    }

    /// Stores a value under the key's canonical name.
    fn store_key(&mut self, path: String, value: Value) {
        let own = keys::canonical_name(&path);
        if own == path {
            self.values.insert(path, RawValue::new(value, None));
        } else if self.is_set(own) {
            self.warn(format!("{path} has no effect: {own} is also set and takes precedence. Remove one of them"));
        } else {
            self.values.insert(own.into(), RawValue::new(value, Some(path)));
        }
    }

    fn apply_environment(&mut self, environment: &Environment) {
        for key in keys::KEYS.iter() {
            let own = keys::canonical_name(key.path);
            let name = variable(key.path);
            let names = [format!("QUORUMSCALE_{name}"), format!("HEADSCALE_{name}")];
            let set = names.into_iter().find_map(|name| Some((environment.var(&name)?, name)));
            let Some((text, variable)) = set else { continue };
            let value = match key.status {
                Status::SupportedMap if text.trim_start().starts_with(['{', '[']) => match Value::parse(text) {
                    Ok(value) => value,
                    Err(problem) => {
                        self.problems.push(format!("{variable}: {problem}"));
                        continue;
                    }
                },
                // An empty variable counts as unset, so this is how to clear a key.
                _ if text == "\"\"" => Value::Text(String::new()),
                _ => Value::Text(text.into()),
            };
            self.values.insert(own.into(), RawValue::new(value, Some(variable)));
        }
        for name in environment.env.keys() {
            self.check_variable(name);
        }
    }

    /// Warns about a variable that looks like a misspelled key. Other programs use these prefixes too, so only close
    /// matches are reported.
    fn check_variable(&mut self, full_name: &str) {
        let prefixes = ["QUORUMSCALE_", "HEADSCALE_"];
        let Some(name) = prefixes.iter().find_map(|prefix| full_name.strip_prefix(prefix)) else { return };
        if OTHER_VARIABLES.iter().any(|other| name.starts_with(other)) {
            return;
        }
        let known: Vec<String> = keys::KEYS.iter().map(|key| variable(key.path)).collect();
        if known.iter().any(|known| known == name) {
            return;
        }
        let near = known.iter().find(|known| suggestion::edit_distance(name, known) <= 2);
        let lost = restrictions::in_variable(full_name, name, near.map(String::as_str), &self.env[full_name]);
        self.lost_restrictions.extend(lost);
        if let Some(near) = near {
            self.warn(format!("unknown variable {full_name} has no effect: did you mean HEADSCALE_{near}?"));
        }
    }

    /// Reports each key that is set but is ignored, unsupported, renamed or removed.
    pub(super) fn check_key_status(&mut self) {
        let mut ignored_keys: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for key in keys::KEYS.iter() {
            let Some(given) = self.values.get(key.path) else { continue };
            let (value, name) = (given.value.display(), self.name(key.path));
            match key.status {
                Status::Supported | Status::SupportedMap | Status::Synonym(_) => {}
                Status::Ignored(reason) => ignored_keys.entry(reason).or_default().push(name),
                Status::Unsupported { reason, defaults } => {
                    if !defaults.contains(&value.as_str()) && !value.is_empty() {
                        self.warn(format!("{name} {value:?} has no effect: {reason}"));
                    }
                }
                Status::Renamed(new) if self.is_set(new) => {
                    self.warn(format!(
                        "{name} has no effect: {new} is also set and takes precedence. Remove {}",
                        key.path
                    ));
                }
                Status::Renamed(new) => {
                    self.problems.push(format!("{name} was renamed to {new}: use the new name"));
                }
                Status::Alias(new) if self.is_set(new) => {
                    self.warn(format!(
                        "{name} has no effect: {new} is also set and takes precedence. Remove {}",
                        key.path
                    ));
                }
                Status::Alias(new) => self.warn(format!("{name} was renamed to {new}: use the new name")),
                // Headscale 0.28's example file sets a removed key to false.
                Status::Removed(_) if value == "false" => {
                    self.warn(format!("{name} is no longer supported: delete it"))
                }
                Status::Removed(advice) => self.problems.push(format!("{name} is no longer supported: {advice}")),
            }
        }
        for (reason, names) in ignored_keys {
            self.info(format!("ignoring {}: {reason}", names.join(", ")));
        }
    }

    pub(super) fn finish(mut self) -> (Vec<Notice>, Vec<String>) {
        if !self.moved.is_empty() {
            let keys: Vec<&str> = self.moved.iter().map(String::as_str).collect();
            self.warn(format!(
                "/var/lib/headscale and /var/run/headscale belong to Headscale: they are replaced with {} and {} (in \
                 {})",
                package_paths::DATA,
                package_paths::SOCKETS,
                keys.join(", ")
            ));
        }
        (self.notes, self.problems)
    }

    pub(super) fn info(&mut self, text: String) {
        self.notes.push(Notice::Info(text));
    }

    pub(super) fn warn(&mut self, text: String) {
        self.notes.push(Notice::Warning(text));
    }

    /// Reports a value that is ignored. A file with such a value loads, as in Headscale, but the cluster refuses to store it.
    pub(super) fn ignore_value(&mut self, text: String) {
        self.ignore_with_warning(text.clone(), text);
    }

    /// Like [`Reader::ignore_value`], with a separate warning that only applies to files.
    pub(super) fn ignore_with_warning(&mut self, problem: String, warning: String) {
        self.warn(warning.clone());
        self.ignored.push(IgnoredValue { problem, warning });
    }

    /// Reports an invalid list item that is ignored.
    pub(super) fn ignore_item(&mut self, problem: String) {
        let warning = format!("{problem}, so it is ignored");
        self.ignore_with_warning(problem, warning);
    }

    pub(super) fn ignored(&self) -> &[IgnoredValue] {
        &self.ignored
    }

    /// Returns the value of a key, and whether it comes from the environment.
    pub(super) fn given(&self, key: &str) -> Option<(&Value, bool)> {
        let given = self.values.get(key)?;
        let is_variable = |name: &String| name.starts_with(|first: char| first.is_ascii_uppercase());
        Some((&given.value, given.written_as.as_ref().is_some_and(is_variable)))
    }

    pub(super) fn insert(&mut self, key: &str, value: Value) {
        self.values.insert(key.into(), RawValue::new(value, None));
    }

    /// Changes the value of a key that is set, and keeps its source.
    pub(super) fn replace(&mut self, key: &str, value: Value) {
        if let Some(given) = self.values.get_mut(key) {
            given.value = value;
        }
    }

    pub(super) fn remove(&mut self, key: &str) {
        self.values.remove(key);
    }

    /// Removes the keys of a section that is turned off, so that they are not validated.
    pub(super) fn remove_section(&mut self, prefix: &str, switch: &str) {
        self.values.retain(|key, _| key == switch || !key.starts_with(prefix));
    }

    /// Returns the text of a setting, or its default if it is missing or empty.
    pub(super) fn text_or_default(&mut self, key: &str) -> String {
        self.non_empty(key).unwrap_or_else(|| default_of(key).into())
    }

    /// Records an invalid value.
    pub(super) fn problem(&mut self, key: &str, value: &str, reason: impl Display) {
        let name = self.name(key);
        // Never echo a secret, even an invalid one.
        let is_secret = ["secret", "api_key", "backup.key", "secret_access_key", "hmac_key", "pass", "password"]
            .iter()
            .any(|end| key.ends_with(end));
        let value = if is_secret && !value.is_empty() { "(redacted)" } else { value };
        let shown = if value.is_empty() { name } else { format!("{name} {value:?}") };
        self.problems.push(format!("{shown}: {reason}"));
        if let Some(given) = self.values.get_mut(key) {
            given.has_problem = true;
        }
    }

    pub(super) fn has_problem(&self, key: &str) -> bool {
        self.values.get(key).is_some_and(|given| given.has_problem)
    }

    pub(super) fn variable(&self, name: &str) -> Option<&String> {
        self.env.get(name)
    }

    /// Turns the problems that `read` finds into warnings for a file, and returns `None` if there are any. For keys
    /// that an earlier release ignored, so that its files keep loading.
    pub(super) fn leniently<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        let (known, value) = (self.problems.len(), read(self));
        let problems = self.problems.split_off(known);
        let value = value.filter(|_| problems.is_empty());
        problems.into_iter().for_each(|problem| self.ignore_value(problem));
        value
    }

    pub(super) fn is_set(&self, key: &str) -> bool {
        self.values.contains_key(key)
    }

    fn value(&self, key: &str) -> Option<&Value> {
        debug_assert!(keys::find(key).is_some(), "{key} is read but not in the table");
        self.values.get(key).map(|given| &given.value)
    }

    /// Returns the key for use in messages, along with the name it was set under if that differs.
    fn name(&self, key: &str) -> String {
        match self.values.get(key).and_then(|given| given.written_as.as_ref()) {
            Some(other) => format!("{key} (from {other})"),
            None => key.into(),
        }
    }

    /// Returns a scalar as text, which may be empty.
    pub(super) fn text(&mut self, key: &str) -> Option<String> {
        match self.value(key)? {
            Value::Text(text) => {
                let setting = Setting::declared().find(|it| it.key == key);
                Some(setting.map_or(text.as_str(), |setting| setting.canonical_choice(text)).into())
            }
            other => {
                let value = other.display();
                self.problem(key, &value, "must be a single value, not a list or a map");
                None
            }
        }
    }

    /// Returns a scalar as text, treating an empty value as unset.
    pub(super) fn non_empty(&mut self, key: &str) -> Option<String> {
        self.text(key).filter(|text| !text.is_empty())
    }

    /// Parses a non-empty scalar. `remedy` describes the valid values in the error message.
    pub(super) fn parsed<T: FromStr>(&mut self, key: &str, remedy: &str) -> Option<T> {
        let text = self.non_empty(key)?;
        let parsed = text.parse().ok();
        if parsed.is_none() {
            self.problem(key, &text, remedy);
        }
        parsed
    }

    pub(super) fn boolean(&mut self, key: &str) -> Option<bool> {
        let text = self.non_empty(key)?;
        let value = parse_boolean(&text);
        if value.is_none() {
            self.problem(key, &text, "must be true or false");
        }
        value
    }

    /// Parses a duration in Go syntax.
    pub(super) fn duration(&mut self, key: &str) -> Option<Duration> {
        let text = self.non_empty(key)?;
        // Go's parser has the more helpful error for a missing unit.
        let parsed = duration::any(&text).or_else(|_| duration::go(&text));
        parsed.map_err(|error| self.problem(key, &text, error)).ok()
    }

    /// Returns a list of strings.
    pub(super) fn list(&mut self, key: &str) -> Vec<String> {
        let (Some(setting), Some(value)) = (Setting::declared().find(|it| it.key == key), self.any(key)) else {
            return Vec::new();
        };
        let shown = value.display();
        let value = match value {
            Value::Text(text) if Value::is_array(&text) => Value::parse(&text).unwrap_or(Value::Null),
            other => other,
        };
        let reason = match value {
            Value::List(items) => return items.iter().flat_map(|item| setting.split_item(&item.display())).collect(),
            Value::Text(text) => match setting.split_text(&text) {
                Ok(items) => return items,
                Err(error) => {
                    // A provider that an earlier release stored must not keep all stored settings from applying. It
                    // gets the narrowest reading, because an empty allowed list would admit everyone.
                    let problem = format!("{} {text:?}: {error}", self.name(key));
                    if !self.lost_restrictions.contains(&problem) {
                        self.warn(problem.clone());
                        self.lost_restrictions.push(problem);
                    }
                    return vec![text];
                }
            },
            Value::Null => r#"is not a valid list: write ["a", "b"], or separate the items with commas"#,
            Value::Map(_) => "must be a list",
        };
        self.problem(key, &shown, reason);
        Vec::new()
    }

    /// Returns the raw value, whatever its type.
    pub(super) fn any(&self, key: &str) -> Option<Value> {
        self.value(key).filter(|value| **value != Value::Null).cloned()
    }

    /// Returns a path, resolved against the file's directory.
    pub(super) fn path(&mut self, key: &str) -> Option<PathBuf> {
        let text = self.non_empty(key)?;
        Some(self.resolve_path(key, &text))
    }

    /// Makes a path absolute and, for the packaged service, remaps Headscale's directories to the package's.
    pub(super) fn resolve_path(&mut self, key: &str, text: &str) -> PathBuf {
        let path = self.absolute(text);
        let own = if self.is_packaged { package_paths::own(&path) } else { None };
        if own.is_some() {
            self.moved.insert(key.into());
        }
        own.unwrap_or(path)
    }

    /// Like [`Reader::path`], but expands `$NAME` and `${NAME}` from the environment.
    pub(super) fn expanded_path(&mut self, key: &str) -> Option<PathBuf> {
        let text = self.non_empty(key)?;
        self.expanded(key, &text)
    }

    /// Expands and resolves `text` in the same way as [`Reader::expanded_path`].
    pub(super) fn expanded(&mut self, key: &str, text: &str) -> Option<PathBuf> {
        let Some(path) = expand(text, &self.env) else {
            self.problem(key, text, "refers to an environment variable that is not set");
            return None;
        };
        Some(self.resolve_path(key, &path))
    }

    /// Expands and resolves the path in `file:PATH`. Returns `None` if it refers to a variable that is not set.
    pub(super) fn secret_path(&self, text: &str) -> Option<PathBuf> {
        let path = self.absolute(&expand(text, &self.env)?);
        Some(package_paths::own(&path).filter(|_| self.is_packaged).unwrap_or(path))
    }

    pub(super) fn absolute(&self, path: &str) -> PathBuf {
        let joined = self.base.join(path);
        let mut normalized = PathBuf::new();
        for part in joined.components() {
            match part {
                std::path::Component::CurDir => {}
                // `..` is resolved lexically, without following symlinks.
                std::path::Component::ParentDir if normalized.file_name().is_some() => {
                    normalized.pop();
                }
                part => normalized.push(part),
            }
        }
        normalized
    }

    /// Parses a listen address. Returns `None` if the key is unset and `Some(None)` if it is empty.
    pub(super) fn listen_addr(&mut self, key: &str) -> Option<Option<SocketAddr>> {
        let text = self.text(key)?;
        if text.is_empty() {
            return Some(None);
        }
        self.parse_listen_addr(key, &text).map(Some)
    }

    /// Parses one listen address or a list of them.
    pub(super) fn listen_addrs(&mut self, key: &str) -> Vec<SocketAddr> {
        let items = self.list(key);
        items
            .iter()
            .flat_map(|item| listen_addr::split(item))
            .filter_map(|text| self.parse_listen_addr(key, text))
            .collect()
    }

    fn parse_listen_addr(&mut self, key: &str, text: &str) -> Option<SocketAddr> {
        let address = listen_addr::parse(text);
        if address.is_none() {
            let port = match key {
                "dns.authoritative.listen_addr" => 53,
                "derp.server.stun_listen_addr" => 3478,
                _ => 8080,
            };
            self.problem(key, text, format!("must be IP:PORT, such as 0.0.0.0:{port} or [::]:{port}"));
        }
        address
    }

    fn unknown(&mut self, path: &str) {
        // After a mistyped separator, the rest is a value, which may be a secret.
        let path = path.split_inclusive([':', '=']).next().unwrap_or(path);
        let hint = keys::nearest(path).map(|near| format!(": did you mean {near}?")).unwrap_or_default();
        self.ignore_value(format!("unknown key {path} has no effect{hint}"));
    }
}

/// Returns the fixed default of a key, in environment variable syntax.
pub(super) fn default_of(key: &str) -> &'static str {
    Setting::declared().find(|setting| setting.key == key).and_then(Setting::default_text).unwrap_or_default()
}

pub(super) fn parse_boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "t" | "1" | "yes" | "on" => Some(true),
        "false" | "f" | "0" | "no" | "off" => Some(false),
        _ => None,
    }
}

/// Expands `$NAME` and `${NAME}`, leaving any other `$` as is. Returns `None` if a variable is unset.
fn expand(text: &str, env: &BTreeMap<String, String>) -> Option<String> {
    let (mut expanded, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once('$') {
        let end = after.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(after.len());
        let (value, after) = match after.strip_prefix('{') {
            Some(braced) => braced.split_once('}').and_then(|(name, after)| Some((env.get(name)?.as_str(), after)))?,
            None if end == 0 => ("$", after),
            None => (env.get(&after[..end])?.as_str(), &after[end..]),
        };
        expanded.push_str(before);
        expanded.push_str(value);
        rest = after;
    }
    expanded.push_str(rest);
    Some(expanded)
}

/// Converts a key to its environment variable name, without the prefix.
pub(super) fn variable(path: &str) -> String {
    path.to_uppercase().replace('.', "_")
}
