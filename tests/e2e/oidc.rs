//! OIDC logins against a third-party identity provider, with each step on a different replica.

use crate::support::{
    Browser, Cluster, Fleet, Machine, Provider, Reply, Session, Settings, Up, Visited, eventually, provider_config,
    request, server_key,
};
use std::time::Duration;

/// A provider that comes back is discovered within ten seconds.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(50);
/// A replica waits 30 seconds at startup for a required provider.
const EXIT_TIMEOUT: Duration = Duration::from_secs(90);

async fn cluster(provider: &Provider, extra: &str) -> Cluster {
    let cluster = Cluster::start_with(3, Settings { config: provider.config(extra), ..Settings::default() }).await;
    // Replicas start serving before discovery completes.
    let found = || (1..=3).all(|id| cluster.log(id).contains("OIDC discovery succeeded"));
    eventually("all replicas discover the provider", DISCOVERY_TIMEOUT, found).await;
    cluster
}

/// Returns a replica's `HOST:PORT`.
fn host(cluster: &Cluster, id: u64) -> String {
    format!("{}:8080", cluster.address(id))
}

/// Rewrites a URL to point to another replica.
fn at(cluster: &Cluster, url: &str, from: u64, to: u64) -> String {
    url.replacen(&cluster.url(from), &cluster.url(to), 1)
}

/// Starts a login on replica `begin`, sends the callback to `back` and confirms on `end`. Returns the final page.
async fn log_in(
    cluster: &Cluster,
    provider: &Provider,
    browser: &mut Browser,
    path: &str,
    account: &str,
    [begin, back, end]: [u64; 3],
) -> Visited {
    let redirect = browser.send("GET", &format!("{}{path}", cluster.url(begin)), "").await;
    assert_eq!(redirect.status, 302, "replica {begin} should redirect to the provider: {}", redirect.body);
    let location = redirect.header("location").to_owned();
    assert!(location.starts_with(&provider.issuer), "{location}");
    let callback = provider.log_in(browser, &location, account).await;
    assert!(callback.starts_with(&cluster.url(begin)), "{callback}");
    // Simulate a hostname that resolves to all replicas, where the browser picks a different address.
    browser.copy_cookies(&host(cluster, begin), &host(cluster, back));
    let page = browser.follow(&at(cluster, &callback, begin, back), |_| false).await;
    if page.reply.status != 200 {
        return page;
    }
    assert!(page.reply.body.contains("Is this your machine?"), "{page:?}");
    browser.copy_cookies(&host(cluster, back), &host(cluster, end));
    let token = page.token();
    let page = Visited { url: at(cluster, &page.url, back, end), ..page };
    browser.submit(&page, &token, |_| false).await
}

fn path_of(url: &str) -> String {
    format!("/{}", url.splitn(4, '/').nth(3).expect("a path"))
}

