//! Running replicas never expose secrets, and stop accepting keys as soon as they are revoked.

use crate::support::{Cluster, Machine, Session, Settings, eventually, request, server_key};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::json;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Sends an API request with this key, and returns the status and body. The status is 0 if the request fails.
async fn api_get(cluster: &Cluster, id: u64, key: &str, path: &str) -> (u16, String) {
    let authorization = format!("Bearer {key}");
    let url = format!("{}/api/v1{path}", cluster.url(id));
    let reply = request("GET", &url, &[("authorization", &authorization)], b"").await;
    reply.map_or_else(|error| (0, error), |reply| (reply.status, reply.body))
}

fn files(directory: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.push(path);
        }
    }
    found
}

/// A secret that must not leak, with the encodings to search for.
struct Secret {
    name: &'static str,
    texts: Vec<String>,
    bytes: Option<Vec<u8>>,
}

impl Secret {
    fn of(name: &'static str, text: &str) -> Self {
        let base64 = |bytes: &[u8]| BASE64.encode(bytes).trim_end_matches('=').to_owned();
        let bytes = hex::decode(text).ok();
        let mut texts = vec![text.to_owned(), base64(text.as_bytes())];
        if let Some(bytes) = &bytes {
            texts.extend([text.to_uppercase(), base64(bytes)]);
        }
        Self { name, texts, bytes }
    }

    /// Extracts the secret from a key of the form `hskey-KIND-PREFIX-SECRET`.
    fn of_key(name: &'static str, key: &str) -> Self {
        Self::of(name, key.rsplit('-').next().expect("the key has a secret part"))
    }

