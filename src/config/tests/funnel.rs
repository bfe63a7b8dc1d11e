//! Tests for the `funnel` section.

use super::*;
use crate::FunnelListener::{self, Main, Own, Relay};

const TLS: &str = "server_url: https://vpn.example.com\ntls_cert_path: cert.pem\ntls_key_path: key.pem\n";

fn ports(text: &str) -> Vec<(u16, FunnelListener)> {
    loaded(text).funnel.ports.iter().map(|port| (port.port, port.listener)).collect()
}

fn own(addr: &str) -> FunnelListener {
    Own(addr.parse().unwrap())
}

#[test]
fn ports_share_tls_listeners() {
    assert_eq!(ports("{}"), [(443, own("127.0.0.1:443")), (8443, Relay), (10000, own("127.0.0.1:10000"))]);
    let direct = ports(&format!("{TLS}listen_addr: ':443'"));
    assert_eq!(direct, [(443, Main), (8443, own("[::]:8443")), (10000, own("[::]:10000"))]);
    let forwarded = ports(&format!("{TLS}listen_addr: ':8443'"));
    assert_eq!(forwarded, [(443, Main), (10000, own("[::]:10000"))]);
}

#[test]
fn default_listener_covers_public_addresses() {
    for (main, public, expected) in
        [("127.0.0.1", "192.0.2.1", "[::]"), ("0.0.0.0", "2001:db8::1", "[::]"), ("10.0.0.1", "192.0.2.1", "10.0.0.1")]
    {
        let text = format!(
            "server_url: https://a.example\nlisten_addr: {main}:80\nfunnel: {{public_addresses: ['{public}']}}"
        );
        assert_eq!(ports(&text)[0], (443, own(&format!("{expected}:443"))));
    }
}

#[test]
fn ports_can_be_moved_or_turned_off() {
    let text = "funnel: {listen_addr_443: '127.0.0.1:10000', listen_addr_8443: ''}";
    assert_eq!(ports(text), [(443, own("127.0.0.1:10000"))]);
}

#[test]
fn public_addresses_default_to_client_addresses() {
    let first = |funnel: &str| {
        loaded(&format!("cluster: {{client_addresses: [192.0.2.1]}}\n{funnel}")).funnel.public_addresses[0].to_string()
    };
    assert_eq!(first(""), "192.0.2.1");
    assert_eq!(first("funnel: {public_addresses: [192.0.2.2]}"), "192.0.2.2");
}

#[test]
fn rejects_invalid_values() {
    for (section, expected) in [
        ("listen_addr_443: ':1443', listen_addr_8443: ':1443'", "must differ from funnel.listen_addr_443"),
        ("public_addresses: [0.0.0.0]", "must be an IP address"),
        ("public_addresses: [vpn.example.com]", "must be an IP address"),
        ("max_connections_per_node: 0", "must be a number from 1"),
        ("wireguard_port: 70000", "must be a number from 0 to 65535"),
        ("idle_timeout: 0s", "must be between 1s and 24h"),
    ] {
        let error = refused(&format!("funnel: {{{section}}}"));
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn tailnet_wide_addresses_override_the_replicas_own() {
    for (entries, expected) in [
        ("'1=203.0.113.1', '2=203.0.113.2'", "[203.0.113.1]"),
        ("'2=203.0.113.2', 203.0.113.9", "[203.0.113.9]"),
        ("'2=203.0.113.2'", "[192.0.2.1]"),
    ] {
        let config = loaded(&format!("funnel: {{public_addresses: [192.0.2.1], addresses: [{entries}]}}"));
        assert_eq!(format!("{:?}", config.funnel.public_addresses), expected);
    }
    for entry in ["0=203.0.113.1", "one=203.0.113.1", "1=", "0.0.0.0"] {
        let stored = [("funnel.addresses", serde_json::json!([entry]))].into();
        let problems = loaded("{}").source.resolve(&stored).problems.concat();
        assert!(problems.contains("must be IP or REPLICA=IP"), "{entry}: {problems}");
    }
}

#[test]
fn automatic_name_server_yields_to_the_file() {
    let resolve = |dns: &str| {
        let file =
            loaded(&format!("server_url: https://vpn.example.com\ndns: {{base_domain: net.example.com, {dns}}}"));
        file.source.resolve(&[("dns.authoritative.automatic", true.into())].into())
    };
    let address = |dns| resolve(dns).config.dns.authoritative.unwrap().listen_addr.to_string();
    assert_eq!(address(""), "[::]:53");
    assert_eq!(address("authoritative: {listen_addr: '192.0.2.1:5353'}"), "192.0.2.1:5353");
    let problems = resolve("challenge_command: /bin/true").problems.concat();
    assert!(problems.contains("cannot be combined with dns.challenge_command"), "{problems}");
}
