//! Reads a consistent snapshot of a PostgreSQL database without modifying it.

use super::database::{DatabaseError, Snapshot, TABLES, Table};
use super::postgres_connection::{Failure, connect};
use super::row::Value;
use quorumscale_config::{HeadscalePostgres, PostgresTls};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio_postgres::config::{Host, SslMode};
use tokio_postgres::{Client, Config, Error, SimpleQueryMessage, SimpleQueryRow};

/// The timeout for reading all tables. Ten thousand nodes take up about 50 MB.
const READ_TIMEOUT: Duration = Duration::from_secs(300);

/// Starts a read-only transaction so that all tables come from the same snapshot, and sets the output formats.
const BEGIN: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY; \
                     SET LOCAL TimeZone = 'UTC'; SET LOCAL DateStyle = 'ISO'; SET LOCAL bytea_output = 'hex'";

const COLUMNS: &str = "SELECT table_name, column_name, data_type FROM information_schema.columns \
                       WHERE table_schema = current_schema() ORDER BY ordinal_position";

/// Finds the advisory lock that Headscale 0.30 holds while it runs. Its key is "headsca" in ASCII.
const SERVER_LOCK: &str = "SELECT 1 FROM pg_locks JOIN pg_database ON pg_database.oid = database \
                           WHERE datname = current_database() AND locktype = 'advisory' \
                           AND ((classid::bigint << 32) | objid::bigint) = x'0068656164736361'::bigint";

/// Returns true if `text` is a PostgreSQL URL rather than a file path.
pub fn is_url(text: &str) -> bool {
    text.starts_with("postgres://") || text.starts_with("postgresql://")
}

/// Parses a PostgreSQL connection URL.
pub fn of_url(url: &str) -> Result<Config, DatabaseError> {
    // `require` verifies the certificate here, so these modes are the same.
    let url = url.replace("sslmode=verify-full", "sslmode=require").replace("sslmode=verify-ca", "sslmode=require");
    // These modes differ only in the order of their attempts.
    let url = url.replace("sslmode=allow", "sslmode=prefer");
    let server: Config = url.parse().map_err(|error: Error| DatabaseError::Postgres {
        // The URL may contain a password, so it is not shown.
        origin: "the PostgreSQL URL".into(),
        reason: format!("{}; expected postgres://USER:PASSWORD@HOST/DATABASE", explain(&error)),
    })?;
    with_password(server)
}

/// Builds the connection settings from Headscale's configuration.
pub fn of_config(access: &HeadscalePostgres) -> Result<Config, DatabaseError> {
    let mut server = Config::new();
    server.host(&access.host).user(&access.user).dbname(&access.name);
    server.ssl_mode(match access.tls {
        PostgresTls::Disabled => SslMode::Disable,
        PostgresTls::Preferred => SslMode::Prefer,
        PostgresTls::Required => SslMode::Require,
    });
    if let Some(port) = access.port {
        server.port(port);
    }
    if !access.password.is_empty() {
        server.password(access.password.as_str());
    }
    with_password(server)
}

/// Falls back to the password in `PGPASSWORD`, as PostgreSQL's own tools do.
fn with_password(mut server: Config) -> Result<Config, DatabaseError> {
    if let (None, Ok(text)) = (server.get_password(), std::env::var("PGPASSWORD")) {
        let password = quorumscale_util::secret_file::resolve(&text).map_err(|error| DatabaseError::Postgres {
            origin: "the file in PGPASSWORD".into(),
            reason: error.to_string(),
        })?;
        server.password(password.as_str());
    }
    Ok(server)
}

/// Returns a description of the server for use in messages. The password is omitted.
pub fn describe(server: &Config) -> String {
    let host = match server.get_hosts().first() {
        Some(Host::Tcp(name)) => name.clone(),
        Some(Host::Unix(directory)) => directory.display().to_string(),
        None => "an unspecified host".into(),
    };
    let user = server.get_user().unwrap_or("the current user");
    let name = server.get_dbname().or(server.get_user()).unwrap_or_default();
    format!("PostgreSQL database {name:?} at {host} as {user}")
}

