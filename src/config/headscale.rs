//! Reads the parts of a Headscale configuration that an import needs. All other keys are ignored, including those for
//! unsupported features.

use super::build::general;
use super::load::{Environment, LoadError, origin};
use super::reader::Reader;
use super::{Config, NodeRules, Prefixes, duration, key};
use quorumscale_util::sensitive::Sensitive;
use quorumscale_util::text_file;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The settings needed to interpret Headscale's data.
#[derive(Clone, Debug, PartialEq)]
pub struct HeadscaleConfig {
    /// The URL that clients connect to, as written in the file.
    pub server_url: String,
    pub prefixes: Prefixes,
    pub node: NodeRules,
    /// The OIDC login lifetime in Headscale 0.28, as written in the file. `None` if there is no provider, the expiry
    /// comes from tokens, logins never expire, or `node.expiry`, which replaces it in later releases, is set.
    pub provider_expiry: Option<String>,
    /// `randomize_client_port` from Headscale 0.28.
    pub randomize_client_port: bool,
    /// The MagicDNS domain, without a trailing dot.
    pub base_domain: String,
    pub noise_private_key_path: Option<PathBuf>,
    pub policy: HeadscalePolicy,
    pub database: HeadscaleDatabase,
    /// The keys in [`CHANGED_DEFAULTS`] that the file does not set.
    unset: Vec<&'static str>,
}

/// Keys whose default changed in Headscale 0.30.
const CHANGED_DEFAULTS: [&str; 5] = [
    "prefixes.v4",
    "prefixes.v6",
    "dns.base_domain",
    "node.ephemeral.inactivity_timeout",
    "ephemeral_node_inactivity_timeout",
];

impl HeadscaleConfig {
    /// Applies Headscale 0.30's defaults to unset keys.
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

/// Where Headscale stores its policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HeadscalePolicy {
    Database,
    /// A policy file. `None` means that there is no policy and all traffic is allowed.
    File(Option<PathBuf>),
}

/// Where Headscale stores its data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HeadscaleDatabase {
    /// The path of the SQLite database, if configured.
    Sqlite(Option<PathBuf>),
    Postgres(HeadscalePostgres),
}

/// Connection settings for Headscale's PostgreSQL database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeadscalePostgres {
    /// A host name, IP address or socket directory.
    pub host: String,
    /// `None` selects the default port.
    pub port: Option<u16>,
    /// The database name.
    pub name: String,
    pub user: String,
    pub password: Sensitive<String>,
    pub tls: PostgresTls,
}

/// Whether a connection to PostgreSQL uses TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PostgresTls {
    Disabled,
    /// The server decides.
    Preferred,
    Required,
}

impl PostgresTls {
    /// Parses a libpq SSL mode, or a boolean in one of Go's spellings. Headscale reads true as `prefer`. Here it
    /// requires TLS, so that the password is never sent in plain text.
    fn parse(text: &str) -> Self {
        match text.to_ascii_lowercase().as_str() {
            "disable" | "false" | "f" | "0" => Self::Disabled,
            "" | "allow" | "prefer" => Self::Preferred,
            _ => Self::Required,
        }
    }
}

/// Loads a Headscale configuration file. Ignores environment variables, since ours are not Headscale's.
pub fn load_headscale(file: &Path) -> Result<HeadscaleConfig, LoadError> {
    let environment = Environment { env: BTreeMap::new(), directories: Vec::new(), root: false, package: None };
    let mut reader = Reader::open(Some(file.to_owned()), &environment)?;
    let config = read(&mut reader);
    let (_, problems) = reader.finish();
    if problems.is_empty() { Ok(config) } else { Err(LoadError::Values { origin: origin(Some(file)), problems }) }
}

fn read(reader: &mut Reader) -> HeadscaleConfig {
    HeadscaleConfig {
        server_url: reader.text("server_url").unwrap_or_default(),
        prefixes: general::prefixes(reader),
        node: node(reader),
        provider_expiry: provider_expiry(reader),
        randomize_client_port: reader.boolean("randomize_client_port").unwrap_or(false),
        base_domain: reader.text("dns.base_domain").unwrap_or_default().trim_end_matches('.').to_lowercase(),
        noise_private_key_path: path(reader, "noise.private_key_path", "/var/lib/headscale/noise_private.key"),
        policy: policy(reader),
        database: database(reader),
        unset: CHANGED_DEFAULTS.into_iter().filter(|key| !reader.is_set(key)).collect(),
    }
}

