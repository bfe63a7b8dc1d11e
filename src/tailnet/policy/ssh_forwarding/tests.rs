use crate::client_messages::{MessageSettings, next_change};
use crate::tests::{run, set, tailnet};
use crate::{Budget, CompiledPolicies, Policy, SshAnswer};
use quorumscale_state::{Command, Node, NodeId, State, Time};
use serde_json::{Value, json};

const NOW: Time = Time(1);

/// Returns a policy that lets alice log in to her own nodes, with one rule for each set of changes.
fn policy(rules: &[Value]) -> String {
    let rule = |changes: &Value| {
        let mut rule = json!({"action": "accept", "src": ["alice@"], "dst": ["autogroup:self"], "users": ["deploy"]});
        rule.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        rule
    };
    json!({"ssh": rules.iter().map(rule).collect::<Vec<_>>()}).to_string()
}

fn server(state: &State, version: &str) -> Node {
    let mut node = Node::clone(state.node(NodeId(1)).unwrap());
    node.hostinfo.ipn_version = version.into();
    node.hostinfo.json = r#"{"sshHostKeys":["ssh-ed25519 A"]}"#.into();
    node
}

#[test]
fn forwarding_never_gives_more_than_the_rule() {
    let (check_root, both) = (json!({"action": "check", "users": ["root"]}), json!({"users": ["deploy", "root"]}));
    for (rules, on_safe, on_vulnerable, agent) in [
        (vec![json!({})], true, false, true),
        (vec![json!({"users": ["autogroup:nonroot"]})], true, false, true),
        (vec![both.clone()], true, true, true),
        (vec![check_root, both], true, false, true),
        (vec![json!({"forwarding": true})], true, true, true),
        (vec![json!({"forwarding": false, "users": ["deploy", "root"]})], false, false, false),
    ] {
        let mut state = tailnet(&["alice"]);
        set(&mut state, &policy(&rules));
        // Both versions are in one class, and so use the same cache.
        let view = CompiledPolicies::default().in_force(&state);
        for (version, ports) in [("1.104.4", on_safe), ("1.102.5", on_vulnerable)] {
            let node = server(&state, version);
            let sent: Value = serde_json::from_str(&view.ssh_policy(&state, &node, NOW)).unwrap();
            let expected = json!({
                "accept": true, "allowAgentForwarding": agent,
                "allowLocalPortForwarding": ports, "allowRemotePortForwarding": ports,
            });
            assert_eq!(sent["rules"][rules.len() - 1]["action"], expected, "{version}: {rules:?}");
            let after_check = view.ssh_forwarding(&state, node.id, &node, "deploy", NOW);
            assert_eq!(after_check, super::Forwarding { agent, ports }, "{version}: {rules:?}");
        }
    }
}

#[test]
fn server_decides_on_unnamed_accounts_if_the_client_admits_root() {
    let nonroot = json!(["deploy", "autogroup:nonroot"]);
    for (users, version, expected) in [
        (&nonroot, "1.96.5", &[(false, true), (true, false)][..]),
        (&nonroot, "1.104.4", &[(true, true)]),
        (&json!(["autogroup:nonroot"]), "1.96.5", &[(true, false)]),
        (&json!(["root", "autogroup:nonroot"]), "1.96.5", &[(true, true)]),
    ] {
        let mut state = tailnet(&["alice"]);
        set(&mut state, &policy(&[json!({"users": users})]));
        let (view, node) = (CompiledPolicies::default().in_force(&state), server(&state, version));
        let sent: Value = serde_json::from_str(&view.ssh_policy(&state, &node, NOW)).unwrap();
        let mut found = Vec::new();
        for rule in sent["rules"].as_array().unwrap() {
            let (has_wildcard, accepts) = (rule["sshUsers"]["*"] == "=", rule["action"]["accept"] == true);
            assert_eq!(rule["action"]["holdAndDelegate"] == crate::ssh::ACTION, !accepts);
            found.push((has_wildcard, accepts));
        }
        assert_eq!(found, expected, "{version}: {users}");
        assert_eq!(view.ssh_answer(node.id, node.id, "www"), SshAnswer::Accepted);
        assert_eq!(view.ssh_answer(node.id, node.id, "root") == SshAnswer::Accepted, users[0] == "root");
    }
}

