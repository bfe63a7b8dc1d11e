//! Clients that create accounts, revoke their credentials and delete them, at a constant size of the state.
//!
//! An account is a user with an auth key, an API key and a node. Its credentials must work at first. After they are
//! revoked, every replica must reject them, both immediately and several faults later.

use crate::history::History;
use crate::rng::Rng;
use crate::support::{Cluster, Machine};
use crate::workload::{Attempt, Driver};
use serde_json::{Value, json};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// The number of revoked accounts that each client keeps.
const KEPT: usize = 40;
const PAUSE_MS: (u64, u64) = (500, 1500);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Outlasts any fault.
const TIMEOUT: Duration = Duration::from_secs(180);
/// The start of every account's name.
const PREFIX: &str = "account-";

/// One running client for each replica.
pub struct Ledger {
    shared: Arc<Shared>,
    clients: JoinSet<Client>,
}

#[derive(Default)]
struct Shared {
    stop: AtomicBool,
    writes: AtomicU64,
    rejections: AtomicU64,
}

impl Shared {
    fn summary(&self) -> String {
        let [writes, rejections] = [&self.writes, &self.rejections].map(|count| count.load(Ordering::Relaxed));
        format!("{writes} writes, {rejections} revoked credentials rejected")
    }
}

impl Ledger {
    pub fn start(driver: &Driver, rng: &Rng) -> Self {
        let (shared, mut clients) = (Arc::<Shared>::default(), JoinSet::new());
        for home in 0..driver.addresses.len() {
            let client = Client {
                home,
                driver: driver.clone(),
                shared: shared.clone(),
                requests: 0,
                accounts: VecDeque::new(),
                abandoned: Vec::new(),
            };
            clients.spawn(client.run(rng.split(&format!("ledger {home}"))));
        }
        Self { shared, clients }
    }

    pub fn summary(&self) -> String {
        self.shared.summary()
    }

    /// Stops the clients, checks the remaining accounts, and returns the final summary.
    pub async fn finish(self, cluster: &Cluster, replicas: u64, history: &History) -> String {
        self.shared.stop.store(true, Ordering::Relaxed);
        let clients = self.clients.join_all().await;
        let abandoned: BTreeSet<&str> = clients.iter().flat_map(|it| &it.abandoned).map(String::as_str).collect();
        let expected: BTreeSet<&str> = clients.iter().flat_map(|it| &it.accounts).map(|it| it.name.as_str()).collect();
        for id in 1..=replicas {
            let users = cluster.json(id, &["users", "list"]);
            let names = users.as_array().into_iter().flatten().filter_map(|user| user["name"].as_str());
            let found: BTreeSet<&str> = names.filter(|it| it.starts_with(PREFIX) && !abandoned.contains(it)).collect();
            if found != expected {
                let (lost, back) = (expected.difference(&found), found.difference(&expected));
                let (lost, back): (Vec<_>, Vec<_>) = (lost.collect(), back.collect());
                history
                    .report_violation(format!("replica {id} lacks the users {lost:?}, and has the deleted {back:?}"));
            }
        }
        for client in &clients {
            for account in &client.accounts {
                if let Err(reason) = client.verify(account).await {
                    history.report_violation(reason);
                }
            }
        }
        if self.shared.rejections.load(Ordering::Relaxed) == 0 {
            history.report_violation("inconclusive run: no revoked credential was rejected".into());
        }
        self.shared.summary()
    }
}

struct Account {
    name: String,
    user: String,
    auth_key: String,
    api_key: String,
}

struct Client {
    home: usize,
    driver: Driver,
    shared: Arc<Shared>,
    requests: u64,
    /// The revoked accounts, oldest first.
    accounts: VecDeque<Account>,
    /// The accounts whose state is unknown after a violation.
    abandoned: Vec<String>,
}

impl Client {
    async fn run(mut self, mut rng: Rng) -> Self {
        while !self.shared.stop.load(Ordering::Relaxed) {
            let name = format!("{PREFIX}{}-{}", self.home, self.requests);
            match self.create_and_revoke(&name).await {
                Ok(account) => self.accounts.push_back(account),
                Err(reason) => self.abandon(name, &reason),
            }
            if self.accounts.len() > KEPT
                && let Some(account) = self.accounts.pop_front()
                && let Err(reason) = self.delete(&account).await
            {
                self.abandon(account.name, &reason);
            }
            tokio::time::sleep(Duration::from_millis(rng.between(PAUSE_MS.0, PAUSE_MS.1))).await;
        }
        self
    }

    fn abandon(&mut self, name: String, reason: &str) {
        self.driver.report_violation(format!("{name}: {reason}"));
        self.abandoned.push(name);
    }

