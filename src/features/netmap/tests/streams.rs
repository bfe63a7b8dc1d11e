//! Tests slow and delayed streams, and policy changes.

use super::*;
use serde_json::json;

#[tokio::test]
async fn changes_during_open_are_not_lost() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let mut client = tailnet.open(a).await;
    tailnet.rename(b, "before-the-first-is-read").await;
    let first = client.next().await;
    assert_eq!(first["Node"]["ID"], a.0, "the first message is a full map");
    let message = client.next().await;
    assert_eq!(message["PeersChanged"][0]["Name"], "before-the-first-is-read.example.net.");
}

#[tokio::test]
async fn storm_sends_keep_alives_then_full_map() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    // Each node delays the full map by up to a millisecond.
    for n in 0..1000 {
        tailnet.node(&format!("n{n}")).await;
    }
    tailnet.hub.inner.full_maps.storm.simulate(LONG);
    let mut client = tailnet.open(a).await;
    assert_eq!(decode(&client.stream.next().await.unwrap(), true), br#"{"KeepAlive":true}"#);
    assert!(tailnet.cluster.view().is_online(a), "the node is online before it receives its map");
    tailnet.rename(b, "in-the-storm").await;
    let first = client.next().await;
    assert_eq!((&first["Node"]["ID"], &first["Peers"][0]["Name"]), (&json!(a.0), &json!("in-the-storm.example.net.")));
    client.assert_no_pending_message(&tailnet).await;
}

#[tokio::test]
async fn revocations_do_not_wait_for_a_storm() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b, c) = (tailnet.node("a").await, tailnet.node("b").await, tailnet.node("c").await);
    let (mut client, _) = tailnet.join(a).await;
    let (tags, policy_version) = (["tag:b".parse().unwrap()].into(), tailnet.cluster.view().policy_version());
    let revocations = [
        (Command::SetTags { id: c, tags, policy_version }, "/PeersChanged/1/ID"),
        (Command::DeleteNode { id: c }, "/PeersRemoved/0"),
    ];
    for (n, (revocation, field)) in revocations.into_iter().enumerate() {
        tailnet.hub.inner.updates.simulate_pause(LONG);
        tailnet.rename(b, &format!("name-{n}")).await;
        let routine = tokio::time::timeout(Duration::from_millis(200), client.next()).await;
        assert!(routine.is_err(), "a rename should wait: {routine:?}");
        tailnet.write(revocation).await;
        let message = client.next().await;
        assert_eq!(message.pointer(field), Some(&json!(c.0)), "{message}");
    }
}

#[tokio::test]
async fn stalled_client_does_not_delay_others() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    tailnet.hub.inner.full_maps.storm.simulate(LONG);
    let mut stalled = tailnet.open(a).await;
    assert!(stalled.stream.next().await.is_some(), "expected a keep-alive");
    let (_client, first) = tailnet.join(b).await;
    assert_eq!(first["Node"]["ID"], b.0);
}

#[tokio::test]
async fn deletion_before_full_map_ends_stream() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    tailnet.hub.inner.full_maps.storm.simulate(LONG);
    let mut client = tailnet.open(a).await;
    tailnet.write(Command::DeleteNode { id: a }).await;
    assert_eq!(client.try_next().await, None);
}

#[tokio::test]
async fn stalled_stream_catches_up_in_one_message() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let (mut client, _) = tailnet.join(a).await;
    for n in 0..200 {
        tailnet.rename(b, &format!("name-{n}")).await;
        tokio::task::yield_now().await;
    }
    let message = client.next().await;
    assert_eq!(keys(&message), ["PeersChanged"]);
    let peers = message["PeersChanged"].as_array().unwrap();
    assert_eq!(peers.len(), 1);
    assert_eq!(peers[0]["Name"], "name-199.example.net.");
    client.assert_no_pending_message(&tailnet).await;
}

#[tokio::test]
async fn short_lived_node_is_never_sent() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let (mut client, _) = tailnet.join(a).await;
    let b = tailnet.node("b").await;
    tailnet.write(Command::DeleteNode { id: b }).await;
    client.assert_no_pending_message(&tailnet).await;
}

#[tokio::test]
async fn lagging_hub_resends_full_maps() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b, c) = (tailnet.node("a").await, tailnet.node("b").await, tailnet.node("c").await);
    let (mut client, _) = tailnet.join(a).await;
    tailnet.overflow_subscription(c, b);
    let message = client.next().await;
    assert_eq!(message["Node"]["ID"], a.0);
    let peers: Vec<_> = message["Peers"].as_array().unwrap().iter().map(|p| p["Name"].as_str().unwrap()).collect();
    assert_eq!(peers, ["name-1999.example.net."]);
    client.assert_no_pending_message(&tailnet).await;

    tailnet.overflow_subscription(b, a);
    let message = client.next().await;
    assert_eq!(message["PeersRemoved"], json!([b.0]), "the last peer must be removed explicitly");
}

#[tokio::test]
async fn viewers_share_bytes_except_timestamp() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b, c) = (tailnet.node("a").await, tailnet.node("b").await, tailnet.node("c").await);
    let (mut of_a, _) = tailnet.join(a).await;
    let (mut of_b, _) = tailnet.join(b).await;
    of_a.next().await;
    tailnet.hub.update(NodeUpdate { endpoints: Some(vec![endpoint(5)]), ..tailnet.update(c) }).await.unwrap();
    let (one, two) = (of_a.next().await, of_b.next().await);
    assert_eq!(one, json!({ "PeersChangedPatch": [{ "NodeID": c.0, "Endpoints": ["192.0.2.1:5"] }] }));
    assert_eq!(one, two);
}

