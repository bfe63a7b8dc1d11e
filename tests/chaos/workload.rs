//! Clients that write continuously. Each has a home replica and moves on to the next one when it gets no response.

use crate::history::{Created, History, Joined, Kind, Outcome};
use crate::rng::Rng;
use crate::support::{Cluster, Machine, Session, request, server_key};
use futures::FutureExt;
use futures::future::BoxFuture;
use serde_json::{Value, json};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// The number of clients per replica. The first only creates users and keys, so that the longest write gap is measured
/// by a client that does not wait for other replicas.
const CLIENTS: usize = 3;
/// The range of pauses between a client's operations, which keeps the state small enough to list.
const PAUSE_MS: (u64, u64) = (20, 150);
/// How long a client waits before it tries another replica.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(4);
/// Enough attempts to outlast any fault.
const TRIES: usize = 60;
/// Slower attempts are printed if `CHAOS_VERBOSE` is set.
const SLOW: Duration = Duration::from_millis(700);

/// Running clients.
pub struct Workload {
    pub driver: Driver,
    stop: Arc<AtomicBool>,
    clients: JoinSet<()>,
}

/// The addresses, credentials and history that all clients share.
#[derive(Clone)]
pub struct Driver {
    pub addresses: Vec<Ipv4Addr>,
    history: Arc<History>,
    api_key: String,
    reusable: String,
    server_key: [u8; 32],
    verbose: bool,
}

/// The result of one attempt.
pub enum Attempt<T> {
    Done(T),
    /// The request had no effect.
    Rejected,
    Unknown,
    /// Another machine has used the auth key.
    AlreadyUsed,
    /// The auth key has expired.
    Expired,
    /// The response indicates a server bug.
    Wrong(String),
}

impl Workload {
    pub async fn start(cluster: &Cluster, size: usize, reusable: &str, history: &Arc<History>, rng: &Rng) -> Workload {
        let driver = Driver::new(cluster, size, reusable, history).await;
        let stop = Arc::new(AtomicBool::new(false));
        let mut clients = JoinSet::new();
        for number in 0..size * CLIENTS {
            let rng = rng.split(&format!("client {number}"));
            let client = Client { number, home: number % size, count: 0, rng, driver: driver.clone() };
            clients.spawn(client.run(stop.clone()));
        }
        Workload { driver, stop, clients }
    }

    /// Stops the clients and waits for their outstanding requests.
    pub async fn stop(mut self) -> Driver {
        self.stop.store(true, Ordering::Relaxed);
        while let Some(ended) = self.clients.join_next().await {
            ended.expect("no client panics");
        }
        self.driver
    }
}

struct Client {
    number: usize,
    home: usize,
    count: u64,
    rng: Rng,
    driver: Driver,
}

impl Client {
    async fn run(mut self, stop: Arc<AtomicBool>) {
        while !stop.load(Ordering::Relaxed) {
            self.count += 1;
            // Some operations are not retried, to check that a rejected write is never applied.
            let tries = if self.rng.one_in(4) { 1 } else { TRIES };
            let last_choice = if self.is_steady() { 6 } else { 9 };
            match self.rng.between(0, last_choice) {
                0..=3 => self.user(tries).await,
                4..=6 => self.auth_key(tries).await,
                7..=8 => self.join(tries).await,
                _ => self.race().await,
            }
            let pause = self.rng.between(PAUSE_MS.0, PAUSE_MS.1);
            tokio::time::sleep(Duration::from_millis(pause)).await;
        }
    }

    /// Returns true if this client measures the write gap.
    fn is_steady(&self) -> bool {
        self.number < self.driver.addresses.len()
    }

    fn name(&self) -> String {
        format!("c{}-{}", self.number, self.count)
    }

    async fn user(&mut self, tries: usize) {
        let (kind, name) = (Kind::User, self.name());
        let id = self.create(kind, &name, tries).await.map(|(id, _)| id);
        if id.is_some() && !self.is_steady() && self.rng.one_in(3) {
            let other = self.home + 1;
            self.driver.check_read(other, &name).await;
        }
    }

