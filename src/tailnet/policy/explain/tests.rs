mod obstacles;
mod seeded;
mod sources;
mod wireguard;

use super::super::CompiledPolicies;
use super::super::tests::{run, set, tailnet};
use super::*;
use proptest::prelude::*;
use quorumscale_state::{Command, Expiry, NodeId, UserAccess, UserId};

/// Returns a state with nodes for alice, bob and carol (1 to 3), a tagged server (4), and a node for rita (5).
fn world() -> State {
    let mut state = tailnet(&["alice", "bob", "carol", "erin", "rita"]);
    let tags = ["tag:server".parse().expect("valid tag")].into();
    let policy_version = state.policy_version();
    run(&mut state, Command::SetTags { id: NodeId(4), tags, policy_version });
    state
}

const NAMES: &str = r#""groups": {"group:dev": ["alice@", "bob@"], "group:empty": []},
  "hosts": {"lan": "10.1.0.0/16", "db": "10.1.2.3"},
  "tagOwners": {"tag:server": ["group:dev"], "tag:none": []},"#;

fn document(rest: &str) -> String {
    format!("{{\n  {NAMES}\n{rest}\n}}\n")
}

fn access(text: &str, state: &State, source: &str, destination: &str) -> AccessExplanation {
    let question = Question::Access { source: source.into(), destination: destination.into(), protocol: String::new() };
    match explain(text, state, &question) {
        Ok(Explanation::Access(explanation)) => explanation,
        other => panic!("{source} -> {destination}: {other:?}"),
    }
}

fn query_error(text: &str, state: &State, question: Question) -> String {
    explain(text, state, &question).expect_err("query should fail").to_string()
}

const RULES: &str = r#"  "acls": [
    {"action": "accept", "src": ["carol@"], "dst": ["tag:server:80"]},
    // developers
    {"action": "accept", "src": ["carol@", "group:dev"], "dst": ["tag:server:5432", "db:443"]},
  ],"#;

#[test]
fn allowed_access_reports_matching_rule() {
    let (state, text) = (world(), document(RULES));
    for (source, destination) in
        [("alice-1", "4:5432"), ("alice@", "tag:server:5432"), ("group:dev", "server-4:5432"), ("1", "100.64.0.4:5432")]
    {
        let destination = destination.replace("server-4", &state.node(NodeId(4)).expect("node exists").given_name);
        let source = source.replace("alice-1", &state.node(NodeId(1)).expect("node exists").given_name);
        let explanation = access(&text, &state, &source, &destination);
        assert_eq!(explanation.verdict, AccessVerdict::Allowed, "{source} -> {destination}: {explanation:?}");
        let [rule] = explanation.rules.as_slice() else { panic!("expected one rule: {explanation:?}") };
        assert_eq!((rule.rule.name.as_str(), rule.rule.line, rule.rule.column), ("acls[1]", 8, 5), "{rule:?}");
        assert!(rule.rule.text.starts_with("{\"action\"") && rule.rule.text.ends_with('}'), "{rule:?}");
        assert_eq!(
            (rule.sources.as_slice(), rule.destinations.as_slice()),
            (&["group:dev".into()][..], &["tag:server:5432".into()][..])
        );
        assert_eq!(explanation.near_misses, []);
    }
}

#[test]
fn unknown_and_ambiguous_users_differ() {
    let (mut state, text) = (world(), document(RULES));
    for name in ["ann", "anna"] {
        let (display_name, profile_pic_url) = Default::default();
        run(
            &mut state,
            Command::CreateUser { name: name.into(), email: format!("{name}@twin"), display_name, profile_pic_url },
        );
    }
    // Releases before 0.5.0 let two users have one address.
    let share =
        |json: String| json.replace("anna@twin", "a@example.com").replace("ann@twin", "a@example.com").into_bytes();
    let state =
        State::load(state.rows().map(|row| (row.key, share(String::from_utf8(row.value.unwrap()).unwrap())))).unwrap();
    for (user, expected) in [
        ("dave@", "no user has the name, email address or ID \"dave@\""),
        (
            "a@example.com",
            "is ambiguous, so in a policy it matches nobody: it could mean \"ann (ID 6)\", \"anna (ID 7)\"",
        ),
    ] {
        let access = Question::Access { source: user.into(), destination: "4:80".into(), protocol: String::new() };
        for question in [access, Question::Tag { tag: "tag:server".into(), user: user.into() }] {
            let error = query_error(&text, &state, question);
            assert!(error.contains(expected), "{error}");
        }
    }
}

