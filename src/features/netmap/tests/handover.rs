//! Tests clients that move between replicas.

use super::*;
use crate::handover::{IN_TRANSIT, hand_over};
use futures::FutureExt;

async fn connect_elsewhere(tailnet: &Tailnet, node: NodeId) {
    let session = SessionId { node, replica: ReplicaId(2), incarnation: 2, number: node.0 };
    tailnet.write(Command::Report(vec![ClientReport::Open { session, update: tailnet.update(node) }])).await;
}

#[tokio::test]
async fn handover_waits_for_clients_to_arrive() {
    let (tailnet, mut clients) = (Tailnet::new(LONG).await, Vec::new());
    for n in 0..IN_TRANSIT + 10 {
        let node = tailnet.node(&format!("n{n}")).await;
        clients.push((node, tailnet.open(node).await));
    }
    let hubs = [tailnet.hub.clone()];
    hand_over(&hubs, LONG).await;
    assert_eq!(tailnet.hub.streams(), clients.len(), "the clients have nowhere to go");

    tailnet.write(Command::ReplicaUp(replica(2, &tailnet.cluster))).await;
    let mut handover = std::pin::pin!(hand_over(&hubs, LONG));
    assert!(handover.as_mut().now_or_never().is_none());
    assert_eq!(tailnet.hub.streams(), 10);
    for (node, _) in &clients {
        connect_elsewhere(&tailnet, *node).await;
    }
    handover.await;
    assert_eq!(tailnet.hub.streams(), 0);
}

#[tokio::test]
async fn handover_stops_if_few_clients_arrive() {
    let (tailnet, mut nodes) = (Tailnet::new(LONG).await, Vec::new());
    for n in 0..15 * IN_TRANSIT {
        nodes.push(tailnet.node(&format!("n{n}")).await);
    }
    let clients = futures::future::join_all(nodes.iter().map(|node| tailnet.open(*node))).await;
    tailnet.write(Command::ReplicaUp(replica(2, &tailnet.cluster))).await;
    for node in nodes.iter().step_by(IN_TRANSIT / 2) {
        connect_elsewhere(&tailnet, *node).await;
    }
    tokio::time::pause();
    hand_over(std::slice::from_ref(&tailnet.hub), LONG).await;
    assert!((1..clients.len() - IN_TRANSIT).contains(&tailnet.hub.streams()), "{}", tailnet.hub.streams());
}

#[tokio::test]
async fn new_client_skips_the_queue_of_a_failover() {
    let tailnet = Tailnet::new(LONG).await;
    let (displaced, new) = (tailnet.node("displaced").await, tailnet.node("new").await);
    tailnet.write(Command::ReplicaUp(replica(2, &tailnet.cluster))).await;
    connect_elsewhere(&tailnet, displaced).await;
    tailnet.write(Command::SetStanding { replica: ReplicaId(2), incarnation: 2, standing: Standing::Away }).await;
    tailnet.hub.inner.full_maps.storm.simulate(LONG);
    let mut has_map = Vec::new();
    for node in [displaced, new] {
        let first = tailnet.open(node).await.read().now_or_never().flatten();
        has_map.push(first.is_some_and(|json| json != br#"{"KeepAlive":true}"#));
    }
    assert_eq!(has_map, [false, true]);
}
