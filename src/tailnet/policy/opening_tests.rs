//! Tests the edits that would open access without a visible rule.

use super::Policy;
use super::tests::{set, tailnet};

#[test]
fn removing_the_last_section_of_rules_is_refused() {
    let (mut state, only_groups) = (tailnet(&["ann"]), r#"{"groups": {"group:a": ["ann@"]}}"#);
    set(&mut state, r#"{"grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"]}]}"#);
    assert!(Policy::check(only_groups, &state).is_ok());
    set(&mut state, r#"{"grants": [{"src": ["*"], "dst": ["*"], "ip": ["22"]}]}"#);
    for text in [only_groups, "{}", "{\n// \"grants\": []\n}"] {
        assert!(Policy::check(text, &state).unwrap_err().0.contains("would allow all traffic"), "{text}");
    }
}

#[test]
fn carriage_return_does_not_end_a_comment() {
    let (state, rule) = (tailnet(&["ann"]), r#"{"src": ["*"], "dst": ["*"], "ip": ["*"]}"#);
    let hidden = format!("{{\"grants\": [ // note\r{rule},\n]}}");
    for policy in [Policy::check(&hidden, &state), Policy::parse(&hidden)] {
        assert_eq!(policy.unwrap().rules.unwrap().len(), 0);
    }
    for text in [hidden.replace('\n', ""), "{ // note\r\"grants\": []\n}".into()] {
        assert!(Policy::check(&text, &state).unwrap_err().0.contains("carriage return"), "{text:?}");
    }
}

#[test]
fn stored_policy_with_carriage_returns_stays_closed() {
    for text in ["// note\r{\"grants\": []}\r", "// note\r{\"grants\": []}\n", "{ // note\r\"grants\": []\n}"] {
        assert!(Policy::parse(text).unwrap().rules.is_some(), "{text:?}");
    }
}
