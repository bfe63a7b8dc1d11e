//! What a client says about its machine.

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::borrow::Cow;

/// A client's `Hostinfo`, split into what the server reads and what it only
/// keeps for the node's peers. (`tailcfg.Hostinfo`; docs/contributing/protocol.md, "Hostinfo".)
///
/// `json` and `net_info` are JSON objects with Go's key names, keys sorted,
/// unknown keys kept, so that fields newer than this server survive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Hostinfo {
    /// The machine's host name as it says it, not sanitised.
    pub hostname: String,
    /// `linux`, `windows`, …
    pub os: String,
    /// The client's version, `1.102.5-…`.
    pub ipn_version: String,
    /// Routes that the node announces, exit routes included; sorted, without duplicates.
    pub routable_ips: Vec<IpNet>,
    /// `--advertise-tags`; sorted, without duplicates, as sent (not validated).
    pub request_tags: Vec<String>,
    /// The whole object, `NetInfo` excepted.
    pub json: String,
    /// `NetInfo`, if the client sent it: most requests leave it out, and the
    /// last one then stays in force.
    pub net_info: Option<String>,
    /// `NetInfo.PreferredDERP`: the home relay's region, 0 if unknown.
    pub preferred_derp: Option<i32>,
}

impl Hostinfo {
    /// Returns whether the client runs with `--advertise-connector`.
    pub fn is_app_connector(&self) -> bool {
        // This is asked at each change of a node, so the object is not parsed. It is stored without white space.
        self.json.contains(r#""AppConnector":true"#)
    }

    /// Returns the port of the client's peer API on this address.
    pub fn peer_api_port(&self, address: std::net::IpAddr) -> Option<u16> {
        let proto = if address.is_ipv4() { "peerapi4" } else { "peerapi6" };
        self.for_peers()?.services.iter().find(|service| service.proto == proto).map(|service| service.port)
    }

    /// What the node's peers are told of it; `None`: nothing is known.
    pub fn for_peers(&self) -> Option<PeerHostinfo<'_>> {
        let mut shown: PeerHostinfo = serde_json::from_str(&self.json).ok()?;
        shown.services.retain(|service| service.proto.starts_with("peerapi"));
        Some(shown)
    }
}

/// The fields of a `Hostinfo` that clients use of their peers: what `tailscale status` shows, SSH host keys, where an
/// exit node is, and the ports of the peer API. The rest, such as push tokens, log ids and the TPM's data, is for the
/// server alone.
#[derive(Clone, Debug, Deserialize, Serialize)]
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

/// `tailcfg.Service`, without its description: that names programs.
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

    fn told(said: &Value) -> Value {
        let hostinfo = Hostinfo::parse(&said.to_string()).unwrap();
        serde_json::to_value(hostinfo.for_peers()).unwrap()
    }

    #[test]
    fn peers_are_told_what_they_use_and_nothing_else() {
        let used = json!({
            "OS": "linux", "Hostname": "web \"1\"", "ShareeNode": true, "AppConnector": false,
            "sshHostKeys": ["ssh-ed25519 AAAA"],
            "Location": {"Country": "Iceland", "CountryCode": "IS", "City": "Reykjavik", "CityCode": "REK", "Priority": 10},
        });
        let kept = json!([{"Proto": "peerapi4", "Port": 4000}, {"Proto": "peerapi-dns-proxy", "Port": 1}]);
        let mut said = used.clone();
        said.as_object_mut().unwrap().extend(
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
        assert_eq!(told(&said), expected);
    }

    #[test]
    fn a_machine_that_says_nothing_of_itself_is_told_of_as_such() {
        assert_eq!(told(&json!({})), json!({}));
        assert!(Hostinfo::default().for_peers().is_none(), "it has not said anything");
    }
}