    async fn auth_key(&mut self, tries: usize) {
        let name = self.name();
        self.create(Kind::AuthKey, &name, tries).await;
    }

    /// Creates a user or an auth key with this name, and returns its ID and the response.
    async fn create(&mut self, kind: Kind, name: &str, tries: usize) -> Option<(String, Value)> {
        let idempotency_key = format!("chaos-{name}");
        let (driver, owned_name, key) = (self.driver.clone(), name.to_owned(), idempotency_key.clone());
        let attempt = move |replica| {
            let (driver, owned_name, key) = (driver.clone(), owned_name.clone(), key.clone());
            async move { driver.create(replica, kind, &owned_name, &key).await }.boxed()
        };
        let (outcome, response) = self.retry(tries, attempt).await;
        let id = response.as_ref().and_then(|response| response["id"].as_str()).map(str::to_owned);
        let created = Created { kind, name: name.into(), idempotency_key, outcome, id: id.clone() };
        self.driver.history.events().created.push(created);
        id.zip(response)
    }

    async fn join(&mut self, tries: usize) {
        let machine = Machine::new(&self.name());
        let (driver, key) = (self.driver.clone(), self.driver.reusable.clone());
        let (task_driver, task_machine, task_key) = (driver.clone(), machine.clone(), key.clone());
        let attempt = move |replica| {
            let (driver, machine, key) = (task_driver.clone(), task_machine.clone(), task_key.clone());
            async move { driver.register(replica, &machine, &key).await }.boxed()
        };
        let (outcome, _) = self.retry(tries, attempt).await;
        if outcome == Outcome::Done && self.rng.one_in(5) {
            // Repeat the registration as if the response were lost. This must not create a second node.
            let again = self.home + 1;
            driver.register(again, &machine, &key).await;
        }
        let joined = Joined { machine_key: machine.key(), outcome, lost_race: false };
        self.driver.history.events().joined.push(joined);
    }

    /// Races three machines, each on a different replica, for one single-use key.
    async fn race(&mut self) {
        let name = self.name();
        let Some((_, response)) = self.create(Kind::AuthKey, &name, TRIES).await else { return };
        let key = response["key"].as_str().unwrap_or_default().to_owned();
        let mut racers = JoinSet::new();
        for start in 0..3 {
            let (driver, key) = (self.driver.clone(), key.clone());
            let machine = Machine::new(&format!("{name}-{start}"));
            let first = self.home + start;
            racers.spawn(async move {
                let mut unknown = false;
                for attempt in 0..3 {
                    match driver.register(first + attempt, &machine, &key).await {
                        Attempt::Done(()) => return joined(&machine, Outcome::Done, false),
                        Attempt::AlreadyUsed if !unknown => return joined(&machine, Outcome::Rejected, true),
                        Attempt::AlreadyUsed => return joined(&machine, Outcome::Unknown, true),
                        Attempt::Rejected => {}
                        Attempt::Unknown => unknown = true,
                        Attempt::Expired => {
                            driver.history.report_violation("a valid key was rejected as expired".into());
                            unknown = true;
                        }
                        Attempt::Wrong(violation) => {
                            driver.history.report_violation(violation);
                            unknown = true;
                        }
                    }
                }
                joined(&machine, if unknown { Outcome::Unknown } else { Outcome::Rejected }, false)
            });
        }
        let race = racers.join_all().await;
        if race.iter().any(|racer| racer.outcome == Outcome::Done) {
            self.driver.history.acknowledge();
        }
        self.driver.history.events().races.push(race);
    }

