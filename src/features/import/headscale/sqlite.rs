//! Reads a SQLite database without modifying it.

use super::database::{DatabaseError, Snapshot, TABLES, Table};
use super::row::Value;
use quorumscale_util::optional_calls::OptionalCall;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, OpenFlags, OptionalExtension, ffi};
use rustix::process::{FlockType, fcntl_getlk};
use std::collections::BTreeMap;
use std::ffi::{c_int, c_uint};
use std::fs::{File, TryLockError};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Once;

/// Checks the integrity of the database file and reads its tables.
pub fn read(path: &Path) -> Result<Snapshot, DatabaseError> {
    let (origin, of_file) =
        (path.display().to_string(), |source| DatabaseError::File { path: path.to_owned(), source });
    let file = File::open(path).map_err(of_file)?;
    // SQLite would delete the write-ahead log of an empty file.
    if file.metadata().map_err(of_file)?.len() == 0 {
        return Ok(Snapshot { origin, tables: BTreeMap::new(), is_in_use: false });
    }
    let is_in_use = has_server_lock(path) || is_open_in_headscale(file);
    let reader = match Reader::begin(path, false) {
        Err(_) if has_content(&beside(path, "-journal")) => {
            return Err(DatabaseError::Unfinished { path: path.to_owned() });
        }
        // In a read-only directory, SQLite can still open the file if it is marked immutable.
        Err(_) if !has_write_ahead_log(path) => Reader::begin(path, true),
        opened => opened,
    };
    let reader = reader.map_err(|error| DatabaseError::Sqlite { path: path.to_owned(), reason: error.to_string() })?;
    reader.check_integrity()?;
    let mut tables = BTreeMap::new();
    for name in TABLES {
        let table = reader.table(name).map_err(|error| reader.failed(&error))?;
        tables.extend(table.map(|table| (name, table)));
    }
    Ok(Snapshot { origin, tables, is_in_use })
}

/// Returns true if the database has a non-empty write-ahead log.
pub fn has_write_ahead_log(path: &Path) -> bool {
    has_content(&beside(path, "-wal"))
}

/// Returns true if an arbitrary file is a Headscale database with users or nodes. Creates no files next to it.
pub fn is_from_headscale(path: &Path) -> bool {
    has_headscale_rows(path) || log_has_headscale_schema(path)
}

/// A small database that was never closed is entirely in its write-ahead log, which an immutable connection ignores.
fn log_has_headscale_schema(path: &Path) -> bool {
    const TABLE: &[u8] = b"pre_auth_keys";
    let mut start = Vec::new();
    has_write_ahead_log(path)
        && File::open(beside(path, "-wal")).and_then(|log| log.take(1 << 20).read_to_end(&mut start)).is_ok()
        && start.windows(TABLE.len()).any(|bytes| bytes == TABLE)
}

fn has_headscale_rows(path: &Path) -> bool {
    let Some(reader) = has_content(path).then(|| Reader::begin(path, true).ok()).flatten() else { return false };
    let has_rows = |table| reader.connection.query_row(&format!("SELECT 1 FROM {table}"), [], |_| Ok(())).is_ok();
    let has_any = |tables: [&str; 2]| tables.into_iter().any(|table| reader.has(table).unwrap_or(false));
    has_any(["pre_auth_keys", "credentials"])
        && has_any(["nodes", "machines"])
        && ["users", "nodes", "machines"].into_iter().any(has_rows)
}

/// Returns true if Headscale 0.30 is running.
fn has_server_lock(path: &Path) -> bool {
    File::open(beside(path, ".lock")).is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

/// Recognizes Headscale by its process name, because its older releases take the same lock as any reader.
fn is_open_in_headscale(database: File) -> bool {
    let inode = database.metadata().map_or(0, |file| file.ino());
    let mut holders = lock_holders(&std::fs::read_to_string("/proc/locks").unwrap_or_default(), inode);
    // This returns only the first holder, but also works where that file is hidden.
    let first = fcntl_getlk(database, &FlockType::WriteLock.into()).ok().flatten().and_then(|lock| lock.pid);
    holders.extend(first.map(|pid| pid.as_raw_nonzero().get().unsigned_abs()));
    // This program may have been installed under Headscale's name.
    holders.into_iter().filter(|pid| *pid != std::process::id()).any(|pid| {
        std::fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| is_headscale_name(name.trim_end()))
    })
}

/// A downloaded release has its version in its name, unlike a program such as `headscale-backup`.
fn is_headscale_name(process: &str) -> bool {
    let Some(rest) = process.strip_prefix("headscale") else { return false };
    rest.is_empty() || rest.trim_start_matches(['_', '-', '.', 'v']).starts_with(|c: char| c.is_ascii_digit())
}

