//! The information that a client reports about its host.

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::borrow::Cow;

/// A client's `tailcfg.Hostinfo`, split into the fields that the server reads and the JSON that it only stores
/// (docs/contributing/protocol.md, "Hostinfo").
///
/// `json` and `net_info` are JSON objects with sorted keys in Go's spelling. Unknown keys are kept, so fields from
/// newer clients are not lost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Hostinfo {
    /// The hostname as reported, not sanitized.
    pub hostname: String,
    /// The operating system, such as `linux` or `windows`.
    pub os: String,
    /// The client's version, `1.102.5-…`.
    pub ipn_version: String,
    /// The advertised routes, including exit routes, sorted and deduplicated.
    pub routable_ips: Vec<IpNet>,
    /// The tags from `--advertise-tags`, sorted and deduplicated but not validated.
    pub request_tags: Vec<String>,
    /// The whole object except `NetInfo`.
    pub json: String,
    /// `NetInfo`, if the client sent it. Most requests omit it, in which case the previous value still applies.
    pub net_info: Option<String>,
    /// `NetInfo.PreferredDERP`: the home relay's region, 0 if unknown.
    pub preferred_derp: Option<i32>,
}

impl Hostinfo {
    /// Returns whether the client runs with `--advertise-connector`.
    pub fn is_app_connector(&self) -> bool {
        // This runs on every node change, so avoid parsing. The stored JSON has no whitespace.
        self.json.contains(r#""AppConnector":true"#)
    }

    /// Returns whether the client runs with `--shields-up`, which blocks all incoming connections.
    pub fn has_shields_up(&self) -> bool {
        self.json.contains(r#""ShieldsUp":true"#)
    }

    /// Returns whether the client runs with `--ssh`.
    pub fn runs_ssh(&self) -> bool {
        self.json.contains(r#""sshHostKeys":[""#)
    }

    /// Returns whether the client runs with `--relay-server-port`.
    pub fn is_peer_relay(&self) -> bool {
        self.json.contains(r#""PeerRelay":true"#)
    }

    /// Returns whether the client has a Funnel turned on.
    pub fn runs_funnel(&self) -> bool {
        self.json.contains(r#""IngressEnabled":true"#)
    }

    /// Returns whether the client has a Funnel configured, even if it is turned off.
    pub fn has_funnel(&self) -> bool {
        self.runs_funnel() || self.json.contains(r#""WireIngress":true"#)
    }

    /// Returns the port of the client's peer API on this address.
    pub fn peer_api_port(&self, address: std::net::IpAddr) -> Option<u16> {
        let proto = if address.is_ipv4() { "peerapi4" } else { "peerapi6" };
        self.for_peers()?.services.iter().find(|service| service.proto == proto).map(|service| service.port)
    }

    /// Returns the fields that are sent to the node's peers, or `None` if the node has not reported a `Hostinfo`.
    pub fn for_peers(&self) -> Option<PeerHostinfo<'_>> {
        let mut shown: PeerHostinfo = serde_json::from_str(&self.json).ok()?;
        shown.services.retain(|service| service.proto.starts_with("peerapi"));
        Some(shown)
    }
}

/// The `Hostinfo` fields that clients need from their peers: the details in `tailscale status`, SSH host keys, exit
/// node locations and peer API ports. Other fields, such as push tokens, log IDs and TPM data, stay on the server.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct PeerHostinfo<'a> {
    #[serde(rename = "OS", borrow, skip_serializing_if = "Option::is_none")]
    os: Option<&'a RawValue>,
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    hostname: Option<&'a RawValue>,
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    sharee_node: Option<&'a RawValue>,
    #[serde(borrow, default, skip_serializing_if = "Vec::is_empty")]
    services: Vec<PeerService<'a>>,
    #[serde(rename = "sshHostKeys", borrow, skip_serializing_if = "Option::is_none")]
    ssh_host_keys: Option<&'a RawValue>,
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    app_connector: Option<&'a RawValue>,
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    location: Option<&'a RawValue>,
}

impl PeerHostinfo<'_> {
    /// Returns the `Hostinfo` of a peer that offers no services, and that `tailscale status` doesn't list.
    pub fn sharee() -> Self {
        Self { sharee_node: Some(RawValue::TRUE), ..Self::default() }
    }
}

/// `tailcfg.Service` without the description, which would reveal process names.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase")]
struct PeerService<'a> {
    #[serde(borrow, default)]
    proto: Cow<'a, str>,
    #[serde(default)]
    port: u16,
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn peer_view(reported: &Value) -> Value {
        let hostinfo = Hostinfo::parse(&reported.to_string()).unwrap();
        serde_json::to_value(hostinfo.for_peers()).unwrap()
    }

    #[test]
    fn peers_receive_only_needed_fields() {
        let used = json!({
            "OS": "linux", "Hostname": "web \"1\"", "ShareeNode": true, "AppConnector": false,
            "sshHostKeys": ["ssh-ed25519 AAAA"],
            "Location": {"Country": "Iceland", "CountryCode": "IS", "City": "Reykjavik", "CityCode": "REK", "Priority": 10},
        });
        let kept = json!([{"Proto": "peerapi4", "Port": 4000}, {"Proto": "peerapi-dns-proxy", "Port": 1}]);
        let mut reported = used.clone();
        reported.as_object_mut().unwrap().extend(
            json!({
                "PushDeviceToken": "secret", "FrontendLogID": "f", "BackendLogID": "b", "IPNVersion": "1.102.5",
                "TPM": {"Vendor": "v"}, "DeviceModel": "m", "WoLMACs": ["00:00:5e:00:53:01"], "Machine": "x86_64",
                "RoutableIPs": ["10.0.0.0/8"], "RequestTags": ["tag:a"], "NetInfo": {"PreferredDERP": 1},
                "SomethingNewer": 1,
                "Services": [
                    {"Proto": "peerapi4", "Port": 4000, "Description": "tailscaled"},
                    {"Proto": "tcp", "Port": 5432, "Description": "postgres"},
                    {"Proto": "peerapi-dns-proxy", "Port": 1},
                ],
            })
            .as_object()
            .unwrap()
            .clone(),
        );
        let mut expected = used;
        expected["Services"] = kept;
        assert_eq!(peer_view(&reported), expected);
    }

    #[test]
    fn empty_hostinfo_stays_empty_for_peers() {
        assert_eq!(peer_view(&json!({})), json!({}));
        assert!(Hostinfo::default().for_peers().is_none(), "an unreported Hostinfo should not be sent to peers");
    }
}
