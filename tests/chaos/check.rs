//! Checks the final state against the responses that clients received.

use crate::history::{Created, Events, History, Joined, Kind, Outcome};
use crate::rng::Rng;
use crate::support::Cluster;
use crate::workload::Driver;
use serde_json::Value;
use std::collections::{HashMap, HashSet};
use std::time::Duration;

/// Only this many recent requests are replayed, because the cluster remembers only the last 10,000.
const REPLAY_WINDOW: usize = 5000;

/// The number of requests that are replayed to check idempotency.
const REPLAY_COUNT: usize = 60;

/// Violated guarantees. All lists are empty after a successful run.
#[derive(Default)]
pub struct Findings {
    pub lost: Vec<String>,
    pub duplicates: Vec<String>,
    /// Objects that exist although their creation was rejected or never requested.
    pub ghosts: Vec<String>,
    /// Differences between replicas.
    pub different: Vec<String>,
    /// Objects whose history is not linearizable.
    pub nonlinear: Vec<String>,
    /// Needlessly dropped streams and false offline marks.
    pub streams: Vec<String>,
    pub violations: Vec<String>,
}

impl Findings {
    pub fn is_empty(&self) -> bool {
        self.all().iter().all(|(_, list)| list.is_empty())
    }

    pub fn all(&self) -> [(&'static str, &Vec<String>); 7] {
        [
            ("lost", &self.lost),
            ("duplicates", &self.duplicates),
            ("rejected but applied", &self.ghosts),
            ("replicas differ", &self.different),
            ("not linearizable", &self.nonlinear),
            ("dropped streams and false offline marks", &self.streams),
            ("invalid responses", &self.violations),
        ]
    }
}

/// Checks every replica. The cluster must be healthy and all requests complete.
pub async fn check(cluster: &Cluster, history: &History, driver: &Driver, rng: Rng) -> Findings {
    let mut findings = Findings::default();
    replay_requests(history, driver, rng, &mut findings).await;
    let listings = Listing::of_all(cluster, driver.addresses.len() as u64);
    for (id, listing) in (1..).zip(&listings) {
        listing.compare(&history.events(), id, &mut findings);
        if *listing != listings[0] {
            let example = listings[0].nodes.iter().zip(&listing.nodes).find(|(one, other)| one != other);
            let example = example.map(|(one, other)| format!(", such as {one} and {other}")).unwrap_or_default();
            findings.different.push(format!("replicas 1 and {id} list different objects{example}"));
        }
    }
    let verification = cluster.run(1, &["cluster", "verify"]);
    if !verification.status.success() {
        findings.different.push(String::from_utf8_lossy(&verification.stdout).into_owned());
    }
    findings.violations.append(&mut history.events().violations);
    findings
}

/// Replays some acknowledged requests on random replicas, and checks that they return the same IDs.
async fn replay_requests(history: &History, driver: &Driver, mut rng: Rng, findings: &mut Findings) {
    let mut done: Vec<Created> = history.events().created.clone();
    done.retain(|created| created.outcome == Outcome::Done);
    done.drain(..done.len().saturating_sub(REPLAY_WINDOW));
    rng.shuffle(&mut done);
    for created in done.into_iter().take(REPLAY_COUNT) {
        let replica = rng.between(0, driver.addresses.len() as u64 - 1) as usize;
        let mut response = driver.repeat(replica, &created).await;
        if response.is_err() {
            tokio::time::sleep(Duration::from_secs(1)).await;
            response = driver.repeat(replica, &created).await;
        }
        if response.as_ref().ok() != created.id.as_ref() {
            let Created { kind, name, id, .. } = created;
            findings
                .duplicates
                .push(format!("{kind:?} {name} was created as {id:?}, but a retry returned {response:?}"));
        }
    }
}

/// The objects that one replica lists.
#[derive(PartialEq)]
struct Listing {
    users: Vec<Value>,
    auth_keys: Vec<Value>,
    nodes: Vec<Value>,
}

impl Listing {
    /// Stock clients may still be reconnecting, so this starts over if the first listing is out of date by the end.
    fn of_all(cluster: &Cluster, replicas: u64) -> Vec<Listing> {
        let list = || (1..=replicas).map(|id| Listing::at(cluster, id)).collect::<Vec<_>>();
        std::iter::repeat_with(list).take(20).find(|all| all[0] == Listing::at(cluster, 1)).unwrap_or_else(list)
    }

    fn at(cluster: &Cluster, id: u64) -> Listing {
        let list = |resource: &str| cluster.json(id, &[resource, "list"]).as_array().cloned().expect("a list");
        Listing { users: list("users"), auth_keys: list("preauthkeys"), nodes: list("nodes") }
    }

