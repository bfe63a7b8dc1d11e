//! Support for the tests of this crate and of the crates above it.

pub(crate) mod hooks;
mod in_memory;

pub use hooks::{ExitHook, simulate_on_this_thread, survive_fatal_errors};
