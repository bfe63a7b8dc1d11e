//! The body of a request to create or update a key. Its type determines which fields apply.

use super::key::{AUTH, CLIENT, FEDERATED};
use super::oauth_settings::{MAX_SCOPES, MAX_TAGS};
use quorumscale_admin::error::OperationError;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct KeyRequest {
    /// `auth` for an auth key, `client` for an OAuth client, or `federated` for a federated identity. The default is
    /// `auth` for a new key. An update cannot change the type.
    pub key_type: String,
    /// A single line that describes the key's purpose.
    pub description: String,
    /// The properties of the devices that an auth key registers.
    capabilities: Capabilities,
    /// The lifetime of an auth key. The default, or 0, is 90 days.
    #[schemars(range(max = u64::MAX))]
    pub expiry_seconds: u64,
    /// The scopes of an OAuth client or federated identity.
    #[schemars(length(max = MAX_SCOPES))]
    pub scopes: Vec<String>,
    /// The tags that an OAuth client or federated identity can assign.
    #[schemars(length(max = MAX_TAGS))]
    pub tags: Vec<String>,
    /// The HTTPS URL of the issuer that a federated identity trusts, exactly as in its tokens' `iss` claim.
    pub issuer: String,
    /// The pattern that a token's `sub` claim must match. `*` matches any characters.
    pub subject: String,
    /// The value that a token's `aud` claim must contain. If omitted, a new identity gets a generated audience, and an
    /// existing one keeps its audience.
    pub audience: String,
    /// The patterns that a token's other claims must match, by claim name.
    pub custom_claim_rules: BTreeMap<String, String>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
struct Capabilities {
    devices: DeviceCapabilities,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
struct DeviceCapabilities {
    create: NewDevices,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewDevices {
    pub ephemeral: bool,
    /// Whether the devices skip approval.
    pub preauthorized: bool,
    pub reusable: bool,
    // Go clients send null for an empty list.
    tags: Option<Vec<String>>,
}

impl NewDevices {
    pub fn tags(&self) -> &[String] {
        self.tags.as_deref().unwrap_or_default()
    }
}

impl KeyRequest {
    pub fn devices(&self) -> &NewDevices {
        &self.capabilities.devices.create
    }

    /// Checks that this request is a valid update for a key of this type.
    pub fn check_update(&self, key_type: &str) -> Result<(), OperationError> {
        if !["", key_type].contains(&self.key_type.as_str()) {
            let text = format!("cannot change keyType from {key_type:?} to {:?}: create a new key", self.key_type);
            return Err(OperationError::bad_request(text));
        }
        self.check_fields(key_type)
    }

    /// Rejects the fields of other key types. Empty values are allowed, because Go clients send them for unset fields.
    pub fn check_fields(&self, key_type: &str) -> Result<(), OperationError> {
        let devices = self.devices();
        let has_flags = devices.ephemeral || devices.preauthorized || devices.reusable;
        let oauth = if key_type == FEDERATED { FEDERATED } else { CLIENT };
        let fields = [
            ("capabilities", AUTH, has_flags || !devices.tags().is_empty()),
            ("expirySeconds", AUTH, self.expiry_seconds != 0),
            ("scopes", oauth, !self.scopes.is_empty()),
            // tsbridge repeats the tags of an auth key.
            ("tags", oauth, self.tags.iter().any(|tag| !devices.tags().contains(tag))),
            ("issuer", FEDERATED, !self.issuer.is_empty()),
            ("subject", FEDERATED, !self.subject.is_empty()),
            ("audience", FEDERATED, !self.audience.is_empty()),
            ("customClaimRules", FEDERATED, !self.custom_claim_rules.is_empty()),
        ];
        let Some((name, owner, _)) = fields.into_iter().find(|(_, owner, is_set)| *is_set && *owner != key_type) else {
            return Ok(());
        };
        let fix = if name == "tags" { "use capabilities.devices.create.tags" } else { "remove it" };
        Err(OperationError::bad_request(format!("{name} applies to keyType {owner:?}, not {key_type:?}: {fix}")))
    }
}