#[tokio::test(flavor = "multi_thread")]
async fn login_spans_three_replicas() {
    let provider = Provider::start().await;
    let mut cluster = cluster(&provider, "").await;
    let fleet = Fleet::start(&[]);
    let laptop = fleet.up("laptop", Up::at(cluster.url(3))).await;
    let path = path_of(&laptop.auth_url().await);
    let mut browser = Browser::default();
    let done = log_in(&cluster, &provider, &mut browser, &path, "carol", [1, 2, 2]).await;
    assert!(done.reply.body.contains("<h1>Node registered</h1>"), "{done:?}");
    let addresses = laptop.running().await;

    for id in 1..=3 {
        let users = cluster.json(id, &["users", "list"]);
        let carol = &users[0];
        assert_eq!(carol["name"], "carol", "{users}");
        assert_eq!(carol["email"], "carol@example.com");
        assert_eq!(carol["provider"], "oidc");
        assert_eq!(carol["providerId"], format!("{}/carol", provider.issuer));
        assert_eq!(carol["profilePicUrl"], "https://example.com/carol.png");
        let nodes = cluster.nodes(id);
        assert_eq!((nodes.len(), &nodes[0]["registerMethod"]), (1, &"REGISTER_METHOD_OIDC".into()), "{nodes:?}");
        assert_eq!(nodes[0]["user"]["name"], "carol");
    }
    assert!(cluster.ok(1, &["audit", "list"]).contains(&format!("oidc {}/carol", provider.issuer)));

    // Log out and in again, and kill the replica on which the login started.
    laptop.logout().await;
    laptop.close().await;
    let laptop = fleet.up("laptop", Up::at(cluster.url(3))).await;
    let path = path_of(&laptop.auth_url().await);
    let redirect = browser.send("GET", &format!("{}{path}", cluster.url(1)), "").await;
    let callback = provider.log_in(&mut browser, redirect.header("location"), "carol").await;
    cluster.kill(1);
    cluster.leader(2).await;
    browser.copy_cookies(&host(&cluster, 1), &host(&cluster, 2));
    let page = browser.follow(&at(&cluster, &callback, 1, 2), |_| false).await;
    let token = page.token();
    let done = browser.submit(&page, &token, |_| false).await;
    assert!(done.reply.body.contains("<h1>Node reauthenticated</h1>"), "{done:?}");
    assert_eq!(laptop.running().await, addresses, "the node should keep its addresses");
    assert_eq!(cluster.nodes(2).len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn denied_users_cannot_register() {
    let provider = Provider::start().await;
    let rules =
        "  scope: [openid, profile, email, groups]\n  allowed_groups: [staff]\n  allowed_domains: [example.com]\n";
    let cluster = cluster(&provider, rules).await;
    let fleet = Fleet::start(&[]);
    let laptop = fleet.up("laptop", Up::at(cluster.url(1))).await;
    let path = path_of(&laptop.auth_url().await);
    for (account, expected) in [("carol.guests", "None of your groups"), ("carol.unverified", "is not verified")] {
        let page = log_in(&cluster, &provider, &mut Browser::default(), &path, account, [1, 2, 3]).await;
        assert_eq!(page.reply.status, 401, "{page:?}");
        assert!(page.reply.body.contains(expected), "{page:?}");
    }
    assert_eq!(cluster.json(1, &["users", "list"]), serde_json::json!([]));
    cluster.create_user(2, "alice");
    let key = path.rsplit('/').next().expect("an id");
    cluster.ok(2, &["auth", "register", "--auth-id", key, "--user", "alice"]);
    laptop.running().await;

    let desk = fleet.up("desk", Up::at(cluster.url(2))).await;
    let path = path_of(&desk.auth_url().await);
    let done = log_in(&cluster, &provider, &mut Browser::default(), &path, "alice", [3, 1, 2]).await;
    assert_eq!(done.reply.status, 200, "{done:?}");
    desk.running().await;
    let users = cluster.json(3, &["users", "list"]);
    let names: Vec<_> = users.as_array().expect("a list").iter().map(|user| user["name"].clone()).collect();
    assert_eq!(names, ["alice", "alice"], "users with the same name should stay distinct");
}

#[tokio::test(flavor = "multi_thread")]
async fn provider_is_optional_at_startup() {
    let provider = Provider::start().await;
    let port: u16 = provider.issuer.rsplit(':').next().and_then(|port| port.parse().ok()).expect("a port");
    let issuer = provider.issuer.clone();
    drop(provider);
    let config = provider_config(&issuer, "");
    let mut cluster = Cluster::start_with(1, Settings { config, ..Settings::default() }).await;
    let fleet = Fleet::start(&[]);
    let laptop = fleet.up("laptop", Up::at(cluster.url(1))).await;
    let url = laptop.auth_url().await;
    let mut browser = Browser::default();
    let page = browser.send("GET", &url, "").await;
    assert!(page.status == 200 && page.body.contains("auth register --auth-id"), "{}", page.body);

    let provider = Provider::start_at(port).await;
    let deadline = tokio::time::Instant::now() + DISCOVERY_TIMEOUT;
    while browser.send("GET", &url, "").await.status != 302 {
        assert!(tokio::time::Instant::now() < deadline, "the provider was not rediscovered");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    let done = log_in(&cluster, &provider, &mut browser, &path_of(&url), "carol", [1, 1, 1]).await;
    assert_eq!(done.reply.status, 200, "{done:?}");
    laptop.running().await;

    drop(provider);
    cluster.stop(1).await;
    cluster.reconfigure(1, "  pkce:", "  only_start_if_oidc_is_available: true\n  pkce:");
    cluster.start_replica(1);
    eventually("the replica exits", EXIT_TIMEOUT, || cluster.has_exited(1)).await;
    assert!(cluster.log(1).contains("set oidc.only_start_if_oidc_is_available to false"), "{}", cluster.log(1));
    cluster.reap_if_exited(1);
}

const SSH_CHECK_POLICY: &str = r#"{
  "tagOwners": {"tag:server": ["carol@example.com"]},
  "acls": [{"action": "accept", "src": ["carol@example.com"], "dst": ["tag:server:22"]}],
  "ssh": [{"action": "check", "checkPeriod": "1h", "src": ["carol@example.com"], "dst": ["tag:server"], "users": ["root"]}],
}
"#;

#[tokio::test(flavor = "multi_thread")]
async fn ssh_check_requires_owner_login() {
    let provider = Provider::start().await;
    let cluster = cluster(&provider, "").await;
    let policy = cluster.dir().join("policy.hujson");
    std::fs::write(&policy, SSH_CHECK_POLICY).expect("a policy file");
    cluster.ok(2, &["policy", "set", "-f", policy.to_str().expect("a UTF-8 path")]);
    let noise = server_key(&cluster.url(1)).await;

    let laptop = Machine::new("laptop");
    let mut session = Session::open(cluster.address(1), &noise, &laptop).await.expect("a session");
    let pending = session.register(&laptop.registration()).await.expect("a response");
    let mut browser = Browser::default();
    let path = path_of(pending.auth_url());
    let done = log_in(&cluster, &provider, &mut browser, &path, "carol", [2, 3, 1]).await;
    assert_eq!(done.reply.status, 200, "{done:?}");
    let carol = cluster.json(1, &["users", "list"])[0]["id"].as_str().expect("an id").to_owned();
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &carol, "--tags", "tag:server"]);
    let server = Machine::new("server");
    let registered = server.register(cluster.address(1), &noise, &key).await.expect("a registration");
    assert!(registered.accepted(), "{registered:?}");

    let nodes = cluster.nodes(1);
    let id =
        |name: &str| nodes.iter().find(|node| node["givenName"] == name).expect(name)["id"].as_str().expect("an id");
    let path = format!("/machine/ssh/action/{}/to/{}?local_user=root", id("laptop"), id("server"));
    let mut one = Session::open(cluster.address(1), &noise, &server).await.expect("a session");
    let (_, text) = one.get(&path).await.expect("a response");
    let hold: serde_json::Value = serde_json::from_str(&text).expect("JSON");
    assert!(
        hold["message"].as_str().is_some_and(|message| message.contains("To continue this SSH session, log in")),
        "{hold}"
    );
    let url =
        hold["holdAndDelegate"].as_str().expect("a hold").strip_prefix("https://unused").expect("a path").to_owned();
    let page = format!("/auth/{}", url.rsplit_once("auth_id=").expect("an id").1);

    let other = log_in(&cluster, &provider, &mut Browser::default(), &page, "dave", [1, 2, 3]).await;
    assert_eq!(other.reply.status, 403, "{other:?}");
    let mut two = Session::open(cluster.address(2), &noise, &server).await.expect("a session");
    let wait = async { two.get(&url).await.expect("a response").1 };
    let login = async {
        let redirect = browser.send("GET", &format!("{}{page}", cluster.url(1)), "").await;
        let callback = provider.log_in(&mut browser, redirect.header("location"), "carol").await;
        browser.copy_cookies(&host(&cluster, 1), &host(&cluster, 3));
        let form = browser.follow(&at(&cluster, &callback, 1, 3), |_| false).await;
        assert!(form.reply.body.contains("Is this your SSH session?"), "{form:?}");
        browser.submit(&form, &form.token(), |_| false).await
    };
    let (action, approved) = tokio::join!(wait, login);
    assert!(approved.reply.body.contains("SSH session authorized"), "{approved:?}");
    assert!(action.contains("\"accept\":true"), "{action}");
}