    /// Retries an operation across the replicas until it succeeds or `tries` is exhausted.
    async fn retry<T>(
        &mut self,
        tries: usize,
        attempt: impl Fn(usize) -> BoxFuture<'static, Attempt<T>>,
    ) -> (Outcome, Option<T>) {
        let mut unknown = false;
        for number in 0..tries {
            let started = Instant::now();
            let response = attempt(self.home + number).await;
            self.driver.note_slow(self.home + number, started.elapsed(), &response);
            match response {
                Attempt::Done(response) => {
                    self.driver.history.acknowledge();
                    return (Outcome::Done, Some(response));
                }
                Attempt::Rejected => {}
                Attempt::Unknown => unknown = true,
                Attempt::AlreadyUsed | Attempt::Expired => {
                    self.driver.history.report_violation("a reusable key was rejected as used or expired".into());
                    unknown = true;
                }
                Attempt::Wrong(violation) => {
                    self.driver.history.report_violation(violation);
                    return (Outcome::Unknown, None);
                }
            }
            let pause = self.rng.between(20, 120);
            tokio::time::sleep(Duration::from_millis(pause)).await;
        }
        (if unknown { Outcome::Unknown } else { Outcome::Rejected }, None)
    }
}

fn joined(machine: &Machine, outcome: Outcome, lost_race: bool) -> Joined {
    Joined { machine_key: machine.key(), outcome, lost_race }
}

impl Driver {
    pub async fn new(cluster: &Cluster, size: usize, reusable: &str, history: &Arc<History>) -> Driver {
        Driver {
            addresses: (1..=size as u64).map(|id| cluster.address(id)).collect(),
            history: history.clone(),
            api_key: cluster.ok(1, &["apikeys", "create"]),
            reusable: reusable.into(),
            server_key: server_key(&cluster.url(1)).await,
            verbose: std::env::var_os("CHAOS_VERBOSE").is_some(),
        }
    }

    /// Returns a driver that authenticates with another API key.
    pub fn with_api_key(&self, api_key: &str) -> Driver {
        Driver { api_key: api_key.into(), ..self.clone() }
    }

    fn address(&self, replica: usize) -> Ipv4Addr {
        self.addresses[replica % self.addresses.len()]
    }

    /// Prints slow and failed attempts in verbose mode, to help explain a write gap.
    fn note_slow<T>(&self, replica: usize, time: Duration, response: &Attempt<T>) {
        if self.verbose && (time > SLOW || !matches!(response, Attempt::Done(_))) {
            let response = match response {
                Attempt::Done(_) => "done",
                Attempt::Rejected => "rejected",
                _ => "no response",
            };
            println!("        {:.2} s on replica {}: {response}", time.as_secs_f64(), replica_id(self, replica));
        }
    }

    async fn create(&self, replica: usize, kind: Kind, name: &str, idempotency_key: &str) -> Attempt<Value> {
        let (path, body, inner) = match kind {
            Kind::User => ("user", json!({ "name": name }), "user"),
            Kind::AuthKey => ("preauthkey", json!({ "aclTags": [format!("tag:{name}")] }), "preAuthKey"),
        };
        match self.send(replica, "POST", path, &body, Some(idempotency_key)).await {
            Attempt::Done((200, mut response)) => Attempt::Done(response[inner].take()),
            Attempt::Done((status, response)) => {
                let id = replica_id(self, replica);
                Attempt::Wrong(format!("{path} {name} on replica {id}: {status} {response}"))
            }
            Attempt::Rejected => Attempt::Rejected,
            _ => Attempt::Unknown,
        }
    }

    /// Sends an admin API request. Any response other than 503 counts as `Done`.
    pub async fn send(
        &self,
        replica: usize,
        method: &str,
        path: &str,
        body: &Value,
        idempotency_key: Option<&str>,
    ) -> Attempt<(u16, Value)> {
        let url = format!("http://{}:8080/api/v1/{path}", self.address(replica));
        let bearer = format!("Bearer {}", self.api_key);
        let mut headers = vec![("authorization", bearer.as_str())];
        headers.extend(idempotency_key.map(|key| ("idempotency-key", key)));
        let body = match body {
            Value::Null => String::new(),
            body => {
                headers.push(("content-type", "application/json"));
                body.to_string()
            }
        };
        match tokio::time::timeout(ATTEMPT_TIMEOUT, request(method, &url, &headers, body.as_bytes())).await {
            Err(_) => Attempt::Unknown,
            // The connection failed, so nothing was sent.
            Ok(Err(error)) if error.contains("(Connect)") => Attempt::Rejected,
            Ok(Err(_)) => Attempt::Unknown,
            Ok(Ok(reply)) if reply.status == 503 => unavailable(&reply.body),
            Ok(Ok(reply)) => {
                Attempt::Done((reply.status, serde_json::from_str(&reply.body).unwrap_or(Value::String(reply.body))))
            }
        }
    }

