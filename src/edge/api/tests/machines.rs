//! Searching, sorting and paging nodes, and changing their owner.

use super::callers::{text, token};
use super::*;

/// Creates `laptop` (alice), `web-10` and `web-2` (tagged) and `phone` (Zoë), with IDs 1 to 4.
async fn tailnet() -> World {
    let world = World::new();
    let (alice, zoe) = (Owner::User(world.user("alice").await), Owner::User(world.user("Zoë").await));
    world.policy().await;
    let web = Owner::Tags(["tag:web".parse().unwrap()].into());
    let router = json!({
        "OS": "linux", "IPNVersion": "1.102.5-tdb", "Distro": "debian", "DistroVersion": "12",
        "RoutableIPs": ["10.1.0.0/16", "fd00:1::/64"], "sshHostKeys": ["ssh-ed25519 AAAA"],
    });
    for (name, owner, mut host) in [
        ("laptop", alice, json!({"OS": "macOS", "OSVersion": "15.1", "IPNVersion": "1.98.0", "sshHostKeys": []})),
        ("web-10", web.clone(), router),
        ("web-2", web, json!({"OS": "linux", "IPNVersion": "1.102.1", "RoutableIPs": ["0.0.0.0/0", "::/0"]})),
        ("phone", zoe, json!({"OS": "iOS"})),
    ] {
        let node = world.join(name, owner).await;
        if name == "web-10" {
            world.come_online(node, &[]).await;
        }
        host["Hostname"] = name.into();
        let node_key = world.cluster.view().node(node).unwrap().node_key;
        let hostinfo = Some(Hostinfo::parse(&host.to_string()).unwrap());
        let update = NodeUpdate { node, node_key, cap_ver: CapVer::MIN, disco_key: None, endpoints: None, hostinfo };
        world.cluster.write(Command::Report(vec![ClientReport::Update(update)])).await.unwrap();
    }
    world
}

fn names(list: &Value) -> String {
    let machines = list["machines"].as_array().unwrap();
    machines.iter().map(|machine| text(machine, "/givenName")).collect::<Vec<_>>().join(" ")
}

async fn assert_lists(world: &World, prefix: &str, cases: &[(&str, &str)]) {
    for (query, expected) in cases {
        let list = world.ok("GET", &format!("/machines?{prefix}{query}"), Value::Null).await;
        assert_eq!(names(&list), *expected, "{prefix}{query}");
    }
}

#[tokio::test]
async fn search_covers_every_field() {
    let world = tailnet().await;
    let laptop = world.ok("GET", "/node/1", Value::Null).await;
    let (node_key, machine_key) = (text(&laptop, "/node/nodeKey"), text(&laptop, "/node/machineKey"));
    let cases = [
        ("+", "laptop phone web-2 web-10"),
        ("LINUX", "web-2 web-10"),
        ("1.102", "web-2 web-10"),
        ("linux+1.102.5", "web-10"),
        ("10.1.0.0/16", "web-10"),
        ("10.1.200.7", "web-10"),
        ("fd00:1::", "web-10"),
        ("::/0", "web-2"),
        ("100.64.0.4", "phone"),
        ("100.64.", "laptop phone web-2 web-10"),
        ("fd7a:115c:a1e0:0::1", "laptop"),
        ("laptop.exam", "laptop"),
        ("Laptop.example.com.", "laptop"),
        ("laptop.example.org", ""),
        ("alice@", "laptop"),
        ("ZO%C3%8B", "phone"),
        ("tag:web", "web-2 web-10"),
        ("4", "phone"),
        (&node_key[..21], "laptop"),
        (machine_key.as_str(), "laptop"),
        // Build hashes, the IPv6 prefix and the base domain would match almost every node.
        ("db", ""),
        ("fd", ""),
        ("example", ""),
    ];
    assert_lists(&world, "search=", &cases).await;
}