/// The Headscale installation whose configuration this server was started with.
pub struct Predecessor {
    pub config: HeadscaleConfig,
    /// False if the configuration has been prepared for a manual import.
    pub is_replaced_in_place: bool,
}

impl Predecessor {
    /// Returns `None` unless the configuration names a database. That database may not exist.
    pub fn of(own: &Config) -> Option<Self> {
        let mut reader = own.source.reader().clone();
        // The packaged service is set up next to Headscale, and must find its database without the remapping.
        let is_packaged = std::mem::take(&mut reader.is_packaged);
        let config = read(&mut reader);
        let may_be_running = match &config.database {
            HeadscaleDatabase::Postgres(_) => reader.is_set("data_dir"),
            HeadscaleDatabase::Sqlite(_) if reader.is_set("database.sqlite.path") => false,
            // Headscale 0.30 has a default path.
            HeadscaleDatabase::Sqlite(path) if path.as_ref()?.starts_with(&own.data_dir) => false,
            HeadscaleDatabase::Sqlite(_) => return None,
        };
        let is_single = !own.cluster.is_automatic() && own.cluster.peers.iter().all(|peer| peer.id == own.cluster.id);
        let is_replaced_in_place = own.get(key::IMPORT_ON_START) && is_single && !is_packaged && !may_be_running;
        Some(Self { config, is_replaced_in_place })
    }
}

/// Returns the rules for nodes. In Headscale, their keys don't expire by default.
fn node(reader: &mut Reader) -> NodeRules {
    let rules = general::node(reader);
    if reader.non_empty("node.expiry").is_some() { rules } else { NodeRules { expiry: Duration::ZERO, ..rules } }
}

/// Returns the OIDC login lifetime, which defaults to 180 days in Headscale 0.28.
fn provider_expiry(reader: &mut Reader) -> Option<String> {
    let has_provider = reader.non_empty("oidc.issuer").is_some();
    let by_token = reader.get(key::OIDC_USE_EXPIRY_FROM_TOKEN);
    let expiry = reader.non_empty("oidc.expiry").unwrap_or_else(|| "180d".into());
    let never_expires = duration::any(&expiry).is_ok_and(|expiry| expiry.is_zero());
    (has_provider && !by_token && !never_expires && !reader.is_set("node.expiry")).then_some(expiry)
}

/// Returns the policy source. Headscale defaults to file mode.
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

/// Reads a path that is required before Headscale 0.30, falling back to 0.30's default.
fn path(reader: &mut Reader, key: &str, default: &str) -> Option<PathBuf> {
    if reader.is_set(key) { reader.path(key) } else { Some(default.into()) }
}

fn postgres(reader: &mut Reader) -> HeadscalePostgres {
    let directory = reader.absolute(".");
    let mut text = |key: &str| reader.text(&format!("database.postgres.{key}")).unwrap_or_default();
    HeadscalePostgres {
        host: text("host"),
        // An empty value or 0 selects the default port.
        port: text("port").parse().ok().filter(|port| *port != 0),
        name: text("name"),
        user: text("user"),
        password: password(text("pass"), &directory),
        tls: PostgresTls::parse(&text("ssl")),
    }
}

/// Resolves a password given inline or as `file:PATH`. If the file is unreadable, the password is empty and the user
/// must supply it for the import.
fn password(text: String, directory: &Path) -> Sensitive<String> {
    let text = Sensitive::new(text);
    match text.strip_prefix("file:").map(|path| text_file::read(&directory.join(path)).unwrap_or_default()) {
        Some(content) => Sensitive::new(Sensitive::new(content).trim().to_owned()),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::PostgresTls;

    #[test]
    fn ssl_is_a_boolean_or_a_mode() {
        for text in ["disable", "false", "False", "F", "0"] {
            assert_eq!(PostgresTls::parse(text), PostgresTls::Disabled, "{text}");
        }
        for text in ["", "allow", "prefer"] {
            assert_eq!(PostgresTls::parse(text), PostgresTls::Preferred, "{text}");
        }
        for text in ["true", "True", "t", "1", "require", "verify-ca", "verify-full", "verify_full"] {
            assert_eq!(PostgresTls::parse(text), PostgresTls::Required, "{text}");
        }
    }
}
