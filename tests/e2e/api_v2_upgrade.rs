//! The API's writes have the same effect in two releases, and their data survives a restore.

use crate::support::{Cluster, Machine, Reply, Settings, eventually, request};
use crate::webhooks::receiver::Receiver;
use serde_json::{Value, json};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);
const COLLECTOR_TOKEN: &str = "collector-token-0123";
/// The default user and the token, as in `user:collector-token-0123`.
const COLLECTOR_AUTHORIZATION: &str = "Basic dXNlcjpjb2xsZWN0b3ItdG9rZW4tMDEyMw==";

/// The reads that show the effects of [`Tailnet::writes`].
const READS: [&str; 13] = [
    "/api/v1/inbox?rejected=true",
    "/api/v1/preauthkey/search",
    "/tailnet/-/acl",
    "/tailnet/-/devices",
    "/tailnet/-/dns/configuration",
    "/tailnet/-/keys",
    "/tailnet/-/logging/configuration/stream",
    "/tailnet/-/services",
    "/tailnet/-/settings",
    "/tailnet/-/users",
    "/tailnet/-/webhooks",
    "/device/1/attributes",
    "/users/3",
];

/// A cluster with three users, a renamed node, an unapproved router and an OAuth client.
struct Tailnet {
    cluster: Cluster,
    api_key: String,
    oauth_client: String,
    receiver: Receiver,
    /// Reports the `Authorization` header of each request to the log collector.
    collected: tokio::sync::watch::Receiver<String>,
    collector_url: String,
    _collector: tokio_util::task::AbortOnDropHandle<std::io::Result<()>>,
}

impl Tailnet {
    async fn start(size: u64, release: Option<std::path::PathBuf>) -> Self {
        let environment = vec![
            ("QUORUMSCALE_OUTBOUND_ALLOWED_NETWORKS".into(), "127.0.0.1/32".into()),
            // The node starts without an expiry in every release, so that enabling one has an effect.
            ("QUORUMSCALE_NODE_EXPIRY".into(), "0".into()),
        ];
        let cluster = Cluster::start_with(size, Settings { release, environment, ..Settings::default() }).await;
        for name in ["alice", "bob", "carol"] {
            cluster.create_user(1, name);
        }
        super::policy::join(&cluster, &Machine::new("laptop"), &cluster.cli(1, "preauthkeys create --user 1")).await;
        cluster.cli(1, "nodes rename --identifier 1 desk");
        let login = format!("hskey-authreq-{}", "0".repeat(24));
        let routes = "--route 10.1.0.0/16,10.2.0.0/16,10.3.0.0/16,10.4.0.0/16";
        cluster.cli(1, &format!("debug create-node --user alice --name router --key {login} {routes}"));
        cluster.cli(1, &format!("auth register --user alice --auth-id {login}"));
        cluster.cli(1, "nodes approve --identifier 2 --revoke");
        let oauth_client = cluster.json(1, &["oauth-clients", "create", "--scope", "policy_file"]);

        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let collector_url = format!("http://{}", listener.local_addr().expect("an address"));
        let (sender, collected) = tokio::sync::watch::channel(String::new());
        let collect = move |headers: http::HeaderMap| {
            sender.send_replace(headers["authorization"].to_str().expect("text").into());
            std::future::ready(())
        };
        let collector = axum::serve(listener, axum::Router::new().fallback(collect));
        Self {
            api_key: cluster.cli(1, "apikeys create"),
            oauth_client: oauth_client["id"].as_str().expect("an ID").into(),
            cluster,
            receiver: Receiver::start().await,
            collected,
            collector_url,
            _collector: tokio_util::task::AbortOnDropHandle::new(tokio::spawn(collector.into_future())),
        }
    }

