//! Parses maps. Field names are case-insensitive (`regionid` in YAML files for Headscale, `RegionID` in JSON), and
//! unknown fields are ignored.
//!
//! Headscale does not validate maps, so working installations have maps with mistakes. These are repaired or left out,
//! and reported. Node names may repeat: they are made unique when the map is sent to clients.
//!
//! # Mistakes
//!
//! In a relay map that is loaded from a file or URL, a mistake affects only the relay node or region that contains it.
//! The server logs each mistake, and `configtest` also reports mistakes in files. The `derp.map` setting rejects a map
//! with any of these mistakes, so fix them before you run `settings import`.
//!
//! | Mistake | Result |
//! |---|---|
//! | `regionid` differs from the region's key | The region's key is used as its ID. |
//! | Invalid `ipv4`, `ipv6` or `stunport` | The invalid address is not used. An invalid port disables STUN for the relay node. |
//! | A region ID above 65535, or a `hostname` with a scheme or a port | The value is kept, but clients may be unable to use the relay. |
//! | Missing `hostname`, or invalid `derpport` | The relay node is ignored. |
//! | A region has no usable nodes | The region is removed. If no region is left, the last valid map from that file or URL stays in effect. |

use crate::{DerpNode, DerpRegion};
use quorumscale_util::yaml;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

/// A validated map from one source.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ParsedMap {
    /// The regions by ID. `None` removes a region defined by an earlier source.
    pub regions: BTreeMap<u32, Option<DerpRegion>>,
    pub omit_default_regions: bool,
    pub mistakes: Vec<Mistake>,
}

/// An error from parsing a DERP map.
#[derive(Debug, thiserror::Error)]
pub enum ParseError {
    #[error("not a JSON DERP map: {0}")]
    Json(serde_json::Error),
    #[error("not a YAML DERP map: {0}")]
    Yaml(yaml::Error),
    #[error("not a DERP map: {0}")]
    Structure(serde_json::Error),
    #[error("must be a YAML map or JSON object with at least one entry under \"regions\"")]
    NoRegions,
    #[error("{field} {value:.40}: must be a whole number")]
    NotInteger { field: String, value: String },
    #[error(transparent)]
    Mistake(#[from] Mistake),
    #[error("region {0:?}: ID must be a positive integer")]
    InvalidRegionId(String),
}

/// A mistake that affects only a part of a map.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Mistake {
    #[error("region {region}: RegionID {found} does not match the region's key")]
    RegionIdMismatch { region: u32, found: u32 },
    #[error("region {0} has no nodes; add a node, or set the region to null to remove it")]
    EmptyRegion(u32),
    #[error("region {0}: ID must be between 1 and 65535")]
    LargeRegionId(u32),
    #[error("region {region}: node {name:?}: {error}")]
    Node { region: u32, name: String, error: NodeError },
}

/// Why a node in a DERP map is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NodeError {
    #[error("hostname is required")]
    MissingHostname,
    #[error("invalid hostname {0:?}: must be a DNS name or an IP address, without a scheme or a port")]
    InvalidHostname(String),
    #[error("RegionID {0} does not match the enclosing region")]
    RegionIdMismatch(u32),
    #[error("invalid IPv4 {0:?}: must be an IPv4 address, \"none\" or empty")]
    InvalidIpv4(String),
    #[error("invalid IPv6 {0:?}: must be an IPv6 address, \"none\" or empty")]
    InvalidIpv6(String),
    #[error("invalid STUNPort {0}: must be a port number, 0 for the default (3478), or -1 to disable STUN")]
    InvalidStunPort(i32),
    #[error("invalid DERPPort {0}: must be a port number, or 0 for the default (443)")]
    InvalidDerpPort(i32),
}

impl Mistake {
    /// Describes how the server handles the mistake.
    pub fn consequence(&self) -> &'static str {
        match self {
            Self::RegionIdMismatch { .. } | Self::Node { error: NodeError::RegionIdMismatch(_), .. } => {
                "using the region's key"
            }
            Self::EmptyRegion(_) => "the region is removed",
            Self::LargeRegionId(_) | Self::Node { error: NodeError::InvalidHostname(_), .. } => {
                "clients may be unable to use the relay"
            }
            Self::Node { error: NodeError::MissingHostname | NodeError::InvalidDerpPort(_), .. } => {
                "the node is ignored"
            }
            Self::Node { error: NodeError::InvalidIpv4(_), .. } => "IPv4 is disabled for the node",
            Self::Node { error: NodeError::InvalidIpv6(_), .. } => "IPv6 is disabled for the node",
            Self::Node { error: NodeError::InvalidStunPort(_), .. } => "STUN is disabled for the node",
        }
    }
}

/// Parses a map in JSON. The error names the position and the reason.
pub fn json(bytes: &[u8]) -> Result<ParsedMap, ParseError> {
    let value = serde_json::from_slice(bytes).map_err(ParseError::Json)?;
    part(value)
}

