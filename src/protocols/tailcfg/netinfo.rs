//! The results of a client's network check (`tailscale netcheck`).

use super::Hostinfo;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// `tailcfg.NetInfo`. A client reports it again only when something other than the latencies changes.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct NetInfo {
    /// Whether any STUN server responded.
    #[serde(rename = "WorkingUDP")]
    pub udp: Option<bool>,
    #[serde(rename = "WorkingIPv6")]
    pub ipv6: Option<bool>,
    /// Whether a NAT assigns another public port for each destination. This takes two STUN servers to find out.
    #[serde(rename = "MappingVariesByDestIP")]
    pub hard_nat: Option<bool>,
    /// Whether the router has opened a port through UPnP, NAT-PMP or PCP.
    #[serde(rename = "HavePortMap")]
    pub port_mapping: Option<bool>,
    /// Seconds, keyed by region and address family, such as `901-v4`.
    #[serde(rename = "DERPLatency")]
    latencies: Option<BTreeMap<String, f64>>,
}

impl NetInfo {
    /// Returns a node's latest report. All values are unknown if it has not sent one.
    pub fn of(hostinfo: &Hostinfo) -> Self {
        hostinfo.net_info.as_ref().and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }

    /// Returns true if the client checked for UDP and found none.
    pub fn is_udp_blocked(&self) -> bool {
        self.udp == Some(false)
    }

    /// Returns the latency of each relay region, over the faster address family.
    pub fn relay_latencies(&self) -> BTreeMap<u32, Duration> {
        let mut fastest = BTreeMap::new();
        for (name, seconds) in self.latencies.iter().flatten() {
            let region = name.split('-').next().and_then(|region| region.parse().ok());
            if let (Some(region), Ok(latency)) = (region, Duration::try_from_secs_f64(*seconds)) {
                fastest
                    .entry(region)
                    .and_modify(|known: &mut Duration| *known = latency.min(*known))
                    .or_insert(latency);
            }
        }
        fastest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_and_invalid_values_are_unknown() {
        let report = r#"{"NetInfo": {"WorkingUDP": false, "MappingVariesByDestIP": null,
            "DERPLatency": {"1-v4": 0.5, "1-v6": 0.25, "2-v4": -1, "x": 1}}}"#;
        let network = NetInfo::of(&Hostinfo::parse(report).unwrap());
        assert_eq!((network.is_udp_blocked(), network.hard_nat, network.ipv6), (true, None, None));
        assert_eq!(network.relay_latencies(), [(1, Duration::from_millis(250))].into());
        assert!(!NetInfo::of(&Hostinfo::default()).is_udp_blocked());
    }
}
