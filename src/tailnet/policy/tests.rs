//! Tests for parsing, validating and applying policies.

use super::{CompiledPolicies, Policy, ViewDiff};
use quorumscale_state::*;
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use std::sync::Arc;
use std::time::Duration;

fn tag(name: &str) -> Tag {
    name.parse().expect("valid tag")
}

#[track_caller]
fn error(text: &str) -> String {
    Policy::parse(text).expect_err(text).to_string()
}

/// Returns a state with the given users, each a name and an email address.
pub(super) fn state(users: &[(&str, &str)]) -> State {
    let mut state = State::default();
    run(
        &mut state,
        Command::Bootstrap {
            settings: Settings {
                prefix_v4: Some("100.64.0.0/10".parse().expect("valid prefix")),
                prefix_v6: Some("fd7a:115c:a1e0::/48".parse().expect("valid prefix")),
                allocation: Allocation::Sequential,
                base_domain: String::new(),
                node_expiry: Duration::ZERO,
                ephemeral_timeout: Duration::ZERO,
            },
            keys: ServerKeys {
                cluster_id: String::new(),
                noise_public: MachineKey([1; 32]),
                legacy_public: MachineKey([2; 32]),
                sealed: String::new(),
                wrapped_data_key: String::new(),
                previous_cluster_ids: Vec::new(),
            },
        },
    );
    for (name, email) in users {
        run(
            &mut state,
            Command::CreateUser {
                name: (*name).into(),
                display_name: String::new(),
                email: (*email).into(),
                profile_pic_url: String::new(),
            },
        );
    }
    state
}

pub(super) fn run(state: &mut State, command: Command) {
    let sequence = state.index() + 1;
    let proposal = Proposal {
        format: COMMAND_FORMAT,
        request: RequestId { incarnation: 1, sequence, acknowledged: sequence - 1 },
        deadline: Time(1000),
        time: Time(1),
        idempotency_key: None,
        origin: None,
        envelope: command.into(),
    };
    state.apply(sequence, &proposal).outcome.expect("valid command");
}

pub(super) fn set(state: &mut State, text: &str) {
    run(state, Command::PutPolicy { text: text.into(), author: String::new(), expected_version: None, restores: None });
}

#[test]
fn all_syntax_forms_parse() {
    for text in [
        "",
        "  // nothing\n",
        "{}",
        "{ /* a comment */ \"groups\": {}, }",
        r##"{"ACLs": [{"Action": "accept", "proto": "", "src": ["*"], "dst": ["*:*"], "#ha-meta": {"x": 1}}],}"##,
        r#"{"acls": [], "grants": null}"#,
        r#"{"acls": [{"action": "accept", "proto": "TCP", "src": ["a@"], "dst": ["b@:22,80-90", "[fd7a::1]:443", "fd7a::1:443"]}]}"#,
        r#"{"grants": [{"src": ["*"], "dst": ["*"], "ip": ["*", "tcp:443", "icmp:*", "1-65535"]}]}"#,
        r#"{"grants": [{"src": ["*"], "dst": ["10.0.0.0/8"], "app": {"example.com/cap/x": [{"a": [1, null]}]}}]}"#,
        r#"{"hosts": {"h": "10.1.2.3/8"}, "acls": [{"action": "accept", "src": ["h"], "dst": ["h:*"]}]}"#,
        r#"{"ssh": [{"action": "check", "checkPeriod": "1h30m", "src": ["a@"], "dst": ["autogroup:self"], "users": ["root"]}]}"#,
        r#"{"tagOwners": {"tag:r": []}, "autoApprovers": {"routes": {"10.0.0.0/8": ["tag:r", "a@"]}, "exitNode": ["tag:r"]}}"#,
        r#"{"nodeAttrs": [{"target": ["*"], "attr": ["funnel"]}], "randomizeClientPort": true}"#,
    ] {
        Policy::parse(text).unwrap_or_else(|e| panic!("{text}: {e}"));
    }
}

