use super::*;
use base64::Engine;
use serde_json::json;

fn key(n: u8) -> String {
    base64::engine::general_purpose::STANDARD.encode([n; 32])
}

fn config() -> String {
    format!(
        "# A comment\n[Interface]\nPrivateKey = {}\nAddress = 10.64.0.2/32,fc00::2/128 # both\naddress=10.64.0.3\n\
         DNS = 10.64.0.1, corp.example\nMTU = 1380\n\n[Peer]\nPublicKey = {}\nPresharedKey = {}\n\
         AllowedIPs = 0.0.0.0/1, 128.0.0.0/1\nAllowedIPs = 10.1.2.3/16\nEndpoint = 192.0.2.1:51820\n",
        key(1),
        key(2),
        key(3)
    )
}

#[test]
fn wg_quick_file_becomes_a_peer() {
    let expected = json!([{
        "name": "vpn", "publicKey": key(2), "endpoints": ["192.0.2.1:51820"], "routes": ["0.0.0.0/0", "10.1.0.0/16"],
        "masqueradeAddresses": ["10.64.0.2", "fc00::2"], "dns": ["10.64.0.1"], "jailed": false,
        "country": "", "countryCode": "", "city": "",
    }]);
    for line_end in ["\n", "\r\n", "\r", " \u{a0}\n\t"] {
        let file = read_wg_quick(&config().replace('\n', line_end), "vpn").unwrap();
        assert_eq!(json!(file.peers), expected, "{line_end:?}");
        let notes = file.notes.join("\n");
        for part in [
            "register the clients' public keys",
            "PresharedKey ([Peer] on line 9)",
            "first Address",
            "search domains",
            "MTU",
        ] {
            assert!(notes.contains(part), "{part}: {notes}");
        }
        assert!(!notes.contains(&key(1)) && !notes.contains(&key(3)));
    }
}

#[test]
fn each_reachable_peer_is_added() {
    let more = format!(
        "[Peer]\nPublicKey = {}\n[peer]\nPublicKey = {}\nEndpoint = [2001:db8::1]:1\nAllowedIPs = 10.9.0.1\n",
        key(4),
        key(5)
    );
    let file = read_wg_quick(&(config() + &more), "vpn").unwrap();
    let [first, last] = &file.peers[..] else { panic!("{file:?}") };
    assert_eq!((first.name.as_str(), last.name.as_str()), ("vpn-1", "vpn-3"));
    assert_eq!((&last.routes[..], last.dns.len()), (&["10.9.0.1/32".to_owned()][..], 0));
    assert!(file.notes.iter().any(|note| note.contains("without an Endpoint") && note.contains("line 15")));
    assert_eq!(name_of_file("SE_Malmö #1.conf"), "se-malmo-1");
}

#[test]
fn wg_quick_errors_quote_no_secrets() {
    let private = key(1);
    for (old, new, expected) in [
        ("PrivateKey = ", "PrivateKey ".to_owned(), "line 3: unknown setting for [Interface]"),
        ("\nAddress = 10.64.0.2/32", format!("\nAddress = {private}"), "line 4: Address has an invalid value"),
        ("\nAddress = ", " Address = ".into(), "line 3: PrivateKey is followed by another setting"),
        ("\nAllowedIPs = 0.", " AllowedIPs = 0.".into(), "line 11: PresharedKey is followed by another setting"),
        ("DNS = ", format!("DNS = {private} "), "line 6: DNS has an invalid value"),
        ("MTU = 1380", "correct horse".into(), "line 7: expected [Interface]"),
        (&key(2), private.clone(), "line 9: PublicKey is the same as PrivateKey"),
        (&key(2), private[..40].into(), "line 10: PublicKey has an invalid value"),
        ("10.1.2.3/16", "10.1.2/16".into(), "line 13: AllowedIPs has the invalid value \"10.1.2/16\""),
        (":51820", String::new(), "expected HOST:PORT"),
        ("Endpoint", "# Endpoint".into(), "no [Peer] section has an Endpoint"),
        ("PublicKey", "# PublicKey".into(), "line 9: [Peer] has no PublicKey"),
        ("PresharedKey", "PublicKey".into(), "line 11: a second PublicKey"),
        ("MTU = 1380", "[Interface]".into(), "a second [Interface]"),
        ("MTU = 1380", "x\n".repeat(500), "and 495 more"),
    ] {
        let error = read_wg_quick(&config().replace(old, &new), "vpn").unwrap_err().to_string();
        assert!(error.contains(expected) && error.len() < 1000, "{expected}: {error}");
        assert!(!error.contains(&private[..8]) && !error.contains("horse"), "{error}");
    }
}

