//! This crate has no code. It lists every third-party dependency of the workspace, and every crate's tests depend on it
//! through `quorumscale-testing`.
//!
//! Cargo selects features from the packages that it builds. Without this crate, `cargo test -p A` and `cargo test -p B`
//! would each compile their own variant of tokio and of everything above it.
