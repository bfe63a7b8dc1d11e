//! Parses a client's `Hostinfo` (docs/contributing/protocol.md, "Hostinfo").

use super::go_json::{FieldType, StructSchema, fold};
use super::{Hostinfo, RequestError};
use ipnet::IpNet;
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// The maximum size of a stored `Hostinfo` in bytes, limited because it is replicated and partly sent to every peer. A
/// typical one is about 1 KiB, but a router that advertises a whole country's networks needs 100 times as much.
pub const MAX_HOSTINFO: usize = 256 * 1024;

/// The maximum number of routes or tags that a node can advertise. Route election and tag checks visit each of them.
pub const MAX_ANNOUNCED: usize = 16_384;

pub(super) const HOSTINFO: &StructSchema = &[
    ("IPNVersion", FieldType::Text),
    ("FrontendLogID", FieldType::Text),
    ("BackendLogID", FieldType::Text),
    ("OS", FieldType::Text),
    ("OSVersion", FieldType::Text),
    ("Container", FieldType::Bool),
    ("Env", FieldType::Text),
    ("Distro", FieldType::Text),
    ("DistroVersion", FieldType::Text),
    ("DistroCodeName", FieldType::Text),
    ("App", FieldType::Text),
    ("Desktop", FieldType::Bool),
    ("Package", FieldType::Text),
    ("DeviceModel", FieldType::Text),
    ("PushDeviceToken", FieldType::Text),
    ("Hostname", FieldType::Text),
    ("ShieldsUp", FieldType::Bool),
    ("ShareeNode", FieldType::Bool),
    ("NoLogsNoSupport", FieldType::Bool),
    ("RemoteConfig", FieldType::Bool),
    ("WireIngress", FieldType::Bool),
    ("IngressEnabled", FieldType::Bool),
    ("AllowsUpdate", FieldType::Bool),
    ("Machine", FieldType::Text),
    ("GoArch", FieldType::Text),
    ("GoArchVar", FieldType::Text),
    ("GoVersion", FieldType::Text),
    ("RoutableIPs", FieldType::Texts),
    ("RequestTags", FieldType::Texts),
    ("WoLMACs", FieldType::Texts),
    ("Services", FieldType::Structs(SERVICE)),
    ("NetInfo", FieldType::Struct(NET_INFO)),
    ("sshHostKeys", FieldType::Texts),
    ("Cloud", FieldType::Text),
    ("Userspace", FieldType::Bool),
    ("UserspaceRouter", FieldType::Bool),
    ("AppConnector", FieldType::Bool),
    ("ServicesHash", FieldType::Text),
    ("PeerRelay", FieldType::Bool),
    ("ExitNodeID", FieldType::Text),
    ("Location", FieldType::Struct(LOCATION)),
    ("TPM", FieldType::Struct(TPM)),
    ("StateEncrypted", FieldType::Bool),
];

const SERVICE: &StructSchema =
    &[("Proto", FieldType::Text), ("Port", FieldType::Port), ("Description", FieldType::Text)];

const NET_INFO: &StructSchema = &[
    ("MappingVariesByDestIP", FieldType::Bool),
    ("WorkingIPv6", FieldType::Bool),
    ("OSHasIPv6", FieldType::Bool),
    ("WorkingUDP", FieldType::Bool),
    ("WorkingICMPv4", FieldType::Bool),
    ("HavePortMap", FieldType::Bool),
    ("UPnP", FieldType::Bool),
    ("PMP", FieldType::Bool),
    ("PCP", FieldType::Bool),
    ("PreferredDERP", FieldType::Int),
    ("LinkType", FieldType::Text),
    ("DERPLatency", FieldType::Numbers),
    ("FirewallMode", FieldType::Text),
];

const LOCATION: &StructSchema = &[
    ("Country", FieldType::Text),
    ("CountryCode", FieldType::Text),
    ("City", FieldType::Text),
    ("CityCode", FieldType::Text),
    ("Latitude", FieldType::Number),
    ("Longitude", FieldType::Number),
    ("Priority", FieldType::Int),
];

const TPM: &StructSchema = &[
    ("Manufacturer", FieldType::Text),
    ("Vendor", FieldType::Text),
    ("Model", FieldType::Int),
    ("FirmwareVersion", FieldType::Int),
    ("SpecRevision", FieldType::Int),
    ("FamilyIndicator", FieldType::Text),
];

