use super::*;
use serde_json::json;

fn fixture(name: &str) -> Vec<u8> {
    let path = format!("{}/../../../tests/fixtures/client-requests/{name}.json", env!("CARGO_MANIFEST_DIR"));
    std::fs::read(&path).unwrap_or_else(|error| panic!("{path}: {error}"))
}

fn key(digit: char) -> String {
    format!("nodekey:{}", digit.to_string().repeat(64))
}

fn map(value: Value) -> Result<MapRequest, RequestError> {
    MapRequest::parse(value.to_string().as_bytes())
}

fn register(value: Value) -> Result<RegisterRequest, RequestError> {
    RegisterRequest::parse(value.to_string().as_bytes())
}

#[test]
fn parses_captured_registrations() {
    for (name, host) in [("01-register", "a"), ("07-register", "b"), ("15-register", "b")] {
        let request = RegisterRequest::parse(&fixture(name)).unwrap();
        assert_eq!(request.version, CapVer(142), "{name}");
        assert_eq!(request.auth_key, Some(AuthKeyText::new("x".into())), "{name}");
        assert_eq!(request.followup, None, "{name}");
        assert_eq!(request.hostinfo.hostname, host, "{name}");
        assert_eq!(request.hostinfo.os, "linux", "{name}");
        assert_eq!(request.hostinfo.ipn_version, "1.102.5-ERR-BuildInfo", "{name}");
    }
}

#[test]
fn only_captured_logout_has_expiry() {
    let logout = RegisterRequest::parse(&fixture("15-register")).unwrap();
    assert_eq!(logout.expiry, Some(Timestamp::from_second(123).unwrap()));
    assert_eq!(RegisterRequest::parse(&fixture("01-register")).unwrap().expiry, None);
}

#[test]
fn parses_captured_map_requests() {
    let modes = [
        ("02-map", true, false, 0, None),
        ("03-map", false, true, 0, None),
        ("04-map", false, true, 0, None),
        ("05-map", false, true, 2, None),
        ("06-map", false, true, 2, Some(903)),
        ("08-map", false, true, 0, None),
        ("09-map", true, false, 0, None),
        ("10-map", false, true, 0, None),
        ("11-map", false, true, 2, None),
        ("12-map", false, true, 2, Some(902)),
        ("13-map", true, false, 2, Some(903)),
        ("14-map", true, false, 2, Some(902)),
    ];
    for (name, stream, omit_peers, endpoints, derp) in modes {
        let request = MapRequest::parse(&fixture(name)).unwrap();
        assert_eq!((request.stream, request.omit_peers), (stream, omit_peers), "{name}");
        assert_eq!(request.endpoints.len(), endpoints, "{name}");
        assert!(request.endpoints.iter().all(|(_, kind)| *kind == 1), "{name}");
        assert!(request.zstd && request.keep_alive && !request.read_only, "{name}");
        assert!(request.disco_key.is_some(), "{name}");
        assert_eq!(request.hostinfo.unwrap().preferred_derp, derp, "{name}");
    }
}

#[test]
fn captured_hostinfo_round_trips() {
    let sent: Value = serde_json::from_slice(&fixture("06-map")).unwrap();
    let hostinfo = MapRequest::parse(&fixture("06-map")).unwrap().hostinfo.unwrap();
    let mut expected = sent["Hostinfo"].clone();
    let net_info = expected.as_object_mut().unwrap().remove("NetInfo").unwrap();
    assert_eq!(serde_json::from_str::<Value>(&hostinfo.json).unwrap(), expected);
    assert_eq!(serde_json::from_str::<Value>(hostinfo.net_info.as_ref().unwrap()).unwrap(), net_info);
}

