//! DNS, relays and reserved addresses.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The DNS and relay settings that clients receive, with the source of each value.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NetworkSettings {
    /// The responding replica. Other replicas may have different configuration files.
    pub answered_by: u64,
    pub settings: Vec<NetworkSetting>,
    pub relays: Vec<RelayRegion>,
    /// The settings for which a replica's file differs from the cluster. The cluster's value takes precedence.
    pub differences: Vec<SettingDifference>,
}

/// A setting and its source.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NetworkSetting {
    /// The configuration key, such as `dns.nameservers.global`.
    pub key: String,
    pub values: Vec<String>,
    /// `cluster`, or `file` for the responding replica's configuration file.
    pub from: String,
}

/// A region of interchangeable relays.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct RelayRegion {
    pub id: u32,
    pub code: String,
    pub name: String,
    /// `cluster` for a replica's built-in relay, or `file` for `derp.urls` or `derp.paths` on the responding replica.
    pub from: String,
    /// The replica that runs the relay.
    pub replica: Option<u64>,
    /// Host names or addresses, with a port.
    pub relays: Vec<String>,
}

/// A difference between a replica's configuration file and the cluster's settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct SettingDifference {
    pub replica: u64,
    pub text: String,
}

/// The DNS settings from the cluster and from the responding replica's configuration file.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Dns {
    pub base_domain: String,
    pub nameservers: Vec<Nameserver>,
    pub records: Vec<DnsRecord>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DnsRecord {
    pub name: String,
    /// Whether the replicas' name servers serve the record publicly.
    pub public: bool,
    /// `cluster` or `file`.
    pub source: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub value: String,
    /// The reason that the record may not resolve. Empty if there is no problem.
    pub warning: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Nameserver {
    pub address: String,
    /// The domain that the name server is used for. Empty for all domains.
    pub domain: String,
    /// `cluster` or `file`.
    pub source: String,
    pub use_with_exit_node: bool,
    /// The reason that clients do not receive the name server. Omitted if they do.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub warning: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Reservations {
    pub reservations: Vec<Reservation>,
}

/// A range of addresses that is not assigned to new nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Reservation {
    pub comment: String,
    pub created_at: String,
    pub prefix: String,
}
