//! The request bodies that both API versions accept.

use quorumscale_admin::formats;
use quorumscale_state::PostureValue;
use schemars::JsonSchema;
use serde::Deserialize;

/// A custom attribute's new value.
#[derive(Deserialize, JsonSchema)]
pub struct SetAttribute {
    /// A string, an integer or a Boolean.
    #[schemars(with = "formats::AttributeValue")]
    pub value: PostureValue,
    /// When the attribute is deleted. Without an expiry, it is kept indefinitely.
    #[serde(default)]
    #[schemars(with = "formats::Time")]
    pub expiry: Option<jiff::Timestamp>,
    /// The reason for the change, which is also added to the audit log.
    #[serde(default)]
    #[schemars(with = "formats::AttributeComment")]
    pub comment: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct SetRoutes {
    /// The routes that replace the node's currently approved routes.
    #[schemars(with = "Vec<formats::Prefix>")]
    pub routes: Vec<String>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct StartUpdate {
    /// Updates the client even if Tailscale SSH sessions are open. The update closes them.
    pub force: bool,
}
