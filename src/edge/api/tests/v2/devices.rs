//! Device filters and fields.

use super::*;

async fn hostnames(client: &Client, query: &str) -> String {
    let listed = client.ok("GET", &format!("/tailnet/-/devices?{query}"), Value::Null).await;
    let names = listed["devices"].as_array().unwrap().iter().map(|device| device["hostname"].as_str().unwrap());
    names.collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn filters_match_exactly() {
    let client = Client::new().await;
    let tags = |tags: &[&str]| Owner::Tags(tags.iter().map(|tag| tag.parse().unwrap()).collect());
    client.world.join("laptop", Owner::User(client.world.user("alice").await)).await;
    let db = client.world.join("db", tags(&["tag:db", "tag:prod"])).await;
    client.world.join("db2", tags(&["tag:db"])).await;
    client.world.come_online(db, &["10.0.0.0/8"]).await;
    for (query, expected) in [
        ("", "laptop db db2"),
        ("hostname=db", "db"),
        ("name=db.example.com", "db"),
        ("name=db", ""),
        ("hostname=nobody", ""),
        ("hostname=", ""),
        ("hostname=db&hostname=db2", ""),
        ("tags=tag:db", "db db2"),
        ("tags=tag%3Adb&tags=tag:prod", "db"),
        ("tags=tag:db&connectedToControl=false", "db2"),
        ("user=alice&fields=all", "laptop"),
        ("addresses=100.64.0.3", "db2"),
        ("advertisedRoutes=10.0.0.0/8", "db"),
        ("sshEnabled=true", ""),
    ] {
        assert_eq!(hostnames(&client, query).await, expected, "{query}");
    }
    let filtered = client.ok("GET", "/tailnet/-/devices?hostname=db", Value::Null).await;
    assert_eq!(filtered["devices"][0], client.ok("GET", "/device/2", Value::Null).await);
    for (query, status) in [("hostName=db", 400), ("distro=debian", 400), ("isEphemeral=no", 422), ("fields=id", 422)] {
        assert_eq!(client.error("GET", &format!("/tailnet/-/devices?{query}"), "").await.0, status, "{query}");
    }
}

#[tokio::test]
async fn device_shows_what_the_client_reported() {
    let client = Client::new().await;
    let node = client.world.join("laptop", Owner::User(client.world.user("alice").await)).await;
    let reported = json!({
        "Hostname": "laptop", "IPNVersion": "1.80.3", "ShieldsUp": true, "sshHostKeys": ["ssh-ed25519 AAAA"],
        "Distro": "debian", "DistroVersion": "12.9", "DistroCodeName": "bookworm",
        "NetInfo": {"PreferredDERP": 7, "WorkingUDP": true, "DERPLatency": {"7-v4": 0.25, "7-v6": 0.125}},
    });
    let update = NodeUpdate {
        node,
        node_key: client.world.cluster.view().node(node).unwrap().node_key,
        cap_ver: CapVer::MIN,
        disco_key: None,
        endpoints: None,
        hostinfo: Some(Hostinfo::parse(&reported.to_string()).unwrap()),
    };
    client.world.cluster.write(Command::Report(vec![ClientReport::Update(update)])).await.unwrap();
    client.world.ok("PATCH", "/settings", json!({"values": {"devices.latest_version": "1.102.5"}})).await;
    let device = client.ok("GET", "/device/1?fields=all", Value::Null).await;
    for (pointer, expected) in [
        ("/connectedToControl", json!(false)),
        ("/blocksIncomingConnections", json!(true)),
        ("/updateAvailable", json!(true)),
        ("/sshEnabled", json!(true)),
        ("/distro", json!({"name": "debian", "version": "12.9", "codeName": "bookworm"})),
        ("/clientConnectivity/latency", json!({"7": {"preferred": true, "latencyMs": 125.0}})),
        ("/clientConnectivity/clientSupports/udp", json!(true)),
    ] {
        assert_eq!(device.pointer(pointer), Some(&expected), "{pointer}");
    }
}

#[tokio::test]
async fn name_may_include_the_base_domain() {
    let client = Client::new().await;
    client.world.join("laptop", Owner::User(client.world.user("alice").await)).await;
    for (name, status, expected) in [
        ("", 200, "laptop"),
        ("desk.example.com", 200, "desk"),
        ("web.Example.com.", 200, "web"),
        ("db.example.org", 400, "web"),
        (".example.com", 400, "web"),
        ("", 200, "laptop"),
    ] {
        let response = client.call("POST", "/device/1/name", &[], &json!({"name": name}).to_string()).await;
        assert_eq!(response.status, status, "{name}: {}", response.text);
        assert_eq!(client.ok("GET", "/device/1", Value::Null).await["name"], format!("{expected}.example.com"));
    }
}

/// Disables or enables key expiry, and returns the device's expiry time.
async fn set_key(client: &Client, disabled: bool) -> Value {
    client.ok("POST", "/device/1/key", json!({"keyExpiryDisabled": disabled})).await;
    let device = client.ok("GET", "/device/1", Value::Null).await;
    assert_eq!(device["keyExpiryDisabled"], disabled);
    device["expires"].clone()
}

#[tokio::test]
async fn key_expiry_reads_back_as_written() {
    let client = Client::new().await;
    let node = client.world.join("laptop", Owner::User(client.world.user("alice").await)).await;
    assert_eq!(client.error("POST", "/device/1/key", "{}").await.0, 422);
    for disabled in [false, true, false] {
        assert_eq!(set_key(&client, disabled).await, Value::Null, "keys should not expire while node.expiry is 0");
    }
    client.world.ok("PATCH", "/settings", json!({"values": {"node.expiry": "24h"}})).await;
    assert_eq!(client.ok("GET", "/device/1", Value::Null).await["keyExpiryDisabled"], true);
    let expires = set_key(&client, false).await;
    let left = client.world.cluster.view().node(node).unwrap().expiry.unwrap().since(client.world.cluster.now());
    assert!(left.abs_diff(Duration::from_secs(24 * 60 * 60)) < Duration::from_secs(600), "{left:?}");
    assert_eq!(set_key(&client, true).await, expires);
    assert_eq!(client.world.ok("GET", "/node/1", Value::Null).await["node"]["expiry"], Value::Null);
    assert_eq!(set_key(&client, false).await, expires);
}

#[tokio::test]
async fn device_can_be_expired() {
    let client = Client::new().await;
    let node = client.world.join("laptop", Owner::User(client.world.user("alice").await)).await;
    assert_eq!(client.error("POST", "/device/1/expire", r#"{"expiry": "2099-01-02T03:04:05Z"}"#).await.0, 422);
    assert_eq!(client.error("POST", "/device/9/expire", "").await.0, 404);
    assert!(!client.world.cluster.view().node(node).unwrap().expired);
    client.ok("POST", "/device/1/expire", Value::Null).await;
    assert!(client.world.cluster.view().node(node).unwrap().expired);
}

#[tokio::test]
async fn address_must_be_free_and_in_range() {
    let client = Client::new().await;
    let alice = Owner::User(client.world.user("alice").await);
    client.world.join("laptop", alice.clone()).await;
    client.world.join("desk", alice).await;
    for (ipv4, status) in [("100.80.0.1", 200), ("100.64.0.2", 409), ("192.0.2.1", 409), ("fd7a:115c:a1e0::9", 400)] {
        let response = client.call("POST", "/device/1/ip", &[], &json!({"ipv4": ipv4}).to_string()).await;
        assert_eq!(response.status, status, "{ipv4}: {}", response.text);
        let addresses = &client.ok("GET", "/device/1", Value::Null).await["addresses"];
        assert_eq!(*addresses, json!(["100.80.0.1", "fd7a:115c:a1e0::1"]));
    }
}
