//! The contents and schema of a Headscale database, independent of the storage backend.

use super::row::{Row, Value, ValueError};
use quorumscale_state::Time;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The tables to read, if they exist.
pub const TABLES: [&str; 11] = [
    CREDENTIALS,
    "users",
    "pre_auth_keys",
    "api_keys",
    "nodes",
    "policies",
    VERSIONS,
    "oauth_clients",
    "oauth_access_tokens",
    // The nodes and users of early releases, which are not supported but must not pass for empty.
    "machines",
    "namespaces",
];

/// The only table that has a row in a new database.
const VERSIONS: &str = "database_versions";

/// The table that holds all keys as of release 0.30.
const CREDENTIALS: &str = "credentials";

/// The required columns of the key tables in releases before 0.30.
const KEYS: [(&str, &[&str]); 2] = [
    (
        "pre_auth_keys",
        &["id", "key", "prefix", "hash", "user_id", "reusable", "ephemeral", "used", "tags", "expiration"],
    ),
    ("api_keys", &["id", "prefix", "hash", "expiration"]),
];

/// The required columns of the key table in release 0.30.
const CREDENTIAL_COLUMNS: [(&str, &[&str]); 1] = [(
    CREDENTIALS,
    &["id", "kind", "identifier", "hash", "user_id", "reusable", "ephemeral", "used", "tags", "expiration", "revoked"],
)];

/// Maps each kind of key in the `credentials` table to its pre-0.30 table and that table's prefix and hash columns.
const KINDS: [(&str, &str, [&str; 2]); 4] = [
    ("authkey", "pre_auth_keys", ["prefix", "hash"]),
    ("api", "api_keys", ["prefix", "hash"]),
    ("oauth_client", "oauth_clients", ["client_id", "secret_hash"]),
    ("oauth_token", "oauth_access_tokens", ["prefix", "hash"]),
];

/// The required columns of the other tables, in all releases.
const REQUIRED_COLUMNS: [(&str, &[&str]); 3] = [
    ("users", &["id", "name", "email", "provider_identifier", "provider", "deleted_at"]),
    ("nodes", &["id", "machine_key", "node_key", "host_info", "ipv4", "ipv6", "given_name", "tags", "approved_routes"]),
    ("policies", &["id", "data"]),
];

/// An error reading the database.
#[derive(Debug, thiserror::Error)]
pub enum DatabaseError {
    /// The file could not be opened.
    #[error("reading {}: {source}", path.display())]
    File { path: PathBuf, source: std::io::Error },
    /// SQLite reported an error.
    #[error(
        "reading {}: {reason}; stop Headscale, copy the database with its \"-wal\" and \"-shm\" files (if any) to a \
         directory that you own, and pass the copy to --db",
        path.display()
    )]
    Sqlite { path: PathBuf, reason: String },
    /// The database has a rollback journal that only a writer can apply.
    #[error(
        "{} has an unfinished transaction: stop Headscale, and run \"sqlite3 FILE .tables\" as the file's owner to roll \
         it back",
        path.display()
    )]
    Unfinished { path: PathBuf },
    /// The file is damaged.
    #[error("{} is damaged: {reason}; restore it from a backup, or repair it with \"sqlite3 FILE .recover\"", path.display())]
    Damaged { path: PathBuf, reason: String },
    /// PostgreSQL reported an error, or did not respond.
    #[error("reading {origin}: {reason}")]
    Postgres { origin: String, reason: String },
    /// The schema does not match a supported Headscale release.
    #[error(
        "{origin} has no {what}: only Headscale 0.28, 0.29 and 0.30 are supported; upgrade older versions \
         first, one release at a time"
    )]
    Schema { origin: String, what: String },
    /// A value is in an unexpected format.
    #[error("{origin}: table {table}, row {id}: {error}")]
    Value { origin: String, table: &'static str, id: i64, error: ValueError },
}

/// The tables as they were at one moment, in any schema.
pub struct Snapshot {
    /// The file path or server description to show in messages.
    pub origin: String,
    pub tables: BTreeMap<&'static str, Table>,
    /// True if Headscale is known to be running.
    pub is_in_use: bool,
}

impl Snapshot {
    pub fn has_records(&self) -> bool {
        self.tables.iter().any(|(name, table)| *name != VERSIONS && !table.rows.is_empty())
    }
}

/// A [`Snapshot`] with a supported schema.
pub struct Database {
    /// The file path or server description to show in messages.
    origin: String,
    tables: BTreeMap<&'static str, Table>,
    is_0_30: bool,
}

pub struct Table {
    pub columns: Vec<String>,
    /// The rows, each with a value for every column.
    pub rows: Vec<Vec<Value>>,
    /// The highest ID ever assigned, or 0 if unknown.
    pub last_id: u64,
}

