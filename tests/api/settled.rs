//! Populates a replica, which then exercises different error paths than an empty one.

use crate::support::{Cluster, request};
use serde_json::{Value, json};

/// These values must match `settled.toml` and `settled-v2.toml`.
const USERS: [&str; 3] = ["alice", "bob", "carol"];
const SERVICES: [&str; 3] = ["svc:web", "svc:db", "svc:spare"];
const NODES: usize = 24;
const POLICY: &str = r#"{"tagOwners": {"tag:server": ["alice@"], "tag:web": ["bob@"]}}"#;

/// Creates a policy, services, and users with nodes and keys.
pub async fn fill(cluster: &Cluster) {
    let api = Api { url: cluster.url(1), key: cluster.ok(1, &["apikeys", "create"]) };
    api.call("PUT", "/policy", json!({"policy": POLICY})).await;
    for user in USERS {
        let created = api.call("POST", "/user", json!({"name": user})).await;
        for tags in [json!([]), json!(["tag:server"])] {
            let key = json!({"user": created["user"]["id"], "reusable": true, "aclTags": tags});
            api.call("POST", "/preauthkey", key).await;
        }
    }
    for (n, user) in (1..=NODES).zip(USERS.iter().cycle()) {
        let login = format!("hskey-authreq-{n:024x}");
        let machine = json!({"user": user, "key": login, "name": format!("machine{n}"), "routes": ["10.0.0.0/8"]});
        api.call("POST", "/debug/node", machine).await;
        let joined = api.call("POST", "/auth/register", json!({"user": user, "authId": login})).await;
        assert_eq!(joined["node"]["id"], n.to_string(), "the node IDs must match settled.toml");
    }
    api.call("POST", "/node/9/tags", json!({"tags": ["tag:web"]})).await;
    for name in SERVICES {
        api.call("POST", "/services", json!({"name": name, "ports": ["tcp:443"]})).await;
    }
}

struct Api {
    url: String,
    key: String,
}

impl Api {
    async fn call(&self, method: &str, path: &str, body: Value) -> Value {
        let headers = [("authorization", format!("Bearer {}", self.key))];
        let headers = headers.each_ref().map(|(name, value)| (*name, value.as_str()));
        let url = format!("{}/api/v1{path}", self.url);
        let reply = request(method, &url, &headers, body.to_string().as_bytes()).await.expect("a response");
        assert_eq!(reply.status, 200, "{method} {path}: {}", reply.body);
        reply.json()
    }
}
