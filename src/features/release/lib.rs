//! Verifies signed releases, and installs them on behalf of an unprivileged server.
//!
//! A release is a set of files with a list of their checksums, which the publisher signs in minisign's format. The
//! server stages a release and leaves a [`Request`]. A systemd unit that runs as root verifies the release again with
//! the keys that root has pinned, installs it, and publishes a [`Status`].
//!
//! The unit trusts nothing that the server can write. A compromised server can only choose among signed releases that
//! are not older than the installed one, and go back to the previous one until the upgrade is finished.

#![forbid(unsafe_code)]

mod error;
mod exchange;
mod files;
mod manifest;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod unit;

pub use error::Error;
pub use exchange::{Action, Installer, Phase, Request, STAGED_PACKAGE, Status};
pub use manifest::{CHECKSUMS, Keys, MAX_MANIFEST_SIZE, MAX_PACKAGE_SIZE, Manifest, Package, Platform, SIGNATURE};
pub use semver::Version;
pub use unit::{Host, run_unit, run_unit_on};
