//! Encrypts a collector's URL, because some services expect their token in it.

use crate::SEALED_FOR;
use quorumscale_cluster::Cluster;
use quorumscale_state::{LogDestination, LogStreamConfig};
use quorumscale_util::redact::{REDACTED, split_origin};

const SPLUNK_PATHS: [&str; 4] = ["", "/", "/services/collector", "/services/collector/event"];

/// Returns a collector's URL without anything that could be a secret.
pub fn redacted(url: &str) -> String {
    match split_origin(url) {
        (_, rest) if SPLUNK_PATHS.contains(&rest) => url.into(),
        (origin, _) => format!("{origin}/{REDACTED}"),
    }
}

/// Returns the configuration with its URL encrypted, or `None` if that is not needed or not yet possible.
pub fn sealed(cluster: &Cluster, config: &LogStreamConfig) -> Option<LogStreamConfig> {
    let LogDestination::Splunk { url } = &config.destination else { return None };
    let shown = redacted(url);
    if shown == *url || !cluster.view().has_current_rules() {
        return None;
    }
    let sealed_url = cluster.seal(SEALED_FOR, url.as_bytes())?;
    Some(LogStreamConfig { destination: LogDestination::Splunk { url: shown }, sealed_url, ..config.clone() })
}

/// Returns the configuration as it was requested, or `None` if it cannot be decrypted.
pub fn unsealed(cluster: &Cluster, config: &LogStreamConfig) -> Option<LogStreamConfig> {
    if config.sealed_url.is_empty() {
        return Some(config.clone());
    }
    let url = String::from_utf8_lossy(&cluster.unseal(SEALED_FOR, &config.sealed_url)?).into_owned();
    Some(LogStreamConfig { destination: LogDestination::Splunk { url }, sealed_url: String::new(), ..config.clone() })
}
