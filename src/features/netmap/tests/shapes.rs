//! Tests the message sent for each kind of change.

use super::*;
use crate::mailbox::StreamEnd;
use quorumscale_tailcfg::{DerpNode, DerpRegion};
use serde_json::json;

/// Returns the message that peers receive when `id` comes online.
fn online(id: NodeId) -> Value {
    json!({ "PeersChangedPatch": [{ "NodeID": id.0, "Online": true }] })
}

#[tokio::test]
async fn first_message_is_complete() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let bob = tailnet.user("bob").await;
    let c = tailnet.node_of(Owner::User(bob), "c").await;
    let d = tailnet.node_of(Owner::Tags(["tag:web".parse().unwrap()].into()), "d").await;
    let (_, first) = tailnet.join(b).await;
    assert_eq!(
        keys(&first),
        [
            "CollectServices",
            "DERPMap",
            "DNSConfig",
            "Debug",
            "Domain",
            "Node",
            "PacketFilters",
            "Peers",
            "SSHPolicy",
            "UserProfiles"
        ]
    );
    let created = tailnet.cluster.view().node(b).unwrap().created.to_string();
    let own = json!({
        "ID": 2, "StableID": "2", "Name": "b.example.net.", "User": 1,
        "Key": tailnet.update(b).node_key.to_string(), "Machine": MachineKey(bytes(1, 2)).to_string(),
        "Addresses": ["100.64.0.2/32", "fd7a:115c:a1e0::2/128"],
        "Hostinfo": { "Hostname": "b", "OS": "linux" }, "Created": created, "Cap": 142, "Online": true,
        "MachineAuthorized": true,
        "CapMap": {
            "https://tailscale.com/cap/is-admin": [], "https://tailscale.com/cap/ssh": [],
            "https://tailscale.com/cap/file-sharing": [], "default-auto-update": [false],
            "disable-captive-portal-detection": [], "cache-network-maps": [],
            "ssh-env-vars": [], "store-appc-routes": [], "https://tailscale.com/cap/tailnet-lock": [],
        },
    });
    assert_eq!(first["Node"], own);
    let peers: Vec<_> = first["Peers"].as_array().unwrap().iter().map(|p| (&p["ID"], &p["User"], &p["Tags"])).collect();
    let (none, tags) = (Value::Null, json!(["tag:web"]));
    let tagged = json!(2_147_455_555_u64);
    assert_eq!(
        peers,
        [(&json!(a.0), &json!(1), &none), (&json!(c.0), &json!(bob.0), &none), (&json!(d.0), &tagged, &tags)]
    );
    assert_eq!(first["Peers"][0]["Online"], false);
    assert_eq!(first["Peers"][0]["Machine"], MachineKey(bytes(1, 1)).to_string());
    assert!(first["Peers"][0]["LastSeen"].is_string());
    let names: Vec<_> = first["UserProfiles"].as_array().unwrap().iter().map(|p| &p["LoginName"]).collect();
    assert_eq!(names, ["alice", "bob", "tagged-devices"]);
    assert_eq!(first["Domain"], "login.example.net");
    assert_eq!(first["Debug"], json!({ "DisableLogTail": true }));
    assert!(first["PacketFilters"]["base"].is_array());
}

#[tokio::test]
async fn new_clients_cache_maps_unless_disabled() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let ephemeral = tailnet.register(Owner::User(UserId(1)), "runner", true).await;
    let caches_maps = async |node: NodeId, version: u32| {
        tailnet.hub.update(NodeUpdate { cap_ver: CapVer(version), ..tailnet.update(node) }).await.unwrap();
        let options = StreamOptions { zstd: false, keep_alive: false, ..StreamOptions::new(CapVer(version)) };
        let map = tailnet.hub.snapshot(node, options).unwrap();
        let map: Value = serde_json::from_slice(&decode(&map, false)).unwrap();
        map["Node"]["CapMap"].get("cache-network-maps").is_some()
    };
    assert_eq!((caches_maps(a, 134).await, caches_maps(a, 135).await), (false, true));
    assert!(!caches_maps(ephemeral, 135).await, "ephemeral nodes must not cache maps");
    let text = r#"{"nodeAttrs": [{"target": ["*"], "attr": ["disable-cache-network-maps"]}]}"#.into();
    tailnet.write(Command::PutPolicy { text, author: String::new(), expected_version: None, restores: None }).await;
    assert!(!caches_maps(a, 135).await);
}

