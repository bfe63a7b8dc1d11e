//! Parses the `dns.rfc2136` section.

use crate::key;
use crate::reader::Reader;
use base64::Engine;
use hickory_proto::rr::rdata::tsig::TsigAlgorithm;
use quorumscale_dns::update::UpdateServer;
use quorumscale_state::DnsName;
use quorumscale_util::sensitive::Sensitive;
use std::net::{IpAddr, SocketAddr};

pub(super) const SERVER: &str = "dns.rfc2136.server";
const ZONE: &str = "dns.rfc2136.zone";
const KEY_NAME: &str = "dns.rfc2136.key_name";
const SECRET: &str = "dns.rfc2136.secret";

pub(super) fn update_server(reader: &mut Reader, base_domain: &str) -> Option<UpdateServer> {
    let server = reader.non_empty(SERVER);
    let [zone, key_name] = [ZONE, KEY_NAME].map(|key| reader.parsed::<DnsName>(key, "must be a domain name"));
    let secret = Sensitive::new(reader.text(SECRET).unwrap_or_default());
    let algorithm = parse_algorithm(&reader.get(key::DNS_RFC2136_ALGORITHM)).unwrap_or(TsigAlgorithm::HmacSha256);
    let propagation_delay = reader.get(key::DNS_RFC2136_PROPAGATION_DELAY);
    if server.is_none() && [ZONE, KEY_NAME, SECRET].iter().any(|key| reader.is_set(key)) {
        reader.warn(format!("dns.rfc2136 has no effect: {SERVER} is not set"));
    }
    let server = with_port(server?);
    if !server.parse::<http::uri::Authority>().is_ok_and(|server| server.port().is_some()) {
        reader.problem(SERVER, &server, "must be HOST or HOST:PORT, such as ns1.example.com:53");
    }
    let zone = zone.map_or(base_domain.into(), |zone| zone.to_string());
    if base_domain.parse::<DnsName>().is_ok_and(|domain| domain.within(&zone).is_none()) {
        reader.problem(ZONE, &zone, format!("must be dns.base_domain ({base_domain}) or one of its parent domains"));
    }
    if key_name.is_none() {
        reader.problem(KEY_NAME, "", "must be the name of the TSIG key that is configured on the name server");
    }
    let bytes = Sensitive::new(base64::engine::general_purpose::STANDARD.decode(secret.trim()).unwrap_or_default());
    if bytes.is_empty() {
        reader.problem(SECRET, &secret, "must be the TSIG key in base64, as printed by tsig-keygen or keymgr");
    }
    let propagation = reader.leniently(|reader| Some(Box::new(super::https::propagation(reader)))).unwrap_or_default();
    Some(UpdateServer {
        server,
        zone,
        key_name: key_name?.to_string(),
        algorithm,
        secret: bytes,
        propagation_delay,
        propagation,
    })
}

/// Appends the default DNS port if the address has no port.
pub(super) fn with_port(server: String) -> String {
    match server.parse::<IpAddr>() {
        Ok(address) => SocketAddr::new(address, 53).to_string(),
        Err(_) if server.contains(':') => server,
        Err(_) => format!("{server}:53"),
    }
}

pub(crate) fn parse_algorithm(name: &str) -> Option<TsigAlgorithm> {
    match name.to_ascii_lowercase().trim_end_matches('.') {
        "hmac-sha256" => Some(TsigAlgorithm::HmacSha256),
        "hmac-sha384" => Some(TsigAlgorithm::HmacSha384),
        "hmac-sha512" => Some(TsigAlgorithm::HmacSha512),
        _ => None,
    }
}
