//! Tests for the errors and warnings of a submitted policy.

use super::tests::{set, state};
use super::{Budget, CompiledPolicies, Diagnosis, Policy};
use quorumscale_state::State;

fn diagnose(text: &str, state: &State) -> Diagnosis {
    Policy::diagnose(text, state, &Budget::of(state))
}

#[test]
fn warns_about_unusable_funnel_ports() {
    for (ports, warnings) in [("443", 0), ("80,8000-9000", 0), ("80", 1), ("https", 1), ("", 1)] {
        let attributes = ["funnel".to_owned(), format!("https://tailscale.com/cap/funnel-ports?ports={ports}")];
        let text = serde_json::json!({"grants": [], "nodeAttrs": [{"target": ["*"], "attr": attributes}]});
        let policy = diagnose(&text.to_string(), &State::default()).policy.unwrap();
        let about_funnel = policy.warnings().iter().filter(|warning| warning.message.contains("funnel"));
        assert_eq!(about_funnel.count(), warnings, "{ports}");
    }
}

/// Returns a policy with one app connector entry.
fn with_app(fields: &str) -> String {
    format!(
        r#"{{"tagOwners": {{"tag:connector": []}},
            "nodeAttrs": [{{"target": ["*"], "app": {{"tailscale.com/app-connectors": [{{"name": "a", {fields}}}]}}}}]}}"#
    )
}

#[test]
fn all_errors_are_reported_in_order() {
    let text = r#"{
  "grant": [],
  "acls": [
    {"action": "accept", "src": ["tag:sever", "server"], "dst": ["db:22", "*:0"], "prot": "tcp"},
    {"action": "accept", "src": ["user:*@exampel.com"], "dst": ["autogroup:interent:*"]},
  ],
  "tagOwners": {"tag:server": ["group:opps", "alcie@"]},
  "groups": {"group:ops": ["bob"]},
  "hosts": {"db": "10.0.0"},
}"#;
    let diagnosis = diagnose(text, &state(&[("alice", "alice@example.com")]));
    let expected = [
        (2, 12, "unknown field: \"grant\"; did you mean \"grants\"?"),
        (4, 34, "src=tag not found: \"tag:sever\"; did you mean \"tag:server\"?"),
        (4, 47, "did you mean \"tag:server\"?"),
        (4, 75, "first port must be >0, or use '*' for wildcard"),
        (4, 91, "unknown field: \"prot\"; did you mean \"proto\"?"),
        (5, 34, "did you mean \"example.com\"?"),
        (5, 65, "did you mean \"autogroup:internet\"?"),
        (7, 32, "did you mean \"group:ops\"?"),
        (8, 28, "use \"bob@\" for the user \"bob\""),
        (9, 19, "hostname \"db\" address \"10.0.0\""),
    ];
    let message = diagnosis.policy.expect_err("invalid policy").to_string();
    assert_eq!((diagnosis.errors.len(), message.lines().count()), (expected.len(), expected.len()), "{message}");
    for (error, (line, column, end)) in diagnosis.errors.iter().zip(expected) {
        assert!(error.message.ends_with(end) && (error.line, error.column) == (Some(line), Some(column)), "{error}");
    }
    let warnings: Vec<_> = diagnosis.warnings.iter().map(ToString::to_string).collect();
    assert_eq!(warnings, ["user \"alcie@\" does not exist; did you mean \"alice@\"? (line 7, column 46)"]);
}

#[test]
fn syntax_errors_and_failed_tests_have_positions() {
    let state = state(&[("alice", "")]);
    let syntax = diagnose("{\n  \u{201c}acls\u{201d}: []}", &state).errors.remove(0);
    assert!(syntax.message.contains("typographic quotes") && syntax.line == Some(2), "{syntax}");
    let fenced = diagnose("```json\n{}\n```", &state).errors.remove(0);
    assert!(fenced.message.contains("code fence"), "{fenced}");
    let diagnosis =
        diagnose("{\"acls\": [],\n \"tests\": [{\"src\": \"alice@\", \"accept\": [\"10.0.0.1:1\"]}]}", &state);
    assert!(diagnosis.policy.is_err_and(|error| error.is_failed_test()));
    let failure = &diagnosis.errors[0];
    assert_eq!((failure.line, failure.column, failure.subject.as_deref()), (Some(2), Some(12), Some("alice@")));
}