#[tokio::test]
async fn filters_agree_with_counts() {
    let world = tailnet().await;
    let tomorrow = (Time::now() + Duration::from_secs(86_400)).to_string();
    world.ok("POST", "/node/1/expire", json!({"expiry": tomorrow})).await;
    world.ok("POST", "/node/4/expire", Value::Null).await;
    world.ok("POST", "/node/3/approve_routes", json!({"routes": ["::/0"]})).await;
    world.ok("POST", "/node/3/approve", json!({"revoke": true})).await;
    world.ok("PATCH", "/settings", json!({"values": {"devices.latest_version": "1.102.5"}})).await;
    let summary = world.ok("GET", "/machines/summary", Value::Null).await;
    for (filter, counts, value, expected) in [
        ("status=", "statuses", "online", "web-10"),
        ("status=", "statuses", "offline", "laptop phone web-2"),
        ("status=", "statuses", "expired", "phone"),
        ("status=", "statuses", "expiring", "laptop"),
        ("status=", "statuses", "needs-approval", "web-2"),
        ("status=", "statuses", "pending-routes", "web-10"),
        ("property=", "properties", "exit-node", "web-2"),
        ("property=", "properties", "subnets", "web-10"),
        ("property=", "properties", "ssh", "web-10"),
        ("property=", "properties", "update-available", "laptop web-2"),
        ("property=", "properties", "security-update", "web-10"),
        ("property=", "properties", "expiry-disabled", "web-2 web-10"),
        ("os=", "os", "macOS", "laptop"),
        ("tag=", "tags", "tag:web", "web-2 web-10"),
    ] {
        assert_lists(&world, filter, &[(value, expected)]).await;
        assert_eq!(summary[counts][value], expected.split(' ').count(), "{value}");
    }
    assert_eq!(summary["users"]["1"], json!({"name": "alice", "total": 1}));
}

#[tokio::test]
async fn filters_are_exact_and_combine() {
    let cases = [
        ("user=alice", "laptop"),
        ("user=ali", ""),
        ("userId=2", "phone"),
        ("user=tagged-devices&status=offline", "web-2"),
        ("tag=web&os=LINUX&search=10", "web-10"),
        ("name=web", ""),
        ("name=WEB-2.example.com.", "web-2"),
        ("name=web-2.example.org", ""),
        ("name=100.64.0.1", "laptop"),
        ("name=laptop&os=linux", ""),
        ("ids=4,1,99", "laptop phone"),
    ];
    assert_lists(&tailnet().await, "", &cases).await;
}

#[tokio::test]
async fn pages_follow_the_sort_order() {
    let world = tailnet().await;
    for (sort, expected) in [
        ("name&descending=true", "web-10 web-2 phone laptop"),
        ("address", "laptop web-10 web-2 phone"),
        ("owner", "laptop web-2 web-10 phone"),
        ("os", "phone web-2 web-10 laptop"),
        ("version", "phone laptop web-2 web-10"),
    ] {
        assert_lists(&world, "sort=", &[(sort, expected)]).await;
        for (offset, name) in expected.split(' ').enumerate() {
            assert_lists(&world, &format!("limit=1&offset={offset}&sort="), &[(sort, name)]).await;
        }
    }
    world.ok("POST", "/node/4/expire", Value::Null).await;
    let cases =
        [("sort=last-seen&offset=3", "web-10"), ("sort=expiry&limit=1", "phone"), ("offset=9999999999999999999", "")];
    assert_lists(&world, "", &cases).await;
    let page = world.ok("GET", "/machines?sort=id&after=1&limit=2", Value::Null).await;
    assert_eq!(json!([names(&page), page["total"], page["unfiltered"]]), json!(["web-10 web-2", 3, 4]));
}

#[tokio::test]
async fn errors_name_the_invalid_parameter() {
    let world = tailnet().await;
    let (long, many) =
        (format!("/machines?search={}", "x".repeat(257)), format!("/machines?ids=1{}", ",1".repeat(250)));
    for (path, expected) in [
        ("/machines?status=up", "status: expected one of online, offline"),
        ("/machines?property=fast", "got \"fast\""),
        ("/machines?sort=age", "sort: expected one of name"),
        ("/machines?limit=0", "from 1 to 1000"),
        ("/machines?limit=1001", "from 1 to 1000"),
        ("/machines?offset=-1", "offset: expected a non-negative integer"),
        ("/node/1/peers?limit=101", "from 1 to 100,"),
        (long.as_str(), "at most 256 characters"),
        (many.as_str(), "at most 250 node IDs"),
    ] {
        let (status, message) = world.error("GET", path, Value::Null).await;
        assert!(status == 422 && message.contains(expected), "{path}: {status} {message}");
    }
}

#[tokio::test]
async fn details_extend_the_plain_node() {
    let world = tailnet().await;
    let details = world.ok("GET", "/node/2/details", Value::Null).await;
    let plain = world.ok("GET", "/node/2", Value::Null).await;
    let expected = quorumscale_api::types::Machine {
        node: serde_json::from_value(plain["node"].clone()).unwrap(),
        client_version: "1.102.5-tdb".into(),
        dns_name: "web-10.example.com".into(),
        expiry_disabled: true,
        os: "linux".into(),
        os_version: "debian 12".into(),
        pending_routes: vec!["10.1.0.0/16".into(), "fd00:1::/64".into()],
        security_update: Some("1.104.4".into()),
        ssh: true,
        ..Default::default()
    };
    assert_eq!(details["machine"], json!(expected));
    assert_eq!(world.error("GET", "/node/9/details", Value::Null).await.0, 404);
}

