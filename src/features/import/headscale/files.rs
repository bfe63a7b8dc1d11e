//! Reads the files that Headscale keeps outside its database: the Noise key and, optionally, the policy.

use super::database::{Database, DatabaseError};
use super::row::ValueError;
use super::{ImportReport, ReadError, Sources};
use quorumscale_config::HeadscalePolicy;
use quorumscale_tailcfg::PrivateKey;
use quorumscale_util::sensitive::Sensitive;
use quorumscale_util::text_file;
use std::path::{Path, PathBuf};

/// The name of the key file in Headscale's example configuration.
const DEFAULT_NOISE_KEY: &str = "noise_private.key";

/// The maximum size of a policy file in bytes.
const MAX_POLICY: u64 = 4 << 20;

/// An error reading the Noise key or the policy file.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    #[error("reading Headscale's Noise key {}: {reason}; specify the file with --noise-key", path.display())]
    NoiseKey { path: PathBuf, reason: String },
    #[error("reading Headscale's policy {}: {reason}; specify the file with --policy-file, or skip it with \
             --without-policy", path.display())]
    Policy { path: PathBuf, reason: String },
}

/// Returns the Noise key that identifies the server to clients, and its path.
pub fn noise_key(sources: &Sources) -> Result<(PrivateKey, PathBuf), FileError> {
    let configured = sources.config.noise_private_key_path.clone();
    let path = match &sources.noise_key {
        Some(path) => path.clone(),
        None => sources.find(&configured.unwrap_or_else(|| DEFAULT_NOISE_KEY.into())),
    };
    let failed = |reason: String| FileError::NoiseKey { path: path.clone(), reason };
    let text = Sensitive::new(text_file::read(&path).map_err(|error| failed(error.to_string()))?);
    let key = text.parse::<PrivateKey>().map_err(|error| failed(error.to_string()))?;
    Ok((key, path))
}

/// Returns the policy, and its path if it came from a file.
pub fn policy(
    sources: &Sources,
    database: &Database,
    report: &mut ImportReport,
) -> Result<(Option<String>, Option<PathBuf>), ReadError> {
    if sources.without_policy {
        report.note("skipping the policy (--without-policy): all traffic is allowed until you set one".into());
        return Ok((None, None));
    }
    match (&sources.policy, &sources.config.policy) {
        (Some(path), _) => Ok((Some(read(path)?), Some(path.clone()))),
        (None, HeadscalePolicy::File(Some(path))) => {
            let path = sources.find(path);
            Ok((Some(read(&path)?), Some(path)))
        }
        (None, HeadscalePolicy::File(None)) => Ok((None, None)),
        (None, HeadscalePolicy::Database) => Ok((newest(database)?, None)),
    }
}

fn read(path: &Path) -> Result<String, FileError> {
    let failed = |reason: String| FileError::Policy { path: path.to_owned(), reason };
    let size = std::fs::metadata(path).map_err(|error| failed(error.to_string()))?.len();
    if size > MAX_POLICY {
        return Err(failed(format!("the file is {size} bytes, which exceeds the limit of {MAX_POLICY}")));
    }
    text_file::read(path).map_err(|error| failed(error.to_string()))
}

/// Returns the active policy from Headscale's database.
fn newest(database: &Database) -> Result<Option<String>, DatabaseError> {
    let rows = database.rows("policies", |row| {
        let deleted = row.time("deleted_at")?.is_some();
        Ok::<_, ValueError>((!deleted).then_some(row.text("data")?))
    })?;
    Ok(rows.into_iter().flatten().next_back().filter(|text| !text.trim().is_empty()))
}
