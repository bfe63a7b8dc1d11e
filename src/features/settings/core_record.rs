//! Settings that affect the outcome of commands. They are stored in a separate record, which is initialized from the
//! first replica's configuration file.

use quorumscale_config::Config;
use quorumscale_config::duration::display;
use quorumscale_config::settings::{Setting, SettingValues};
use quorumscale_state::Settings;
use serde_json::Value;

/// Builds the core settings record from a configuration. A new cluster is initialized with the first replica's record.
pub fn core_settings(config: &Config) -> Settings {
    Settings {
        prefix_v4: config.prefixes.v4,
        prefix_v6: config.prefixes.v6,
        allocation: config.prefixes.allocation,
        base_domain: config.dns.base_domain.clone(),
        node_expiry: config.node.expiry,
        ephemeral_timeout: config.node.ephemeral_inactivity_timeout,
    }
}

/// Converts the record's fields to setting values.
pub(super) fn values(record: &Settings) -> SettingValues {
    let fields: [(_, Value); 6] = [
        ("prefixes.v4", record.prefix_v4.map(|net| net.to_string()).unwrap_or_default().into()),
        ("prefixes.v6", record.prefix_v6.map(|net| net.to_string()).unwrap_or_default().into()),
        ("prefixes.allocation", serde_json::to_value(record.allocation).unwrap_or_default()),
        ("dns.base_domain", record.base_domain.as_str().into()),
        ("node.expiry", display(record.node_expiry).into()),
        ("node.ephemeral.inactivity_timeout", display(record.ephemeral_timeout).into()),
    ];
    let canonical =
        |key, value: Value| Setting::find(key).and_then(|setting| setting.parse(&value).ok()).unwrap_or(value);
    fields.into_iter().map(|(key, value)| (key, canonical(key, value))).collect()
}
