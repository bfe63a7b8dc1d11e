//! Health messages and update notices that clients show to their users.

use serde::Serialize;
use std::fmt;

/// `tailcfg.DisplayMessage`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DisplayMessage {
    pub title: &'static str,
    pub text: String,
    pub severity: Severity,
    pub impacts_connectivity: bool,
}

impl fmt::Display for DisplayMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.title, self.text)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    High,
    Medium,
    Low,
}

/// `tailcfg.ClientVersion`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct ClientVersion {
    running_latest: bool,
    /// Set only if the latest version is newer than the client's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latest_version: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub urgent_security_update: bool,
}

impl ClientVersion {
    /// Compares a client's release with the latest one.
    pub fn new(own: ClientRelease, latest: ClientRelease) -> Self {
        Self {
            running_latest: own >= latest,
            latest_version: (own < latest).then(|| latest.to_string()),
            urgent_security_update: false,
        }
    }
}

/// The major, minor and patch numbers of a version such as `1.102.5-t1a2b3c`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClientRelease(pub(crate) [u32; 3]);

impl ClientRelease {
    /// The first release with [`CapVer::MIN`](crate::CapVer::MIN).
    pub const MIN: Self = Self([1, 80, 0]);

    /// Returns the release in a client's version if it is too old to connect. Other implementations of the protocol
    /// have their own numbers, which start at 0.
    pub fn unsupported(version: &str) -> Option<Self> {
        version.parse().ok().filter(|release| (Self([1, 0, 0])..Self::MIN).contains(release))
    }
}

impl fmt::Display for ClientRelease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.0;
        write!(f, "{major}.{minor}.{patch}")
    }
}

impl std::str::FromStr for ClientRelease {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let mut numbers = text.trim_start_matches('v').split('-').next().unwrap_or_default().splitn(3, '.');
        let mut next = || numbers.next().and_then(|number| number.parse::<u32>().ok()).ok_or(());
        Ok(Self([next()?, next()?, next()?]))
    }
}
