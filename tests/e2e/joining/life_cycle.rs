//! Drives stock clients through random sequences of events. After each, the client, the server and real traffic must
//! agree, and following the client's instructions must connect it. `LIFE_CYCLE_SEED=7` repeats one sequence.

use super::*;
use crate::support::Polling;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use std::ops::Range;

#[derive(Clone, Copy, Debug)]
enum Event {
    Up,
    UpWithKey,
    Reauthenticate,
    Abandon,
    LogOut,
    AddProfile,
    SwitchProfile,
    PowerOff,
    PowerOn,
    /// Approves any login that the machine has ever had.
    Approve,
    Reject,
    Expire,
    Revoke,
    Retag,
    Delete,
    Restore,
    ChangeLeader,
}
use Event::*;

#[rustfmt::skip]
const EVENTS: &[Event] = &[
    Up, Up, UpWithKey, Reauthenticate, Reauthenticate, Abandon, LogOut, AddProfile, SwitchProfile, PowerOff, PowerOff,
    PowerOn, Approve, Approve, Approve, Reject, Expire, Revoke, Retag, Delete, Restore, ChangeLeader,
];

struct Tailnet {
    cluster: Cluster,
    witness: Tailscaled,
}

struct Machine<'a> {
    tailnet: &'a Tailnet,
    name: String,
    /// Alice's auth key, and Bob's for second profiles. Machines don't share keys, because a revocation restricts them.
    keys: [String; 2],
    client: Tailscaled,
    is_on: bool,
    up: Option<Process>,
    logins: BTreeSet<(String, String)>,
    history: Vec<Event>,
    random: StdRng,
}

impl Machine<'_> {
    /// An event that doesn't apply, such as approving an expired login, fails like any other mistake.
    async fn apply(&mut self, event: Event) {
        self.history.push(event);
        let is_on_client = matches!(event, Up | UpWithKey | Reauthenticate | LogOut | AddProfile | SwitchProfile);
        if is_on_client && !self.is_on {
            self.power_on().await;
        }
        self.logins.extend(self.pending().iter().map(|login| (text(&login["createdAt"]), text(&login["authId"]))));
        let back = self.random.random_range(0..4_usize).saturating_sub(2);
        let login = self.logins.iter().nth_back(back).map_or("none".into(), |(_, id)| id.clone());
        let node = self.nodes().choose(&mut self.random).map_or("0".into(), |node| text(&node["id"]));
        match event {
            Up => self.start_up(None).await,
            UpWithKey => self.start_up(Some(&format!("--authkey={}", self.keys[0]))).await,
            Reauthenticate => self.start_up(Some("--force-reauth")).await,
            Abandon => self.up = None,
            LogOut => self.tailscale("logout"),
            AddProfile => self.tailscale(&format!(
                "login --login-server={} --hostname={} --authkey={} --accept-dns=false --timeout=3s",
                self.tailnet.cluster.url(1),
                self.name,
                self.keys[1]
            )),
            SwitchProfile => {
                let list = String::from_utf8(self.client.tailscale(&["switch", "--list"]).stdout).unwrap();
                let other = list.lines().skip(1).find(|line| !line.contains('*'));
                other.inspect(|line| self.tailscale(&format!("switch {}", &line[..4])));
            }
            PowerOff => {
                self.client.power_off();
                self.is_on = false;
            }
            PowerOn => self.power_on().await,
            Approve => self.admin(&format!("auth register --user alice --auth-id {login}")),
            Reject => self.admin(&format!("auth reject --auth-id {login}")),
            Expire => self.admin(&format!("nodes expire -i {node}")),
            Revoke => self.admin(&format!("nodes approve -i {node} --revoke")),
            Retag => self.admin(&format!("nodes tag -i {node} -t tag:server")),
            Delete => self.admin(&format!("nodes delete -i {node}")),
            Restore => self.admin(&format!("trash restore {}", self.name)),
            ChangeLeader => {
                self.admin(&format!("cluster transfer-leader {}", self.tailnet.cluster.leader(1).await % 3 + 1))
            }
        }
        tokio::time::sleep(Duration::from_millis(self.random.random_range(50..400))).await;
    }

    async fn power_on(&mut self) {
        self.client.restart().await;
        self.is_on = true;
    }

    /// Starts `tailscale up`, and gives it time to exit or to print a login URL.
    async fn start_up(&mut self, flag: Option<&str>) {
        self.up = None;
        let name = format!("--hostname={}", self.name);
        let flags = [&[name.as_str()], flag.as_slice()].concat();
        let up = self.up.insert(self.client.start_up(&self.tailnet.cluster.url(1), &flags));
        let polling = Polling::within(Duration::from_secs(5));
        while up.exit_status().is_none() && printed_login(up).is_none() && polling.pause().await {}
    }

    fn tailscale(&self, line: &str) {
        let (program, socket) = self.client.client();
        let mut command = std::process::Command::new("timeout");
        command.arg("5").arg(program).arg("--socket").arg(socket).args(line.split(' ')).output().unwrap();
    }

    fn admin(&self, line: &str) {
        let output = self.tailnet.cluster.run(2, &line.split(' ').chain(["--force"]).collect::<Vec<_>>());
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!error.contains("unknown flag") && !error.contains("unknown command"), "{line}: {error}");
    }

    fn nodes(&self) -> Vec<Value> {
        let all = self.tailnet.cluster.get(3, "/api/v1/node").unwrap_or_default();
        all["nodes"].as_array().into_iter().flatten().filter(|node| node["name"] == self.name).cloned().collect()
    }

    fn pending(&self) -> Vec<Value> {
        pending(&self.tailnet.cluster).into_iter().filter(|login| login["name"] == self.name).collect()
    }

    fn is_reauthenticating(&self, status: &Value) -> bool {
        let last_start = self.history.iter().rfind(|event| matches!(event, Reauthenticate | PowerOff | PowerOn));
        matches!(last_start, Some(Reauthenticate)) && status["AuthURL"] != "" && status["BackendState"] != "NeedsLogin"
    }

    /// Waits until all views agree, and returns the client's status.
    async fn settle(&self) -> Value {
        let polling = Polling::within(TIMEOUT);
        loop {
            let (status, nodes) = (self.client.status(), self.nodes());
            let own = nodes.iter().find(|node| node["nodeKey"] == status["Self"]["PublicKey"]);
            let connected: Vec<_> = nodes.iter().filter(|node| is_connected(node)).collect();
            let agrees = match (text(&status["BackendState"]).as_str(), own) {
                // During a forced login, the client keeps its state, but has no map stream.
                _ if self.is_reauthenticating(&status) => connected.is_empty(),
                ("Running", Some(own)) => {
                    connected == [own] && reaches(&self.tailnet.witness, &text(&own["ipAddresses"][0]))
                }
                ("NeedsMachineAuth", Some(own)) => connected.is_empty() && own["awaitsApproval"] == true,
                ("NeedsLogin" | "Stopped", _) => connected.is_empty(),
                _ => false,
            };
            if agrees && self.pending().len() <= 1 {
                return status;
            }
            assert!(
                polling.pause().await,
                "{}\n{status}\n{nodes:?}\n{} disagrees after {:?}",
                self.client.log(),
                self.name,
                self.history
            );
        }
    }

    async fn log_in(&mut self, flag: Option<&str>) {
        self.start_up(flag).await;
        let login = self.up.as_ref().and_then(printed_login);
        login.inspect(|id| self.admin(&format!("auth register --user alice --auth-id {id}")));
    }

    /// Follows the client's instructions until it is connected.
    async fn recover(&mut self) {
        for _ in 0..6 {
            let status = self.settle().await;
            match text(&status["BackendState"]).as_str() {
                _ if self.is_reauthenticating(&status) => self.log_in(Some("--force-reauth")).await,
                "Running" => return,
                "NeedsMachineAuth" => self.admin(&format!("nodes approve -i {}", text(&status["Self"]["ID"]))),
                _ => self.log_in(None).await,
            }
            let polling = Polling::within(Duration::from_secs(5));
            let is_same = |new: Value| ["BackendState", "AuthURL"].iter().all(|field| new[field] == status[field]);
            while is_same(self.client.status()) && polling.pause().await {}
        }
        panic!("{}\n{} does not recover after {:?}", self.client.log(), self.name, self.history);
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().into()
}

