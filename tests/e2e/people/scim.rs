//! Provisioning through SCIM.

mod dialects;

use super::*;

struct Client {
    url: String,
    token: String,
}

impl Client {
    fn connect(cluster: &Cluster, domain: &str) -> Self {
        Self { url: format!("{}/scim/v2", cluster.url(1)), token: cluster.cli(1, &format!("scim connect {domain}")) }
    }

    async fn call(&self, method: &str, path: &str, body: Value) -> Reply {
        let url = format!("{}/{}", self.url, path.replace(' ', "+").replace('\'', "%22"));
        let headers =
            [("authorization", &*format!("Bearer {}", self.token)), ("content-type", "application/scim+json")];
        request(method, &url, &headers, body.to_string().as_bytes()).await.unwrap()
    }

    async fn ok(&self, method: &str, path: &str, body: Value) -> Value {
        let reply = self.call(method, path, body).await;
        assert!(reply.status < 300, "{method} {path}: {}", reply.body);
        serde_json::from_str(&reply.body).unwrap_or_default()
    }

    async fn user(&self, name: &str) -> String {
        let emails = json!([{"type": "work", "value": format!("{name}@example.com")}]);
        let user = self
            .ok("POST", "Users", json!({"userName": name, "externalId": name, "emails": emails, "password": "x"}))
            .await;
        assert!(user["password"].is_null());
        text(&user["id"])
    }

