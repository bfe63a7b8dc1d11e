use super::*;
use serde_json::json;

#[test]
fn patterns_match_the_whole_text() {
    for (pattern, text, expected) in [
        ("repo:acme/web", "repo:acme/web", true),
        ("repo:acme/web", "repo:acme/web2", false),
        ("repo:acme/*", "repo:acme/web:ref:refs/heads/main", true),
        ("repo:acme/*", "repo:acme2/web", false),
        ("repo:acme/*", "x-repo:acme/web", false),
        ("*:main", "web:main2", false),
        ("a*b*c*d", "a-b-c-d", true),
        ("a*b*c*d", "a-c-b-d", false),
        ("a**", "a", true),
        ("ab*ba", "aba", false),
        ("a.c", "abc", false),
        ("Repo", "repo", false),
    ] {
        assert_eq!(matches_pattern(pattern, text), expected, "{pattern} and {text}");
    }
}

#[test]
fn claim_rules_read_nested_values_and_lists() {
    let payload = json!({
        "iss": "https://ci", "aud": "qs", "exp": 9, "sub": "job", "protected": true, "run": 7, "groups": ["a", "b"],
        "kubernetes.io": {"namespace": "ci", "pod": {"name": "runner-1"}}, "empty": null,
    });
    for (name, pattern, expected) in [
        ("protected", "true", true),
        ("run", "7", true),
        ("groups", "b", true),
        ("groups", "c", false),
        ("kubernetes.io.namespace", "ci", true),
        ("kubernetes.io.pod.name", "runner-*", true),
        ("kubernetes.io", "*", false),
        ("empty", "*", false),
        ("missing", "*", false),
    ] {
        let claims = [(name.into(), pattern.into())].into();
        let trust = TrustRules { issuer: "https://ci".into(), subject: "job".into(), audience: "qs".into(), claims };
        let expected = if expected { Ok("job".into()) } else { Err(WorkloadError::OtherClaim(name.into())) };
        assert_eq!(check_claims(&trust, payload.to_string().as_bytes(), Time(0)), expected, "{name}={pattern}");
    }
}
