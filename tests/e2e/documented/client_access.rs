//! Runs the commands of `docs/client-access.md`.
