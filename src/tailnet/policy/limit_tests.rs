//! Tests the size and work limits by counting entries and steps instead of measuring time.

use super::comparison::{Comparison, compare_within};
use super::explain::{Explanation, Question, explain, explain_within, trials, trials_within};
use super::tests::{run, tailnet};
use super::{Budget, Cancellation, CompiledPolicies, Policy, PolicyError};
use quorumscale_state::{Command, NodeId, State};
use serde_json::{Map, Value, json};
use std::sync::Arc;

/// Returns addresses that cannot be merged into prefixes.
fn addresses(count: usize) -> Vec<String> {
    (0..count).map(|n| format!("10.{}.{}.{}", n >> 15, n >> 7 & 255, (n & 127) * 2)).collect()
}

fn list<T: Into<Value>>(count: usize, item: impl Fn(usize) -> T) -> Value {
    (0..count).map(item).collect()
}

fn object(count: usize, member: impl Fn(usize) -> (String, Value)) -> Map<String, Value> {
    (0..count).map(member).collect()
}

fn ports(count: usize) -> String {
    (0..count).map(|n| (2 * n + 1).to_string()).collect::<Vec<_>>().join(",")
}

/// Returns a policy with the 900 addresses of `ipset:a`.
fn with_ipset(mut policy: Value) -> Value {
    policy["ipsets"]["ipset:a"] = json!(addresses(900));
    policy
}

fn check(policy: &Value) -> Result<Policy, PolicyError> {
    Policy::check(&policy.to_string(), &State::default())
}

fn compare(before: &str, after: &str, state: &State, budget: &Budget) -> Result<Comparison, PolicyError> {
    compare_within(before.into(), after, Policy::parse_submitted(after, state)?, state, &[], budget)
}

fn access(source: &str, destination: &str) -> Question {
    Question::Access { source: source.into(), destination: destination.into(), protocol: String::new() }
}

#[test]
fn repeating_an_ipset_does_not_grow_a_rule() {
    let size = |times| {
        let (src, dst) = (vec!["ipset:a"; times], vec!["ipset:a:80"; times]);
        let acls = json!([{"action": "accept", "src": src, "dst": dst}]);
        let grants = json!([{"src": src, "dst": src, "ip": ["80"]}]);
        check(&with_ipset(json!({"acls": acls, "grants": grants}))).expect("a valid policy").size
    };
    assert_eq!(size(10_000), size(1));
}

#[test]
fn rules_share_equal_sources() {
    let rules = list(2000, |n| json!({"src": ["ipset:a"], "dst": ["*"], "ip": [(n + 1).to_string()]}));
    let policy = check(&with_ipset(json!({"grants": rules}))).expect("a valid policy");
    assert!(policy.size < 20_000, "{}", policy.size);
    assert_eq!(super::program::Program::new(&policy).sources.len(), 1);
}

#[test]
fn renamed_ipsets_share_their_ranges() {
    let sets = object(2000, |n| (format!("ipset:{n}"), json!(["ipset:a"])));
    let policy = check(&with_ipset(json!({"ipsets": sets}))).expect("a valid policy");
    assert_eq!(policy.size, 900);
    assert!(Arc::ptr_eq(&policy.names.ipsets["ipset:a"], &policy.names.ipsets["ipset:7"]));
}

