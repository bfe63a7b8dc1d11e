//! Checks the data directory for commands that write to it.

use crate::cli::error::Error;
use std::os::unix::fs::MetadataExt;

/// Returns an error if the data directory belongs to another user: the server could not read files
/// that this user creates there.
pub(super) fn check_data_dir_owner(data_dir: &std::path::Path) -> Result<(), Error> {
    // A missing directory is created for the current user.
    let Ok(metadata) = std::fs::metadata(data_dir) else { return Ok(()) };
    if metadata.uid() == rustix::process::geteuid().as_raw() {
        return Ok(());
    }
    Err(Error::message(format!(
        "{} belongs to another user, so the server could not read the files that this command writes: run it as \
         that user, for example with \"runuser -u quorumscale -- ...\"",
        data_dir.display()
    )))
}
