//! The continuous archive, for point-in-time recovery.
//!
//! The archive consists of *chains*. A chain starts with a *base*, which is an ordinary backup. Numbered *segments*
//! follow, each with the records that changed and the resulting state hash. One run of one replica writes a chain, so
//! writers never coordinate: after a restart, an election or damage, a new chain starts. Segments contain records
//! rather than commands, so they don't depend on the Raft log, and an outage of any length needs only bounded memory.
//!
//! `writer` appends to a `chain` in `storage`, and `recovery` finds the best data for a restore.

mod chain;
mod progress;
mod recovery;
mod segment;
mod storage;
#[cfg(test)]
mod tests;
mod writer;

pub(crate) use progress::Progress;
pub use progress::{ArchiveStatus, flush, set_enabled, status};
pub use recovery::{RecoveryError, recover};
pub use storage::Storage;
pub(crate) use writer::Archiver;
