//! Property tests with random policies and tailnets. Classes must match the reference implementation, whether they are
//! built from scratch or updated incrementally.

use super::Reference;
use crate::alias::Alias;
use crate::document_rules::SshTest;
use crate::posture::MachineAttributes;
use crate::tailnet::{Device, PolicyService, PolicyUser, Tailnet};
use crate::{Budget, Policy, PolicyView, ViewDiff};
use proptest::prelude::*;
use quorumscale_state::{NodeId, Owner, ServiceName, State, Tag, UserId};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// A source of choices, which proptest shrinks to shorter and smaller ones.
struct Choices<'d>(std::slice::Iter<'d, u8>);

impl Choices<'_> {
    /// Returns a number below `bound`, or 0 if the choices are exhausted.
    fn next_below(&mut self, bound: usize) -> usize {
        usize::from(*self.0.next().unwrap_or(&0)) % bound
    }

    fn pick<'l, T: ?Sized>(&mut self, list: &[&'l T]) -> &'l T {
        list[self.next_below(list.len())]
    }

    fn pick_several<'l>(&mut self, list: &[&'l str]) -> Vec<&'l str> {
        (0..=self.next_below(3)).map(|_| self.pick(list)).collect()
    }
}

const TAGS: [&str; 3] = ["tag:x", "tag:y", "tag:z"];
const SERVICES: [&str; 3] = ["svc:a", "svc:b", "svc:c"];
/// Only a few IDs, but spread over two blocks of a source list.
const NODES: [u64; 7] = [1, 2, 3, 4, 5, 140, 141];
const ROUTES: [&str; 4] = ["10.0.0.0/8", "10.1.0.0/16", "192.168.1.0/24", "2001:db8::/32"];
const SOURCES: [&str; 20] = [
    "*",
    "a@",
    "b@x.org",
    "c@",
    "d@y.org",
    "group:g",
    "group:h",
    "tag:x",
    "tag:y",
    "autogroup:member",
    "autogroup:tagged",
    "autogroup:danger-all",
    "one",
    "net",
    "100.64.0.1",
    "100.64.0.2",
    "10.1.2.0/24",
    "fd7a:115c:a1e0::3",
    "user:*@x.org",
    "100.64.0.0/24",
];
const DESTINATIONS: [&str; 25] = [
    "*",
    "a@",
    "b@x.org",
    "c@",
    "group:g",
    "group:h",
    "tag:x",
    "tag:y",
    "tag:z",
    "autogroup:member",
    "autogroup:tagged",
    "autogroup:internet",
    "autogroup:self",
    "autogroup:self",
    "one",
    "net",
    "100.64.0.2",
    "10.0.0.0/8",
    "user:*@y.org",
    "8.8.8.0/24",
    "svc:a",
    "svc:a",
    "svc:b",
    "svc:missing",
    "100.64.1.0/31",
];
const PORTS: [&str; 4] = ["*", "22", "80,443", "1000-2000"];
const PROTOCOLS: [&str; 4] = ["", "tcp", "udp", "sctp"];
const CAPABILITIES: [&str; 3] = ["example.com/cap/a", "tailscale.com/cap/drive", "tailscale.com/cap/relay"];
const LOGINS: [&str; 4] = ["root", "autogroup:nonroot", "ubuntu", "localpart:*@x.org"];

/// Generates a policy, skipping any rule that fails to parse.
fn policy(choices: &mut Choices, group_members: &[&str]) -> Policy {
    let mut document = json!({
        "groups": {"group:g": group_members, "group:h": ["c@", "e@", "a@"]},
        "tagOwners": {"tag:x": ["a@"], "tag:y": [], "tag:z": []},
        "hosts": {"one": "100.64.0.1", "net": "10.1.0.0/16"},
        "nodeAttrs": [],
    });
    if choices.next_below(8) > 0 {
        document["acls"] = json!([]);
    }
    for _ in 0..choices.next_below(7) {
        let (section, rule) = match choices.next_below(6) {
            0 | 1 => ("acls", acl(choices)),
            2 => ("grants", grant(choices)),
            3 => ("grants", application(choices)),
            4 => ("ssh", ssh(choices)),
            _ => (
                "nodeAttrs",
                json!({
                    "target": choices.pick_several(&SOURCES[..14]),
                    "attr": [choices.pick(&["one", "two"])],
                }),
            ),
        };
        let mut extended = document.clone();
        match &mut extended[section] {
            Value::Array(rules) => rules.push(rule),
            none => *none = json!([rule]),
        }
        if Policy::parse(&extended.to_string()).is_ok() {
            document = extended;
        }
    }
    Policy::parse(&document.to_string()).expect("each rule was already validated")
}