#[test]
fn denied_access_reports_near_misses() {
    let (state, text) = (world(), document(RULES));
    let explanation = access(&text, &state, "alice@", "tag:server:22");
    assert_eq!((explanation.verdict, explanation.rules.len()), (AccessVerdict::Denied, 0));
    let near: Vec<_> =
        explanation.near_misses.iter().map(|miss| (miss.rule.name.as_str(), miss.why.as_str())).collect();
    assert_eq!(near[0], ("acls[1]", "source and destination match, but the rule allows port 5432, not 22"));
    assert_eq!(near[1], ("acls[0]", "the destination matches, but the source does not: \"carol@\""));

    let explanation = access(&text, &state, "alice@", "tag:server:80");
    assert_eq!(explanation.near_misses[1].why, "destination and port match, but the source does not: \"carol@\"");
    let explanation = access(&text, &state, "alice@", "bob@:80");
    assert!(
        explanation.near_misses[0].why.starts_with("the source matches, but the destination does not"),
        "{explanation:?}"
    );
    let question =
        Question::Access { source: "alice@".into(), destination: "tag:server:5432".into(), protocol: "sctp".into() };
    let Ok(Explanation::Access(explanation)) = explain(&text, &state, &question) else {
        panic!("expected an access explanation")
    };
    let reason = "source and destination match, but the rule allows TCP, UDP and ICMP, not sctp";
    assert_eq!(explanation.near_misses[0].why, reason);
}

#[test]
fn alias_can_be_partly_allowed() {
    let (state, text) = (world(), document(RULES));
    let explanation = access(&text, &state, "autogroup:member", "tag:server:80");
    assert_eq!((explanation.verdict, explanation.allowed, explanation.asked), (AccessVerdict::Partly, 1, 4));
    assert!(!explanation.pairs[0].allowed && explanation.pairs[3].allowed, "denied pairs come first");
}

