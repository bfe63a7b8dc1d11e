use crate::explain::{AccessVerdict, Explanation, Question, explain};
use crate::tailnet::{PolicyService, Tailnet};
use crate::tests::{run, set, tailnet};
use crate::{
    CompiledPolicies, NO_RECORDER_ADDRESS, NO_RECORDER_URL, Policy, PolicyView, SessionRecording, ViewDiff, comparison,
};
use quorumscale_state::{Command, Expiry, NodeId, State};
use serde_json::{Value, json};

const LAPTOP: NodeId = NodeId(1);
const SERVER: NodeId = NodeId(2);
const RECORDER: NodeId = NodeId(3);
const SPARE: NodeId = NodeId(4);

/// Returns a policy without grants whose only SSH rule is enforced, apart from the given changes.
fn policy(changes: Value) -> Value {
    let mut rule = json!({
        "action": "accept", "src": ["alice@"], "dst": ["tag:server"], "users": ["root"],
        "recorder": ["tag:recorder", "tag:spare"], "enforceRecorder": true,
    });
    rule.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    json!({"tagOwners": {"tag:server": [], "tag:recorder": [], "tag:spare": []}, "grants": [], "ssh": [rule]})
}

fn tag(node: NodeId, tag: &str) -> Command {
    Command::SetTags { id: node, tags: [tag.parse().unwrap()].into(), policy_version: 1 }
}

fn world(policy: &Value) -> State {
    let mut state = tailnet(&["alice", "bob", "carol", "dave"]);
    set(&mut state, &policy.to_string());
    run(&mut state, tag(SERVER, "tag:server"));
    run(&mut state, tag(RECORDER, "tag:recorder"));
    state
}

fn action(view: &PolicyView) -> Value {
    serde_json::from_str::<Value>(&view.ssh_of(SERVER, Default::default())).unwrap()["rules"][0]["action"].take()
}

#[test]
fn errors_name_the_fix() {
    for (recorder, expected) in [
        (json!([]), "needs a recorder: add one"),
        (json!(["alice@"]), "\"alice@\" is not a tag"),
        (json!(["100.64.0.3:80"]), "is not a tag"),
        (json!(["tag:recordr"]), "add it to \"tagOwners\"; did you mean \"tag:recorder\"?"),
        (json!(vec!["tag:spare"; 17]), "17 tags, but the limit is 16"),
    ] {
        let error = Policy::parse(&policy(json!({"recorder": recorder})).to_string()).unwrap_err().0;
        assert!(error.contains(expected) && error.lines().count() == 1, "{error}");
    }
}

#[test]
fn destinations_follow_their_recorders() {
    let (mut state, policies) = (world(&policy(json!({}))), CompiledPolicies::default());
    let [third, fourth] = ["100.64.0.3:80", "100.64.0.4:80"];
    for (command, expected) in [
        (tag(SPARE, "tag:spare"), json!([third, fourth])),
        (tag(SPARE, "tag:recorder"), json!([fourth, third])),
        (Command::SetNodeExpiry { id: SPARE, expiry: Expiry::Now }, json!([third])),
        (tag(RECORDER, "tag:server"), Value::Null),
        (tag(RECORDER, "tag:recorder"), json!([third])),
        (Command::DeleteNode { id: RECORDER }, Value::Null),
    ] {
        let before = policies.in_force(&state);
        assert_ne!(action(&before)["recorders"], expected);
        run(&mut state, command);
        let after = policies.in_force(&state);
        assert_eq!(action(&after)["recorders"], expected);
        assert_eq!(action(&after)["accept"] == true, !expected.is_null());
        assert_eq!(action(&after)["holdAndDelegate"] == NO_RECORDER_URL, expected.is_null());
        let diff = ViewDiff::new(before, after, std::iter::empty());
        assert!(diff.plan(SERVER).rules && diff.audience(100).unwrap().contains(&SERVER));
    }
}

#[test]
fn only_enforced_rules_fail_closed() {
    for (is_enforced, fields, reported) in [(true, 3, Value::Null), (false, 1, json!([NO_RECORDER_ADDRESS]))] {
        let mut state = world(&policy(json!({"action": "check", "enforceRecorder": is_enforced})));
        let policies = CompiledPolicies::default();
        assert_eq!(action(&policies.in_force(&state))["onRecordingFailure"].as_object().unwrap().len(), fields);
        run(&mut state, Command::DeleteNode { id: RECORDER });
        let view = policies.in_force(&state);
        assert_eq!(view.ssh_recording(LAPTOP, SERVER, "root") == SessionRecording::Impossible, is_enforced);
        assert_eq!(action(&view)["recorders"], reported);
    }
}

#[test]
fn enforced_recording_turns_port_forwarding_off() {
    for (changes, ports) in
        [(json!({}), false), (json!({"forwarding": true}), true), (json!({"enforceRecorder": false}), true)]
    {
        let state = world(&policy(changes));
        let (view, server) = (CompiledPolicies::default().in_force(&state), state.node(SERVER).unwrap());
        let sent: Value = serde_json::from_str(&view.ssh_policy(&state, server, state.clock())).unwrap();
        assert_eq!(sent["rules"][0]["action"]["allowLocalPortForwarding"], ports);
        assert_eq!(view.ssh_forwarding(&state, LAPTOP, server, "root", state.clock()).ports, ports);
    }
}