#[test]
fn unknown_fields_are_rejected_by_name() {
    assert_eq!(
        error("{\n  \"acl\": []\n}"),
        "parsing policy: unknown field: \"acl\"; did you mean \"acls\"? (line 2, column 10)"
    );
    assert!(error(r#"{"acls": [{"action": "accept", "sorc": ["*"]}]}"#).contains("unknown field: \"sorc\""));
    assert!(error(r#"{"groups": {}, "Groups": {}}"#).contains("duplicate field: \"Groups\""));
}

#[test]
fn syntax_is_strict_hujson() {
    assert_eq!(
        error("{\n  \"acls\": ["),
        "parsing policy: parsing HuJSON: hujson: line 2, column 11: Unterminated array"
    );
    for text in
        ["{acls: []}", "{'acls': []}", r#"{"groups": {} "tagOwners": {}}"#, "[]", "null", "{} {}", "{\"a\": 0x1}"]
    {
        assert!(error(text).starts_with("parsing policy: "), "{text}");
    }
    assert!(error(&"[".repeat(100_000)).contains("nesting"));
}

#[test]
fn groups_and_owners_are_checked() {
    for (text, message) in [
        (r#"{"groups": []}"#, "\"groups\" must be an object"),
        (r#"{"groups": {"eng": []}}"#, "group must start with 'group:', got: \"eng\""),
        (r#"{"groups": {"group:a": "alice@"}}"#, "groups[\"group:a\"] must be a list of strings"),
        (r#"{"groups": {"group:a": ["alice"]}}"#, "username must contain @, got: \"alice\""),
        (
            r#"{"groups": {"group:a": ["group:b"]}}"#,
            "groups[\"group:a\"]: \"group:b\": group members cannot be recursive",
        ),
        (r#"{"tagOwners": {"tag:a": ["group:none"]}}"#, "group not defined in policy: \"group:none\""),
        (r#"{"tagOwners": {"tag:a": ["tag:b"]}}"#, "tag \"tag:a\" references undefined tag \"tag:b\""),
        (r#"{"tagOwners": {"tag:1": []}}"#, "tagOwners[\"tag:1\"]: tag names must start with a letter, after 'tag:'"),
        (r#"{"tagOwners": {"web": []}}"#, "tag must start with the string 'tag:'"),
        (r#"{"tagOwners": {"tag:a": ["autogroup:self"]}}"#, "cannot own a tag"),
        (r#"{"tagOwners": {"tag:a": ["alice"]}}"#, "username must contain @, got: \"alice\""),
        (r#"{"tagOwners": {"tag:a": [1]}}"#, "must be a list of strings"),
    ] {
        assert!(error(text).contains(message), "{text}: {}", error(text));
    }
}

#[test]
fn users_groups_and_tags_can_own_tags() {
    let state = state(&[("alice", ""), ("bob", "bob@example.com"), ("carol", "")]);
    let policy = Policy::parse(
        r#"{
            // groups may come after their use
            "tagOwners": {
                "tag:web": ["alice@"],
                "tag:mail": ["bob@example.com"],
                "tag:ops": ["group:ops"],
                "tag:db": ["tag:web", "tag:loop"],
                "tag:loop": ["tag:db"],
                "tag:nobody": [],
            },
            "groups": {"group:ops": ["bob@", "carol@", "gone@"]},
        }"#,
    )
    .expect("valid policy");
    let (alice, bob, carol) = (UserId(1), UserId(2), UserId(3));
    let owners = |name: &str| [alice, bob, carol].map(|user| policy.may_own(&state, user, &tag(name)));
    assert_eq!(owners("tag:web"), [true, false, false]);
    assert_eq!(owners("tag:mail"), [false, true, false]);
    assert_eq!(owners("tag:ops"), [false, true, true]);
    assert_eq!(owners("tag:db"), [true, false, false]);
    assert_eq!(owners("tag:loop"), [true, false, false]);
    assert_eq!(owners("tag:nobody"), [false, false, false]);
    assert_eq!(owners("tag:unknown"), [false, false, false]);
    assert!(policy.defines_tag(&tag("tag:nobody")) && !policy.defines_tag(&tag("tag:unknown")));
}

#[test]
fn ambiguous_user_name_is_rejected() {
    let state = state(&[("eve", "alice"), ("alice", "")]);
    let text = r#"{"tagOwners": {"tag:web": ["alice@"]}}"#;
    let policy = Policy::parse(text).expect("valid policy");
    assert!(!policy.may_own(&state, UserId(1), &tag("tag:web")));
    assert!(!policy.may_own(&state, UserId(2), &tag("tag:web")));
    let error = Policy::check(text, &state).expect_err("ambiguous").to_string();
    assert_eq!(
        error,
        "parsing policy: multiple users found: token \"alice@\" found: eve (id 1), alice (id 2) (line 1, column 28)"
    );
}

#[test]
fn invalid_update_keeps_last_valid_policy() {
    let mut state = state(&[("alice", "")]);
    let policies = CompiledPolicies::default();
    assert!(!policies.in_force(&state).defines_tag(&tag("tag:web")));
    set(&mut state, r#"{"tagOwners": {"tag:web": ["alice@"]}}"#);
    let valid = policies.in_force(&state);
    assert!(valid.defines_tag(&tag("tag:web")));
    assert!(Arc::ptr_eq(&valid, &policies.in_force(&state)), "the compiled policy is cached");
    set(&mut state, "{");
    assert!(policies.in_force(&state).defines_tag(&tag("tag:web")));
    set(&mut state, "{}");
    assert!(!policies.in_force(&state).defines_tag(&tag("tag:web")));
}

/// Returns a state with one user for each name, each with one node.
pub(super) fn tailnet(users: &[&str]) -> State {
    let users: Vec<_> = users.iter().map(|name| (*name, "")).collect();
    let mut state = state(&users);
    for n in 1..=users.len() as u8 {
        register(&mut state, n, Owner::User(UserId(n.into())), Hostinfo::default());
    }
    state
}

/// Registers a node with a new auth key. All of its keys are derived from `seed`, which no other node may have.
pub(super) fn register(state: &mut State, seed: u8, owner: Owner, hostinfo: Hostinfo) {
    let (prefix, hash) = (format!("k{seed}"), SecretHash::of("k"));
    let key = Command::CreatePreAuthKey {
        prefix: prefix.clone(),
        hash,
        owner,
        reusable: false,
        ephemeral: false,
        expiration: None,
        note: Default::default(),
        preapproved: false,
    };
    run(state, key);
    let registration = Registration::new(MachineKey([seed; 32]), NodeKey([seed; 32]), hostinfo, CapVer(142));
    run(state, Command::RegisterWithKey { prefix, hash, registration });
}

#[test]
fn default_policy_allows_all_except_ssh() {
    let state = tailnet(&["alice", "bob"]);
    let policy = CompiledPolicies::default().in_force(&state);
    let (alice, bob) = (state.node(NodeId(1)).expect("node exists"), state.node(NodeId(2)).expect("node exists"));
    assert!(policy.sees(alice, bob));
    let filter = policy.packet_filter(alice);
    assert!(filter.contains(r#""100.64.0.0-100.115.91.255""#), "{filter}");
    assert!(filter.contains(r#""DstPorts":[{"IP":"*","Ports":{"First":0,"Last":65535}}]"#), "{filter}");
    assert_eq!(&*policy.ssh_of(alice.id, Default::default()), r#"{"rules":[]}"#);
}

#[test]
fn access_makes_peers_mutually_visible() {
    let mut state = tailnet(&["alice", "bob", "carol"]);
    set(&mut state, r#"{"acls": [{"action": "accept", "src": ["alice@"], "dst": ["bob@:22"]}]}"#);
    let policies = CompiledPolicies::default();
    let sees = |state: &State, a: u64, b: u64| {
        let node = |id: u64| state.node(NodeId(id)).expect("node exists");
        policies.in_force(state).sees(node(a), node(b))
    };
    assert!(sees(&state, 1, 2) && sees(&state, 2, 1));
    assert!(!sees(&state, 1, 3) && !sees(&state, 3, 2));
    let filter = policies.in_force(&state).packet_filter(state.node(NodeId(1)).expect("node exists"));
    assert_eq!(&*filter, "[]");
    // A rule stays with its user through a rename.
    let update = Command::RenameUser { id: UserId(3), name: "alice2".into() };
    run(&mut state, update);
    set(&mut state, r#"{"acls": [{"action": "accept", "src": ["alice2@"], "dst": ["bob@:22"]}]}"#);
    assert!(sees(&state, 3, 2) && !sees(&state, 1, 2));
    run(&mut state, Command::RenameUser { id: UserId(3), name: "carol".into() });
    assert!(sees(&state, 3, 2));
}

#[test]
fn rule_edit_is_urgent_only_for_affected_nodes() {
    let mut state = tailnet(&["alice", "bob", "carol", "dave"]);
    let policies = CompiledPolicies::default();
    let mut in_force = |rules: [(&str, &str); 2]| {
        let rules = rules.map(|(src, dst)| serde_json::json!({"action": "accept", "src": [src], "dst": [dst]}));
        set(&mut state, &serde_json::json!({ "acls": rules }).to_string());
        policies.in_force(&state)
    };
    let old = in_force([("alice@", "bob@:22"), ("carol@", "dave@:22")]);
    for (first, expected) in [("dave@:80", vec![4]), ("dave@:22", vec![])] {
        let new = in_force([("carol@", first), ("alice@", "bob@:22")]);
        assert_eq!(old.classes.moved(&new.classes).count(), 0);
        let diff = ViewDiff::new(old.clone(), new, std::iter::empty());
        assert_eq!((1..=4).filter(|id| diff.plan(NodeId(*id)).is_urgent).collect::<Vec<_>>(), expected, "{first}");
    }
}

#[test]
fn policy_with_failing_tests_is_rejected() {
    let state = tailnet(&["alice", "bob"]);
    let policy = |tests: &str| {
        format!(r#"{{"acls": [{{"action": "accept", "src": ["alice@"], "dst": ["bob@:22"]}}], "tests": [{tests}]}}"#)
    };
    for valid in [
        r#"{"src": "alice@", "accept": ["bob@:22"], "deny": ["bob@:80"]}"#,
        r#"{"src": "bob@", "deny": ["alice@:22"]}"#,
        r#"{"src": "alice@", "proto": "TCP", "accept": ["bob@:22"]}"#,
        r#"{"src": "alice@", "proto": "sctp", "deny": ["bob@:22"]}"#,
    ] {
        Policy::check(&policy(valid), &state).unwrap_or_else(|e| panic!("{valid}: {e}"));
    }
    // Tests also work for users who have no nodes yet.
    let nodeless = self::state(&[("alice", ""), ("bob", "")]);
    Policy::check(&policy(r#"{"src": "alice@", "accept": ["bob@:22"], "deny": ["bob@:80"]}"#), &nodeless)
        .expect("the tests pass");
    for (invalid, message) in [
        (r#"{"src": "alice@", "accept": ["bob@:80"]}"#, "alice@ -> bob@:80: expected ALLOWED, got DENIED"),
        (
            r#"{"src": "alice@", "deny": ["bob@:22"], "proto": "tcp"}"#,
            "alice@ -> bob@:22 (tcp): expected DENIED, got ALLOWED",
        ),
        (r#"{"src": "alice@"}"#, "needs \"accept\" or \"deny\""),
        (r#"{"src": "alice@", "accept": ["100.64.0.2/32:22"]}"#, "must be a single host, not a CIDR range"),
        (r#"{"src": "alice@", "proto": "ICMP", "accept": ["bob@:22"]}"#, "this protocol has no ports: use port 0"),
        (r#"{"src": "alice@", "proto": "tpc", "accept": ["bob@:22"]}"#, "proto name \"tpc\" not known"),
    ] {
        let error = Policy::check(&policy(invalid), &state).expect_err(invalid).to_string();
        assert!(error.starts_with("test(s) failed") && error.contains(message), "{error}");
    }
}

#[test]
fn ssh_test_requires_source() {
    let text = r#"{"tagOwners": {"tag:a": []}, "sshTests": [{"dst": ["tag:a"], "accept": ["root"]}]}"#;
    let error = Policy::check(text, &State::default()).expect_err(text).to_string();
    assert!(error.starts_with("test(s) failed") && error.contains("must have a non-empty src"), "{error}");
}

#[test]
fn ssh_to_user_node_requires_same_user() {
    for (src, dst, message) in [
        ("tag:a", "autogroup:self", "requires source to contain only users or groups, not tags or autogroup:tagged"),
        ("tag:a", "autogroup:member", "tags in SSH source cannot access autogroup:member (user-owned devices)"),
        ("autogroup:tagged", "alice@", "tags in SSH source cannot access user-owned devices"),
        ("autogroup:tagged", "alice@", "users in dst are only allowed from the same user"),
        ("bob@", "alice@", "users in dst are only allowed from the same user"),
        ("autogroup:member", "alice@", "requires source to contain only that same user"),
    ] {
        let text = format!(
            r#"{{"tagOwners": {{"tag:a": []}},
                "ssh": [{{"action": "accept", "src": ["{src}"], "dst": ["{dst}"], "users": ["root"]}}]}}"#
        );
        assert!(error(&text).contains(message), "{src} -> {dst}: {}", error(&text));
    }
}

#[test]
fn unparsable_policy_fails_closed() {
    let mut state = tailnet(&["alice", "bob"]);
    set(&mut state, r#"{"acls": [{"action": "accept", "src": ["a-newer-kind"], "dst": ["*:*"]}]}"#);
    let policy = CompiledPolicies::default().in_force(&state);
    let (alice, bob) = (state.node(NodeId(1)).expect("node exists"), state.node(NodeId(2)).expect("node exists"));
    assert!(!policy.sees(alice, bob));
    assert_eq!(&*policy.packet_filter(alice), "[]");
}

#[test]
fn attributes_apply_to_their_targets() {
    let mut state = tailnet(&["alice", "bob"]);
    set(
        &mut state,
        r#"{"nodeAttrs": [{"target": ["alice@"], "attr": ["drive:share", "drive:access"]}], "randomizeClientPort": true}"#,
    );
    let policy = CompiledPolicies::default().in_force(&state);
    let of = |id: u64| Vec::from_iter(policy.attributes(state.node(NodeId(id)).expect("node exists")).into_keys());
    assert_eq!(of(1), ["drive:access", "drive:share", "randomize-client-port"]);
    assert_eq!(of(2), ["randomize-client-port"]);
}

#[test]
fn auto_approvers_match_node_owner() {
    let mut state = tailnet(&["alice", "bob"]);
    set(
        &mut state,
        r#"{"tagOwners": {"tag:r": []}, "groups": {"group:g": ["bob@"]},
            "autoApprovers": {"routes": {"10.0.0.0/8": ["tag:r", "group:g"], "0.0.0.0/0": ["tag:r"]}, "exitNode": ["alice@"]}}"#,
    );
    let policy = CompiledPolicies::default().in_force(&state);
    let tailnet = super::tailnet::Tailnet::of(&state, &policy.policy);
    let approves = |owner: &Owner, route: &str| {
        policy.policy.approves(&tailnet, owner, route.parse().expect("valid prefix"), false)
    };
    let (alice, bob) = (Owner::User(UserId(1)), Owner::User(UserId(2)));
    let router = Owner::Tags([tag("tag:r")].into());
    assert!(approves(&router, "10.0.0.0/8") && approves(&router, "10.1.0.0/16") && approves(&bob, "10.1.2.0/24"));
    assert!(
        !approves(&alice, "10.1.0.0/16") && !approves(&router, "192.168.0.0/16") && !approves(&router, "0.0.0.0/0")
    );
    assert!(approves(&alice, "0.0.0.0/0") && approves(&alice, "::/0") && !approves(&bob, "::/0"));
}

#[test]
fn reserved_pool_parses_but_fails_check() {
    for pool in ["100.115.92.0/23", "100.115.93.7/32", "100.100.0.0/16"] {
        let text = format!(r#"{{"nodeAttrs": [{{"target": ["*"], "ipPool": ["{pool}"]}}]}}"#);
        let error = Policy::check(&text, &State::default()).expect_err(pool).to_string();
        assert!(error.contains("ipPool must not overlap reserved Tailscale ranges"), "{error}");
        Policy::parse(&text).unwrap_or_else(|error| panic!("{pool}: {error}"));
    }
}

#[test]
fn ip_pools_apply_to_their_targets() {
    let mut state = tailnet(&["alice", "bob"]);
    let text = r#"{
        "tagOwners": {"tag:web": ["alice@"]},
        "nodeAttrs": [
            {"target": ["alice@"], "ipPool": ["100.81.0.0/16"]},
            {"target": ["tag:web", "100.64.0.1"], "ipPool": ["100.82.0.0/16"], "attr": ["x"]},
            {"target": ["autogroup:member"], "ipPool": ["100.83.0.0/16"]},
        ],
    }"#;
    Policy::check(text, &state).expect("valid policy");
    set(&mut state, text);
    let policy = CompiledPolicies::default().in_force(&state);
    let pools = |owner| policy.ip_pools(&owner).iter().map(ToString::to_string).collect::<Vec<_>>();
    assert_eq!(pools(Owner::User(UserId(1))), ["100.81.0.0/16", "100.83.0.0/16"]);
    assert_eq!(pools(Owner::User(UserId(2))), ["100.83.0.0/16"]);
    assert_eq!(pools(Owner::Tags(["tag:web".parse().expect("valid tag")].into())), ["100.82.0.0/16"]);
    assert_eq!(pools(Owner::Tags(["tag:db".parse().expect("valid tag")].into())), [""; 0]);
}