#[tokio::test]
async fn omit_peers_stream_gets_no_peers() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let options = StreamOptions { omit_peers: true, ..StreamOptions::new(CapVer(142)) };
    let mut client = tailnet.open_with(a, options).await;
    let first = client.next().await;
    assert!(first.get("Peers").is_none());
    tailnet.rename(b, "other").await;
    client.assert_no_pending_message(&tailnet).await;
}

#[tokio::test]
async fn idle_stream_gets_requested_keep_alives() {
    let tailnet = Tailnet::with_keep_alive(LONG, Duration::from_millis(1)).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let options = StreamOptions { zstd: false, ..StreamOptions::new(CapVer(142)) };
    let mut client = tailnet.open_with(a, options).await;
    client.next().await;
    for _ in 0..3 {
        let frame = client.stream.next().await.unwrap();
        assert_eq!(decode(&frame, false), br#"{"KeepAlive":true}"#);
    }
    let mut other = tailnet.open_with(b, StreamOptions { keep_alive: false, ..options }).await;
    other.next().await;
    other.assert_no_pending_message(&tailnet).await;
}

#[tokio::test]
async fn looser_policy_adds_peers_and_rules() {
    let cluster = cluster();
    let set = |text: &str| Command::PutPolicy {
        text: text.into(),
        author: "test".into(),
        expected_version: None,
        restores: None,
    };
    // The policy could come from a newer release, so all peers are hidden.
    cluster.write(set("unreadable")).await.unwrap();
    let tailnet = Tailnet::on(cluster, LONG, LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let (mut client, first) = tailnet.join(a).await;
    assert!(first.get("Peers").is_none());
    assert_eq!(first["PacketFilters"]["base"], json!([]));
    assert_eq!(first["UserProfiles"].as_array().unwrap().len(), 1);
    tailnet.rename(b, "hidden").await;
    tailnet.hub.update(NodeUpdate { endpoints: Some(vec![endpoint(1)]), ..tailnet.update(b) }).await.unwrap();
    client.assert_no_pending_message(&tailnet).await;

    tailnet.write(set("{}")).await;
    let message = client.next().await;
    assert_eq!(keys(&message), ["DNSConfig", "PacketFilters", "PeersChanged"]);
    assert_eq!(message["PeersChanged"][0]["Name"], "hidden.example.net.");
    client.assert_no_pending_message(&tailnet).await;
}

#[tokio::test]
async fn stricter_policy_removes_only_hidden_peers() {
    let tailnet = Tailnet::on(cluster(), LONG, LONG).await;
    let (a, b, c) = (tailnet.node("a").await, tailnet.node("b").await, tailnet.node("c").await);
    let ip = |node: NodeId| tailnet.cluster.view().node(node).unwrap().ipv4.unwrap().to_string();
    let (mut at_b, first) = tailnet.join(b).await;
    assert_eq!(first["Peers"].as_array().unwrap().len(), 2);
    let (mut at_a, _) = tailnet.join(a).await;
    assert_eq!(at_b.next().await["PeersChangedPatch"][0]["NodeID"], a.0, "node a came online");

    let rule = |from: NodeId, to: NodeId| {
        format!(r#"{{"action": "accept", "src": ["{}"], "dst": ["{}:22"]}}"#, ip(from), ip(to))
    };
    let set = |rules: &str| Command::PutPolicy {
        text: format!(r#"{{"acls": [{rules}]}}"#),
        author: "test".into(),
        expected_version: None,
        restores: None,
    };
    tailnet.write(set(&rule(a, b))).await;
    let message = at_a.next().await;
    assert_eq!(message["PeersRemoved"], json!([c.0]));
    assert_eq!(message["PacketFilters"]["base"], json!([]));
    let message = at_b.next().await;
    assert_eq!(message["PeersRemoved"], json!([c.0]));
    assert_eq!(message["PacketFilters"]["base"][0]["SrcIPs"], json!([ip(a)]));

    // A rule between other nodes doesn't affect them.
    tailnet.write(set(&format!("{}, {}", rule(a, b), rule(c, c)))).await;
    tailnet.derp_map.send_modify(|map| {
        let mut new = DerpMap::clone(map);
        new.regions.insert(7, Default::default());
        *map = Arc::new(new);
    });
    for client in [&mut at_a, &mut at_b] {
        let message = client.next().await;
        let next = keys(&message);
        // The DERP map update may also carry the unchanged DNS configuration.
        assert!(next.iter().all(|key| ["DERPMap", "DNSConfig"].contains(key)), "{next:?}");
    }
}

#[tokio::test]
async fn only_settings_that_affect_names_resend_the_map() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, _) = (tailnet.node("a").await, tailnet.node("b").await);
    let (mut client, _) = tailnet.join(a).await;
    let edit = async |change: fn(&mut Settings)| {
        let view = tailnet.cluster.view();
        let before = Settings::clone(view.settings().unwrap());
        let mut after = before.clone();
        change(&mut after);
        let (version, core) = (view.settings_version(), Some(Box::new(CoreChange { before, after })));
        let (values, removed_nameservers) = Default::default();
        let edit = SettingsEdit { version, values, core, removed_nameservers, omitted_admins: None };
        tailnet.write(Command::EditSettings { edit }).await;
    };
    edit(|settings| settings.node_expiry = Settings::DEFAULT_NODE_EXPIRY).await;
    edit(|settings| settings.ephemeral_timeout *= 2).await;
    edit(|settings| settings.allocation = Allocation::Random).await;
    tailnet.rename(a, "renamed").await;
    let message = client.next().await;
    assert!(message["Node"]["Name"] == "renamed.example.net." && message.get("Peers").is_none(), "{message}");
    edit(|settings| settings.base_domain = "example.org".into()).await;
    assert_eq!(client.next().await["Peers"][0]["Name"], "b.example.org.");
}