#[test]
fn oversized_policies_are_rejected_by_rule() {
    let tags = object(1000, |n| (format!("tag:t{n}"), json!([])));
    let posture = json!({"posture:p": [format!("node:os IN [{}]", vec!["'x'"; 2000].join(","))]});
    let ssh = json!({"action": "accept", "src": ["a@"], "dst": ["a@"], "users": ["a"], "srcPosture": ["posture:p"]});
    let grant = |dst: Value, more: Value| {
        let mut grant = json!({"src": ["*"], "dst": dst, "ip": ["80"]});
        more.as_object().into_iter().flatten().for_each(|(name, value)| grant[name] = value.clone());
        json!({"tagOwners": tags, "grants": [grant]})
    };
    let many = json!(addresses(5000));
    let cases = [
        ("grants[0]", grant(many.clone(), json!({"ip": [ports(300)]}))),
        ("grants[0]", grant(many.clone(), json!({"ip": list(250, |n| format!("{}:*", n + 1))}))),
        ("grants[0]", grant(many.clone(), json!({"via": Vec::from_iter(tags.keys())}))),
        ("grants[0]", grant(many, json!({"app": {"example.com/cap/a": ["x".repeat(20_000)]}}))),
        (
            "acls[0]",
            with_ipset(
                json!({"acls": [{"action": "accept", "src": ["*"], "dst": [format!("ipset:a:{}", ports(2000))]}]}),
            ),
        ),
        (
            "grants[551]",
            with_ipset(json!({"grants": vec![json!({"src": ["*"], "dst": ["ipset:a"], "ip": ["80"]}); 600]})),
        ),
        (
            "grants[",
            with_ipset(
                json!({"grants": list(600, |n| json!({"src": ["ipset:a", format!("u{n}@")], "dst": ["*"], "ip": ["80"]}))}),
            ),
        ),
        (
            "ipsets[",
            with_ipset(json!({"ipsets": object(1200, |n| (format!("ipset:{n}"), json!(["ipset:a", "11.0.0.1"])))})),
        ),
        (
            "grants[",
            json!({"postures": posture, "defaultSrcPosture": ["posture:p"], "grants": vec![json!({"src": ["*"], "dst": ["*"], "ip": ["80"]}); 600]}),
        ),
        ("ssh[500]", json!({"postures": posture, "ssh": vec![ssh; 600]})),
        ("tests[0]", json!({"tests": [{"src": "x".repeat(64_000), "accept": vec!["a@:1"; 1100]}]})),
        ("sshTests[0]", json!({"sshTests": [{"src": "a@", "dst": vec!["a@"; 1100], "accept": vec!["a"; 1100]}]})),
    ];
    for (rule, policy) in cases {
        let error = check(&policy).expect_err(rule).to_string();
        assert!(error.starts_with(&format!("parsing policy: {rule}")), "{rule}: {error}");
        assert!(error.contains("more than 1000000 entries") && error.contains("use port ranges"), "{error}");
    }
}

#[test]
fn stored_policies_skip_size_limit() {
    let rules = json!([
        {"src": ["alice@"], "dst": ["bob@"], "ip": ["22"]},
        {"src": ["*"], "dst": ["ipset:a"], "ip": [ports(1200)]},
    ]);
    let (text, mut state) = (with_ipset(json!({"grants": rules})).to_string(), tailnet(&["alice", "bob"]));
    assert!(Policy::check(&text, &state).is_err());
    let put = |text: &str| Command::PutPolicy {
        text: text.into(),
        author: String::new(),
        expected_version: None,
        restores: None,
    };
    run(&mut state, put(&text));
    let view = CompiledPolicies::default().in_force(&state);
    assert_eq!(view.open_ports(NodeId(1), NodeId(2)), [(None, 22..=22)]);
    let explained = explain(&text, &state, &access("alice@", "bob@:22"));
    assert!(matches!(&explained, Ok(Explanation::Access(answer)) if answer.allowed == 1), "{explained:?}");
    run(&mut state, put("{}"));
    Policy::check(&text, &state).expect("a stored policy can be restored");
}

#[test]
fn group_names_are_limited_in_new_policies() {
    let policy = |length: usize| json!({"groups": {format!("group:{}", "g".repeat(length)): ["alice@"]}, "acls": []});
    check(&policy(1024)).expect("the name is within the limit");
    let error = check(&policy(1025)).expect_err("the name is too long").to_string();
    assert!(error.contains("the limit is 1024"), "{error}");
    Policy::parse(&policy(1025).to_string()).expect("a stored policy loads");
}

