//! Tests for commands that read files, which may hold secrets.

use super::*;
use serde_json::{Value, json};

const PRIVATE: &str = "hunter2hunter2hunter2hunter2hunter2hunter2A=";
const PUBLIC: &str = "V2lyZUd1YXJkIHBlZXIgaW4gdGhlIGV4YW1wbGVzIDE=";

fn wg_quick() -> String {
    format!(
        "[Interface]\nPrivateKey = {PRIVATE}\nAddress = 10.64.0.2/32\nDNS = 10.64.0.1\nPostUp = login hunter2\n\
         [Peer]\nPublicKey = {PUBLIC}\nPresharedKey = {PRIVATE}\nAllowedIPs = 0.0.0.0/0\nEndpoint = localhost:51820\n"
    )
}

fn with_file(fake: &Fake, line: &str, name: &str, text: impl AsRef<[u8]>) -> Output {
    let path = fake.path().join(name);
    std::fs::write(&path, text).unwrap();
    call(line).arg(path.to_str().unwrap()).at(fake)
}

#[test]
fn files_and_standard_input_may_have_a_byte_order_mark_or_be_utf_16() {
    let encodings = |text: &str| {
        let marked = format!("\u{feff}{text}");
        let utf_16 = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
        [utf_16(u16::to_le_bytes), utf_16(u16::to_be_bytes), marked.clone().into()]
    };
    let bodies = |run: &dyn Fn(&Fake) -> Output| {
        let fake = Fake::responding(200, "{}");
        run(&fake);
        fake.requests().into_iter().map(|request| request.body).collect::<String>()
    };
    for (line, text, sent) in [
        ("policy set -f", "{} // Müller\n", "Müller"),
        ("settings set dns.search_domains -f", "example.org\n", "example.org"),
        ("nodes add-wireguard -u alice -f", &wg_quick(), PUBLIC),
    ] {
        let expected = bodies(&|fake| with_file(fake, line, "file", text));
        assert!(expected.contains(sent), "{line}: {expected}");
        for bytes in encodings(text) {
            assert_eq!(bodies(&|fake| with_file(fake, line, "file", &bytes)), expected, "{line}");
        }
    }
    let piped = |bytes: &[u8]| bodies(&|fake| call("settings set dns.search_domains -f -").with_input(bytes).at(fake));
    let expected = piped(b"example.org\n");
    assert!(expected.contains("example.org"), "{expected}");
    for bytes in encodings("example.org\n") {
        assert_eq!(piped(&bytes), expected);
    }
    let confirmed = bodies(&|fake| call("cluster upgrade finish").with_input("\u{feff}y\r\n").at(fake));
    assert!(confirmed.contains("upgrade.hold_format"), "{confirmed}");
}

