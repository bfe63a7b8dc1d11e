use super::super::tests::{register, run, tailnet};
use super::*;
use quorumscale_state::{Command, NodeId, Owner};
use quorumscale_tailcfg::Hostinfo;

/// Returns a state with nodes for alice, bob and carol (1 to 3) and a tagged server (4).
fn world() -> State {
    let mut state = tailnet(&["alice", "bob", "carol", "erin"]);
    let tags = ["tag:server".parse().expect("valid tag")].into();
    let policy_version = state.policy_version();
    run(&mut state, Command::SetTags { id: NodeId(4), tags, policy_version });
    state
}

fn policy(rules: &str) -> String {
    format!(
        r#"{{"groups": {{"group:dev": ["alice@", "bob@"]}}, "hosts": {{"lan": "10.1.0.0/16"}},
            "tagOwners": {{"tag:server": ["alice@"], "tag:new": ["alice@"]}}, {rules}}}"#
    )
}

fn grants(rules: &[(&str, &str, &str)]) -> String {
    let grant =
        |(src, dst, ip): &(&str, &str, &str)| format!(r#"{{"src": ["{src}"], "dst": ["{dst}"], "ip": ["{ip}"]}}"#);
    policy(&format!("\"grants\": [{}]", rules.iter().map(grant).collect::<Vec<_>>().join(", ")))
}

#[track_caller]
fn changes(before: &str, after: &str) -> Vec<String> {
    let answer = compare(before, after, &world()).expect("both policies are valid");
    assert!(answer.is_complete && answer.more == 0);
    answer.changes.into_iter().map(|change| change.text).collect()
}

#[test]
fn change_names_source_and_destination() {
    let all = grants(&[("group:dev", "tag:server", "443"), ("carol@", "tag:server", "443")]);
    let none = grants(&[("group:dev", "tag:server", "443")]);
    assert_eq!(changes(&all, &none), ["carol's machines lose tag:server:443"]);
    assert_eq!(changes(&none, &all), ["carol's machines gain tag:server:443"]);
    assert_eq!(changes(&all, &all), [""; 0]);
    assert_eq!(changes(&none, &grants(&[])), ["group:dev machines lose tag:server:443"]);
}

#[test]
fn redundant_changes_are_not_reported() {
    let narrow = grants(&[("alice@", "tag:server", "tcp:443")]);
    let wide = grants(&[("group:dev", "tag:server", "*"), ("alice@", "tag:server", "tcp:443")]);
    assert_eq!(changes(&wide, &grants(&[("group:dev", "tag:server", "*")])), [""; 0]);
    assert_eq!(
        changes(&wide, &narrow),
        ["bob's machines lose tag:server:*", "alice's machines lose tag:server:* (except tcp:443)"]
    );
}

#[test]
fn removed_group_member_loses_access() {
    let before = grants(&[("group:dev", "tag:server", "22")]);
    let after = before.replace(r#"["alice@", "bob@"]"#, r#"["alice@"]"#);
    assert_eq!(changes(&before, &after), ["bob's machines lose tag:server:22"]);
}

#[test]
fn covers_future_nodes_subnets_and_internet() {
    let none = grants(&[]);
    assert_eq!(changes(&none, &grants(&[("tag:new", "lan", "443")])), ["tag:new machines gain lan:443"]);
    let exit = grants(&[("alice@", "autogroup:internet", "*")]);
    assert_eq!(changes(&exit, &none), ["alice's machines lose autogroup:internet:*"]);
    let open = policy("");
    assert_eq!(changes(&open, &grants(&[("*", "*", "*")])), [""; 0], "a policy without rules allows all traffic");
    assert_eq!(changes(&none, &open), ["all machines gain *:*"]);
}

#[test]
fn same_user_access_is_reported_separately() {
    let all = grants(&[("*", "*", "*")]);
    let own = grants(&[("autogroup:member", "autogroup:self", "*")]);
    assert_eq!(
        changes(&all, &own),
        [
            "all machines lose autogroup:member:*, except between machines of the same user",
            "all machines lose autogroup:tagged:*",
        ]
    );
    assert_eq!(changes(&own, &grants(&[])), ["all users' machines lose autogroup:self:*"]);
    let alice = grants(&[("alice@", "alice@", "*")]);
    assert_eq!(changes(&alice, &own), ["bob's machines, carol's machines and erin's machines gain autogroup:self:*"]);
}

#[test]
fn covers_ssh_and_capabilities() {
    let ssh = |action: &str, user: &str| {
        policy(&format!(
            r#""grants": [], "ssh": [{{"action": "{action}", "src": ["alice@"], "dst": ["tag:server"], "users": ["{user}"]}}]"#
        ))
    };
    assert_eq!(
        changes(&ssh("accept", "root"), &ssh("check", "root")),
        [
            "alice's machines lose ssh as root at tag:server",
            "alice's machines gain ssh as root after a check at tag:server",
        ]
    );
    let app = policy(r#""grants": [{"src": ["bob@"], "dst": ["tag:server"], "app": {"example.com/cap/edit": [{}]}}]"#);
    assert_eq!(changes(&grants(&[]), &app), ["bob's machines gain example.com/cap/edit at tag:server"]);
}

/// Returns 100 users, a router with 1,000 routes in `lan`, and one with a single route elsewhere.
fn with_routers() -> State {
    let names: Vec<String> = (0..100).map(|n| format!("u{n}")).collect();
    let mut state = tailnet(&names.iter().map(String::as_str).collect::<Vec<_>>());
    let routes: Vec<String> = (0..1000).map(|n| format!("10.1.{}.{}/32", n / 100, n % 100 * 2)).collect();
    let report = serde_json::json!({"Hostname": "router", "RoutableIPs": routes});
    let hostinfo = Hostinfo::parse(&report.to_string()).expect("a valid Hostinfo");
    let routes = hostinfo.routable_ips.iter().copied().collect();
    register(&mut state, 250, Owner::Tags(["tag:server".parse().expect("valid tag")].into()), hostinfo);
    run(&mut state, Command::SetApprovedRoutes { id: NodeId(101), routes });
    let hostinfo =
        Hostinfo::parse(r#"{"Hostname": "other", "RoutableIPs": ["10.2.0.0/24"]}"#).expect("a valid Hostinfo");
    let routes = hostinfo.routable_ips.iter().copied().collect();
    register(&mut state, 251, Owner::Tags(["tag:new".parse().expect("valid tag")].into()), hostinfo);
    run(&mut state, Command::SetApprovedRoutes { id: NodeId(102), routes });
    state
}

#[test]
fn many_routes_are_counted() {
    let via = |source: &str| {
        policy(&format!(r#""grants": [{{"src": ["{source}"], "dst": ["lan"], "via": ["tag:server"], "ip": ["*"]}}]"#))
    };
    let found = compare(&via("u1@"), &via("u2@"), &with_routers()).expect("valid policies");
    let texts: Vec<&str> = found.changes.iter().map(|change| change.text.as_str()).collect();
    let expected = [
        "u1's machines lose 1000 subnets such as 10.1.0.0:* and lan:*",
        "u1's machines lose 1000 routes through router, such as 10.1.0.0/32",
        "u2's machines gain 1000 subnets such as 10.1.0.0:* and lan:*",
        "u2's machines gain 1000 routes through router, such as 10.1.0.0/32",
    ];
    assert_eq!(texts, expected);
}

#[test]
fn unchanged_routes_are_not_listed_for_each_user() {
    let state = with_routers();
    let before = policy(
        r#""grants": [{"src": ["autogroup:member"], "dst": ["autogroup:self"], "ip": ["*"]},
        {"src": ["autogroup:member"], "dst": ["lan"], "via": ["tag:server"], "ip": ["*"]},
        {"src": ["u1@"], "dst": ["tag:new"], "ip": ["8080"]}]"#,
    );
    let with_grant = |destination: &str| {
        let grant = serde_json::json!({"src": ["autogroup:member"], "dst": [destination], "ip": ["22"]});
        before.replace(r#""grants": ["#, &format!(r#""grants": [{grant}, "#))
    };
    for (after, is_changed) in [
        (before.replace("8080", "8081"), true),
        (format!("// A comment.\n{before}"), false),
        // Every user gets another router as a peer, or other terms at the same router.
        (with_grant("tag:new"), true),
        (with_grant("10.1.0.0/24"), true),
        (with_grant("*").replacen("autogroup:member", "*", 1), true),
    ] {
        // Listing the routes for each user takes more than twice as many steps.
        let budget = Budget::with_limits(5_000_000, 1 << 30);
        let proposed = Policy::parse(&after).expect("a valid policy");
        let found = compare_within((&before).into(), &after, proposed, &state, &[], &budget).expect("a valid policy");
        assert!(found.is_complete && found.changes.is_empty() != is_changed, "{after}");
    }
}