#[test]
fn only_the_active_policy_may_have_too_many_names() {
    let text = format!("{{\"acls\": []}} // {}", list(100_001, |n| format!("u{n}@")));
    let assert_refused = |state: &State| {
        for result in [Policy::check(&text, state), Policy::check_first(&text, state)] {
            let error = result.expect_err("there are too many names").to_string();
            assert!(error.contains("more than 100000 distinct"), "{error}");
        }
    };
    let put = |text: &str| Command::PutPolicy {
        text: text.into(),
        author: String::new(),
        expected_version: None,
        restores: None,
    };
    let mut state = tailnet(&["alice", "bob"]);
    assert_refused(&state);
    run(&mut state, put(&text));
    Policy::parse(&text).expect("a stored policy loads");
    Policy::check(&text, &state).expect("the active policy stays valid");
    run(&mut state, put("{}"));
    assert_refused(&state);
}

#[test]
fn errors_are_short_and_count_omissions() {
    let long = "x".repeat(100_000);
    let cases = [
        (json!({"groups": {format!("group:{long}"): vec!["group:a"; 5000]}}), "and 4981 more"),
        (json!({"tagOwners": object(5000, |n| (format!("t{n}"), json!([])))}), "and 4980 more"),
        (json!({long.clone(): []}), "bytes omitted]"),
        (json!({"acls": [{"action": "accept", "src": [format!("user:*@{long}")], "dst": []}]}), "bytes omitted]"),
        (
            json!({"acls": [], "tests": [{"src": "1.1.1.1", "accept": list(5000, |n| format!("1.1.1.2:{}", n + 1))}]}),
            "and 4980 more",
        ),
    ];
    for (policy, part) in cases {
        let error = check(&policy).expect_err(part).to_string();
        assert!(
            error.len() < 45_000 && error.contains(part),
            "error of {} bytes is too long or lacks {part:?}",
            error.len()
        );
    }
}

/// Returns a policy in which every section has `n` entries, and all rules name one group of `n` users.
fn uniform(n: usize, port: usize) -> String {
    let tag = |k: usize| format!("tag:t{}", k % 4);
    json!({
        "groups": {"group:g": list(n, |k| if k == 0 { "alice@".into() } else { format!("u{k}@") })},
        "tagOwners": object(4, |k| (tag(k), list(n, |_| "group:g"))),
        "grants": list(n, |k| json!({"src": ["group:g"], "dst": [tag(k)], "ip": [(port + k).to_string()]})),
        "ssh": list(n, |k| json!({"action": "accept", "src": ["group:g"], "dst": [tag(k)], "users": [format!("l{k}")]})),
        "nodeAttrs": list(n, |k| json!({"target": ["group:g"], "attr": [format!("a{k}")]})),
        "tests": [{"src": "group:g", "accept": [format!("tag:t0:{port}")], "deny": ["bob@:1"]}],
        "sshTests": [{"src": "group:g", "dst": ["tag:t0"], "accept": ["l0"], "deny": ["root"]}],
    })
    .to_string()
}

#[test]
fn work_is_linear_in_the_policy() {
    let state = tailnet(&["alice", "bob"]);
    let steps = |n| {
        let (text, budgets) = (uniform(n, 1000), [(); 3].map(|()| Budget::of(&state)));
        Policy::check_within(&text, &state, &budgets[0]).expect("a valid policy");
        assert_eq!(trials_within(&text, &state, &budgets[1]).expect("tests run").passed, 4);
        assert!(compare(&text, &uniform(n, 9000), &state, &budgets[2]).expect("comparison succeeds").is_complete);
        budgets.map(|budget| budget.steps())
    };
    for (small, large) in steps(100).into_iter().zip(steps(1000)) {
        assert!(large <= 11 * small, "{small} steps, then {large}");
    }
}

