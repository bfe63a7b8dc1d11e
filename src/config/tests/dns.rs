//! Tests for the addresses in the `dns` section.

use super::*;

fn name_server(listen_addr: &str) -> String {
    format!(
        "server_url: https://vpn.example.com\ndns:\n  base_domain: net.example.com\n  authoritative:\n    \
         listen_addr: {listen_addr}\n"
    )
}

fn listen_addrs(config: Config) -> Vec<String> {
    config.dns.authoritative.iter().flat_map(|server| server.listen_addrs()).map(|addr| addr.to_string()).collect()
}

#[test]
fn name_servers_may_have_ports() {
    let text = "dns: {nameservers: {global: ['10.0.0.1:5353', '[fd00::1]:53'], split: {corp.example: ['10.0.0.2:54']}, \
                use_with_exit_node: ['10.0.0.2:54']}}";
    let dns = loaded(text).dns;
    assert_eq!(dns.nameservers, ["10.0.0.1:5353", "[fd00::1]:53"]);
    assert_eq!(dns.split, [("corp.example".to_owned(), vec!["10.0.0.2:54".to_owned()])]);
    assert_eq!(dns.used_with_exit_node, ["10.0.0.2:54"]);
    assert_eq!(warnings(text), warnings(""));
}

#[test]
fn invalid_name_servers_are_reported() {
    for server in ["10.0.0.1:0", "10.0.0.1:70000", "dns.example.com:53", "http://?", "http://a\"b"] {
        let text = format!("dns: {{nameservers: {{global: ['{server}']}}}}");
        assert!(loaded(&text).dns.nameservers.is_empty(), "{server}");
        let expected = format!("{server:?} is not a name server address (IP, IP:PORT or an https:// URL)");
        assert!(warnings(&text).iter().any(|warning| warning.contains(&expected)), "{server}");
    }
}

#[test]
fn name_server_listens_on_several_addresses() {
    let both = ["0.0.0.0:53", "[::]:53"];
    for text in ["[0.0.0.0:53, '[::]:53']", "0.0.0.0:53 [::]:53", "0.0.0.0:53, [::]:53"] {
        assert_eq!(listen_addrs(loaded(&name_server(text))), both, "{text}");
    }
    let environment = with_env([("QUORUMSCALE_DNS_AUTHORITATIVE_LISTEN_ADDR", "0.0.0.0:53,[::]:53")]);
    assert_eq!(listen_addrs(loaded_with(&name_server("192.0.2.1:53"), &environment)), both);
    for empty in ["''", "[]"] {
        assert!(loaded(&name_server(empty)).dns.authoritative.is_none(), "{empty}");
    }
}

#[test]
fn invalid_listen_addresses_are_refused() {
    for (text, expected) in [
        ("[192.0.2.1:53, 192.0.2.2]", "\"192.0.2.2\": must be IP:PORT"),
        ("[192.0.2.1:53, 192.0.2.1:53]", "\"192.0.2.1:53\": overlaps with 192.0.2.1:53"),
        ("[192.0.2.1:53, 0.0.0.0:53]", "\"0.0.0.0:53\": overlaps with 192.0.2.1:53"),
        ("[':53', '[2001:db8::1]:53']", "\"[2001:db8::1]:53\": overlaps with [::]:53"),
    ] {
        let error = refused(&name_server(text));
        assert!(error.contains(expected), "{text}: {error}");
    }
}
