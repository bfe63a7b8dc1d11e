//! Tests sessions and online status.

use super::*;
use quorumscale_cluster::{Unavailable, WriteError};
use serde_json::json;

#[tokio::test]
async fn online_from_first_message_until_grace_ends() {
    let tailnet = Tailnet::new(Duration::from_millis(1)).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let (mut of_a, _) = tailnet.join(a).await;
    let (of_b, first) = tailnet.join(b).await;
    assert!(tailnet.cluster.view().is_online(b));
    assert_eq!(first["Peers"][0]["Online"], true);
    assert_eq!(of_a.next().await, json!({ "PeersChangedPatch": [{ "NodeID": b.0, "Online": true }] }));
    drop(of_b);
    let message = of_a.next().await;
    assert_eq!(message["PeersChangedPatch"][0]["Online"], false);
    assert!(message["PeersChangedPatch"][0]["LastSeen"].is_string());
}

#[tokio::test]
async fn quick_reconnect_is_invisible_to_peers() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let (of_b, _) = tailnet.join(b).await;
    let (mut of_a, _) = tailnet.join(a).await;
    let before = tailnet.wait_for_sessions(b, |sessions| sessions.len() == 1).await;
    drop(of_b);
    let _of_b = tailnet.join(b).await;
    // The old session closes as soon as the new one opens, with no grace period.
    tailnet.wait_for_sessions(b, |sessions| sessions.len() == 1 && sessions != before).await;
    of_a.assert_no_pending_message(&tailnet).await;
}

#[tokio::test]
async fn new_stream_replaces_old_after_first_message() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let (mut first, _) = tailnet.join(a).await;
    let mut second = tailnet.open(a).await;
    first.assert_no_pending_message(&tailnet).await;
    assert_eq!(tailnet.hub.streams(), 2);
    second.next().await;
    assert!(first.try_next().await.is_none());
    assert_eq!(tailnet.hub.streams(), 1);
    // The first stream's session closes even though the stream was not dropped.
    tailnet.wait_for_sessions(a, |sessions| sessions.len() == 1).await;
    second.next().await; // The DERP map, which changed before its first message was read.
    second.assert_no_pending_message(&tailnet).await;
}

#[tokio::test]
async fn wrongly_closed_session_is_reopened() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let (_client, _) = tailnet.join(a).await;
    let before = tailnet.wait_for_sessions(a, |sessions| sessions.len() == 1).await;
    let (replica, incarnation) = (tailnet.cluster.id(), tailnet.cluster.incarnation());
    tailnet.write(Command::CloseSessionsOf { replica, incarnation }).await;
    tailnet.wait_for_sessions(a, |sessions| sessions.len() == 1 && sessions != before).await;
    assert_eq!(tailnet.hub.streams(), 1);
}

#[tokio::test]
async fn reopened_session_closes_with_stream() {
    let tailnet = Tailnet::new(Duration::from_millis(1)).await;
    let a = tailnet.node("a").await;
    let (client, _) = tailnet.join(a).await;
    let before = tailnet.wait_for_sessions(a, |sessions| sessions.len() == 1).await;
    let (replica, incarnation) = (tailnet.cluster.id(), tailnet.cluster.incarnation());
    tailnet.write(Command::CloseSessionsOf { replica, incarnation }).await;
    tailnet.wait_for_sessions(a, |sessions| sessions.len() == 1 && sessions != before).await;
    drop(client);
    tailnet.wait_for_sessions(a, |sessions| sessions.is_empty()).await;
}

#[tokio::test]
async fn poll_with_wrong_key_leaves_no_trace() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let update = NodeUpdate { node_key: NodeKey(bytes(9, 9)), ..tailnet.update(a) };
    let options = StreamOptions::new(CapVer(142));
    let refused = tailnet.hub.open(update, options, ClientActivity::default(), None).await.err();
    assert!(matches!(refused, Some(WriteError::Refused(Refused::NodeKeyUnknown))), "{refused:?}");
    assert_eq!(tailnet.hub.streams(), 0);
    assert!(!tailnet.cluster.view().is_online(a));
}

#[tokio::test]
async fn concurrent_opens_share_one_command() {
    let tailnet = Tailnet::new(LONG).await;
    let mut nodes = Vec::new();
    for n in 0..50 {
        nodes.push(tailnet.node(&format!("n{n}")).await);
    }
    let before = tailnet.cluster.view().index();
    let clients = futures::future::join_all(nodes.iter().map(|id| tailnet.open(*id))).await;
    assert_eq!(clients.len(), 50);
    let commands = tailnet.cluster.view().index() - before;
    assert!(commands <= 2, "{commands} commands");
    assert!(nodes.iter().all(|id| tailnet.cluster.view().is_online(*id)));
}

#[tokio::test]
async fn quorum_loss_ends_and_rejects_streams() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let (mut client, _) = tailnet.join(a).await;
    tailnet.cluster.set_quorum(false);
    assert!(client.try_next().await.is_none());
    let options = StreamOptions::new(CapVer(142));
    let refused = tailnet.hub.open(tailnet.update(a), options, ClientActivity::default(), None).await.err();
    assert!(matches!(refused, Some(WriteError::Unavailable(Unavailable::NoQuorum))), "{refused:?}");
    tailnet.cluster.set_quorum(true);
    let before = tailnet.wait_for_sessions(a, |sessions| sessions.len() == 1).await;
    let (mut client, _) = tailnet.join(a).await;
    client.assert_no_pending_message(&tailnet).await;
    // The session couldn't be closed without a quorum, so it is closed now.
    tailnet.wait_for_sessions(a, |sessions| sessions.len() == 1 && sessions != before).await;
}

