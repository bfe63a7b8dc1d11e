//! Runs the commands of `docs/multi-region.md`.
