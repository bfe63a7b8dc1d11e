//! The async runtime of a command.

use super::error::Error;

pub(super) fn runtime() -> Result<tokio::runtime::Runtime, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| Error::message(format!("cannot start the async runtime: {error}")))
}