fn acl(choices: &mut Choices) -> Value {
    let to: Vec<String> = choices
        .pick_several(&DESTINATIONS)
        .into_iter()
        .map(|name| format!("{name}:{}", choices.pick(&PORTS)))
        .collect();
    json!({"action": "accept", "proto": choices.pick(&PROTOCOLS), "src": choices.pick_several(&SOURCES), "dst": to})
}

fn grant(choices: &mut Choices) -> Value {
    json!({
        "src": choices.pick_several(&SOURCES),
        "dst": choices.pick_several(&DESTINATIONS),
        "ip": [choices.pick(&["*", "tcp:22", "udp:53"])],
    })
}

fn application(choices: &mut Choices) -> Value {
    let app: BTreeMap<&str, Value> =
        choices.pick_several(&CAPABILITIES).into_iter().map(|name| (name, json!([{"n": 1}]))).collect();
    json!({"src": choices.pick_several(&SOURCES), "dst": choices.pick_several(&DESTINATIONS), "app": app})
}

fn ssh(choices: &mut Choices) -> Value {
    let action = choices.pick(&["accept", "check"]);
    let to = choices.pick_several(&["autogroup:self", "tag:x", "tag:y", "autogroup:tagged", "a@"]);
    let from =
        choices.pick_several(&["a@", "group:g", "autogroup:member", "tag:x", "autogroup:tagged", "user:*@x.org"]);
    json!({"action": action, "src": from, "dst": to, "users": choices.pick_several(&LOGINS)})
}

/// A changing set of users, nodes and services.
#[derive(Default)]
struct World {
    users: BTreeMap<UserId, PolicyUser>,
    devices: BTreeMap<NodeId, Device>,
    services: BTreeMap<ServiceName, PolicyService>,
}

/// The users, nodes and services that a step changed.
struct Change {
    users: Vec<(UserId, Option<PolicyUser>)>,
    devices: Vec<(NodeId, Option<Device>)>,
    services: Vec<(ServiceName, Option<PolicyService>)>,
}

impl World {
    fn tailnet(&self) -> Tailnet {
        Tailnet {
            users: self.users.values().cloned().collect(),
            devices: self.devices.values().cloned().collect(),
            services: self.services.values().cloned().collect(),
        }
    }

    fn mutate(&mut self, choices: &mut Choices) -> Change {
        let (mut users, mut devices, mut services) = (Vec::new(), Vec::new(), Vec::new());
        for _ in 0..=choices.next_below(3) {
            match choices.next_below(11) {
                0 => users.push(self.change_user(choices)),
                1 => {
                    let id = NodeId(1 + choices.next_below(150) as u64);
                    self.devices.remove(&id);
                    devices.push((id, None));
                }
                2..5 => services.push(self.change_service(choices)),
                _ => devices.push(self.change_device(choices)),
            }
        }
        Change { users, devices, services }
    }

    fn change_service(&mut self, choices: &mut Choices) -> (ServiceName, Option<PolicyService>) {
        let number = choices.next_below(SERVICES.len());
        let name: ServiceName = SERVICES[number].parse().expect("valid name");
        let old = self.services.remove(&name);
        let hosts = (0..choices.next_below(5)).map(|_| NodeId(NODES[choices.next_below(NODES.len())])).collect();
        let service = match (choices.next_below(6), old) {
            (0, _) => return (name, None),
            (1..4, Some(old)) => PolicyService { hosts, ..old },
            _ => {
                let tags =
                    (0..choices.next_below(3)).map(|_| choices.pick(&TAGS).parse().expect("valid tag")).collect();
                let ips =
                    [format!("100.64.{}.{number}", 1 + choices.next_below(2)), format!("fd7a:115c:a1e0::1:{number}")];
                let ips = ips.iter().map(|ip| ip.parse().expect("valid address")).collect();
                PolicyService { name: name.clone(), aliases: vec![name.clone()], tags, ips, hosts }
            }
        };
        self.services.insert(name.clone(), service.clone());
        (name, Some(service))
    }