    fn is_in(&self, haystack: &[u8]) -> bool {
        let text = String::from_utf8_lossy(haystack);
        let is_binary = matches!(text, std::borrow::Cow::Owned(_));
        let raw = self.bytes.as_deref().filter(|_| is_binary);
        self.texts.iter().any(|form| text.contains(form.as_str()))
            || raw.is_some_and(|raw| haystack.windows(raw.len()).any(|window| window == raw))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn secrets_never_leak() {
    let outside = tempfile::tempdir().expect("a directory");
    let noise = {
        let mut bytes: [u8; 32] = rand::random();
        (bytes[0], bytes[31]) = (bytes[0] & 248, (bytes[31] & 127) | 64);
        hex::encode(bytes)
    };
    let noise_file = outside.path().join("noise.key");
    std::fs::write(&noise_file, format!("privkey:{noise}\n")).expect("a key file");
    let config = format!("log:\n  level: trace\nnoise:\n  private_key_path: {}\n", noise_file.display());
    let cluster = Cluster::start_with(3, Settings { config, ..Settings::default() }).await;
    let secret = std::fs::read_to_string(cluster.replica_dir(1).join("secret")).expect("the secret");
    const PASSPHRASE: &str = "correct horse battery staple";

    // Exercise the Unix socket, the network API and the client protocol, with both valid and invalid input.
    let alice = cluster.create_user(1, "alice");
    let auth_key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice, "--reusable"]);
    let admin = cluster.ok(2, &["apikeys", "create", "--owner", "alice"]);
    let read_only = cluster.ok(3, &["apikeys", "create", "--role", "read-only"]);
    let mut outputs = Vec::new();
    let authorization = format!("Bearer {admin}");
    let mut derived = String::new();
    for id in [1, 2] {
        let url = format!("{}/api/v1/preauthkey", cluster.url(id));
        let headers = [("authorization", authorization.as_str()), ("idempotency-key", "once")];
        let body = json!({"user": alice, "expiration": "2099-01-02T03:04:05Z"}).to_string();
        let reply = request("POST", &url, &headers, body.as_bytes()).await.expect("a response");
        derived = reply.json()["preAuthKey"]["key"].as_str().expect("a key").into();
        let reused = json!({"user": alice, "reusable": true}).to_string();
        outputs.push(request("POST", &url, &headers, reused.as_bytes()).await.expect("a response").body);
    }
    cluster.cli(1, "settings set derp.urls https://user:swordfish@127.0.0.1:1/map");
    let wrong = format!("{}{}", &auth_key[..auth_key.len() - 64], hex::encode([0xabu8; 32]));
    let wrong_api = format!("{}{}", &admin[..admin.len() - 64], hex::encode([0xcdu8; 32]));
    let server = server_key(&cluster.url(1)).await;
    for (id, key) in [(1, &auth_key), (2, &derived), (3, &wrong), (1, &"hskey-auth-nonsense-sesame".to_owned())] {
        let machine = Machine::new(&format!("m{id}"));
        let mut session = Session::open(cluster.address(id), &server, &machine).await.expect("a connection");
        let mut body = machine.registration();
        body["Auth"] = json!({"AuthKey": key});
        outputs.push(format!("{:?}", session.register(&body).await.expect("a response")));
    }
    for key in [&admin, &read_only, &wrong_api, &"hskey-api-nonsense-sesame".to_owned()] {
        for path in ["/apikey", "/preauthkey", "/node", "/audit", "/cluster", "/nothing", "/policy", "/user?x=%ff"] {
            outputs.push(api_get(&cluster, 2, key, path).await.1);
        }
    }
    for path in [
        "/",
        "/metrics",
        "/debug",
        "/debug/derp",
        "/debug/overview",
        "/debug/config",
        "/debug/nodestore",
        "/debug/filter",
        "/debug/registration-cache",
        "/debug/mapresponses?node=1",
        "/debug/vars",
        "/debug/varz",
        "/debug/statsviz?now",
        "/debug/pprof/cmdline",
        "/health",
        "/version",
        "/key?v=142",
        "/apple",
        "/register/x",
    ] {
        for port in [8080, 9090] {
            let url = format!("http://{}:{port}{path}", cluster.address(1));
            outputs
                .push(request("GET", &url, &[("authorization", &authorization)], b"").await.expect("a response").body);
        }
    }
    let (file, passphrase) = (cluster.dir().join("backup"), outside.path().join("passphrase"));
    std::fs::write(&passphrase, PASSPHRASE).expect("a passphrase");
    let (file, passphrase) = (file.to_str().expect("a path").to_owned(), passphrase.to_str().expect("a path"));
    outputs.push(cluster.ok(1, &["cluster", "snapshot", "save", &file, "--passphrase-file", passphrase]));
    for arguments in [
        &["apikeys", "list", "-o", "json"][..],
        &["preauthkeys", "list", "-o", "yaml"],
        &["nodes", "list", "-o", "json"],
        &["audit", "list"],
        &["cluster", "status", "-o", "json"],
        &["cluster", "verify"],
        &["cluster", "snapshot", "inspect", &file, "--passphrase-file", passphrase],
        &["configtest"],
    ] {
        let output = cluster.run(1, arguments);
        outputs.push(format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr)));
    }
    outputs.push(cluster.ok(1, &["apikeys", "expire", "--id", "2"]));

    let secrets = [
        Secret::of("the shared secret", secret.trim()),
        Secret::of("the Noise key", &noise),
        Secret::of_key("an auth key", &auth_key),
        Secret::of_key("a key created with an Idempotency-Key", &derived),
        Secret::of_key("an admin's API key", &admin),
        Secret::of_key("a read-only API key", &read_only),
        Secret::of_key("a mistyped auth key", &wrong),
        Secret::of_key("a mistyped API key", &wrong_api),
        Secret::of("a passphrase", PASSPHRASE),
        Secret::of("a malformed key", "sesame"),
    ];
    // The store has this URL as it was set, because the setting is not encrypted.
    let logs = [1, 2, 3].map(|id| cluster.log(id));
    assert!(!outputs.iter().chain(&logs).any(|text| text.contains("swordfish")), "the password in derp.urls is shown");
    let mut found = Vec::new();
    let mut search = |location: String, bytes: &[u8]| {
        found.extend(
            secrets.iter().filter(|it| it.is_in(bytes)).map(|it| format!("{} leaked into {location}", it.name)),
        );
    };
    for (number, text) in outputs.iter().enumerate() {
        search(format!("response {number}: {text}"), text.as_bytes());
    }
    let mut bytes_searched = 0;
    for id in 1..=3 {
        let log = cluster.log(id);
        assert!(log.contains("TRACE"), "replica {id} should log at trace level");
        search(format!("the log of replica {id}"), log.as_bytes());
        for path in files(&cluster.replica_dir(id).join("data")) {
            let bytes = std::fs::read(&path).unwrap_or_default();
            bytes_searched += bytes.len();
            search(path.display().to_string(), &bytes);
        }
    }
    search("the backup".into(), &std::fs::read(&file).expect("the backup"));
    assert!(bytes_searched > 10_000, "too little data was searched");
    assert!(found.is_empty(), "{found:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn files_are_owner_only() {
    let cluster = Cluster::start(1).await;
    let file = cluster.dir().join("backup");
    let environment = [("QUORUMSCALE_SNAPSHOT_PASSPHRASE", "correct horse battery")];
    let config = cluster.replica_dir(1).join("config.yaml");
    let (config, file) = (config.to_str().expect("a path"), file.to_str().expect("a path"));
    let saved = cluster.run_without_config(&environment, &["-c", config, "cluster", "snapshot", "save", file]);
    assert!(saved.status.success(), "{saved:?}");
    let data = cluster.replica_dir(1).join("data");
    let open_to_others = |path: &Path| std::fs::metadata(path).is_ok_and(|it| it.permissions().mode() & 0o077 != 0);
    let mut all = files(&data);
    assert!(all.len() > 3, "{all:?}");
    all.extend([data, PathBuf::from(file)]);
    let open: Vec<_> = all.into_iter().filter(|path| open_to_others(path)).collect();
    assert!(open.is_empty(), "{open:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn revoked_key_is_rejected_everywhere() {
    let mut cluster = Cluster::start(3).await;
    for (round, frozen) in [None, Some(3), None].into_iter().enumerate() {
        let key = cluster.ok(2, &["apikeys", "create", "--owner", &format!("round{round}")]);
        let prefix = key.split('-').nth(2).expect("a prefix").to_owned();
        for id in 1..=3 {
            assert_eq!(
                api_get(&cluster, id, &key, "/user").await.0,
                200,
                "replica {id} should accept a new key immediately"
            );
        }
        if let Some(id) = frozen {
            cluster.freeze(id);
        }
        let started = Instant::now();
        let action = if round == 2 { "delete" } else { "expire" };
        cluster.ok(1, &["apikeys", action, "--prefix", &prefix]);
        let elapsed = started.elapsed();
        if let Some(id) = frozen {
            cluster.thaw(id);
        }
        for id in (1..=3).rev() {
            let (status, text) = api_get(&cluster, id, &key, "/user").await;
            assert!([401, 503].contains(&status), "round {round}: replica {id} returned {status} {text}");
        }
        assert!(elapsed < Duration::from_secs(30), "round {round}: revoking took {elapsed:?}");
        cluster.healthy().await;
    }
    // Every replica has the audit entries, attributed to the operating system user.
    let records = cluster.json(3, &["audit", "list", "--action", "apikey"]);
    let count = |name: &str| records.as_array().expect("a list").iter().filter(|it| it["action"] == name).count();
    assert_eq!((count("apikey.create"), count("apikey.expire"), count("apikey.delete")), (3, 2, 1), "{records}");
    let actor = records[0]["by"].as_str().expect("an actor");
    assert!(actor.ends_with(" on replica 1") && records[0]["from"] == "socket of replica 1", "{records}");
    assert_eq!(records, cluster.json(1, &["audit", "list", "--action", "apikey"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn api_keys_require_a_quorum() {
    let mut cluster = Cluster::start(3).await;
    let key = cluster.ok(1, &["apikeys", "create"]);
    assert_eq!(api_get(&cluster, 1, &key, "/user").await.0, 200);
    cluster.kill(2);
    cluster.kill(3);
    // A replica may rely on its local state for up to a second.
    tokio::time::sleep(Duration::from_millis(1100)).await;
    for path in ["/user", "/user?stale=true", "/cluster"] {
        let (status, text) = api_get(&cluster, 1, &key, path).await;
        assert_eq!(status, 503, "{path}: {text}");
    }
    let output = cluster.run(1, &["cluster", "status", "-o", "json"]);
    assert!(String::from_utf8_lossy(&output.stdout).contains("answered_by"), "{output:?}");
    cluster.start_replica(2);
    let url = cluster.url(1);
    eventually("the key is accepted with a quorum", Duration::from_secs(60), || {
        let authorization = format!("Bearer {key}");
        let url = format!("{url}/api/v1/user");
        tokio::task::block_in_place(|| {
            tokio::runtime::Handle::current().block_on(async {
                request("GET", &url, &[("authorization", &authorization)], b"").await.is_ok_and(|it| it.status == 200)
            })
        })
    })
    .await;
}
