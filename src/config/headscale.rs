//! What an import needs of Headscale's own configuration. Keys of features that are not here
//! do not matter for that, so nothing else is looked at.

use super::build::general;
use super::load::{Environment, LoadError, origin};
use super::reader::Reader;
use super::{NodeRules, Prefixes, duration};
use quorumscale_util::sensitive::Sensitive;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Headscale's configuration, as far as its data means nothing without it.
#[derive(Clone, Debug, PartialEq)]
pub struct HeadscaleConfig {
    /// What its clients know it by, as it is written.
    pub server_url: String,
    pub prefixes: Prefixes,
    pub node: NodeRules,
    /// For how long a login through its provider holds in 0.28, as it is written there; `None`: there is no provider,
    /// its tokens say it, it is for ever, or `node.expiry` is there, which says it for all releases after that.
    pub provider_expiry: Option<String>,
    /// `randomize_client_port`, which 0.28 has.
    pub randomize_client_port: bool,
    /// Without a trailing dot.
    pub base_domain: String,
    pub noise_private_key_path: Option<PathBuf>,
    pub policy: HeadscalePolicy,
    pub database: HeadscaleDatabase,
    /// Those of [`DIFFERING`] that the file does not set.
    unset: Vec<&'static str>,
}

/// Keys that have another default in 0.30 than in the releases before.
const DIFFERING: [&str; 5] = [
    "prefixes.v4",
    "prefixes.v6",
    "dns.base_domain",
    "node.ephemeral.inactivity_timeout",
    "ephemeral_node_inactivity_timeout",
];

impl HeadscaleConfig {
    /// What the same file means to 0.30.
    pub fn as_of_0_30(mut self) -> Self {
        let is_unset = |key: &str| self.unset.contains(&key);
        if is_unset("prefixes.v4") {
            self.prefixes.v4 = "100.64.0.0/10".parse().ok();
        }
        if is_unset("prefixes.v6") {
            self.prefixes.v6 = "fd7a:115c:a1e0::/48".parse().ok();
        }
        if is_unset("dns.base_domain") {
            self.base_domain = "tailnet.internal".into();
        }
        if is_unset("node.ephemeral.inactivity_timeout") && is_unset("ephemeral_node_inactivity_timeout") {
            self.node.ephemeral_inactivity_timeout = Duration::from_secs(30 * 60);
        }
        self
    }
}

/// Where its policy is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HeadscalePolicy {
    Database,
    /// `None`: it has none, and allows everything.
    File(Option<PathBuf>),
}

/// Where its data is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HeadscaleDatabase {
    /// `None`: the file does not say.
    Sqlite(Option<PathBuf>),
    Postgres(HeadscalePostgres),
}

/// Its PostgreSQL server, and how it is let in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeadscalePostgres {
    /// A name, an address, or the directory of a socket.
    pub host: String,
    /// `None`: the usual one.
    pub port: Option<u16>,
    /// The database's.
    pub name: String,
    pub user: String,
    pub password: Sensitive<String>,
    /// Whether it is spoken to by TLS only.
    pub tls: bool,
}

/// Reads the file; not this process's environment, which is not Headscale's.
pub fn load_headscale(file: &Path) -> Result<HeadscaleConfig, LoadError> {
    let nothing = Environment { env: BTreeMap::new(), directories: Vec::new(), root: false, package: None };
    let mut reader = Reader::open(Some(file.to_owned()), &nothing)?;
    let config = HeadscaleConfig {
        server_url: reader.text("server_url").unwrap_or_default(),
        prefixes: general::prefixes(&mut reader),
        node: general::node(&mut reader),
        provider_expiry: provider_expiry(&mut reader),
        randomize_client_port: reader.boolean("randomize_client_port").unwrap_or(false),
        base_domain: reader.text("dns.base_domain").unwrap_or_default().trim_end_matches('.').to_lowercase(),
        noise_private_key_path: path(&mut reader, "noise.private_key_path", "/var/lib/headscale/noise_private.key"),
        policy: policy(&mut reader),
        database: database(&mut reader),
        unset: DIFFERING.into_iter().filter(|key| !reader.is_set(key)).collect(),
    };
    let (_, problems) = reader.finish();
    if problems.is_empty() { Ok(config) } else { Err(LoadError::Values { origin: origin(Some(file)), problems }) }
}

/// 0.28 has a default for it.
fn provider_expiry(reader: &mut Reader) -> Option<String> {
    let has_provider = reader.non_empty("oidc.issuer").is_some();
    let by_token = reader.boolean("oidc.use_expiry_from_token").unwrap_or(false);
    let expiry = reader.non_empty("oidc.expiry").unwrap_or_else(|| "180d".into());
    let is_for_ever = duration::prometheus(&expiry).is_ok_and(|expiry| expiry.is_zero());
    (has_provider && !by_token && !is_for_ever && !reader.is_set("node.expiry")).then_some(expiry)
}

/// A file is what Headscale takes unless it is told otherwise.
fn policy(reader: &mut Reader) -> HeadscalePolicy {
    match reader.non_empty("policy.mode").as_deref() {
        Some("database" | "db") => HeadscalePolicy::Database,
        _ => HeadscalePolicy::File(reader.path("policy.path")),
    }
}

fn database(reader: &mut Reader) -> HeadscaleDatabase {
    match reader.non_empty("database.type").as_deref() {
        Some("postgres") => HeadscaleDatabase::Postgres(postgres(reader)),
        _ => HeadscaleDatabase::Sqlite(path(reader, "database.sqlite.path", "/var/lib/headscale/db.sqlite")),
    }
}

/// 0.30 has defaults for paths that releases before need.
fn path(reader: &mut Reader, key: &str, default: &str) -> Option<PathBuf> {
    if reader.is_set(key) { reader.path(key) } else { Some(default.into()) }
}

fn postgres(reader: &mut Reader) -> HeadscalePostgres {
    let directory = reader.absolute(".");
    let mut text = |key: &str| reader.text(&format!("database.postgres.{key}")).unwrap_or_default();
    HeadscalePostgres {
        host: text("host"),
        // An empty one, and 0, is the usual one.
        port: text("port").parse().ok().filter(|port| *port != 0),
        name: text("name"),
        user: text("user"),
        password: password(text("pass"), &directory),
        // A flag, or a mode of libpq's.
        tls: matches!(text("ssl").as_str(), "true" | "require" | "verify-ca" | "verify-full"),
    }
}

/// The password itself, or `file:` and the path of a file that has it. One that is not on this machine leaves it to
/// whoever imports to give the password.
fn password(text: String, directory: &Path) -> Sensitive<String> {
    let text = Sensitive::new(text);
    match text.strip_prefix("file:").map(|path| std::fs::read_to_string(directory.join(path)).unwrap_or_default()) {
        Some(content) => Sensitive::new(Sensitive::new(content).trim().to_owned()),
        None => text,
    }
}
