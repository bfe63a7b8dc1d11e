//! Tests the pages and health endpoints through the router.

mod approval;
mod declared_audit;
mod home;
mod oidc;

use super::{Options, router};
use axum::Router;
use axum::body::Body;
use axum::http::{HeaderMap, Request, StatusCode};
use quorumscale_cluster::Cluster;
use quorumscale_limits::Limits;
use quorumscale_state::testing::replica;
use quorumscale_state::{
    Allocation, AuthId, Command, LoginDecision, Owner, PendingLogin, RegisterMethod, Replica, Settings, Time, UserId,
};
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use quorumscale_web::{KnownHosts, LocalIp, PublicOrigin, TrustedProxies, common, inside, no_foreign_origin};
use std::time::Duration;
use tower::ServiceExt;

struct World {
    cluster: Cluster,
    site: Router,
}

struct TestResponse {
    status: u16,
    headers: HeaderMap,
    text: String,
}

fn options(cluster: &Cluster) -> Options {
    let hosts = KnownHosts::new(cluster.clone(), ["vpn.example.com".into()]);
    let limits = Limits { lookups_per_minute: LOOKUPS, ..Limits::default() };
    let server_url = "https://vpn.example.com?a&b".into();
    Options { cluster: cluster.clone(), server_url, hosts, limits, has_console: true, oidc: None.into() }
}

