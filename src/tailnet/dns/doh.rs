//! The DNS-over-HTTPS servers that Tailscale clients support.
//!
//! Clients look up a server's addresses by its full URL in a built-in list (`net/dns/publicdns`). Queries to any other
//! `https://` server fail.

use std::net::{IpAddr, SocketAddr};

/// Public servers with a fixed URL.
const KNOWN: &[&str] = &[
    "https://cloudflare-dns.com/dns-query",
    "https://security.cloudflare-dns.com/dns-query",
    "https://family.cloudflare-dns.com/dns-query",
    "https://dns.google/dns-query",
    "https://dns.quad9.net/dns-query",
    "https://dns10.quad9.net/dns-query",
    "https://dns11.quad9.net/dns-query",
    "https://dns.mullvad.net/dns-query",
    "https://adblock.dns.mullvad.net/dns-query",
    "https://base.dns.mullvad.net/dns-query",
    "https://extended.dns.mullvad.net/dns-query",
    "https://family.dns.mullvad.net/dns-query",
    "https://all.dns.mullvad.net/dns-query",
    "https://wikimedia-dns.org/dns-query",
    "https://freedns.controld.com/p0",
    "https://freedns.controld.com/p1",
    "https://freedns.controld.com/p2",
    "https://freedns.controld.com/p3",
    "https://freedns.controld.com/family",
    "https://private.canadianshield.cira.ca/dns-query",
    "https://protected.canadianshield.cira.ca/dns-query",
    "https://family.canadianshield.cira.ca/dns-query",
];

/// Services with a separate URL for each customer.
const NEXT_DNS: &str = "https://dns.nextdns.io/";
const CONTROL_D: &str = "https://dns.controld.com/";

/// The maximum length of a NextDNS profile ID that clients accept.
const MAX_PROFILE: usize = 24;

/// Explains why clients can't use a name server's URL and suggests an alternative. Returns `None` if the server
/// is supported or is not a DoH server.
pub fn doh_fault(server: &str) -> Option<String> {
    if let Some(rest) = server.strip_prefix("http://") {
        return (!is_on_node(rest)).then(|| {
            "use the name server's IP address without http://, or a URL such as http://100.64.0.9/dns-query for DNS \
             over HTTP on a node"
                .to_owned()
        });
    }
    let rest = server.strip_prefix("https://")?;
    if let Some(profile) = server.strip_prefix(NEXT_DNS).or((server == NEXT_DNS.trim_end_matches('/')).then_some("")) {
        let id = profile.split(['/', '?']).next().unwrap_or_default();
        return (!is_next_dns_profile(id)).then(|| {
            format!("{id:?} is not a NextDNS profile ID: expected an even number of hexadecimal digits, such as abc123")
        });
    }
    if KNOWN.contains(&server) || server.starts_with(CONTROL_D) {
        return None;
    }
    let host = rest.split(['/', '?', ':']).next().unwrap_or_default();
    let of_host = |known: &&&str| known.split('/').nth(2).is_some_and(|name| name.eq_ignore_ascii_case(host));
    if let Some(known) = KNOWN.iter().find(of_host) {
        return Some(format!("Tailscale clients support this server only as {known}"));
    }
    Some(
        "Tailscale clients do not support DNS over HTTPS with this server; use its IP address instead, or one of \
         https://dns.quad9.net/dns-query, https://cloudflare-dns.com/dns-query, https://dns.google/dns-query, \
         https://dns.mullvad.net/dns-query, https://dns.nextdns.io/PROFILE or https://dns.controld.com/ID"
            .into(),
    )
}

/// Returns true if an `http://` URL without its scheme can be a resolver's. Clients dial it without a lookup, and a URL
/// with neither a port nor the usual path is more likely the resolver's web interface.
fn is_on_node(url: &str) -> bool {
    let host = url.split('/').next().unwrap_or_default();
    let is_address = host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    host.parse::<SocketAddr>().is_ok() || is_address && url.contains("/dns-query")
}

/// Returns true if clients accept `id` as a NextDNS profile ID.
pub fn is_next_dns_profile(id: &str) -> bool {
    !id.is_empty() && id.len() <= MAX_PROFILE && id.len().is_multiple_of(2) && id.bytes().all(|b| b.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_known_doh_servers() {
        let own =
            ["https://dns.nextdns.io/abc123", "https://dns.nextdns.io/ABC123/desk?x=1", "https://dns.controld.com/x1"];
        for server in KNOWN.iter().chain(&own).chain(&["1.1.1.1", "http://100.64.0.1:8080"]) {
            assert_eq!(doh_fault(server), None, "{server}");
        }
    }

    #[test]
    fn suggests_alternative_to_unknown_servers() {
        for (server, hint) in [
            ("https://doh.example.com/dns-query", "use its IP address"),
            ("https://1.1.1.1/dns-query", "use its IP address"),
            ("http://pihole.lan/admin", "without http://"),
            ("http://adguard.lan:3000/dns-query", "without http://"),
            ("http://192.168.1.2/", "without http://"),
            ("https://dns.google", "only as https://dns.google/dns-query"),
            ("https://DNS.google/dns-query/", "only as https://dns.google/dns-query"),
            ("https://dns.nextdns.io", "such as abc123"),
            ("https://dns.nextdns.io/", "such as abc123"),
            ("https://dns.nextdns.io/abc", "such as abc123"),
            ("https://dns.nextdns.io/office", "such as abc123"),
            ("https://dns.nextdns.io.example.com/abc123", "use its IP address"),
        ] {
            let error = doh_fault(server).unwrap_or_else(|| panic!("{server} should be rejected"));
            assert!(error.contains(hint), "{server}: {error}");
        }
    }
}
