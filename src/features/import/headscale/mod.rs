//! Reads Headscale's data: the database of releases 0.28, 0.29 and 0.30, the Noise key and the policy.
//!
//! | File | Contents |
//! |---|---|
//! | `sqlite.rs`, `postgres.rs` | read all tables from a consistent, read-only snapshot |
//! | `database.rs` | in-memory tables and schema validation |
//! | `row.rs` | parses column values |
//! | `users.rs`, `keys.rs`, `nodes.rs` | convert rows to records |
//! | `files.rs` | the Noise key and the policy |
//! | `survey.rs`, `archive.rs` | distinguish data from placeholders |
//!
//! # Imported data
//!
//! | Data | Details |
//! |---|---|
//! | Users | IDs, names, email addresses and OpenID Connect identities |
//! | Nodes | IDs, keys, names, addresses, expiry, tags, routes and route approvals |
//! | Auth keys, API keys and OAuth clients | Existing secrets stay valid, and are rehashed on first use. API keys from 0.30 keep their IDs. |
//! | Policy | The active policy, which is first validated against the imported users and nodes |
//! | Noise private key | Clients recognize the cluster as the same server. Relay keys are not imported. |
//! | Settings | `prefixes`, `dns.base_domain`, `node.expiry` and `node.ephemeral.inactivity_timeout` |
//!
//! The import skips deleted users and nodes, keys without an owner, and OAuth access tokens. It renames nodes whose
//! names are not valid in DNS. The import lists everything that it will skip or rename before it makes any changes. A
//! conflict, such as two nodes with the same address, stops the import, and the error names the Headscale command that
//! resolves the conflict.

mod archive;
mod database;
mod files;
mod keys;
mod nodes;
mod postgres;
mod postgres_connection;
mod row;
mod sqlite;
mod survey;
#[cfg(test)]
mod tests;
mod users;

use database::Database;
pub use database::DatabaseError;
pub use files::FileError;
use quorumscale_config::{HeadscaleConfig, HeadscaleDatabase};
use quorumscale_state::{Import, LastNumbers, Settings};
use quorumscale_tailcfg::{MachineKey, PrivateKey};
use std::path::{Path, PathBuf};
pub use survey::{Found, Summary, survey};

/// The locations of Headscale's data.
#[derive(Clone, Debug)]
pub struct Sources {
    pub config: HeadscaleConfig,
    /// The path that `config` was loaded from.
    pub config_file: PathBuf,
    /// The database: a file path or a `postgres://` URL. Defaults to the one in the configuration.
    pub database: Option<String>,
    /// The Noise key file. Defaults to the one in the configuration.
    pub noise_key: Option<PathBuf>,
    /// The policy file. Defaults to the one in the configuration.
    pub policy: Option<PathBuf>,
    pub without_policy: bool,
}

/// The data read from a Headscale installation.
#[derive(Clone, Debug)]
pub struct HeadscaleData {
    pub import: Import,
    pub noise: PrivateKey,
    pub report: ImportReport,
    /// The files and database server that the data came from.
    pub origins: Vec<String>,
}

/// Messages to show the operator before an import.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImportReport {
    /// Explanations of any data that will be changed or skipped.
    pub notes: Vec<String>,
    /// Problems that must be fixed before the import.
    pub problems: Vec<String>,
}

impl ImportReport {
    fn note(&mut self, text: String) {
        self.notes.push(text);
    }

    fn problem(&mut self, text: String) {
        self.problems.push(text);
    }
}

