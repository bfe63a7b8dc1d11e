//! Tests for the less common parts of Tailscale's policy language.

use super::tailnet::{Device, PolicyUser, Tailnet};
use super::tests::{set, tailnet};
use super::{CompiledPolicies, Policy, PolicyView};
use quorumscale_state::{Node, NodeId, Owner, Role, State, User, UserId};
use quorumscale_tailcfg::{DerpMap, DerpNode, DerpRegion};
use serde_json::{Value, json};
use std::sync::Arc;

#[track_caller]
fn check(text: &str) -> Result<Policy, String> {
    Policy::check(text, &tailnet(&["alice", "bob"])).map_err(|error| error.to_string())
}

fn parse(text: &str) -> Arc<Policy> {
    Arc::new(Policy::parse(text).unwrap_or_else(|error| panic!("{text}: {error}")))
}

#[test]
fn owner_matches_admins_only() {
    let state = tailnet(&["alice", "bob"]);
    for (role, autogroup, expected) in [
        (Role::Admin, "owner", true),
        (Role::NetworkAdmin, "owner", false),
        (Role::Member, "owner", false),
        (Role::Admin, "it-admin", false),
        (Role::Admin, "shared", false),
    ] {
        let policy =
            parse(&format!(r#"{{"grants": [{{"src": ["autogroup:{autogroup}"], "dst": ["bob@"], "ip": ["*"]}}]}}"#));
        let mut alice = User::clone(state.user(UserId(1)).expect("alice exists"));
        alice.access.role = role;
        let mut tailnet = Tailnet::of(&state, &policy);
        tailnet.users[0] = PolicyUser::of(&state, &alice);
        let view = PolicyView::new(policy, tailnet);
        assert_eq!(view.reach_each_other(NodeId(1), NodeId(2)), expected, "{role:?} in {autogroup}");
    }
}

#[test]
fn icmp_follows_any_rule_between_two_nodes() {
    let policy = |test: &str| {
        format!(r#"{{"grants": [{{"src": ["alice@"], "dst": ["bob@"], "ip": ["tcp:22"]}}], "tests": [{{{test}}}]}}"#)
    };
    for passing in [
        r#""src": "alice@", "proto": "icmp", "accept": ["bob@:0"], "deny": ["10.0.0.1:0"]"#,
        r#""src": "bob@", "proto": "icmp", "deny": ["alice@:0"]"#,
        r#""src": "alice@", "proto": "gre", "deny": ["bob@:0"]"#,
        r#""user": "alice@", "allow": ["bob@:22"]"#,
    ] {
        check(&policy(passing)).expect(passing);
    }
    for (failing, message) in [
        (r#""src": "bob@", "proto": "icmp", "accept": ["alice@:0"]"#, "expected ALLOWED, got DENIED"),
        (r#""src": "alice@", "proto": "icmp", "accept": ["bob@:22"]"#, "use port 0"),
        (r#""src": "alice@", "deny": ["bob@:0"]"#, "port 0 is only valid"),
    ] {
        let error = check(&policy(failing)).expect_err(failing);
        assert!(error.starts_with("test(s) failed") && error.contains(message), "{error}");
    }
}

#[test]
fn hosts_ranges_and_groups_work_in_new_places() {
    let text = r#"{
        "hosts": {"db": "10.0.0.1"},
        "groups": {"group:a": ["alice@"]},
        "ipsets": {"ipset:a": ["add host:db", "add 10.0.0.5-10.0.0.7"], "ipset:first": ["100.64.0.1"]},
        "grants": [{"src": ["alice@"], "dst": ["ipset:a"], "ip": ["1"]}, {"src": ["bob@"], "dst": ["host:db"], "ip": ["2"]}],
        "nodeAttrs": [{"target": ["ipset:first"], "app": {"example.com/a": [{"b": 1}]}}],
        "tests": [
            {"src": "alice@", "accept": ["db:1", "10.0.0.7:1"], "deny": ["10.0.0.4:1"]},
            {"src": "bob@", "accept": ["host:db:2"]},
        ],
        "sshTests": [{"src": "bob@", "dst": ["group:a"], "deny": ["root"]}],
    }"#;
    let policy = Arc::new(check(text).expect("valid policy"));
    let view = PolicyView::new(policy.clone(), Tailnet::of(&tailnet(&["alice", "bob"]), &policy));
    assert_eq!(view.attributes_of(NodeId(1))["example.com/a"], [json!({"b": 1})]);
    assert!(view.attributes_of(NodeId(2)).is_empty());
}

#[test]
fn unsafe_or_invalid_options_are_rejected() {
    let relay = |fields: &str| format!(r#""derpMap": {{"Regions": {{"900": {{"Nodes": [{{{fields}}}]}}}}}}"#);
    for (section, message) in [
        (r#""grants": [{"src": ["*"], "dst": ["autogroup:shared"], "ip": ["*"]}]"#.into(), "cannot use autogroup:shared"),
        (
            r#""ssh": [{"action": "accept", "src": ["alice@"], "dst": ["alice@"], "users": ["a"], "enforceRecorder": true}]"#
                .into(),
            "needs a recorder",
        ),
        (r#""OneCGNATRoute": "always""#.into(), "must be \"mac-always\", \"mac-never\" or \"\""),
        (r#""extraDNSRecords": [{"Name": "*.a", "Value": "10.0.0.1"}]"#.into(), "invalid \"Name\""),
        (r#""extraDNSRecords": [{"Name": "a", "Type": "AAAA", "Value": "10.0.0"}]"#.into(), "not an IP address"),
        (r#""derpMap": {"Regions": {"home": null}}"#.into(), "between 1 and 65535"),
        (r#""derpMap": {"Regions": {"900": {}}}"#.into(), "must have 1 to 32 \"Nodes\""),
        (relay(r#""HostName": "https://a.example""#), "without a scheme"),
        (relay(r#""HostName": "a.example", "RegionID": 901"#), "must be 900"),
        (relay(r#""HostName": "a.example", "IPv4": "::1""#), "must be an IPv4 address"),
        (relay(r#""HostName": "a.example", "DERPPort": 70000"#), "must be a port"),
    ] {
        let error = check(&format!("{{{section}}}")).expect_err(&section);
        assert!(error.contains(message) && error.lines().count() == 1, "{error}");
    }
}

#[test]
fn derp_map_adds_replaces_and_removes_regions() {
    let region = |id: u32| {
        let nodes = vec![DerpNode { name: id.to_string(), region_id: id, ..DerpNode::default() }];
        (id, DerpRegion { region_id: id, nodes, ..DerpRegion::default() })
    };
    for (omit, expected) in [(false, &["1", "b", "c"][..]), (true, &["b", "c"])] {
        let policy = parse(&format!(
            r#"{{"derpMap": {{"omitDefaultRegions": {omit}, "regions": {{
                "2": null,
                "3": {{"nodes": [{{"name": "b", "hostName": "b.example"}}]}},
                "900": {{"RegionID": 900, "Nodes": [{{"Name": "c", "RegionID": 900, "HostName": "192.0.2.1"}}]}},
            }}}}}}"#
        ));
        let mut map = DerpMap { regions: [1, 2, 3].map(region).into(), omit_default_regions: false };
        policy.options.change_relays(&mut map);
        let names: Vec<_> = map.regions.values().map(|region| region.nodes[0].name.as_str()).collect();
        assert_eq!(names, expected);
    }
}

#[test]
fn one_cgnat_route_applies_to_macs() {
    let mut state = tailnet(&["alice"]);
    for (value, os, expected) in [
        ("mac-always", "macOS", Some("one-cgnat?v=true")),
        ("mac-never", "macOS", Some("one-cgnat?v=false")),
        ("mac-always", "linux", None),
        ("", "macOS", None),
    ] {
        set(&mut state, &format!(r#"{{"OneCGNATRoute": "{value}"}}"#));
        let mut node = Node::clone(state.nodes().next().expect("a node"));
        node.hostinfo = quorumscale_tailcfg::Hostinfo { os: os.into(), ..Default::default() };
        let attributes = CompiledPolicies::default().in_force(&state).attributes(&node);
        assert_eq!(attributes.keys().next().map(String::as_str), expected, "{value} on {os}");
    }
}

#[test]
fn connector_accepts_dns_from_its_sources() {
    let policy =
        parse(r#"{"grants": [{"src": ["alice@"], "dst": ["autogroup:internet"], "ip": ["tcp:443", "udp:443"]}]}"#);
    let state: State = tailnet(&["alice", "bob"]);
    let dns_rules = |connector: bool| {
        let mut tailnet = Tailnet::of(&state, &policy);
        let owner = Owner::Tags(["tag:connector".parse().expect("valid tag")].into());
        tailnet.devices[1] = Device { owner, connector, exit: !connector, ..tailnet.devices[1].clone() };
        let filter = PolicyView::new(policy.clone(), tailnet).filter_of(NodeId(2));
        let rules: Vec<Value> = serde_json::from_str(&filter).expect("valid JSON");
        rules.into_iter().filter(|rule| rule["DstPorts"][0]["Ports"]["First"] == 53).collect::<Vec<_>>()
    };
    let port = json!({"First": 53, "Last": 53});
    let expected = json!({
        "SrcIPs": ["100.64.0.1", "fd7a:115c:a1e0::1"],
        "IPProto": [6],
        "DstPorts": [{"IP": "0.0.0.0", "Ports": port}, {"IP": "2000::", "Ports": port}],
    });
    assert_eq!(dns_rules(true), [expected]);
    assert!(dns_rules(false).is_empty(), "an exit node should get no extra rule");
}
