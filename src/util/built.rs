//! What this program was built from.
//!
//! `main.rs` has it from the build's environment and says it at the start. In the library each
//! commit would compile everything anew.

use std::sync::OnceLock;

static BUILT: OnceLock<Built> = OnceLock::new();

/// The sources' commit, if the build knew it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Built {
    /// Its hash; `-dirty` follows where files were changed since.
    pub commit: Option<&'static str>,
    /// When it was made, as RFC 3339 has it.
    pub time: Option<&'static str>,
}

impl Built {
    /// For the whole process; only the first call counts.
    pub fn remember(self) {
        let _ = BUILT.set(self);
    }

    /// Nothing is known where nobody said it, as in tests.
    pub fn of_this_program() -> Self {
        BUILT.get().copied().unwrap_or_default()
    }
}
