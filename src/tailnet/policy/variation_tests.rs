//! Tests for input that deviates from the documented syntax. It is accepted if it is unambiguous, and otherwise
//! rejected with a suggested fix.

use super::Policy;
use super::posture::MachineAttributes;
use super::tailnet::{Device, PolicyUser, Tailnet};
use super::view::PolicyView;
use quorumscale_state::{NodeId, Owner, State, UserId};
use std::sync::Arc;

#[track_caller]
fn error(text: &str) -> String {
    Policy::parse(text).expect_err(text).to_string()
}

#[track_caller]
fn parse_valid(text: &str) -> Policy {
    Policy::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"))
}

/// Returns a policy with one rule in `acls`.
fn acl(fields: &str) -> String {
    format!(r#"{{"tagOwners": {{"tag:web": []}}, "acls": [{{"action": "accept", "src": ["*"], {fields}}}]}}"#)
}

#[test]
fn null_is_accepted_as_empty_list() {
    for text in [
        r#"{"tagOwners": {"tag:ci": null}}"#,
        r#"{"groups": {"group:a": null}, "autoApprovers": {"routes": {"10.0.0.0/8": null}, "exitNode": null}}"#,
        r#"{"acls": null, "ssh": null, "grants": null, "tests": null, "sshTests": null, "nodeAttrs": null}"#,
        r#"{"nodeAttrs": [{"target": ["*"], "attr": null}]}"#,
        r#"{"grants": [{"src": ["*"], "dst": ["*"], "app": {"example.com/x": null}}]}"#,
        r#"{"acls": [{"action": "accept", "src": null, "dst": null}]}"#,
    ] {
        parse_valid(text);
    }
    let policy = parse_valid(
        r#"{"tagOwners": {"tag:ci": null}, "ssh": [{"action": "accept", "src": ["tag:ci"],
        "dst": ["tag:ci"], "users": ["root"], "acceptEnv": null}]}"#,
    );
    assert!(policy.tag_owners.values().all(Vec::is_empty));
}

