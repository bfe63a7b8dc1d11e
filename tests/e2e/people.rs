//! Built-in accounts, access requests, offboarding and SCIM.

mod console;
mod lifecycle;
mod passwords;
mod scim;

use crate::support::{Browser, Cluster, Provider, Reply, Settings, Tailscaled, eventually, eventually_some, request};
use serde_json::{Value, json};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);
/// The spaces are part of it.
const PASSWORD: &str = " plinth gazebo walrus ütopia ";
pub const POLICY: &str = r#"{
  "groups": {"group:oncall": []}, // Temporary members only
  "tagOwners": {"tag:db": ["group:oncall"]},
  "grants": [{"src": ["group:oncall", "group:ops@example.com"], "dst": ["tag:db"], "ip": ["*"]}],
  "ssh": [{"action": "check", "src": ["autogroup:member"], "dst": ["tag:db"], "users": ["root"]}]
}"#;

/// A browser that calls the API of one replica.
pub struct Person {
    url: String,
    cookie: String,
    /// The response to the sign-in.
    welcome: Value,
}

impl Person {
    fn stranger(cluster: &Cluster, replica: u64) -> Self {
        Self { url: cluster.url(replica), cookie: String::new(), welcome: Value::Null }
    }

    fn signed_in(cluster: &Cluster, reply: &Reply) -> Self {
        let cookie = reply.header("set-cookie").split(';').next().unwrap().to_owned();
        assert!(!cookie.is_empty(), "{reply:?}");
        Self { url: cluster.url(1), cookie, welcome: serde_json::from_str(&reply.body).unwrap_or_default() }
    }

    pub async fn invite(cluster: &Cluster, arguments: &str) -> Self {
        Self::signed_in(
            cluster,
            &accept(cluster, 1, &cluster.cli(1, &format!("users invite {arguments}")), PASSWORD).await,
        )
    }

    async fn call(&self, method: &str, path: &str, body: Value) -> Reply {
        let headers = [("cookie", &*self.cookie), ("origin", &self.url), ("content-type", "application/json")];
        let path = if path.starts_with("/v2") { path.into() } else { format!("/v1{path}") };
        request(method, &format!("{}/api{path}", self.url), &headers, body.to_string().as_bytes()).await.unwrap()
    }

    async fn ok(&self, method: &str, path: &str, body: Value) -> Value {
        let reply = self.call(method, path, body).await;
        assert_eq!(reply.status, 200, "{method} {path}: {}", reply.body);
        reply.json()
    }

    async fn is_signed_in(&self) -> bool {
        self.call("GET", "/account", json!({})).await.status == 200
    }

    /// Returns the ID of a new request for `group:oncall`.
    pub async fn request_access(&self, cluster: &Cluster, duration: &str) -> String {
        cluster.cli(1, "settings set access_requests.groups group:oncall");
        self.ok("POST", "/account/access", json!({"group": "group:oncall", "reason": "outage", "duration": duration}))
            .await;
        text(&self.ok("GET", "/account/access", json!({})).await["requests"][0]["id"])
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().into()
}

#[track_caller]
fn refused(reply: Reply, status: u16, reason: &str) {
    assert!(reply.status == status && reply.body.contains(reason), "{reply:?}");
}

async fn accept(cluster: &Cluster, replica: u64, link: &str, password: &str) -> Reply {
    let body = json!({"key": link.split_once("#invite=").unwrap().1, "password": password});
    Person::stranger(cluster, replica).call("POST", "/console/account/accept", body).await
}

async fn sign_in(cluster: &Cluster, replica: u64, body: Value) -> Reply {
    Person::stranger(cluster, replica).call("POST", "/console/account/signin", body).await
}

async fn single_sign_on(cluster: &Cluster, provider: &Provider, path: &str, account: &str) -> Reply {
    let mut browser = Browser::default();
    let callback = provider.log_in(&mut browser, &format!("{}/console/{path}", cluster.url(1)), account).await;
    browser.send("GET", &callback, "").await
}

async fn with_provider() -> (Cluster, Provider) {
    let provider = Provider::start().await;
    (Cluster::start_with(1, Settings { config: provider.config(""), ..Settings::default() }).await, provider)
}

fn code(secret: &str, steps_ahead: u64) -> String {
    let step = jiff::Timestamp::now().as_second() as u64 / 30;
    quorumscale_accounts::totp::code(secret.as_bytes(), step + steps_ahead).unwrap()
}

/// Sets the policy, and adds the first node.
async fn database(cluster: &Cluster, replica: u64) -> Tailscaled {
    cluster.set_policy(1, POLICY);
    let daemon = Tailscaled::start().await;
    daemon.join(&cluster.url(replica), "database", &cluster.cli(1, "preauthkeys create --tags tag:db"), &[]);
    daemon
}

async fn reaches_database(client: &Tailscaled, expected: bool) {
    let ping = || client.tailscale(&["ping", "--icmp", "-c", "1", "--timeout", "1s", "100.64.0.1"]).status.success();
    eventually(&format!("the database's reachability is {expected}"), TIMEOUT, || ping() == expected).await;
}

async fn auth_id(up: &crate::support::Process) -> String {
    let find = || Some(up.output().split_once("/register/")?.1.split_whitespace().next()?.to_owned());
    eventually_some("the client prints a login URL", TIMEOUT, find).await
}