/// Parses a map in YAML or HuJSON. Errors include the position and the cause.
pub fn yaml(text: &str) -> Result<ParsedMap, ParseError> {
    match jsonc_parser::parse_to_serde_value(&quorumscale_util::hujson::normalize(text), &Default::default()) {
        Ok(value @ Value::Object(_)) => return part(value),
        Err(error) if text.trim_start().starts_with('/') => {
            return Err(ParseError::Json(serde::de::Error::custom(error)));
        }
        _ => {}
    }
    match yaml::parse(text).map_err(ParseError::Yaml)?.into_json() {
        // The file is empty or has only comments.
        Value::Null => Ok(ParsedMap::default()),
        value => part(value),
    }
}

/// Validates a map in YAML. Unlike [`yaml()`], it tolerates no mistakes.
pub fn check_map(text: &str) -> Result<(), ParseError> {
    let map = yaml(text)?;
    match map.mistakes.into_iter().next() {
        Some(mistake) => Err(mistake.into()),
        None if map.regions.is_empty() => Err(ParseError::NoRegions),
        None => Ok(()),
    }
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct RawMap {
    regions: Option<BTreeMap<String, Option<RawRegion>>>,
    omitdefaultregions: bool,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct RawRegion {
    regionid: u32,
    #[serde(deserialize_with = "text")]
    regioncode: String,
    #[serde(deserialize_with = "text")]
    regionname: String,
    latitude: f64,
    longitude: f64,
    avoid: bool,
    nomeasurenohome: bool,
    nodes: Option<Vec<RawNode>>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct RawNode {
    #[serde(deserialize_with = "text")]
    name: String,
    regionid: u32,
    #[serde(deserialize_with = "text")]
    hostname: String,
    #[serde(deserialize_with = "text")]
    certname: String,
    #[serde(deserialize_with = "text")]
    ipv4: String,
    #[serde(deserialize_with = "text")]
    ipv6: String,
    stunport: i32,
    stunonly: bool,
    derpport: i32,
    insecurefortests: bool,
    canport80: bool,
}

/// Deserializes a string that may look like a number, because nodes are often named after their region.
fn text<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    match Value::deserialize(deserializer)? {
        Value::String(text) => Ok(text),
        Value::Number(number) => Ok(number.to_string()),
        Value::Null => Ok(String::new()),
        Value::Bool(value) => Ok(value.to_string()),
        Value::Array(_) | Value::Object(_) => {
            Err(serde::de::Error::custom("a name, code or address is a list or a map; put it in quotes"))
        }
    }
}

fn part(value: Value) -> Result<ParsedMap, ParseError> {
    // The deserializer's error would quote the document, which may be a key file that was given by mistake.
    if !value.is_object() {
        return Err(ParseError::NoRegions);
    }
    let raw: RawMap = serde_json::from_value(normalize(value)?).map_err(ParseError::Structure)?;
    let (mut regions, mut mistakes) = (BTreeMap::new(), Vec::new());
    for (key, region) in raw.regions.unwrap_or_default() {
        let id = key.parse().ok().filter(|id| *id != 0);
        let id: u32 = id.ok_or(ParseError::InvalidRegionId(key))?;
        regions.insert(id, region.and_then(|region| check_region(id, region, &mut mistakes)));
    }
    // If nothing is usable, an error keeps the source's last valid map in effect.
    if !mistakes.is_empty() && regions.values().all(Option::is_none) {
        return Err(mistakes.remove(0).into());
    }
    Ok(ParsedMap { regions, omit_default_regions: raw.omitdefaultregions, mistakes })
}

/// Returns the region, or `None` if it has no usable nodes.
fn check_region(id: u32, raw: RawRegion, mistakes: &mut Vec<Mistake>) -> Option<DerpRegion> {
    let nodes = raw.nodes.unwrap_or_default().into_iter().filter_map(|node| check_node(id, node, mistakes));
    let nodes: Vec<_> = nodes.collect();
    if nodes.is_empty() {
        mistakes.push(Mistake::EmptyRegion(id));
        return None;
    }
    if raw.regionid != 0 && raw.regionid != id {
        mistakes.push(Mistake::RegionIdMismatch { region: id, found: raw.regionid });
    }
    // Clients use the ID as a port number.
    if u16::try_from(id).is_err() {
        mistakes.push(Mistake::LargeRegionId(id));
    }
    Some(DerpRegion {
        region_id: id,
        region_code: raw.regioncode,
        region_name: raw.regionname,
        latitude: raw.latitude,
        longitude: raw.longitude,
        avoid: raw.avoid,
        no_measure_no_home: raw.nomeasurenohome,
        nodes,
    })
}

/// Returns the node, or `None` if clients cannot use it. An invalid address or STUN port is disabled, as clients do.
fn check_node(region: u32, mut raw: RawNode, mistakes: &mut Vec<Mistake>) -> Option<DerpNode> {
    let name = if raw.name.is_empty() { region.to_string() } else { raw.name };
    let mut report = |error| mistakes.push(Mistake::Node { region, name: name.clone(), error });
    // Only TLS needs a host name.
    let has_address = raw.ipv4.parse::<Ipv4Addr>().is_ok() || raw.ipv6.parse::<Ipv6Addr>().is_ok();
    if raw.hostname.is_empty() && !(raw.stunonly && has_address) {
        report(NodeError::MissingHostname);
        return None;
    }
    if !raw.hostname.is_empty() && !quorumscale_util::address::is_host(&raw.hostname) {
        report(NodeError::InvalidHostname(raw.hostname.clone()));
    }
    let derp_port = u16::try_from(raw.derpport).map_err(|_| report(NodeError::InvalidDerpPort(raw.derpport))).ok()?;
    if raw.regionid != 0 && raw.regionid != region {
        report(NodeError::RegionIdMismatch(raw.regionid));
    }
    if !is_address::<Ipv4Addr>(&raw.ipv4) {
        report(NodeError::InvalidIpv4(std::mem::replace(&mut raw.ipv4, "none".into())));
    }
    if !is_address::<Ipv6Addr>(&raw.ipv6) {
        report(NodeError::InvalidIpv6(std::mem::replace(&mut raw.ipv6, "none".into())));
    }
    if !(-1..=65_535).contains(&raw.stunport) {
        report(NodeError::InvalidStunPort(std::mem::replace(&mut raw.stunport, -1)));
    }
    Some(DerpNode {
        name,
        region_id: region,
        host_name: raw.hostname,
        cert_name: raw.certname,
        ipv4: raw.ipv4,
        ipv6: raw.ipv6,
        stun_port: raw.stunport,
        stun_only: raw.stunonly,
        derp_port,
        insecure_for_tests: raw.insecurefortests,
        can_port_80: raw.canport80,
    })
}

fn is_address<T: FromStr>(text: &str) -> bool {
    text.is_empty() || text == "none" || text.parse::<T>().is_ok()
}

/// Lowercases field names, and accepts integers that are quoted, empty or written with a decimal point.
fn normalize(value: Value) -> Result<Value, ParseError> {
    let field = |(name, value): (String, Value)| -> Result<(String, Value), ParseError> {
        let name = name.to_lowercase();
        let value = match name.as_str() {
            "regionid" | "stunport" | "derpport" => integer(&name, &value)?.into(),
            "latitude" | "longitude" => literal::<f64>(value),
            "omitdefaultregions" | "avoid" | "nomeasurenohome" | "stunonly" | "insecurefortests" | "canport80" => {
                literal::<bool>(value)
            }
            _ => normalize(value)?,
        };
        Ok((name, value))
    };
    Ok(match value {
        Value::Object(fields) => Value::Object(fields.into_iter().map(field).collect::<Result<_, _>>()?),
        Value::Array(items) => Value::Array(items.into_iter().map(normalize).collect::<Result<_, _>>()?),
        other => other,
    })
}

/// Converts a number or a boolean that is text, such as `50.10` or `True`. Any other value stays as it is.
fn literal<T: FromStr + Into<Value>>(value: Value) -> Value {
    value.as_str().and_then(|text| text.to_ascii_lowercase().parse::<T>().ok()).map_or(value, Into::into)
}

fn integer(field: &str, value: &Value) -> Result<i64, ParseError> {
    let text = match value {
        Value::Null => return Ok(0),
        Value::String(text) => text.trim().to_owned(),
        other => other.to_string(),
    };
    let parsed = text.strip_suffix(".0").unwrap_or(&text).parse();
    let parsed = parsed.ok().or_else(|| yaml::integer(&text)?.try_into().ok());
    parsed.ok_or_else(|| ParseError::NotInteger { field: field.into(), value: value.to_string() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_the_policy_refuses_are_mistakes() {
        for (id, host) in [(70_000, "a.example"), (900, "https://a.example"), (900, "a.example:443"), (900, "a b")] {
            let text = format!("regions: {{{id}: {{nodes: [{{hostname: '{host}'}}]}}}}");
            assert!(matches!(check_map(&text), Err(ParseError::Mistake(_))), "{text}");
            assert!(yaml(&text).unwrap().regions.values().all(Option::is_some), "{text}");
        }
    }

    #[test]
    fn unquoted_names_keep_their_spelling() {
        let text = "regions:\n  900:\n    regioncode: 1.10\n    latitude: 50.10\n    \
                    nodes: [{name: 1e3, hostname: a.example.com, stunonly: True}]\n";
        let region = yaml(text).unwrap().regions.remove(&900).flatten().unwrap();
        assert_eq!((region.region_code.as_str(), region.latitude), ("1.10", 50.1));
        assert!(region.nodes[0].name == "1e3" && region.nodes[0].stun_only);
    }
}