#[tokio::test]
async fn only_node_gets_no_peer_list() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let (_, first) = tailnet.join(a).await;
    assert!(first.get("Peers").is_none());
    assert_eq!(first["UserProfiles"].as_array().unwrap().len(), 1);
}

#[tokio::test]
async fn uncompressed_client_gets_plain_json() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let options = StreamOptions { zstd: false, ..StreamOptions::new(CapVer(130)) };
    let mut client = tailnet.open_with(a, options).await;
    assert_eq!(client.next().await["Node"]["ID"], a.0);
    let snapshot = tailnet.hub.snapshot(a, options).unwrap();
    let snapshot: Value = serde_json::from_slice(&decode(&snapshot, false)).unwrap();
    assert_eq!(snapshot["Node"]["ID"], a.0);
    assert!(tailnet.hub.snapshot(NodeId(99), options).is_none());
}

#[tokio::test]
async fn new_node_sends_peer_and_owner_then_patch() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let (mut client, _) = tailnet.join(a).await;
    let bob = tailnet.user("bob").await;
    let b = tailnet.node_of(Owner::User(bob), "b").await;
    let message = client.next().await;
    assert_eq!(keys(&message), ["DNSConfig", "PeersChanged", "UserProfiles"]);
    assert_eq!(message["PeersChanged"][0]["Name"], "b.example.net.");
    assert_eq!(message["PeersChanged"][0]["Online"], false);
    assert!(message["PeersChanged"][0].get("CapMap").is_none());
    assert_eq!(message["UserProfiles"], json!([{ "ID": bob.0, "LoginName": "bob", "DisplayName": "bob" }]));

    let _b = tailnet.join(b).await;
    assert_eq!(client.next().await, online(b));
    client.assert_no_pending_message(&tailnet).await;
}

#[tokio::test]
async fn endpoints_home_and_keys_are_patches() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let (mut client, _) = tailnet.join(a).await;
    let mut update = tailnet.update(b);
    update.disco_key = Some(disco(7));
    update.endpoints = Some(vec![endpoint(41641)]);
    update.hostinfo = Some(Hostinfo {
        net_info: Some(r#"{"PreferredDERP":901}"#.into()),
        preferred_derp: Some(901),
        ..hostinfo("b")
    });
    tailnet.hub.update(update).await.unwrap();
    let patch = json!({
        "NodeID": b.0, "DERPRegion": 901, "Endpoints": ["192.0.2.1:41641"], "DiscoKey": disco(7).to_string(),
    });
    assert_eq!(client.next().await, json!({ "PeersChangedPatch": [patch] }));

    let later = Time::now() + LONG;
    tailnet.write(Command::SetNodeExpiry { id: b, expiry: Expiry::At(later) }).await;
    let key = tailnet.update(b).node_key.to_string();
    let patch = json!({ "NodeID": b.0, "Key": key, "KeyExpiry": later.to_string() });
    assert_eq!(client.next().await, json!({ "PeersChangedPatch": [patch] }));
    tailnet.write(Command::SetNodeExpiry { id: b, expiry: Expiry::Never }).await;
    let patch = json!({ "NodeID": b.0, "Key": key, "KeyExpiry": "0001-01-01T00:00:00Z" });
    assert_eq!(client.next().await, json!({ "PeersChangedPatch": [patch] }));
    client.assert_no_pending_message(&tailnet).await;
}

