//! Parses the sections that configure all clients: `derpMap`, `extraDNSRecords` and `OneCGNATRoute`.

use super::super::hujson::Document;
use super::super::network_options::NetworkOptions;
use super::derp_map;
use super::fields::Fields;
use jsonc_parser::ast::Value;
use quorumscale_state::DnsName;
use std::net::IpAddr;

/// Takes the network options from a policy's `sections`.
pub(super) fn options<'a>(
    document: &Document<'a>,
    names: &super::Names,
    sections: &mut Fields<'_, '_, 'a>,
) -> NetworkOptions {
    let relays = sections.take("derpMap").and_then(|value| derp_map::derp_map(document, value));
    let records = sections.take("extraDNSRecords").map(|value| document.list(value, "\"extraDNSRecords\""));
    let dns_records = records.into_iter().flatten().filter_map(|value| record(document, value)).collect();
    let expected = "\"mac-always\", \"mac-never\" or \"\"";
    let one_cgnat_route = sections.typed("OneCGNATRoute", expected, |value| match &*value.as_string_lit()?.value {
        "" => Some(None),
        "mac-always" => Some(Some(true)),
        "mac-never" => Some(Some(false)),
        _ => None,
    });
    let dns = super::dns::profiles(document, names, sections);
    NetworkOptions { dns, relays: relays.unwrap_or_default(), dns_records, one_cgnat_route: one_cgnat_route.flatten() }
}

fn record<'a>(document: &Document<'a>, entry: &Value<'a>) -> Option<(DnsName, IpAddr)> {
    let mut fields = Fields::of(document, entry, "an entry of \"extraDNSRecords\"")?;
    let [name, kind, value] = ["Name", "Type", "Value"].map(|field| fields.text(field).unwrap_or(("", entry)));
    fields.finish();
    let is_ipv4 = match kind.0.to_ascii_uppercase().as_str() {
        "" => None,
        "A" => Some(true),
        "AAAA" => Some(false),
        _ => {
            let reason = "clients only resolve A and AAAA records";
            document.warn(kind.1, format_args!("extraDNSRecords: type {:?} has no effect: {reason}", kind.0));
            return None;
        }
    };
    let parsed = name.0.parse::<DnsName>().map_err(|error| format!("extraDNSRecords: invalid \"Name\": {error}"));
    let name = document.ok(name.1, parsed);
    let address = value.0.parse().ok().filter(|ip: &IpAddr| is_ipv4.is_none_or(|is_ipv4| ip.is_ipv4() == is_ipv4));
    let family = is_ipv4.map_or("IP", |is_ipv4| if is_ipv4 { "IPv4" } else { "IPv6" });
    let address = address.ok_or_else(|| format!("extraDNSRecords: \"Value\" {:?} is not an {family} address", value.0));
    name.zip(document.ok(value.1, address))
}