impl World {
    fn new() -> Self {
        let cluster = Cluster::in_memory(Settings {
            prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: String::new(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::from_secs(120),
        });
        Self { site: common(router(options(&cluster)), TrustedProxies::default()), cluster }
    }

    fn without_console(self) -> Self {
        let site = router(Options { has_console: false, ..options(&self.cluster) });
        Self { site: common(site, TrustedProxies::default()), ..self }
    }

    async fn get(&self, path: &str) -> TestResponse {
        let request = Request::builder().uri(path).body(Body::empty()).unwrap();
        let (parts, body) = self.site.clone().oneshot(request).await.unwrap().into_parts();
        let bytes = axum::body::to_bytes(body, 1 << 20).await.unwrap();
        let text = String::from_utf8(bytes.to_vec()).unwrap();
        TestResponse { status: parts.status.as_u16(), headers: parts.headers, text }
    }

    async fn login(&self, hostname: &str, lifetime: Duration) -> AuthId {
        let id = AuthId::generate();
        let now = Time::now();
        let login = PendingLogin {
            id: id.clone(),
            machine_key: MachineKey(rand::random()),
            node_key: NodeKey(rand::random()),
            hostinfo: Hostinfo {
                hostname: hostname.into(),
                os: "linux".into(),
                request_tags: vec!["tag:server".into()],
                json: "{}".into(),
                ..Hostinfo::default()
            },
            cap_ver: CapVer::MIN,
            expiry: None,
            source: "192.0.2.1".parse().unwrap(),
            created: now,
            deadline: now + lifetime,
            verdict: LoginDecision::Waiting,
            ephemeral: false,
            lock: Default::default(),
        };
        self.cluster.write(Command::StartLogin(login)).await.unwrap();
        id
    }

    async fn decide(&self, auth_id: &AuthId, approve: bool) {
        self.cluster.write(Command::DecideLogin { auth_id: auth_id.clone(), approve }).await.unwrap();
    }
}

/// The rate limit for lookups. Only the rate limit test reaches it.
const LOOKUPS: u32 = 20;
const LOGIN_LIFETIME: Duration = Duration::from_secs(900);

#[tokio::test]
async fn pending_login_page_shows_node_and_command() {
    let world = World::new();
    let id = world.login("laptop", LOGIN_LIFETIME).await;
    let page = world.get(&format!("/register/{id}")).await;
    assert_eq!(page.status, 200);
    assert_eq!(page.headers["content-type"], "text/html; charset=utf-8");
    for part in [
        "laptop",
        "linux",
        "tag:server",
        &format!("<code>quorumscale auth register --auth-id {id} --user USERNAME</code>"),
        "quorumscale users create USERNAME",
        "valid for another 15 minutes",
        "width=device-width",
    ] {
        assert!(page.text.contains(part), "{part}: {}", page.text);
    }
    assert_eq!(page.text.matches("</code>").count(), 1, "scripts expect exactly one command: {}", page.text);
    let page = world.get(&format!("/auth/{id}")).await;
    assert!(page.text.contains(&format!("quorumscale auth approve --auth-id {id}")), "{}", page.text);
}

#[tokio::test]
async fn login_page_links_to_console_if_enabled() {
    let world = World::new();
    let id = world.login("laptop", Duration::from_secs(900)).await;
    let link = format!("<a href=\"/console/#/approve/{id}\">Sign in to the console and approve</a>");
    assert!(world.get(&format!("/register/{id}")).await.text.contains(&link));
    let page = world.without_console().get(&format!("/register/{id}")).await.text;
    assert!(page.contains("auth register --auth-id") && !page.contains("/console/"), "{page}");
}

#[tokio::test]
async fn console_login_without_provider() {
    let response = World::new().get("/console/login").await;
    assert_eq!(response.status, 404);
    assert!(
        response.text.contains("quorumscale console") && response.text.contains("href=\"/console/\""),
        "{}",
        response.text
    );
}

#[tokio::test]
async fn csp_allows_only_own_style_and_script() {
    let world = World::new();
    let id = world.login("laptop", LOGIN_LIFETIME).await;
    let page = world.get(&format!("/register/{id}")).await;
    let policy = page.headers["content-security-policy"].to_str().unwrap();
    assert!(policy.starts_with("default-src 'none'; style-src 'sha256-"), "{policy}");
    assert!(policy.contains("script-src 'sha256-") && policy.contains("frame-ancestors 'none'"), "{policy}");
    let inside = |name: &str| {
        let (_, rest) = page.text.split_once(&format!("<{name}>")).unwrap();
        rest.split_once(&format!("</{name}>")).unwrap().0.to_owned()
    };
    for name in ["style", "script"] {
        use base64::Engine;
        use sha2::Digest;
        let hash = base64::engine::general_purpose::STANDARD.encode(sha2::Sha256::digest(inside(name)));
        assert!(policy.contains(&format!("{name}-src 'sha256-{hash}'")), "{name}");
    }
    // The key is random base64, which can contain two slashes.
    let key = world.cluster.view().login(&id).unwrap().machine_key.short();
    assert!(page.text.contains(&key), "{}", page.text);
    assert!(
        !page.text.contains("style=") && !page.text.replace(&key, "").contains("//"),
        "the page must have no inline styles or external resources"
    );
    assert_eq!(page.headers["cache-control"], "no-store");
}

#[tokio::test]
async fn hostname_is_escaped_and_truncated() {
    let world = World::new();
    let id = world.login("<script>alert(1)</script>\u{202e}&\"'\n", LOGIN_LIFETIME).await;
    let page = world.get(&format!("/register/{id}")).await;
    assert!(!page.text.contains("<script>alert"), "{}", page.text);
    assert!(page.text.contains("<bdi>&lt;script&gt;alert(1)&lt;/script&gt;\u{202e}&amp;&quot;&#39;\u{fffd}</bdi>"));
    let long = world.login(&"x".repeat(5000), LOGIN_LIFETIME).await;
    assert!(world.get(&format!("/register/{long}")).await.text.contains(&format!(">{}<", "x".repeat(100))));
}

#[tokio::test]
async fn login_page_shows_decision() {
    let world = World::new();
    let create = Command::CreateUser {
        name: "alice".into(),
        display_name: String::new(),
        email: String::new(),
        profile_pic_url: String::new(),
    };
    world.cluster.write(create).await.unwrap();
    let id = world.login("laptop", LOGIN_LIFETIME).await;
    let state = async |id: &AuthId| world.get(&format!("/register/{id}?state")).await.text;
    assert_eq!(state(&id).await, "waiting");
    let approve = Command::ApproveLogin {
        auth_id: id.clone(),
        user: UserId(1),
        owner: Owner::User(UserId(1)),
        method: RegisterMethod::Cli,
        policy_version: 0,
        seed: 0,
        v4_pools: Vec::new(),
        provider_expiry: None,
    };
    world.cluster.write(approve).await.unwrap();
    let page = world.get(&format!("/register/{id}")).await;
    assert!(page.status == 200 && page.text.contains("joined the network as laptop"), "{}", page.text);
    assert_eq!(state(&id).await, "registered");
    let rejected = world.login("stranger", LOGIN_LIFETIME).await;
    world.decide(&rejected, false).await;
    assert!(world.get(&format!("/register/{rejected}")).await.text.contains("rejected this login"));
    let approved = world.login("check", LOGIN_LIFETIME).await;
    world.decide(&approved, true).await;
    assert!(world.get(&format!("/auth/{approved}")).await.text.contains("This request was approved"));
}

#[tokio::test]
async fn invalid_link_shows_instructions() {
    let world = World::new();
    for path in ["/register/hskey-authreq-0123456789abcdef01234567", "/auth/hskey-authreq-0123456789abcdef01234567"] {
        let page = world.get(path).await;
        assert!(page.status == 410 && page.text.contains("Run &quot;tailscale up&quot;"), "{}", page.text);
        assert!(page.text.contains("<title>Quorumscale - Error</title>") && page.text.contains("<h1>Gone</h1>"));
    }
    let expired = world.login("late", Duration::ZERO).await;
    assert_eq!(world.get(&format!("/register/{expired}")).await.status, 410);
    for path in ["/register/bogus", "/register/hskey-authreq-0123", "/register/%3Cscript%3E"] {
        let page = world.get(path).await;
        assert_eq!(page.status, 400, "{path}");
        assert!(!page.text.contains("bogus") && page.text.contains("not a complete login link"));
    }
}

#[tokio::test]
async fn stopping_replica_is_not_ready() {
    let world = World::new();
    world.cluster.leave().await;
    let response = world.get("/readyz").await;
    assert_eq!((response.status, response.text.as_str()), (503, "stopping\n"));
    assert_eq!(world.get("/health").await.status, 200, "a stopping replica is still healthy");
}

#[tokio::test]
async fn not_ready_until_restart_is_recorded() {
    let world = World::new();
    let up = |incarnation| Command::ReplicaUp(replica(world.cluster.id().0, incarnation));
    world.cluster.write(up(world.cluster.incarnation() ^ 1)).await.unwrap();
    let response = world.get("/readyz").await;
    assert_eq!((response.status, response.text.as_str()), (503, "just started\n"));
    world.cluster.write(up(world.cluster.incarnation())).await.unwrap();
    assert_eq!(world.get("/readyz").await.status, 200);
}

#[tokio::test]
async fn pages_and_health_report_lost_quorum() {
    let world = World::new();
    let id = world.login("laptop", LOGIN_LIFETIME).await;
    assert_eq!(world.get("/health").await.text, r#"{"status":"pass"}"#);
    assert_eq!(world.get("/readyz").await.status, 200);
    world.cluster.set_quorum(false);
    let page = world.get(&format!("/register/{id}")).await;
    assert!(page.status == 503 && page.text.contains("reload this page"), "{}", page.text);
    assert!(page.headers.contains_key("retry-after"));
    let health = world.get("/health").await;
    assert_eq!((health.status, health.text.as_str()), (503, r#"{"status":"fail"}"#));
    assert_eq!(health.headers["content-type"], "application/health+json; charset=utf-8");
    assert_eq!(world.get("/readyz").await.status, 503);
    assert_eq!(world.get("/livez").await.status, 200, "the process is alive");
}

#[tokio::test]
async fn apple_profile_sets_control_url() {
    let world = World::new();
    for (platform, domain) in [
        ("ios", "io.tailscale.ipn.ios"),
        ("macos-app-store", "io.tailscale.ipn.macos"),
        ("macos-standalone", "io.tailscale.ipn.macsys"),
    ] {
        let profile = world.get(&format!("/apple/{platform}")).await;
        assert_eq!(profile.headers["content-type"], "application/x-apple-aspen-config; charset=utf-8");
        assert!(profile.text.contains(&format!("<string>{domain}</string>")), "{}", profile.text);
        assert!(profile.text.contains("<key>ControlURL</key><string>https://vpn.example.com?a&amp;b</string>"));
    }
    assert_eq!(world.get("/apple/watch").await.status, 400);
    for path in ["/apple", "/windows"] {
        let page = world.get(path).await;
        assert!(page.text.contains("tailscale login --login-server https://vpn.example.com?a&amp;b"), "{}", page.text);
    }
}

#[tokio::test]
async fn every_response_has_the_security_headers() {
    let world = World::new();
    for (path, status) in
        [("/", 200), ("/favicon.ico", 200), ("/robots.txt", 200), ("/version", 200), ("/nothing", 404)]
    {
        let response = world.get(path).await;
        assert_eq!(response.status, status, "{path}");
        for (name, value) in
            [("x-frame-options", "DENY"), ("x-content-type-options", "nosniff"), ("referrer-policy", "no-referrer")]
        {
            assert_eq!(response.headers[name], value, "{path}");
        }
        let policy = response.headers["content-security-policy"].to_str().unwrap();
        assert!(policy.contains("frame-ancestors 'none'"), "{path}: {policy}");
    }
    let version: serde_json::Value = serde_json::from_str(&world.get("/version").await.text).unwrap();
    let expected = concat!("0.29.2+quorumscale.", env!("CARGO_PKG_VERSION"));
    assert_eq!(version["version"], expected, "Headscale tools compare this with Headscale's versions");
    assert!(version["go"]["os"].is_string() && version["buildTime"].is_string() && version["dirty"].is_boolean());
    assert!(world.get("/nothing").await.text.contains("<h1>Not Found</h1>"));
    let post = Request::builder().method("POST").uri("/nothing").body(Body::empty()).unwrap();
    assert_eq!(world.site.clone().oneshot(post).await.unwrap().status(), StatusCode::NOT_FOUND);
}

impl World {
    async fn status(&self, site: &Router, method: &str, path: &str, headers: &[(&str, &str)]) -> u16 {
        let mut request = Request::builder().method(method).uri(path);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let mut request = request.body(Body::empty()).unwrap();
        request.extensions_mut().insert(LocalIp("192.0.2.9".parse().unwrap()));
        site.clone().oneshot(request).await.unwrap().status().as_u16()
    }

    async fn member(&self) {
        let client_addresses = vec!["192.0.2.2".parse().unwrap(), "2001:db8::2".parse().unwrap()];
        let replica = Replica { client_addresses, ..replica(2, 1) };
        self.cluster.write(Command::ReplicaUp(replica)).await.unwrap();
    }
}

const KNOWN_HOSTS: [&str; 9] = [
    "vpn.example.com",
    "VPN.example.com.:443",
    "localhost:8080",
    "127.0.0.3:9090",
    "[::1]:8080",
    "192.0.2.9:8080",
    "192.0.2.2",
    "[2001:db8::2]:8080",
    "192.0.2.2:443",
];
const UNKNOWN_HOSTS: [&str; 6] =
    ["evil.example", "vpn.example.com.evil.example", "192.0.2.3", "localhost.evil.example", "[2001:db8::3]", "a b"];

/// Covers DNS rebinding, as in CVE-2022-41924 and CVE-2022-41925 (TS-2022-004, TS-2022-005).
#[tokio::test]
async fn pages_and_metrics_reject_dns_rebinding() {
    let world = World::new();
    world.member().await;
    let hosts = KnownHosts::new(world.cluster.clone(), ["vpn.example.com".into()]);
    let metrics = inside(Router::new().route("/metrics", axum::routing::get(async || "")), hosts);
    let paths = [(&world.site, "/"), (&world.site, "/apple"), (&world.site, "/windows"), (&metrics, "/metrics")];
    for (site, path) in paths {
        for host in KNOWN_HOSTS {
            assert_eq!(world.status(site, "GET", path, &[("host", host)]).await, 200, "{path} at {host}");
        }
        for host in UNKNOWN_HOSTS {
            assert_eq!(world.status(site, "GET", path, &[("host", host)]).await, 421, "{path} at {host}");
        }
    }
    let id = world.login("laptop", LOGIN_LIFETIME).await;
    for path in [format!("/register/{id}"), format!("/auth/{id}"), format!("/register/{id}?state")] {
        assert_eq!(world.status(&world.site, "GET", &path, &[("host", "evil.example")]).await, 421, "{path}");
    }
}

#[tokio::test]
async fn metrics_accept_private_names() {
    let world = World::new();
    let hosts = KnownHosts::new(world.cluster.clone(), ["vpn.example.com".into()]);
    let metrics = inside(Router::new().route("/metrics", axum::routing::get(async || "")), hosts);
    for host in ["headscale:9090", "qs.monitoring.svc:9090", "qs.monitoring.svc.cluster.local.", "Node1.corp.INTERNAL"]
    {
        assert_eq!(world.status(&metrics, "GET", "/metrics", &[("host", host)]).await, 200, "{host}");
    }
    for host in ["local.example", "evil.notlocal", "[fe80::1]", "3221225987"] {
        assert_eq!(world.status(&metrics, "GET", "/metrics", &[("host", host)]).await, 421, "{host}");
    }
}

#[tokio::test]
async fn health_endpoints_accept_any_host() {
    let world = World::new();
    for path in ["/health", "/livez", "/readyz", "/version"] {
        assert_eq!(world.status(&world.site, "GET", path, &[("host", "first.example.com")]).await, 200, "{path}");
    }
}

#[tokio::test]
async fn cross_origin_writes_are_rejected() {
    let world = World::new();
    let hosts = KnownHosts::new(world.cluster.clone(), ["vpn.example.com".into()]);
    let any = Router::new().route("/api/v1/user", axum::routing::any(async || ""));
    let api = no_foreign_origin(any, hosts);
    for (method, host, origin, status) in [
        ("POST", "vpn.example.com", "https://vpn.example.com", 200),
        ("POST", "127.0.0.1:8080", "https://vpn.example.com", 200),
        ("DELETE", "ui.example.com", "https://ui.example.com", 200),
        ("POST", "vpn.example.com", "https://evil.example", 403),
        ("POST", "vpn.example.com", "https://vpn.example.com.evil.example", 403),
        ("PUT", "vpn.example.com", "null", 403),
        ("DELETE", "vpn.example.com", "", 403),
        ("GET", "vpn.example.com", "https://evil.example", 200),
    ] {
        let headers = [("host", host), ("origin", origin), ("authorization", "Bearer x")];
        assert_eq!(world.status(&api, method, "/api/v1/user", &headers).await, status, "{method} {host} {origin}");
    }
    assert_eq!(world.status(&api, "POST", "/api/v1/user", &[]).await, 200, "non-browser clients send no Origin");
}

#[tokio::test]
async fn cookie_requests_need_the_full_origin() {
    const NONE: (&str, &str) = ("accept", "*/*");
    const TLS_PROXY: (&str, &str) = ("x-forwarded-proto", "https");
    const SAME_ORIGIN: (&str, &str) = ("sec-fetch-site", "same-origin");
    const SAME_SITE: (&str, &str) = ("sec-fetch-site", "same-site");
    let world = World::new();
    world.member().await;
    let hosts = KnownHosts::new(world.cluster.clone(), ["vpn.example.com".into()]);
    let api = no_foreign_origin(Router::new().route("/", axum::routing::any(async || "")), hosts);
    for (has_tls, host, origin, header, status) in [
        // Directly, at any replica's address.
        (false, "192.0.2.2:8080", "http://192.0.2.2:8080", NONE, 200),
        (false, "[2001:db8::2]", "http://[2001:db8::2]", NONE, 200),
        (true, "192.0.2.2:443", "https://192.0.2.2", NONE, 200),
        (false, "192.0.2.2:8080", "http://192.0.2.2:3000", NONE, 403),
        (false, "192.0.2.2:8080", "https://192.0.2.2:8080", NONE, 403),
        (true, "192.0.2.2", "http://192.0.2.2", NONE, 403),
        (false, "192.0.2.2:8080", "http://localhost:8080", NONE, 403),
        (false, "192.0.2.2:8080", "http://192.0.2.2:3000", ("authorization", "Bearer x"), 403),
        // Through a proxy that keeps the host, drops its port, or replaces it.
        (false, "vpn.example.com:8443", "https://vpn.example.com:8443", TLS_PROXY, 200),
        (false, "vpn.example.com", "https://vpn.example.com:8443", TLS_PROXY, 200),
        (false, "127.0.0.1:8080", "https://vpn.example.com:8443", NONE, 200),
        (false, "alias.example.com", "https://alias.example.com", TLS_PROXY, 200),
        (false, "127.0.0.1:8080", "https://alias.example.com", SAME_ORIGIN, 200),
        (false, "127.0.0.1:8080", "http://alias.example.com:81", ("x-forwarded-host", "alias.example.com:81"), 200),
        (false, "vpn.example.com", "https://vpn.example.com", TLS_PROXY, 403),
        (false, "vpn.example.com:8443", "http://vpn.example.com:8443", TLS_PROXY, 403),
        (true, "alias.example.com", "https://alias.example.com", SAME_SITE, 403),
        (false, "vpn.example.com:8443", "null", SAME_ORIGIN, 403),
    ] {
        let api = api.clone().layer(axum::Extension(PublicOrigin::new("https://vpn.example.com:8443", has_tls)));
        let headers = [("host", host), ("origin", origin), ("cookie", "quorumscale_session=x"), header];
        assert_eq!(world.status(&api, "POST", "/", &headers).await, status, "{headers:?}");
    }
    let page = [("host", "vpn.example.com"), ("origin", "https://vpn.example.com:3000")];
    assert_eq!(world.status(&api, "POST", "/", &page).await, 403, "signing in needs the full origin too");
    let web_ui = [page[0], page[1], ("authorization", "Bearer x")];
    assert_eq!(world.status(&api, "POST", "/", &web_ui).await, 200, "an API key is not sent automatically");
}

#[tokio::test]
async fn unknown_links_have_separate_rate_limit() {
    let world = World::new();
    let waiting = world.login("laptop", LOGIN_LIFETIME).await;
    let unknown = AuthId::generate();
    for page in ["register", "auth"].iter().cycle().take(LOOKUPS as usize) {
        assert_eq!(world.get(&format!("/{page}/{unknown}")).await.status, 410);
    }
    let limited = world.get(&format!("/register/{unknown}")).await;
    assert_eq!(limited.status, 429, "{}", limited.text);
    assert!(limited.text.contains("Reload this page in "), "{}", limited.text);
    let seconds: u64 = limited.headers["retry-after"].to_str().unwrap().parse().unwrap();
    assert!((1..=60).contains(&seconds), "{seconds}");
    for _ in 0..LOOKUPS {
        assert_eq!(world.get(&format!("/register/{waiting}")).await.status, 200);
    }
    assert_eq!(world.get(&format!("/register/{waiting}")).await.status, 429);
    assert_eq!(world.get(&format!("/register/{waiting}?state")).await.text, "waiting", "polling is not rate-limited");
    world.decide(&waiting, false).await;
    assert_eq!(world.get(&format!("/register/{waiting}")).await.status, 200, "decided logins are not rate-limited");
    assert_eq!(world.get("/apple").await.status, 200);
}

#[tokio::test]
async fn pages_are_limited_per_address_but_probes_are_not() {
    let mut world = World::new();
    let limits = quorumscale_limits::RequestLimits { per_minute: 2, concurrent: 1 };
    world.site = common(crate::routes::router_with(options(&world.cluster), limits), TrustedProxies::default());
    for (path, status) in [("/", 200), ("/windows", 200), ("/apple", 429), ("/version", 200)] {
        let response = world.get(path).await;
        assert_eq!((response.status, response.headers.contains_key("retry-after")), (status, status == 429), "{path}");
    }
    for path in ["/health", "/livez", "/readyz"].repeat(5) {
        assert_ne!(world.get(path).await.status, 429, "{path}");
    }
}