#[tokio::test]
async fn disco_key_is_not_sent_with_offline_patch() {
    let tailnet = Tailnet::new(Duration::ZERO).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let (mut client, _) = tailnet.join(a).await;
    // All of this happens before the client reads, so it arrives in one message.
    let (stream, _) = tailnet.join(b).await;
    tailnet.hub.update(NodeUpdate { disco_key: Some(disco(7)), ..tailnet.update(b) }).await.unwrap();
    drop(stream);
    tailnet.wait_for_sessions(b, |sessions| sessions.is_empty()).await;
    let seen = tailnet.cluster.view().node(b).unwrap().last_seen.unwrap().to_string();
    let patches = json!([
        { "NodeID": b.0, "DiscoKey": disco(7).to_string() },
        { "NodeID": b.0, "Online": false, "LastSeen": seen },
    ]);
    assert_eq!(client.next().await, json!({ "PeersChangedPatch": patches }));
}

#[tokio::test]
async fn rename_sends_full_node_to_peers_and_self() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let (mut of_a, _) = tailnet.join(a).await;
    let (mut of_b, _) = tailnet.join(b).await;
    assert_eq!(of_a.next().await, online(b));
    tailnet.rename(b, "box").await;
    let message = of_a.next().await;
    assert_eq!(keys(&message), ["PeersChanged"]);
    assert_eq!(message["PeersChanged"][0]["Name"], "box.example.net.");
    let message = of_b.next().await;
    assert_eq!(keys(&message), ["Node"], "{message}");
    assert_eq!(message["Node"]["Name"], "box.example.net.");
}

#[tokio::test]
async fn tagging_changes_owner_and_sends_profile() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let (mut of_a, _) = tailnet.join(a).await;
    let (mut of_b, _) = tailnet.join(b).await;
    assert_eq!(of_a.next().await, online(b));
    let tags = ["tag:web".parse().unwrap()].into();
    tailnet.write(Command::SetTags { id: b, tags, policy_version: tailnet.cluster.view().policy_version() }).await;
    let of_peer = (&mut of_a, "PeersChanged", UserId::TAGGED_DEVICES, "tagged-devices");
    for (client, node, user, login) in [of_peer, (&mut of_b, "Node", UserId::of_tagged_node(b), "b.example.net")] {
        let message = client.next().await;
        assert_eq!(keys(&message), ["DNSConfig", node, "UserProfiles"]);
        let node = if node == "Node" { &message["Node"] } else { &message["PeersChanged"][0] };
        assert_eq!((&node["Tags"], &node["User"]), (&json!(["tag:web"]), &json!(user.0)));
        assert_eq!(message["UserProfiles"][0]["LoginName"], login);
    }
}

#[tokio::test]
async fn deleted_node_is_removed_and_expired() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let (mut of_a, _) = tailnet.join(a).await;
    let (mut of_b, _) = tailnet.join(b).await;
    assert_eq!(of_a.next().await, online(b));
    tailnet.write(Command::DeleteNode { id: b }).await;
    assert_eq!(of_a.next().await, json!({ "PeersRemoved": [b.0] }));
    let last = of_b.next().await;
    assert_eq!(keys(&last), ["Node"]);
    assert_eq!((&last["Node"]["Expired"], &last["Node"]["MachineAuthorized"]), (&json!(true), &json!(false)));
    let expiry: jiff::Timestamp = last["Node"]["KeyExpiry"].as_str().unwrap().parse().unwrap();
    assert!(expiry < jiff::Timestamp::now());
    assert!(of_b.try_next().await.is_none());
    of_a.assert_no_pending_message(&tailnet).await;
}

#[tokio::test]
async fn node_shows_expired_until_renewed() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let (mut of_a, _) = tailnet.join(a).await;
    let (mut of_b, _) = tailnet.join(b).await;
    assert_eq!(of_a.next().await, online(b));
    tailnet.hub.update(NodeUpdate { endpoints: Some(vec![endpoint(1)]), ..tailnet.update(b) }).await.unwrap();
    of_a.next().await;
    tailnet.write(Command::SetNodeExpiry { id: b, expiry: Expiry::Now }).await;
    let message = of_a.next().await;
    assert_eq!(keys(&message), ["PeersChanged"]);
    let peer = &message["PeersChanged"][0];
    assert_eq!((&peer["Expired"], peer.get("Endpoints")), (&json!(true), None));
    assert_eq!(peer["Online"], false, "an expired node appears offline even while connected");
    let message = of_b.next().await;
    assert_eq!(message["Node"]["MachineAuthorized"], false);
    assert!(message["Node"]["KeyExpiry"].is_string());

    // Peers don't see an expired node's endpoints, and a patch can't clear the expiry.
    tailnet.hub.update(NodeUpdate { endpoints: Some(vec![endpoint(2)]), ..tailnet.update(b) }).await.unwrap();
    of_a.assert_no_pending_message(&tailnet).await;
    of_b.next().await; // The DERP map that `assert_no_pending_message` changed.
    tailnet.write(Command::SetNodeExpiry { id: b, expiry: Expiry::Never }).await;
    let message = of_a.next().await;
    let peer = &message["PeersChanged"][0];
    assert_eq!((peer.get("Expired"), &peer["Endpoints"]), (None, &json!(["192.0.2.1:2"])));
    assert_eq!(peer["Online"], true);
    assert_eq!(of_b.next().await["Node"]["MachineAuthorized"], true);
}