    fn change_user(&mut self, choices: &mut Choices) -> (UserId, Option<PolicyUser>) {
        let id = UserId(1 + choices.next_below(4) as u64);
        let has_none = !self.devices.values().any(|device| device.user() == Some(id));
        if has_none && choices.next_below(4) == 0 {
            self.users.remove(&id);
            return (id, None);
        }
        let name = choices.pick(&["a", "b", "c", "d"]);
        let email = format!("{name}{}", choices.pick(&["@x.org", "@y.org", ""]));
        let provider_id = choices.pick(&["", "", "a", "e"]).to_owned();
        let user = PolicyUser {
            id,
            name: name.into(),
            email,
            provider_id,
            roles: Vec::new(),
            groups: Default::default(),
            bindings: Default::default(),
        };
        self.users.insert(id, user.clone());
        (id, Some(user))
    }

    fn change_device(&mut self, choices: &mut Choices) -> (NodeId, Option<Device>) {
        let number = NODES[choices.next_below(NODES.len())];
        let users: Vec<UserId> = self.users.keys().copied().collect();
        let owner = match users.get(choices.next_below(users.len() + 2)) {
            Some(user) => Owner::User(*user),
            None => {
                let tags = choices.pick_several(&TAGS).into_iter();
                Owner::Tags(tags.map(|tag| tag.parse::<Tag>().expect("valid tag")).collect())
            }
        };
        let v4 = format!("{}.0.{number}", ["100.64", "100.64", "192.0"][choices.next_below(3)]);
        let routes: BTreeSet<_> = (0..choices.next_below(3)).map(|_| choices.pick(&ROUTES)).collect();
        let device = Device {
            id: NodeId(number),
            owner,
            ips: vec![
                v4.parse().expect("valid address"),
                format!("fd7a:115c:a1e0::{number}").parse().expect("valid address"),
            ],
            routes: routes.into_iter().map(|route| route.parse().expect("valid prefix")).collect(),
            exit: choices.next_below(4) == 0,
            posture_attrs: MachineAttributes::default(),
            connector: false,
            expired: false,
        };
        self.devices.insert(device.id, device.clone());
        (device.id, Some(device))
    }
}

/// The filter seen for each node and fingerprint.
type Known = HashMap<(NodeId, u64), String>;

fn compare(view: &PolicyView, reference: &Reference, known: &mut Known) {
    let devices = &reference.tailnet.devices;
    for (index, device) in devices.iter().enumerate() {
        let id = device.id;
        assert_eq!(sorted(&view.filter_of(id)), sorted(&reference.filter(index)), "the filter of {device:?}");
        assert_eq!(&*view.ssh_of(id, Default::default()), reference.ssh(index), "the SSH rules of {device:?}");
        assert_eq!(view.attributes_of(id), reference.attributes(index), "the attributes of {device:?}");
        let names = reference.tailnet.services.iter().map(|service| &service.name);
        let usable: Vec<ServiceName> = names.clone().filter(|name| reference.may_use(index, name)).cloned().collect();
        assert_eq!(*view.usable_services(id), *usable, "the services of {device:?}");
        for name in names {
            let is_user = [view.may_use_service(id, name), view.service_users(name).contains(&id)];
            assert_eq!(is_user, [usable.contains(name); 2], "{device:?} may use {name}");
        }
        let classified = view.classes.classified(id).expect("the node has a class");
        let seen = view.classes.seen_by(classified.class);
        for (other, peer) in devices.iter().enumerate() {
            let expected = reference.see_each_other(index, other);
            assert_eq!(view.reach_each_other(id, peer.id), expected, "{device:?} sees {peer:?}");
            let peer_class = view.classes.classified(peer.id).expect("the node has a class").class;
            assert_eq!(seen.has(peer_class), expected, "the visible classes of {device:?} include {peer:?}");
        }
        let filter = view.filter_of(id).to_string();
        let fingerprint = view.classes.filter(classified.class).fingerprint(&view.classes, classified);
        let before = known.entry((id, fingerprint)).or_insert_with(|| filter.clone());
        assert_eq!(sorted(before), sorted(&filter), "different filters have the same fingerprint");
    }
    let all = devices.iter().map(|device| device.id);
    assert!(view.classes.nodes().map(|(id, _)| id).eq(all), "the classified nodes differ from the tailnet's");
}

