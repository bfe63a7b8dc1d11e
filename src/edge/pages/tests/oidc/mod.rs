//! Tests OIDC logins with a simulated browser, several replicas that share one state, and a scriptable fake provider.

mod addresses;
mod apps;
mod console;
mod flow;
mod provider;
mod refresh;
mod users;

use quorumscale_cluster::Cluster;
use quorumscale_oidc::testing::{CLIENT, Fake, Provider, now, rules};
use quorumscale_oidc::*;

use axum::Router;
use axum::body::Body;
use axum::http::{HeaderMap, Request};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use quorumscale_config::{self as config, ClientSecret, Pkce, Usernames};
use quorumscale_limits::Limits;
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::*;
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

const LOGIN_LIFETIME: Duration = Duration::from_secs(900);
/// The form field that carries the confirmation token. Scripts rely on Headscale's name for it.
const FIELD: &str = "headscale_register_confirm";

/// Three replicas of one cluster.
struct World {
    cluster: Cluster,
    fake: Fake,
    sites: Vec<Router>,
    /// The first replica's login flow.
    oidc: Arc<Oidc>,
    /// Stops the background tasks when it is dropped.
    tasks: Option<tokio_util::sync::DropGuard>,
}

#[derive(Debug)]
struct TestResponse {
    status: u16,
    headers: HeaderMap,
    text: String,
}

impl TestResponse {
    fn location(&self) -> &str {
        assert_eq!(self.status, 302, "{}", self.text);
        self.headers["location"].to_str().unwrap()
    }

    /// Returns the action and body that submitting the page's form would send.
    fn form(&self) -> (String, String) {
        let between = |start: &str| {
            let (_, rest) = self.text.split_once(start).unwrap_or_else(|| panic!("{start}: {}", self.text));
            rest.split_once('"').unwrap().0.to_owned()
        };
        (between("action=\""), format!("{FIELD}={}", between(&format!("name=\"{FIELD}\" value=\""))))
    }
}

/// An HTTP client with a cookie jar.
#[derive(Clone, Default)]
struct Browser {
    cookies: Vec<(String, String, String)>,
}

impl Browser {
    async fn send(&mut self, site: &Router, method: &str, path: &str, body: &str) -> TestResponse {
        let mut request = Request::builder().method(method).uri(path);
        let sent = self.cookies.iter().filter(|(_, _, scope)| path.starts_with(scope));
        let sent: Vec<String> = sent.map(|(name, value, _)| format!("{name}={value}")).collect();
        if !sent.is_empty() {
            request = request.header("cookie", sent.join("; "));
        }
        let request = request.body(Body::from(body.to_owned())).unwrap();
        let (parts, body) = site.clone().oneshot(request).await.unwrap().into_parts();
        let bytes = axum::body::to_bytes(body, 1 << 20).await.unwrap();
        let response = TestResponse {
            status: parts.status.as_u16(),
            headers: parts.headers,
            text: String::from_utf8(bytes.to_vec()).unwrap(),
        };
        for set in response.headers.get_all("set-cookie") {
            let set = set.to_str().unwrap();
            let (name, rest) = set.split_once('=').unwrap();
            let (value, attributes) = rest.split_once("; Path=").unwrap();
            let (path, rest) = attributes.split_once(';').unwrap();
            assert!(rest.contains("HttpOnly") && rest.contains("SameSite") && rest.contains("Secure"), "{set}");
            self.cookies.retain(|(known, _, _)| known != name);
            if !rest.contains("Max-Age=0;") {
                self.cookies.push((name.into(), value.into(), path.into()));
            }
        }
        response
    }

    async fn get(&mut self, site: &Router, path: &str) -> TestResponse {
        self.send(site, "GET", path, "").await
    }

    async fn callback(&mut self, site: &Router, query: &str) -> TestResponse {
        self.get(site, &format!("/oidc/callback?{query}")).await
    }

    async fn submit(&mut self, site: &Router, page: &TestResponse) -> TestResponse {
        let (action, body) = page.form();
        self.send(site, "POST", &action, &body).await
    }
}

impl World {
    async fn new() -> Self {
        Self::with(|rules| rules).await
    }

    async fn with(change: impl Fn(config::Oidc) -> config::Oidc) -> Self {
        let world = Self::with_provider(Fake::start(0).await, change, Limits::default()).await;
        world.wait_for_discovery().await;
        world
    }

