use crate::World;
use base64::Engine;
use quorumscale_state::Owner;
use serde_json::{Value, json};

fn key(n: u8) -> String {
    base64::engine::general_purpose::STANDARD.encode([n; 32])
}

fn peer(n: u8) -> Value {
    json!({"name": format!("vpn{n}"), "publicKey": key(n), "endpoints": ["192.0.2.1:1"], "user": "alice"})
}

#[tokio::test]
async fn parsed_file_can_be_added() {
    let world = World::new();
    world.user("alice").await;
    let content = format!("[Interface]\nPrivateKey =\n[Peer]\nPublicKey = {}\nEndpoint = 192.0.2.1:1\n", key(9));
    let mut peers =
        world.ok("POST", "/wireguard/parse", json!({"content": content, "fileName": "Wg0.conf"})).await["peers"].take();
    peers[0]["user"] = "alice".into();
    assert_eq!(world.ok("POST", "/wireguard", json!({"peers": peers})).await["nodes"][0]["givenName"], "wg0");
    for (body, expected) in [
        (json!({"content": content.replace("PrivateKey =", "PrivateKey = hunter2")}), "has a private or preshared key"),
        (json!({"content": "hunter2"}), "expected a wg-quick file"),
        (json!({"content": content}), "a name must have"),
        (json!({"content": content, "name": "a", "cities": ["Lund"]}), "only apply to server lists"),
        (json!({"content": "{}", "port": "0"}), "between 1 and 65535"),
    ] {
        let (status, text) = world.error("POST", "/wireguard/parse", body).await;
        assert!(status == 409 && text.contains(expected) && !text.contains("hunter2"), "{text}");
    }
}

#[tokio::test]
async fn errors_are_capped_and_omit_secrets() {
    let world = World::new();
    let unknown = vec![json!({"privateKey": "hunter2", "other": key(1), "name": {"password": "hunter2"}}); 500];
    let response = world.call("POST", "/wireguard", json!({"peers": unknown})).await;
    assert!(
        response.text.len() < 2500 && !response.text.contains("hunter2") && !response.text.contains(&key(1)),
        "{}",
        response.text
    );
    let (_, text) = response.problem();
    assert!(text.contains("and 1495 more") && text.contains("publicKey, routes"), "{text}");
    let (_, text) = world.error("POST", "/wireguard", json!({"peers": (1..=200).map(peer).collect::<Value>()})).await;
    assert!(text.starts_with("peer \"vpn1\": no user has") && text.ends_with("; and 195 more"), "{text}");
}

#[tokio::test]
async fn overridden_resolvers_cause_a_warning() {
    let world = World::new();
    world.user("alice").await;
    let add = async |routes: &[&str]| {
        let mut peer = peer(9);
        (peer["dns"], peer["routes"]) = (json!(["10.64.0.1"]), json!(routes));
        world.ok("POST", "/wireguard", json!({"peers": [peer], "replace": true})).await["warnings"].take()
    };
    assert!(add(&[]).await.to_string().contains("only apply to exit nodes"));
    world.ok("POST", "/dns/nameservers", json!({"address": "192.0.2.53", "domain": "corp.example"})).await;
    assert_eq!(add(&["0.0.0.0/0"]).await, json!([]));
    world.ok("POST", "/dns/nameservers", json!({"address": "192.0.2.53"})).await;
    let warnings = add(&["0.0.0.0/0"]).await;
    assert!(warnings.to_string().contains("of vpn9, because the tailnet's global name servers"), "{warnings}");
    for path in ["/node/1/connection", "/wireguard/warnings"] {
        assert_eq!(world.ok("GET", path, Value::Null).await["warnings"], warnings);
    }
}

#[tokio::test]
async fn open_ports_reflect_the_missing_filter() {
    let world = World::new();
    let alice = world.user("alice").await;
    world.join("laptop", Owner::User(alice)).await;
    let policy = r#"{"grants": [{"src": ["alice@"], "dst": ["alice@"], "ip": ["tcp:80"]}]}"#;
    world.ok("PUT", "/policy", json!({"policy": policy})).await;
    let mut jailed = peer(201);
    jailed["jailed"] = true.into();
    world.ok("POST", "/wireguard", json!({"peers": [peer(200), jailed]})).await;
    let peers = &world.ok("GET", "/node/1/peers", Value::Null).await["peers"];
    let all = json!([{"protocol": null, "first": 0, "last": 65535}]);
    assert_eq!((&peers[0]["outbound"], &peers[0]["inbound"][0]["last"]), (&all, &json!(80)));
    assert_eq!((&peers[1]["outbound"], &peers[1]["inbound"]), (&all, &json!([])));
    assert_eq!(world.ok("GET", "/node/2/peers", Value::Null).await["total"], 1, "peers don't connect to each other");
}
