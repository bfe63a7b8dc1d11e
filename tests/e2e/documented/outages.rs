//! Runs the commands of `docs/outages.md`.