#[test]
fn owner_without_nodes_gets_placeholder() {
    let (state, text) = (world(), document(r#"  "acls": [{"action": "accept", "src": ["tag:none"], "dst": ["*:*"]}]"#));
    let explanation = access(&text, &state, "tag:none", "bob@:1");
    assert_eq!(explanation.verdict, AccessVerdict::Allowed, "{explanation:?}");
    assert_eq!(explanation.pairs[0].source.node, "(no node yet)");
}

#[test]
fn unrouted_address_gets_a_note() {
    let (state, text) = (world(), document(RULES));
    let explanation = access(&text, &state, "alice@", "192.168.7.7:80");
    assert_eq!((explanation.verdict, explanation.asked), (AccessVerdict::Denied, 0));
    assert!(explanation.notes[0].contains("192.168.7.7 is unreachable"), "{explanation:?}");
}

#[test]
fn policy_without_rules_gets_a_note() {
    let explanation = access("{}", &world(), "alice", "bob:1");
    assert_eq!(explanation.verdict, AccessVerdict::Allowed);
    assert!(explanation.notes[0].contains("all traffic is allowed"), "{explanation:?}");
}

#[test]
fn invalid_query_reports_value_and_fix() {
    let (state, text) = (world(), document(RULES));
    let query = |source: &str, destination: &str, protocol: &str| {
        let (source, destination, protocol) = (source.into(), destination.into(), protocol.into());
        query_error(&text, &state, Question::Access { source, destination, protocol })
    };
    for (error, parts) in [
        (query("nobody", "bob@:1", ""), ["\"nobody\"", "nodes list"]),
        (query("dave@", "bob@:1", ""), ["\"dave@\"", "users list"]),
        (query("alice@", "bob@", ""), ["\"bob@\"", "DST:PORT"]),
        (query("alice@", "tag:server", ""), ["\"tag:server\"", "DST:PORT"]),
        (query("alice@", "tag:server:80-90", ""), ["\"tag:server:80-90\"", "one port"]),
        (query("alice@", "lan:80", ""), ["\"lan\"", "single address"]),
        (query("alice@", "bob@:1", "tpc"), ["\"tpc\"", "tcp"]),
        (query("tag:unknown", "bob@:1", ""), ["\"tag:unknown\"", "policy get"]),
    ] {
        assert!(parts.iter().all(|part| error.contains(part)), "{error}");
    }
    let ssh = |destination: &str| Question::Ssh { source: "alice@".into(), destination: destination.into() };
    assert!(query_error(&text, &state, ssh("server")).contains("USER@DST"));
    let route = |prefix: &str, node: &str| Question::Route { prefix: prefix.into(), node: node.into() };
    assert!(query_error(&text, &state, route("10.1", "1")).contains("invalid prefix \"10.1\""));
    assert!(query_error(&text, &state, route("10.1.0.0/16", "x")).contains("no node has the name or ID \"x\""));
    let tag = |tag: &str, user: &str| Question::Tag { tag: tag.into(), user: user.into() };
    assert!(query_error(&text, &state, tag("server", "alice")).contains("tag:"));
    assert!(
        query_error(&text, &state, tag("tag:server", "dave"))
            .contains("no user has the name, email address or ID \"dave\"")
    );
    assert!(query_error("{", &state, tag("tag:server", "alice")).contains("parsing policy"));
}

#[test]
fn ssh_reports_action_and_reachability() {
    let state = world();
    let text = document(
        r#"  "acls": [{"action": "accept", "src": ["alice@"], "dst": ["tag:server:22"]}],
  "ssh": [
    {"action": "accept", "src": ["group:dev"], "dst": ["tag:server"], "users": ["autogroup:nonroot"]},
    {"action": "check", "checkPeriod": "1h30m", "src": ["alice@"], "dst": ["tag:server"], "users": ["root"]},
  ]"#,
    );
    let query = |source: &str, destination: &str| {
        let question = Question::Ssh { source: source.into(), destination: destination.into() };
        match explain(&text, &state, &question) {
            Ok(Explanation::Ssh(explanation)) => explanation,
            other => panic!("{other:?}"),
        }
    };
    let root = query("alice@", "root@tag:server");
    let pair = &root.pairs[0];
    assert_eq!((pair.action.as_str(), pair.check_period.as_str(), pair.packets), ("check", "1h30m", true));
    assert_eq!(pair.rule.as_ref().map(|rule| (rule.name.as_str(), rule.line)), Some(("ssh[1]", 8)));
    let bob = query("bob@", "deploy@tag:server");
    assert_eq!(
        (bob.verdict, bob.pairs[0].local_user.as_str(), bob.pairs[0].packets),
        (AccessVerdict::Allowed, "deploy", false)
    );
    assert!(bob.notes[0].contains("port 22"), "{bob:?}");
    let denied = query("bob@", "root@tag:server");
    assert_eq!((denied.verdict, denied.pairs[0].rule.as_ref()), (AccessVerdict::Denied, None));
    let near: Vec<_> = denied.near_misses.iter().map(|miss| miss.why.as_str()).collect();
    assert!(
        near[0].starts_with("source and destination match, but the rule does not allow logging in as \"root\""),
        "{near:?}"
    );
    assert_eq!(near[1], "the destination matches, but the source does not: \"alice@\"");
}

#[test]
fn route_reports_approvers_and_sources() {
    let state = world();
    let text = document(
        r#"  "acls": [{"action": "accept", "src": ["group:dev"], "dst": ["10.0.0.0/8:443"]}],
  "autoApprovers": {"routes": {"10.0.0.0/8": ["alice@", "rita@"]}, "exitNode": ["bob@"]}"#,
    );
    let query = |prefix: &str, node: &str| {
        let question = Question::Route { prefix: prefix.into(), node: node.into() };
        match explain(&text, &state, &question) {
            Ok(Explanation::Route(explanation)) => explanation,
            other => panic!("{other:?}"),
        }
    };
    let route = query("10.1.0.0/16", "5");
    assert!(route.auto_approved && !route.announced && !route.approved, "{route:?}");
    let approvers: Vec<_> =
        route.approvers.iter().map(|one| (one.name.as_str(), one.matches, one.place.line)).collect();
    assert_eq!(approvers, [("alice@", false, 6), ("rita@", true, 6)]);
    assert_eq!((route.uses[0].rule.name.as_str(), route.uses[0].ports.as_slice()), ("acls[0]", &["443".into()][..]));
    assert_eq!(route.uses[0].nodes.len(), 2, "{route:?}");
    assert!(route.notes[0].contains("--advertise-routes=10.1.0.0/16"), "{route:?}");
    let exit = query("0.0.0.0/0", "5");
    assert!(!exit.auto_approved && exit.uses.is_empty() && exit.approvers[0].name == "bob@", "{exit:?}");
}

#[test]
fn tag_reports_ownership_chain() {
    let state = world();
    let text = "{\"groups\": {\"group:dev\": [\"alice@\"]},\n \"tagOwners\": {\n  \"tag:a\": [\"bob@\", \"tag:b\"],\n  \
                \"tag:b\": [\"tag:c\"], \"tag:c\": [\"group:dev\", \"tag:a\"], \"tag:d\": []}}";
    let query =
        |tag: &str, user: &str| match explain(text, &state, &Question::Tag { tag: tag.into(), user: user.into() }) {
            Ok(Explanation::Tag(explanation)) => explanation,
            other => panic!("{other:?}"),
        };
    let alice = query("tag:a", "alice@");
    assert_eq!((alice.allowed, alice.place.as_ref().map(|place| place.line)), (true, Some(3)));
    let owners: Vec<_> =
        alice.owners.iter().map(|one| (one.name.as_str(), one.matches, one.through.join(" "))).collect();
    assert_eq!(owners, [("bob@", false, String::new()), ("tag:b", true, "tag:b tag:c".into())]);
    assert!(!query("tag:a", "carol").allowed);
    assert!(query("tag:d", "alice").notes[0].contains("the tag has no owners"));
    assert!(query("tag:x", "alice").notes[0].contains("does not define tag:x"));
}

#[test]
fn assertions_are_reported_separately() {
    let state = world();
    let text = document(
        r#"  "acls": [{"action": "accept", "src": ["alice@"], "dst": ["tag:server:80"]}],
  "ssh": [{"action": "check", "src": ["alice@"], "dst": ["tag:server"], "users": ["root"]}],
  "tests": [
    {"src": "alice@", "accept": ["tag:server:80", "tag:server:81"], "deny": ["bob@:80"]},
  ],
  "sshTests": [{"src": "alice@", "dst": ["tag:server"], "check": ["root"], "accept": ["root"],
    "deny": ["root"]}],"#,
    );
    let trials = trials(&text, &state).expect("valid policy");
    assert_eq!((trials.passed, trials.failed), (4, 2), "{trials:#?}");
    let failed: Vec<_> = trials.tests.iter().filter(|test| !test.passed).collect();
    assert_eq!((failed[0].test.as_str(), failed[0].line, failed[0].what.as_str()), ("tests[0]", 8, "tag:server:81"));
    assert_eq!(failed[0].fault, "alice@ -> tag:server:81: expected ALLOWED, got DENIED");
    assert_eq!(failed[1].test, "sshTests[0]");
    assert_eq!(failed[1].fault, "alice@/root -> tag:server: expected DENIED, got ALLOWED via check");
}

#[test]
fn nodes_without_access_are_reported() {
    let disabled = UserAccess { disabled: true, ..UserAccess::default() };
    for (command, reason) in [
        (Command::SetNodeApproval { id: NodeId(1), approved: false }, "awaiting approval; run \"nodes approve -i 1\""),
        (Command::SetNodeExpiry { id: NodeId(1), expiry: Expiry::Now }, "its key has expired"),
        (
            Command::SetUserAccess { user: UserId(1), access: disabled, token: None, used_token: None },
            "its user alice is disabled",
        ),
    ] {
        let (mut state, text) = (world(), document(RULES));
        run(&mut state, command);
        for (source, destination) in [("1", "4:5432"), ("100.64.0.1", "4:5432"), ("4", "1:22")] {
            let question =
                Question::Access { source: source.into(), destination: destination.into(), protocol: String::new() };
            let error = query_error(&text, &state, question);
            assert!(error.contains("has no access") && error.contains(reason), "{error}");
        }
        let ssh = Question::Ssh { source: "1".into(), destination: "root@4".into() };
        assert!(query_error(&text, &state, ssh).contains(reason));

        let group = access(&text, &state, "group:dev", "4:5432");
        assert_eq!((group.asked, group.allowed), (1, 1), "only bob's node counts");
        assert!(group.notes[0].contains(reason), "{group:?}");
        let route = explain(&text, &state, &Question::Route { prefix: "10.0.0.0/8".into(), node: "1".into() });
        assert!(matches!(&route, Ok(Explanation::Route(route)) if route.notes[0].contains(reason)), "{route:?}");
    }
}

#[test]
fn locked_out_nodes_have_no_access() {
    use quorumscale_state::{LockEdit, tka::testing::Signer};
    let (mut state, text, signer, node) = (world(), document(RULES), Signer::new(1), NodeId(2));
    let signed = state.nodes().filter(|node| node.id != NodeId(1));
    let signatures: Vec<_> = signed.map(|node| signer.sign_node(node.node_key, None)).collect();
    let begin = [
        LockEdit::AllowInit { node: None, by: "admin".into() },
        LockEdit::BeginInit { node, genesis: signer.genesis() },
    ];
    for edit in begin.into_iter().chain(LockEdit::finish_init(node, signer.genesis().hash(), &signatures)) {
        run(&mut state, Command::EditLock { edit });
    }
    let ssh = Question::Ssh { source: "1".into(), destination: "root@4".into() };
    assert!(query_error(&text, &state, ssh).contains("needs a tailnet lock signature"));
    let group = access(&text, &state, "group:dev", "4:5432");
    assert_eq!((group.asked, group.allowed), (1, 1), "only bob's node counts");
}

const POOL: [&str; 12] = [
    r#"{"action": "accept", "src": ["*"], "dst": ["tag:server:80,90-95"]}"#,
    r#"{"action": "accept", "src": ["group:dev"], "dst": ["carol@:*"]}"#,
    r#"{"action": "accept", "src": ["autogroup:member"], "dst": ["autogroup:self:22"]}"#,
    r#"{"action": "accept", "src": ["tag:server"], "dst": ["100.64.0.2:90"]}"#,
    r#"{"action": "accept", "proto": "udp", "src": ["alice@"], "dst": ["*:90"]}"#,
    r#"{"action": "accept", "src": ["100.64.0.0/29"], "dst": ["bob@:22"]}"#,
    r#"{"action": "accept", "src": ["autogroup:tagged"], "dst": ["autogroup:member:80"]}"#,
    r#"{"action": "accept", "proto": "icmp", "src": ["bob@"], "dst": ["*:*"]}"#,
    r#"{"action": "accept", "src": ["group:empty"], "dst": ["*:*"]}"#,
    r#"{"action": "accept", "src": ["carol@", "group:dev"], "dst": ["db:80", "lan:22"]}"#,
    r#"{"action": "accept", "src": ["autogroup:danger-all"], "dst": ["carol@:95"]}"#,
    r#"{"action": "accept", "src": ["lan"], "dst": ["alice@:80"]}"#,
];

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    #[test]
    fn verdict_matches_packet_filter(
        rules in proptest::collection::vec(0..POOL.len(), 0..4),
        protocol in 0..3_usize,
        port in 0..4_usize,
    ) {
        let rules: Vec<&str> = rules.into_iter().map(|n| POOL[n]).collect();
        let text = document(&format!("\"acls\": [{}]", rules.join(",\n")));
        let (name, protocol) = [("tcp", 6), ("udp", 17), ("icmp", 1)][protocol];
        let port = [22, 80, 90, 95][port];
        let mut state = world();
        set(&mut state, &text);
        let policy = CompiledPolicies::default().in_force(&state);
        for from in state.nodes() {
            for to in state.nodes().filter(|to| to.id != from.id) {
                let question = Question::Access {
                    source: from.id.to_string(),
                    destination: format!("{}:{port}", to.id),
                    protocol: name.into(),
                };
                let Ok(Explanation::Access(explanation)) = explain(&text, &state, &question) else {
                    panic!("expected an access explanation")
                };
                let ip = |node: &quorumscale_state::Node| node.ipv4.expect("valid address").into();
                let packet = client_rules::FilterPacket { from: ip(from), to: ip(to), protocol, port };
                let filter = client_rules::filter(&policy.packet_filter(to));
                let allows = filter.iter().any(|rule| rule.allows_packet(&packet));
                let is_allowed = explanation.verdict == AccessVerdict::Allowed;
                prop_assert_eq!(is_allowed, allows, "{} -> {}: {:?}", from.id, to.id, &explanation);
                prop_assert_eq!(!explanation.rules.is_empty(), allows, "wrong matching rules: {:?}", &explanation);
            }
        }
    }
}

#[test]
fn icmp_passes_between_addresses_that_any_rule_connects() {
    let text = document(r#""grants": [{"src": ["alice@"], "dst": ["tag:server"], "ip": ["tcp:22"]}]"#);
    for (source, verdict) in [("alice@", AccessVerdict::Allowed), ("bob@", AccessVerdict::Denied)] {
        let question = Question::Access { source: source.into(), destination: "4".into(), protocol: "icmp".into() };
        assert!(
            matches!(explain(&text, &world(), &question), Ok(Explanation::Access(found)) if found.verdict == verdict)
        );
    }
}
