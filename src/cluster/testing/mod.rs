//! Support for the tests of this crate and of the crates above it:
//!
//! - [`Cluster::in_memory`](crate::Cluster::in_memory) starts a single replica for unit tests.
//! - [`TestReplicas`] starts several replicas with real sockets and disks.
//! - [`SimulatedReplica`] runs a replica on a [`SimDisk`], with a [`Dialer`] for its network.
//! - [`create_copy`] restores or recovers a cluster on such a disk.

mod copies;
pub(crate) mod hooks;
mod in_memory;
pub(crate) mod network;
mod replicas;
mod simulated;

pub use crate::store::simulated::{Fault as DiskFault, News as LogChange, SimDisk};
pub use copies::{CopySource, create_copy};
pub use hooks::{ExitHook, simulate_on_this_thread, survive_fatal_errors};
pub use network::{CallResult, ConnectObserver, Connection, Dialer};
pub use replicas::{TIMEOUT, TestReplicas, create, eventually, record, settings, user};
pub use simulated::{ClusterSecret, Credentials, RaftProgress, SimulatedReplica, decode_applied_index, decode_command};