/// Returns the processes that `/proc/locks` lists for a file. The device is ignored, because Btrfs and overlays report
/// another one there.
pub(super) fn lock_holders(locks: &str, inode: u64) -> Vec<u32> {
    let suffix = format!(":{inode}");
    let holder = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, "POSIX", _, _, pid, file, ..] if file.ends_with(&suffix) => pid.parse::<u32>().ok(),
        _ => None,
    };
    locks.lines().filter_map(holder).collect()
}

fn beside(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

fn has_content(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.is_file() && file.len() > 0)
}

/// As root, SQLite gives the `-wal` and `-shm` files to the database's owner. It ignores a failure, but a seccomp filter
/// may kill the process instead.
#[allow(unsafe_code, reason = "rusqlite cannot replace SQLite's system calls")]
fn skip_fatal_fchown() {
    type Fchown = extern "C" fn(c_int, c_uint, c_uint) -> c_int;
    extern "C" fn skip(_file: c_int, _user: c_uint, _group: c_uint) -> c_int {
        0
    }
    if OptionalCall::Fchown.is_safe() {
        return;
    }
    // SAFETY: the default VFS is static, and no database is open yet. SQLite casts the function back to `fchown`'s type.
    unsafe {
        let vfs = ffi::sqlite3_vfs_find(std::ptr::null());
        if let Some(replace) = vfs.as_ref().and_then(|vfs| vfs.xSetSystemCall) {
            replace(vfs, c"fchown".as_ptr(), Some(std::mem::transmute::<Fchown, unsafe extern "C" fn()>(skip)));
        }
    }
}

struct Reader {
    connection: Connection,
    path: PathBuf,
}

impl Reader {
    /// Opens the file and starts a single transaction for all reads, so that a running server's writes don't affect
    /// them.
    fn begin(path: &Path, immutable: bool) -> rusqlite::Result<Self> {
        static PREPARED: Once = Once::new();
        PREPARED.call_once(skip_fatal_fchown);
        let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        let connection = if immutable {
            let name = path.display().to_string().replace('%', "%25").replace('?', "%3f").replace('#', "%23");
            Connection::open_with_flags(format!("file:{name}?immutable=1"), flags | OpenFlags::SQLITE_OPEN_URI)?
        } else {
            Connection::open_with_flags(path, flags)?
        };
        connection.execute_batch("BEGIN; SELECT count(*) FROM sqlite_schema;")?;
        Ok(Self { connection, path: path.to_owned() })
    }

    fn check_integrity(&self) -> Result<(), DatabaseError> {
        let found = self.connection.query_row("PRAGMA quick_check(1)", [], |row| row.get::<_, String>(0));
        let reason = match found {
            Ok(text) if text == "ok" => return Ok(()),
            Ok(text) => text,
            Err(error) => error.to_string(),
        };
        Err(DatabaseError::Damaged { path: self.path.clone(), reason })
    }

    /// Returns a table, or `None` if it does not exist.
    fn table(&self, name: &str) -> rusqlite::Result<Option<Table>> {
        if !self.has(name)? {
            return Ok(None);
        }
        let mut statement = self.connection.prepare(&format!("SELECT * FROM {name}"))?;
        let columns: Vec<String> = statement.column_names().map(String::from).collect();
        let rows =
            statement.query_map([], |row| (0..columns.len()).map(|column| row.get_ref(column).map(value)).collect());
        let rows = rows?.collect::<rusqlite::Result<_>>()?;
        Ok(Some(Table { columns, rows, last_id: self.last_id(name)? }))
    }

    fn last_id(&self, table: &str) -> rusqlite::Result<u64> {
        if !self.has("sqlite_sequence")? {
            return Ok(0);
        }
        let query = "SELECT seq FROM sqlite_sequence WHERE name = ?1";
        let last = self.connection.query_row(query, [table], |row| row.get::<_, i64>(0)).optional()?;
        Ok(last.and_then(|last| u64::try_from(last).ok()).unwrap_or(0))
    }

    fn has(&self, table: &str) -> rusqlite::Result<bool> {
        let query = "SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name = ?1";
        self.connection.query_row(query, [table], |row| row.get(0))
    }

    fn failed(&self, error: &rusqlite::Error) -> DatabaseError {
        DatabaseError::Sqlite { path: self.path.clone(), reason: error.to_string() }
    }
}

fn value(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => Value::Number(number),
        ValueRef::Real(number) => Value::Bytes(number.to_string().into()),
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => Value::Bytes(bytes.to_vec()),
    }
}

#[cfg(test)]
mod tests {
    use super::is_headscale_name;

    #[test]
    fn headscale_may_have_a_version_in_its_name() {
        for name in ["headscale", "headscale_0.28.", "headscale-v0.29"] {
            assert!(is_headscale_name(name), "{name}");
        }
        for name in ["litestream", "headscale-backu", "headscale-viewe"] {
            assert!(!is_headscale_name(name), "{name}");
        }
    }
}
