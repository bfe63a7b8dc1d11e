//! Checks that a comparison reports every change that a node or a user would notice.

use super::super::CompiledPolicies;
use super::super::explain::{Explanation, Question, explain};
use super::super::tests::{register, run, set, tailnet};
use super::*;
use ipnet::IpNet;
use proptest::prelude::{ProptestConfig, prop_assert, proptest};
use proptest::test_runner::RngSeed;
use quorumscale_state::{Command, NodeId, Owner, Tag};
use quorumscale_tailcfg::Hostinfo;

const ROUTES: [&str; 3] = ["10.1.0.0/16", "0.0.0.0/0", "::/0"];
const TAGS: [&str; 3] = ["tag:db", "tag:a", "tag:b"];

/// Returns nodes for alice, bob and carol (1 to 3), the server db (4), and the routers a and b (5 and 6).
fn world() -> State {
    let mut state = tailnet(&["alice", "bob", "carol"]);
    for (n, tag) in (4u8..).zip(TAGS) {
        let routes = if n == 4 { &[][..] } else { &ROUTES[..] };
        let hostinfo = serde_json::json!({"Hostname": tag.replace("tag:", "gw-"), "RoutableIPs": routes}).to_string();
        let hostinfo = Hostinfo::parse(&hostinfo).expect("a valid Hostinfo");
        register(&mut state, n, Owner::User(UserId(1)), hostinfo);
        let (id, policy_version) = (NodeId(n.into()), state.policy_version());
        run(&mut state, Command::SetTags { id, tags: [tag.parse().expect("valid tag")].into(), policy_version });
        let routes = routes.iter().map(|route| route.parse().expect("valid prefix")).collect();
        run(&mut state, Command::SetApprovedRoutes { id, routes });
    }
    state
}

const TEMPLATE: &str = r#"{
  "groups": {"group:dev": [$], "group:oncall": []},
  "tagOwners": {"tag:db": [$], "tag:a": [$], "tag:b": []},
  "grants": [
    {"src": ["group:dev"], "dst": ["10.1.0.0/16"], "ip": ["80"] $},
    {"src": ["carol@"], "dst": ["autogroup:internet"], "ip": ["*"] $},
    {"src": [$], "dst": ["tag:db"], "ip": ["22"]},
    {"src": ["bob@"], "dst": ["tag:db"], "app": {"example.com/cap/db": [$]}},
  ],
  "ssh": [{"src": ["group:dev"], "dst": ["tag:db"], "users": ["root"], $}],
  "nodeAttrs": [$],
  "autoApprovers": {$},
  "dns": [$],
  $
}"#;

