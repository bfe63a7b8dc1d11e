//! Measures how the cost of a join, a route approval and a policy change grows with the number of nodes and the size of
//! the policy. Run it with `make bench`.
//!
//! Each event is measured in two parts. The "applied" column is the time until the active policy reflects the event.
//! The "fan-out" column is the time to find the nodes that need an update and the peers in each update, assuming that
//! every node has a stream on this replica. It includes building one packet filter for each class whose filter changed,
//! which all streams of that class share.
//!
//! A second table times the checks, previews and explanations that an admin waits for, at a usual size and at ten times
//! that size.

mod tailnet;

use quorumscale_policy::comparison::compare;
use quorumscale_policy::explain::{
    Explanation, PolicyInput, PreviewSubject, Question, allowed_sources, explain_within, group_members, preview,
};
use quorumscale_policy::{Budget, Cancellation, CompiledPolicies, Policy, PolicyView, ViewDiff};
use quorumscale_state::*;
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fmt::Write;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tailnet::{apply, create_key, create_user, new_state};

const SIZES: [u64; 4] = [100, 1_000, 10_000, 100_000];
/// The number of measurements per event. The table shows the median.
const ROUNDS: usize = 5;
const USERS: u64 = 1_000;
const SECRET: &str = "secret";

fn main() {
    // `cargo test --benches` and similar commands only check that the program starts.
    if !std::env::args().any(|argument| argument == "--bench") {
        return;
    }
    println!("| policy | nodes | classes | event | applied | fan-out | nodes notified | peers sent |");
    println!("|---|--:|--:|---|--:|--:|--:|--:|");
    let sizes: Vec<u64> = match std::env::var("BENCH_NODES") {
        Ok(sizes) => sizes.split(',').filter_map(|size| size.parse().ok()).collect(),
        Err(_) => SIZES.to_vec(),
    };
    for (name, policy) in [("small", small as fn(u64) -> String), ("large", large)] {
        for nodes in &sizes {
            measure(name, policy, *nodes);
        }
    }
    measure_requests();
}

/// Returns a policy with a few rules, typical of a small company.
fn small(version: u64) -> String {
    format!(
        r#"{{"groups": {{"group:dev": ["u0@", "u1@", "u2@"], "group:ops": ["u3@", "u4@"]}},
            "tagOwners": {{"tag:t0": [], "tag:t1": [], "tag:t2": []}},
            "hosts": {{"office": "10.0.0.0/16"}},
            "acls": [
                {{"action": "accept", "src": ["group:ops"], "dst": ["*:22"]}},
                {{"action": "accept", "src": ["group:dev"], "dst": ["tag:t0:80,443", "tag:t1:5432"]}},
                {{"action": "accept", "src": ["u5@"], "dst": ["tag:t2:{port}"]}},
                {{"action": "accept", "src": ["tag:t0"], "dst": ["tag:t1:5432"]}},
                {{"action": "accept", "src": ["group:dev", "group:ops"], "dst": ["office:*"]}},
            ],
            "ssh": [{{"action": "accept", "src": ["group:ops"], "dst": ["tag:t0"], "users": ["root"]}}]}}"#,
        port = 8000 + version
    )
}

