//! Imports the data of another server. [`headscale`] reads Headscale's database and configuration and turns them into
//! one command ([`Import`](quorumscale_state::Import)). The CLI runs it on the machine that has those files.
//!
//! Imported keys remain valid: [`first_use`] checks each one against its slow hash the first time it is used.

#![forbid(unsafe_code)]

pub mod headscale;

pub use quorumscale_cluster::first_use;
