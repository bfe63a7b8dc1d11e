//! Tests for services in policies. `reference/` also compares their rules and visibility on random input.

use super::comparison::compare;
use super::explain::{self, AccessExplanation, AccessVerdict, Explanation, PreviewSubject, Question};
use super::tailnet::{Device, PolicyService, Tailnet};
use super::tests::{run, set, tailnet};
use super::{Budget, CompiledPolicies, Policy, PolicyView, ViewDiff};
use quorumscale_state::*;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

const ALICE: NodeId = NodeId(1);
const BOB: NodeId = NodeId(2);
const HOST: NodeId = NodeId(3);
const STANDBY: NodeId = NodeId(4);

const WEB_V4: &str = "100.64.9.1";
const WEB_V6: &str = "fd7a:115c:a1e0::901";

fn name(text: &str) -> ServiceName {
    text.parse().expect("valid name")
}

fn edit(state: &mut State, edit: ServiceEdit) {
    run(state, Command::EditServices { edit });
}

fn put(state: &mut State, service: &str, addresses: &[&str], tags: &[&str]) {
    let addresses = addresses.iter().map(|ip| ip.parse().expect("valid address")).collect();
    let tags = tags.iter().map(|tag| tag.parse().expect("valid tag")).collect();
    let spec = Box::new(ServiceSpec { tags, ..ServiceSpec::default() });
    let expect = ServicePrecondition::Any;
    edit(state, ServiceEdit::Put { name: name(service), rename_to: None, addresses, spec, expect });
}

fn decide(state: &mut State, service: &str, node: NodeId, decision: HostDecision) {
    edit(state, ServiceEdit::DecideHost { name: name(service), node, decision });
}

/// Returns a state with two users' nodes, two nodes with `tag:host`, and `svc:web`, which has `tag:app` and one host.
fn world() -> State {
    let mut state = tailnet(&["alice", "bob", "carol", "erin"]);
    for id in [HOST, STANDBY] {
        let (tags, policy_version) = (["tag:host".parse().expect("valid tag")].into(), state.policy_version());
        run(&mut state, Command::SetTags { id, tags, policy_version });
    }
    put(&mut state, "svc:web", &[WEB_V4, WEB_V6], &["tag:app"]);
    decide(&mut state, "svc:web", HOST, HostDecision::Approve);
    state
}

fn policy(sections: &str) -> String {
    format!(
        r#"{{"tagOwners": {{"tag:host": [], "tag:app": []}}, "hosts": {{"vip": "{WEB_V4}"}},
            "ipsets": {{"ipset:vips": ["100.64.9.0/24", "fd7a:115c:a1e0::900/120"]}},
            "postures": {{"posture:mac": ["node:os == 'macos'"]}},
            {sections}}}"#
    )
}