/// The alternatives for each `$` in the template.
const SLOTS: [[&str; 3]; 12] = [
    [r#""alice@""#, r#""alice@", "bob@""#, ""],
    ["", r#""group:dev""#, r#""tag:a""#],
    ["", r#""carol@""#, r#""group:dev""#],
    ["", r#", "via": ["tag:a"]"#, r#", "via": ["tag:db"]"#],
    ["", r#", "via": ["tag:b"]"#, r#", "via": ["tag:db"]"#],
    [r#""alice@""#, r#""alice@", "group:oncall""#, r#""group:dev""#],
    ["{}", r#"{"role": "reader"}"#, r#"{"role": "writer"}"#],
    [r#""action": "accept""#, r#""action": "check""#, r#""action": "accept", "acceptEnv": ["LANG"]"#],
    ["", r#"{"target": ["tag:db"], "attr": ["funnel"]}"#, r#"{"target": ["group:dev"], "attr": ["drive:share"]}"#],
    ["", r#""routes": {"10.0.0.0/8": ["group:dev"]}"#, r#""exitNode": ["tag:a"]"#],
    [
        "",
        r#"{"groups": ["group:dev"], "nameservers": ["192.0.2.1"]}"#,
        r#"{"groups": ["group:dev"], "nameservers": ["192.0.2.2"]}"#,
    ],
    ["", r#""randomizeClientPort": true"#, r#""disableIPv4": true"#],
];

fn policy(choices: [usize; 12]) -> String {
    SLOTS.iter().zip(choices).fold(TEMPLATE.to_owned(), |text, (slot, choice)| text.replacen('$', slot[choice], 1))
}

/// Applies a policy, and returns the nodes' maps and everyone's permissions.
fn observe(mut state: State, text: &str) -> Vec<String> {
    set(&mut state, text);
    let view = CompiledPolicies::default().in_force(&state);
    let mut seen = vec![format!("{:?}", view.options().dns_records())];
    for node in state.nodes() {
        let peers = state.nodes().filter(|peer| peer.id != node.id && view.sees(node, peer));
        let peers: Vec<_> = peers.map(|peer| (peer.id, view.visibility(&state, node.id, peer))).collect();
        let approved = ROUTES.map(|route| view.approves(node, route.parse::<IpNet>().expect("valid prefix")));
        let (attributes, dns) = (view.attributes(node), view.dns_profile(node.id));
        let ssh = view.ssh_of(node.id, Default::default());
        seen.push(format!("{peers:?} {approved:?} {attributes:?} {dns:?} {ssh}"));
        seen.push(["reader", "writer"].map(|role| view.packet_filter(node).contains(role).to_string()).concat());
    }
    for user in state.users() {
        let owned = TAGS.map(|tag| view.may_own(&state, user.id, &tag.parse::<Tag>().expect("valid tag")));
        seen.push(format!("{owned:?}"));
        for destination in ["4:22", "10.1.0.9:80"] {
            let (source, destination) = (format!("{}@", user.name), destination.to_owned());
            let found = explain(text, &state, &Question::Access { source, destination, protocol: String::new() });
            let Ok(Explanation::Access(found)) = found else { panic!("{found:?}") };
            seen.push(found.allowed.to_string());
        }
    }
    seen
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn every_noticeable_change_is_reported(
        choices in proptest::array::uniform12(0..3usize),
        slot in 0..12usize,
        step in 1..3usize,
    ) {
        let mut changed = choices;
        changed[slot] = (choices[slot] + step) % 3;
        let (state, before, after) = (world(), policy(choices), policy(changed));
        let found = compare(&before, &after, &state).expect("both policies are valid");
        let is_same = observe(state.clone(), &before) == observe(state.clone(), &after);
        prop_assert!(found.is_complete && (is_same || !found.changes.is_empty()), "{} {}", before, after);
        prop_assert!(compare(&after, &after, &state).expect("a valid policy").changes.is_empty());
    }
}

#[test]
fn each_section_names_who_is_affected() {
    let state = world();
    for (slot, choice, expected) in [
        (1, 1, "alice gains ownership of tag:db, and with it the tag's access"),
        (3, 2, "alice's machines lose the route to 10.1.0.0/16 through gw-a"),
        (4, 2, "carol's machines lose the exit node gw-b"),
        (5, 1, "temporary members of group:oncall gain tag:db:22"),
        (6, 2, r#"bob's machines gain example.com/cap/db [{"role":"writer"}] at tag:db"#),
        (8, 1, "tag:db machines gain the attribute funnel"),
        (9, 1, "alice gains automatic approval of routes in 10.0.0.0/8"),
        (10, 1, r#"alice's machines gain the DNS profile "dns[0]" (nameservers: ["192.0.2.1"])"#),
    ] {
        let mut choices = [0; 12];
        choices[slot] = choice;
        let (before, after, requestable) = (policy([0; 12]), policy(choices), ["group:oncall".to_owned()]);
        let proposed = Policy::parse(&after).expect("a valid policy");
        let found = compare_within((&before).into(), &after, proposed, &state, &requestable, &Budget::of(&state));
        let found = found.expect("valid policies");
        assert!(found.changes.iter().any(|change| change.text == expected), "{expected}: {found:#?}");
    }
}

#[test]
fn unrelated_change_does_not_hide_a_rule_that_skips_the_recorder() {
    let plain = serde_json::json!({"action": "accept", "src": ["alice@"], "dst": ["tag:db"], "users": ["root"]});
    let mut recorded = plain.clone();
    recorded["recorder"] = serde_json::json!(["tag:a"]);
    recorded["enforceRecorder"] = true.into();
    let [before, after] = [([&recorded, &plain], "22"), ([&plain, &recorded], "22-23")].map(|(ssh, ports)| {
        let grant = serde_json::json!({"src": ["alice@"], "dst": ["tag:db"], "ip": [ports]});
        serde_json::json!({"tagOwners": {"tag:db": [], "tag:a": []}, "grants": [grant], "ssh": ssh}).to_string()
    });
    let found = compare(&before, &after, &world()).expect("valid policies");
    assert!(found.changes.iter().any(|change| change.text.contains("recording may stop")), "{found:#?}");
}

#[test]
fn every_affected_user_is_named() {
    let names = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"];
    let sources: Vec<String> = names[..9].iter().map(|name| format!("{name}@")).collect();
    let after = serde_json::json!({"grants": [{"src": sources, "dst": ["j@"], "ip": ["22"]}]}).to_string();
    let found = compare(r#"{"grants": []}"#, &after, &tailnet(&names)).expect("valid policies");
    assert_eq!(found.changes[0].sources, sources);
    assert!(found.changes[0].text.ends_with("h's machines and i's machines gain j@:22"), "{found:?}");
}