impl Table {
    /// Splits the combined key table into the tables of earlier releases. All kinds share one ID sequence.
    fn by_kind(self) -> impl Iterator<Item = (&'static str, Self)> {
        let Self { columns, rows, last_id } = self;
        let mut of_kind: BTreeMap<String, Vec<Vec<Value>>> = BTreeMap::new();
        for values in rows {
            let kind = Row::new(&columns, &values).text("kind").unwrap_or_default();
            of_kind.entry(kind).or_default().push(values);
        }
        KINDS.into_iter().map(move |(kind, table, [identifier, hash])| {
            let renamed = columns.iter().map(|column| match column.as_str() {
                "identifier" => identifier.into(),
                "hash" => hash.into(),
                // For a token, this column identifies the OAuth client that owns it.
                "client_id" => "of_client".into(),
                other => other.to_owned(),
            });
            (table, Self { columns: renamed.collect(), rows: of_kind.remove(kind).unwrap_or_default(), last_id })
        })
    }
}

impl Database {
    /// Creates a database from its tables and validates them against Headscale's schema.
    pub fn new(Snapshot { origin, mut tables, .. }: Snapshot) -> Result<Self, DatabaseError> {
        let is_0_30 = tables.contains_key(CREDENTIALS);
        let keys: &[(&str, &[&str])] = if is_0_30 { &CREDENTIAL_COLUMNS } else { &KEYS };
        for (name, needed) in keys.iter().chain(&REQUIRED_COLUMNS).copied() {
            let missing = match tables.get(name) {
                None => Some(format!("table {name}")),
                Some(table) => needed
                    .iter()
                    .find(|column| !table.columns.iter().any(|known| known == *column))
                    .map(|column| format!("column {name}.{column}")),
            };
            if let Some(what) = missing {
                return Err(DatabaseError::Schema { origin, what });
            }
        }
        if let Some(credentials) = tables.remove(CREDENTIALS) {
            tables.extend(credentials.by_kind());
        }
        for table in tables.values_mut() {
            table.rows.sort_by_cached_key(|values| Row::new(&table.columns, values).id());
        }
        Ok(Self { origin, tables, is_0_30 })
    }

    /// Returns whether the database was written by release 0.30 or later, which keeps all keys in one table and has
    /// different configuration defaults.
    pub fn is_0_30(&self) -> bool {
        self.is_0_30
    }

    /// Returns true if the database was written by release 0.28, which does not record its version.
    pub fn is_0_28(&self) -> bool {
        !self.tables.contains_key(VERSIONS)
    }

    /// Returns the release that last wrote the database, for example `Headscale 0.29.2`.
    pub fn release(&self) -> Result<String, DatabaseError> {
        if self.is_0_28() {
            return Ok("Headscale 0.28".into());
        }
        let versions = self.rows(VERSIONS, |row| row.text("version"))?;
        let version = versions.first().map_or("of an unknown release", String::as_str);
        Ok(format!("Headscale {}", version.trim_start_matches('v')))
    }

    /// Returns a hash of all records. It is stored, so it must not change between releases.
    pub fn digest(&self) -> String {
        let mut hash = Sha256::new();
        for (name, table, values) in self.records() {
            hash.update(name);
            for (column, value) in table.columns.iter().zip(values) {
                match value {
                    Value::Null => {}
                    Value::Number(number) => hash.update(format!(" {column}={number}")),
                    Value::Bytes(bytes) => {
                        hash.update(format!(" {column}:{}:", bytes.len()));
                        hash.update(bytes);
                    }
                }
            }
        }
        hex::encode(hash.finalize())
    }

    /// Returns the latest time at which a record was created, updated or used.
    pub fn last_change(&self) -> Option<Time> {
        let times = self.records().flat_map(|(_, table, values)| {
            let row = Row::new(&table.columns, values);
            ["created_at", "updated_at", "last_seen"].map(|column| row.time(column).ok().flatten())
        });
        times.flatten().max()
    }

    fn records(&self) -> impl Iterator<Item = (&str, &Table, &[Value])> {
        let tables = self.tables.iter().filter(|(name, _)| **name != VERSIONS);
        tables.flat_map(|(name, table)| table.rows.iter().map(move |values| (*name, table, values.as_slice())))
    }

    /// Returns the number of rows in a table, or 0 if it does not exist.
    pub fn count(&self, table: &str) -> usize {
        self.tables.get(table).map_or(0, |table| table.rows.len())
    }

    /// Returns the highest ID ever assigned in a table.
    pub fn last_id(&self, table: &str) -> u64 {
        self.tables.get(table).map_or(0, |table| table.last_id)
    }

    /// Returns the rows of a table in ID order, each converted by `read`.
    pub fn rows<T>(
        &self,
        table: &'static str,
        mut read: impl FnMut(&Row) -> Result<T, ValueError>,
    ) -> Result<Vec<T>, DatabaseError> {
        let Some(Table { columns, rows, .. }) = self.tables.get(table) else { return Ok(Vec::new()) };
        let rows = rows.iter().map(|values| Row::new(columns, values));
        let is_key = KINDS.iter().any(|(_, of_kind, _)| *of_kind == table);
        let table = if self.is_0_30 && is_key { CREDENTIALS } else { table };
        rows.map(|row| {
            read(&row).map_err(|error| DatabaseError::Value { origin: self.origin.clone(), table, id: row.id(), error })
        })
        .collect()
    }
}