/// Reads all tables.
pub async fn read(server: &Config) -> Result<Snapshot, DatabaseError> {
    let origin = describe(server);
    let failed = |reason: String| DatabaseError::Postgres { origin: origin.clone(), reason };
    let (tables, is_in_use) = match tokio::time::timeout(READ_TIMEOUT, tables(server)).await {
        Ok(tables) => tables.map_err(|error| failed(explain(&*error)))?,
        Err(_) => return Err(failed(format!("the server did not respond within {} seconds", READ_TIMEOUT.as_secs()))),
    };
    Ok(Snapshot { origin, tables, is_in_use })
}

/// Returns the tables, and whether Headscale holds its lock.
async fn tables(server: &Config) -> Result<(BTreeMap<&'static str, Table>, bool), Failure> {
    let client = connect(server).await?;
    client.batch_execute(BEGIN).await?;
    let columns = rows(&client, COLUMNS).await?;
    let mut tables = BTreeMap::new();
    for name in TABLES {
        let of_table = columns.iter().filter(|row| row.get(0) == Some(name));
        let columns: Vec<_> =
            of_table.filter_map(|row| Some((row.get(1)?.to_owned(), Type::of(row.get(2)?)))).collect();
        if !columns.is_empty() {
            tables.insert(name, table(&client, name, columns).await?);
        }
    }
    Ok((tables, !rows(&client, SERVER_LOCK).await?.is_empty()))
}

async fn table(client: &Client, name: &str, columns: Vec<(String, Type)>) -> Result<Table, Error> {
    let read = rows(client, &format!("SELECT * FROM {name}")).await?;
    let value = |row: &SimpleQueryRow, (column, kind): &(String, Type)| kind.value(row.get(column.as_str()));
    let rows = read.iter().map(|row| columns.iter().map(|column| value(row, column)).collect()).collect();
    let last = format!("SELECT pg_sequence_last_value(pg_get_serial_sequence('{name}', 'id')::regclass)");
    let last_id = self::rows(client, &last).await?.first().and_then(|row| row.get(0)?.parse().ok()).unwrap_or(0);
    Ok(Table { columns: columns.into_iter().map(|(name, _)| name).collect(), rows, last_id })
}

async fn rows(client: &Client, query: &str) -> Result<Vec<SimpleQueryRow>, Error> {
    let messages = client.simple_query(query).await?;
    let row = |message| if let SimpleQueryMessage::Row(row) = message { Some(row) } else { None };
    Ok(messages.into_iter().filter_map(row).collect())
}

/// A column type, which determines how its text values are parsed.
enum Type {
    Number,
    Flag,
    Bytes,
    Text,
}

impl Type {
    fn of(name: &str) -> Self {
        match name {
            "smallint" | "integer" | "bigint" => Type::Number,
            "boolean" => Type::Flag,
            "bytea" => Type::Bytes,
            _ => Type::Text,
        }
    }

    fn value(&self, text: Option<&str>) -> Value {
        let Some(text) = text else { return Value::Null };
        let known = match self {
            Type::Number => text.parse().ok().map(Value::Number),
            Type::Flag => Some(Value::Number(i64::from(text == "t"))),
            Type::Bytes => text.strip_prefix("\\x").and_then(|digits| hex::decode(digits).ok()).map(Value::Bytes),
            Type::Text => None,
        };
        known.unwrap_or_else(|| Value::Bytes(text.into()))
    }
}

/// Formats an error and its causes, adding a hint for common errors.
fn explain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text = format!("{text}: {error}");
        cause = error.source();
    }
    let remedies = [
        ("no encryption", "if the server requires TLS, set database.postgres.ssl or the URL's sslmode to prefer"),
        ("does not support TLS", "set database.postgres.ssl or the URL's sslmode to disable"),
        ("certificate", "set SSL_CERT_FILE to the server's CA certificate, or the SSL mode to prefer"),
        ("lookup address", "use a hostname that this machine can resolve: --db postgres://USER:PASSWORD@HOST/DATABASE"),
        ("error connecting", "use an address that this machine can reach: --db postgres://USER:PASSWORD@HOST/DATABASE"),
        ("password", "put the password in the URL or in PGPASSWORD"),
    ];
    match remedies.into_iter().find(|(sign, _)| text.contains(sign)) {
        Some((_, remedy)) => format!("{text}; {remedy}"),
        None => text,
    }
}
