//! Reads the text files that commands take.

use super::error::Error;
use super::go_format;
use quorumscale_util::text_file;
use std::path::Path;

/// Reads a file. The error has Headscale's wording.
pub(super) fn read_text(path: &Path) -> Result<String, Error> {
    text_file::read(path).map_err(|error| Error::message(go_format::open_error(path, &error)))
}
