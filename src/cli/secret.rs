//! Reads secrets from files, so that they don't appear in the process list or the shell's history.

use super::error::Error;
use quorumscale_api::apikeys::NewKey;
use quorumscale_api::types::error_text::has_private_key;
use quorumscale_util::secret_file;
use quorumscale_util::sensitive::Sensitive;
use std::path::Path;

/// Parses an argument or a variable that is a secret, or names one as `file:PATH`.
pub(super) fn parse(text: &str) -> Result<Sensitive<String>, String> {
    let secret = secret_file::resolve(text).map_err(|error| format!("cannot read the file: {error}"))?;
    if secret_file::path(text).is_some() && has_private_key(&secret) {
        return Err("the file contains a private key: check that you specified the right file".into());
    }
    Ok(secret)
}

/// Like [`parse`], for a value that goes into a request's body.
pub(super) fn text(text: &str) -> Result<String, String> {
    parse(text).map(|secret| secret.as_str().to_owned())
}

/// Reads the secret in the file that a flag names.
pub(super) fn read(flag: &str, path: &Path) -> Result<String, Error> {
    // The path is not quoted, in case it is the secret itself.
    let unreadable = |error| Error::message(format!("cannot read the file given with {flag}: {error}"));
    secret_file::read(path).map(|secret| secret.as_str().to_owned()).map_err(unreadable)
}

/// Returns the key in the file of `--secret-file`, if it is one from `generate`. `start` is `hskey-KIND-`.
pub(super) fn supplied_key(start: &'static str, path: &Path) -> Result<String, Error> {
    let key = read("--secret-file", path)?;
    NewKey::supplied(start, &key).map_err(|error| Error::message(format!("--secret-file: {error}")))?;
    Ok(key)
}
