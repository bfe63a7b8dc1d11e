//! Tests for custom posture attributes and `attrConfig`.

use super::explain::{Explanation, Question, explain};
use super::tests::{run, set, tailnet};
use super::{CompiledPolicies, Policy};
use quorumscale_state::{Command, NodeId, PostureEdit, PostureSetting, PostureUpdate, State, Time};
use serde_json::{Value, json};
use std::sync::Arc;

const ALICE: NodeId = NodeId(1);
const BOB: NodeId = NodeId(2);

/// Returns a policy that lets alice reach bob if her node meets the condition.
fn policy(condition: &str, more: &str) -> String {
    format!(
        r#"{{"postures": {{"posture:p": ["{condition}"]}}, {more}
            "grants": [{{"src": ["alice@"], "dst": ["bob@"], "ip": ["22"], "srcPosture": ["posture:p"]}}]}}"#
    )
}

fn update(name: &str, value: Value) -> PostureUpdate {
    let setting = |value: Value| PostureSetting { value: value.try_into().expect("a value"), expiry: Some(Time(9000)) };
    [(name.parse().expect("a name"), (!value.is_null()).then(|| setting(value)))].into()
}

fn write(state: &mut State, update: PostureUpdate, by_node: bool) {
    let by_node = by_node.then(|| state.node(ALICE).expect("a node").node_key);
    let (nodes, policy_version) = ([(ALICE, update)].into(), state.policy_version());
    let edit = PostureEdit { nodes, by_node, policy_version, ..PostureEdit::default() };
    run(state, Command::EditPostureAttributes { edit });
}

#[test]
fn conditions_compare_exact_values() {
    let (mut state, policies) = (tailnet(&["alice", "bob"]), CompiledPolicies::default());
    for (condition, value, expected) in [
        ("custom:a == true", json!(true), true),
        ("custom:a == true", json!("true"), false),
        ("custom:a == '5CG123'", json!("5CG123"), true),
        ("custom:a == '5CG123'", json!("5XY999"), false),
        ("custom:a == 5", json!("5"), false),
        ("custom:a IN ['x', 'y']", json!("y"), true),
        ("custom:a != 'x'", Value::Null, false),
        ("custom:a NOT SET", Value::Null, true),
        ("custom:a IS SET", json!(false), true),
        ("custom:a >= 80", json!(100), true),
        ("custom:a >= 80", json!(-90), false),
        ("custom:a < -1", json!(-2), true),
        ("custom:a >= '7.9'", json!("7.10"), true),
        ("custom:A IS SET", json!(1), false),
    ] {
        set(&mut state, &policy(condition, ""));
        policies.in_force(&state);
        write(&mut state, update("custom:a", value.clone()), false);
        assert_eq!(policies.in_force(&state).reach_each_other(ALICE, BOB), expected, "{condition} with {value}");
    }
}

#[test]
fn untested_attribute_keeps_the_view() {
    let (mut state, policies) = (tailnet(&["alice", "bob"]), CompiledPolicies::default());
    set(&mut state, &policy("custom:a IS SET", ""));
    let before = policies.in_force(&state);
    write(&mut state, update("custom:b", json!(1)), false);
    assert!(Arc::ptr_eq(&before, &policies.in_force(&state)));
    set(&mut state, &policy("custom:b IS SET", ""));
    assert!(policies.in_force(&state).reach_each_other(ALICE, BOB));
}

#[test]
fn node_value_needs_current_permission() {
    let (mut state, policies) = (tailnet(&["alice", "bob"]), CompiledPolicies::default());
    let config = r#""attrConfig": {"custom:a": {"type": "bool", "allowSetByNode": true}, "custom:b": {}},"#;
    set(&mut state, &policy("custom:a == true", config));
    let view = policies.in_force(&state);
    for (name, value, expected) in [
        ("custom:a", json!(1), "has the type \"bool\" in the policy's \"attrConfig\", but 1 is a number"),
        ("custom:b", json!(true), "nodes cannot change custom:b"),
        ("custom:c", Value::Null, "nodes cannot change custom:c"),
    ] {
        let error = view.check_attribute_update_by_node(&update(name, value)).expect_err(name).to_string();
        assert!(error.contains(expected), "{error}");
    }
    assert_eq!(view.check_attribute_update_by_node(&update("custom:a", json!(true))), Ok(()));
    write(&mut state, update("custom:a", json!(true)), true);
    assert!(policies.in_force(&state).reach_each_other(ALICE, BOB));

    set(&mut state, &policy("custom:a == true", ""));
    assert!(!policies.in_force(&state).reach_each_other(ALICE, BOB));
    write(&mut state, update("custom:a", json!(true)), false);
    assert!(policies.in_force(&state).reach_each_other(ALICE, BOB));
}