fn is_connected(node: &Value) -> bool {
    let expiry = text(&node["expiry"]).parse::<jiff::Timestamp>().ok().filter(|time| time.as_second() > 0);
    node["online"] == true && node["awaitsApproval"] != true && expiry.is_none_or(|time| time > jiff::Timestamp::now())
}

async fn run(seeds: Range<u64>) {
    let (cluster, witness) = (Cluster::start(3).await, Tailscaled::start().await);
    witness.join(&cluster.url(2), "witness", &cluster.key_of_new_user("carol"), &[]);
    let users = ["alice", "bob"].map(|name| cluster.create_user(1, name));
    cluster.set_policy(1, r#"{"tagOwners": {"tag:server": ["alice@"]}}"#);
    let tailnet = &Tailnet { cluster, witness };
    let only = std::env::var("LIFE_CYCLE_SEED").ok().map(|seed| seed.parse::<u64>().expect("the seed is a number"));
    for seed in only.map_or(seeds, |seed| seed..seed + 1) {
        let mut random = StdRng::seed_from_u64(seed);
        let mut events = vec![*[Up, UpWithKey, UpWithKey].choose(&mut random).unwrap()];
        events.extend((0..random.random_range(3..9)).map(|_| *EVENTS.choose(&mut random).unwrap()));
        let (name, client) = (format!("seed-{seed}"), Tailscaled::start().await);
        let keys = users
            .each_ref()
            .map(|user| tailnet.cluster.cli(1, &format!("preauthkeys create --reusable --user {user}")));
        let mut machine = Machine {
            tailnet,
            name,
            keys,
            client,
            is_on: true,
            up: None,
            logins: BTreeSet::new(),
            history: Vec::new(),
            random,
        };
        for event in events {
            machine.apply(event).await;
        }
        if !machine.is_on {
            machine.apply(PowerOn).await;
        }
        machine.recover().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn few_sequences_end_in_agreement() {
    run(0..6).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn many_sequences_end_in_agreement() {
    run(6..80).await;
}
