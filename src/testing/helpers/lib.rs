//! Helpers for the unit tests of every crate.

#![forbid(unsafe_code)]

pub mod fuzzing;

use quorumscale_unified_features as _;
use std::path::Path;

/// Returns the root directory of the repository.
pub fn project_root() -> &'static Path {
    let manifest_dir = Path::new(env!("CARGO_MANIFEST_DIR"));
    manifest_dir.ancestors().nth(3).expect("this crate is in src/testing/helpers")
}
