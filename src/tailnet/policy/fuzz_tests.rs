//! Fuzz tests for the policy parser.

use super::Policy;
use quorumscale_testing::fuzzing::{Mutation, mutate};

const VALID_POLICIES: [&str; 3] = [
    r#"{
        // Definitions
        "groups": {"group:dev": ["alice@", "bob@"]}, "hosts": {"db": "10.0.0.5", "net": "10.0.0.0/8"},
        "tagOwners": {"tag:server": ["group:dev"]}, "autoApprovers": {"routes": {"10.0.0.0/8": ["tag:server"]}},
        "acls": [{"action": "accept", "src": ["group:dev", "*"], "dst": ["tag:server:22,80-443", "db:*"]},],
        "tests": [{"src": "alice@", "accept": ["tag:server:22"], "deny": ["db:1"]}],
    }"#,
    r#"{"grants": [{"src": ["autogroup:member"], "dst": ["tag:a"], "ip": ["tcp:443"], "app": {"x.org/cap": [{}]}}],
        "ssh": [{"action": "check", "src": ["autogroup:member"], "dst": ["autogroup:self"], "users": ["root"],
                 "checkPeriod": "12h"}], "nodeAttrs": [{"target": ["*"], "attr": ["funnel"]}],
        "postures": {"posture:a": ["node:os == 'linux'"]}, "ipsets": {"ipset:x": ["10.0.0.0/8", "remove 10.1.0.0/16"]}}"#,
    "/* nothing */ {}",
];

#[test]
fn fuzz_policies() {
    let valid = VALID_POLICIES.map(|text| text.as_bytes().to_vec());
    bolero::check!().with_type::<Mutation>().for_each(|input| {
        let _ = Policy::parse(&String::from_utf8_lossy(&mutate(&valid, input)));
    });
}

#[test]
fn unbounded_nesting_is_rejected() {
    for open in ["[", "{\"a\":", "/*"] {
        assert!(Policy::parse(&open.repeat(100_000)).is_err(), "{open}");
    }
}
