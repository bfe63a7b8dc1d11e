//! The relays that clients may use (docs/contributing/protocol.md, "DERP map").

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// `tailcfg.DERPMap`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct DerpMap {
    pub regions: BTreeMap<u32, DerpRegion>,
    #[serde(rename = "omitDefaultRegions", skip_serializing_if = "std::ops::Not::not")]
    pub omit_default_regions: bool,
}

impl DerpMap {
    /// Returns true if any relay can serve captive portal checks. Clients send them to port 80 over IPv4, and only in
    /// regions that they are allowed to measure.
    pub fn detects_portals(&self) -> bool {
        let measured = self.regions.values().filter(|region| !region.avoid && !region.no_measure_no_home);
        let mut nodes = measured.flat_map(|region| &region.nodes);
        nodes.any(|node| node.can_port_80 && node.ipv4.parse::<Ipv4Addr>().is_ok())
    }
}

/// `tailcfg.DERPRegion`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct DerpRegion {
    #[serde(rename = "RegionID")]
    pub region_id: u32,
    #[serde(rename = "RegionCode")]
    pub region_code: String,
    #[serde(rename = "RegionName")]
    pub region_name: String,
    #[serde(rename = "Latitude", skip_serializing_if = "is_zero_f64")]
    pub latitude: f64,
    #[serde(rename = "Longitude", skip_serializing_if = "is_zero_f64")]
    pub longitude: f64,
    #[serde(rename = "Avoid", skip_serializing_if = "std::ops::Not::not")]
    pub avoid: bool,
    #[serde(rename = "NoMeasureNoHome", skip_serializing_if = "std::ops::Not::not")]
    pub no_measure_no_home: bool,
    #[serde(rename = "Nodes")]
    pub nodes: Vec<DerpNode>,
}

/// `tailcfg.DERPNode`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct DerpNode {
    #[serde(rename = "Name")]
    pub name: String,
    #[serde(rename = "RegionID")]
    pub region_id: u32,
    #[serde(rename = "HostName")]
    pub host_name: String,
    #[serde(rename = "CertName", skip_serializing_if = "String::is_empty")]
    pub cert_name: String,
    #[serde(rename = "IPv4", skip_serializing_if = "String::is_empty")]
    pub ipv4: String,
    #[serde(rename = "IPv6", skip_serializing_if = "String::is_empty")]
    pub ipv6: String,
    /// 0 selects the default port, 3478, and -1 disables STUN.
    #[serde(rename = "STUNPort", skip_serializing_if = "is_zero_i32")]
    pub stun_port: i32,
    #[serde(rename = "STUNOnly", skip_serializing_if = "std::ops::Not::not")]
    pub stun_only: bool,
    /// 0 selects the default port, 443.
    #[serde(rename = "DERPPort", skip_serializing_if = "is_zero_u16")]
    pub derp_port: u16,
    #[serde(rename = "InsecureForTests", skip_serializing_if = "std::ops::Not::not")]
    pub insecure_for_tests: bool,
    #[serde(rename = "CanPort80", skip_serializing_if = "std::ops::Not::not")]
    pub can_port_80: bool,
}

fn is_zero_f64(n: &f64) -> bool {
    *n == 0.0
}

fn is_zero_i32(n: &i32) -> bool {
    *n == 0
}

fn is_zero_u16(n: &u16) -> bool {
    *n == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn portal_detection_needs_ipv4_port_80() {
        let map = |node: DerpNode, region: DerpRegion| DerpMap {
            regions: BTreeMap::from([(900, DerpRegion { nodes: vec![node], ..region })]),
            omit_default_regions: false,
        };
        let node = || DerpNode { ipv4: "192.0.2.1".into(), can_port_80: true, ..DerpNode::default() };
        assert!(map(node(), DerpRegion::default()).detects_portals());
        for other in [
            DerpNode { can_port_80: false, ..node() },
            DerpNode { ipv4: "none".into(), ..node() },
            DerpNode { ipv4: String::new(), ..node() },
        ] {
            assert!(!map(other, DerpRegion::default()).detects_portals());
        }
        assert!(!map(node(), DerpRegion { no_measure_no_home: true, ..DerpRegion::default() }).detects_portals());
        assert!(!map(node(), DerpRegion { avoid: true, ..DerpRegion::default() }).detects_portals());
        assert!(!DerpMap::default().detects_portals());
    }
}
