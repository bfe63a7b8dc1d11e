//! Compares explanations with direct evaluations of whole tailnets, on random policies.

use super::*;
use crate::PolicyView;
use crate::reference::seeded::{ADDRESSES, OWNERS, PORTS, Seeded};
use crate::tailnet::Tailnet;
use std::collections::BTreeSet;
use subject::Subject;

const NODES: [&str; 6] = ["n1", "n2", "n3", "n4", "n5", "n6"];

#[test]
fn near_misses_match_every_rule_with_all_routes() {
    for seed in 0..25 {
        let random = &mut Seeded(seed);
        let (state, text) = (random.state(), random.policy().to_string());
        let budget = Budget::with_limits(usize::MAX, 1 << 30);
        let explainer = Explainer::new(PolicyInput::from(&text), &state, &budget).expect("a valid policy");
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
fn ssh_near_misses_match_every_rule() {
    for seed in 0..25 {
        let random = &mut Seeded(seed);
        let (state, text) = (random.state(), random.policy().to_string());
        let budget = Budget::with_limits(usize::MAX, 1 << 30);
        let explainer = Explainer::new(PolicyInput::from(&text), &state, &budget).expect("a valid policy");
        for _ in 0..4 {
            let names = [random.pick(&[&NODES[..3]]), random.pick(&[&NODES[3..]])];
            let [from, to] = names.map(|name| explainer.subjects(name, &mut Vec::new()).expect(name).remove(0));
            let [found, direct] = ssh::both_near_misses(&explainer, [&from, &to], random.pick(&[&["root", "a"]]));
            assert_eq!(found, direct, "seed {seed}: {names:?}");
        }
    }
}

#[test]
fn active_policy_gives_the_results_of_its_text() {
    for seed in 0..20 {
        let random = &mut Seeded(seed);
        let (mut state, text) = (random.state(), format!("{:#}", random.policy()));
        set(&mut state, &text);
        let (view, budget) = (CompiledPolicies::default().in_force(&state), Budget::with_limits(usize::MAX, 1 << 30));
        let inputs = [PolicyInput::new(&state, &view, None), PolicyInput::from(&text)];
        assert!(inputs[0].compiled.is_some() && PolicyInput::new(&state, &view, Some("{}")).compiled.is_none());
        for _ in 0..2 {
            let [from, to] = [(); 2].map(|()| random.pick(&[&OWNERS, &NODES, &ADDRESSES[2..6]]));
            let destination = format!("{}:{}", random.pick(&[&[to, to, "svc:a"]]), random.pick(&[&PORTS]));
            let questions = [
                Question::Access { source: from.into(), destination: destination.clone(), protocol: String::new() },
                Question::Ssh { source: from.into(), destination: format!("root@{to}") },
                Question::Route { prefix: random.pick(&[&["0.0.0.0/0", "10.1.0.0/16"]]).into(), node: "n1".into() },
                Question::Service { service: "svc:a".into(), node: "n2".into() },
            ];
            let [active, parsed] = inputs.map(|input| {
                let explained =
                    questions.each_ref().map(|it| explain_within(input, &state, it, &budget).expect("valid"));
                let previews = [from, destination.as_str()].map(|subject| {
                    let found = preview(input, &state, &PreviewSubject::Named(subject.into()), &budget).expect(subject);
                    (group_members(input, &state, &found, &budget).expect("no limit"), found)
                });
                (explained, previews, allowed_sources(input, &state, &destination, "", &budget).expect("no limit"))
            });
            assert_eq!(active, parsed, "seed {seed}: {from} -> {destination}");
        }
    }
}

#[test]
fn allowed_exit_nodes_are_in_the_clients_map() {
    let mut allowed = 0;
    for seed in 0..40 {
        let random = &mut Seeded(seed);
        let (mut state, text) = (random.state(), random.policy().to_string());
        set(&mut state, &text);
        let view = CompiledPolicies::default().in_force(&state);
        let node = |name: &str| state.find_node(name.trim_start_matches("behind ")).expect(name);
        for pair in access(&text, &state, "autogroup:tagged", "8.8.9.9:80").pairs.iter().filter(|pair| pair.allowed) {
            let (Some(client), exit) = (state.find_node(&pair.source.node), node(&pair.destination.node)) else {
                continue;
            };
            if client.id != exit.id && client.wireguard.is_none() {
                let exits = view.visibility(&state, client.id, exit).exits;
                assert!(view.sees(client, exit) && !exits.is_empty(), "seed {seed}: {pair:?}");
                allowed += 1;
            }
        }
    }
    assert!(allowed > 0);
}

#[test]
fn exit_node_keeps_the_rules_for_its_other_subnets() {
    let hostinfo = r#"{"Hostname": "gw", "RoutableIPs": ["10.1.0.0/24", "0.0.0.0/0", "::/0"]}"#;
    let mut state = obstacles::with_node(hostinfo);
    let routes = state.node(NodeId(6)).expect("node exists").hostinfo.routable_ips.iter().copied().collect();
    run(&mut state, Command::SetApprovedRoutes { id: NodeId(6), routes });
    let text = r#"{"grants": [{"src": ["bob@"], "dst": ["8.0.0.0/6"], "ip": ["80"]},
        {"src": ["bob@"], "dst": ["autogroup:internet"], "ip": ["443"]}]}"#;
    assert_eq!(access(text, &state, "bob@", "8.8.8.8:80").rules.len(), 1);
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

/// Returns the rules that allow a pair in a policy of their own, with all nodes and routes.
fn direct_rules(explainer: &Explainer, from: &Subject, to: &Subject, port: u16) -> BTreeSet<String> {
    let ends = [from, to].into_iter().filter_map(|end| end.device.clone());
    let routers = explainer.tailnet().devices.iter().filter(|device| !device.routes.is_empty()).cloned();
    let devices: Vec<Device> = ends.chain(routers).collect();
    let allowing = explainer.policy.rules.iter().flatten().filter(|rule| {
        let classes = explainer.with_rule((*rule).clone(), &devices).expect("no limit");
        let filter = explainer.filter(&classes, to.device.as_ref().expect("a node").id).expect("no limit");
        let mut pairs = from.ips.iter().flat_map(|from| to.ips.iter().map(move |to| (*from, *to)));
        pairs.any(|(from, to)| {
            let packet = client_rules::FilterPacket { from, to, protocol: 6, port };
            from.is_ipv4() == to.is_ipv4() && filter.iter().any(|rule| rule.allows_packet(&packet))
        })
    });
    allowing.map(|rule| format!("{}[{}]", rule.number.0, rule.number.1)).collect()
}

#[test]
fn access_of_groups_matches_each_pair() {
    for seed in 0..20 {
        let random = &mut Seeded(seed);
        let (state, text) = (random.state(), random.policy().to_string());
        let budget = Budget::with_limits(usize::MAX, 1 << 30);
        let explainer = &Explainer::new(PolicyInput::from(&text), &state, &budget).expect("a valid policy");
        for _ in 0..3 {
            let names = [(); 2].map(|()| random.pick(&[&OWNERS, &ADDRESSES[2..]]));
            let [sources, destinations] = names.map(|name| explainer.subjects(name, &mut Vec::new()).expect(name));
            let port = random.pick(&[&PORTS]).parse().expect("valid port");
            let (mut pairs, mut rules) = (Vec::new(), BTreeSet::new());
            for (from, to) in sources.chunks(1).flat_map(|from| destinations.chunks(1).map(move |to| (from, to))) {
                let single = access::evaluate(explainer, from, to, 6, port).expect("no limit");
                if single.allowed == 1 {
                    rules.extend(direct_rules(explainer, &from[0], &to[0], port));
                }
                pairs.extend(single.pairs);
            }
            pairs.sort_by_key(|pair| pair.allowed);
            let found = access::evaluate(explainer, &sources, &destinations, 6, port).expect("no limit");
            let allowed = pairs.iter().filter(|pair| pair.allowed).count();
            assert_eq!((found.asked, found.allowed), (pairs.len(), allowed), "seed {seed}: {names:?}");
            assert_eq!(found.pairs, pairs[..pairs.len().min(pairs::MAX_SHOWN)], "seed {seed}: {names:?}");
            assert_eq!(BTreeSet::from_iter(found.rules.into_iter().map(|it| it.rule.name)), rules, "seed {seed}");
        }
    }
}

#[test]
fn ssh_of_groups_matches_each_pair() {
    for seed in 0..15 {
        let random = &mut Seeded(seed);
        let (state, text) = (random.state(), random.policy().to_string());
        let budget = Budget::with_limits(usize::MAX, 1 << 30);
        let explainer = &Explainer::new(PolicyInput::from(&text), &state, &budget).expect("a valid policy");
        let (names, login) = ([(); 2].map(|()| random.pick(&[&OWNERS[7..]])), random.pick(&[&["root", "a"]]));
        let query = |from: &str, to: &str| ssh::explain(explainer, from, &format!("{login}@{to}")).expect("no limit");
        let [sources, destinations] = names.map(|name| {
            let subjects = explainer.subjects(name, &mut Vec::new()).expect(name);
            Vec::from_iter(subjects.iter().map(|subject| subject.show(explainer, None).node))
        });
        let each = sources.iter().flat_map(|from| destinations.iter().flat_map(move |to| query(from, to).pairs));
        let mut pairs: Vec<SshPair> = each.collect();
        pairs.sort_by_key(|pair| pair.action != "deny");
        let (found, allowed) = (query(names[0], names[1]), pairs.iter().filter(|pair| pair.action != "deny").count());
        assert_eq!((found.asked, found.allowed), (pairs.len(), allowed), "seed {seed}: {names:?}");
        assert_eq!(found.pairs, pairs[..pairs.len().min(pairs::MAX_SHOWN)], "seed {seed}: {names:?}");
    }
}

#[test]
fn large_queries_have_exact_counts() {
    let names: Vec<String> = (0..200).map(|n| format!("u{n}")).collect();
    let state = tailnet(&names.iter().map(String::as_str).collect::<Vec<_>>());
    let text = r#"{"groups": {"group:g": ["u1@", "u2@"]},
        "grants": [{"src": ["group:g"], "dst": ["autogroup:member"], "ip": ["443"]}]}"#;
    let found = access(text, &state, "autogroup:member", "autogroup:member:443");
    assert_eq!((found.asked, found.allowed, found.pairs.len()), (200 * 199, 2 * 199, 50));
    let question = Question::Ssh { source: "autogroup:member".into(), destination: "root@autogroup:member".into() };
    assert!(matches!(explain(text, &state, &question), Ok(Explanation::Ssh(found)) if found.asked == 200 * 199));
}
