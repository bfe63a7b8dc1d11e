//! What this replica has observed and could not replicate yet.

/// The local journal of a replica.
#[derive(Clone, Default)]
pub struct Journal {}

impl Journal {
    /// Opens the journal in a data directory.
    pub fn open(_data_dir: &std::path::Path) -> Self {
        Self {}
    }
}
