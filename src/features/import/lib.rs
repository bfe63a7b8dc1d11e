//! Imports data from another control server. [`headscale`] reads Headscale's database and configuration and converts
//! them into a single [`Import`](quorumscale_state::Import) command. The CLI runs it on the host that has those files.
//!
//! Imported keys remain valid: `quorumscale_operations::first_use` checks each one against its slow hash when it is
//! first used.

pub mod headscale;
