//! Runs the commands of `docs/settings.md`.