#[test]
fn numeric_protocol_is_accepted() {
    let protocol = |fields: &str| parse_valid(&acl(fields)).rules.expect("policy has rules")[0].access[0].protocol;
    assert_eq!(protocol(r#""dst": ["*:*"], "proto": 1"#), Some(1));
    assert_eq!(protocol(r#""dst": ["*:443"], "proto": 6"#), Some(6));
    assert_eq!(protocol(r#""dst": ["*:443"], "proto": "6""#), Some(6));
    for (number, message) in [
        ("256", r#"proto name "256" not known"#),
        ("1.5", r#"proto name "1.5" not known"#),
        ("true", r#""proto" must be a string or a number"#),
    ] {
        let error = error(&acl(&format!(r#""dst": ["*:*"], "proto": {number}"#)));
        assert!(error.contains(message), "{error}");
    }
    let with_test = r#"{"acls": [{"action": "accept", "src": ["*"], "dst": ["*:53"], "proto": 17}],
        "tests": [{"src": "100.64.0.1", "proto": 17, "accept": ["100.64.0.2:53"]}]}"#;
    assert_eq!(parse_valid(with_test).tests[0].protocol, "17");
}

#[test]
fn tag_names_follow_client_rules() {
    let text = r#"{"tagOwners": {"tag:location:sgp1": [], "tag:Prod_web.1": ["tag:location:sgp1"], "tag:grün": []},
        "acls": [{"action": "accept", "src": ["tag:Prod_web.1"], "dst": ["tag:location:sgp1:22", "tag:grün:*"]}]}"#;
    let rule = &parse_valid(text).rules.expect("policy has rules")[0];
    let destinations = rule.access[0].destinations.iter();
    let named: Vec<String> = destinations.map(|(alias, ports)| format!("{alias:?} {}", ports[0].first)).collect();
    assert!(named[0].contains("tag:location:sgp1") && named[0].ends_with(" 22"), "{named:?}");

    let error = error(r#"{"tagOwners": {"tag:1a": [], "tag:good": [], "tag:a b": [], "web": []}}"#);
    for name in [r#"tagOwners["tag:1a"]"#, r#"tagOwners["tag:a b"]"#, r#"tagOwners["web"]"#] {
        assert!(error.contains(name), "{name}: {error}");
    }
    assert!(!error.contains("tag:good"), "{error}");
}

#[test]
fn acl_destination_without_ports_suggests_fix() {
    for (destination, suggestion) in [
        ("autogroup:internet", "\"autogroup:internet:*\" for all ports or \"autogroup:internet:443\""),
        ("tag:web", "\"tag:web:*\""),
        ("10.0.0.0/8", "\"10.0.0.0/8:*\""),
        ("alice@example.com", "\"alice@example.com:*\""),
        ("fd7a::1", "\"[fd7a::1]:*\""),
        ("*", "\"*:*\""),
    ] {
        let error = error(&acl(&format!(r#""dst": ["{destination}"]"#)));
        assert!(error.contains(&format!("missing ports: use {suggestion}")), "{destination}: {error}");
    }
    let other_error = error(&acl(r#""dst": ["tag:web:htp"]"#));
    assert!(!other_error.contains("missing"), "{other_error}");
}

#[test]
fn grant_destination_with_ports_suggests_fix() {
    let grant = |to: &str| {
        error(&format!(
            r#"{{"tagOwners": {{"tag:web": []}}, "grants": [{{"src": ["*"], "dst": ["{to}"], "ip": ["*"]}}]}}"#
        ))
    };
    for (to, name) in
        [("tag:web:443", "tag:web"), ("10.0.0.1:443", "10.0.0.1"), ("autogroup:internet:443", "autogroup:internet")]
    {
        let hint = format!(r#"use "dst": ["{name}"], "ip": ["443"]"#);
        assert!(grant(to).contains(&hint), "{to}: {}", grant(to));
    }
}

#[test]
fn yaml_policy_is_detected() {
    for text in ["groups:\n  group:a: [alice@]\n", "---\nacls:\n- action: accept\n", "# access\nacls: []\n"] {
        let error = error(text);
        assert!(error.contains("looks like YAML") && error.contains("yq -o json"), "{error}");
    }
    for text in ["{acls: []}", "{\"acls\": [}", "nonsense", "[1"] {
        assert!(!error(text).contains("YAML"), "{}", error(text));
    }
}

#[test]
fn byte_order_mark_is_ignored() {
    parse_valid("\u{feff}{}");
    let error = error("\u{feff}{\"acl\": []}");
    assert!(error.ends_with("(line 1, column 9)"), "{error}");
}

#[test]
fn tailscale_app_capabilities_are_allowed() {
    let grant = |name: &str| {
        format!(r#"{{"grants": [{{"src": ["*"], "dst": ["*"], "app": {{"{name}": [{{"admin": true}}]}}}}]}}"#)
    };
    for name in ["tailscale.com/cap/golink", "tailscale.com/cap/tsidp", "tailscale.com/cap/relay", "example.com/cap/x"]
    {
        parse_valid(&grant(name));
    }
    for name in
        ["tailscale.com/cap/funnel", "tailscale.com/cap/is-admin", "tailscale.com/golink", "login.tailscale.com/x"]
    {
        let error = error(&grant(name));
        assert!(error.contains("must not be in the tailscale.com domain") && error.contains(name), "{error}");
    }
}

#[test]
fn resolver_profiles_may_have_a_priority() {
    let attribute = |text: &str| format!(r#"{{"nodeAttrs": [{{"target": ["*"], "attr": ["{text}"]}}]}}"#);
    for text in ["nextdns:abc123", "nextdns:abc123?priority=2", "nextdns:no-device-info", "controld:x1?priority=10"] {
        parse_valid(&attribute(text));
    }
    for text in ["nextdns:", "nextdns:abc?priority=", "nextdns:abc?priority=high", "nextdns:a/b", "controld:a?b=1"] {
        let error = error(&attribute(text));
        assert!(error.contains(text) && error.contains("?priority=2"), "{error}");
    }
}

#[test]
fn acl_errors_match_tailscale() {
    let action = r#"{"acls": [{"action": "deny", "src": ["*"], "dst": ["*:*"]}]}"#;
    assert!(error(action).contains(r#"action="deny" is not supported"#), "{}", error(action));
    let host = error(&acl(r#""dst": ["printer:80"]"#));
    assert!(host.contains("invalid address"), "{host}");
}

fn policy_user(id: u64, email: &str) -> PolicyUser {
    let name = email.split('@').next().unwrap_or_default().to_owned();
    PolicyUser {
        id: UserId(id),
        name,
        email: email.into(),
        provider_id: String::new(),
        roles: Vec::new(),
        groups: Default::default(),
        bindings: Default::default(),
    }
}

fn device(number: u64, owner: u64, routes: &[&str]) -> Device {
    Device {
        id: NodeId(number),
        owner: Owner::User(UserId(owner)),
        ips: vec![format!("100.64.0.{number}").parse().expect("valid address")],
        routes: routes.iter().map(|route| route.parse().expect("valid prefix")).collect(),
        exit: false,
        posture_attrs: MachineAttributes::default(),
        connector: false,
        expired: false,
    }
}

fn view(policy: &str) -> PolicyView {
    let users = vec![policy_user(1, "alice@Example.com"), policy_user(2, "bob@example.org")];
    let devices = vec![device(1, 1, &[]), device(2, 2, &["10.1.0.0/16"])];
    PolicyView::new(Arc::new(parse_valid(policy)), Tailnet { users, devices, services: Vec::new() })
}

#[test]
fn subnet_source_makes_router_visible() {
    let see = |source: &str| {
        let text = format!(r#"{{"acls": [{{"action": "accept", "src": ["{source}"], "dst": ["alice@:22"]}}]}}"#);
        view(&text).reach_each_other(NodeId(1), NodeId(2))
    };
    assert!(see("10.1.0.0/16") && see("10.1.2.3") && see("10.0.0.0/8"));
    assert!(!see("10.2.0.0/16"));
}

#[test]
fn user_domains_ignore_case_and_must_exist() {
    let policy = r#"{"acls": [{"action": "accept", "src": ["user:*@EXAMPLE.com"], "dst": ["bob@:22"]}]}"#;
    assert!(view(policy).reach_each_other(NodeId(1), NodeId(2)));
    let error = Policy::check(policy, &State::default()).expect_err("no user has this domain").to_string();
    assert!(error.contains("example.com is not associated with this Tailnet"), "{error}");
}