#[tokio::test]
async fn peers_are_paged_and_searched() {
    let world = tailnet().await;
    let policy = r#"{"tagOwners": {"tag:web": []}, "grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"]}]}"#;
    world.ok("PUT", "/policy", json!({"policy": policy})).await;
    for (query, ids, total) in
        [("", "234", 3), ("limit=1&offset=1", "3", 3), ("search=ios", "4", 1), ("offset=7", "", 3)]
    {
        let page = world.ok("GET", &format!("/node/1/peers?{query}"), Value::Null).await;
        let listed: String = page["peers"].as_array().unwrap().iter().map(|peer| text(peer, "/id")).collect();
        assert_eq!(json!([listed, page["total"]]), json!([ids, total]), "{query}");
    }
}

#[tokio::test]
async fn members_find_only_their_own_nodes() {
    let world = tailnet().await;
    let (api, alice) = (world.network(), world.session_of(UserId(1)).await.unwrap());
    for (query, expected) in
        [("", "laptop"), ("ids=1,2,4", "laptop"), ("name=phone", ""), ("userId=2", ""), ("tag=web", "")]
    {
        let list = alice.ok(&api, "GET", &format!("/machines?{query}"), Value::Null).await;
        assert_eq!(json!([names(&list), list["unfiltered"]]), json!([expected, 1]), "{query}");
    }
    let summary = alice.ok(&api, "GET", "/machines/summary", Value::Null).await;
    assert_eq!(json!([summary["total"], summary["os"], summary["tags"]]), json!([1, {"macOS": 1}, {}]));
    assert_eq!(alice.call(&api, "GET", "/node/4/details", Value::Null).await.status, 403);
}

#[tokio::test]
async fn only_admins_change_owners() {
    let world = tailnet().await;
    let api = world.network();
    let admin = callers::Secret::Bearer(text(&world.ok("POST", "/apikey", json!({})).await, "/apiKey"));
    let client = json!({"keyType": "client", "scopes": ["devices:core"], "tags": ["tag:web"]});
    let client = admin.ok(&api, "POST", "/api/v2/tailnet/-/keys", client).await;
    for caller in [world.session_of(UserId(1)).await.unwrap(), token(&api, &text(&client, "/key")).await.unwrap()] {
        let status = caller.call(&api, "POST", "/node/1/user", json!({"user": "2"})).await.status;
        assert!(status == 401 || status == 403, "{status}");
    }
    for (node, body, status) in [(1, json!({"user": "9"}), 404), (9, json!({"user": "1"}), 404), (1, json!({}), 422)] {
        assert_eq!(world.error("POST", &format!("/node/{node}/user"), body).await.0, status);
    }
    let moved = admin.ok(&api, "POST", "/node/2/user", json!({"user": 1})).await;
    assert_eq!(moved["node"]["tags"], json!([]));
    assert_lists(&world, "user=", &[("alice", "laptop web-10")]).await;
    assert_eq!(world.ok("GET", "/audit?limit=1", Value::Null).await["records"][0]["action"], "node.owner");
}

#[tokio::test]
async fn filters_by_expiry_and_client_version() {
    let world = tailnet().await;
    let in_ten_days = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(240);
    world.ok("POST", "/node/1/expire", json!({"expiry": in_ten_days.to_string()})).await;
    world.ok("POST", "/node/4/expire", json!({})).await;
    let cases = [
        ("expiresWithin=9d", ""),
        ("expiresWithin=11d", "laptop"),
        ("clientVersion=1.102", "web-2 web-10"),
        ("clientVersion=1.102.5", "web-10"),
        ("clientVersion=1.10", ""),
        ("olderThan=1.102.5", "laptop web-2"),
        ("olderThan=1.102.5&clientVersion=1.98", "laptop"),
    ];
    assert_lists(&world, "", &cases).await;
    for query in ["expiresWithin=30", "clientVersion=latest", "olderThan=1.102"] {
        let (_, message) = world.error("GET", &format!("/machines?{query}"), Value::Null).await;
        assert!(message.contains("such as"), "{message}");
    }
}