#[tokio::test]
async fn approved_route_uses_its_router() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let (mut of_a, _) = tailnet.join(a).await;
    let (mut of_b, _) = tailnet.join(b).await;
    assert_eq!(of_a.next().await, online(b));
    let subnet: ipnet::IpNet = "10.0.0.0/24".parse().unwrap();
    let exit: ipnet::IpNet = "0.0.0.0/0".parse().unwrap();
    let announced = Hostinfo { routable_ips: vec![exit, subnet], ..hostinfo("b") };
    tailnet.hub.update(NodeUpdate { hostinfo: Some(announced), ..tailnet.update(b) }).await.unwrap();
    let message = of_a.next().await;
    assert_eq!(message["PeersChanged"][0].get("AllowedIPs"), None, "unapproved routes are not sent");
    tailnet.write(Command::SetApprovedRoutes { id: b, routes: [subnet, exit].into() }).await;
    let routes = json!(["100.64.0.2/32", "fd7a:115c:a1e0::2/128", "10.0.0.0/24", "0.0.0.0/0"]);
    let message = of_a.next().await;
    assert_eq!(message["PeersChanged"][0]["AllowedIPs"], routes);
    assert_eq!(message["PeersChanged"][0]["PrimaryRoutes"], json!(["10.0.0.0/24"]));
    assert_eq!(of_b.next().await["Node"]["AllowedIPs"], routes);

    // Clients suggest all exit nodes, unless the policy selects some.
    assert!(message["PeersChanged"][0]["CapMap"].get("suggest-exit-node").is_some(), "{message}");
    let text = r#"{"nodeAttrs": [{"target": ["100.64.0.1"], "attr": ["suggest-exit-node"]}],
        "acls": [{"action": "accept", "src": ["*"], "dst": ["*:*"]}]}"#;
    tailnet
        .write(Command::PutPolicy { text: text.into(), author: String::new(), expected_version: None, restores: None })
        .await;
    let message = of_a.next().await;
    assert_eq!(message["PeersChanged"][0]["AllowedIPs"], routes);
    assert!(message["PeersChanged"][0].get("CapMap").is_none(), "{message}");
}

/// Clients with `--exit-node=auto:any` select a new exit node only when they rebuild their whole map, which the DNS
/// configuration triggers. Otherwise they keep an exit node that they can no longer use.
#[tokio::test]
async fn exit_node_change_forces_reselection() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let exit: ipnet::IpNet = "0.0.0.0/0".parse().unwrap();
    let announced = Hostinfo { routable_ips: vec![exit], ..hostinfo("b") };
    tailnet.hub.update(NodeUpdate { hostinfo: Some(announced), ..tailnet.update(b) }).await.unwrap();
    let approve =
        |routes: &[ipnet::IpNet]| Command::SetApprovedRoutes { id: b, routes: routes.iter().copied().collect() };
    let expire = |expiry| Command::SetNodeExpiry { id: b, expiry };
    tailnet.write(approve(&[exit])).await;
    let (mut client, _) = tailnet.join(a).await;
    // A small message is enough for a node that is not an exit node.
    let c = tailnet.node("c").await;
    assert_eq!(keys(&client.next().await), ["PeersChanged"]);
    for (command, peers, is_offered) in [
        (expire(Expiry::Now), "PeersChanged", false),
        (expire(Expiry::Never), "PeersChanged", true),
        (approve(&[]), "PeersChanged", false),
        (approve(&[exit]), "PeersChanged", true),
        (Command::DeleteNode { id: b }, "PeersRemoved", false),
    ] {
        tailnet.write(command.clone()).await;
        let message = client.next().await;
        assert_eq!(keys(&message), ["DNSConfig", peers], "{command:?}");
        let offer = message["PeersChanged"][0]["CapMap"].get("suggest-exit-node");
        assert_eq!(offer.is_some(), is_offered, "{command:?}");
    }
    tailnet.write(Command::DeleteNode { id: c }).await;
    assert_eq!(client.next().await, json!({ "PeersRemoved": [c.0] }));
}

