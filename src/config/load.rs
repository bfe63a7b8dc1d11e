//! Locates and loads the configuration file.

use super::reader::{Reader, parse_boolean};
use super::settings::Source;
use super::tree::SyntaxError;
use super::{CliConfig, Config, build};
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

/// A file larger than this was almost certainly specified by mistake.
const MAX_FILE: u64 = 4 << 20;
/// The number of problems, and of similar warnings, to show. The rest are counted.
const MAX_LISTED: usize = 10;
/// The settings that other keys in a file require, but that the cluster may store instead.
const STORED_ELSEWHERE: [&str; 3] = ["dns.authoritative.name_servers", "dns.base_domain", "cluster.backup.key"];

/// The process state that loading depends on. Passing it in lets tests run without a subprocess.
#[derive(Clone, Debug)]
pub struct Environment {
    /// The environment variables.
    pub env: BTreeMap<String, String>,
    /// The directories to search if no file is specified.
    pub directories: Vec<PathBuf>,
    /// Whether the process runs as root and can write to system data directories.
    pub root: bool,
    /// The package's configuration directory. A file in it belongs to the packaged service, which uses its own
    /// directories instead of Headscale's.
    pub package: Option<PathBuf>,
}

impl Environment {
    /// Captures the environment of the current process.
    pub fn of_this_process() -> Self {
        let text = |s: std::ffi::OsString| s.to_string_lossy().into_owned();
        let env: BTreeMap<_, _> = std::env::vars_os().map(|(k, v)| (text(k), text(v))).collect();
        let package = PathBuf::from("/etc/quorumscale");
        let mut directories: Vec<PathBuf> = vec![package.clone(), "/etc/headscale".into()];
        directories.extend(env.get("HOME").map(|home| Path::new(home).join(".headscale")));
        directories.push(".".into());
        let variable = |name: &str| env.get(name).filter(|value| !value.is_empty());
        let home = variable("XDG_CONFIG_HOME")
            .map(PathBuf::from)
            .or(variable("HOME").map(|home| Path::new(home).join(".config")));
        let shared = std::env::split_paths(variable("XDG_CONFIG_DIRS").map_or("/etc/xdg", String::as_str));
        directories
            .extend(home.into_iter().chain(shared).map(|base| base.join("headscale")).filter(|path| path.is_dir()));
        Self { env, directories, root: is_root(), package: Some(package) }
    }

    /// Returns a variable's value, treating an empty value as unset.
    pub(super) fn var(&self, name: &str) -> Option<&str> {
        self.env.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Returns true if the process runs in the project's container image, which sets this variable.
    pub(super) fn is_container(&self) -> bool {
        self.var("QUORUMSCALE_IN_CONTAINER").and_then(parse_boolean).unwrap_or(false)
    }

    /// Returns the explicitly specified file, or else the first one found in the search path.
    fn find(&self, named: Option<&Path>) -> Option<PathBuf> {
        let in_env = || self.var("QUORUMSCALE_CONFIG").or_else(|| self.var("HEADSCALE_CONFIG")).map(PathBuf::from);
        if let Some(path) = named.map(PathBuf::from).or_else(in_env) {
            return Some(path);
        }
        let names = ["config.yaml", "config.yml", "config.json", "config.hujson"];
        let candidates = self.directories.iter().flat_map(|dir| names.iter().map(move |name| dir.join(name)));
        candidates.into_iter().find(|path| path.is_file())
    }
}

/// A configuration and the notices produced while loading it.
#[derive(Clone, Debug)]
pub struct LoadedConfig {
    pub config: Config,
    pub notes: Vec<Notice>,
}

/// A one-sentence message for the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    Info(String),
    Warning(String),
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Notice::Info(text) => f.write_str(text),
            Notice::Warning(text) => write!(f, "Warning: {text}"),
        }
    }
}

/// An error loading the configuration.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The file is missing or unreadable.
    #[error("reading {}: {source}", file.display())]
    Read { file: PathBuf, source: std::io::Error },
    /// The file exceeds the size limit.
    #[error("reading {}: the file is too large ({size} bytes, the limit is {MAX_FILE})", file.display())]
    TooLarge { file: PathBuf, size: u64 },
    /// The file extension indicates an unsupported format.
    #[error("reading {}: the file must be YAML or JSON, not TOML", file.display())]
    Format { file: PathBuf },
    /// The file is not a YAML or JSON map.
    #[error("parsing {}: {problem}", file.display())]
    Parse { file: PathBuf, problem: SyntaxError },
    /// One or more values are invalid.
    #[error("{}", list(origin, problems))]
    Values { origin: String, problems: Vec<String> },
}

fn list(origin: &str, problems: &[String]) -> String {
    match problems {
        [one] => format!("{origin}: {one}"),
        many => {
            let lines: String = many.iter().take(MAX_LISTED).map(|problem| format!("\n  - {problem}")).collect();
            let more = many.len().saturating_sub(MAX_LISTED);
            let more = if more > 0 { format!("\n  - and {more} more") } else { String::new() };
            format!("{origin}: {} problems:{lines}{more}", many.len())
        }
    }
}

/// Keeps the first few warnings that start with the same word, which is usually their key, and counts the rest.
fn capped(mut notes: Vec<Notice>) -> Vec<Notice> {
    let (total, mut counts) = (notes.len(), BTreeMap::<String, usize>::new());
    notes.retain(|note| {
        let Notice::Warning(text) = note else { return true };
        let count = counts.entry(text.split(' ').next().unwrap_or_default().into()).or_default();
        *count += 1;
        *count <= MAX_LISTED
    });
    let more = total - notes.len();
    notes.extend((more > 0).then(|| Notice::Warning(format!("{more} more warnings like these are not shown"))));
    notes
}