impl Hostinfo {
    /// Parses the JSON that Go produces. An empty string or `null` yields the default value.
    pub fn parse(json: &str) -> Result<Self, RequestError> {
        if matches!(json.trim(), "" | "null") {
            return Ok(Self::default());
        }
        let object = serde_json::from_str(json).map_err(|error| RequestError::Json(error.to_string()))?;
        Self::from_folded(fold(object, HOSTINFO, "")?)
    }

    /// Returns an object with only these fields. Skipping the others is much faster than parsing them.
    pub fn fields(&self, names: &[&str]) -> Value {
        if !names.iter().any(|name| self.json.contains(name)) {
            return Value::Null;
        }
        let all: BTreeMap<String, &RawValue> = serde_json::from_str(&self.json).unwrap_or_default();
        names.iter().filter_map(|name| Some((*name, all.get(*name)?.get().parse::<Value>().ok()?))).collect()
    }

    /// Converts an object that was folded with the [`HOSTINFO`] schema.
    pub(super) fn from_folded(mut object: Map<String, Value>) -> Result<Self, RequestError> {
        let net_info = match object.remove("NetInfo") {
            Some(Value::Object(net_info)) => Some(net_info),
            _ => None,
        };
        let preferred_derp = net_info.as_ref().map(preferred_derp).transpose()?;
        let routable_ips = routes(&texts(&object, "RoutableIPs"))?;
        if !routable_ips.is_empty() {
            // Store the canonical form, because clients parse prefixes more strictly than we do.
            let canonical = routable_ips.iter().map(|route| Value::String(route.to_string())).collect();
            object.insert("RoutableIPs".into(), Value::Array(canonical));
        } else {
            object.remove("RoutableIPs");
        }
        let mut request_tags = texts(&object, "RequestTags");
        request_tags.sort();
        request_tags.dedup();
        RequestError::check("Hostinfo.RequestTags", request_tags.len(), MAX_ANNOUNCED, "entries")?;

        let text = |name: &str| object.get(name).and_then(Value::as_str).unwrap_or_default().to_owned();
        let (hostname, os, ipn_version) = (text("Hostname"), text("OS"), text("IPNVersion"));
        let json = Value::Object(object).to_string();
        let net_info = net_info.map(|net_info| Value::Object(net_info).to_string());
        let size = json.len() + net_info.as_ref().map_or(0, String::len);
        RequestError::check("Hostinfo", size, MAX_HOSTINFO, "bytes")?;
        Ok(Self { hostname, os, ipn_version, routable_ips, request_tags, json, net_info, preferred_derp })
    }
}

fn texts(object: &Map<String, Value>, name: &str) -> Vec<String> {
    let items = object.get(name).and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default();
    items.iter().filter_map(Value::as_str).map(str::to_owned).collect()
}

fn preferred_derp(net_info: &Map<String, Value>) -> Result<i32, RequestError> {
    let Some(region) = net_info.get("PreferredDERP") else { return Ok(0) };
    let region = region.as_i64().and_then(|region| i32::try_from(region).ok());
    region.filter(|region| *region >= 0).ok_or_else(|| RequestError::Value {
        field: "Hostinfo.NetInfo.PreferredDERP".into(),
        reason: "not a valid DERP region ID".into(),
    })
}

fn routes(texts: &[String]) -> Result<Vec<IpNet>, RequestError> {
    RequestError::check("Hostinfo.RoutableIPs", texts.len(), MAX_ANNOUNCED, "entries")?;
    // Go encodes the zero prefix as an empty string.
    let parsed = texts.iter().filter(|text| !text.is_empty()).map(|text| {
        text.parse::<IpNet>().map(|route| route.trunc()).map_err(|_| RequestError::Value {
            field: "Hostinfo.RoutableIPs".into(),
            reason: format!("{:?} is not a prefix such as 10.0.0.0/8", text.chars().take(80).collect::<String>()),
        })
    });
    let mut routes = parsed.collect::<Result<Vec<_>, _>>()?;
    routes.sort();
    routes.dedup();
    Ok(routes)
}