#[test]
fn vulnerable_client_is_asked_to_update() {
    let state = tailnet(&["alice"]);
    let view = CompiledPolicies::default().in_force(&state);
    let messages = |version| MessageSettings::default().messages(&state, &view, &server(&state, version), NOW);
    let expected = json!({"RunningLatest": false, "LatestVersion": "1.104.4", "UrgentSecurityUpdate": true});
    assert_eq!(json!(messages("1.102.5").version), expected);
    assert!(messages("1.102.5").warnings["security-update"].text.contains("(ssh -L and -R) is off"));
    assert_eq!(messages("1.104.4"), Default::default());
}

/// Returns the state as the previous release would have stored it, with an SSH server that runs 1.102.5.
fn before_upgrade() -> State {
    let mut state = tailnet(&["alice"]);
    set(&mut state, &policy(&[json!({})]));
    let rows = state.rows().map(|row| {
        let mut value: Value = serde_json::from_slice(&row.value.unwrap()).unwrap();
        match quorumscale_state::testing::table_of(&row.key) {
            "clock" => value["format"] = json!(quorumscale_state::PREVIOUS_FORMAT),
            "nodes" => value = json!(server(&state, "1.102.5")),
            _ => {}
        }
        (row.key, value.to_string().into_bytes())
    });
    State::load(rows.collect::<std::collections::BTreeMap<_, _>>()).unwrap()
}

#[test]
fn upgrade_names_the_nodes_before_they_lose_forwarding() {
    let forwards = |state: &State, now| {
        let node = state.node(NodeId(1)).unwrap();
        CompiledPolicies::default().in_force(state).ssh_forwarding(state, node.id, node, "deploy", now).ports
    };
    let accepts_field = |state: &State| {
        Policy::diagnose(&policy(&[json!({"forwarding": true})]), state, &Budget::of(state)).errors.is_empty()
    };
    let mut state = before_upgrade();
    let node = state.node(NodeId(1)).unwrap().clone();
    assert!(forwards(&state, NOW) && !accepts_field(&state));
    assert!(state.node_warnings()[0].contains("14 days after"), "{:?}", state.node_warnings());

    run(&mut state, Command::Tick);
    let end = next_change(&state, &node, NOW).unwrap();
    assert!(forwards(&state, NOW) && accepts_field(&state));
    let warning = &state.node_warnings()[0];
    assert!(warning.contains(&node.given_name) && warning.contains("stops on 1970-01-15"), "{warning}");
    assert!(!forwards(&state, end));
}

#[test]
fn dns_values_that_the_previous_release_rejects_wait_for_the_upgrade() {
    let profile = |field: &str, text: &str| json!({"dns": [{"users": ["alice@"], field: [text]}]});
    let record = |name: &str, value: &str| json!({"extraDNSRecords": [{"Name": name, "Type": "A", "Value": value}]});
    let (old, new) = (before_upgrade(), tailnet(&["alice"]));
    for (policy, is_new) in [
        (profile("searchDomains", "Corp.example."), false),
        (profile("searchDomains", ".corp.example"), true),
        (profile("nameservers", "9.9.9.9"), false),
        (profile("nameservers", "http://100.64.0.9/dns-query"), true),
        (record("a.example", "192.0.2.1"), false),
        (record("a.example ", "192.0.2.1"), true),
        (record("a.example", "fd00::1"), true),
    ] {
        let accepts =
            |state: &State| Policy::diagnose(&policy.to_string(), state, &Budget::of(state)).errors.is_empty();
        assert_eq!((accepts(&old), accepts(&new)), (!is_new, true), "{policy}");
    }
}
