//! Tests for ipsets, postures, size limits and error messages.

use super::Policy;
use super::alias::Alias;
use super::posture::{AttributeValue, MachineAttributes};
use super::tailnet::{Device, PolicyUser, Tailnet};
use super::view::PolicyView;
use ipnet::IpNet;
use quorumscale_state::{NodeId, Owner, State, UserId};
use std::sync::Arc;

#[track_caller]
fn error(text: &str) -> String {
    Policy::parse(text).expect_err(text).to_string()
}

fn policy_user(id: u64, name: &str) -> PolicyUser {
    PolicyUser {
        id: UserId(id),
        name: name.into(),
        email: format!("{name}@example.com"),
        provider_id: String::new(),
        roles: Vec::new(),
        groups: Default::default(),
        bindings: Default::default(),
    }
}

/// Returns a node that has `number` as its ID and in its addresses.
fn device(number: u64, owner: Owner, routes: &[&str]) -> Device {
    let routes = routes.iter().map(|route| route.parse::<IpNet>().expect("valid prefix"));
    let (exits, routes): (Vec<_>, Vec<_>) = routes.partition(|route| route.prefix_len() == 0);
    let ips = [format!("100.64.0.{number}"), format!("fd7a:115c:a1e0::{number:x}")];
    Device {
        id: NodeId(number),
        owner,
        ips: ips.iter().map(|ip| ip.parse().expect("valid address")).collect(),
        routes: routes.into_iter().collect(),
        exit: !exits.is_empty(),
        posture_attrs: MachineAttributes::default(),
        connector: false,
        expired: false,
    }
}

fn tags(name: &str) -> Owner {
    Owner::Tags([name.parse().expect("valid tag")].into())
}

fn machine(os: &str) -> MachineAttributes {
    MachineAttributes(std::sync::Arc::new([("node:os".to_owned(), AttributeValue::Text(os.into()))].into()))
}

fn view(policy: &str, devices: Vec<Device>) -> PolicyView {
    let policy = Policy::parse(policy).unwrap_or_else(|error| panic!("{policy}: {error}"));
    let users = vec![policy_user(1, "alice"), policy_user(2, "bob")];
    PolicyView::new(Arc::new(policy), Tailnet { users, devices, services: Vec::new() })
}

#[test]
fn parse_errors_match_tailscale() {
    let acl = |dst: &str| format!(r#"{{"acls": [{{"action": "accept", "src": ["*"], "dst": ["{dst}"]}}]}}"#);
    let grant = |ip: &str| format!(r#"{{"grants": [{{"src": ["*"], "dst": ["*"], "ip": ["{ip}"]}}]}}"#);
    for (text, message) in [
        (acl("autogroup:self"), "dst=\"autogroup:self\": port range \"self\": invalid first integer"),
        (acl("*"), "hostport must contain a colon (\":\")"),
        (acl("*:"), "invalid port list: \"\""),
        (acl("*:1-2-3"), "port range \"1-2-3\": too many dashes(-)"),
        (acl("*:22-99999"), "port range \"22-99999\": invalid last integer"),
        (acl("*:90-80"), "port range \"90-80\": first port must be >= last port"),
        (acl("*:0-80"), "port range \"0-80\": first port must be >0, or use '*' for wildcard"),
        (acl("ipset:none:80"), "ipset not found: \"ipset:none\""),
        (acl("[100.64.0.1]:80"), "brackets are only allowed around IPv6 addresses"),
        (acl("[fd7a::]/640:80"), "brackets are only allowed around IPv6 addresses"),
        (grant("icmp"), "port range \"icmp\": invalid first integer"),
        (grant("tcp:22:80"), "expected only one colon in Internet protocol and port type"),
        (grant("nope:80"), "proto name \"nope\" not known; use protocol number 0-255"),
        (grant(":80"), "empty protocol"),
        (grant("tcp,udp:80"), "host cannot contain a comma (\",\")"),
    ] {
        assert!(error(&text).contains(message), "{text}: {}", error(&text));
    }
    let period = |text: &str| {
        format!(
            r#"{{"ssh": [{{"action": "check", "checkPeriod": "{text}", "src": ["a@"], "dst": ["autogroup:self"],
                "users": ["root"]}}]}}"#
        )
    };
    for (text, message) in [
        ("soon", "time: invalid duration \"soon\""),
        ("12", "time: missing unit in duration \"12\""),
        ("12x", "time: unknown unit \"x\" in duration \"12x\""),
        ("-1m", "checkPeriod -1m0s must be a positive duration"),
        ("200h", "checkPeriod 200h0m0s is above the max (168h)"),
    ] {
        assert!(error(&period(text)).contains(message), "{text}: {}", error(&period(text)));
    }
}