/// With `dns-subdomain-resolve`, peers of `a` have to resolve `x.a`, too.
#[tokio::test]
async fn peer_attributes_are_sent_and_revoked() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b, c) = (tailnet.node("a").await, tailnet.node("b").await, tailnet.node("c").await);
    let resolve = json!({ "dns-subdomain-resolve": [] });
    let policy = |text: &str| Command::PutPolicy {
        text: text.into(),
        author: String::new(),
        expected_version: None,
        restores: None,
    };
    let given =
        r#"{"nodeAttrs": [{"target": ["100.64.0.1"], "attr": ["dns-subdomain-resolve", "randomize-client-port"]}]}"#;
    tailnet.write(policy(given)).await;
    let (mut client, first) = tailnet.join(b).await;
    assert_eq!((&first["Peers"][0]["ID"], &first["Peers"][0]["CapMap"]), (&json!(a.0), &resolve));
    assert_eq!((&first["Peers"][1]["ID"], first["Peers"][1].get("CapMap")), (&json!(c.0), None));
    for (text, expected) in [("{}", None), (given, Some(&resolve))] {
        tailnet.write(policy(text)).await;
        let message = client.next().await;
        assert_eq!(message["PeersChanged"].as_array().map(Vec::len), Some(1), "{message}");
        assert_eq!(
            (&message["PeersChanged"][0]["ID"], message["PeersChanged"][0].get("CapMap")),
            (&json!(a.0), expected)
        );
    }
}

#[tokio::test]
async fn both_ends_agree_on_the_handshake() {
    use quorumscale_policy::DISABLE_HYBRID;
    async fn disabled(client: &mut Client, field: &str) -> Vec<bool> {
        let message: Value = serde_json::from_slice(&client.read().await.unwrap()).unwrap();
        message[field].as_array().unwrap().iter().map(|peer| peer["CapMap"].get(DISABLE_HYBRID).is_some()).collect()
    }
    let tailnet = Tailnet::new(LONG).await;
    let (a, b, _) = (tailnet.node("a").await, tailnet.node("b").await, tailnet.node("c").await);
    let policy = |text: &str| Command::PutPolicy {
        text: text.into(),
        author: String::new(),
        expected_version: None,
        restores: None,
    };
    let only_a = json!({"nodeAttrs": [{"target": ["100.64.0.1"], "attr": [DISABLE_HYBRID]}]}).to_string();
    tailnet.write(policy(&only_a)).await;
    let mut other = tailnet.open(b).await;
    assert_eq!(disabled(&mut other, "Peers").await, [true, false]);
    let mut client = tailnet.open(a).await;
    assert_eq!(disabled(&mut client, "Peers").await, [true, true]);
    for (text, expected) in [("{}", false), (&only_a, true)] {
        tailnet.write(policy(text)).await;
        assert_eq!(disabled(&mut client, "PeersChanged").await, [expected; 2], "{text}");
    }
}

