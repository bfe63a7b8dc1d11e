//! The server under test, and the client programs that `tests/clients/build` builds outside of Cargo.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::OnceLock;

/// The server under test. `tools/cargo-test` selects the one that `make up` runs.
pub const BINARY: &str = match option_env!("TESTED_BINARY") {
    Some(path) => path,
    None => env!("CARGO_BIN_EXE_quorumscale"),
};

/// Returns the path of one of the programs that `tests/clients/build` lists. The first call builds them unless
/// `make test` already has.
pub fn program(name: &str) -> PathBuf {
    static DIRECTORY: OnceLock<PathBuf> = OnceLock::new();
    let directory = DIRECTORY.get_or_init(|| match std::env::var_os("QUORUMSCALE_CLIENTS") {
        Some(directory) => directory.into(),
        None => build(),
    });
    let other = other_clients().filter(|_| ["tsclient", "tailscale", "tailscaled"].contains(&name));
    let path = other.as_ref().unwrap_or(directory).join(name);
    assert!(path.is_file(), "{} is missing: run tests/clients/build", path.display());
    path
}

/// Returns the directory of the older or oldest Go clients, if their suite is running the tests.
fn other_clients() -> Option<PathBuf> {
    std::env::var_os("QUORUMSCALE_OTHER_CLIENTS").map(PathBuf::from)
}

fn build() -> PathBuf {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/clients/build");
    let output = Command::new(script).stderr(Stdio::inherit()).output().expect("tests/clients/build runs");
    assert!(output.status.success(), "tests/clients/build failed");
    PathBuf::from(String::from_utf8_lossy(&output.stdout).trim())
}

/// Returns the path of the previous release's binary.
pub fn previous_release() -> std::path::PathBuf {
    std::env::var_os("QUORUMSCALE_PREVIOUS").expect("QUORUMSCALE_PREVIOUS is set: run tests/e2e/run-upgrade").into()
}
