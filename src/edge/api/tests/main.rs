//! Tests the API through HTTP requests and responses.

mod absence;
mod access;
mod activity;
mod apps;
mod attributes;
mod audit;
mod backups;
mod callers;
mod clients;
mod console;
mod declared_audit;
mod diagnose;
mod edges;
mod federation;
mod funnel;
mod groups;
mod import;
mod inbox;
mod invalid_keys;
mod invitations;
mod key_search;
mod keys;
mod lock;
mod logging;
mod logins;
mod machines;
mod model;
mod names;
mod network;
mod nodes;
mod oauth;
mod offboarding;
mod openapi;
mod policy;
mod recordings;
mod references;
mod request_ids;
mod requests;
mod retries;
mod revisions;
mod revocation;
mod services;
mod setting_rules;
mod settings;
mod shared_rules;
mod statuses;
mod tailnet_keys;
mod tailnets;
mod token_limits;
mod users;
mod v2;
mod webhooks;
mod wireguard;

use axum::Router;
use axum::body::Body;
use axum::http::{HeaderMap, Request, StatusCode};
use quorumscale_api::types::Problem;
use quorumscale_api::{Options, PolicyMode, authenticated, router};
use quorumscale_cluster::Cluster;
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::testing::replica;
use quorumscale_state::{
    Allocation, AuthId, ClientReport, Command, Done, LoginDecision, NodeId, NodeUpdate, Owner, PendingLogin,
    Registration, ReplicaId, SecretHash, SessionId, Settings, Time, UserId,
};
use quorumscale_tailcfg::{CapVer, DiscoKey, Hostinfo, MachineKey, NodeKey};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tower::ServiceExt;

/// An in-memory cluster and its socket API.
#[derive(Clone)]
pub(crate) struct World {
    pub cluster: Cluster,
    pub api: Router,
    pub options: Options,
}

/// A response.
pub(crate) struct TestResponse {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub text: String,
}

impl TestResponse {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_else(|error| panic!("{error}: {}", self.text))
    }

    /// Returns the status and the error message as Headscale's CLI prints it.
    pub fn problem(&self) -> (u16, String) {
        assert_eq!(self.headers["content-type"], "application/problem+json", "{}", self.text);
        let problem: Problem = serde_json::from_str(&self.text).unwrap();
        assert_eq!(problem.status, self.status.as_u16());
        // Skip causes that repeat the detail.
        let causes = problem.errors.iter().map(|error| &error.message).filter(|cause| **cause != problem.detail);
        let parts = std::iter::once(&problem.detail).chain(causes);
        let text = parts.map(String::as_str).collect::<Vec<_>>().join(": ");
        assert_eq!(problem.message, text, "`message` should match the detail and its causes");
        (problem.status, text)
    }
}

impl World {
    pub fn new() -> Self {
        Self::with(PolicyMode::Database)
    }