    pub fn acknowledge(&self) {
        self.history.acknowledge();
    }

    pub fn report_violation(&self, violation: String) {
        self.history.report_violation(violation);
    }

    /// Records that an auth key with this tag was created.
    pub fn expect_key(&self, name: &str) {
        self.history.events().others.insert(name.to_owned());
    }

    /// Records a machine's attempt to register.
    pub fn expect_machine(&self, machine: &Machine, accepted: bool, unknown: bool) {
        let outcome = match (accepted, unknown) {
            (true, _) => Outcome::Done,
            (false, true) => Outcome::Unknown,
            (false, false) => Outcome::Rejected,
        };
        self.history.events().joined.push(joined(machine, outcome, false));
    }

    /// Replays a request on a replica, and returns the ID in the response.
    pub async fn repeat(&self, replica: usize, created: &Created) -> Result<String, String> {
        match self.create(replica, created.kind, &created.name, &created.idempotency_key).await {
            Attempt::Done(response) => {
                response["id"].as_str().map(str::to_owned).ok_or_else(|| "the response has no ID".into())
            }
            Attempt::Wrong(violation) => Err(violation),
            _ => Err("no response".into()),
        }
    }

    /// Checks that a read on another replica sees an acknowledged user.
    async fn check_read(&self, replica: usize, user: &str) {
        let url = format!("http://{}:8080/api/v1/user?name={user}", self.address(replica));
        let bearer = format!("Bearer {}", self.api_key);
        let headers = [("authorization", bearer.as_str())];
        let read = request("GET", &url, &headers, b"");
        if let Ok(Ok(reply)) = tokio::time::timeout(ATTEMPT_TIMEOUT, read).await
            && reply.status == 200
            && reply.json()["users"].as_array().is_none_or(Vec::is_empty)
        {
            let id = replica_id(self, replica);
            self.history
                .report_violation(format!("stale read: replica {id} did not return the acknowledged user {user}"));
        }
    }

    pub async fn register(&self, replica: usize, machine: &Machine, key: &str) -> Attempt<()> {
        let address = self.address(replica);
        let open = tokio::time::timeout(ATTEMPT_TIMEOUT, Session::open(address, &self.server_key, machine)).await;
        // The registration was never sent.
        let Ok(Ok(mut session)) = open else { return Attempt::Rejected };
        let mut body = machine.registration();
        body["Auth"] = json!({ "AuthKey": key });
        match tokio::time::timeout(ATTEMPT_TIMEOUT, session.register(&body)).await {
            Err(_) => Attempt::Unknown,
            Ok(Err(error)) if error.contains("503") => unavailable(&error),
            Ok(Err(error)) if error.contains("register: 4") => Attempt::Wrong(error),
            Ok(Err(_)) => Attempt::Unknown,
            Ok(Ok(registered)) if registered.accepted() => Attempt::Done(()),
            Ok(Ok(registered)) if registered.error() == "authkey already used" => Attempt::AlreadyUsed,
            Ok(Ok(registered)) if registered.error() == "authkey expired" => Attempt::Expired,
            Ok(Ok(registered)) => {
                Attempt::Wrong(format!("{} failed to register: {}", machine.name, registered.response))
            }
        }
    }
}

fn replica_id(driver: &Driver, replica: usize) -> usize {
    replica % driver.addresses.len() + 1
}

/// Classifies a 503 response: some guarantee that nothing was written, and the rest are ambiguous.
fn unavailable<T>(text: &str) -> Attempt<T> {
    if text.contains("the cluster has no leader") { Attempt::Rejected } else { Attempt::Unknown }
}