fn select(document: &Value, selection: &Selection) -> Result<PeerFile, String> {
    read_server_list(document, selection).map(|file| file.expect("a server list")).map_err(|error| error.to_string())
}

#[test]
fn all_list_formats_give_the_same_peer() {
    let relay = json!({
        "hostname": "se-mma-wg-001", "public_key": key(1), "ipv4_addr_in": "192.0.2.1", "ipv6_addr_in": "2001:db8::1",
        "location": "se-mma", "weight": 1,
    });
    let flat = json!([{"type": "bridge", "hostname": "b", "ipv4_addr_in": "192.0.2.9"}, {
        "type": "wireguard", "hostname": "se-mma-wg-001", "pubkey": key(1), "ipv4_addr_in": "192.0.2.1",
        "ipv6_addr_in": "2001:db8::1", "country_code": "se", "country_name": "Sweden", "city_name": "Malmö",
    }]);
    let gluetun = json!({"version": 4, "servers": [{"vpn": "openvpn", "hostname": "o"}, {
        "vpn": "wireguard", "country": "Sweden", "city": "Malmö", "hostname": "se-mma-wg-001", "wgpubkey": key(1),
        "ips": ["2001:db8::1", "192.0.2.1", "192.0.2.2"],
    }]});
    let expected = json!([{
        "name": "se-mma-wg-001", "publicKey": key(1), "endpoints": ["192.0.2.1:51820", "[2001:db8::1]:51820"],
        "routes": ["0.0.0.0/0", "::/0"], "masqueradeAddresses": [], "dns": ["10.64.0.1"], "jailed": true,
        "country": "Sweden", "countryCode": "SE", "city": "Malmö",
    }]);
    for document in [
        json!({"locations": {"se-mma": {"country": "Sweden", "city": "Malmö"}}, "wireguard": {"relays": [relay]}}),
        json!({"countries": [{"name": "Sweden", "code": "se", "cities": [{"name": "Malmö", "relays": [relay]}]}]}),
        flat,
        json!({"version": 1, "mullvad": gluetun}),
        gluetun["servers"].clone(),
        gluetun,
    ] {
        assert_eq!(json!(select(&document, &Selection::default()).unwrap().peers), expected, "{document}");
    }
    assert!(read_server_list(&json!([{"name": "vpn"}]), &Selection::default()).unwrap().is_none());
    let index = json!({"mullvad": {"filepath": "mullvad.json"}});
    assert!(select(&index, &Selection::default()).unwrap_err().contains("index of gluetun's lists"));
    assert!(select(&json!({"servers": []}), &Selection::default()).unwrap_err().contains("wgpubkey"));
}

fn server(host: &str, n: u8, country: &str, city: &str) -> Value {
    json!({"vpn": "wireguard", "hostname": host, "wgpubkey": key(n), "ips": ["192.0.2.1"], "country": country, "city": city})
}

