//! Parses the DNS values that admins enter. Files, settings, the policy and the API all use these functions, so they
//! accept the same values.

use crate::RecordError;
use crate::doh::doh_fault;
use quorumscale_state::{DnsName, DnsValueError, RecordData};
use quorumscale_util::typed;
use std::net::{IpAddr, SocketAddr};

/// The maximum length of a name server's URL, and of a value in an error.
const MAX_TEXT: usize = 256;

/// An invalid domain or name server.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ValueError {
    #[error("{text:?} is not a domain, such as corp.example: {error}")]
    Domain { text: String, error: DnsValueError },
    #[error("{text:?} matches no names: use {parent}, which includes its subdomains")]
    Wildcard { text: String, parent: DnsName },
    #[error("{0:?} is not a name server address (IP, IP:PORT or an https:// URL)")]
    NameServer(String),
    /// Clients accept the address, but cannot query it.
    #[error("{url:?}: {fault}")]
    Doh { url: String, fault: String },
}

/// Parses the name of a host or a zone. A leading dot is an error, because it suggests a wildcard.
pub fn name(text: &str) -> Result<DnsName, DnsValueError> {
    typed::clean(text).trim_end_matches('.').parse()
}

/// Parses the name of a record, which may also have a dash at the edge of a label.
pub fn record_name(text: &str) -> Result<DnsName, DnsValueError> {
    DnsName::of_record(typed::clean(text).trim_end_matches('.'))
}

/// Parses a search domain or a split DNS domain. `None` is the root, which contains all names. An invalid domain would
/// make Tailscale's Linux client panic on every start.
pub fn suffix(text: &str) -> Result<Option<DnsName>, ValueError> {
    let domain = normalize_suffix(text);
    if let Some(parent) = domain.strip_prefix("*.").and_then(|parent| parent.parse().ok()) {
        return Err(ValueError::Wildcard { text: shortened(text), parent });
    }
    let parsed = (!domain.is_empty()).then(|| domain.parse::<DnsName>()).transpose();
    parsed.map_err(|error| ValueError::Domain { text: shortened(text), error })
}

/// Returns a search domain or a split DNS domain in the form in which clients receive it, without validating it.
pub fn normalize_suffix(text: &str) -> String {
    typed::clean(text).trim_matches('.').to_ascii_lowercase()
}

/// Parses an IP address with an optional port, the `https:` URL of a DoH server, or the `http:` URL of a resolver on a
/// node. Strict clients reject the entire map if it contains any other kind of name server.
pub fn name_server(text: &str) -> Result<String, ValueError> {
    let address = typed::clean(text).into_owned();
    let is_url = address.strip_prefix("https://").or(address.strip_prefix("http://")).is_some_and(|rest| {
        let plain = |b: u8| b.is_ascii_graphic() && b != b'"' && b != b'\\';
        rest.bytes().all(plain) && rest.bytes().next().is_some_and(|b| b.is_ascii_alphanumeric() || b == b'[')
    });
    let is_ip = address.parse::<IpAddr>().is_ok() || address.parse::<SocketAddr>().is_ok_and(|it| it.port() != 0);
    if address.len() > MAX_TEXT || !(is_url || is_ip) {
        return Err(ValueError::NameServer(shortened(text)));
    }
    match doh_fault(&address) {
        Some(fault) => Err(ValueError::Doh { url: address, fault }),
        None => Ok(address),
    }
}

/// Parses a record's value. As in clients, the address decides between A and AAAA.
pub fn record_data(kind: &str, value: &str) -> Result<RecordData, DnsValueError> {
    let (kind, clean) = (kind.trim().to_ascii_uppercase(), typed::clean(value));
    match kind.as_str() {
        "TXT" => RecordData::parse(&kind, value),
        "A" | "AAAA" => RecordData::parse("", &clean).or_else(|_| RecordData::parse(&kind, &clean)),
        _ => RecordData::parse(&kind, &clean),
    }
}

/// Parses a record that is sent to clients as it is, and therefore has to contain an address.
pub fn address_record(name: &str, kind: &str, value: &str) -> Result<(DnsName, IpAddr), RecordError> {
    if !["", "A", "AAAA"].iter().any(|known| known.eq_ignore_ascii_case(kind.trim())) {
        return Err(RecordError::Kind { name: name.into(), kind: kind.into() });
    }
    let parsed = record_name(name).map_err(RecordError::Name)?;
    match record_data(kind, value) {
        Ok(RecordData::A(address)) => Ok((parsed, address.into())),
        Ok(RecordData::Aaaa(address)) => Ok((parsed, address.into())),
        _ => Err(RecordError::Value { name: name.into(), value: value.into() }),
    }
}

fn shortened(text: &str) -> String {
    text.chars().take(MAX_TEXT).collect()
}