    pub fn with(policy_mode: PolicyMode) -> Self {
        let cluster = Cluster::in_memory(Settings {
            prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
            prefix_v6: Some("fd7a:115c:a1e0::/48".parse().unwrap()),
            allocation: Allocation::Sequential,
            base_domain: "example.com".into(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::from_secs(120),
        });
        let options = Options {
            cluster: cluster.clone(),
            policies: Arc::new(CompiledPolicies::default()),
            policy_mode,
            has_tls: false,
            server_url: "http://127.0.0.1:8080".into(),
            server_names: vec!["relay.corp.example.org".parse::<quorumscale_state::DnsName>().unwrap()].into(),
            has_provider: false.into(),
            settings: quorumscale_settings::TailnetSettings::new(
                cluster.clone(),
                quorumscale_config::Config::of_text(""),
            ),
            journal: Default::default(),
            history: quorumscale_history::History::new(&cluster),
            outage_sessions: Default::default(),
            funnel_probe: None,
            outbound: quorumscale_util::outbound::Outbound::allowing_loopback(),
        };
        Self { api: declared_audit::checked(router(options.clone()), &cluster), cluster, options }
    }

    /// Returns the authenticated network API.
    pub fn network(&self) -> Router {
        let api = authenticated(Options {
            cluster: self.cluster.clone(),
            policies: Arc::new(CompiledPolicies::default()),
            policy_mode: PolicyMode::Database,
            has_tls: true,
            server_url: "https://hs.example.com".into(),
            server_names: self.options.server_names.clone(),
            has_provider: true.into(),
            settings: self.options.settings.clone(),
            journal: self.options.journal.clone(),
            history: self.options.history.clone(),
            outage_sessions: self.options.outage_sessions.clone(),
            funnel_probe: None,
            outbound: self.options.outbound.clone(),
        });
        declared_audit::checked(api, &self.cluster)
    }

    pub async fn call(&self, method: &str, path: &str, body: Value) -> TestResponse {
        let text = if body.is_null() { String::new() } else { body.to_string() };
        send(&self.api, request(method, path).body(text.into()).unwrap()).await
    }

    /// Sends a request, asserts that it succeeds, and returns the response body.
    pub async fn ok(&self, method: &str, path: &str, body: Value) -> Value {
        let response = self.call(method, path, body).await;
        assert_eq!(response.status, StatusCode::OK, "{method} {path}: {}", response.text);
        response.json()
    }

    /// Sends a request that should fail, and returns its status and error message.
    pub async fn error(&self, method: &str, path: &str, body: Value) -> (u16, String) {
        self.call(method, path, body).await.problem()
    }

    pub async fn user(&self, name: &str) -> UserId {
        let response = self.ok("POST", "/user", json!({"name": name})).await;
        response["user"]["id"].as_str().unwrap().parse().unwrap()
    }

    /// Logs in an identity provider's first user, who has an address at example.com.
    pub async fn provider_user(&self, name: &str) {
        let user = quorumscale_state::ProviderUser {
            provider_id: "https://id.example.com/1".into(),
            name: Some(name.into()),
            display_name: String::new(),
            email: Some(format!("{name}@example.com")),
            profile_pic_url: String::new(),
            shares_name: false,
        };
        self.cluster.write(Command::PutProviderUser(user)).await.unwrap();
    }

    /// Sets a policy that lets alice assign `tag:web` and `tag:server`.
    pub async fn policy(&self) {
        let text = r#"{"tagOwners": {"tag:web": ["alice@"], "tag:server": ["alice@"]}}"#;
        self.ok("PUT", "/policy", json!({"policy": text})).await;
    }

    /// Registers a node with a new auth key for `owner`.
    pub async fn join(&self, hostname: &str, owner: Owner) -> NodeId {
        let (prefix, hash) = (hex::encode(rand::random::<[u8; 6]>()), SecretHash::of(hostname));
        let create = Command::CreatePreAuthKey {
            prefix: prefix.clone(),
            hash,
            owner,
            reusable: false,
            ephemeral: false,
            expiration: None,
            note: Default::default(),
            preapproved: false,
        };
        self.cluster.write(create).await.unwrap();
        let registration =
            Registration::new(MachineKey(rand::random()), NodeKey(rand::random()), hostinfo(hostname), CapVer::MIN);
        match self.cluster.write(Command::RegisterWithKey { prefix, hash, registration }).await {
            Ok(Done::Node(id)) => id,
            other => panic!("{other:?}"),
        }
    }

    /// Brings a node online and advertises its routes.
    pub async fn come_online(&self, node: NodeId, routes: &[&str]) {
        let routable_ips = routes.iter().map(|route| route.parse().unwrap()).collect();
        let hostname = self.cluster.view().node(node).unwrap().hostinfo.hostname.clone();
        self.come_online_with(node, Hostinfo { routable_ips, ..hostinfo(&hostname) }).await;
    }

    pub async fn come_online_with(&self, node: NodeId, hostinfo: Hostinfo) {
        let incarnation = 7;
        self.cluster.write(Command::ReplicaUp(replica(1, incarnation))).await.unwrap();
        let record = self.cluster.view().node(node).unwrap().clone();
        let update = NodeUpdate {
            node,
            node_key: record.node_key,
            cap_ver: CapVer::MIN,
            disco_key: Some(DiscoKey([9; 32])),
            endpoints: None,
            hostinfo: Some(hostinfo),
        };
        let session = SessionId { node, replica: ReplicaId(1), incarnation, number: node.0 };
        let reported = self.cluster.write(Command::Report(vec![ClientReport::Open { session, update }])).await.unwrap();
        assert_eq!(reported, Done::Reports(vec![Ok(())]));
    }

    /// Creates a pending login.
    pub async fn login(&self, hostname: &str, request_tags: &[&str]) -> AuthId {
        let id = AuthId::generate();
        let now = Time::now();
        let login = PendingLogin {
            id: id.clone(),
            machine_key: MachineKey(rand::random()),
            node_key: NodeKey(rand::random()),
            hostinfo: Hostinfo {
                request_tags: request_tags.iter().map(|tag| tag.to_string()).collect(),
                ..hostinfo(hostname)
            },
            cap_ver: CapVer::MIN,
            expiry: None,
            source: "192.0.2.1".parse().unwrap(),
            created: now,
            deadline: now + Duration::from_secs(900),
            verdict: LoginDecision::Waiting,
            ephemeral: false,
            lock: Default::default(),
        };
        self.cluster.write(Command::StartLogin(login)).await.unwrap();
        id
    }
}

pub(crate) fn request(method: &str, path: &str) -> axum::http::request::Builder {
    Request::builder().method(method).uri(format!("/api/v1{path}"))
}

pub(crate) async fn send(api: &Router, request: Request<Body>) -> TestResponse {
    let response = api.clone().oneshot(request).await.unwrap();
    let (parts, body) = response.into_parts();
    let bytes = axum::body::to_bytes(body, 16 << 20).await.unwrap();
    TestResponse { status: parts.status, headers: parts.headers, text: String::from_utf8(bytes.to_vec()).unwrap() }
}

fn hostinfo(hostname: &str) -> Hostinfo {
    Hostinfo {
        hostname: hostname.into(),
        os: "linux".into(),
        json: json!({"Hostname": hostname, "OS": "linux"}).to_string(),
        ..Hostinfo::default()
    }
}