#[tokio::test]
async fn grace_excludes_time_without_quorum() {
    let grace = Duration::from_secs(2);
    let tailnet = Tailnet::new(grace).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let (mut of_a, _) = tailnet.join(a).await;
    tailnet.cluster.set_quorum(false);
    assert!(of_a.try_next().await.is_none());
    drop(of_a);
    tokio::time::sleep(grace * 2).await;
    tailnet.cluster.set_quorum(true);
    let back = std::time::Instant::now();
    let (mut of_b, first) = tailnet.join(b).await;
    assert_eq!(first["Peers"][0]["Online"], true, "the grace period restarts when quorum returns");
    assert_eq!(of_b.next().await["PeersChangedPatch"][0]["Online"], false);
    assert!(back.elapsed() >= grace, "{:?}", back.elapsed());
}

#[tokio::test]
async fn drain_ends_and_rejects_streams() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    let (mut of_a, _) = tailnet.join(a).await;
    let (mut of_b, _) = tailnet.join(b).await;
    let read_to_end = async {
        while of_a.try_next().await.is_some() {}
        while of_b.try_next().await.is_some() {}
        drop((of_a, of_b));
    };
    tokio::join!(tailnet.hub.drain(Duration::from_millis(2)), read_to_end);
    assert_eq!(tailnet.hub.streams(), 0);
    let options = StreamOptions::new(CapVer(142));
    let refused = tailnet.hub.open(tailnet.update(a), options, ClientActivity::default(), None).await.err();
    assert!(matches!(refused, Some(WriteError::Unavailable(Unavailable::Stopping))), "{refused:?}");
}

#[tokio::test]
async fn drain_spreads_streams_over_two_seconds() {
    const STREAMS: usize = 1000;
    let tailnet = Tailnet::new(LONG).await;
    let options = StreamOptions { omit_peers: true, ..StreamOptions::new(CapVer(142)) };
    let mut nodes = Vec::new();
    for n in 0..STREAMS {
        nodes.push(tailnet.node(&format!("n{n}")).await);
    }
    let clients = futures::future::join_all(nodes.iter().map(|id| tailnet.open_with(*id, options))).await;
    assert_eq!(tailnet.hub.streams(), STREAMS);
    let started = std::time::Instant::now();
    let mut readers = tokio::task::JoinSet::new();
    for mut client in clients {
        readers.spawn(async move {
            while client.try_next().await.is_some() {}
            started.elapsed()
        });
    }
    tailnet.hub.drain(Duration::from_secs(2)).await;
    let took = started.elapsed();
    let mut ends = readers.join_all().await;
    ends.sort();
    assert!(took < Duration::from_secs(25), "draining took {took:?}");
    let spread = ends[STREAMS * 9 / 10] - ends[STREAMS / 10];
    assert!(spread >= Duration::from_secs(1), "most streams closed within only {spread:?}");
}

#[tokio::test]
async fn lite_update_applies_and_keeps_stream() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let (mut client, _) = tailnet.join(a).await;
    let update = NodeUpdate {
        disco_key: Some(disco(1)),
        endpoints: Some(vec![endpoint(1)]),
        hostinfo: Some(Hostinfo { json: r#"{"Hostname":"a","OS":"linux","App":"x"}"#.into(), ..hostinfo("a") }),
        ..tailnet.update(a)
    };
    tailnet.hub.update(update).await.unwrap();
    assert_eq!(tailnet.cluster.view().node(a).unwrap().disco_key, Some(disco(1)));
    client.assert_no_pending_message(&tailnet).await;
}

#[tokio::test]
async fn canceled_lite_update_is_not_applied() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let cancelled = NodeUpdate { disco_key: Some(disco(1)), ..tailnet.update(a) };
    let mut future = Box::pin(tailnet.hub.update(cancelled));
    assert!(futures::poll!(&mut future).is_pending());
    drop(future);
    tailnet.hub.update(NodeUpdate { endpoints: Some(vec![endpoint(1)]), ..tailnet.update(a) }).await.unwrap();
    let node = tailnet.cluster.view().node(a).unwrap().clone();
    assert_eq!((node.disco_key, node.endpoints.clone()), (None, vec![endpoint(1)]));
}

#[tokio::test]
async fn restarted_replica_serves_once_announced() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let now = replica(tailnet.cluster.id().0, &tailnet.cluster);
    tailnet.write(Command::ReplicaUp(Replica { incarnation: now.incarnation ^ 1, ..now.clone() })).await;
    let mut opening = Box::pin(tailnet.open(a));
    assert!(futures::poll!(&mut opening).is_pending());
    tailnet.write(Command::ReplicaUp(now)).await;
    let mut client = opening.await;
    assert_eq!(client.next().await["Node"]["ID"], a.0);
}
