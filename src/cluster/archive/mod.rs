//! The continuous archive, for point-in-time recovery.
//!
//! The archive consists of *chains*. A chain starts with a *base*, which is an ordinary backup. Numbered *segments*
//! follow, each with the records that changed and the resulting state hash. One run of one replica writes a chain, so
//! writers never coordinate: after a restart, an election or damage, a new chain starts. Segments contain records
//! rather than commands, so they don't depend on the Raft log, and an outage of any length needs only bounded memory.
//!
//! `writer` appends to a `chain` in `storage`, and `recovery` finds the best data for a restore. `owner` records
//! which copy of a cluster owns the storage, and `resolution` which side of a divergence was kept.
//!
//! # Rotation and verification
//!
//! The archive starts again with a full copy after each backup interval, 2,000 files or 256 MiB, and when its writer
//! restarts or changes. It covers `keep` intervals, which is a week by default, but holds at most ten times `keep` full
//! copies. A directory needs twice `cluster.disk_reserve` of free space. On the disk of `data_dir`, older chains are also
//! deleted to stay within `backup::space::allowance`.
//!
//! Every hour, or more often with a shorter interval, the writer replays its latest copy and changes, and
//! compares the state hash. If a file is missing or damaged, it reports a failed backup and saves a new full copy.
//! `cluster status` shows the latest recoverable time and the last verification.

mod chain;
mod lineage;
mod owner;
mod progress;
mod recovery;
mod replay;
mod resolution;
mod segment;
mod storage;
#[cfg(test)]
mod tests;
mod writer;

pub use owner::{check_owners, keep_owner_records};
pub(crate) use progress::Progress;
pub use progress::{ArchiveStatus, flush, set_enabled, status};
pub use recovery::{RecoveryError, recover};
pub use storage::Storage;
pub(crate) use writer::Archiver;