/// Returns a policy with 2,000 rules, 500 groups and 1,000 tags.
fn large(version: u64) -> String {
    let (mut groups, mut tags, mut rules) = (String::new(), String::new(), String::new());
    for n in 0..500 {
        let members: Vec<String> = (0..4).map(|m| format!("\"u{}@\"", (n * 2 + m * 251) % USERS)).collect();
        let _ = write!(groups, r#""group:g{n}": [{}],"#, members.join(","));
    }
    for n in 0..1000 {
        let _ = write!(tags, r#""tag:t{n}": [],"#);
    }
    for n in 0..2000u64 {
        let source = match n % 4 {
            3 => format!("tag:t{}", (n * 7) % 1000),
            _ => format!("group:g{}", (n * 3) % 500),
        };
        let destination = match n % 10 {
            9 => format!("10.{}.0.0/16", n % 200),
            _ => format!("tag:t{}", (n * 13) % 1000),
        };
        let port = if n == 0 { 8000 + version } else { 443 };
        let _ = write!(rules, r#"{{"action": "accept", "src": ["{source}"], "dst": ["{destination}:{port}"]}},"#);
    }
    format!(r#"{{"groups": {{{groups}}}, "tagOwners": {{{tags}}}, "acls": [{rules}]}}"#)
}

fn measure(name: &str, policy: fn(u64) -> String, nodes: u64) {
    let mut tailnet = Tailnet::new();
    tailnet.run(set(policy(0)));
    for _ in 0..nodes {
        tailnet.join();
    }
    let policies = CompiledPolicies::default();
    let started = Instant::now();
    let view = policies.in_force(&tailnet.state);
    row(name, nodes, &view, "first compiled", &[Cost { applied: started.elapsed(), ..Cost::default() }]);
    build_filters(&view, &tailnet.state, None);

    let joins: Vec<Cost> = (0..ROUNDS).map(|_| tailnet.event(&policies, |tailnet| tailnet.join())).collect();
    row(name, nodes, &policies.in_force(&tailnet.state), "a node joins", &joins);
    let routes: Vec<Cost> = (0..ROUNDS)
        .map(|n| {
            let id = NodeId(2 * n as u64 + 2);
            let route = format!("10.{}.{n}.0/24", n + 1).parse().expect("a prefix");
            tailnet.event(&policies, |tailnet| {
                tailnet.run(Command::SetApprovedRoutes { id, routes: BTreeSet::from([route]) });
                id
            })
        })
        .collect();
    row(name, nodes, &policies.in_force(&tailnet.state), "a route is approved", &routes);
    let changes: Vec<Cost> = (0..ROUNDS)
        .map(|n| {
            tailnet.event(&policies, |tailnet| {
                tailnet.run(set(policy(1 + n as u64)));
                NodeId(0)
            })
        })
        .collect();
    row(name, nodes, &policies.in_force(&tailnet.state), "the policy changes", &changes);
}

#[derive(Clone, Copy, Default)]
struct Cost {
    applied: Duration,
    fan_out: Duration,
    viewers: usize,
    peers: usize,
}

fn row(name: &str, nodes: u64, view: &PolicyView, event: &str, costs: &[Cost]) {
    let mut costs = costs.to_vec();
    costs.sort_by_key(|cost| cost.applied + cost.fan_out);
    let Cost { applied, fan_out, viewers, peers } = costs[costs.len() / 2];
    let classes = view.class_count();
    let ms = |time: Duration| format!("{:.2} ms", time.as_secs_f64() * 1e3);
    println!("| {name} | {nodes} | {classes} | {event} | {} | {} | {viewers} | {peers} |", ms(applied), ms(fan_out));
}

struct Tailnet {
    state: State,
    joined: u64,
}

impl Tailnet {
    fn new() -> Self {
        let mut tailnet = Self { state: new_state(), joined: 0 };
        for n in 0..USERS {
            tailnet.run(create_user(format!("u{n}")));
            tailnet.run(create_key(format!("u{n}"), SECRET, Owner::User(UserId(n + 1))));
            let tag: Tag = format!("tag:t{n}").parse().expect("a tag");
            tailnet.run(create_key(format!("t{n}"), SECRET, Owner::Tags([tag].into())));
        }
        tailnet
    }

    /// Registers a node. Every other node is tagged, and the first 20 each advertise 200 subnets.
    fn join(&mut self) -> NodeId {
        self.joined += 1;
        let n = self.joined;
        let prefix = format!("{}{}", if n.is_multiple_of(2) { "t" } else { "u" }, n / 2 % USERS);
        let mut key = [7; 32];
        key[..8].copy_from_slice(&n.to_be_bytes());
        let (a, b) = (n % 200, n % 256);
        let routable_ips = (0..200).filter(|_| n <= 20).map(|m| format!("10.{m}.{}.0/24", (n / 2 + 255) % 256));
        let registration = Registration::new(
            MachineKey(key),
            NodeKey(key),
            Hostinfo {
                hostname: format!("n{n}-{a}-{b}"),
                routable_ips: routable_ips.map(|route| route.parse().expect("a prefix")).collect(),
                ..Hostinfo::default()
            },
            CapVer(142),
        );
        self.run(Command::RegisterWithKey { prefix, hash: SecretHash::of(SECRET), registration });
        NodeId(n)
    }

    fn run(&mut self, command: Command) {
        apply(&mut self.state, command);
    }

    /// Measures the cost of `change`, which returns the affected node.
    fn event(&mut self, policies: &CompiledPolicies, change: impl FnOnce(&mut Self) -> NodeId) -> Cost {
        let old = policies.in_force(&self.state);
        let node = change(self);
        let started = Instant::now();
        let new = policies.in_force(&self.state);
        let applied = started.elapsed();
        let started = Instant::now();
        let diff = ViewDiff::new(old.clone(), new.clone(), [node].into_iter());
        let viewers: Vec<NodeId> = match diff.audience(self.state.node_count()) {
            Some(viewers) => viewers,
            None => self.state.nodes().map(|node| node.id).collect(),
        };
        let (mut notified, mut peers) = (0, 0);
        for viewer in viewers {
            let plan = diff.plan(viewer);
            let changed = plan.seen.len() + plan.flipped.len();
            peers += changed;
            notified += usize::from(plan.rules || changed > 0);
        }
        build_filters(&new, &self.state, Some(&old));
        Cost { applied, fan_out: started.elapsed(), viewers: notified, peers }
    }
}

/// Builds the packet filter for one node of each class, skipping classes whose filter is unchanged from `before`.
fn build_filters(view: &Arc<PolicyView>, state: &State, before: Option<&Arc<PolicyView>>) {
    for node in view.examples(before.map(|before| &**before)) {
        if let Some(node) = state.node(node) {
            std::hint::black_box(view.packet_filter(node));
        }
    }
}

fn set(text: String) -> Command {
    Command::PutPolicy { text, author: String::new(), expected_version: None, restores: None }
}

/// A request of an admin, which returns whether it got the expected result.
type Request = fn(&Company) -> bool;

const REQUESTS: &[(&str, Request)] = &[
    ("check the policy", |it| Policy::check(&it.policy, &it.state).is_ok()),
    ("check and compare an edit", |it| {
        let edited = it.policy.replace("tcp:8080", "tcp:8081");
        Policy::check(&edited, &it.state).is_ok()
            && compare(&it.policy, &edited, &it.state).is_ok_and(|found| found.is_complete && !found.changes.is_empty())
    }),
    ("preview a user", |it| it.previews("u1")),
    ("preview all members", |it| it.previews("autogroup:member")),
    ("explain a denied connection to a node", |it| it.access("laptop1-0", "server2:25") == Some((0, 1))),
    ("explain a denied connection through a connector", |it| it.access("laptop1-0", "52.0.1.2:25") == Some((0, 1))),
    ("explain a denied SSH session to a connector", |it| it.ssh("laptop1-0", "root@server0") == Some((0, 1))),
    ("explain a connector as an exit node", |it| {
        let question = Question::Route { prefix: "0.0.0.0/0".into(), node: "server0".into() };
        matches!(it.explain(question), Some(Explanation::Route(found)) if !found.uses.is_empty())
    }),
    ("explain a service", |it| {
        it.explain(Question::Service { service: "svc:a".into(), node: "server2".into() }).is_some()
    }),
    ("explain all members to a tag", |it| it.access("autogroup:member", "tag:web:443") == Some(it.all_web_pairs())),
    ("explain SSH of all members to a tag", |it| it.ssh("autogroup:member", "ops@tag:web") == Some(it.all_web_pairs())),
    ("list the sources of a tag", |it| {
        allowed_sources(it.active(), &it.state, "tag:web:443", "", &it.budget())
            .is_ok_and(|found| !found.sources.is_empty())
    }),
];

fn measure_requests() {
    println!("\n| request | 500 nodes | 5,000 nodes | growth |\n|---|--:|--:|--:|");
    let companies = [100, 1_000].map(Company::new);
    for (name, request) in REQUESTS {
        let [usual, large] = companies.each_ref().map(|company| {
            let mut times = [(); ROUNDS].map(|()| {
                let started = Instant::now();
                assert!(request(company), "unexpected result: {name}");
                started.elapsed()
            });
            times.sort();
            times[ROUNDS / 2].as_secs_f64() * 1e3
        });
        println!("| {name} | {usual:.2} ms | {large:.2} ms | {:.1} |", large / usual);
    }
}

/// A tailnet with four laptops, one server, one grant and one test for each user. The first two servers are app
/// connectors, each with five routes for each user.
struct Company {
    state: State,
    policy: String,
    view: Arc<PolicyView>,
}

impl Company {
    fn new(users: u64) -> Self {
        let (mut state, policy) = (new_state(), Self::policy(users));
        for n in 0..users {
            let role = match n {
                0 | 1 => "tag:connector".into(),
                _ if n % 33 == 2 => "tag:web".into(),
                _ => format!("tag:t{}", n % (users / 5)),
            };
            let routes = (0..5 * users).filter(|_| n < 2).map(|k| format!("52.{n}.{}.{}/32", k / 100, k % 100 * 2));
            Self::join(
                &mut state,
                format!("server{n}"),
                Owner::Tags([role.parse().expect("a tag")].into()),
                routes.collect(),
            );
            apply(&mut state, create_user(format!("u{n}")));
            (0..4)
                .for_each(|k| Self::join(&mut state, format!("laptop{n}-{k}"), Owner::User(UserId(n + 1)), Vec::new()));
        }
        apply(&mut state, set(policy.clone()));
        Self { view: CompiledPolicies::default().in_force(&state), state, policy }
    }

    fn policy(users: u64) -> String {
        let (groups, tags) = (users / 10, users / 5);
        let grant = |n: u64| {
            let source = match n % 10 {
                0 => "autogroup:member".into(),
                1 | 2 => format!("tag:t{}", n * 7 % tags),
                3 | 4 => format!("u{n}@"),
                _ => format!("group:g{}", n / 3 % groups),
            };
            let address = format!("10.{}.{}.0", n / 250, n % 250);
            let tag = format!("tag:t{}", n / 2 * 13 % tags);
            let (destination, example) =
                if n % 4 == 3 { (format!("{address}/24"), address) } else { (tag.clone(), tag) };
            let (port, denied) = (1000 + n, [format!("tag:t{}:25", n % tags), "tag:web:25".into()]);
            let test = json!({"src": source, "accept": [format!("{example}:{port}")], "deny": denied});
            (json!({"src": [source], "dst": [destination], "ip": [format!("tcp:{port}")]}), test)
        };
        let (mut grants, tests): (Vec<Value>, Vec<Value>) = (0..users).map(grant).unzip();
        grants.extend([
            json!({"src": ["autogroup:member"], "dst": ["autogroup:self"], "ip": ["*"]}),
            json!({"src": ["autogroup:member"], "dst": ["tag:web", "autogroup:internet"], "ip": ["tcp:443"]}),
            json!({"src": ["*"], "dst": ["tag:connector"], "ip": ["53"]}),
            json!({"src": ["group:g0"], "dst": ["tag:web"], "ip": ["tcp:8080"]}),
        ]);
        let ssh = |from: String, to: String| json!({"action": "accept", "src": [from], "dst": [to], "users": ["ops"]});
        let of_groups = (0..groups).map(|n| ssh(format!("group:g{n}"), format!("tag:t{n}")));
        let members = |n: u64| -> Value { (0..20).map(|k| format!("u{}@", (n * 10 + k * 7) % users)).collect() };
        let tag_names = (0..tags).map(|n| format!("tag:t{n}")).chain(["tag:web".into(), "tag:connector".into()]);
        let apps = json!([{"name": "saas", "connectors": ["tag:connector"], "domains": ["saas.example"]}]);
        let policy = json!({
            "groups": Value::from_iter((0..groups).map(|n| (format!("group:g{n}"), members(n)))),
            "tagOwners": Value::from_iter(tag_names.map(|tag| (tag, json!([])))),
            "nodeAttrs": [{"target": ["*"], "app": {"tailscale.com/app-connectors": apps}}],
            "grants": grants,
            "ssh": Value::from_iter(of_groups.chain([ssh("autogroup:member".into(), "tag:web".into())])),
            "tests": tests,
        });
        format!("{policy:#}")
    }

    fn join(state: &mut State, hostname: String, owner: Owner, routes: Vec<String>) {
        let (id, mut key) = (NodeId(state.node_count() as u64 + 1), [7; 32]);
        key[..8].copy_from_slice(&id.0.to_be_bytes());
        let report = json!({"Hostname": hostname, "RoutableIPs": routes, "AppConnector": !routes.is_empty()});
        let hostinfo = Hostinfo::parse(&report.to_string()).expect("a valid Hostinfo");
        let routes: BTreeSet<_> = hostinfo.routable_ips.iter().copied().collect();
        let registration = Registration::new(MachineKey(key), NodeKey(key), hostinfo, CapVer(142));
        apply(state, create_key(hostname.clone(), SECRET, owner));
        apply(state, Command::RegisterWithKey { prefix: hostname, hash: SecretHash::of(SECRET), registration });
        if !routes.is_empty() {
            apply(state, Command::SetApprovedRoutes { id, routes });
        }
    }

    fn active(&self) -> PolicyInput<'_> {
        PolicyInput::new(&self.state, &self.view, None)
    }

    fn budget(&self) -> Budget {
        Budget::new(&self.state, Cancellation::default())
    }

    fn explain(&self, question: Question) -> Option<Explanation> {
        explain_within(self.active(), &self.state, &question, &self.budget()).ok()
    }

    /// Returns the number of allowed pairs, and that of all pairs.
    fn access(&self, source: &str, destination: &str) -> Option<(usize, usize)> {
        let (source, destination) = (source.into(), destination.into());
        match self.explain(Question::Access { source, destination, protocol: String::new() })? {
            Explanation::Access(found) => Some((found.allowed, found.asked)),
            _ => None,
        }
    }

    /// Like [`Company::access`], for SSH sessions.
    fn ssh(&self, source: &str, destination: &str) -> Option<(usize, usize)> {
        match self.explain(Question::Ssh { source: source.into(), destination: destination.into() })? {
            Explanation::Ssh(found) => Some((found.allowed, found.asked)),
            _ => None,
        }
    }

    /// Returns the result of a query in which every laptop may reach every web server.
    fn all_web_pairs(&self) -> (usize, usize) {
        let users = self.state.users().count();
        let pairs = 4 * users * (users - 2).div_ceil(33);
        (pairs, pairs)
    }

    fn previews(&self, subject: &str) -> bool {
        let budget = &self.budget();
        preview(self.active(), &self.state, &PreviewSubject::Named(subject.into()), budget)
            .and_then(|matches| group_members(self.active(), &self.state, &matches, budget))
            .is_ok_and(|members| !members.is_empty())
    }
}