/// Checks that each viewer's plan lists exactly the nodes that became visible or invisible, that it reports changed
/// rules, and that the audience includes every viewer with an update.
fn compare_diff(old: &Arc<PolicyView>, new: &Arc<PolicyView>) {
    let diff = ViewDiff::new(old.clone(), new.clone(), std::iter::empty());
    let audience = diff.audience(usize::MAX);
    for (viewer, _) in new.classes.nodes() {
        let plan = diff.plan(viewer);
        let [before, after] = [old, new].map(|view| BTreeSet::from_iter(view.visible_nodes(viewer)));
        assert_eq!(BTreeSet::from_iter(plan.flipped.clone()), &before ^ &after, "for node {viewer}");
        // A node whose own record changes checks its rules regardless of the plan.
        let [before, after] = [old, new].map(|view| view.classes.classified(viewer).map(|known| &known.device));
        if before == after && !plan.rules {
            let [before, after] =
                [old, new].map(|view| (sorted(&view.filter_of(viewer)), view.usable_services(viewer)));
            assert_eq!(before, after, "the plan misses new rules for node {viewer}");
        }
        if let Some(audience) = audience.as_ref().filter(|_| plan.rules || !plan.flipped.is_empty()) {
            assert_eq!(audience.iter().filter(|id| **id == viewer).count(), 1, "node {viewer} in {audience:?}");
        }
    }
}

/// Parses JSON and sorts all its lists, so that comparisons ignore order.
fn sorted(json: &str) -> Value {
    fn sort(value: &Value) -> Value {
        match value {
            Value::Array(list) => {
                let mut list: Vec<Value> = list.iter().map(sort).collect();
                list.sort_by_key(Value::to_string);
                list.into()
            }
            Value::Object(map) => map.iter().map(|(name, value)| (name.clone(), sort(value))).collect(),
            other => other.clone(),
        }
    }
    sort(&serde_json::from_str(json).unwrap_or_else(|error| panic!("{error}: {json}")))
}

/// Checks that `sshTests`, which evaluate classes, give the same result as testing every pair of nodes.
fn compare_ssh_test(policy: &Policy, tailnet: &Tailnet, choices: &mut Choices) {
    let names = ["autogroup:member", "autogroup:tagged", "tag:x", "tag:y", "a@", "100.64.0.1"];
    let (source, destination) = (choices.pick(&names), choices.pick(&names));
    let login = choices.pick(&["root", "ubuntu", "a", "b"]);
    let alias = |text: &str| policy.names.alias(text).expect("a valid name");
    let test = SshTest {
        offset: 0,
        source: source.into(),
        destinations: vec![(destination.into(), alias(destination))],
        accept: vec![login.into()],
        deny: vec![login.into()],
        check: vec![login.into()],
        posture_attrs: MachineAttributes::default(),
    };
    let tested = Policy { ssh_tests: vec![test], ..policy.clone() };
    let assertions = tested
        .assertions(tailnet.clone(), &State::default(), &Budget::of(&State::default()))
        .expect("the policy fits the budget");
    let passed: Vec<bool> = assertions.iter().map(|assertion| assertion.errors.is_empty()).collect();

    let tailnet = tailnet.clone().with_placeholders(policy.tag_owners.keys());
    let entries = super::ssh::entries(&policy.ssh, &policy.names, &tailnet);
    let [from, to] = [source, destination].map(alias).map(|alias: Alias| {
        let users = alias.users(&policy.names, &tailnet);
        let includes =
            |device: &Device| alias.net().map_or(alias.owns(users.as_ref(), device), |net| device.is_in(&net.into()));
        (0..tailnet.devices.len()).filter(|index| includes(&tailnet.devices[*index])).collect::<Vec<_>>()
    });
    let decide = |from: usize, to: usize| {
        let entry = entries.iter().find(|entry| entry.sources[from] && entry.destinations[to] && entry.allows(login));
        entry.map(|entry| entry.rule.check.is_some())
    };
    let pairs = from.iter().flat_map(|from| to.iter().map(|to| decide(*from, *to)));
    let decisions: Vec<Option<bool>> = pairs.chain(to.is_empty().then_some(None)).collect();
    let all = |predicate: fn(&Option<bool>) -> bool| !from.is_empty() && decisions.iter().all(predicate);
    let expected = [all(Option::is_some), all(Option::is_none), all(|decision| *decision == Some(true))];
    assert_eq!(passed, expected, "{source} as {login} at {destination}");
}