#[tokio::test]
async fn client_without_ipv4_gets_only_ipv6_addresses_of_peers() {
    // The Rust client doesn't support nodes without IPv4, so skip the strict check.
    async fn next(client: &mut Client) -> Value {
        serde_json::from_slice(&client.read().await.unwrap()).unwrap()
    }
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    tailnet.node("b").await;
    let subnet: ipnet::IpNet = "10.0.0.0/24".parse().unwrap();
    let announced = Hostinfo { routable_ips: vec![subnet], ..hostinfo("a") };
    tailnet.hub.update(NodeUpdate { hostinfo: Some(announced), ..tailnet.update(a) }).await.unwrap();
    let (both, ipv6) = (json!(["100.64.0.2/32", "fd7a:115c:a1e0::2/128"]), json!(["fd7a:115c:a1e0::2/128"]));
    let policy = |text: &str| Command::PutPolicy {
        text: text.into(),
        author: String::new(),
        expected_version: None,
        restores: None,
    };
    let disabled = r#"{"nodeAttrs": [{"target": ["100.64.0.1"], "attr": ["disable-ipv4"]}]}"#;
    tailnet.write(policy(disabled)).await;
    let mut client = tailnet.open(a).await;
    assert_eq!(next(&mut client).await["Peers"][0]["Addresses"], ipv6);
    for (text, expected) in [("{}", &both), (disabled, &ipv6)] {
        tailnet.write(policy(text)).await;
        assert_eq!(&next(&mut client).await["PeersChanged"][0]["Addresses"], expected, "{text}");
    }

    // A router forwards packets from its peers' IPv4 addresses.
    tailnet.write(Command::SetApprovedRoutes { id: a, routes: [subnet].into() }).await;
    assert_eq!(next(&mut client).await["PeersChanged"][0]["Addresses"], both);
}

#[tokio::test]
async fn renamed_user_updates_known_profiles() {
    let tailnet = Tailnet::new(LONG).await;
    let bob = tailnet.user("bob").await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let (mut of_a, _) = tailnet.join(a).await;
    let (mut of_b, _) = tailnet.join(b).await;
    assert_eq!(of_a.next().await, online(b));
    tailnet.write(Command::RenameUser { id: bob, name: "robert".into() }).await;
    tailnet.write(Command::RenameUser { id: UserId(1), name: "alicia".into() }).await;
    for client in [&mut of_a, &mut of_b] {
        let message = client.next().await;
        assert_eq!(keys(&message), ["DNSConfig", "UserProfiles"]);
        assert_eq!(message["UserProfiles"], json!([{ "ID": 1, "LoginName": "alicia", "DisplayName": "alicia" }]));
    }
}

#[tokio::test]
async fn new_user_sends_no_message() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let _client = tailnet.join(a).await;
    let (_, mailbox) = tailnet.hub.inner.registry.all().remove(0);
    tailnet.user("bob").await;
    tailnet.rename(a, "b").await;
    mailbox.wait().await;
    let changes = mailbox.take();
    assert_eq!((changes.nodes.len(), changes.users.len()), (1, 0));
}

#[tokio::test]
async fn dns_settings_reach_all_clients() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let (mut client, first) = tailnet.join(a).await;
    assert_eq!(first["DNSConfig"]["Domains"], json!(["example.net"]));
    tailnet.dns.send_modify(|dns| {
        *dns = Arc::new(DnsSettings { search_domains: vec!["corp.example".into()], ..DnsSettings::clone(dns) });
    });
    let message = client.next().await;
    assert_eq!(keys(&message), ["DNSConfig"]);
    assert_eq!(message["DNSConfig"]["Domains"], json!(["example.net", "corp.example"]));
}

#[tokio::test]
async fn exit_node_refuses_to_resolve_tailnet_names() {
    let tailnet = Tailnet::new(LONG).await;
    let id = tailnet.node("exit").await;
    let exit: ipnet::IpNet = "0.0.0.0/0".parse().unwrap();
    let announced = Hostinfo { routable_ips: vec![exit], ..hostinfo("exit") };
    tailnet.hub.update(NodeUpdate { hostinfo: Some(announced), ..tailnet.update(id) }).await.unwrap();
    let (mut client, first) = tailnet.join(id).await;
    assert_eq!(first["DNSConfig"].get("ExitNodeFilteredSet"), None);
    tailnet.write(Command::SetApprovedRoutes { id, routes: [exit].into() }).await;
    assert_eq!(client.next().await["DNSConfig"]["ExitNodeFilteredSet"], json!([".example.net"]));

    // Without MagicDNS, peers depend on the exit node for the names in the base domain.
    tailnet.dns.send_modify(|dns| *dns = Arc::new(DnsSettings { magic_dns: false, ..DnsSettings::clone(dns) }));
    assert_eq!(client.next().await["DNSConfig"], json!({"Domains": ["example.net"], "Proxied": false}));
}