#[test]
fn test_work_is_linear_in_the_nodes() {
    let text = json!({
        "grants": [{"src": ["autogroup:member"], "dst": ["autogroup:member"], "ip": ["22"]}],
        "tests": [{"src": "autogroup:member", "accept": vec!["autogroup:member:22"; 100]}],
    });
    let steps = |nodes: usize| {
        let names: Vec<String> = (0..nodes).map(|n| format!("u{n}")).collect();
        let state = tailnet(&names.iter().map(String::as_str).collect::<Vec<_>>());
        let budget = Budget::of(&state);
        Policy::check_within(&text.to_string(), &state, &budget).expect("the tests pass");
        budget.steps()
    };
    let (small, large) = (steps(20), steps(200));
    assert!(large <= 10 * small, "{small} steps, then {large}");
}

#[test]
fn every_operation_stops_at_its_budget() {
    let (state, text) = (tailnet(&["alice", "bob"]), uniform(100, 1000));
    let canceled = || {
        let cancellation = Cancellation::default();
        cancellation.cancel();
        Budget::new(&state, cancellation)
    };
    let budgets: [(&dyn Fn() -> Budget, &str); 3] = [
        (&|| Budget::with_limits(10, 1 << 30), "exceeds the limit of 10 evaluation steps"),
        (&|| Budget::with_limits(1 << 30, 0), "exceeds the limit of 0 MiB of memory"),
        (&canceled, "canceled"),
    ];
    for (budget, reason) in budgets {
        let checked = Policy::check_within(&text, &state, &budget()).expect_err(reason);
        assert!(checked.0.starts_with("running tests[0]: ") && checked.0.contains(reason), "{checked}");
        assert!(!checked.is_failed_test());
        assert_eq!(trials_within(&text, &state, &budget()), Err(checked));
        assert!(!compare("{}", &text, &state, &budget()).expect("both are valid").is_complete);
        for question in [
            access("alice@", "tag:t0:1000"),
            Question::Ssh { source: "alice@".into(), destination: "l0@tag:t0".into() },
            Question::Route { prefix: "10.0.0.0/8".into(), node: "1".into() },
        ] {
            let error = explain_within(&text, &state, &question, &budget()).expect_err(reason).to_string();
            assert!(error.contains(reason) && error.contains("query individual nodes"), "{error}");
        }
    }
}

#[test]
fn products_of_classes_and_rules_are_counted() {
    let n = 1000;
    let policy = json!({
        "tagOwners": object(n, |k| (format!("tag:t{k}"), json!([]))),
        "grants": list(n, |k| json!({"src": [format!("tag:t{k}")], "dst": ["*"], "ip": ["80"]})),
        "tests": [{"src": "tag:t0", "accept": ["tag:t1:80"]}],
    });
    let budget = Budget::with_limits(1 << 30, 4 << 20);
    let error = Policy::check_within(&policy.to_string(), &State::default(), &budget)
        .expect_err("rule lists exceed the memory limit");
    assert!(error.0.contains("limit of 4 MiB"), "{error}");
}

#[test]
fn products_of_nodes_and_test_attributes_are_counted() {
    let attributes = object(2000, |n| (format!("custom:a{n}"), json!(true)));
    let policy = json!({
        "tagOwners": object(500, |n| (format!("tag:t{n}"), json!([]))),
        "postures": {"posture:p": ["custom:a0 == true"]},
        "grants": [{"src": ["tag:t0"], "dst": ["tag:t1"], "ip": ["80"], "srcPosture": ["posture:p"]}],
        "tests": [{"src": "tag:t0", "srcPostureAttrs": attributes, "accept": ["tag:t1:80"]}],
    });
    let budget = Budget::with_limits(1 << 30, 1 << 30);
    Policy::check_within(&policy.to_string(), &State::default(), &budget).expect("a valid policy");
    assert!(budget.steps() > 500 * 2000, "{}", budget.steps());
}

