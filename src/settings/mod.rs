//! Tailnet-wide settings.

/// A file in the data directory with settings that the server stores in the cluster at its next start, as a JSON object.
pub const INITIAL_SETTINGS: &str = "initial-settings.json";