#[tokio::test]
async fn node_receives_its_cert_domain() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let (mut client, first) = tailnet.join(a).await;
    assert!(first["DNSConfig"].get("CertDomains").is_none() && first["Node"]["CapMap"].get("https").is_none());
    let set = |certificates| {
        tailnet.dns.send_modify(|dns| *dns = Arc::new(DnsSettings { certificates, ..DnsSettings::clone(dns) }));
    };
    set(Certificates::NameServer);
    assert_eq!(client.next().await["DNSConfig"]["CertDomains"], json!(["a.example.net"]));
    let (_other, first) = tailnet.join(tailnet.node("b").await).await;
    assert_eq!(first["DNSConfig"]["CertDomains"], json!(["b.example.net"]));
    assert_eq!(first["Node"]["CapMap"]["https"], json!([]));
    while client.next().await.get("PeersChanged").is_none() {}
    tailnet.write(Command::RenameNode { id: a, given_name: "web".into() }).await;
    let message = client.next().await;
    assert_eq!(message["DNSConfig"]["CertDomains"], json!(["web.example.net"]), "{message}");
}

#[tokio::test]
async fn replicas_are_relays_and_dial_candidates() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    tailnet.derp_map.send_modify(|map| {
        let mut new = DerpMap::clone(map);
        new.regions.insert(901, Default::default());
        new.regions.insert(7, Default::default());
        *map = Arc::new(new);
    });
    let (mut client, first) = tailnet.join(a).await;
    assert!(first.get("ControlDialPlan").is_none());
    for id in [1, 2, 3] {
        tailnet.write(Command::ReplicaUp(replica(id, &tailnet.cluster))).await;
    }
    let mut plan = Value::Null;
    let mut map = Value::Null;
    while map["Regions"].get("903").is_none() {
        let message = client.next().await;
        assert_eq!(keys(&message).iter().filter(|key| !["DERPMap", "ControlDialPlan"].contains(*key)).count(), 0);
        plan = message.get("ControlDialPlan").cloned().unwrap_or(plan);
        map = message["DERPMap"].clone();
    }
    assert_eq!(map["Regions"]["901"]["RegionName"], "Replica 1", "the built-in relay replaces the configured region");
    assert!(map["Regions"].get("7").is_some());
    let candidates = plan["Candidates"].as_array().unwrap();
    let delays: Vec<_> = candidates.iter().map(|c| c["DialStartDelaySec"].as_f64().unwrap()).collect();
    assert_eq!(delays, [0.0, 0.3, 0.6, 0.9]);
    assert_eq!(candidates[3].get("IP"), None, "the login URL is last");
    let priorities: Vec<_> = candidates.iter().map(|c| c["Priority"].as_u64().unwrap_or(0)).collect();
    assert_eq!(priorities, [3, 2, 1, 0]);
    assert!(candidates.iter().all(|c| c["DialTimeoutSec"].as_f64().unwrap() > 0.0));

    tailnet.write(Command::ReplicaRemoved(ReplicaId(2))).await;
    tailnet.write(Command::ReplicaRemoved(ReplicaId(3))).await;
    let mut message = client.next().await;
    while message["DERPMap"]["HomeParams"]["RegionScore"].get("903").is_none() {
        message = client.next().await;
    }
    let regions = &message["DERPMap"]["Regions"];
    assert_eq!(
        regions["903"]["Nodes"][0]["HostName"], regions["901"]["Nodes"][0]["HostName"],
        "a retired region is still served"
    );
    assert_eq!(message["ControlDialPlan"], json!({ "Candidates": [] }), "a single address clears the dial plan");
}

