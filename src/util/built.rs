//! The commit that this program was built from.
//!
//! `main.rs` reads it from the build environment and records it at startup. If a library read it,
//! every commit would recompile that library and all crates above it.

use std::sync::OnceLock;

static BUILT: OnceLock<Built> = OnceLock::new();

/// The source commit, if it was known at build time.
#[derive(Clone, Copy, Debug, Default)]
pub struct Built {
    /// The commit hash, followed by `-dirty` if there were uncommitted changes.
    pub commit: Option<&'static str>,
    /// The commit time in RFC 3339 format.
    pub time: Option<&'static str>,
}

impl Built {
    /// Records this value for the whole process. Only the first call has an effect.
    pub fn remember(self) {
        let _ = BUILT.set(self);
    }

    /// Returns the value that [`Built::remember`] recorded, or an empty one in tests.
    pub fn of_this_program() -> Self {
        BUILT.get().copied().unwrap_or_default()
    }
}
