//! Stock clients in several tailnets on one cluster.

use crate::support::{Browser, Cluster, Provider, Settings, Tailscaled, eventually, eventually_some, request};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::time::Duration;

/// Covers a client's maximum backoff.
const TIMEOUT: Duration = Duration::from_secs(100);
const GREETING: &str = "hello through the tailnet";

/// Starts a web server on loopback, which a client in userspace mode exposes on its own addresses.
fn web_server() -> u16 {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let _ = stream.read(&mut [0; 256]);
            let _ = stream.write_all(GREETING.as_bytes());
        }
    });
    port
}

/// Creates the user alice in a tailnet, and returns a reusable auth key.
fn key_in(cluster: &Cluster, tailnet: &str) -> String {
    cluster.cli(1, &format!("--tailnet {tailnet} users create alice"));
    cluster.cli(1, &format!("--tailnet {tailnet} preauthkeys create --user alice --reusable"))
}

fn status(client: &Tailscaled) -> Value {
    serde_json::from_slice(&client.tailscale(&["status", "--json"]).stdout).unwrap()
}

/// Returns the address at which a client sees a peer.
fn address_of(client: &Tailscaled, name: &str) -> Option<String> {
    let status = status(client);
    let peer = status["Peer"].as_object()?.values().find(|peer| peer["DNSName"] == format!("{name}."))?;
    peer["TailscaleIPs"][0].as_str().map(String::from)
}

async fn reaches(client: &Tailscaled, name: &str, port: u16) {
    let fetch = || address_of(client, name).is_some_and(|address| client.fetch_from(&address, port) == GREETING);
    eventually(&format!("{name} responds"), TIMEOUT, fetch).await;
}

/// Three tailnets, whose first nodes have the same address. Their clients only use the relays.
struct Three {
    /// In the default tailnet.
    desk: Tailscaled,
    /// In prod.
    db: Tailscaled,
    /// In lab, with a share of `db`.
    laptop: Tailscaled,
    port: u16,
}

impl Three {
    async fn client(cluster: &Cluster, replica: u64, name: &str, key: &str) -> Tailscaled {
        let client = Tailscaled::start_with(&[("TS_DEBUG_ALWAYS_USE_DERP", "1")]).await;
        client.join(&cluster.url(replica), name, key, &[]);
        client
    }

    async fn join(cluster: &Cluster, desk: Tailscaled, replicas: [u64; 2]) -> Self {
        let db = Self::client(cluster, replicas[0], "db", &key_in(cluster, "prod")).await;
        let laptop = Self::client(cluster, replicas[1], "laptop", &key_in(cluster, "lab")).await;
        for client in [&desk, &db, &laptop] {
            assert_eq!(status(client)["TailscaleIPs"][0], "100.64.0.1");
            assert_eq!(status(client)["Peer"], Value::Null);
        }
        let code = cluster.cli(1, "--tailnet prod shares create db --ports 1-65535");
        cluster.cli(1, &format!("--tailnet lab shares accept {code} --user alice"));
        let three = Self { desk, db, laptop, port: web_server() };
        three.check(cluster, 1, "first").await;
        three
    }