const CASES: u32 = if cfg!(debug_assertions) { 50 } else { 400 };

proptest! {
    #![proptest_config(ProptestConfig { cases: CASES, ..ProptestConfig::default() })]

    #[test]
    fn ssh_tests_match_the_reference(
        rules in proptest::collection::vec(any::<u8>(), 40),
        changes in proptest::collection::vec(any::<u8>(), 0..160),
        tests in proptest::collection::vec(any::<u8>(), 12),
    ) {
        let mut choices = Choices(rules.iter());
        let names = json!({"groups": {"group:g": ["a@", "b@x.org"]}, "tagOwners": {"tag:x": [], "tag:y": []}});
        let parse = |rules: &[Value]| {
            let mut document = names.clone();
            document["ssh"] = json!(rules);
            Policy::parse(&document.to_string())
        };
        let rules = (0..4).map(|_| ssh(&mut choices));
        let rules: Vec<Value> = rules.filter(|rule| parse(std::slice::from_ref(rule)).is_ok()).collect();
        let policy = parse(&rules).expect("each rule is valid");
        let (mut world, mut choices) = (World::default(), Choices(changes.iter()));
        while choices.0.len() > 0 {
            world.mutate(&mut choices);
        }
        tests.chunks(3).for_each(|test| compare_ssh_test(&policy, &world.tailnet(), &mut Choices(test.iter())));
    }

    #[test]
    fn classes_match_the_reference(
        rules in proptest::collection::vec(any::<u8>(), 0..120),
        other_rules in proptest::option::weighted(0.7, proptest::collection::vec(any::<u8>(), 0..120)),
        changes in proptest::collection::vec(any::<u8>(), 0..220),
    ) {
        // Without other rules, the two policies differ only in the members of a group.
        let other = Arc::new(policy(&mut Choices(other_rules.as_ref().unwrap_or(&rules).iter()), &["a@", "d@y.org"]));
        let policy = Arc::new(policy(&mut Choices(rules.iter()), &["a@", "b@x.org"]));
        let (mut world, mut known) = (World::default(), Known::new());
        let mut choices = Choices(changes.iter());
        let mut view = Arc::new(PolicyView::new(policy.clone(), world.tailnet()));
        while choices.0.len() > 0 {
            let old_reference = Reference::new(policy.clone(), world.tailnet());
            let Change { users, devices, services } = world.mutate(&mut choices);
            let updated = view.updated(users.into_iter(), devices.into_iter(), services.into_iter());
            let before = view.clone();
            view = updated.map_or(view, Arc::new);
            compare_diff(&before, &view);
            let reference = Reference::new(policy.clone(), world.tailnet());
            // Both views share the caches of their classes, and streams read them in any order.
            compare(&view, &reference, &mut known);
            compare(&before, &old_reference, &mut known);
            compare(&view, &reference, &mut known);
            compare(&PolicyView::new(policy.clone(), world.tailnet()), &reference, &mut known);
            // Switch to another policy and back. Every other time, apply the next change to the resulting view.
            let switched = Arc::new(view.with_policy(other.clone()));
            compare_diff(&before, &switched);
            compare(&switched, &Reference::new(other.clone(), world.tailnet()), &mut known);
            let restored = Arc::new(switched.with_policy(policy.clone()));
            compare_diff(&switched, &restored);
            compare(&restored, &reference, &mut known);
            if choices.0.len().is_multiple_of(2) {
                view = restored;
            }
        }
    }
}