    /// Returns the method, path and body of each kind of write.
    fn writes(&self) -> Vec<(&'static str, String, Value)> {
        let client = format!("/tailnet/-/keys/{}", self.oauth_client);
        // The issuer is not contacted until a workload presents a token.
        let identity = json!({"keyType": "federated", "issuer": self.receiver.url, "subject": "*", "scopes": ["dns"]});
        let webhook = json!({"endpointUrl": self.receiver.url, "subscriptions": ["userCreated"]});
        let stream = json!({"destinationType": "splunk", "url": self.collector_url, "token": COLLECTOR_TOKEN});
        let service = json!({"ports": ["tcp:443"], "annotations": {"owner": "cluster-1"}});
        let resolver = json!({"address": "192.0.2.1", "useWithExitNode": true});
        let writes = [
            ("POST", "/tailnet/-/dns/configuration", json!({"splitDNS": {"a.example.com": [resolver]}})),
            ("POST", "/tailnet/-/dns/nameservers", json!({"dns": ["192.0.2.2"]})),
            ("POST", "/tailnet/-/dns/preferences", json!({"magicDNS": true})),
            ("POST", "/tailnet/-/dns/searchpaths", json!({"searchPaths": ["example.com"]})),
            ("PATCH", "/tailnet/-/dns/split-dns", json!({"b.example.com": ["192.0.2.3"]})),
            ("PATCH", "/tailnet/-/settings", json!({"devicesKeyDurationDays": 30, "aclsExternallyManagedOn": true})),
            ("POST", "/tailnet/-/acl", json!({"attrConfig": {"custom:tier": {"type": "string"}}})),
            ("POST", "/device/1/key", json!({"keyExpiryDisabled": false})),
            ("POST", "/device/1/name", json!({"name": ""})),
            ("POST", "/device/1/attributes/custom:tier", json!({"value": "gold", "expiry": "2099-01-01T00:00:00Z"})),
            ("PATCH", "/tailnet/-/device-attributes", json!({"nodes": {"1": {"custom:score": {"value": 80}}}})),
            ("POST", "/api/v1/node/2/user", json!({"user": "2"})),
            ("POST", "/api/v1/node/2/reject", json!({})),
            ("POST", "/api/v1/node/2/routes/reject", json!({"routes": ["10.4.0.0/16"]})),
            ("POST", "/users/2/suspend", json!({})),
            ("POST", "/users/3/delete", json!({})),
            ("PUT", client.as_str(), json!({"keyType": "client", "scopes": ["dns"], "description": "updated"})),
            ("POST", "/tailnet/-/keys", identity),
            ("POST", "/tailnet/-/webhooks", webhook),
            ("PUT", "/tailnet/-/vip-services/svc:web", service),
            ("PUT", "/tailnet/-/logging/configuration/stream", stream),
        ];
        writes.into_iter().map(|(method, path, body)| (method, path.to_owned(), body)).collect()
    }