/// Formats a count with a regular noun, such as "1 node" or "2 nodes".
fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// An error reading Headscale's data.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error(transparent)]
    Database(#[from] DatabaseError),
    #[error(transparent)]
    File(#[from] FileError),
    /// The configuration does not specify a database.
    #[error("Headscale's configuration does not set database.sqlite.path: specify the database with --db")]
    NoDatabase,
}

/// Reads all data without modifying it.
pub async fn read(sources: &Sources) -> Result<HeadscaleData, ReadError> {
    let mut report = ImportReport::default();
    let (database, origin) = match locate(sources)? {
        DataLocation::File(path) => {
            let database = Database::new(sqlite::read(&path)?)?;
            let path = path.display().to_string();
            if sqlite::has_write_ahead_log(path.as_ref()) {
                report.note(format!(
                    "{path}-wal contains recent changes, which will be imported. If Headscale is still running, stop \
                     it: later changes will not be imported"
                ));
            }
            (database, path)
        }
        DataLocation::Server(server) => {
            let database = Database::new(postgres::read(&server).await?)?;
            report.note("if Headscale is still running, stop it: later changes will not be imported".into());
            (database, postgres::describe(&server))
        }
    };
    // Release 0.30 has different defaults for unset configuration keys.
    let newer = database.is_0_30().then(|| Sources { config: sources.config.clone().as_of_0_30(), ..sources.clone() });
    let sources = newer.as_ref().unwrap_or(sources);
    let (noise, noise_path) = files::noise_key(sources)?;
    let (policy, policy_path) = files::policy(sources, &database, &mut report)?;
    if database.is_0_28() {
        check_0_28_settings(sources, policy.as_deref(), &mut report);
    }
    let import = import(sources, &database, MachineKey(noise.public()), policy, &mut report)?;
    let files = [Some(noise_path), policy_path].into_iter().flatten().map(|path| path.display().to_string());
    Ok(HeadscaleData { import, noise, report, origins: std::iter::once(origin).chain(files).collect() })
}

enum DataLocation {
    File(PathBuf),
    Server(Box<tokio_postgres::Config>),
}

fn locate(sources: &Sources) -> Result<DataLocation, ReadError> {
    Ok(match (&sources.database, &sources.config.database) {
        (Some(url), _) if postgres::is_url(url) => DataLocation::Server(postgres::of_url(url)?.into()),
        (Some(path), _) => DataLocation::File(path.into()),
        (None, HeadscaleDatabase::Sqlite(Some(path))) => DataLocation::File(sources.find(path)),
        (None, HeadscaleDatabase::Sqlite(None)) => return Err(ReadError::NoDatabase),
        (None, HeadscaleDatabase::Postgres(access)) => DataLocation::Server(postgres::of_config(access)?.into()),
    })
}

impl Sources {
    /// Returns `path` if it exists. Otherwise, looks for a file with the same name next to the database or the
    /// configuration file, because Headscale's files are often copied into a single directory.
    fn find(&self, path: &Path) -> PathBuf {
        let named = [self.database.as_deref().map(Path::new), Some(&self.config_file)];
        let (false, Some(name)) = (path.exists(), path.file_name()) else { return path.to_owned() };
        let beside = named.into_iter().flatten().filter_map(|file| Some(file.parent()?.join(name)));
        beside.into_iter().find(|path| path.exists()).unwrap_or_else(|| path.to_owned())
    }
}

/// Reports 0.28 configuration settings that have moved in later Headscale releases and in Quorumscale.
fn check_0_28_settings(sources: &Sources, policy: Option<&str>, report: &mut ImportReport) {
    let config = &sources.config;
    if let Some(expiry) = &config.provider_expiry {
        report.problem(format!(
            "Headscale 0.28 expires OIDC logins after {expiry} (oidc.expiry), but Quorumscale uses node.expiry, \
             which applies to all untagged nodes: add node: {{ expiry: {expiry} }} to {0}, or use 0 to disable \
             expiry",
            sources.config_file.display()
        ));
    }
    if config.randomize_client_port && !policy.is_some_and(|text| text.contains("randomizeClientPort")) {
        report.note(
            "randomize_client_port is enabled in Headscale, but Quorumscale reads this option from the policy: add \
             \"randomizeClientPort\": true to the policy, or clients will use their default port"
                .into(),
        );
    }
}

fn import(
    sources: &Sources,
    database: &Database,
    noise_public: MachineKey,
    policy: Option<String>,
    report: &mut ImportReport,
) -> Result<Import, DatabaseError> {
    let config = &sources.config;
    let users = users::read(database, report)?;
    let pre_auth_keys = keys::pre_auth_keys(database, &users, report)?;
    let api_keys = keys::api_keys(database, report)?;
    let nodes = nodes::read(database, &nodes::References { users: &users, keys: &pre_auth_keys, config }, report)?;
    let oauth_clients = keys::oauth_clients(database, &users, report)?;
    let last = LastNumbers {
        users: database.last_id("users"),
        nodes: database.last_id("nodes"),
        pre_auth_keys: database.last_id("pre_auth_keys"),
        api_keys: database.last_id("api_keys"),
    };
    Ok(Import {
        source: database.release()?,
        settings: settings(config),
        noise_public,
        users,
        pre_auth_keys,
        api_keys,
        nodes,
        policy,
        last,
        oauth_clients,
    })
}

fn settings(config: &HeadscaleConfig) -> Settings {
    Settings {
        prefix_v4: config.prefixes.v4,
        prefix_v6: config.prefixes.v6,
        allocation: config.prefixes.allocation,
        base_domain: config.base_domain.clone(),
        node_expiry: config.node.expiry,
        ephemeral_timeout: config.node.ephemeral_inactivity_timeout,
    }
}
