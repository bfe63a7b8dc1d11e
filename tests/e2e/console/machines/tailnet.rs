//! A synthetic tailnet of any size, loaded with a single import.

use crate::support::{Cluster, Settings, request_within};
use quorumscale_state::{Allocation, Import, LastNumbers, Node, PackedImport, Time, User, UserId, tagged_devices};
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, PrivateKey};
use serde_json::{Value, json};
use std::net::Ipv4Addr;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(300);

const POLICY: &str = r#"{
  "tagOwners": {"tag:server": ["alice@"], "tag:prod": ["alice@"]},
  "grants": [{"src": ["*"], "dst": ["tag:server"], "ip": ["tcp:22"]}],
}"#;

/// One replica with offline nodes named `machine-1` and so on.
///
/// - Every tenth node is a Linux router with `tag:server` and SSH, whose routes are not approved.
/// - The other odd nodes are alice's and run macOS. The even ones are bob's and run an old client on Windows.
/// - Node 1 expires in three days, node 2 is ephemeral, nodes 3 to 5 await approval, and node 7 has a formula as its
///   host name.
pub struct Tailnet {
    pub cluster: Cluster,
    pub bearer: String,
}

impl Tailnet {
    pub async fn start(nodes: u32) -> Self {
        let config = "devices: {latest_version: 1.102.5}\n".into();
        let cluster = Cluster::start_with(1, Settings { config, ..Default::default() }).await;
        let tailnet = Self { bearer: format!("Bearer {}", cluster.cli(1, "apikeys create")), cluster };
        let noise = PrivateKey::generate();
        let content = PackedImport::of(&import(&noise, nodes));
        tailnet.call("POST", "/import", json!({"noisePrivateKey": noise.reveal(), "content": content})).await;
        tailnet
    }

    /// Sends an API request that must succeed.
    pub async fn call(&self, method: &str, path: &str, body: Value) -> Value {
        let url = format!("{}/api/v1{path}", self.cluster.url(1));
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let headers = [("authorization", self.bearer.as_str()), ("content-type", "application/json")];
        let reply = request_within(TIMEOUT, method, &url, &headers, body.as_bytes()).await.expect("a response");
        assert_eq!(reply.status, 200, "{method} {path}: {}", reply.body);
        reply.json()
    }

    pub async fn machine(&self, id: u32) -> Value {
        self.call("GET", &format!("/node/{id}/details"), Value::Null).await["machine"].take()
    }

    /// Returns the number of nodes that match a query.
    pub async fn count(&self, query: &str) -> Value {
        self.call("GET", &format!("/machines?limit=1&{query}"), Value::Null).await["total"].take()
    }
}

fn import(noise: &PrivateKey, nodes: u32) -> Import {
    let user = |id, name: &str| User {
        id: UserId(id),
        name: name.into(),
        display_name: String::new(),
        created: Time::now(),
        ..tagged_devices()
    };
    Import {
        source: "a synthetic tailnet".into(),
        settings: quorumscale_state::Settings {
            prefix_v4: "100.64.0.0/10".parse().ok(),
            prefix_v6: "fd7a:115c:a1e0::/48".parse().ok(),
            allocation: Allocation::Sequential,
            base_domain: "tail.example.com".into(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::from_secs(3600),
        },
        noise_public: MachineKey(noise.public()),
        users: vec![user(1, "alice"), user(2, "bob")],
        pre_auth_keys: Vec::new(),
        api_keys: Vec::new(),
        nodes: (1..=nodes).map(node).collect(),
        policy: Some(POLICY.into()),
        last: LastNumbers::default(),
        oauth_clients: Vec::new(),
    }
}

/// The keys are not random, so that 100,000 nodes compress to less than the size limit of an import.
fn node(id: u32) -> Node {
    let owner = if id.is_multiple_of(10) { json!({"Tags": ["tag:server"]}) } else { json!({"User": 2 - id % 2}) };
    let seen = Time::now() - Duration::from_secs(u64::from(id) * 7919 % 1_000_000);
    let record = json!({
        "id": id, "machine_key": format!("mkey:{id:064x}"), "node_key": format!("nodekey:{id:064x}"),
        "owner": owner, "given_name": format!("machine-{id}"), "renamed": false,
        "ipv4": Ipv4Addr::from_bits(Ipv4Addr::new(100, 64, 0, 0).to_bits() + id),
        "ipv6": format!("fd7a:115c:a1e0::{:x}:{:x}", id >> 16, id & 0xffff),
        "hostinfo": hostinfo(id), "endpoints": [], "cap_ver": CapVer::MIN, "created": seen, "last_seen": seen,
        "expiry": (id == 1).then(|| Time::now() + Duration::from_secs(3 * 86_400)), "expired": false,
        "register_method": "AuthKey", "ephemeral": id == 2, "awaits_approval": (3..=5).contains(&id),
        "approved_routes": [], "version": 0,
    });
    serde_json::from_value(record).expect("a node")
}

fn hostinfo(id: u32) -> Hostinfo {
    let mut host = match id % 10 {
        0 => json!({
            "OS": "linux", "Distro": "debian", "DistroVersion": "12.8", "IPNVersion": "1.102.5-t012345678-g012345678",
            "RoutableIPs": ["0.0.0.0/0", "::/0", format!("10.{}.{}.0/24", id / 2560, id / 10 % 256)],
            "sshHostKeys": [format!("ssh-rsa {id:0544}")],
        }),
        2 | 4 | 6 | 8 => json!({"OS": "windows", "OSVersion": "10.0.26100", "IPNVersion": "1.98.2-t012345678"}),
        _ => json!({"OS": "macOS", "OSVersion": "15.1.0", "IPNVersion": "1.102.5-t012345678-g012345678"}),
    };
    host["Hostname"] = if id == 7 { json!("=1+1,\"<b>") } else { json!(format!("machine-{id}")) };
    host["BackendLogID"] = json!(format!("{id:064x}"));
    host["Services"] = json!([{"Proto": "peerapi4", "Port": 41234}, {"Proto": "peerapi6", "Port": 41234}]);
    Hostinfo::parse(&host.to_string()).expect("valid host information")
}
