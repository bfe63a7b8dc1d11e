//! Keeps a key file that was given by mistake, such as to `policy set`, from being sent to the server.

use crate::cli::error::Error;
use quorumscale_api::types::error_text::{has_private_key, is_wireguard_key};
use quorumscale_config::settings::Setting;
use serde_json::Value;

/// Fails if the policy, a setting or a file in a request body is a private key.
pub(super) fn reject(action: &str, body: &[u8]) -> Result<(), Error> {
    #[derive(Default, serde::Deserialize)]
    #[serde(default)]
    struct Files {
        policy: Value,
        values: serde_json::Map<String, Value>,
        document: String,
        files: std::collections::BTreeMap<String, String>,
    }
    let Files { policy, values, document, files } = serde_json::from_slice(body).unwrap_or_default();
    let is_key = |(name, value): (&str, &Value)| {
        // A TSIG secret has the same form as a WireGuard key.
        let is_secret = Setting::find(name).is_some_and(Setting::has_secrets);
        value.as_str().is_some_and(|text| has_private_key(text) || !is_secret && is_wireguard_key(text))
    };
    let in_files = files.values().chain([&document]).any(|text| has_private_key(text));
    match in_files || values.iter().map(|(name, value)| (name.as_str(), value)).chain([("policy", &policy)]).any(is_key)
    {
        true => Err(Error::message(format!(
            "{action}: the input contains a private key, so it was not sent: check that you specified the right file"
        ))),
        false => Ok(()),
    }
}