#[test]
fn entries_without_effect_get_one_warning() {
    let grant = |fields: &str| format!(r#"{{"tagOwners": {{"tag:a": []}}, "grants": [{{"ip": ["*"], {fields}}}]}}"#);
    let ssh = |fields: &str| {
        format!(r#"{{"ssh": [{{"action": "accept", "src": ["alice@"], "dst": ["autogroup:self"], {fields}}}]}}"#)
    };
    let attrs = |fields: &str| format!(r#"{{"nodeAttrs": [{{"target": ["*"], {fields}}}]}}"#);
    for (text, expected) in [
        (grant(r#""src": ["bob@", "bob@"], "dst": ["*"]"#), "user \"bob@\" does not exist"),
        (grant(r#""src": ["autogroup:shared"], "dst": ["autogroup:internet"]"#), "cannot be shared"),
        (grant(r#""src": ["*"], "dst": ["autogroup:it-admin"]"#), "matches no users"),
        (grant(r#""src": ["*"]"#), "\"dst\" is empty"),
        (grant(r#""src": ["*"], "dst": ["*"], "via": ["tag:a"]"#), "\"via\" applies only to subnets"),
        (ssh(r#""users": ["autogroup:non-root"]"#), "matches no local account"),
        (attrs(r#""attr": ["randomise-client-port"]"#), "did you mean \"randomize-client-port\"?"),
        (attrs(r#""attr": ["mullvad"]"#), "nodes add-wireguard"),
        (attrs(r#""attr": []"#), "no effect"),
        (attrs(r#""app": {"tailscale.com/app-connector": []}"#), "did you mean \"tailscale.com/app-connectors\"?"),
        (with_app(r#""connectors": ["tag:connector"], "presetAppID": "github""#), "list the app's \"domains\""),
        (with_app(r#""connectors": ["*"], "domains": ["a.example"], "route": []"#), "did you mean \"routes\"?"),
        (with_app(r#""domains": ["a.example"]"#), "without \"connectors\""),
        (with_app(r#""connectors": ["*"]"#), "without \"domains\" or \"routes\""),
        (
            with_app(r#""connectors": ["tag:connector"], "domains": ["a.example"]"#).replace("[\"*\"]", "[\"alice@\"]"),
            "is not in \"target\"",
        ),
        (r#"{"tagOwners": {"tag:a": ["autogroup:tagged"]}}"#.into(), "no effect as a tag owner"),
        (
            r#"{"tagOwners": {"tag:a": []}, "autoApprovers": {"services": {"tag:a": ["alice@"]}}}"#.into(),
            "only tagged nodes can host",
        ),
        (r#"{"services": {}}"#.into(), "define services with"),
        (r#"{"attrConfig": {"custom:a": {"broadcastToPeers": ["*"]}}}"#.into(), "\"broadcastToPeers\" has no effect"),
        (with_app(r#""connectors": ["*"], "routes": ["192.0.2.1/24"]"#), "host bits set; use \"192.0.2.0/24\""),
        (r#"{"derpMap": {"OmitDefaultRegions": true}}"#.into(), "no effect unless"),
        (r#"{"extraDNSRecords": [{"Name": "a.example", "Type": "TXT", "Value": "b"}]}"#.into(), "only resolve A"),
    ] {
        let policy = Policy::check(&text, &state(&[("alice", "")])).unwrap_or_else(|error| panic!("{text}: {error}"));
        let warnings = policy.warnings();
        assert!(matches!(warnings, [only] if only.message.contains(expected)), "{text}: {warnings:?}");
    }
}

#[test]
fn offline_check_does_not_warn_about_users() {
    let policy = Policy::check_first(r#"{"groups": {"group:a": ["alice@"]}}"#, &State::default());
    assert_eq!(policy.expect("valid policy").warnings(), []);
}

#[test]
fn new_errors_are_warnings_once_stored() {
    let capitals = r#"{"grants": [{"src": ["user:*@EXAMPLE.COM"], "dst": ["*"], "ip": ["*"]}]}"#;
    for (text, expected) in [
        (with_app(r#""connectors": ["tag:conector"], "domains": ["a.example"]"#), "did you mean \"tag:connector\"?"),
        (with_app(r#""connectors": ["alice@"], "domains": ["a.example"]"#), "must be a tag"),
        (with_app(r#""connectors": ["*"], "routes": ["ipset:x"]"#), "route \"ipset:x\" is not a prefix"),
        (with_app(r#""connectors": ["*"], "routes": ["192.0.2.1"]"#), "is not a prefix"),
        (with_app(r#""connectors": ["*"], "routes": ["192.0.2.0/08"]"#), "is not a prefix"),
        (with_app(r#""connectors": ["*"], "domains": ["https://a.example"]"#), "is not valid"),
        (with_app(r#""connectors": ["*"], "domains": "a.example""#), "must be a list of strings"),
        (capitals.into(), "EXAMPLE.COM is not associated with this Tailnet"),
    ] {
        let mut state = state(&[("alice", "alice@example.com")]);
        let error = Policy::check(&text, &state).expect_err(&text).to_string();
        assert!(error.contains(expected) && error.lines().count() == 1, "{error}");
        set(&mut state, &text);
        Policy::parse(&text).expect("a stored policy loads");
        let policy = Policy::check(&text, &state).expect("a stored policy can be restored");
        assert!(policy.warnings()[0].message.contains(expected), "{:?}", policy.warnings());
    }
}

#[test]
fn stored_app_omits_values_that_break_clients() {
    let mut state = super::tests::tailnet(&["alice"]);
    set(&mut state, &with_app(r#""Connectors": ["*"], "routes": ["ipset:x", "192.0.2.0/24", 7], "domains": "a""#));
    let node = state.nodes().next().expect("a node");
    let attributes = CompiledPolicies::default().in_force(&state).attributes(node);
    let expected = serde_json::json!({"name": "a", "connectors": ["*"], "routes": ["192.0.2.0/24"], "domains": []});
    assert_eq!(attributes["tailscale.com/app-connectors"], [expected]);
}

#[test]
fn attribute_that_stops_clients_is_rejected_and_never_sent() {
    let text = r#"{"nodeAttrs": [{"target": ["*"], "attr": ["drive:share", "https://tailscale.com/cap/data-plane-audit-logs"]}]}"#;
    let mut state = super::tests::tailnet(&["alice"]);
    assert!(Policy::check(text, &state).is_err_and(|error| error.to_string().contains("shuts down clients")));
    set(&mut state, text);
    let attributes = CompiledPolicies::default().in_force(&state).attributes(state.nodes().next().expect("a node"));
    assert_eq!(attributes.keys().collect::<Vec<_>>(), ["drive:share"]);
}

#[test]
fn invisible_character_in_a_name_is_refused_except_in_files_and_stored_policies() {
    for (section, name) in [("tagOwners", "tag:web\u{200b}"), ("groups", "group:o\u{200b}ps")] {
        let text = format!(r#"{{"grants": [], "{section}": {{"{name}": []}}}}"#);
        let error = diagnose(&text, &State::default()).policy.unwrap_err().to_string();
        assert!(error.contains("invisible character U+200B"), "{error}");
        assert!(Policy::parse(&text).is_ok(), "{text}");
        let from_file = Policy::check(&text, &State::default()).unwrap();
        assert!(from_file.warnings().iter().any(|warning| warning.message.contains("U+200B")), "{text}");
    }
    let emoji = "{\"grants\": [], \"groups\": {\"group:\u{2764}\u{fe0f}\": []}}";
    assert!(diagnose(emoji, &State::default()).policy.is_ok());
}
