//! Build information.

use quorumscale_util::Built;
use serde::{Deserialize, Serialize};

/// The build information in `/version` and `version -o json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct VersionInfo {
    pub version: String,
    pub commit: String,
    pub build_time: String,
    /// The compiler. The field keeps Headscale's name for compatibility.
    pub go: CompilerInfo,
    pub dirty: bool,
}

/// The compiler and the platform, using Go's platform names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CompilerInfo {
    pub version: String,
    pub os: String,
    pub arch: String,
}

/// The Headscale release whose API is fully implemented.
const HEADSCALE: &str = "0.29.2";

impl VersionInfo {
    /// Returns the response for `/version`. Headscale clients detect features by comparing versions, so the version
    /// starts with a Headscale release: `0.29.2+quorumscale.0.3.0`.
    pub fn for_programs() -> Self {
        let own = Self::current();
        Self { version: format!("{HEADSCALE}+quorumscale.{}", own.version), ..own }
    }

    /// Returns the information for this build.
    pub fn current() -> Self {
        let os = match std::env::consts::OS {
            "macos" => "darwin",
            other => other,
        };
        let arch = match std::env::consts::ARCH {
            "x86_64" => "amd64",
            "aarch64" => "arm64",
            "x86" => "386",
            other => other,
        };
        let built = Built::of_this_program();
        // A build may set a variable to an empty string.
        let known = |text: Option<&str>| text.filter(|text| !text.is_empty()).unwrap_or("unknown").to_owned();
        let commit = known(built.commit);
        Self {
            version: env!("CARGO_PKG_VERSION").into(),
            commit: commit.trim_end_matches("-dirty").into(),
            build_time: known(built.time),
            go: CompilerInfo {
                version: concat!("rust", env!("CARGO_PKG_RUST_VERSION")).into(),
                os: os.into(),
                arch: arch.into(),
            },
            dirty: commit.ends_with("-dirty"),
        }
    }
}