/// Loads and validates the full configuration. `named` is the value of `--config`.
pub fn load(named: Option<&Path>, environment: &Environment) -> Result<LoadedConfig, LoadError> {
    let file = environment.find(named);
    let mut reader = Reader::open(file.clone(), environment)?;
    reader.read_secret_files();
    let source = Source::new(&reader, file.as_deref(), environment);
    reader.check_key_status();
    let config = Config { file: file.clone(), ..build::config(&mut reader, source, environment.root) };
    if file.is_none() {
        let directories: Vec<_> = environment.directories.iter().map(|dir| dir.display().to_string()).collect();
        reader.info(format!(
            "no configuration file in {}: using the environment and the defaults",
            directories.join(", ")
        ));
        build::summary(&config).into_iter().for_each(|line| reader.info(line));
    }
    let omitted: Vec<_> =
        STORED_ELSEWHERE.into_iter().filter(|key| !reader.is_set(key) && has_cluster(&config)).collect();
    let mut problems = std::mem::take(&mut reader.lost_restrictions);
    let unreadable = std::mem::take(&mut reader.unreadable_secrets);
    let (mut notes, found_problems) = reader.finish();
    let is_about = |problem: &str, key: &str| problem.split([' ', ':']).next() == Some(key);
    for problem in found_problems {
        match omitted.iter().find(|key| is_about(&problem, key)) {
            // The server reports these with the other missing files, so that `join` can still write its configuration.
            None if unreadable.iter().any(|(key, _)| is_about(&problem, key)) => {}
            Some(key) => notes.push(Notice::Info(format!("{key} is not set here, so the cluster must store it"))),
            None => problems.push(problem),
        }
    }
    match problems.is_empty() {
        true => Ok(LoadedConfig { config, notes: capped(notes) }),
        false => Err(LoadError::Values { origin: origin(file.as_deref()), problems }),
    }
}

/// Returns true if the replica has run before, or joins an existing cluster.
fn has_cluster(Config { data_dir, cluster, .. }: &Config) -> bool {
    data_dir.join("store").exists()
        || cluster.servers.is_some() && cluster.initial_state == quorumscale_cluster_types::InitialState::Existing
        || !cluster.peers.is_empty() && cluster.peers.iter().all(|peer| peer.id != cluster.id)
}

/// The settings that the CLI needs to reach a server.
#[derive(Clone, Debug)]
pub struct ClientConfig {
    /// The file that was loaded, if any.
    pub file: Option<PathBuf>,
    pub unix_socket: PathBuf,
    pub cli: CliConfig,
}

/// Loads and validates only the settings that the CLI needs to reach a server.
pub fn load_client(named: Option<&Path>, environment: &Environment) -> Result<ClientConfig, LoadError> {
    let file = environment.find(named);
    let mut reader = Reader::open(file.clone(), environment)?;
    let data_dir = build::data_dir(&mut reader, environment.root);
    let unix_socket = build::unix_socket(&mut reader, &data_dir, environment.root);
    // The caller may not be allowed to read the server's secrets.
    reader.read_secret_file(crate::key::CLI_API_KEY.setting);
    let cli = build::cli(&mut reader);
    let (_, problems) = reader.finish();
    match problems.is_empty() {
        true => Ok(ClientConfig { file, unix_socket, cli }),
        false => Err(LoadError::Values { origin: origin(file.as_deref()), problems }),
    }
}

pub(super) fn origin(file: Option<&Path>) -> String {
    file.map_or("the environment".into(), |file| file.display().to_string())
}

/// Reads a configuration file, rejecting TOML and oversized files.
pub(super) fn read(file: &Path) -> Result<String, LoadError> {
    let of_file = |source| LoadError::Read { file: file.into(), source };
    if file.extension().is_some_and(|extension| extension == "toml") {
        return Err(LoadError::Format { file: file.into() });
    }
    let size = std::fs::metadata(file).map_err(of_file)?.len();
    if size > MAX_FILE {
        return Err(LoadError::TooLarge { file: file.into(), size });
    }
    quorumscale_util::text_file::read(file).map_err(of_file)
}

/// Returns true if the process runs as root. `/proc/self` is owned by the effective user.
fn is_root() -> bool {
    use std::os::unix::fs::MetadataExt;
    std::fs::metadata("/proc/self").is_ok_and(|entry| entry.uid() == 0)
}

#[cfg(any(test, feature = "testing"))]
impl Config {
    /// Loads a configuration from YAML, without the environment.
    pub fn of_text(yaml: &str) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let file = directory.path().join("config.yaml");
        std::fs::write(&file, yaml).expect("a file");
        Self::of_file(&file)
    }

    /// Loads a file, without the environment.
    pub fn of_file(file: &Path) -> Self {
        let environment = Environment { env: BTreeMap::new(), directories: Vec::new(), root: true, package: None };
        load(Some(file), &environment).unwrap_or_else(|error| panic!("{error}")).config
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problems_and_warnings_are_capped() {
        let text = list("c.yaml", &vec!["x".to_owned(); 500]);
        assert!(text.starts_with("c.yaml: 500 problems:") && text.ends_with("x\n  - and 490 more"), "{text}");
        let warnings = (0..500).map(|n| format!("unknown key k{n}")).chain(["other".into()]);
        let notes = capped(warnings.map(Notice::Warning).collect());
        let last: Vec<_> = notes[MAX_LISTED..].iter().map(ToString::to_string).collect();
        assert_eq!(last, ["Warning: other", "Warning: 490 more warnings like these are not shown"]);
    }
}
