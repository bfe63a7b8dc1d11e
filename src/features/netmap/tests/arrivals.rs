//! Tests many nodes that come online at once.

use super::*;
use crate::arrivals::{Arrivals, CROWD, NEW_NODE, STREAMS_PER_STEP};
use crate::distribute::{ChangedNodes, Distributed};
use std::collections::BTreeSet;

async fn nodes(tailnet: &Tailnet, prefix: &str, count: usize) -> Vec<NodeId> {
    let mut nodes = Vec::new();
    for n in 0..count {
        nodes.push(tailnet.node(&format!("{prefix}{n}")).await);
    }
    nodes
}

async fn connect_elsewhere(tailnet: &Tailnet, nodes: &[NodeId]) {
    let open = |&node: &NodeId| {
        let session = SessionId { node, replica: ReplicaId(2), incarnation: 2, number: node.0 };
        ClientReport::Open { session, update: NodeUpdate { disco_key: Some(disco(node.0)), ..tailnet.update(node) } }
    };
    tailnet.write(Command::Report(nodes.iter().map(open).collect())).await;
}

fn distributed(tailnet: &Tailnet) -> Distributed {
    Distributed::of(&tailnet.hub.inner.policies, tailnet.cluster.view())
}

#[tokio::test]
async fn only_a_crowd_of_arrivals_on_a_large_replica_waits() {
    let (tailnet, arrivals) = (Tailnet::new(LONG).await, Arrivals::default());
    let (crowd, other) = (nodes(&tailnet, "n", CROWD).await, [tailnet.node("other").await]);
    tailnet.cluster.set_clock(Time::now() + 2 * NEW_NODE);
    let new = [tailnet.node("new").await];
    connect_elsewhere(&tailnet, &[&crowd[..], &new].concat()).await;
    let sent = |nodes: &[NodeId], change: NodeChange, streams: usize| {
        let mut nodes: ChangedNodes = nodes.iter().map(|id| (*id, (change, 1))).collect();
        arrivals.defer(&mut nodes, &distributed(&tailnet), streams);
        nodes.into_values().map(|(change, _)| change).collect::<Vec<_>>()
    };
    let (none, many) = (NodeChange::default(), STREAMS_PER_STEP + 1);
    let (online, roamed) = (NodeChange { online: true, ..none }, NodeChange { endpoints: true, ..none });
    assert_eq!(sent(&crowd, online, STREAMS_PER_STEP).len(), CROWD);
    assert_eq!(sent(&crowd[1..], online, many).len(), CROWD - 1);
    assert_eq!(sent(&crowd, online, many), []);

    assert_eq!(sent(&crowd[..1], roamed, many), []);
    assert_eq!(sent(&new, online, many), [online]);
    assert_eq!(sent(&other, roamed, many), [roamed]);
    assert_eq!(sent(&other, online, many), [online], "the node went offline");
    let with_earlier = NodeChange { key: true, online: true, ..roamed };
    assert_eq!(sent(&crowd[..1], NodeChange { key: true, ..none }, many), [with_earlier]);
}

#[tokio::test]
async fn infrastructure_never_waits() {
    let tailnet = Tailnet::new(LONG).await;
    let policy = serde_json::json!({
        "tagOwners": {"tag:recorder": [], "tag:server": []},
        "ssh": [{
            "action": "accept", "src": ["autogroup:member"], "dst": ["tag:server"], "users": ["root"],
            "recorder": ["tag:recorder"],
        }],
    });
    tailnet
        .write(Command::PutPolicy {
            text: policy.to_string(),
            author: String::new(),
            expected_version: None,
            restores: None,
        })
        .await;
    let tagged = |tag: &str| Owner::Tags([tag.parse().unwrap()].into());
    let (router, relay) = (tailnet.node("router").await, tailnet.node("relay").await);
    let recorder = tailnet.node_of(tagged("tag:recorder"), "recorder").await;
    let mut all = nodes(&tailnet, "n", CROWD).await;
    all.extend([router, relay, recorder, tailnet.node_of(tagged("tag:server"), "server").await]);
    tailnet.write(Command::SetApprovedRoutes { id: router, routes: ["10.1.0.0/24".parse().unwrap()].into() }).await;
    tailnet.cluster.set_clock(Time::now() + 2 * NEW_NODE);
    connect_elsewhere(&tailnet, &all).await;
    let hostinfo = Some(Hostinfo { json: r#"{"PeerRelay":true}"#.into(), ..hostinfo("relay") });
    tailnet.write(Command::Report(vec![ClientReport::Update(NodeUpdate { hostinfo, ..tailnet.update(relay) })])).await;

    let online = NodeChange { online: true, ..NodeChange::default() };
    let mut changes: ChangedNodes = all.iter().map(|id| (*id, (online, 1))).collect();
    Arrivals::default().defer(&mut changes, &distributed(&tailnet), STREAMS_PER_STEP + 1);
    assert_eq!(changes.into_keys().collect::<Vec<_>>(), [router, relay, recorder]);
}

#[tokio::test]
async fn every_stream_receives_every_arrival() {
    let tailnet = Tailnet::new(LONG).await;
    let viewers = nodes(&tailnet, "viewer", STREAMS_PER_STEP + 1).await;
    let crowd = nodes(&tailnet, "n", 2 * CROWD + 1).await;
    let join = async |id: &NodeId| {
        let mut client = tailnet.open(*id).await;
        while client.read().await.unwrap() == br#"{"KeepAlive":true}"# {}
        client
    };
    let clients = futures::future::join_all(viewers.iter().map(join)).await;
    tailnet.cluster.set_clock(Time::now() + 2 * NEW_NODE);
    for nodes in crowd.chunks(CROWD) {
        connect_elsewhere(&tailnet, nodes).await;
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    for mut client in clients {
        let mut missing: BTreeSet<u64> = crowd.iter().map(|id| id.0).collect();
        while !missing.is_empty() {
            for patch in client.next().await["PeersChangedPatch"].as_array().into_iter().flatten() {
                if patch["Online"] == true && patch["DiscoKey"].is_string() {
                    missing.remove(&patch["NodeID"].as_u64().unwrap());
                }
            }
        }
    }
}
