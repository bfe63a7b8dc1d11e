//! Runs openraft: its type parameters, timeouts, elections and leadership transfers.

pub mod backoff;
pub mod divergence;
pub mod election;
pub mod election_history;
pub mod history;
pub mod leader_transfer;
pub mod node;
pub mod placement;
pub mod rollback;
pub mod timing;
pub mod types;
pub mod watch;