/// A console session, which is valid on every replica.
struct SignedIn {
    cookie: String,
}

impl SignedIn {
    /// Extracts the session from the response to the OIDC callback.
    fn from(response: &Reply) -> Self {
        assert_eq!((response.status, response.header("location")), (302, "/console/"), "{}", response.body);
        let cookie = response.header("set-cookie").split(';').next().expect("a cookie").to_owned();
        assert!(cookie.starts_with("quorumscale_session="), "{cookie}");
        Self { cookie }
    }

    async fn send(&self, cluster: &Cluster, id: u64, method: &str, path: &str, body: &str) -> Reply {
        let (url, origin) = (format!("{}/api/v1{path}", cluster.url(id)), cluster.url(id));
        let headers = [("cookie", &*self.cookie), ("origin", &*origin), ("content-type", "application/json")];
        request(method, &url, &headers, body.as_bytes()).await.expect("a response")
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn console_sign_in_survives_failover() {
    let provider = Provider::start().await;
    let mut cluster = cluster(&provider, "console:\n  admins: [carol@example.com]\n").await;
    let fleet = Fleet::start(&[]);
    let laptop = fleet.up("laptop", Up::at(cluster.url(2))).await;
    let path = path_of(&laptop.auth_url().await);
    let mut dave = Browser::default();
    let done = log_in(&cluster, &provider, &mut dave, &path, "dave", [2, 3, 2]).await;
    assert_eq!(done.reply.status, 200, "{done:?}");
    laptop.running().await;
    let desk = fleet.up("desk", Up::at(cluster.url(2))).await;
    let path = path_of(&desk.auth_url().await);
    log_in(&cluster, &provider, &mut Browser::default(), &path, "eve", [2, 2, 2]).await;
    desk.running().await;

    let mut carol = Browser::default();
    let mut callbacks = Vec::new();
    for (browser, account) in [(&mut carol, "carol"), (&mut dave, "dave")] {
        let redirect = browser.send("GET", &format!("{}/console/login", cluster.url(1)), "").await;
        assert!(redirect.header("location").starts_with(&provider.issuer), "{redirect:?}");
        callbacks.push(provider.log_in(browser, redirect.header("location"), account).await);
        browser.copy_cookies(&host(&cluster, 1), &host(&cluster, 2));
        browser.copy_cookies(&host(&cluster, 1), &host(&cluster, 3));
    }
    cluster.kill(1);
    cluster.leader(2).await;
    let carol = SignedIn::from(&carol.send("GET", &at(&cluster, &callbacks[0], 1, 2), "").await);
    let dave = SignedIn::from(&dave.send("GET", &at(&cluster, &callbacks[1], 1, 3), "").await);

    let session = carol.send(&cluster, 3, "GET", "/console/session", "").await.json();
    assert_eq!((&session["role"], &session["owner"]), (&"admin".into(), &"carol@example.com".into()));
    assert_eq!(carol.send(&cluster, 3, "GET", "/node", "").await.json()["nodes"].as_array().map(Vec::len), Some(2));
    let session = dave.send(&cluster, 2, "GET", "/console/session", "").await.json();
    assert_eq!((&session["role"], &session["owner"]), (&"member".into(), &"dave@example.com".into()));
    let nodes = dave.send(&cluster, 2, "GET", "/node", "").await.json()["nodes"].clone();
    assert_eq!((nodes.as_array().map(Vec::len), &nodes[0]["givenName"]), (Some(1), &"laptop".into()), "{nodes}");
    for (method, path) in [("GET", "/cluster"), ("GET", "/policy"), ("POST", "/apikey"), ("DELETE", "/node/2")] {
        let response = dave.send(&cluster, 2, method, path, "").await;
        assert!(response.status == 403 && response.body.contains("ask an admin"), "{path}: {response:?}");
    }

    // Dave registers another node of his own, then expires it.
    let phone = fleet.up("phone", Up::at(cluster.url(3))).await;
    let url = phone.auth_url().await;
    let body = format!("{{\"authId\": {:?}}}", url.rsplit('/').next().expect("an id"));
    let response = dave.send(&cluster, 3, "POST", "/auth/register", &body).await;
    assert_eq!((response.status, &response.json()["node"]["user"]["name"]), (200, &"dave".into()), "{response:?}");
    phone.running().await;
    let id = response.json()["node"]["id"].as_str().expect("an id").to_owned();
    let response = dave.send(&cluster, 2, "POST", &format!("/node/{id}/expire"), "").await;
    assert_eq!(response.status, 200, "{response:?}");
    let audit = cluster.ok(2, &["audit", "list"]);
    for expected in ["(carol@example.com)", "role admin", "(dave@example.com)", "role member"] {
        assert!(audit.contains(expected), "{expected}: {audit}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn removing_a_provider_ends_access() {
    let provider = Provider::start().await;
    let mut cluster = cluster(&provider, "").await;
    let fleet = Fleet::start(&[]);
    let laptop = fleet.up("laptop", Up::at(cluster.url(1))).await;
    log_in(&cluster, &provider, &mut Browser::default(), &path_of(&laptop.auth_url().await), "carol", [1, 1, 1]).await;
    laptop.running().await;
    let key = cluster.cli(1, "preauthkeys create --user 1 --reusable");
    cluster.stop(3).await;
    let preview = cluster.ok(1, &["settings", "set", "oidc.issuer", "", "--dry-run"]);
    assert!(preview.contains("lose access at once") && preview.contains("carol"), "{preview}");
    cluster.ok(1, &["settings", "set", "oidc.issuer", ""]);
    laptop.state("NeedsLogin").await;
    assert!(cluster.cli(1, "users roles").contains("identity provider removed"));
    let phone = crate::support::Tailscaled::start().await;
    let error = phone.up(&cluster.url(2), &["--authkey", &key]).unwrap_err();
    assert!(error.contains("disabled"), "{error}");
}
