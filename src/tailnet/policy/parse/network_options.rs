//! Parses the sections that configure all clients: `derpMap`, `extraDNSRecords` and `OneCGNATRoute`.

use super::super::hujson::{Document, Reference};
use super::super::network_options::NetworkOptions;
use super::derp_map;
use super::fields::Fields;
use jsonc_parser::ast::Value;
use quorumscale_dns::{RecordError, values};
use quorumscale_state::{DnsName, RecordData};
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
    match values::address_record(name.0, kind.0, value.0) {
        Ok(record) => {
            if name.0.parse::<DnsName>().is_err() {
                document.refer(name.1, Reference::NewValue(name.0.into()));
            }
            if RecordData::parse(kind.0, value.0).is_err() {
                document.refer(value.1, Reference::NewValue(value.0.into()));
            }
            return Some(record);
        }
        Err(RecordError::Kind { .. }) => {
            let reason = "clients only resolve A and AAAA records";
            document.warn(kind.1, format_args!("extraDNSRecords: type {:?} has no effect: {reason}", kind.0));
        }
        Err(RecordError::Name(error)) => {
            document.error(name.1, format_args!("extraDNSRecords: invalid \"Name\": {error}"));
        }
        Err(error) => document.error(value.1, format_args!("extraDNSRecords: {error}")),
    }
    None
}
