//! Compares explanations with direct evaluations of whole tailnets, on random policies.

use super::*;
use crate::PolicyView;
use crate::reference::seeded::{ADDRESSES, PORTS, Seeded};
use crate::tailnet::Tailnet;

const NODES: [&str; 6] = ["n1", "n2", "n3", "n4", "n5", "n6"];

#[test]
fn near_misses_match_every_rule_with_all_routes() {
    for seed in 0..25 {
        let random = &mut Seeded(seed);
        let (state, text) = (random.state(), random.policy().to_string());
        let budget = Budget::with_limits(usize::MAX, 1 << 30);
        let explainer = Explainer::new(&text, &state, &budget).expect("a valid policy");
        for _ in 0..6 {
            let [sources, destinations] = [(); 2].map(|()| {
                let subjects = explainer.subjects(random.pick(&[&NODES, &ADDRESSES]), &mut Vec::new());
                subjects.expect("a valid name")
            });
            let port = random.pick(&[&PORTS]).parse().expect("valid port");
            let [narrowed, direct] = access::both_near_misses(&explainer, &sources[0], &destinations[0], port);
            assert_eq!(narrowed, direct, "seed {seed}: {sources:?} -> {destinations:?}");
        }
    }
}

#[test]
fn exit_node_keeps_the_rules_for_its_other_subnets() {
    let hostinfo = r#"{"Hostname": "gw", "RoutableIPs": ["10.1.0.0/24", "0.0.0.0/0", "::/0"]}"#;
    let mut state = obstacles::with_node(hostinfo);
    let routes = state.node(NodeId(6)).expect("node exists").hostinfo.routable_ips.iter().copied().collect();
    run(&mut state, Command::SetApprovedRoutes { id: NodeId(6), routes });
    let text = r#"{"grants": [{"src": ["bob@"], "dst": ["10.0.0.0/8"], "ip": ["80"]}]}"#;
    assert_eq!(access(text, &state, "bob@", "10.2.0.1:80").rules.len(), 1);
}

#[test]
fn route_lists_each_rule_in_the_routers_filter() {
    for seed in 0..15 {
        let random = &mut Seeded(seed);
        let (state, text) = (random.state(), random.policy().to_string());
        let policy = Policy::parse(&text).expect("a valid policy");
        for prefix in ["0.0.0.0/0", "10.1.0.0/16"] {
            let (mut tailnet, net) = (Tailnet::of(&state, &policy), prefix.parse().expect("valid prefix"));
            let router = tailnet.devices.iter_mut().max_by_key(|device| device.routes.len()).expect("a node");
            match prefix {
                "0.0.0.0/0" => router.exit = true,
                _ => router.routes = [net].into_iter().collect(),
            }
            let id = router.id;
            let expected = policy.rules.iter().flatten().filter(|rule| {
                let single = Policy { rules: Some(vec![(*rule).clone()]), ..policy.clone() };
                let filter = client_rules::filter(&PolicyView::new(Arc::new(single), tailnet.clone()).filter_of(id));
                filter.iter().any(|rule| !rule.ports_in(net).is_empty())
            });
            let expected: Vec<String> = expected.map(|rule| format!("{}[{}]", rule.number.0, rule.number.1)).collect();
            let question = Question::Route { prefix: prefix.into(), node: id.to_string() };
            let Ok(Explanation::Route(found)) = explain(&text, &state, &question) else { panic!("expected a route") };
            assert_eq!(Vec::from_iter(found.uses.into_iter().map(|it| it.rule.name)), expected, "seed {seed}");
        }
    }
}
