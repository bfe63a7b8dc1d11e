//! One message of a map stream (docs/contributing/protocol.md, "Map response").

use super::tka::TkaInfo;
use super::{ClientVersion, ControlDialPlan, DisplayMessage, UserProfile};
use serde::Serialize;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// `tailcfg.MapResponse`, for serialization only. An absent field means "unchanged". Parts that many messages share are
/// already encoded as JSON.
///
/// `Peers`, the list of all peers sorted by ID, is not a field here. It is appended to a full map from blocks that many
/// maps share. It is never sent empty, because the Go client treats that as "unchanged" and the Rust client as "no
/// peers".
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct MapResponse<'a> {
    /// The server's time, which the client uses to evaluate key expiry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub control_time: Option<jiff::Timestamp>,
    /// The client's own node, always sent in full.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<&'a RawValue>,
    #[serde(rename = "DERPMap", skip_serializing_if = "Option::is_none")]
    pub derp_map: Option<&'a RawValue>,
    /// New peers, and peers whose changes cannot be expressed as a patch.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub peers_changed: Vec<&'a RawValue>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    pub peers_removed: &'a [u64],
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub peers_changed_patch: Vec<&'a RawValue>,
    #[serde(rename = "DNSConfig", skip_serializing_if = "Option::is_none")]
    pub dns_config: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "str::is_empty")]
    pub domain: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub collect_services: Option<bool>,
    /// Named sets of rules, which together form the packet filter.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub packet_filters: BTreeMap<&'static str, &'a RawValue>,
    /// The owners of the nodes in this message, except those that were already sent.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    pub user_profiles: &'a [UserProfile],
    #[serde(rename = "SSHPolicy", skip_serializing_if = "Option::is_none")]
    pub ssh_policy: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub debug: Option<Debug>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub control_dial_plan: Option<&'a ControlDialPlan>,
    /// A patch of the client's messages. `"*": null` removes all earlier ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub display_messages: Option<&'a BTreeMap<&'static str, Option<DisplayMessage>>>,
    /// All messages, for clients that do not support `DisplayMessages`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub health: Option<&'a [String]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client_version: Option<&'a ClientVersion>,
    /// The state of tailnet lock. If a stream's first message omits it, the lock is disabled.
    #[serde(rename = "TKAInfo", skip_serializing_if = "Option::is_none")]
    pub tka_info: Option<&'a TkaInfo>,
}

/// `tailcfg.Debug`.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Debug {
    /// Stops the client from uploading its logs to Tailscale.
    pub disable_log_tail: bool,
}