    /// Checks that each client gets its own tailnet's updates, and that only the share carries traffic.
    async fn check(&self, cluster: &Cluster, replica: u64, label: &str) {
        for (tailnet, client) in [("default", &self.desk), ("prod", &self.db), ("lab", &self.laptop)] {
            let host = if tailnet == "prod" { "db".into() } else { format!("{tailnet}-{label}") };
            let command = format!("--tailnet {tailnet} dns records add --name {label} --type A --value 192.0.2.1");
            let arguments: Vec<_> = command.split(' ').collect();
            eventually("the cluster accepts writes", TIMEOUT, || cluster.run(replica, &arguments).status.success())
                .await;
            cluster.cli(replica, &format!("--tailnet {tailnet} nodes rename -i 100.64.0.1 {host}"));
            client.prints(&["status", "--json", "--peers=false"], &format!("\"{host}.")).await;
            client.prints(&["debug", "netmap"], &format!("\"{label}.")).await;
        }
        reaches(&self.laptop, "db.prod.internal", self.port).await;
        let sharee = format!("lab-{label}.lab.internal");
        let back = eventually_some("db knows the laptop", TIMEOUT, || address_of(&self.db, &sharee)).await;
        assert_eq!(self.db.fetch_from(&back, self.port), "", "a shared node should not connect back");
        assert_eq!(status(&self.desk)["Peer"], Value::Null);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn share_survives_a_leader_kill_and_ends_on_request() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader(1).await;
    let followers = [leader % 3 + 1, (leader + 1) % 3 + 1];
    cluster.cli(1, "tailnets create prod");
    cluster.cli(2, "tailnets create lab");
    let desk = Three::client(&cluster, followers[0], "desk", &key_in(&cluster, "default")).await;
    let mut three = Three::join(&cluster, desk, [leader, followers[1]]).await;
    cluster.cli(1, "cluster verify");
    let diagnose = |line: &str| String::from_utf8(cluster.run(1, &line.split(' ').collect::<Vec<_>>()).stdout).unwrap();
    let forward = diagnose("--tailnet lab diagnose lab-first db.prod.internal:80");
    assert!(forward.contains("lab-first can reach db.prod.internal"), "{forward}");
    let back = diagnose("--tailnet prod diagnose db lab-first.lab.internal:80");
    assert!(back.contains("cannot open connections back"), "{back}");

    // An election under load could have chosen the only replica that the restarted laptop knows.
    if cluster.leader(1).await != leader {
        cluster.cli(leader, &format!("cluster transfer-leader {leader}"));
    }
    cluster.kill_leader().await;
    three.laptop.restart().await;
    three.check(&cluster, followers[0], "second").await;
    cluster.start_replica(leader);
    cluster.healthy().await;
    cluster.cli(leader, "cluster verify");

    cluster.cli(1, "tailnets suspend prod --force");
    three.laptop.omits(&["status", "--json"], "db.prod.internal").await;
    three.db.prints(&["status", "--json"], "suspended").await;
    let is_explained = || cluster.cli(1, "--tailnet lab shares list").contains("the other tailnet gives no access");
    eventually("the recipient sees that the share is inactive", TIMEOUT, is_explained).await;
    cluster.cli(1, "tailnets resume prod");
    reaches(&three.laptop, "db.prod.internal", three.port).await;

    let shares = cluster.json(1, &["--tailnet", "lab", "shares", "list"]);
    let address = address_of(&three.laptop, "db.prod.internal").unwrap();
    cluster.cli(1, &format!("--tailnet lab shares delete {}", shares["received"][0]["id"].as_str().unwrap()));
    three.db.omits(&["status", "--json"], "lab.internal").await;
    three.laptop.omits(&["status", "--json"], "db.prod.internal").await;
    assert_eq!(three.laptop.fetch_from(&address, three.port), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn share_survives_a_wrong_clock_and_a_lost_quorum() {
    let settings = Settings { clocks: true, config: "node: {expiry: 90d}\n".into(), ..Settings::default() };
    let mut cluster = Cluster::start_with(3, settings).await;
    let leader = cluster.leader(1).await;
    let survivor = leader % 3 + 1;
    for tailnet in ["prod", "lab"] {
        cluster.cli(1, &format!("tailnets create {tailnet}"));
        cluster.cli(1, &format!("--tailnet {tailnet} settings set node.expiry 90d"));
    }
    let desk = Three::client(&cluster, survivor, "desk", &key_in(&cluster, "default")).await;
    let three = Three::join(&cluster, desk, [survivor, leader]).await;

    cluster.set_clock(leader, 365 * 24 * 3600);
    let is_reported = || cluster.status(survivor).is_some_and(|status| status.to_string().contains("ahead"));
    eventually("the wrong clock is reported", TIMEOUT, is_reported).await;
    three.check(&cluster, leader, "skewed").await;
    cluster.set_clock(leader, 0);

    let lost = [leader, survivor % 3 + 1];
    lost.into_iter().for_each(|replica| cluster.kill(replica));
    eventually("the quorum is lost", TIMEOUT, || cluster.log(survivor).contains("no quorum")).await;
    cluster.refuses(survivor, "--tailnet lab users create bob", "majority");
    reaches(&three.laptop, "db.prod.internal", three.port).await;

    lost.into_iter().for_each(|replica| cluster.start_replica(replica));
    three.check(&cluster, survivor, "recovered").await;
    cluster.cli(survivor, "cluster verify");
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_inspects_a_hosted_tailnet() {
    let (cluster, client) = (Cluster::start(1).await, Tailscaled::start().await);
    cluster.cli(1, "tailnets create lab");
    cluster.cli(1, "settings set metrics.per_node true");
    client.join(&cluster.url(1), "laptop", &key_in(&cluster, "lab"), &[]);
    let bearer = format!("Bearer {}", cluster.cli(1, "apikeys create"));
    let headers = [("authorization", bearer.as_str())];
    let get = async |path: &str| {
        request("GET", &format!("http://{}:9090{path}", cluster.address(1)), &headers, b"").await.expect("a page")
    };
    assert!(get("/metrics/nodes").await.body.contains("node=\"laptop\",tailnet=\"lab\"}"));
    assert!(get("/debug/nodestore?tailnet=lab").await.body.contains("laptop"));
    assert!(!get("/debug/nodestore").await.body.contains("laptop"));
    assert_eq!(get("/debug/nodestore?tailnet=nothing").await.status, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn tailnets_survive_restores() {
    let mut cluster = Cluster::start(1).await;
    cluster.cli(1, "tailnets create prod");
    cluster.cli(1, "tailnets create lab");
    let desk = Three::client(&cluster, 1, "desk", &key_in(&cluster, "default")).await;
    let three = Three::join(&cluster, desk, [1, 1]).await;
    let key = format!("--key-file {}", cluster.file("key", &"07".repeat(32)));
    let [export, backup] = ["export", "backup"].map(|name| cluster.dir().join(name).display().to_string());

    cluster.cli(1, &format!("tailnets export prod {export} {key}"));
    cluster.cli(1, "--tailnet prod users create mistake");
    cluster.cli(1, "--tailnet lab users create kept");
    let late = Three::client(&cluster, 1, "late", &cluster.cli(1, "--tailnet prod preauthkeys create -u alice")).await;
    let preview = "will overwrite these users and credentials on this cluster:\n  mistake: removed";
    cluster.refuses(1, &format!("tailnets import {export} --replace {key}"), preview);
    assert!(cluster.cli(1, "--tailnet prod users list").contains("mistake"), "no one has confirmed the import");
    // The second time, the export has none of the current sessions.
    for _ in 0..2 {
        cluster.cli(1, &format!("tailnets import {export} --replace --force {key}"));
        let is_online = || cluster.json(1, &["--tailnet", "prod", "nodes", "list"])[0]["online"] == true;
        eventually("db is online", TIMEOUT, is_online).await;
        late.prints(&["status", "--json"], "NeedsLogin").await;
    }
    cluster.refuses(1, &format!("cluster snapshot inspect {export} {key}"), "export of one tailnet");
    assert!(!cluster.cli(1, "--tailnet prod users list").contains("mistake"));
    assert!(cluster.cli(1, "--tailnet lab users list").contains("kept"));
    three.check(&cluster, 1, "imported").await;

    cluster.cli(1, &format!("cluster snapshot save {backup} {key}"));
    cluster.refuses(1, &format!("tailnets import {backup} {key}"), "backup of a whole cluster");
    cluster.stop(1).await;
    std::fs::remove_dir_all(cluster.replica_dir(1).join("data")).unwrap();
    let output = cluster.run(
        1,
        &format!("cluster snapshot restore {backup} --production --force {key}").split(' ').collect::<Vec<_>>(),
    );
    let summary = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && summary.contains("contains 4 users and 3 nodes"), "{summary}");
    cluster.start_replica(1);
    three.check(&cluster, 1, "restored").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_keeps_hosted_tailnets() {
    let release = crate::support::previous_release();
    let mut cluster = Cluster::start_with(3, Settings { release: Some(release), ..Settings::default() }).await;
    let desk = Three::client(&cluster, 3, "desk", &cluster.key_of_new_user("alice")).await;
    cluster.cli(1, "tailnets create prod");
    cluster.upgrade(1).await;
    cluster.cli(1, "tailnets create lab");
    let three = Three::join(&cluster, desk, [1, 2]).await;
    for replica in [2, 3] {
        cluster.cli(1, "cluster verify");
        cluster.upgrade(replica).await;
    }
    three.check(&cluster, 2, "restarted").await;
    cluster.cli(3, "cluster verify");
}

#[tokio::test(flavor = "multi_thread")]
async fn suggested_commands_name_the_tailnet() {
    let cluster = Cluster::start(1).await;
    cluster.cli(1, "tailnets create lab");
    let (laptop, key) = (Tailscaled::start().await, key_in(&cluster, "lab"));
    laptop.join(&cluster.url(1), "laptop", &key, &[]);
    laptop.prints(&["serve", "--bg", "8000"], "\"quorumscale dns https enable --tailnet lab\"").await;

    cluster.cli(1, "--tailnet lab nodes approve -i laptop --revoke");
    let warnings = || status(&laptop)["Health"].to_string();
    eventually("the client shows the command", TIMEOUT, || warnings().contains("--tailnet lab")).await;
    cluster.cli(1, "--tailnet lab nodes approve -i laptop");

    let _login = laptop.start_up(&cluster.url(1), &["--hostname=laptop", "--force-reauth"]);
    let requests = || cluster.json(1, &["--tailnet", "lab", "approvals"]);
    let command =
        eventually_some("a login waits", TIMEOUT, || Some(requests()[0]["command"].as_str()?.to_owned())).await;
    assert!(command.starts_with("--tailnet lab auth register ") && !command.contains("--user"), "{command}");
    cluster.cli(1, &command);
    let nodes = cluster.json(1, &["--tailnet", "lab", "nodes", "list"]);
    assert!(nodes[0]["user"]["name"] == "alice" && nodes[1].is_null(), "{nodes}");
}

#[tokio::test(flavor = "multi_thread")]
async fn policies_share_tags() {
    let cluster = Cluster::start(1).await;
    let lab = cluster.json(1, &["tailnets", "create", "lab"])["id"].clone();
    let set_policy = |tailnet: &str, policy: Value| {
        cluster.cli(1, &format!("--tailnet {tailnet} policy set -f {}", cluster.file("policy", &policy.to_string())));
    };
    let (open, closed) = (web_server(), web_server());
    let grants = json!([{"src": ["tag://lab/ci"], "dst": ["*"], "ip": [open.to_string()]}, {"src": ["*"], "dst": ["*"], "ip": ["*"]}]);
    set_policy(
        "default",
        json!({"externalTailnets": {"lab": {"externalID": lab, "allowIncomingConnections": true}}, "grants": grants}),
    );
    let external = json!({"main": {"externalID": "1", "allowExternalReferencesTo": ["tag:ci"]}});
    set_policy("lab", json!({"tagOwners": {"tag:ci": []}, "externalTailnets": external}));
    let (db, ci) = (Tailscaled::start().await, Tailscaled::start().await);
    db.join(&cluster.url(1), "db", &key_in(&cluster, "default"), &[]);
    ci.join(&cluster.url(1), "ci", &cluster.cli(1, "--tailnet lab preauthkeys create --tags tag:ci"), &[]);
    let name = status(&db)["Self"]["DNSName"].as_str().unwrap().trim_end_matches('.').to_owned();
    reaches(&ci, &name, open).await;
    assert_eq!(ci.fetch_from(&address_of(&ci, &name).unwrap(), closed), "", "* should not include other tailnets");
    set_policy("lab", json!({"tagOwners": {"tag:ci": []}}));
    db.omits(&["status", "--json"], "ci.lab.internal").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn machine_switches_between_tailnets() {
    let (cluster, client) = (Cluster::start(1).await, Tailscaled::start().await);
    cluster.cli(1, "tailnets create acme");
    cluster.cli(1, "tailnets create lab");
    client.join(&cluster.url(1), "laptop", &key_in(&cluster, "acme"), &[]);
    let (server, key) =
        (format!("--login-server={}", cluster.url(1)), format!("--auth-key={}", key_in(&cluster, "lab")));
    assert!(client.tailscale(&["login", &server, &key, "--hostname=laptop", "--accept-dns=false"]).status.success());
    for (tailnet, other) in [("acme", "lab"), ("lab", "acme")] {
        let output = client.tailscale(&["switch", &format!("{tailnet}.internal")]);
        assert!(output.status.success(), "{output:?}");
        client.prints(&["status", "--json"], &format!("laptop.{tailnet}.internal")).await;
        let is_online = |name| cluster.json(1, &["--tailnet", name, "nodes", "list"])[0]["online"] == true;
        eventually("only one node is online", TIMEOUT, || is_online(tailnet) && !is_online(other)).await;
    }
    let token = String::from_utf8(client.tailscale(&["id-token", "https://example.com"]).stdout).unwrap();
    let issuer = cluster.json(1, &["--tailnet", "lab", "id-tokens", "show"])["issuer"].as_str().unwrap().to_owned();
    let metadata = request("GET", &format!("{issuer}/.well-known/openid-configuration"), &[], b"").await.unwrap();
    assert!(issuer.contains("/tailnets/") && metadata.json()["issuer"] == issuer, "{issuer} {token}");
}

async fn login_url(up: &crate::support::Process) -> String {
    let find = || up.output().split_whitespace().find(|word| word.contains("/register/")).map(String::from);
    eventually_some("the client prints a login URL", TIMEOUT, find).await
}

#[tokio::test(flavor = "multi_thread")]
async fn user_chooses_a_tailnet_and_its_provider() {
    let (provider, cluster, client) = (Provider::start().await, Cluster::start(3).await, Tailscaled::start().await);
    cluster.cli(1, "tailnets create acme");
    let settings = ["oidc.issuer", &provider.issuer, "oidc.client_id", "quorumscale", "oidc.pkce.enabled", "true"];
    let more = ["oidc.client_secret", "a secret: with + signs", "outbound.allowed_networks", "127.0.0.1/32"];
    cluster.ok(1, &[&["--tailnet", "acme", "settings", "set"], &settings[..], &more].concat());
    let up = client.start_up(&cluster.url(2), &["--hostname=laptop"]);
    let (url, mut browser) = (login_url(&up).await, Browser::default());
    let page = browser.follow(&url, |_| false).await;
    assert!(!page.reply.body.contains("acme"), "the page should not list the tailnets");
    assert_eq!(browser.submit(&page, "name=nothing", |_| false).await.reply.status, 400);
    assert_eq!(browser.submit(&page, "name=ACME.internal", |_| false).await.reply.status, 200);
    let redirect = browser.send("GET", &url, "").await;
    assert_eq!(redirect.status, 302, "{}", redirect.body);
    let callback = provider.log_in(&mut browser, redirect.header("location"), "carol").await;
    // Only the path selects the tailnet, so a code never reaches another tailnet's provider.
    let (start, query) = callback.split_once('?').unwrap();
    let elsewhere = format!("{}?{query}", start.rsplit_once('/').unwrap().0);
    assert_eq!(browser.send("GET", &elsewhere, "").await.status, 404);
    let confirmation = browser.follow(&callback, |_| false).await;
    let done = browser.submit(&confirmation, &confirmation.token(), |_| false).await;
    assert!(done.reply.body.contains("Node registered"), "{done:?}");
    client.prints(&["status", "--json"], "laptop.acme.internal").await;
    assert!(!cluster.cli(1, "users list").contains("carol"));
}

#[tokio::test(flavor = "multi_thread")]
async fn system_policy_selects_the_tailnet() {
    let cluster = Cluster::start(1).await;
    cluster.cli(1, "tailnets create acme");
    key_in(&cluster, "acme");
    let mut runner = std::process::Command::new("sh");
    let file = cluster.file("syspolicy.json", r#"{"Tailnet": "required:acme"}"#);
    runner.args(["-c", r#"program=$1; shift; exec "$program" --syspolicy-file "$0" "$@""#, &file]);
    let mut client = Tailscaled::start_through(runner).await;
    let refusal = client.up(&cluster.url(1), &[&format!("--auth-key={}", key_in(&cluster, "default"))]).unwrap_err();
    assert!(refusal.contains("requires the tailnet acme"), "{refusal}");
    // A refused client keeps retrying, and could report that error for the next login.
    client.restart().await;
    let up = client.start_up(&cluster.url(1), &["--hostname=laptop"]);
    let page = request("GET", &login_url(&up).await, &[], b"").await.unwrap().body;
    let command = page.split("<code>quorumscale ").nth(1).unwrap().split("</code>").next().unwrap();
    assert!(command.ends_with("--tailnet acme"), "{command}");
    cluster.cli(1, &command.replace("USERNAME", "alice"));
    client.prints(&["status", "--json"], "laptop.acme.internal").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn share_works_with_own_relays_and_a_full_range() {
    let cluster = Cluster::start(2).await;
    for name in ["prod", "lab"] {
        cluster.cli(1, &format!("tailnets create {name}"));
    }
    let desk = Three::client(&cluster, 1, "desk", &key_in(&cluster, "default")).await;
    let map: Value = serde_json::from_slice(&desk.tailscale(&["debug", "derp-map"]).stdout).unwrap();
    let [mut own, other] = [0, 1].map(|n| map["Regions"].as_object().unwrap().values().nth(n).unwrap().clone());
    let removed = own["RegionID"].to_string();
    own["Nodes"].as_array_mut().unwrap().truncate(1);
    (own["RegionID"], own["Nodes"][0]["RegionID"]) = (json!(950), json!(950));
    for (tailnet, relays) in [
        ("prod", json!({"OmitDefaultRegions": true, "Regions": {"950": own}})),
        ("lab", json!({"Regions": {removed: null}})),
    ] {
        let policy = cluster.file("policy", &json!({ "derpMap": relays }).to_string());
        cluster.cli(1, &format!("--tailnet {tailnet} policy set -f {policy}"));
    }
    cluster.cli(1, "--tailnet prod settings set prefixes.v4 100.64.0.0/30");
    let key = key_in(&cluster, "prod");
    let db = Three::client(&cluster, 1, "db", &key).await;
    let laptop = Three::client(&cluster, 2, "laptop", &key_in(&cluster, "lab")).await;
    let code = cluster.cli(1, "--tailnet prod shares create db --ports 1-65535");
    cluster.cli(1, &format!("--tailnet lab shares accept {code} --user alice"));
    reaches(&laptop, "db.prod.internal", web_server()).await;
    assert_eq!(
        [&db, &laptop].map(|it| status(it)["Self"]["Relay"].take()),
        [own, other].map(|mut it| it["RegionCode"].take())
    );
    assert_eq!(status(&Three::client(&cluster, 1, "second", &key).await)["TailscaleIPs"][0], "100.64.0.2");

    let relayed = |replica| {
        cluster
            .json(replica, &["tailnets", "usage", "lab"])
            .as_array()
            .unwrap()
            .iter()
            .any(|day| day["relayBytes"].as_u64() > Some(0))
    };
    assert!(relayed(1) && relayed(2));
}