#[test]
fn rust_client_field_names_are_normalized() {
    let hostinfo = json!({
        "Hostname": "rusty", "App": "demo", "IpnVersion": "0.6.1", "BackendLogId": null, "Os": "linux",
        "RoutableIps": ["10.0.0.0/8"], "SshHostKeys": ["ssh-ed25519 AAAA"], "WolMacs": null,
        "NetInfo": {
            "PreferredDerp": 7, "DerpLatency": {"7-v4": 0.25}, "MappingVariesByDestIp": false, "WorkingIpv6": null,
            "Pmp": true, "Pcp": null, "Upnp": false
        }
    });
    let request = map(json!({
        "Version": 130, "KeepAlive": true, "NodeKey": key('1'), "DiscoKey": format!("discokey:{}", "2".repeat(64)),
        "Stream": true, "HostInfo": hostinfo, "Compress": null, "Endpoints": null, "OmitPeers": false
    }));
    let request = request.unwrap();
    let hostinfo = request.hostinfo.unwrap();
    assert!(!request.zstd);
    assert_eq!(
        hostinfo.json,
        r#"{"App":"demo","Hostname":"rusty","IPNVersion":"0.6.1","OS":"linux","RoutableIPs":["10.0.0.0/8"],"sshHostKeys":["ssh-ed25519 AAAA"]}"#
    );
    assert_eq!(
        hostinfo.net_info.unwrap(),
        r#"{"DERPLatency":{"7-v4":0.25},"MappingVariesByDestIP":false,"PMP":true,"PreferredDERP":7,"UPnP":false}"#
    );
    assert_eq!(hostinfo.preferred_derp, Some(7));
}

#[test]
fn parses_rust_client_registration() {
    let request = register(json!({
        "Version": 130, "NodeKey": key('1'), "NLKey": format!("nlpub:{}", "3".repeat(64)),
        "Auth": {"AuthKey": "hskey-auth-a-b"}, "HostInfo": {"Hostname": "rusty"}, "Followup": null, "Ephemeral": false
    }));
    let request = request.unwrap();
    assert_eq!(request.hostinfo.hostname, "rusty");
    assert_eq!(request.auth_key, Some(AuthKeyText::new("hskey-auth-a-b".into())));
    assert_eq!((request.followup, request.expiry), (None, None));
}

