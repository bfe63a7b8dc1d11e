//! The flags whose effect needs a real server or process. `src/cli/tests/flags/tested_by.txt` refers to these tests.

use crate::import::headscale;
use crate::setup::Machines;
use crate::support::Cluster;
use axum::http::{StatusCode, Uri};
use quorumscale_tailcfg::PrivateKey;
use serde_json::{Value, json};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::net::TcpListener;

const PASSPHRASE: &str = "plinth gazebo walrus";

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

#[track_caller]
fn json_of(cluster: &Cluster, line: &str) -> Value {
    cluster.json(1, &words(line))
}

/// Starts a server that issues a role's credentials at `/role`, and refuses all else. Returns its port and its requests.
async fn refusing_server() -> (u16, Arc<Mutex<String>>) {
    let requests = Arc::new(Mutex::new(String::new()));
    let recorded = requests.clone();
    let router = axum::Router::new().fallback(move |uri: Uri| {
        recorded.lock().unwrap().push_str(&uri.to_string());
        let status = if uri.path() == "/role" { StatusCode::OK } else { StatusCode::FORBIDDEN };
        std::future::ready((status, r#"{"AccessKeyId": "role-id", "SecretAccessKey": "secret", "Token": "session"}"#))
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("an address").port();
    tokio::spawn(async move { axum::serve(listener, router).await });
    (port, requests)
}

#[tokio::test(flavor = "multi_thread")]
async fn flags_change_the_tailnet() {
    let cluster = Cluster::start(1).await;
    let (_, bob) = (cluster.create_user(1, "alice"), cluster.create_user(1, "bob"));
    cluster
        .set_policy(1, r#"{"tagOwners": {"tag:a": []}, "acls": [{"action": "accept", "src": ["*"], "dst": ["*:*"]}]}"#);
    let assert_has = |found: Value, expected: Value| {
        assert!(expected.as_object().unwrap().iter().all(|(name, value)| found[name] == *value), "{found}");
    };
    let id_of = |line: &str| json_of(&cluster, line)["id"].as_str().expect("an ID").to_owned();

    let id = id_of("oauth-clients create --scope dns");
    let changes = "--scope auth_keys --tag tag:a --description new";
    let changed = json!({"scopes": ["auth_keys"], "tags": ["tag:a"], "description": "new"});
    assert_has(json_of(&cluster, &format!("oauth-clients update --id {id} {changes}")), changed.clone());
    let id = id_of("federated-identities create --issuer https://a.example.com --subject a --scope dns");
    let update = format!("federated-identities update --id {id}");
    assert_has(json_of(&cluster, &format!("{update} {changes}")), changed);
    assert_has(
        json_of(&cluster, &format!("{update} --issuer https://b.example.com --subject b --audience c --claim d=e")),
        json!({"issuer": "https://b.example.com", "subject": "b", "audience": "c", "customClaimRules": {"d": "e"}}),
    );

    let key = "V2lyZUd1YXJkIHBlZXIgaW4gdGhlIGV4YW1wbGVzIDE=";
    cluster.cli(1, &format!("nodes add-wireguard peer --user alice --public-key {key} --endpoint 192.0.2.1:1"));
    cluster.cli(1, "users offboard alice --transfer node:1 --to bob --force");
    assert_eq!(cluster.nodes(1)[0]["user"]["id"], bob);

    let status = |line: &str| cluster.run(1, &words(line)).status.code();
    assert_eq!([status("diagnose peer 192.0.2.9"), status("diagnose peer 192.0.2.9 --exit-code")], [Some(0), Some(1)]);
    let file = cluster.file("tailnet.yaml", "users: [{name: carol}]");
    assert_eq!(status(&format!("apply --force -f {file} --check")), Some(2));
    assert!(!cluster.cli(1, "users list").contains("carol"));

    let check = format!("policy check -f {} --access", cluster.file("closed.hujson", r#"{"acls": []}"#));
    assert!(cluster.cli(1, &check).contains("lose *:*"));
    assert!(json_of(&cluster, &check)["access"]["changes"][0]["text"].is_string());

    cluster.cli(1, &format!("settings set node.expiry --file {}", cluster.file("expiry", "7d\n")));
    assert_eq!(cluster.cli(1, "settings get node.expiry"), "7d");
}

#[tokio::test(flavor = "multi_thread")]
async fn flags_choose_what_is_imported() {
    let (source, cluster) = tokio::join!(Cluster::start(1), Cluster::start(1));
    let (old_key, new_key) = (PrivateKey::generate().reveal(), PrivateKey::generate().reveal());
    let dir = headscale(&cluster, cluster.file("old.key", &old_key).as_ref(), &[]);
    let import = format!("import headscale --headscale-config {}/config.yaml --dry-run", dir.display());
    let plan = |flags: &str| json_of(&cluster, &format!("{import} {flags}"));
    assert_ne!(plan("")["noiseKey"], plan(&format!("--noise-key {}", cluster.file("new.key", &new_key)))["noiseKey"]);
    let policy = format!("--policy-file {}", cluster.file("other.hujson", r#"{"acls":[]}"#));
    assert_eq!(
        [policy.as_str(), "--without-policy"].map(|flags| plan(flags)["counts"]["policyBytes"].clone()),
        [11, 0]
    );

    let file = format!("{}/lab --passphrase-file {}", source.dir().display(), source.file("passphrase", PASSPHRASE));
    source.cli(1, "tailnets create lab");
    source.cli(1, &format!("tailnets export lab {file}"));
    cluster.cli(1, &format!("tailnets import {file} --name copy --domain copy.example.com --force"));
    let imported = json_of(&cluster, "tailnets list")[1].clone();
    assert!(imported["name"] == "copy" && imported["domain"] == "copy.example.com", "{imported}");
}

#[tokio::test(flavor = "multi_thread")]
async fn s3_flags_shape_the_requests() {
    let (mut machines, (port, requests)) = (Machines::new().await, refusing_server().await);
    machines.environment.push(("AWS_CONTAINER_CREDENTIALS_FULL_URI", format!("http://127.0.0.1:{port}/role")));
    // These would take precedence over the URL above.
    for name in ["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"] {
        machines.environment.push((name, String::new()));
    }
    let key = format!("--passphrase-file {}", machines.file("passphrase", Some(PASSPHRASE)));
    let storage = format!("s3://bucket/p --s3-endpoint http://127.0.0.1:{port} --s3-use-role");
    std::fs::create_dir(machines.dir(2)).expect("a directory");
    let address = machines.address(2);
    let config = format!("server_url: http://{address}:8080\ndata_dir: data\nunix_socket: server.sock\n");
    std::fs::write(machines.dir(2).join("config.yaml"), config).expect("a configuration");
    for (machine, command) in [
        (1, format!("setup --address {} {key} --restore", machines.address(1))),
        (2, format!("backup inspect {key}")),
        (2, format!("backup restore --force {key}")),
        (2, "recordings list --s3".into()),
        (2, "recordings get 20260102T150405Z-web-1a2b3c4d --s3".into()),
    ] {
        let error = machines.fails(machine, &format!("{command} {storage} --s3-region eu-north-1"));
        let sent = std::mem::take(&mut *requests.lock().unwrap());
        assert!(["/bucket/", "=role-id", "eu-north-1"].iter().all(|it| sent.contains(it)), "{command}: {sent} {error}");
        let error = machines.fails(machine, &format!("{command} {storage} --s3-addressing-style virtual"));
        assert!(error.contains("needs an endpoint with a host name"), "{command}: {error}");
    }
    // The recorder builds its bucket as `recordings` does, but needs tailscaled before it sends a request.
    for (flags, expected) in [
        ("", "start tailscaled"),
        ("--s3-region a/b", "--s3-region"),
        ("--s3-addressing-style virtual", "needs an endpoint with a host name"),
    ] {
        let error = machines.fails(2, &format!("recorder --dir . --socket missing --s3 {storage} {flags}"));
        assert!(error.contains(expected), "{flags}: {error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn flags_shape_new_replicas() {
    let (machines, (port, _)) = (Machines::new().await, refusing_server().await);
    let first = machines.set_up(1, "setup -o json-line", "{\"").await;
    assert!(!first.output().contains("Create your account"), "{}", first.output());
    let setup = format!("setup --address {}", machines.address(2));

    let dns = format!(
        "--domain net.example.com --dns-provider rfc2136 --dns-zone example.org --dns-credential key_name=k \
         --dns-credential key=c2VjcmV0 --dns-credential server=127.0.0.1:{port}"
    );
    for (machine, command) in [(2, setup.as_str()), (1, "dns https enable --force")] {
        let error = machines.fails(machine, &format!("{command} {dns}"));
        assert!(error.contains("net.example.com. is not in the zone example.org."), "{error}");
    }

    machines.ok(1, "backup now");
    let data = machines.dir(1).join("data");
    let backups = format!("{0}/backups --key-file {0}/secret", data.display());
    let error = machines.fails(2, &format!("{setup} --restore {backups} --cluster 0123"));
    assert!(error.contains("no backup of cluster \"0123\""), "{error}");

    let file =
        format!("{} --passphrase-file {}", machines.file("backup", None), machines.file("key", Some(PASSPHRASE)));
    machines.ok(1, &format!("backup save {file}"));
    for (machine, flag) in [(2, ""), (3, "--ignore-old-cluster")] {
        let restored =
            machines.set_up(machine, &format!("setup --restore {file} {flag}"), "The server is running").await;
        assert_eq!(restored.output().contains("still responds"), flag.is_empty(), "{}", restored.output());
    }
    for command in ["backup inspect", "backup restore --force"] {
        for (flag, expected) in [("--cluster 0123", "no backup of cluster"), ("--until 1d", "there is no data from")] {
            let error = machines.fails(2, &format!("{command} {backups} {flag}"));
            assert!(error.contains(expected), "{command} {flag}: {error}");
        }
    }

    let (address, url) = (machines.address(4), "http://other.example.com:8080");
    let token = machines.invite(1).replacen("join", "", 1);
    let join = format!("join {token} --address {address} --witness --server-url {url}");
    let _witness = machines.set_up(4, &join, "Wrote").await;
    let config = std::fs::read_to_string(machines.dir(4).join("config.yaml")).expect("a configuration");
    assert!(["witness: true", url, address.to_string().as_str()].iter().all(|it| config.contains(it)), "{config}");
}

#[tokio::test(flavor = "multi_thread")]
async fn flags_shape_a_swarm() {
    let (cluster, (port, requests)) = (Cluster::start(1).await, refusing_server().await);
    let user = cluster.create_user(1, "alice");
    let swarm = format!("debug swarm --servers {} --settle 0s --wait 1m", cluster.url(1));
    let run = |flags: &str| json_of(&cluster, &format!("{swarm} {flags}"));
    let number = |value: &Value| value.as_f64().expect("a number");

    let report = run(&format!(
        "--user {user} --single-use --nodes 20 --connected 3 --prefix load --concurrency 1 --idle 1s --until connect \
         --restart true --keep"
    ));
    assert!(report["connect"]["nodes_with_all_peers"] == 3 && report["fanout"].is_null(), "{report}");
    assert!(number(&report["connected_idle"]["seconds"]) >= 1.0 && report["restart"].is_object(), "{report}");
    // Half of the registrations take at least the median, and none overlap.
    assert!(number(&report["join"]["wall_s"]) * 1000.0 > number(&report["join"]["p50_ms"]) * 8.0, "{report}");
    let nodes = cluster.nodes(1);
    assert!(nodes.len() == 20 && nodes.iter().all(|node| node["name"].as_str().unwrap().starts_with("load")));
    let audit = cluster.cli(1, "audit list --action preauthkey.create --limit 100");
    assert!(audit.lines().count() > 20, "{audit}");

    let report = run(&format!("--user {user} --nodes 3 --rounds 2 --flaps 1 --storm true --watch 3s --pids 4194304"));
    assert!(report["fanout"]["deliveries"] == 4 && report["flap"]["returned"] == 1, "{report}");
    assert!(number(&report["storm"]["wall_s"]) >= 3.0 && report["join"]["server_cpu_s"].is_null(), "{report}");

    let key = cluster.cli(1, &format!("preauthkeys create --user {user} --reusable"));
    let report = run(&format!("--auth-key {key} --assume-fleet --nodes 3 --rounds 1 --flaps 0"));
    assert!(report["policy"].is_object(), "{report}");

    let started = Instant::now();
    run(&format!("--auth-key {key} --nodes 1 --until join --settle 1s"));
    assert!(started.elapsed() >= Duration::from_secs(1));
    let report = run(&format!("--auth-key {key} --nodes 3 --until connect --wait 0s"));
    assert_ne!(report["complaints"], json!([]), "{report}");

    // This address is not a loopback address, but Linux connects it to the test's own listener.
    let elsewhere = format!("debug swarm --auth-key {key} --servers http://0.0.0.0:{port}");
    cluster.refuses(1, &elsewhere, "is not on this machine");
    assert_eq!(*requests.lock().unwrap(), "");
    cluster.fails(1, &words(&format!("{elsewhere} --yes-really-load")));
    assert_ne!(*requests.lock().unwrap(), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn resize_gives_up_after_its_timeout() {
    let cluster = Cluster::start(1).await;
    // The addresses belong to this test, and nothing listens on the port.
    let pods = cluster.address(1).to_string().rsplit_once('.').expect("an address").0.to_owned();
    let started = Instant::now();
    let line = format!("cluster resize 1 --peer-address {pods}.{{ordinal}}:7947 --timeout 1s");
    cluster.refuses(1, &line, "no pod responded");
    assert!((1..60).contains(&started.elapsed().as_secs()), "{:?}", started.elapsed());
}
