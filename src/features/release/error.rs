//! The reasons for which a release is refused or cannot be installed.

use semver::Version;
use std::io;
use std::path::{Path, PathBuf};

/// The server can read these messages, so they never quote a file that has not been verified.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(
        "no release key is pinned in {}: as root, run a signed release's install.sh, or copy its release.pub there",
        .0.display()
    )]
    NoKey(PathBuf),
    #[error("{} is not a minisign public key: replace it with the publisher's release.pub", .0.display())]
    InvalidKey(PathBuf),
    #[error("a user other than root can change {}: make root its owner, and run \"chmod go-w\" on it", .0.display())]
    UnprotectedKey(PathBuf),
    #[error(
        "only root may upgrade this server: run the release's install.sh there, or \"systemctl unmask \
         quorumscale-install.path\" and \"systemctl start quorumscale-install.path\""
    )]
    Masked,
    #[error("the release is not signed: SHA256SUMS.minisig is not a minisign signature. Use a published release")]
    Unsigned,
    #[error("the release was modified, or is not signed with a pinned key: download it again from its publisher")]
    Untrusted,
    #[error("the signature is for {0:?}, and not for \"quorumscale VERSION\": use a release of Quorumscale")]
    OtherProduct(String),
    #[error("release {offered} is older than the installed {installed}: to downgrade, run its install.sh as root")]
    Older { offered: Version, installed: Version },
    #[error("the release must have exactly one file named {0}: use a release that was built for this machine")]
    NoPackage(String),
    #[error("{0} does not match its signed checksum: download it again")]
    Corrupt(String),
    #[error(
        "the replica is not healthy: check that \"quorumscale cluster wait --for caught-up\" succeeds on its machine"
    )]
    Unhealthy,
    #[error("only quorumscale-install.service runs this command: to upgrade, use \"cluster upgrade start\"")]
    NotRoot,
    #[error("{name} failed: {reason}")]
    Program { name: String, reason: String },
    #[error("{name}: {source}")]
    Io { name: String, source: io::Error },
}

impl Error {
    /// Returns a function that adds a path to an I/O error.
    pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> Self {
        move |source| Self::Io { name: path.display().to_string(), source }
    }
}