#[test]
fn unknown_fields_are_accepted_and_kept_in_hostinfo() {
    let request = register(json!({
        "Version": 200, "NodeKey": key('1'), "Novelty": {"a": [1]},
        "Hostinfo": {"Zebra": {"deep": [1, null]}, "hostname": "h", "Aardvark": "x"}
    }));
    let json = request.unwrap().hostinfo.json;
    assert_eq!(json, r#"{"Aardvark":"x","Hostname":"h","Zebra":{"deep":[1,null]}}"#);
}

#[test]
fn zero_keys_and_zero_times_are_absent() {
    let request = map(json!({
        "Version": 113, "NodeKey": key('1'), "DiscoKey": format!("discokey:{}", "0".repeat(64))
    }));
    assert_eq!(request.unwrap().disco_key, None);
    let zero_in_a_zone = json!({"Version": 113, "NodeKey": key('1'), "Expiry": "0001-01-01T00:00:00+00:53"});
    assert_eq!(register(zero_in_a_zone).unwrap().expiry, None);
    assert!(matches!(register(json!({"Version": 113, "NodeKey": key('0')})), Err(RequestError::Value { .. })));
}

#[test]
fn parses_expiry_with_zone_offset() {
    let request = register(json!({"Version": 142, "NodeKey": key('1'), "Expiry": "1970-01-01T01:02:03+01:00"}));
    assert_eq!(request.unwrap().expiry, Some(Timestamp::from_second(123).unwrap()));
}

#[test]
fn version_is_checked_first() {
    let error = register(json!({"version": 112, "NodeKey": 5})).unwrap_err();
    assert_eq!(error.to_string(), "unsupported client version 112: Tailscale 1.80 or newer is needed");
    assert!(matches!(map(json!({"NodeKey": key('1')})), Err(RequestError::Version(0))));
    assert!(matches!(map(json!({"Version": -1})), Err(RequestError::Version(-1))));
}

#[test]
fn mistyped_hostinfo_is_rejected() {
    let bad = [
        (json!({"OS": 5}), "field Hostinfo.OS: expected a string"),
        (json!({"os": true}), "field Hostinfo.OS: expected a string"),
        (json!({"ShieldsUp": "yes"}), "field Hostinfo.ShieldsUp: expected true or false"),
        (
            json!({"Services": [{"Proto": "tcp", "Port": 70000}]}),
            "field Hostinfo.Services.Port: expected a whole number from 0 to 65535",
        ),
        (json!({"Services": [7]}), "field Hostinfo.Services: expected a list of objects"),
        (json!({"NetInfo": {"PreferredDERP": 1.5}}), "field Hostinfo.NetInfo.PreferredDERP: expected a whole number"),
        (
            json!({"NetInfo": {"DERPLatency": {"1-v4": "x"}}}),
            "field Hostinfo.NetInfo.DERPLatency: expected an object of numbers",
        ),
        (json!({"RequestTags": ["tag:a", 1]}), "field Hostinfo.RequestTags: expected a list of strings"),
        (
            json!({"RoutableIPs": ["10.0.0.0"]}),
            "field Hostinfo.RoutableIPs: \"10.0.0.0\" is not a prefix such as 10.0.0.0/8",
        ),
    ];
    for (hostinfo, expected) in bad {
        let error = register(json!({"Version": 142, "NodeKey": key('1'), "Hostinfo": hostinfo})).unwrap_err();
        assert_eq!(error.to_string(), expected);
    }
}

#[test]
fn non_ascii_keys_are_dropped() {
    let hostinfo = json!({"Ho\u{17f}tname": 5, "Hostname": "h"});
    let request = register(json!({"Version": 142, "NodeKey": key('1'), "Hostinfo": hostinfo})).unwrap();
    assert_eq!(request.hostinfo.json, r#"{"Hostname":"h"}"#);
}

#[test]
fn routes_and_tags_are_normalized() {
    let hostinfo = json!({"RoutableIPs": ["10.1.2.3/8", "0.0.0.0/0", "10.0.0.0/8", "::/0"], "RequestTags": ["tag:b", "tag:a", "tag:b"]});
    let hostinfo = register(json!({"Version": 142, "NodeKey": key('1'), "Hostinfo": hostinfo})).unwrap().hostinfo;
    let routes: Vec<_> = hostinfo.routable_ips.iter().map(ToString::to_string).collect();
    assert_eq!(routes, ["0.0.0.0/0", "10.0.0.0/8", "::/0"]);
    assert_eq!(hostinfo.request_tags, ["tag:a", "tag:b"]);
}

fn routes(count: u32) -> Vec<String> {
    (0..count).map(|n| format!("{}/32", std::net::Ipv4Addr::from_bits(0xc633_6400 + n))).collect()
}

#[test]
fn oversized_hostinfo_is_refused() {
    let long = |bytes: usize| "x".repeat(bytes);
    let nested = (0..9).fold(json!(1), |inner, _| json!([inner]));
    for (hostinfo, expected) in [
        (json!({"Hostname": long(256)}), "Hostinfo.Hostname: 256 bytes"),
        (json!({"os": long(256)}), "Hostinfo.OS: 256 bytes"),
        (json!({"IPNVersion": long(256)}), "Hostinfo.IPNVersion: 256 bytes"),
        (json!({"Env": long(1025)}), "Hostinfo.Env: 1025 bytes"),
        (json!({"RequestTags": [long(256)]}), "Hostinfo.RequestTags: 256 bytes"),
        (json!({"RequestTags": vec!["tag:a"; 129]}), "Hostinfo.RequestTags: 129 entries"),
        (json!({"RoutableIPs": routes(16_385)}), "Hostinfo.RoutableIPs: 16385 entries"),
        (json!({"Services": vec![json!({}); 1025]}), "Hostinfo.Services: 1025 entries"),
        (json!({"Services": [{"Description": long(1025)}]}), "Hostinfo.Services: 1025 bytes"),
        (json!({"sshHostKeys": vec![long(4096); 5]}), "bytes that are sent to peers"),
        (json!({"NetInfo": {"DERPLatency": {long(129): 1}}}), "Hostinfo.NetInfo: 129 bytes in a field name"),
        (json!({"NetInfo": {"New": vec![long(1000); 33]}}), "limit of 32768"),
        (json!({"New": vec![long(1000); 300]}), "limit of 262144"),
        (json!({"Location": {"New": nested}}), "Hostinfo.Location: 9 levels"),
        (json!({long(129): 1}), "Hostinfo: 129 bytes in a field name"),
    ] {
        let request = json!({"Version": 142, "NodeKey": key('1'), "Hostinfo": hostinfo});
        for error in [register(request.clone()).unwrap_err(), map(request).unwrap_err()] {
            assert!(matches!(error, RequestError::Limit { .. }) && error.to_string().contains(expected), "{error}");
        }
    }
}

#[test]
fn large_router_is_within_the_limits() {
    let hostinfo =
        json!({"Hostname": "x".repeat(255), "RoutableIPs": routes(12_000), "sshHostKeys": ["k".repeat(2800)]});
    let request = map(json!({"Version": 142, "NodeKey": key('1'), "Hostinfo": hostinfo})).unwrap();
    assert_eq!(request.hostinfo.unwrap().routable_ips.len(), 12_000);
}

#[test]
fn imported_hostinfo_may_exceed_request_limits() {
    let hostinfo = Hostinfo::parse(&json!({"Hostname": "x".repeat(100_000)}).to_string()).unwrap();
    assert_eq!(hostinfo.hostname.len(), 100_000);
}

#[test]
fn oversized_key_is_refused_without_an_echo() {
    let text = "secret".repeat(400);
    for (field, value) in [("Auth", json!({"AuthKey": text})), ("Followup", json!(text))] {
        let error = register(json!({"Version": 142, "NodeKey": key('1'), field: value})).unwrap_err().to_string();
        assert!(error.contains("2400 bytes") && !error.contains("secret"), "{error}");
    }
}

#[test]
fn parses_endpoints_with_types() {
    let request = map(json!({
        "Version": 142, "NodeKey": key('1'),
        "Endpoints": ["192.0.2.1:1", "[fe80::1%eth0]:2", "[2001:db8::1]:3", ""], "EndpointTypes": [1, 1, 2]
    }));
    let expected = vec![("192.0.2.1:1".parse().unwrap(), 1), ("[2001:db8::1]:3".parse().unwrap(), 2)];
    assert_eq!(request.unwrap().endpoints, expected);
    assert!(map(json!({"Version": 142, "NodeKey": key('1'), "Endpoints": ["nonsense"]})).is_err());
    let with = |count| map(json!({"Version": 142, "NodeKey": key('1'), "Endpoints": vec!["192.0.2.1:1"; count]}));
    assert_eq!(with(MAX_ENDPOINTS).unwrap().endpoints.len(), MAX_ENDPOINTS);
    assert!(matches!(with(MAX_ENDPOINTS + 1), Err(RequestError::Limit { .. })));
}

#[test]
fn malformed_bodies_are_rejected() {
    let deep = "[".repeat(100_000);
    for body in ["", "{", "[]", "null", "7", "{\"Version\":", "\u{0}", deep.as_str()] {
        assert!(matches!(MapRequest::parse(body.as_bytes()), Err(RequestError::Json(_))), "{:.20}", body);
        assert!(RegisterRequest::parse(body.as_bytes()).is_err());
    }
    assert!(MapRequest::parse(b"{\"Version\":142,\"NodeKey\":\"\xff\"}").is_err());
}

#[test]
fn auth_key_is_redacted_in_debug() {
    let request = register(json!({"Version": 142, "NodeKey": key('1'), "Auth": {"AuthKey": "hskey-auth-secret"}}));
    assert!(!format!("{:?}", request.unwrap()).contains("secret"));
}