/// Returns a `grants` section that gives alice port 443 of a destination.
fn grant(destination: &str) -> String {
    format!(r#""grants": [{{"src": ["alice@"], "dst": ["{destination}"], "ip": ["tcp:443"]}}]"#)
}

fn view(state: &mut State, sections: &str) -> Arc<PolicyView> {
    let text = policy(sections);
    Policy::check(&text, state).unwrap_or_else(|error| panic!("{sections}: {error}"));
    set(state, &text);
    CompiledPolicies::default().in_force(state)
}

fn filter(view: &PolicyView, node: NodeId) -> Value {
    serde_json::from_str(&view.filter_of(node)).expect("valid JSON")
}

#[test]
fn grant_opens_only_the_service() {
    let acl = r#""acls": [{"action": "accept", "proto": "tcp", "src": ["alice@"], "dst": ["svc:web:443"]}]"#;
    for rules in [grant("svc:web"), grant("tag:app"), acl.into()] {
        let view = view(&mut world(), &rules);
        let destinations = [WEB_V4, WEB_V6].map(|ip| json!({"IP": ip, "Ports": {"First": 443, "Last": 443}}));
        let rule = json!({"SrcIPs": ["100.64.0.1", "fd7a:115c:a1e0::1"], "IPProto": [6], "DstPorts": destinations});
        assert_eq!(filter(&view, HOST), json!([rule]), "{rules}");
        assert_eq!(filter(&view, STANDBY), json!([]));
        assert_eq!(view.open_ports(ALICE, HOST), []);
        assert_eq!([ALICE, BOB, HOST].map(|node| view.visible_nodes(node)), [vec![HOST], vec![], vec![ALICE]]);
        assert_eq!((&*view.usable_services(ALICE), &*view.usable_services(BOB)), (&[name("svc:web")][..], &[][..]));
        assert!(!view.isolates(HOST) && view.isolates(STANDBY));
    }
}

#[test]
fn destinations_match_services() {
    let users = |rules: &str| view(&mut world(), rules).service_users(&name("svc:web"));
    for destination in ["*", "vip", "ipset:vips", WEB_V6, "100.64.0.0/10"] {
        assert_eq!(users(&grant(destination)), [ALICE], "{destination}");
    }
    for destination in ["tag:host", "100.64.0.3", "svc:other", "autogroup:tagged", "autogroup:internet"] {
        assert_eq!(users(&grant(destination)), [], "{destination}");
    }
    assert_eq!(users(&grant("svc:web").replace("\"ip\"", r#""via": ["tag:host"], "ip""#)), []);
    assert_eq!(users(&grant("svc:web").replace("\"ip\"", r#""srcPosture": ["posture:mac"], "ip""#)), []);
    assert_eq!(users(r#""ssh": []"#).len(), 4, "a policy without rules allows all traffic");
}

#[test]
fn posture_change_grants_the_service() {
    let (mut state, policies) = (world(), CompiledPolicies::default());
    set(&mut state, &policy(&grant("svc:web").replace("\"ip\"", r#""srcPosture": ["posture:mac"], "ip""#)));
    let before = policies.in_force(&state);
    assert_eq!(filter(&before, HOST), json!([]));
    let mut alice = before.classes.classified(ALICE).expect("the node has a class").device.clone();
    std::sync::Arc::make_mut(&mut alice.posture_attrs.0)
        .insert("node:os".into(), super::posture::AttributeValue::Text("macos".into()));
    let changes = [(ALICE, Some(alice))].into_iter();
    let after = Arc::new(before.updated(std::iter::empty(), changes, std::iter::empty()).expect("a new view"));
    assert!(after.may_use_service(ALICE, &name("svc:web")));
    assert_eq!(filter(&after, HOST)[0]["SrcIPs"][0], "100.64.0.1");
    let plan = ViewDiff::new(before, after, std::iter::empty()).plan(HOST);
    assert!(plan.rules && plan.flipped == [ALICE]);
}

#[test]
fn capabilities_do_not_reveal_the_service() {
    let rules = r#""grants": [{"src": ["alice@"], "dst": ["svc:web", "tag:app"], "app": {"example.com/cap/a": [{}]}}]"#;
    let view = view(&mut world(), rules);
    let addresses = [format!("{WEB_V4}/32"), format!("{WEB_V6}/128")];
    let granted = json!([{"Dsts": addresses, "CapMap": {"example.com/cap/a": [{}]}}]);
    assert_eq!(filter(&view, HOST), json!([{"SrcIPs": ["100.64.0.1", "fd7a:115c:a1e0::1"], "CapGrant": granted}]));
    assert!(view.usable_services(ALICE).is_empty() && view.visible_nodes(ALICE).is_empty());
}

#[test]
fn changes_reach_only_users_and_hosts() {
    let (mut state, policies) = (world(), CompiledPolicies::default());
    // Bob sees both hosts and has their addresses in his filter, but may not use the service.
    let rules = r#""grants": [{"src": ["alice@"], "dst": ["tag:app"], "ip": ["443"]},
        {"src": ["tag:host"], "dst": ["bob@"], "ip": ["*"]}]"#;
    set(&mut state, &policy(rules));
    let mut audience = |change: &dyn Fn(&mut State)| {
        let before = policies.in_force(&state);
        change(&mut state);
        let diff = ViewDiff::new(before, policies.in_force(&state), std::iter::empty());
        Vec::from_iter(BTreeSet::from_iter(diff.audience(usize::MAX).expect("the rules are the same")))
    };
    assert_eq!(audience(&|state| decide(state, "svc:web", STANDBY, HostDecision::Approve)), [ALICE, STANDBY]);
    assert_eq!(audience(&|state| decide(state, "svc:web", HOST, HostDecision::Reject)), [ALICE, HOST]);
    assert_eq!(audience(&|state| put(state, "svc:private", &[], &[])), []);
    assert_eq!(audience(&|state| put(state, "svc:wiki", &[], &["tag:app"])), [ALICE]);
    assert_eq!(audience(&|state| decide(state, "svc:wiki", STANDBY, HostDecision::Approve)), [STANDBY]);
    assert_eq!(audience(&|state| put(state, "svc:wiki", &[], &[])), [ALICE, STANDBY]);
    let delete = || ServiceEdit::Delete { name: name("svc:web"), expect: ServicePrecondition::Any };
    assert_eq!(audience(&|state| edit(state, delete())), [ALICE, STANDBY]);
}

#[test]
fn draining_host_keeps_its_rules() {
    let (mut state, policies) = (world(), CompiledPolicies::default());
    set(&mut state, &policy(&grant("svc:web")));
    let before = policies.in_force(&state);
    for active in [true, false] {
        let services = [(name("svc:web"), AdvertisedService { ports: Vec::new(), active })].into();
        let advertisement = Advertisement { hash: active.to_string(), services };
        edit(&mut state, ServiceEdit::Advertise { node: HOST, advertisement });
        assert!(Arc::ptr_eq(&before, &policies.in_force(&state)));
    }
    decide(&mut state, "svc:web", STANDBY, HostDecision::Approve);
    let after = policies.in_force(&state);
    assert_eq!(filter(&after, STANDBY), filter(&before, HOST));
    assert!(Arc::ptr_eq(&before.usable_services(ALICE), &after.usable_services(ALICE)));
}

#[test]
fn change_in_large_tailnet_affects_one_team() {
    const TEAMS: u64 = 500;
    let ip =
        |number: u64| IpAddr::V4(Ipv4Addr::from_bits(0x6440_0000 + u32::try_from(number).expect("a small number")));
    // Each team has a service, its host, and 19 clients.
    let device = |id: u64| {
        let tag = if id <= TEAMS { "tag:host".into() } else { format!("tag:t{}", id % TEAMS) };
        let owner = Owner::Tags([tag.parse().expect("valid tag")].into());
        Device { id: NodeId(id), ips: vec![ip(id)], ..Device::placeholder(&owner) }
    };
    let service = |team: u64| PolicyService {
        name: name(&format!("svc:s{team}")),
        aliases: vec![name(&format!("svc:s{team}"))],
        tags: BTreeSet::new(),
        ips: vec![ip(20_000 + team)],
        hosts: [NodeId(team + 1)].into(),
    };
    let owners: Value = (0..TEAMS).map(|team| (format!("tag:t{team}"), json!([]))).collect();
    let grant = |team| json!({"src": [format!("tag:t{team}")], "dst": [format!("svc:s{team}")], "ip": ["443"]});
    let text = json!({"tagOwners": owners, "grants": (0..TEAMS).map(grant).collect::<Value>()}).to_string();
    let (devices, services) = ((1..=10_000).map(device).collect(), (0..TEAMS).map(service).collect());
    let policy = Arc::new(Policy::parse(&text).expect("valid policy"));
    let before = Arc::new(PolicyView::new(policy, Tailnet { users: Vec::new(), devices, services }));

    let moved = PolicyService { hosts: [NodeId(100)].into(), ..service(7) };
    let changes = [(moved.name.clone(), Some(moved))].into_iter();
    let after = Arc::new(before.updated(std::iter::empty(), std::iter::empty(), changes).expect("a new view"));
    let mut expected = BTreeSet::from_iter(after.service_users(&name("svc:s7")));
    assert_eq!(expected.len(), 19);
    expected.extend([NodeId(8), NodeId(100)]);
    let audience = ViewDiff::new(before, after, std::iter::empty()).audience(10_000);
    assert_eq!(audience.map(BTreeSet::from_iter), Some(expected));
}

#[test]
fn approvers_match_name_or_tag() {
    for (entry, expected) in [
        (r#""svc:web": ["tag:host"]"#, true),
        (r#""tag:app": ["tag:host"]"#, true),
        (r#""svc:web": ["autogroup:tagged"]"#, true),
        (r#""svc:web": ["tag:app", "alice@", "autogroup:member"]"#, false),
        (r#""svc:other": ["tag:host"], "tag:host": ["tag:host"]"#, false),
    ] {
        let mut state = world();
        let view = view(&mut state, &format!(r#""autoApprovers": {{"services": {{{entry}}}}}"#));
        let service = state.service("svc:web").expect("the service exists");
        let approves = |id| view.approves_service_host(service, state.node(id).expect("the node exists"));
        assert_eq!([STANDBY, ALICE].map(approves), [expected, false], "{entry}");
    }
}

#[test]
fn misplaced_services_are_rejected() {
    const MISPLACED: &str = "\"svc:web\" cannot be used here: services are only allowed as destinations";
    let approvers = |entry: &str| format!(r#""autoApprovers": {{"services": {{{entry}}}}}"#);
    for (sections, expected) in [
        (grant("*").replace("alice@", "svc:web"), MISPLACED),
        (r#""ssh": [{"action": "accept", "src": ["alice@"], "dst": ["svc:web"], "users": ["a"]}]"#.into(), MISPLACED),
        (r#""nodeAttrs": [{"target": ["svc:web"], "attr": ["a"]}]"#.into(), MISPLACED),
        (r#""tests": [{"src": "svc:web", "accept": ["alice@:1"]}]"#.into(), MISPLACED),
        (r#""tests": [{"src": "alice@", "accept": ["svc:Web:1"]}]"#.into(), "service name \"svc:Web\" is not valid"),
        (grant("svc:Web"), "service name \"svc:Web\" is not valid"),
        (grant("svc:web:443"), "grants specify ports in \"ip\""),
        (r#""acls": [{"action": "accept", "src": ["*"], "dst": ["svc:web"]}]"#.into(), "use \"svc:web:*\""),
        (approvers(r#""web": ["tag:host"]"#), "\"web\" is not a service or a tag of services"),
        (approvers(r#""svc:web ": ["tag:host"]"#), "service name \"svc:web \" is not valid"),
        (approvers(r#""tag:ap": ["tag:host"]"#), "tag not found: \"tag:ap\"; did you mean \"tag:app\"?"),
        (approvers(r#""svc:web": ["svc:web"]"#), "\"svc:web\" is not a user, group or tag"),
    ] {
        let error = Policy::check(&policy(&sections), &world()).expect_err(&sections).to_string();
        assert!(error.contains(expected), "{sections}: {error}");
    }
    let error = Policy::parse(r#"{"ipsets": {"ipset:a": ["add svc:web"]}}"#).expect_err("not an address");
    assert!(error.0.contains("an ipset cannot contain the service \"svc:web\""), "{error}");
}

#[test]
fn unknown_service_gets_one_warning() {
    let text = policy(&format!(r#"{}, "autoApprovers": {{"services": {{"svc:webb": []}}}}"#, grant("svc:webb")));
    let policy = Policy::check(&text, &world()).expect("valid policy");
    let warnings: Vec<&str> = policy.warnings().iter().map(|warning| warning.message.as_str()).collect();
    assert_eq!(warnings, ["service \"svc:webb\" does not exist; did you mean \"svc:web\"?"]);
}

#[test]
fn policy_tests_cover_services() {
    let check = |destination: &str, test: Value| {
        Policy::check(&policy(&format!(r#"{}, "tests": [{test}]"#, grant(destination))), &world()).map(drop)
    };
    for destination in ["svc:web", "tag:app", "ipset:vips"] {
        let deny = ["svc:web:80", "svc:new:443", "tag:host:443"];
        check(destination, json!({"src": "alice@", "accept": ["svc:web:443", "vip:443"], "deny": deny})).unwrap();
        check(destination, json!({"src": "bob@", "deny": ["svc:web:443"]})).unwrap();
        assert!(check(destination, json!({"src": "alice@", "deny": ["svc:web:443"]})).unwrap_err().is_failed_test());
    }
    let future = json!({"src": "alice@", "accept": ["svc:new:443"]});
    check("svc:new", future.clone()).unwrap();
    check("*", future.clone()).unwrap();
    let error = check("tag:app", future).unwrap_err();
    assert!(error.0.contains("expected ALLOWED, got DENIED; the service does not exist"), "{error}");
}

fn access(rules: &str, source: &str, destination: &str) -> Result<AccessExplanation, String> {
    let question = Question::Access { source: source.into(), destination: destination.into(), protocol: String::new() };
    match explain::explain(&policy(rules), &world(), &question).map_err(|error| error.to_string())? {
        Explanation::Access(explanation) => Ok(explanation),
        other => panic!("{other:?}"),
    }
}

#[test]
fn explains_access_to_a_service() {
    for rule in ["svc:web", "tag:app", "ipset:vips", "*"] {
        for destination in ["svc:web:443", "vip:443", "100.64.9.1:443"] {
            let found = access(&grant(rule), "alice@", destination).unwrap();
            assert_eq!(found.verdict, AccessVerdict::Allowed, "{rule}: {found:?}");
            assert_eq!(found.rules[0].destinations, [rule]);
            let end = &found.pairs[0].destination;
            assert_eq!([&end.node, &end.ip, &end.owner], ["svc:web", WEB_V4, "tag:app"]);
            assert_eq!(found.notes[0], "no host currently serves svc:web; see \"services get svc:web\"");
        }
    }
    for (source, destination, reason) in [
        ("alice@", "svc:web:80", "allows port 443, not 80"),
        ("bob@", "svc:web:443", "but the source does not"),
        ("alice@", "tag:host:443", "but the destination does not"),
    ] {
        let found = access(&grant("svc:web"), source, destination).unwrap();
        assert!(found.verdict == AccessVerdict::Denied && found.near_misses[0].why.contains(reason), "{found:?}");
    }
    let future = access(&grant("svc:new"), "alice@", "svc:new:443").unwrap();
    assert!(future.verdict == AccessVerdict::Allowed && future.notes[0].contains("does not exist"), "{future:?}");
    assert!(access(&grant("*"), "svc:web", "alice@:1").unwrap_err().contains("can only be the destination"));
    assert!(access(&grant("*"), "alice@", "svc:-:1").unwrap_err().contains("is not valid"));
}

#[test]
fn explains_a_host() {
    let state = world();
    let text =
        policy(&format!(r#"{}, "autoApprovers": {{"services": {{"tag:app": ["tag:host"]}}}}"#, grant("svc:web")));
    let explain = |node: NodeId| {
        let question = Question::Service { service: "svc:web".into(), node: node.to_string() };
        match explain::explain(&text, &state, &question) {
            Ok(Explanation::Service(explanation)) => explanation,
            other => panic!("{other:?}"),
        }
    };
    for (node, approved, auto_approved, note) in [
        (HOST, true, true, "does not advertise the service"),
        (STANDBY, false, true, "run \"services approve svc:web -i 4\""),
        (BOB, false, false, "only tagged Tailscale clients"),
    ] {
        let found = explain(node);
        assert_eq!((found.approved, found.auto_approved), (approved, auto_approved), "{found:?}");
        assert!(found.notes.iter().any(|text| text.contains(note)), "{found:?}");
        assert_eq!(found.approvers[0].place.name, "autoApprovers.services[\"tag:app\"]");
        let alice = state.node(ALICE).expect("the node exists").given_name.clone();
        assert_eq!((&found.uses[0].ports, &found.uses[0].nodes), (&vec!["443".to_owned()], &vec![alice]));
    }
}

#[test]
fn preview_lists_rules_for_a_service() {
    let state = world();
    let count = |rule: &str, subject: &str| {
        let subject = PreviewSubject::destination(subject).expect("a destination");
        explain::preview(&policy(&grant(rule)), &state, &subject, &Budget::of(&state)).unwrap().len()
    };
    for subject in ["svc:web:443", "100.64.9.1:443"] {
        assert_eq!(["svc:web", "tag:app", "vip", "*"].map(|rule| count(rule, subject)), [1; 4]);
        assert_eq!(["svc:new", "tag:host", "autogroup:tagged"].map(|rule| count(rule, subject)), [0; 3]);
    }
    assert_eq!([count("svc:web", "svc:web:80"), count("svc:web", "100.64.0.3:443")], [0; 2]);
    assert_eq!(count("svc:new", "svc:new:443"), 1);
}

#[test]
fn comparison_names_services() {
    let changes = |before: &str, after: &str| {
        let comparison = compare(&policy(before), &policy(after), &world()).expect("valid policies");
        comparison.changes.into_iter().map(|change| change.text).collect::<Vec<_>>()
    };
    let none = r#""grants": []"#;
    assert_eq!(
        changes(&grant("svc:web"), &grant("svc:new")),
        ["alice's machines lose svc:web:tcp:443", "alice's machines gain svc:new:tcp:443"]
    );
    assert_eq!(changes(none, &grant("tag:app")), ["alice's machines gain tag:app:tcp:443 and svc:web:tcp:443"]);
    assert_eq!(changes(&grant("svc:web"), &grant("vip")), [""; 0]);
    assert_eq!(changes(none, &grant("*")), ["alice's machines gain *:tcp:443"]);
}