    async fn create_and_revoke(&mut self, name: &str) -> Result<Account, String> {
        let user = text(&self.write("POST", "user", json!({ "name": name })).await?["user"]["id"])?;
        let expiration = (jiff::Timestamp::now() + Duration::from_secs(24 * 3600)).to_string();
        let body = json!({ "user": user, "reusable": true, "expiration": expiration });
        let created = self.write("POST", "preauthkey", body).await?["preAuthKey"].take();
        let api_key = text(&self.write("POST", "apikey", json!({ "expiration": expiration })).await?["apiKey"])?;
        let account = Account { name: name.into(), user, auth_key: text(&created["key"])?, api_key };

        self.register(&Machine::new(name), &account.auth_key).await?;
        let nodes = self.read(&self.driver.with_api_key(&account.api_key), &format!("node?user={name}")).await?;
        let node = text(&nodes["nodes"][0]["id"]).map_err(|_| "the registered node was lost".to_owned())?;

        // The key goes first, because an unanswered attempt to register may still arrive and create another node.
        self.write("POST", "preauthkey/expire", json!({ "id": created["id"] })).await?;
        self.write("DELETE", &format!("node/{node}"), Value::Null).await?;
        self.write("POST", "apikey/expire", json!({ "prefix": account.api_key })).await?;
        self.verify(&account).await.map(|()| account)
    }

    async fn delete(&mut self, account: &Account) -> Result<(), String> {
        self.verify(account).await?;
        let prefix = account.api_key.trim_start_matches("hskey-api-").get(..12).ok_or("the API key is too short")?;
        self.write("DELETE", &format!("apikey/{prefix}"), Value::Null).await?;
        self.write("DELETE", &format!("user/{}", account.user), Value::Null).await.map(drop)
    }

    /// Checks that the user exists without a node, and that no replica accepts the credentials.
    async fn verify(&self, account: &Account) -> Result<(), String> {
        let Account { name, user, auth_key, api_key } = account;
        let (revoked, users) = (self.driver.with_api_key(api_key), format!("user?name={name}"));
        let probe = |replica: usize| {
            let (revoked, users) = (&revoked, &users);
            async move {
                let registration = revoked.register(replica, &Machine::new(name), auth_key).await;
                (replica + 1, registration, revoked.send(replica, "GET", users, &Value::Null, None).await)
            }
        };
        for (id, registration, read) in futures::future::join_all((0..self.driver.addresses.len()).map(probe)).await {
            if matches!(registration, Attempt::Done(())) {
                return Err(format!("replica {id} accepted the revoked auth key of {name}"));
            }
            if matches!(read, Attempt::Done((200, _))) {
                return Err(format!("replica {id} accepted the revoked API key of {name}"));
            }
            let rejections = u64::from(matches!(registration, Attempt::Expired))
                + u64::from(matches!(read, Attempt::Done((401, _))));
            self.shared.rejections.fetch_add(rejections, Ordering::Relaxed);
        }
        if self.read(&self.driver, &users).await?["users"][0]["id"] != user.as_str() {
            return Err(format!("the user {name} was lost"));
        }
        if self.read(&self.driver, &format!("node?user={name}")).await?["nodes"][0].is_object() {
            return Err(format!("the deleted node of {name} is back"));
        }
        Ok(())
    }

    async fn register(&self, machine: &Machine, key: &str) -> Result<(), String> {
        let (started, mut replica) = (Instant::now(), self.home);
        while started.elapsed() < TIMEOUT {
            match self.driver.register(replica, machine, key).await {
                Attempt::Done(()) => return Ok(()),
                Attempt::Rejected | Attempt::Unknown => tokio::time::sleep(RETRY_PAUSE).await,
                Attempt::AlreadyUsed | Attempt::Expired => return Err("a valid auth key was rejected".into()),
                Attempt::Wrong(reason) => return Err(reason),
            }
            replica += 1;
        }
        Err(format!("no replica accepted a registration within {TIMEOUT:?}"))
    }

    async fn write(&mut self, method: &str, path: &str, body: Value) -> Result<Value, String> {
        self.requests += 1;
        let key = format!("soak-{}-{}", self.home, self.requests);
        let response = self.send(&self.driver, method, path, &body, Some(&key)).await?;
        self.shared.writes.fetch_add(1, Ordering::Relaxed);
        Ok(response)
    }

    async fn read(&self, driver: &Driver, path: &str) -> Result<Value, String> {
        self.send(driver, "GET", path, &Value::Null, None).await
    }

    /// Retries a request across the replicas until it succeeds.
    async fn send(
        &self,
        driver: &Driver,
        method: &str,
        path: &str,
        body: &Value,
        idempotency_key: Option<&str>,
    ) -> Result<Value, String> {
        let (started, mut replica, mut may_be_applied) = (Instant::now(), self.home, false);
        while started.elapsed() < TIMEOUT {
            match driver.send(replica, method, path, body, idempotency_key).await {
                Attempt::Done((200, response)) => return Ok(response),
                // An attempt without a response has already deleted the object.
                Attempt::Done((_, problem))
                    if method == "DELETE" && may_be_applied && problem.to_string().contains("not found") =>
                {
                    return Ok(Value::Null);
                }
                Attempt::Done((status, response)) => return Err(format!("{method} {path}: {status} {response}")),
                Attempt::Unknown => may_be_applied = true,
                _ => {}
            }
            replica += 1;
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        Err(format!("{method} {path}: no replica responded within {TIMEOUT:?}"))
    }
}

fn text(value: &Value) -> Result<String, String> {
    value.as_str().map(str::to_owned).ok_or_else(|| format!("expected a string in the response, got {value}"))
}
