//! Parses `derpMap`.

use super::super::hujson::{Document, Reference};
use super::super::network_options::RelayChanges;
use super::fields::Fields;
use jsonc_parser::ast::Value;
use quorumscale_tailcfg::{DerpNode, DerpRegion};
use std::net::{Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

/// The maximum number of regions, and of relays in a region. Every client probes every region.
const MAX_REGIONS: usize = 100;
const MAX_RELAYS: usize = 32;

/// Parses `derpMap`.
pub(super) fn derp_map<'a>(document: &Document<'a>, value: &Value<'a>) -> Option<RelayChanges> {
    let mut fields = Fields::of(document, value, "\"derpMap\"")?;
    let mut changes = RelayChanges::default();
    let regions = fields.take("Regions").map(|value| document.members(value, "derpMap \"Regions\""));
    for (key, value) in regions.unwrap_or_default() {
        // Clients report their home region as a port number.
        let Some(id) = key.parse::<u16>().ok().filter(|id| *id > 0 && id.to_string() == key).map(u32::from) else {
            document.error(value, format_args!("derpMap: region ID {key:?} must be a number between 1 and 65535"));
            continue;
        };
        if value.as_null_keyword().is_some() {
            changes.removed.push(id);
        } else {
            document.refer(value, Reference::Region(id));
            changes.added.extend(region(document, id, value));
        }
    }
    if changes.added.len() > MAX_REGIONS {
        document.error(value, format_args!("derpMap has more than {MAX_REGIONS} regions"));
    }
    if fields.flag("OmitDefaultRegions") {
        changes.omits_defaults = !changes.added.is_empty();
        if !changes.omits_defaults {
            document.warn(value, "derpMap: \"OmitDefaultRegions\" has no effect unless \"Regions\" defines a region");
        }
    }
    fields.ignore("HomeParams", "clients choose the region with the lowest latency");
    fields.finish();
    Some(changes)
}

fn region<'a>(document: &Document<'a>, id: u32, value: &Value<'a>) -> Option<DerpRegion> {
    let mut fields = Fields::of(document, value, "a region in \"derpMap\"")?;
    check_region_id(&mut fields, id);
    let relays = fields.take("Nodes").map(|value| document.list(value, "\"Nodes\"")).unwrap_or_default();
    if !(1..=MAX_RELAYS).contains(&relays.len()) {
        let fix = "to remove a region, set it to null";
        document.error(value, format_args!("derpMap: region {id} must have 1 to {MAX_RELAYS} \"Nodes\"; {fix}"));
    }
    let degrees = |value: &Value| number(value).filter(|degrees: &f64| degrees.abs() <= 180.0);
    let region = DerpRegion {
        region_id: id,
        region_code: text(&mut fields, "RegionCode").unwrap_or_else(|| id.to_string()),
        region_name: text(&mut fields, "RegionName").unwrap_or_default(),
        latitude: fields.typed("Latitude", "a number of degrees", degrees).unwrap_or_default(),
        longitude: fields.typed("Longitude", "a number of degrees", degrees).unwrap_or_default(),
        avoid: fields.flag("Avoid"),
        no_measure_no_home: fields.flag("NoMeasureNoHome"),
        nodes: relays.iter().filter_map(|value| relay(document, id, value)).collect(),
    };
    fields.finish();
    Some(region)
}

fn relay<'a>(document: &Document<'a>, region_id: u32, value: &Value<'a>) -> Option<DerpNode> {
    let mut fields = Fields::of(document, value, "a node in \"derpMap\"")?;
    check_region_id(&mut fields, region_id);
    let (host_name, span) = fields.text("HostName").unwrap_or(("", value));
    if !quorumscale_util::address::is_host(host_name) {
        let expected = "a DNS name or an IP address, without a scheme or a port";
        document.error(span, format_args!("derpMap: \"HostName\" {host_name:?} must be {expected}"));
    }
    let stun_port = |value: &Value| number(value).filter(|port: &i32| (-1..=65535).contains(port));
    let relay = DerpNode {
        name: text(&mut fields, "Name").unwrap_or_else(|| region_id.to_string()),
        region_id,
        host_name: host_name.into(),
        cert_name: text(&mut fields, "CertName").unwrap_or_default(),
        ipv4: fields.typed("IPv4", "an IPv4 address or \"none\"", address::<Ipv4Addr>).unwrap_or_default(),
        ipv6: fields.typed("IPv6", "an IPv6 address or \"none\"", address::<Ipv6Addr>).unwrap_or_default(),
        stun_port: fields.typed("STUNPort", "a port, 0 for the default, or -1 for none", stun_port).unwrap_or_default(),
        stun_only: fields.flag("STUNOnly"),
        derp_port: fields.typed("DERPPort", "a port, or 0 for the default", number).unwrap_or_default(),
        insecure_for_tests: fields.flag("InsecureForTests"),
        can_port_80: fields.flag("CanPort80"),
    };
    fields.ignore("STUNTestIP", "use \"IPv4\" or \"IPv6\"");
    fields.finish();
    Some(relay)
}

fn check_region_id(fields: &mut Fields, id: u32) {
    let expected = format!("{id}, the key of its region");
    fields.typed("RegionID", &expected, |value| number(value).filter(|given: &u32| *given == id || *given == 0));
}

/// Takes a string that clients may display. An empty one counts as absent.
fn text(fields: &mut Fields, name: &'static str) -> Option<String> {
    fields.text(name).map(|(text, _)| quorumscale_tailcfg::plain(text)).filter(|text| !text.is_empty())
}

fn number<T: FromStr>(value: &Value) -> Option<T> {
    value.as_number_lit()?.value.parse().ok()
}

fn address<T: FromStr>(value: &Value) -> Option<String> {
    let text = &*value.as_string_lit()?.value;
    (matches!(text, "" | "none") || text.parse::<T>().is_ok()).then(|| text.into())
}
