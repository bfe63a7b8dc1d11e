//! Support for the tests of this crate and of the crates above it.

mod in_memory;
