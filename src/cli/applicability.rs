//! Rejects a global flag that a command would ignore.

use super::args::Globals;
use super::error::Error;
use super::output::Format;

/// The commands that act on this machine or on files, whichever server is selected.
pub(super) const WITHOUT_SERVER: [&str; 19] = [
    "setup",
    "join",
    "serve",
    "version",
    "configtest",
    "check",
    "generate",
    "completion",
    "recorder",
    "recordings list",
    "recordings get",
    "backup inspect",
    "backup restore",
    "cluster snapshot inspect",
    "cluster snapshot restore",
    "cluster recover",
    "cluster resize",
    "cluster bootstrap",
    "debug swarm-table",
];

/// The commands whose output has only one format.
pub(super) const ONE_FORMAT: [&str; 4] = ["completion", "generate config", "debug swarm-table", "recorder"];

/// Returns true if `path`, such as `users create`, is one of these commands or below one.
pub(super) fn is_among(path: &str, commands: &[&str]) -> bool {
    commands.iter().any(|it| path.strip_prefix(*it).is_some_and(|rest| rest.is_empty() || rest.starts_with(' ')))
}

pub(super) fn check(path: &str, globals: &Globals) -> Result<(), Error> {
    if globals.output.is_some_and(|format| format != Format::Human) && is_among(path, &ONE_FORMAT) {
        return Err(Error::message(format!("\"{path}\" has only one output format: remove --output")));
    }
    if !is_among(path, &WITHOUT_SERVER) {
        return Ok(());
    }
    match (&globals.server, &globals.api_key, &globals.tailnet) {
        (None, None, None) => Ok(()),
        (None, None, Some(_)) => Err(not_per_tailnet()),
        (server, ..) => {
            let flag = if server.is_some() { "--server" } else { "--api-key" };
            Err(Error::message(format!("\"{path}\" only runs on this machine, not through the API: remove {flag}")))
        }
    }
}

pub(super) fn not_per_tailnet() -> Error {
    Error::message("this command does not apply to a single tailnet: remove --tailnet")
}
