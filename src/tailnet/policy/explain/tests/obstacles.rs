//! Queries about connections that a rule allows, but that fail for another reason.

use super::*;
use crate::tests::register;
use quorumscale_state::Owner;
use quorumscale_tailcfg::Hostinfo;

const POLICY: &str = r#"{
  "grants": [{"src": ["alice@"], "dst": ["10.1.0.0/16", "autogroup:internet", "autogroup:self"], "ip": ["22", "80"]}],
  "ssh": [{"action": "accept", "src": ["alice@"], "dst": ["autogroup:self"], "users": ["root"]}],
}"#;

/// Adds node 6, which belongs to alice and reports this `Hostinfo`.
pub(super) fn with_node(hostinfo: &str) -> State {
    let mut state = world();
    register(&mut state, 6, Owner::User(UserId(1)), Hostinfo::parse(hostinfo).expect("a valid Hostinfo"));
    state
}

#[test]
fn matching_rule_is_reported_with_the_missing_route() {
    let state = with_node(r#"{"Hostname": "gw", "RoutableIPs": ["10.1.0.0/24", "0.0.0.0/0", "::/0"]}"#);
    for (state, destination, why) in [
        (&state, "10.1.0.9:80", "the rule matches, but the route 10.1.0.0/24 of gw is not approved; run \"nodes"),
        (&state, "203.0.113.1:80", "the rule matches, but the route 0.0.0.0/0 of gw is not approved"),
        (&state, "10.1.7.9:80", "the rule matches, but no node has this address or a route to it"),
        (&state, "10.1.0.9:81", "source and destination match, but the rule allows port 22, 80, not 81"),
        (&world(), "10.1.0.9:80", "the rule matches, but no node has this address or a route to it"),
    ] {
        let found = access(POLICY, state, "1", destination);
        assert_eq!(found.verdict, AccessVerdict::Denied);
        assert!(found.near_misses[0].why.starts_with(why) && found.notes[0].contains("is unreachable"), "{found:?}");
    }
}

#[test]
fn allowed_connections_note_what_the_target_refuses() {
    for (hostinfo, is_closed) in [(r#""ShieldsUp": true"#, true), (r#""sshHostKeys": ["ssh-ed25519 A"]"#, false)] {
        let state = with_node(&format!(r#"{{"Hostname": "db", {hostinfo}}}"#));
        let notes = access(POLICY, &state, "1", "db:80").notes.concat();
        assert!(notes.contains("\"db\" are offline") && !notes.contains("SSH"), "{notes}");
        assert_eq!(notes.contains("db blocks incoming connections"), is_closed);
        assert!(access(POLICY, &state, "1", "db:81").notes.is_empty());

        let question = Question::Ssh { source: "1".into(), destination: "root@db".into() };
        let Ok(Explanation::Ssh(ssh)) = explain(POLICY, &state, &question) else { panic!("expected an explanation") };
        assert_eq!(ssh.notes.concat().contains("db does not run Tailscale SSH"), is_closed, "{ssh:?}");
    }
}

#[test]
fn exit_node_serves_only_its_clients_and_public_addresses() {
    let mut state = with_node(r#"{"Hostname": "gw", "RoutableIPs": ["0.0.0.0/0", "::/0"]}"#);
    let routes = state.node(NodeId(6)).expect("node exists").hostinfo.routable_ips.iter().copied().collect();
    run(&mut state, Command::SetApprovedRoutes { id: NodeId(6), routes });
    for (granted, destination, refusal) in [
        ("autogroup:internet", "8.8.8.8:80", None),
        ("*", "8.8.8.8:80", None),
        ("8.8.8.8", "8.8.8.8:80", Some("the rule matches, but the source cannot select gw as its exit node")),
        ("*", "192.168.1.1:80", Some("the rule matches, but exit nodes do not forward to private addresses")),
    ] {
        let text = format!(r#"{{"grants": [{{"src": ["bob@"], "dst": ["{granted}"], "ip": ["80"]}}]}}"#);
        let found = access(&text, &state, "bob@", destination);
        assert_eq!(found.verdict == AccessVerdict::Allowed, refusal.is_none(), "{found:?}");
        assert!(refusal.is_none_or(|why| found.near_misses[0].why.starts_with(why)), "{found:?}");
        let listed = allowed_sources(&text, &state, destination, "", &Budget::of(&state)).expect("a valid query");
        assert_eq!(listed.sources.len(), usize::from(refusal.is_none()), "{granted}");
    }
}

#[test]
fn rules_with_a_posture_that_neither_end_meets_are_near_misses() {
    let text = document(
        r#""postures": {"posture:p": ["node:os == 'plan9'"]},
        "grants": [{"src": ["alice@"], "dst": ["tag:server"], "ip": ["22"], "srcPosture": ["posture:p"]}],
        "ssh": [{"action": "accept", "src": ["alice@"], "dst": ["tag:server"], "users": ["ops"],
            "srcPosture": ["posture:p"]}]"#,
    );
    let state = world();
    for (source, port, why) in [
        ("alice@", 22, "the rule matches, but"),
        ("alice@", 23, "the rule is for another port or protocol, and"),
        ("bob@", 22, "destination and port match, but the source does not"),
        ("bob@", 23, "the destination matches, but the source does not"),
    ] {
        let found = access(&text, &state, source, &format!("tag:server:{port}"));
        assert!(found.near_misses.first().is_some_and(|miss| miss.why.starts_with(why)), "{found:?}");
    }
    for (source, login, why) in [
        ("alice@", "ops", "the rule matches, but"),
        ("alice@", "root", "the rule is for other login names, and"),
        ("bob@", "ops", "the destination matches, but the source does not"),
    ] {
        let question = Question::Ssh { source: source.into(), destination: format!("{login}@tag:server") };
        let Ok(Explanation::Ssh(found)) = explain(&text, &state, &question) else { panic!("expected an explanation") };
        assert!(found.near_misses.first().is_some_and(|miss| miss.why.starts_with(why)), "{found:?}");
    }
}

#[test]
fn empty_group_is_named_as_the_reason() {
    let text = document(RULES);
    for (source, destination) in [("group:empty", "tag:server:80"), ("alice@", "group:empty:80")] {
        let found = access(&text, &world(), source, destination);
        assert!(found.notes.concat().contains("\"group:empty\" does not include any user"), "{found:?}");
    }
}