#[test]
fn filters_accept_names_and_codes() {
    let list = json!({"servers": [
        server("a", 1, "Sweden", "Malmö"), server("b", 2, "Sweden", "Lund"), server("c", 3, "USA", "New York, NY"),
        server("d", 4, "Guinea-Bissau", "Bissau"),
    ]});
    let names = |countries: &[&str], cities: &[&str]| {
        let [countries, cities] = [countries, cities].map(|texts| texts.iter().map(|text| (*text).into()).collect());
        let file = select(&list, &Selection { countries, cities, ..Selection::default() });
        file.map_or_else(|error| error, |file| file.peers.into_iter().map(|peer| peer.name).collect())
    };
    assert_eq!(names(&["se"], &[]), "ab");
    assert_eq!(names(&["sweden, United States"], &["malmo", "New York"]), "ac");
    assert_eq!(names(&[], &["New York, NY"]), "c");
    assert!(names(&["se", "Swden"], &[]).contains("country \"Swden\": choose from Sweden; "));
    assert!(names(&["us"], &["Lund"]).ends_with("city \"Lund\": choose from New York, NY"));
    assert!(names(&["Guinea"], &[]).contains("no WireGuard server"));
}

#[test]
fn provider_determines_the_port() {
    let mut regional = server("us-1.whiskergalaxy.com", 2, "", "Boston");
    regional["region"] = "US East".into();
    let list = json!({"ivpn": {"servers": [server("se1.wg.ivpn.net", 1, "Atlantis", "X")]}, "windscribe": {"servers": [regional]}});
    assert!(select(&list, &Selection::default()).unwrap_err().ends_with("ivpn, windscribe"));
    let peer = |provider: &str, port| {
        let selection = Selection { provider: provider.into(), port, prefix: "x".into(), ..Selection::default() };
        let peer = select(&list, &selection).unwrap().peers.remove(0);
        [peer.name, peer.endpoints.concat(), peer.country_code, peer.city].join(" ")
    };
    assert_eq!(peer("IVPN", None), "x-se1 192.0.2.1:58237  ");
    assert_eq!(peer("windscribe", None), "x-us-1 192.0.2.1:1194 US Boston");
    assert_eq!(peer("windscribe", Some(443)), "x-us-1 192.0.2.1:443 US Boston");
}

#[test]
fn unusable_servers_are_counted() {
    let mut servers: Vec<Value> = (0..500).map(|n| server(&format!("s{n}"), 1, "Sweden", "Lund")).collect();
    servers[0]["ips"] = json!(["2001:db8::1"]);
    servers[1]["secure_core"] = true.into();
    servers[3]["wgpubkey"] = "x".into();
    // A single host name identifies the provider of the whole list.
    servers[4]["hostname"] = "se-wg-4".into();
    let file = select(&json!({"servers": servers}), &Selection::default()).unwrap();
    assert_eq!(file.peers.iter().map(|peer| &peer.name).collect::<Vec<_>>(), ["s2"]);
    assert!(file.notes[1].contains("1 of 500 servers that lack") && file.notes[2].ends_with("and 493 more."));
    let inactive = json!([{"hostname": "a", "pubkey": key(1), "ipv4_addr_in": "192.0.2.1", "active": false}]);
    assert!(select(&inactive, &Selection::default()).unwrap_err().contains("inactive"));
}

#[test]
fn most_of_the_internet_is_an_exit_node() {
    let routes = |allowed: &str| {
        let text = format!("[Peer]\nPublicKey = {}\nEndpoint = 192.0.2.1:51820\nAllowedIPs = {allowed}\n", key(2));
        json!(read_wg_quick(&text, "vpn").unwrap().peers)[0]["routes"].clone()
    };
    let public = "0.0.0.0/5, 8.0.0.0/7, 11.0.0.0/8, 12.0.0.0/6, 16.0.0.0/4, 32.0.0.0/3, 64.0.0.0/2, 128.0.0.0/3, \
                  160.0.0.0/5, 168.0.0.0/6, 176.0.0.0/4, 200.0.0.0/5, 208.0.0.0/4";
    // The apps append the DNS servers.
    assert_eq!(routes(&format!("{public}, 10.64.0.1/32, 1.1.1.1/32, ::/0")), json!(["0.0.0.0/0", "::/0"]));
    assert_eq!(routes("10.0.0.0/8, 2000::/3"), json!(["10.0.0.0/8", "::/0"]));
    assert_eq!(routes("10.0.0.0/8, fc00::/7"), json!(["10.0.0.0/8", "fc00::/7"]));
}