    fn compare(&self, events: &Events, replica: u64, findings: &mut Findings) {
        let names = |list: &[Value], name: fn(&Value) -> Option<&str>| -> HashMap<String, Vec<String>> {
            let mut ids: HashMap<String, Vec<String>> = HashMap::new();
            for item in list {
                let name = name(item).unwrap_or("(none)").to_owned();
                ids.entry(name).or_default().push(item["id"].as_str().unwrap_or_default().into());
            }
            ids
        };
        let users = names(&self.users, |user| user["name"].as_str());
        let keys = names(&self.auth_keys, |key| key["aclTags"][0].as_str()?.strip_prefix("tag:"));
        for created in &events.created {
            let ids = match created.kind {
                Kind::User => users.get(&created.name),
                Kind::AuthKey => keys.get(&created.name),
            };
            let label = format!("{:?} {} on replica {replica}", created.kind, created.name);
            compare(&label, created.outcome, ids.map_or(&[], Vec::as_slice), created.id.as_deref(), findings);
        }
        let known: HashSet<&str> = events.created.iter().map(|created| created.name.as_str()).collect();
        let unexpected = users.keys().chain(keys.keys()).filter(|n| !known.contains(n.as_str()));
        findings.ghosts.extend(
            unexpected
                .filter(|n| !matches!(n.as_str(), "owner" | "router" | "(none)") && !n.starts_with("shared"))
                .filter(|n| !events.others.contains(n.as_str()))
                .map(|n| format!("{n} on replica {replica}")),
        );

        let nodes = names(&self.nodes, |node| node["machineKey"].as_str());
        let ids = |machine: &Joined| nodes.get(&machine.machine_key).map_or(&[][..], Vec::as_slice);
        for machine in events.joined.iter().chain(events.races.iter().flatten()) {
            let label = format!("node of {} on replica {replica}", machine.machine_key);
            compare(&label, machine.outcome, ids(machine), None, findings);
        }
        for race in &events.races {
            let registered = race.iter().filter(|machine| !ids(machine).is_empty()).count();
            if registered > 1 {
                findings
                    .duplicates
                    .push(format!("{registered} nodes used the same single-use key on replica {replica}"));
            }
            // If every machine lost the race, the winner's node is missing.
            if registered == 0 && race.iter().all(|machine| machine.lost_race) {
                findings.lost.push(format!("a single-use key was used, but its node is missing on replica {replica}"));
            }
        }
        let machines = events.joined.len() + events.races.iter().flatten().count();
        let machines = machines + events.watchers;
        if nodes.len() > machines {
            findings.ghosts.push(format!("replica {replica} has {} nodes for {machines} machines", nodes.len()));
        }
        self.unique(replica, findings);
    }

    fn unique(&self, replica: u64, findings: &mut Findings) {
        let mut check = |label: &str, values: Vec<String>| {
            let mut seen = HashSet::new();
            for value in values {
                if !seen.insert(value.clone()) {
                    findings.duplicates.push(format!("duplicate {label} {value} on replica {replica}"));
                }
            }
        };
        let values_of =
            |list: &[Value], field: &str| list.iter().map(|item| item[field].to_string()).collect::<Vec<_>>();
        check("user id", values_of(&self.users, "id"));
        check("key id", values_of(&self.auth_keys, "id"));
        for field in ["id", "machineKey", "nodeKey", "givenName"] {
            check(field, values_of(&self.nodes, field));
        }
        let addresses = self.nodes.iter().filter_map(|node| node["ipAddresses"].as_array()).flatten();
        check("address", addresses.map(Value::to_string).collect());
    }
}

fn compare(label: &str, outcome: Outcome, ids: &[String], id: Option<&str>, findings: &mut Findings) {
    match (outcome, ids) {
        (Outcome::Done, []) => findings.lost.push(label.into()),
        (Outcome::Done, [one]) if id.is_some_and(|id| id != one) => {
            findings.lost.push(format!("{label}: acknowledged with ID {id:?}, but stored with ID {one}"));
        }
        (Outcome::Rejected, [_, ..]) => findings.ghosts.push(label.into()),
        (_, [_, _, ..]) => findings.duplicates.push(format!("{label}: {ids:?}")),
        _ => {}
    }
}

/// Verifies that the checker detects a known bad history.
pub fn self_test() {
    use serde_json::json;
    let created = |name: &str, outcome, id: Option<&str>| Created {
        kind: Kind::User,
        name: name.into(),
        idempotency_key: String::new(),
        outcome,
        id: id.map(str::to_owned),
    };
    let joined = |machine: &str, outcome| Joined { machine_key: machine.into(), outcome, lost_race: false };
    let node = |id: &str, machine: &str| json!({"id": id, "machineKey": machine, "nodeKey": id, "givenName": id, "ipAddresses": [id]});
    let events = Events {
        created: vec![
            created("kept", Outcome::Done, Some("1")),
            created("lost", Outcome::Done, Some("2")),
            created("ghost", Outcome::Rejected, None),
            created("perhaps", Outcome::Unknown, None),
        ],
        joined: vec![joined("m1", Outcome::Done)],
        races: vec![vec![joined("m2", Outcome::Unknown), joined("m3", Outcome::Unknown)]],
        ..Events::default()
    };
    let listing = Listing {
        users: vec![json!({"id": "1", "name": "kept"}), json!({"id": "3", "name": "ghost"})],
        auth_keys: Vec::new(),
        nodes: vec![node("1", "m1"), node("2", "m1"), node("3", "m2"), node("4", "m3")],
    };
    let mut findings = Findings::default();
    listing.compare(&events, 1, &mut findings);
    assert_eq!(findings.lost, ["User lost on replica 1"]);
    assert_eq!(findings.ghosts, ["User ghost on replica 1"]);
    // The duplicates are one machine with two nodes, its repeated key, and a single-use key that was used twice.
    assert_eq!(findings.duplicates.len(), 3, "{:?}", findings.duplicates);
}