    async fn with_provider(fake: Fake, change: impl Fn(config::Oidc) -> config::Oidc, limits: Limits) -> Self {
        let cluster = Cluster::in_memory(Settings {
            prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: String::new(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::from_secs(120),
        });
        let rules = change(rules(&fake.issuer));
        let stop = CancellationToken::new();
        let (mut sites, mut first) = (Vec::new(), None);
        for n in 1..=3 {
            let server_url: quorumscale_util::live::Live<String> = format!("https://vpn{n}.example.com").into();
            let policies = Arc::new(CompiledPolicies::default());
            let environment =
                Environment { cluster: cluster.clone(), policies, server_url: server_url.clone(), limits };
            let oidc = Oidc::start(vec![DiscoveredProvider::look(&rules).await.unwrap()], environment, &stop);
            first.get_or_insert_with(|| oidc.clone());
            let names = (1..=3).map(|n| format!("vpn{n}.example.com"));
            let hosts = quorumscale_web::KnownHosts::new(cluster.clone(), names);
            let options = crate::Options {
                cluster: cluster.clone(),
                server_url,
                hosts,
                limits,
                has_console: true,
                oidc: Some(oidc).into(),
            };
            let pages = super::declared_audit::checked(crate::router(options), &cluster);
            sites.push(quorumscale_web::common(pages, quorumscale_web::TrustedProxies::default()));
        }
        Self { cluster, fake, sites, oidc: first.unwrap(), tasks: Some(stop.drop_guard()) }
    }

    /// Waits until all replicas have discovered the provider.
    async fn wait_for_discovery(&self) {
        let id = self.start_login("probe", &[]).await;
        for site in &self.sites {
            while Browser::default().get(site, &format!("/register/{id}")).await.status != 302 {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        }
    }

    fn site(&self, n: usize) -> &Router {
        &self.sites[n - 1]
    }

    async fn start_login(&self, name: &str, tags: &[&str]) -> AuthId {
        self.start_machine_login(name, MachineKey(rand::random()), tags).await
    }

    async fn start_machine_login(&self, name: &str, machine_key: MachineKey, tags: &[&str]) -> AuthId {
        let now = Time::now();
        let login = PendingLogin {
            id: AuthId::generate(),
            machine_key,
            node_key: NodeKey(rand::random()),
            hostinfo: Hostinfo {
                hostname: name.into(),
                os: "linux".into(),
                request_tags: tags.iter().map(|tag| tag.to_string()).collect(),
                json: "{}".into(),
                ..Hostinfo::default()
            },
            cap_ver: CapVer(130),
            expiry: None,
            source: "192.0.2.1".parse().unwrap(),
            created: now,
            deadline: now + LOGIN_LIFETIME,
            verdict: LoginDecision::Waiting,
            ephemeral: false,
            lock: Default::default(),
        };
        let id = login.id.clone();
        self.cluster.write(Command::StartLogin(login)).await.unwrap();
        id
    }

    /// Runs a node's whole login flow on one replica and returns the last page.
    async fn log_in(&self, id: &AuthId, profile: Value) -> TestResponse {
        let mut browser = Browser::default();
        let redirect = browser.get(self.site(1), &format!("/register/{id}")).await;
        let query = self.fake.login(redirect.location(), profile);
        let page = browser.callback(self.site(1), &query).await;
        if page.status == 200 { browser.submit(self.site(1), &page).await } else { page }
    }

    /// Returns the callback's response for an ID token that has these claims and was modified by `alter`.
    async fn callback_with(&self, profile: Value, alter: impl Fn(String) -> String) -> TestResponse {
        let mut browser = Browser::default();
        let id = self.start_login("laptop", &[]).await;
        let redirect = browser.get(self.site(1), &format!("/register/{id}")).await;
        let query = self.fake.login_with(redirect.location(), profile, alter);
        browser.callback(self.site(1), &query).await
    }

    /// Signs in to the console with the provider's default claims for `subject` and these changes.
    async fn sign_in(&self, subject: &str, changes: Value) -> TestResponse {
        let mut browser = Browser::default();
        let redirect = browser.get(self.site(1), "/console/login").await;
        let query = self.fake.login(redirect.location(), self.account(subject, &changes));
        browser.callback(self.site(1), &query).await
    }

    fn account(&self, subject: &str, changes: &Value) -> Value {
        let mut claims = self.fake.person(subject);
        claims.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        claims
    }

    fn node(&self, id: &AuthId) -> Option<Arc<Node>> {
        let view = self.cluster.view();
        match view.login(id)?.verdict {
            LoginDecision::Registered(node) => view.node(node).cloned(),
            _ => None,
        }
    }

    fn user(&self, subject: &str) -> Option<Arc<User>> {
        self.cluster.view().user_by_provider_id(&format!("{}/{subject}", self.fake.issuer)).cloned()
    }
}