#[tokio::test]
async fn old_clients_get_dial_plans_without_priorities() {
    for (version, expected) in [(CapVer::MIN, [0; 4]), (CapVer(125), [0; 4]), (CapVer(130), [3, 2, 1, 0])] {
        let tailnet = Tailnet::new(LONG).await;
        let node = tailnet.node("a").await;
        for id in [1, 2] {
            tailnet.write(Command::ReplicaUp(replica(id, &tailnet.cluster))).await;
        }
        let options = StreamOptions::new(version);
        let mut client = tailnet.open_with(node, options).await;
        let mut next_priorities = async || loop {
            if let Some(candidates) = client.next().await["ControlDialPlan"]["Candidates"].as_array() {
                break candidates.iter().map(|candidate| candidate["Priority"].as_u64().unwrap()).collect::<Vec<_>>();
            }
        };
        assert_eq!(next_priorities().await, expected[1..], "the full map of {version:?}");
        tailnet.write(Command::ReplicaUp(replica(3, &tailnet.cluster))).await;
        assert_eq!(next_priorities().await, expected, "a change for {version:?}");
        let inner = &tailnet.hub.inner;
        inner.send_away(inner.registry.of(node)[0], StreamEnd::Moved(ReplicaId(2)));
        assert_eq!(next_priorities().await, expected, "the redirection of {version:?}");
    }
}

#[tokio::test]
async fn multi_block_map_lists_peers_once_in_order() {
    let tailnet = Tailnet::new(LONG).await;
    let mut nodes = Vec::new();
    for n in 0..200 {
        nodes.push(tailnet.node(&format!("n{n}")).await);
    }
    tailnet.write(Command::DeleteNode { id: nodes[100] }).await;
    nodes.remove(100);
    // The first and last node overall, the first and last in a block, and one in the middle.
    for at in [0, 62, 63, 64, 90, 198] {
        let viewer = nodes[at];
        for zstd in [true, false] {
            let options = StreamOptions { zstd, ..StreamOptions::new(CapVer(142)) };
            let map = tailnet.open_with(viewer, options).await.next().await;
            let peers: Vec<u64> = map["Peers"].as_array().unwrap().iter().map(|p| p["ID"].as_u64().unwrap()).collect();
            let others: Vec<u64> = nodes.iter().filter(|id| **id != viewer).map(|id| id.0).collect();
            assert_eq!(peers, others, "for node {viewer}");
        }
    }
}

/// Clients fall back to Tailscale's servers if no relay serves captive portal checks.
#[tokio::test]
async fn portal_detection_requires_capable_relay() {
    const ATTRIBUTE: &str = "disable-captive-portal-detection";
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let (mut client, first) = tailnet.join(a).await;
    assert!(first["Node"]["CapMap"].get(ATTRIBUTE).is_some());
    tailnet.derp_map.send_modify(|map| {
        let node = DerpNode { ipv4: "192.0.2.9".into(), can_port_80: true, ..DerpNode::default() };
        let region = DerpRegion { region_id: 910, nodes: vec![node], ..DerpRegion::default() };
        let regions = [(910, region)].into();
        *map = Arc::new(DerpMap { regions, omit_default_regions: false });
    });
    let message = client.next().await;
    assert_eq!(message["DERPMap"]["Regions"]["910"]["Nodes"][0]["CanPort80"], true);
    assert!(message["Node"]["CapMap"].get(ATTRIBUTE).is_none(), "{message}");
}

#[tokio::test]
async fn peers_get_minimal_hostinfo() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let reported =
        r#"{"Hostname":"b","OS":"android","PushDeviceToken":"secret","BackendLogID":"00","TPM":{"Vendor":"v"}}"#;
    let hostinfo = Some(Hostinfo { json: reported.into(), ..hostinfo("b") });
    tailnet.hub.update(NodeUpdate { hostinfo, ..tailnet.update(b) }).await.unwrap();
    let (_, map) = tailnet.join(a).await;
    assert_eq!(map["Peers"][0]["Hostinfo"], json!({"Hostname": "b", "OS": "android"}));
    let (_, map) = tailnet.join(b).await;
    assert_eq!(
        map["Node"]["Hostinfo"],
        serde_json::from_str::<Value>(reported).unwrap(),
        "a node receives its own complete Hostinfo"
    );
}
