//! The cluster's configuration sections, and the errors that they refer to. They have their own crate so that the
//! configuration parser depends on neither Raft nor RocksDB.

#![forbid(unsafe_code)]

pub mod backup;
mod errors;
mod membership;
pub mod servers;
pub mod stateful_set;

pub use errors::*;
pub use membership::*;