#[test]
fn wg_quick_file_sends_only_public_fields() {
    let fake = Fake::responding(200, r#"{"nodes": [{"id": "7", "givenName": "se-1"}], "warnings": ["no DNS"]}"#);
    let output = with_file(&fake, "nodes add-wireguard -u alice --dns 10.0.0.53 -f", "SE 1.conf", wg_quick());
    let body = fake.only_request().body;
    assert!(!format!("{output:?}{body}").contains("hunter2"), "{output:?} {body}");
    let peer = &serde_json::from_str::<Value>(&body).unwrap()["peers"][0];
    assert_eq!(
        json!([peer["name"], peer["user"], peer["endpoints"][0], peer["masqueradeAddresses"], peer["dns"]]),
        json!(["se-1", "alice", "127.0.0.1:51820", ["10.64.0.2"], ["10.0.0.53"]])
    );
    for part in
        ["register the clients' public keys", "PresharedKey", "resolved only once", "--jailed", "Warning: no DNS"]
    {
        assert!(output.err.contains(part), "{part}: {output:?}");
    }
}

#[test]
fn dry_run_lists_the_selected_servers() {
    let server = |name, country| json!({"vpn": "wireguard", "hostname": name, "wgpubkey": PUBLIC, "ips": ["192.0.2.1"], "country": country});
    let list = json!({"servers": [server("no1", "Norway"), server("se1", "Sweden")]}).to_string();
    let fake = Fake::rejecting(500, "unused");
    let output = with_file(&fake, "nodes add-wireguard vpn --dry-run --country se --port 53 -f", "list.json", &list);
    assert!(["vpn-se1", "192.0.2.1:53", "Sweden"].iter().all(|part| output.out.contains(part)), "{output:?}");
    assert!(!output.out.contains("no1") && output.err.contains("--masquerade-address"), "{output:?}");
    assert!(fake.requests().is_empty());
}

#[test]
fn unknown_fields_are_counted_and_not_sent() {
    let fake = Fake::rejecting(500, "unused");
    let list = format!("- name: a\n  private-key: {PRIVATE}\n").repeat(500);
    let error = with_file(&fake, "nodes add-wireguard -f", "peers.yaml", &list).err;
    assert!(
        error.contains("peer 5 has the unknown field \"private-key\"; and 495 more. A peer has the fields name,"),
        "{error}"
    );
    assert!(error.len() < 600 && fake.requests().is_empty(), "{error}");
}

#[test]
fn wrong_files_are_never_echoed() {
    let keys = [
        wg_quick(),
        format!("{PRIVATE}\n"),
        format!("privkey:{}\n", "c0ffee12".repeat(8)),
        format!("-----BEGIN PRIVATE KEY-----\n{PRIVATE}\n-----END PRIVATE KEY-----\n"),
    ];
    let others = [
        "hunter2 is my passphrase\n".to_owned(),
        "\"hunter2\"".into(),
        "c0ffee12".repeat(8),
        "USER=bob\nPASSWORD=hunter2\n".into(),
        "oidc:\n  client_secret:hunter2\n".into(),
        "oidc:\n  client_id:\n    client_secret: hunter2\n".into(),
        "oidc:\n  client_secret: hunter2\n x: [\n".into(),
        "{\"token\": \"hunter2\" \"a\": }".into(),
        "- hunter2\n".into(),
    ];
    for line in [
        "nodes add-wireguard -f",
        "check config -f",
        "check policy -f",
        "policy set -f",
        "policy test -f",
        "settings set node.expiry -f",
        "import headscale --headscale-config",
        "cluster snapshot inspect",
        "debug swarm-table",
    ] {
        for text in keys.iter().chain(&others) {
            // Like a real server, quote the start of an invalid setting.
            let fake = Fake::new(|request| {
                let body: Value = serde_json::from_str(&request.body).unwrap_or_default();
                let words: Vec<_> =
                    body["values"]["node.expiry"].as_str().unwrap_or_default().split_whitespace().collect();
                (409, json!({"detail": format!("node.expiry {:.60?}: invalid", words.join(" "))}).to_string())
            });
            let output = with_file(&fake, line, "file", text);
            let shown = format!("{output:?}");
            assert!(output.code == 1 && !shown.contains("hunter2") && !shown.contains("c0ffee"), "{line}: {shown}");
            let sent: String = fake.requests().iter().map(|request| request.body.as_str()).collect();
            assert!(
                !keys.contains(text) || !sent.contains("hunter2") && !sent.contains("c0ffee"),
                "{line} sent {text}"
            );
        }
    }
}

#[test]
fn get_shows_a_peers_endpoint() {
    let fake = Fake::new(|request| match request.line.ends_with("/connection") {
        true => (200, r#"{"messages": [], "endpoints": ["192.0.2.1:51820"], "warnings": ["no DNS"]}"#.into()),
        false if request.line.ends_with("/attributes") => (200, r#"{"attributes": []}"#.into()),
        false => (200, r#"{"node": {"id": "1", "wireguard": true}}"#.into()),
    });
    let output = call("nodes get -i 1").at(&fake);
    assert!(output.out.ends_with("Endpoint: 192.0.2.1:51820\nWarning: no DNS\n"), "{output:?}");
    assert!(call("nodes get -i 1 -o json-line").at(&fake).out.contains(r#""endpoints":["192.0.2.1:51820"]"#));
}

#[test]
fn get_shows_a_peers_settings() {
    let settings = json!({"masqueradeAddresses": ["10.64.0.2", "laptop=10.64.0.3"], "dns": [], "jailed": true});
    let fake = Fake::new(move |request| match request.line.ends_with("/connection") {
        true => (200, json!({"messages": [], "wireguard": settings}).to_string()),
        false if request.line.ends_with("/attributes") => (200, r#"{"attributes": []}"#.into()),
        false => (200, r#"{"node": {"id": "1", "wireguard": true, "availableRoutes": ["10.1.0.0/16"]}}"#.into()),
    });
    let output = call("nodes get -i 1").at(&fake);
    let expected = "Routes: 10.1.0.0/16\nMasquerade addresses: 10.64.0.2, laptop=10.64.0.3\nJailed: yes\n";
    assert!(output.out.ends_with(expected), "{output:?}");
}

#[test]
fn new_name_server_warns_about_peers() {
    for (status, expected) in [(200, "Warning: no DNS\n"), (404, "")] {
        let fake = Fake::new(move |request| match request.line.ends_with("/wireguard/warnings") {
            true => (status, r#"{"warnings": ["no DNS"]}"#.into()),
            false => (200, "{}".into()),
        });
        let output = call("dns nameservers add 192.0.2.53").at(&fake);
        assert_eq!((output.code, output.err.as_str()), (0, expected));
    }
}