#[test]
fn grant_accepts_port_lists() {
    let text = r#"{"grants": [{"src": ["*"], "dst": ["*"], "ip": ["tcp:80,443", "53,8000-8010", "tcp:22"]}]}"#;
    let rule = &Policy::parse(text).expect("valid policy").rules.expect("policy has rules")[0];
    let access = rule.access.iter().map(|access| {
        let ports = access.destinations[0].1.iter().map(|ports| (ports.first, ports.last));
        (access.protocol, ports.collect::<Vec<_>>())
    });
    let expected = [(Some(6), vec![(80, 80), (443, 443), (22, 22)]), (None, vec![(53, 53), (8000, 8010)])];
    assert_eq!(access.collect::<Vec<_>>(), expected);
}

#[test]
fn errors_include_line_and_column() {
    let text = "{\n  \"acls\": [\n    {\"action\": \"accept\", \"src\": [\"*\"], \"dst\": [\"tag:x:22\"]},\n  ],\n}";
    assert!(error(text).ends_with("dst=\"tag:x\": tag not found: \"tag:x\" (line 3, column 48)"), "{}", error(text));
}

#[test]
fn ipset_operations_apply_in_order() {
    let policy = Policy::parse(
        r#"{
            "hosts": {"printer": "10.0.0.7"},
            "ipsets": {
                "ipset:office": ["add 10.0.0.0/29", "remove printer"],
                "ipset:all": ["ipset:office", "192.168.1.1", "remove 10.0.0.0/30"],
            },
            "acls": [{"action": "accept", "src": ["ipset:all"], "dst": ["ipset:office:443"]}],
        }"#,
    )
    .expect("valid policy");
    let rule = &policy.rules.expect("policy has rules")[0];
    let nets = |aliases: &[Alias]| {
        aliases
            .iter()
            .flat_map(Alias::members)
            .map(|alias| alias.net().expect("address alias").to_string())
            .collect::<Vec<_>>()
    };
    assert_eq!(nets(&rule.sources), ["10.0.0.4/31", "10.0.0.6/32", "192.168.1.1/32"]);
    let to: Vec<Alias> = rule.access[0].destinations.iter().map(|(alias, _)| alias.clone()).collect();
    assert_eq!(nets(&to), ["10.0.0.0/30", "10.0.0.4/31", "10.0.0.6/32"]);
}