#[test]
fn names_in_recorded_ssh_rules_are_counted() {
    let (nodes, tags) = (40, 300);
    let users: Vec<String> = (0..nodes).map(|n| format!("u{n}")).collect();
    let mut state = tailnet(&users.iter().map(String::as_str).collect::<Vec<_>>());
    for n in 1..=nodes {
        let (tag, policy_version) = (format!("tag:t{n}").parse().expect("valid tag"), state.policy_version());
        run(&mut state, Command::SetTags { id: NodeId(n as u64), tags: [tag].into(), policy_version });
    }
    let steps = |policy: &Value| {
        let question = Question::Ssh { source: "autogroup:tagged".into(), destination: "root@autogroup:tagged".into() };
        let budget = Budget::with_limits(1 << 30, 1 << 30);
        explain_within(&policy.to_string(), &state, &question, &budget).expect("query succeeds");
        budget.steps()
    };
    let names = list(tags, |k| format!("tag:t{k}"));
    let mut policy = json!({
        "tagOwners": object(tags, |k| (format!("tag:t{k}"), json!([]))),
        "ssh": [{"action": "accept", "src": names, "dst": names, "users": ["root"]}],
    });
    let unrecorded = steps(&policy);
    // With a recorder, the query looks for the deciding rule of every pair of classes.
    policy["ssh"][0]["recorder"] = json!(["tag:t1"]);
    assert!(steps(&policy) >= unrecorded + nodes * (nodes - 1) * 2 * tags);
}

#[test]
fn long_chains_of_tag_owners_are_counted() {
    let owners = object(300, |k| {
        (
            format!("tag:t{k}"),
            if k == 0 { list(299, |k| format!("tag:t{}", k + 1)) } else { json!([format!("tag:t{}", k - 1)]) },
        )
    });
    let (text, state) = (json!({"tagOwners": owners}).to_string(), tailnet(&["alice"]));
    let question = Question::Tag { tag: "tag:t0".into(), user: "alice".into() };
    let budget = Budget::with_limits(100_000, 1 << 30);
    assert!(explain_within(&text, &state, &question, &budget).is_err());
    assert!(budget.steps() < 120_000, "{}", budget.steps());
}

/// The large policy of `benches/policy.rs`, with 500 tests. An unoptimized build uses a fifth of the rules and tests.
#[test]
fn large_realistic_policy_fits_budget() {
    let (rules, tests) = if cfg!(debug_assertions) { (400, 100) } else { (2000, 500) };
    let source =
        |n: usize| if n % 4 == 3 { format!("tag:t{}", n * 7 % 1000) } else { format!("group:g{}", n * 3 % 500) };
    let destination = |n: usize| format!("tag:t{}:443", n * 13 % 1000);
    let policy = json!({
        "groups": object(500, |n| (format!("group:g{n}"), list(4, |m| format!("u{}@", (n * 2 + m * 51) % 200)))),
        "tagOwners": object(1000, |n| (format!("tag:t{n}"), json!([]))),
        "acls": list(rules, |n| json!({"action": "accept", "src": [source(n)], "dst": [destination(n)]})),
        "tests": list(tests, |n| json!({"src": source(n), "accept": [destination(n)], "deny": ["tag:t1:22"]})),
    });
    let names: Vec<String> = (0..200).map(|n| format!("u{n}")).collect();
    let (text, state) = (policy.to_string(), tailnet(&names.iter().map(String::as_str).collect::<Vec<_>>()));
    assert_eq!(trials(&text, &state).expect("tests run").passed, 2 * tests);
    let budgets = [(); 3].map(|()| Budget::of(&state));
    assert!(compare(&text, &text.replace(":443", ":8443"), &state, &budgets[0]).expect("valid policies").is_complete);
    explain_within(&text, &state, &access("autogroup:member", "tag:t0:443"), &budgets[1]).expect("query succeeds");
    let route = Question::Route { prefix: "0.0.0.0/0".into(), node: "1".into() };
    explain_within(&text, &state, &route, &budgets[2]).expect("query succeeds");
    let steps = budgets.map(|budget| budget.steps());
    assert!(steps.iter().all(|steps| *steps < 70_000_000), "{steps:?}");
}
