//! Queries that involve plain WireGuard peers.

use super::*;
use AccessVerdict::{Allowed, Denied};
use quorumscale_state::{Owner, Wireguard, WireguardPeer};
use quorumscale_tailcfg::{Hostinfo, NodeKey};

/// Adds the subnet router `office` and the jailed exit node `vpn`.
fn with_peers() -> State {
    let mut state = world();
    let peer = |name: &str, key, routes: [&str; 2], jailed| WireguardPeer {
        name: name.into(),
        public_key: NodeKey([key; 32]),
        owner: Owner::Tags([format!("tag:{name}").parse().expect("valid tag")].into()),
        endpoints: Vec::new(),
        hostinfo: Hostinfo {
            routable_ips: routes.iter().map(|route| route.parse().expect("valid prefix")).collect(),
            ..Hostinfo::default()
        },
        settings: Wireguard { jailed, ..Wireguard::default() },
        v4_pools: Vec::new(),
    };
    let peers =
        vec![peer("office", 200, ["10.1.0.0/16", "10.2.0.0/16"], false), peer("vpn", 201, ["0.0.0.0/0", "::/0"], true)];
    let policy_version = state.policy_version();
    run(&mut state, Command::PutWireguardPeers { peers, replace: false, seed: 0, policy_version });
    state
}

const POLICY: &str = r#"{
  "tagOwners": {"tag:office": [], "tag:vpn": [], "tag:server": []},
  "grants": [
    {"src": ["alice@"], "dst": ["10.1.2.3", "autogroup:internet"], "ip": ["tcp:443"]},
    {"src": ["tag:office", "tag:vpn"], "dst": ["bob@", "tag:office"], "ip": ["tcp:80"]},
  ],
  "ssh": [{"action": "accept", "src": ["alice@"], "dst": ["tag:office"], "users": ["root"]}],
}"#;

#[test]
fn verdict_is_what_really_happens() {
    let state = with_peers();
    for (source, destination, verdict, note) in [
        ("alice@", "10.1.2.3:443", Allowed, "office is a plain WireGuard peer"),
        ("alice@", "10.1.9.9:22", Allowed, "no packet filter"),
        ("alice@", "office:22", Allowed, "no packet filter"),
        ("alice@", "203.0.113.1:25", Allowed, "vpn is a plain WireGuard peer"),
        // A rule in the opposite direction also makes the peer visible.
        ("bob@", "office:22", Allowed, "no packet filter"),
        ("alice@", "10.2.0.1:443", Denied, ""),
        ("bob@", "203.0.113.1:443", Denied, ""),
        ("carol@", "office:22", Denied, ""),
        ("office", "bob@:80", Allowed, ""),
        ("office", "bob@:22", Denied, ""),
        ("vpn", "bob@:80", Denied, "vpn is a jailed"),
        ("vpn", "office:80", Denied, "not to each other"),
    ] {
        let explanation = access(POLICY, &state, source, destination);
        let notes: String = explanation.notes.iter().filter(|note| !note.contains("offline")).cloned().collect();
        assert_eq!(explanation.verdict, verdict, "{explanation:?}");
        assert!(notes.contains(note) && notes.is_empty() == note.is_empty(), "{explanation:?}");
    }
    assert_eq!(access(POLICY, &state, "alice@", "10.1.2.3:443").rules.len(), 1);
    assert_eq!(access(POLICY, &state, "alice@", "10.1.2.3:22").rules, []);
    let jailed = access(POLICY, &state, "vpn", "bob@:80");
    assert_eq!((jailed.rules.len(), jailed.near_misses[0].rule.name.as_str()), (0, "grants[1]"));
    assert!(jailed.near_misses[0].why.starts_with("the rule matches, but vpn is a jailed"), "{jailed:?}");
}

#[test]
fn ssh_and_route_queries_mention_the_peer() {
    let state = with_peers();
    let question = Question::Ssh { source: "alice@".into(), destination: "root@office".into() };
    let Ok(Explanation::Ssh(ssh)) = explain(POLICY, &state, &question) else { panic!("expected an SSH result") };
    assert_eq!((ssh.verdict, ssh.pairs[0].packets), (Denied, true));
    assert!(ssh.notes.concat().contains("its own SSH server"), "{ssh:?}");
    let question = Question::Route { prefix: "10.1.0.0/16".into(), node: "office".into() };
    let Ok(Explanation::Route(route)) = explain(POLICY, &state, &question) else { panic!("expected a route result") };
    assert!(route.notes.concat().contains("no packet filter"), "{route:?}");
}