#[test]
fn invalid_ipsets_are_rejected() {
    for (sets, message) in [
        (r#""ipset:a": ["ipset:b"], "ipset:b": ["add ipset:a"]"#, "includes itself: ipset:a → ipset:b → ipset:a"),
        (r#""ipset:a": ["ipset:none"]"#, "ipset not found: \"ipset:none\""),
        (r#""ipset:a": ["tag:x"]"#, "\"tag:x\" is not an address, prefix, range, host, ipset or autogroup:internet"),
        (r#""ipset:a": ["toggle 10.0.0.1"]"#, "expected \"add TARGET\" or \"remove TARGET\""),
        (r#""a": ["10.0.0.1"]"#, "ipset must start with 'ipset:', got: \"a\""),
        (r#""ipset:a": ["10.0.0.1"], "ipset:a": []"#, "duplicate field: \"ipset:a\""),
    ] {
        let text = format!("{{\"ipsets\": {{{sets}}}}}");
        assert!(error(&text).contains(message), "{text}: {}", error(&text));
    }
    let deep: Vec<String> = (0..1000).map(|n| format!("\"ipset:{n}\": [\"ipset:{}\"]", n + 1)).collect();
    let text = format!("{{\"ipsets\": {{{}, \"ipset:1000\": []}}}}", deep.join(","));
    assert!(error(&text).contains("nested more than 32 levels deep"), "{}", error(&text));
    let wide: Vec<String> = (0..2000).map(|n| format!("\"10.{}.{}.1\"", n / 250, n % 250)).collect();
    let text = format!("{{\"ipsets\": {{\"ipset:a\": [{}]}}}}", wide.join(","));
    assert!(error(&text).contains("more than 1000 address ranges"), "{}", error(&text));
}

#[test]
fn posture_conditions_are_validated() {
    let with = |condition: &str| format!(r#"{{"postures": {{"posture:p": ["{condition}"]}}}}"#);
    for valid in [
        "node:os == 'macos'",
        "node:os IN ['macos', 'ios']",
        "node:os NOT IN ['windows']",
        "node:osVersion >= '13.4'",
        "node:tsVersion<'1.90'",
        "node:tsAutoUpdate == true",
        "node:tsStateEncrypted IS SET",
        "node:tsReleaseTrack not set",
    ] {
        Policy::parse(&with(valid)).unwrap_or_else(|error| panic!("{valid}: {error}"));
    }
    for (invalid, message) in [
        ("ip:country == 'x'", "posture attribute \"ip:country\" is not supported"),
        ("node:tsVersion > -1", "invalid value \"-1\""),
        ("node:os", "expected an operator"),
        ("node:os == macos", "invalid value \"macos\""),
        ("node:os IN 'macos'", "expected a list of values"),
        ("node:os INDEED", "expected a list of values"),
    ] {
        assert!(error(&with(invalid)).contains(message), "{invalid}: {}", error(&with(invalid)));
    }
    let unknown = r#"{"acls": [{"action": "accept", "src": ["*"], "dst": ["*:*"], "srcPosture": ["posture:x"]}]}"#;
    assert!(error(unknown).contains("srcPosture: posture not found: \"posture:x\""), "{}", error(unknown));
}

#[test]
fn posture_restricts_sources() {
    let policy = |from: &str, rest: &str| {
        format!(
            r#"{{"postures": {{"posture:mac": ["node:os == 'macos'"]}}, "tagOwners": {{"tag:s": []}},
                "acls": [{{"action": "accept", "src": ["{from}"], "dst": ["tag:s:22"]{rest}}}]{}}}"#,
            if rest.is_empty() { r#", "defaultSrcPosture": ["posture:mac"]"# } else { "" }
        )
    };
    for from in ["alice@", "*", "100.64.0.0/24", "autogroup:member"] {
        for rest in ["", r#", "srcPosture": ["posture:mac"]"#] {
            let (user, server) = (Owner::User(UserId(1)), device(3, tags("tag:s"), &[]));
            let mac = Device { posture_attrs: machine("macos"), ..device(1, user.clone(), &[]) };
            let linux = Device { posture_attrs: machine("linux"), ..device(2, user, &[]) };
            let view = view(&policy(from, rest), vec![mac, linux, server]);
            assert!(view.reach_each_other(NodeId(1), NodeId(3)), "{from}");
            assert!(!view.reach_each_other(NodeId(2), NodeId(3)), "{from}");
            let filter = view.filter_of(NodeId(3));
            assert!(filter.contains("100.64.0.1") && !filter.contains("100.64.0.2"), "{filter}");
        }
    }
}

#[test]
fn policy_tests_use_src_posture_attrs() {
    let policy = |attrs: &str| {
        format!(
            r#"{{"postures": {{"posture:new": ["node:tsVersion >= '1.80'"]}}, "tagOwners": {{"tag:s": []}},
                "acls": [{{"action": "accept", "src": ["*"], "dst": ["tag:s:22"], "srcPosture": ["posture:new"]}}],
                "tests": [{{"src": "tag:s", "accept": ["tag:s:22"]{attrs}}}]}}"#
        )
    };
    let check = |attrs: &str| Policy::check(&policy(attrs), &State::default());
    check(r#", "srcPostureAttrs": {"node:tsVersion": "1.90.1"}"#).expect("version meets the posture");
    assert!(
        check(r#", "srcPostureAttrs": {"node:tsVersion": "1.70.0"}"#).expect_err("version is too old").is_failed_test()
    );
    assert!(check("").expect_err("version is unknown").is_failed_test());
}

#[test]
fn viewer_receives_only_usable_routes() {
    let view = view(
        r#"{"tagOwners": {"tag:r": [], "tag:east": []},
            "acls": [
                {"action": "accept", "src": ["alice@"], "dst": ["10.0.0.0/8:*", "autogroup:internet:*"]},
                {"action": "accept", "src": ["bob@"], "dst": ["tag:r:22"]},
            ],
            "grants": [{"src": ["bob@"], "dst": ["192.168.0.0/16"], "ip": ["*"], "via": ["tag:east"]}]}"#,
        vec![
            device(1, Owner::User(UserId(1)), &[]),
            device(2, Owner::User(UserId(2)), &[]),
            device(3, tags("tag:r"), &["10.1.0.0/16", "192.168.0.0/16", "0.0.0.0/0"]),
            device(4, tags("tag:east"), &["192.168.0.0/16"]),
        ],
    );
    let visible = |viewer: u64, peer: u64, routes: &[&str]| -> Vec<String> {
        let routes: Vec<IpNet> = routes.iter().map(|route| route.parse().expect("valid prefix")).collect();
        let is_chosen_router =
            |_: IpNet, tags: Option<&[quorumscale_state::Tag]>| if tags.is_some() { peer == 4 } else { peer == 3 };
        let (exits, subnets) = view.visible_routes(NodeId(viewer), NodeId(peer), &routes, &is_chosen_router);
        subnets.into_iter().chain(exits).map(|route| route.to_string()).collect()
    };
    let all = ["0.0.0.0/0", "10.1.0.0/16", "192.168.0.0/16"];
    assert_eq!(visible(1, 3, &all), ["10.1.0.0/16", "0.0.0.0/0"]);
    assert!(visible(2, 3, &all).is_empty());
    assert_eq!(visible(2, 4, &["192.168.0.0/16"]), ["192.168.0.0/16"]);
    assert!(visible(1, 4, &["192.168.0.0/16"]).is_empty());
}

#[test]
fn nested_sources_merge_without_wildcard() {
    let filter = |sources: &str| {
        let text = format!(r#"{{"acls": [{{"action": "accept", "src": [{sources}], "dst": ["alice@:22"]}}]}}"#);
        let devices = vec![device(1, Owner::User(UserId(1)), &[]), device(2, Owner::User(UserId(2)), &[])];
        view(&text, devices).filter_of(NodeId(1))
    };
    let merged = filter(r#""10.33.0.0/16", "10.0.0.0/16", "10.0.0.0/8", "bob@", "100.64.0.0/24""#);
    assert!(merged.starts_with(r#"[{"SrcIPs":["10.0.0.0/8","100.64.0.0/24","fd7a:115c:a1e0::2"],"#), "{merged}");
    let any = filter(r#""*", "10.0.0.0/8", "10.33.0.0/16", "bob@""#);
    assert!(any.contains(r#""10.0.0.0/8","10.33.0.0/16""#) && any.contains(r#""100.64.0.2""#), "{any}");
}

#[test]
fn exit_node_forwards_to_internet_addresses() {
    let text = r#"{"tagOwners": {"tag:exit": []}, "acls": [
        {"action": "accept", "src": ["alice@"], "dst": ["8.8.8.8:53", "192.168.7.7:80"]},
        {"action": "accept", "src": ["bob@"], "dst": ["autogroup:internet:443"]},
    ]}"#;
    let users = [1, 2].map(|n| device(n, Owner::User(UserId(n)), &[]));
    let exit = device(3, tags("tag:exit"), &["0.0.0.0/0"]);
    let view = view(text, users.into_iter().chain([exit]).collect());
    let filter = view.filter_of(NodeId(3));
    assert!(filter.contains(r#""DstPorts":[{"IP":"8.8.8.8","Ports":{"First":53,"Last":53}}]"#), "{filter}");
    // Only nodes that may use the exit node can see it.
    assert!(!view.reach_each_other(NodeId(1), NodeId(3)) && view.reach_each_other(NodeId(2), NodeId(3)));
}

#[test]
fn companion_capabilities_get_separate_rules() {
    for (to, owner) in [("tag:s", tags("tag:s")), ("autogroup:self", Owner::User(UserId(1)))] {
        let text = format!(
            r#"{{"tagOwners": {{"tag:s": []}}, "grants": [{{"src": ["alice@"], "dst": ["{to}"],
                "app": {{"tailscale.com/cap/relay": [], "tailscale.com/cap/drive": []}}}}]}}"#
        );
        let filter =
            view(&text, vec![device(1, Owner::User(UserId(1)), &[]), device(2, owner, &[])]).filter_of(NodeId(1));
        let index = |capability: &str| filter.find(&format!(r#""CapMap":{{"tailscale.com/cap/{capability}":null}}"#));
        let (drive, relay) = (index("drive-sharer"), index("relay-target"));
        assert!(drive.is_some() && drive < relay, "{filter}");
    }
}

#[test]
fn accepts_brackets_and_legacy_field_names() {
    for text in [
        r#"{"acls": [{"action": "accept", "src": ["*"], "dst": ["[fd7a::]/64:80", "[fd7a::1]:80", "fd7a::/64:80"]}]}"#,
        r#"{"acls": [{"action": "accept", "users": ["*"], "ports": ["*:*"]}]}"#,
        r#"{"acls": [{"action": "accept", "src": ["*"], "dst": ["0.0.0.0/0:*"]}]}"#,
    ] {
        Policy::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
    }
    let both = r#"{"acls": [{"action": "accept", "src": ["*"], "users": ["*"], "dst": ["*:*"]}]}"#;
    assert!(error(both).contains("\"users\" is a legacy name for \"src\""), "{}", error(both));
}

#[test]
fn long_or_deeply_nested_policy_is_rejected() {
    let long = format!("{{}} // {}", "x".repeat(super::MAX_TEXT));
    let error = Policy::check(&long, &State::default()).expect_err("too long").to_string();
    assert!(error.contains("the limit is 4194304 bytes"), "{error}");
    let deep = format!(
        r#"{{"grants": [{{"src": ["*"], "dst": ["*"], "app": {{"example.com/x": {}{}}}}}]}}"#,
        "[".repeat(50_000),
        "]".repeat(50_000)
    );
    assert!(self::error(&deep).contains("nesting"), "deep nesting must be rejected");
}