    /// Sends a request, and retries it during an election.
    async fn call(&self, replica: u64, method: &str, path: &str, body: &Value) -> Reply {
        let root = if path.starts_with("/api/") { "" } else { "/api/v2" };
        let (url, bearer) = (format!("{}{root}{path}", self.cluster.url(replica)), format!("Bearer {}", self.api_key));
        let idempotency_key = rand::random::<u64>().to_string();
        let headers = [("authorization", bearer.as_str()), ("idempotency-key", idempotency_key.as_str())];
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let deadline = std::time::Instant::now() + TIMEOUT;
        loop {
            let reply = request(method, &url, &headers, body.as_bytes()).await.expect("a response");
            if reply.status != 503 || std::time::Instant::now() > deadline {
                return reply;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    async fn apply_writes(&self, replica: u64) {
        for (method, path, body) in self.writes() {
            let before = self.read_all(replica).await;
            let reply = self.call(replica, method, &path, &body).await;
            assert_eq!(reply.status, 200, "{method} {path}: {}", reply.body);
            assert_ne!(self.read_all(replica).await, before, "{method} {path} has no visible effect");
            if path.ends_with("/webhooks") {
                self.receiver.log().secret = reply.json()["secret"].as_str().expect("a secret").into();
            }
        }
    }

    async fn read_all(&self, replica: u64) -> Vec<(&'static str, Value)> {
        let mut results = Vec::new();
        for path in READS {
            let reply = self.call(replica, "GET", path, &Value::Null).await;
            let value = match reply.status {
                // The policy may not be strict JSON.
                200 => serde_json::from_str(&reply.body).unwrap_or_else(|_| json!(reply.body)),
                404 => Value::Null,
                status => panic!("GET {path}: {status}: {}", reply.body),
            };
            results.push((path, value));
        }
        results
    }

    /// Checks that a new event is signed with the original secret, and is streamed with the original token.
    async fn delivers_events(&mut self, replica: u64) {
        self.collected.mark_unchanged();
        self.cluster.create_user(replica, "dave");
        assert_eq!(self.receiver.event("userCreated").await["data"]["user"], "dave");
        let changed = tokio::time::timeout(TIMEOUT, self.collected.changed()).await;
        changed.expect("the collector receives a request").expect("the collector is running");
        assert_eq!(*self.collected.borrow(), COLLECTOR_AUTHORIZATION);
    }

    /// Registers a node with a new reusable key, and returns the key's use count.
    async fn use_new_key(&self, name: &str) -> Value {
        let key = self.cluster.cli(1, &format!("preauthkeys create --user 1 --reusable --description {name}"));
        super::policy::join(&self.cluster, &Machine::new(name), &key).await;
        let found = self.call(1, "GET", "/api/v1/preauthkey/search", &Value::Null).await.json();
        assert_eq!(found["keys"][0]["description"], name);
        found["keys"][0]["uses"].clone()
    }

    async fn id_token_keys(&self, replica: u64) -> Reply {
        let url = format!("{}/.well-known/jwks.json", self.cluster.url(replica));
        request("GET", &url, &[], b"").await.expect("a response")
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_applies_writes_alike_in_both_releases() {
    let mut tailnet = Tailnet::start(3, Some(crate::support::previous_release())).await;
    tailnet.cluster.upgrade(1).await;
    tailnet.cluster.upgrade(2).await;
    // The request reaches the leader itself, a follower of a new leader, and a follower of an old leader.
    for leader in 1..=3 {
        let transfer = ["cluster", "transfer-leader", &leader.to_string()];
        eventually("the leadership is transferred", TIMEOUT, || {
            tailnet.cluster.run(1, &transfer);
            tailnet.cluster.status(1).is_some_and(|status| status["leader"] == leader)
        })
        .await;
        let address = json!({"ipv4": format!("100.80.0.{leader}")});
        let writes = [("ip", address), ("key", json!({"keyExpiryDisabled": true}))];
        for (operation, body) in writes {
            let reply = tailnet.call(1, "POST", &format!("/device/1/{operation}"), &body).await;
            assert_eq!(reply.status, 200, "{operation}: {}", reply.body);
        }
        let routes = json!({"routes": [format!("10.{leader}.0.0/16")]});
        let reply = tailnet.call(1, "POST", "/api/v1/node/2/routes/approve", &routes).await;
        assert_eq!(reply.json()["node"]["approvedRoutes"].as_array().map(Vec::len), Some(leader), "{}", reply.body);
        assert_eq!(tailnet.use_new_key(&format!("mixed-{leader}")).await, 1);
        // A refusal is stored too, and a follower gets it from the leader.
        for replica in [1, 3] {
            tailnet.cluster.refuses(replica, "nodes rename --identifier 1 wpad", "is reserved");
        }
        tailnet.cluster.cli(1, "cluster verify");
    }
    tailnet.apply_writes(1).await;
    tailnet.cluster.cli(1, "cluster verify");

    tailnet.cluster.upgrade(3).await;
    assert_eq!(tailnet.read_all(3).await, tailnet.read_all(1).await);
    tailnet.delivers_events(3).await;
    assert_eq!(tailnet.id_token_keys(2).await.status, 200);
    tailnet.cluster.cli(2, "cluster verify");
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_keeps_new_data() {
    let mut tailnet = Tailnet::start(1, None).await;
    assert_eq!(tailnet.use_new_key("counted").await, 1);
    tailnet.apply_writes(1).await;
    let before = tailnet.read_all(1).await;

    let cluster = &mut tailnet.cluster;
    let backup =
        format!("{} --key-file {}", cluster.dir().join("backup").display(), cluster.file("key", &"07".repeat(32)));
    cluster.cli(1, &format!("cluster snapshot save {backup}"));
    cluster.kill(1);
    std::fs::remove_dir_all(cluster.replica_dir(1).join("data")).expect("the data can be removed");
    // Sealed values must not depend on the old cluster's secret.
    std::fs::write(cluster.replica_dir(1).join("secret"), "7".repeat(64)).expect("another secret");
    cluster.cli(1, &format!("cluster snapshot restore {backup} --production --force"));
    cluster.start_replica(1);
    cluster.healthy().await;

    assert_eq!(tailnet.read_all(1).await, before);
    tailnet.delivers_events(1).await;
}