#[test]
fn destinations_reach_only_the_recorder_port() {
    for (destination, node) in [("tag:server", SERVER), ("autogroup:self", LAPTOP)] {
        let state = world(&policy(json!({"dst": [destination]})));
        let view = CompiledPolicies::default().in_force(&state);
        assert_eq!((view.visible_nodes(RECORDER), view.visible_nodes(node)), (vec![node], vec![RECORDER]));
        assert_eq!(&*view.filter_of(node), "[]");
        let [rule]: [Value; 1] = serde_json::from_str(&view.filter_of(RECORDER)).unwrap();
        assert_eq!(rule["IPProto"], json!([6]));
        assert!(rule["DstPorts"].as_array().unwrap().iter().all(|to| to["Ports"] == json!({"First": 80, "Last": 80})));
        assert!(view.records_sessions_to(node) && !view.records_sessions_to(SPARE));
    }
}

#[test]
fn services_with_the_tag_are_not_recorders() {
    let text = policy(json!({}));
    let policy = Policy::parse(&text.to_string()).unwrap();
    let mut tailnet = Tailnet::of(&world(&text), &policy);
    tailnet.services.push(PolicyService {
        name: "svc:player".parse().unwrap(),
        aliases: Vec::new(),
        tags: ["tag:recorder".parse().unwrap()].into(),
        ips: vec![[100, 64, 9, 9].into()],
        hosts: [SPARE].into(),
    });
    assert!(PolicyView::new(policy.into(), tailnet).usable_services(SERVER).is_empty());
}

#[test]
fn uses_ipv6_if_ipv4_is_disabled() {
    let mut policy = policy(json!({}));
    policy["disableIPv4"] = true.into();
    let view = CompiledPolicies::default().in_force(&world(&policy));
    assert_eq!(action(&view)["recorders"], json!(["[fd7a:115c:a1e0::3]:80"]));
}

#[test]
fn explanations_and_warnings_mention_recording() {
    let (text, mut state) = (policy(json!({})).to_string(), world(&policy(json!({}))));
    let (source, destination) = ("tag:server".into(), "tag:recorder:80".into());
    let access = explain(&text, &state, &Question::Access { source, destination, protocol: "tcp".into() });
    assert!(matches!(access, Ok(Explanation::Access(found)) if found.rules[0].rule.name == "ssh[0]"));
    let expect = |state: &State, verdict, action: &str, note: &str, warnings: usize| {
        let question = Question::Ssh { source: "alice@".into(), destination: "root@tag:server".into() };
        let Ok(Explanation::Ssh(found)) = explain(&text, state, &question) else { panic!("no explanation") };
        assert_eq!((found.verdict, found.pairs[0].action.as_str()), (verdict, action));
        assert!(found.notes.iter().any(|text| text.contains(note)) && found.near_misses.is_empty(), "{found:?}");
        assert_eq!(Policy::check(&text, state).unwrap().warnings().len(), warnings);
    };
    expect(&state, AccessVerdict::Allowed, "accept", "recorded by tag:recorder or tag:spare", 0);
    run(&mut state, Command::DeleteNode { id: RECORDER });
    expect(&state, AccessVerdict::Denied, "deny", "refused until a recorder joins", 1);
}

#[test]
fn comparison_reports_removed_recording() {
    let [before, after] = [json!({}), json!({"recorder": [], "enforceRecorder": false})].map(policy);
    let found = comparison::compare(&before.to_string(), &after.to_string(), &world(&before)).unwrap();
    let changes: Vec<_> = found.changes.iter().map(|change| (change.is_loss, change.access.as_str())).collect();
    let stops = (false, "SSH rules under which session recording may stop");
    assert_eq!(
        changes,
        [(true, "tcp:80"), (true, "ssh as root with enforced recording"), (false, "ssh as root"), stops]
    );
}

#[test]
fn change_to_ssh_access_does_not_hide_a_different_recorder() {
    let before = policy(json!({"enforceRecorder": false}));
    let mut state = world(&before);
    run(&mut state, tag(SPARE, "tag:spare"));
    for (recorder, expected) in [
        (json!(["tag:recorder", "tag:spare"]), None),
        (json!(["tag:spare", "tag:recorder"]), Some("SSH rules that change the session recorders or their order")),
        (json!(["tag:spare"]), Some("SSH rules under which session recording may stop")),
    ] {
        let after = policy(json!({"enforceRecorder": false, "recorder": recorder, "users": ["root", "deploy"]}));
        let found = comparison::compare(&before.to_string(), &after.to_string(), &state).unwrap();
        let mut changes = found.changes.iter().map(|change| change.access.as_str());
        assert_eq!(changes.find(|access| access.starts_with("SSH rules")), expected);
    }
}

#[test]
fn locked_out_node_is_no_recorder() {
    use quorumscale_state::{LockEdit, tka::testing::Signer};
    let (mut state, policies, signer) = (world(&policy(json!({}))), CompiledPolicies::default(), Signer::new(1));
    run(&mut state, tag(SPARE, "tag:recorder"));
    assert_eq!(action(&policies.in_force(&state))["recorders"][0], "100.64.0.4:80");
    let signed: Vec<_> =
        state.nodes().filter(|it| it.id != SPARE).map(|it| signer.sign_node(it.node_key, None)).collect();
    let begin = [
        LockEdit::AllowInit { node: None, by: "admin".into() },
        LockEdit::BeginInit { node: SERVER, genesis: signer.genesis() },
    ];
    for edit in begin.into_iter().chain(LockEdit::finish_init(SERVER, signer.genesis().hash(), &signed)) {
        run(&mut state, Command::EditLock { edit });
    }
    assert_eq!(action(&policies.in_force(&state))["recorders"], json!(["100.64.0.3:80"]));
}
