//! Determines whether the place that Headscale's configuration names has any data.
//!
//! Guides and Ansible roles create an empty `db.sqlite`, Litestream adds its own tables to that, and Docker creates a
//! directory in place of a missing file. These are placeholders. Conversely, a missing database can leave other files
//! behind.

use super::database::{Database, DatabaseError, Snapshot};
use super::{ReadError, Sources, archive, postgres, sqlite};
use quorumscale_config::HeadscaleDatabase;
use quorumscale_state::Time;
use quorumscale_util::boxed;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Limits the search in a shared directory such as `/tmp`.
const MAX_ENTRIES: usize = 1000;
/// Reaches the database in `restore/DATE/var/lib/headscale` and in a copy of Docker's volumes.
const MAX_DEPTH: usize = 8;
/// Limits the search in all archives together, because the server's start waits for it.
const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(3);
/// The endings of files that only show that a program has run, whatever they contain.
const LOCKS: [&str; 3] = ["lock", ".lck", ".pid"];

/// The result of [`survey`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    /// The database is missing, or is a placeholder.
    Nothing,
    /// The database is missing, but this file shows that there was one.
    Trace(PathBuf),
    Database(Summary),
}

/// Describes a database that has records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// A hash of Headscale's records, which checkpoints and other programs' tables don't affect.
    pub digest: String,
    /// The latest time at which a record was created, updated or used.
    pub last_change: Option<Time>,
    /// True if Headscale is known to be running. Other programs that have the database open don't count.
    pub is_in_use: bool,
}

/// Examines the configured database. An error means that there may be data.
pub async fn survey(sources: &Sources) -> Result<Found, ReadError> {
    match &sources.config.database {
        HeadscaleDatabase::Sqlite(None) => Ok(Found::Nothing),
        HeadscaleDatabase::Sqlite(Some(path)) => {
            let files = [Some(path), sources.config.noise_private_key_path.as_ref(), Some(&sources.config_file)];
            let directories = files.into_iter().flatten().filter_map(|file| file.parent()).chain([path.as_path()]);
            let (path, mut directories) = (path.clone(), Vec::from_iter(directories.map(Path::to_owned)));
            directories.dedup();
            let found = boxed::spawn_blocking(move || survey_file(&path, &directories)).await;
            Ok(found.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))?)
        }
        HeadscaleDatabase::Postgres(access) => {
            Ok(summarize(postgres::read(&postgres::of_config(access)?).await?)?.map_or(Found::Nothing, Found::Database))
        }
    }
}

fn survey_file(path: &Path, directories: &[PathBuf]) -> Result<Found, DatabaseError> {
    let has_content = match path.metadata() {
        // SQLite must not open an empty file, because it would delete the write-ahead log next to it.
        Ok(file) => file.is_file() && file.len() > 0,
        // A dangling link usually leads to a volume that is not mounted.
        Err(error) if error.kind() == ErrorKind::NotFound && !path.is_symlink() => false,
        Err(source) => return Err(DatabaseError::File { path: path.to_owned(), source }),
    };
    if has_content && let Some(summary) = summarize(sqlite::read(path)?)? {
        return Ok(Found::Database(summary));
    }
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    // A backup can also have its date before the extension.
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let deadline = Instant::now() + ARCHIVE_TIMEOUT;
    let is_trace = |other: &PathBuf| {
        let other_name = other.file_name().unwrap_or_default().to_string_lossy();
        match other_name.trim_start_matches('.').strip_prefix(&*name).and_then(|suffix| suffix.chars().next()) {
            Some(_) if LOCKS.iter().any(|ending| other_name.ends_with(*ending)) => false,
            // SQLite and Litestream also create these next to a placeholder that they have opened.
            Some('-') if !has_content && !is_blank(other) => true,
            // A backup, which may be compressed.
            Some('.' | '_') if !is_blank(other) => true,
            None if other != path && other_name.starts_with(&*stem) && other_name.contains(".sqlite.") => {
                !is_blank(other)
            }
            _ => other != path && (sqlite::is_from_headscale(other) || archive::has_database(other, &name, deadline)),
        }
    };
    // A volume may be mounted too high, or a backup unpacked with its full paths.
    let nested = path.parent().into_iter().flat_map(subdirectories).map(|directory| directory.join(&*name));
    let backups = ["backup", "backups"].into_iter().flat_map(|folder| entries(&path.with_file_name(folder)));
    let trace = directories.iter().flat_map(|directory| entries(directory)).chain(nested).chain(backups).find(is_trace);
    Ok(trace.map_or(Found::Nothing, Found::Trace))
}

fn summarize(snapshot: Snapshot) -> Result<Option<Summary>, DatabaseError> {
    if !snapshot.has_records() {
        return Ok(None);
    }
    let is_in_use = snapshot.is_in_use;
    let database = Database::new(snapshot)?;
    Ok(Some(Summary { digest: database.digest(), last_change: database.last_change(), is_in_use }))
}

fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    directory.read_dir().into_iter().flatten().take(MAX_ENTRIES).flatten().map(|entry| entry.path())
}

/// Returns the directories below `root`, level by level. Only the first level may have links, so there are no loops.
fn subdirectories(root: &Path) -> Vec<PathBuf> {
    let mut found = Vec::from_iter(entries(root).filter(|path| path.is_dir()));
    let mut level = 0..found.len();
    for _ in 1..MAX_DEPTH {
        let below = found[level].iter().flat_map(|directory| entries(directory));
        let below = below.filter(|path| path.symlink_metadata().is_ok_and(|file| file.is_dir()));
        let below = Vec::from_iter(below.take(MAX_ENTRIES.saturating_sub(found.len())));
        level = found.len()..found.len() + below.len();
        found.extend(below);
    }
    found
}

fn is_blank(path: &Path) -> bool {
    if path.is_dir() { entries(path).next().is_none() } else { path.metadata().is_ok_and(|file| file.len() == 0) }
}