    async fn patch(&self, path: &str, operation: Value) -> Value {
        self.ok("PATCH", path, json!({"Operations": [operation]})).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn token_finds_and_deactivates_only_its_own_users() {
    let cluster = Cluster::start(1).await;
    let (client, other) = (Client::connect(&cluster, "example.com"), Client::connect(&cluster, "example.org"));
    let (_, bob) = (client.user("alice").await, format!("Users/{}", client.user("bob").await));
    refused(client.call("POST", "Users", json!({"userName": "BOB"})).await, 409, "uniqueness");
    refused(client.call("GET", "Users?filter=userName co 'b'", json!({})).await, 400, "invalidFilter");
    for filter in ["userName eq 'Bob'", "externalId eq 'bob' and emails[type eq 'work'].value eq 'bob@example.com'"] {
        assert_eq!(
            client.ok("GET", &format!("Users?aadOptscim062020&filter={filter}"), json!({})).await["totalResults"],
            1
        );
    }
    assert_eq!(client.ok("GET", "Users?startIndex=2&count=1", json!({})).await["Resources"][0]["userName"], "bob");
    assert_eq!(other.ok("GET", "Users", json!({})).await["totalResults"], 0);
    assert_eq!(other.call("DELETE", &bob, json!({})).await.status, 404);
    let values = json!({"name.givenName": "Bob", "emails[type eq \"work\"].value": "b@example.com"});
    assert_eq!(client.patch(&bob, json!({"op": "replace", "value": values})).await["name"]["givenName"], "Bob");
    assert_eq!(cluster.json(1, &["users", "list"])[1]["email"], "b@example.com");

    let is_disabled = || cluster.cli(1, "users roles").contains("disabled");
    let put = |active| client.ok("PUT", &bob, json!({"userName": "bob", "active": active}));
    for operation in [
        json!({"op": "Replace", "path": "active", "value": "False"}),
        json!({"op": "replace", "value": {"active": false}}),
    ] {
        assert!(client.patch(&bob, operation).await["active"] == false && is_disabled());
        assert!(put(true).await["active"] == true && !is_disabled());
    }
    cluster.cli(1, "users disable --name bob");
    assert!(put(false).await != put(true).await && is_disabled());
    client.ok("DELETE", &bob, json!({})).await;
    assert_eq!(client.call("GET", &bob, json!({})).await.status, 404);
    let bob = format!("Users/{}", client.user("bob").await);
    assert!(is_disabled(), "deleting and recreating a user should not override an admin");
    cluster.cli(1, "users enable --name bob");
    cluster.cli(1, "users destroy --name bob --force");
    assert_eq!(client.call("PUT", &bob, json!({"userName": "bob", "active": false})).await.status, 404);
    cluster.cli(1, "trash restore user:bob");
    assert!(is_disabled(), "a deactivation should reach a user in the trash");
    client.ok("DELETE", &bob, json!({})).await;
    assert!(cluster.cli(1, "trash list").contains("bob"));
    refused(other.call("POST", "Users", json!({"userName": "boss@example.com"})).await, 409, "belongs to another");
    Client::connect(&cluster, "example.com");
    let reply = client.call("GET", "Users", json!({})).await;
    assert!(reply.status == 401 && reply.header("www-authenticate") == "Bearer", "{reply:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_and_deactivation_control_traffic() {
    let cluster = Cluster::start(3).await;
    let (client, _database, laptop) =
        (Client::connect(&cluster, "example.com"), database(&cluster, 2).await, Tailscaled::start().await);
    let (alice, bob) = (client.user("alice").await, client.user("bob").await);
    laptop.join(&cluster.url(3), "laptop", &cluster.cli(1, "preauthkeys create --user bob"), &[]);
    let created = client.ok("POST", "Groups", json!({"displayName": "New"})).await;
    assert_eq!(created["members"], json!([]));
    let group = format!("Groups/{}", text(&created["id"]));
    client.patch(&group, json!({"op": "replace", "value": {"id": created["id"], "displayName": "Ops"}})).await;
    let add = |id: &str| client.patch(&group, json!({"op": "Add", "path": "members", "value": [{"value": id}]}));
    for removal in [
        json!({"op": "Remove", "path": "members", "value": [{"value": bob}]}),
        json!({"op": "remove", "path": format!("members[value eq {bob:?}]")}),
    ] {
        tokio::join!(add(&alice), add(&bob));
        laptop.prints(&["status"], "database").await;
        assert_eq!(client.patch(&group, removal).await["members"][0]["value"], alice);
        laptop.omits(&["status"], "database").await;
    }
    assert!(client.ok("GET", &format!("{group}?excludedAttributes=members"), json!({})).await["members"].is_null());
    client.ok("PUT", &group, json!({"displayName": "Ops", "members": [{"value": bob}]})).await;
    reaches_database(&laptop, true).await;

    let person = Person { url: cluster.url(2), ..Person::invite(&cluster, "bob").await };
    let started = std::time::Instant::now();
    client.patch(&format!("Users/{bob}"), json!({"op": "replace", "path": "active", "value": false})).await;
    laptop.prints(&["status", "--json"], "NeedsLogin").await;
    assert!(!person.is_signed_in().await);
    println!("access ended after {:?}", started.elapsed());
    reaches_database(&laptop, false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn logins_are_linked_by_address_in_either_order() {
    let (cluster, provider) = with_provider().await;
    cluster.refuses(1, "scim connect example.com", "cannot tell which provider");
    let own = format!("example.com --issuer {}", provider.issuer);
    let (client, log_in) = (Client::connect(&cluster, &own), || single_sign_on(&cluster, &provider, "login", "alice"));
    for logs_in_first in [true, false] {
        if logs_in_first {
            log_in().await;
        }
        let alice = format!("Users/{}", client.user("alice").await);
        let stored = client.patch(&alice, json!({"op": "replace", "value": {"active": false}})).await;
        refused(log_in().await, 403, "disabled");
        assert_eq!(client.ok("GET", &alice, json!({})).await, stored);
        client.ok("DELETE", &alice, json!({})).await;
    }
    let warning =
        |issuer: &str| cluster.json(1, &["scim", "connect", "example.org", "--issuer", issuer])["warning"].clone();
    assert!(warning(&provider.issuer).is_null());
    assert!(text(&warning("https://typo.example.com")).contains("no logins will be linked"));
    cluster.create_user(1, "carol");
    client.ok("DELETE", &format!("Users/{}", client.user("carol").await), json!({})).await;
    assert!(cluster.cli(1, "users list").contains("carol"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn external_conformance_tools_pass() {
    let cluster = Cluster::start(1).await;
    let Client { url, token } = Client::connect(&cluster, "example.com");
    let header = format!("Authorization: Bearer {token}");
    for (tool, arguments) in [
        ("scim-sanity", ["probe", &url, "--token", &token, "--i-accept-side-effects"]),
        ("scim2", ["--url", &url, "--header", &header, "test"]),
    ] {
        let output = std::process::Command::new(tool).args(arguments).output().unwrap();
        let report = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        println!("{report}");
        assert!(output.status.success() && !report.contains("ERROR"), "{tool} failed");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn partner_with_a_guest_cannot_provision_the_main_domain() {
    let (cluster, provider) = with_provider().await;
    single_sign_on(&cluster, &provider, "login", "alice").await;
    cluster.cli(1, "settings set oidc.roles.auditor guest@other.org");
    for domain in ["other.org", "third.org --link-by external-id"] {
        let reply =
            Client::connect(&cluster, domain).call("POST", "Users", json!({"userName": "boss@example.com"})).await;
        refused(reply, 409, "is outside");
    }
}