#[test]
fn invalid_syntax_is_rejected() {
    let config = |entry: &str| format!(r#"{{"attrConfig": {{{entry}}}}}"#);
    let typed = r#""attrConfig": {"custom:a": {"type": "bool"}},"#;
    for (text, expected) in [
        (config(r#""node:os": {}"#), "must start with \"custom:\""),
        (config(r#""custom:a": {"type": "boolean"}"#), "\"type\" must be \"string\", \"number\" or \"bool\""),
        (config(r#""custom:a": {"allowSetByNodes": true}"#), "did you mean \"allowSetByNode\""),
        (policy("custom:a-b IS SET", ""), "use only letters, digits, underscores and colons"),
        (policy("custom:a > 0.5", ""), "0.5 must be an integer"),
        (policy("custom:a != 'true'", typed), "but \"true\" is a string"),
    ] {
        let error = Policy::parse(&text).expect_err(&text).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn policy_tests_ignore_stored_values() {
    let mut state = tailnet(&["alice", "bob"]);
    write(&mut state, update("custom:a", json!(90)), false);
    let tests = r#""tests": [
        {"src": "alice@", "deny": ["bob@:22"]},
        {"src": "alice@", "srcPostureAttrs": {"custom:a": 79}, "deny": ["bob@:22"]},
        {"src": "alice@", "srcPostureAttrs": {"custom:a": 80}, "accept": ["bob@:22"]}],"#;
    Policy::check(&policy("custom:a >= 80", tests), &state).expect("the tests should pass");
    assert!(Policy::check(&policy("custom:a > 80", tests), &state).expect_err("a failed test").is_failed_test());
}

#[test]
fn explanation_names_condition_and_expiry() {
    let mut state = tailnet(&["alice", "bob"]);
    let ssh = r#""ssh": [{"action": "accept", "src": ["alice@"], "dst": ["tag:s"], "users": ["root"],
        "srcPosture": ["posture:p"]}], "tagOwners": {"tag:s": []},"#;
    let text = policy("custom:a >= 80", ssh).replace("bob@", "tag:s");
    run(&mut state, Command::SetTags { id: BOB, tags: ["tag:s".parse().expect("a tag")].into(), policy_version: 0 });
    let name = state.node(ALICE).expect("a node").given_name.clone();
    let questions = [
        Question::Access { source: "1".into(), destination: "2:22".into(), protocol: String::new() },
        Question::Ssh { source: "1".into(), destination: "root@2".into() },
    ];
    let unmet = |actual: &str| {
        format!(
            "the rule matches, but {name} does not meet posture:p (it requires custom:a >= 80, and the attribute is \
             {actual})"
        )
    };
    let expires = format!("the attribute custom:a of {name} expires at 1970-01-01T00:00:09Z");
    for (value, expected) in [(Value::Null, unmet("not set")), (json!(7), unmet("7")), (json!(80), expires)] {
        write(&mut state, update("custom:a", value), false);
        for question in &questions {
            let (misses, notes) = match explain(&text, &state, question) {
                Ok(Explanation::Access(found)) => (found.near_misses, found.notes),
                Ok(Explanation::Ssh(found)) => (found.near_misses, found.notes),
                other => panic!("{other:?}"),
            };
            let notes = notes.into_iter().filter(|note| note.contains("custom:a"));
            let lines: Vec<_> = misses.into_iter().map(|miss| miss.why).chain(notes).collect();
            assert_eq!(lines, [expected.as_str()], "{question:?}");
        }
    }
}
