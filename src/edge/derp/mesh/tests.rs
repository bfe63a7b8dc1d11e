use super::*;
use crate::frame::{self, kind};
use crate::handshake::ClientInfo;
use crate::registry::{ContactedPeers, RelayClient};
use crate::{Bootstrap, Options, admit_all};
use bytes::Bytes;
use quorumscale_tailcfg::PrivateKey;

const REVOKED: u8 = 9;

fn relay() -> Relay {
    let bootstrap = Bootstrap::new("example.com", Vec::new);
    Relay::new(Options {
        key: PrivateKey::generate(),
        admit: admit_all(),
        bootstrap,
        max_clients: 10,
        max_handshakes: 10,
    })
}

fn link(from: &Relay, to: &Relay, id: u64) {
    let (from, (near, far)) = (from.clone(), tokio::io::duplex(4096));
    tokio::spawn(async move { outgoing::serve(&from, ReplicaId(id), near).await });
    tokio::spawn(incoming::serve(to.clone(), far, quorumscale_util::timer_coalescing::Metronome::start(), |key| {
        key.0[0] != REVOKED
    }));
}

fn connect(relay: &Relay, key: u8) -> Arc<RelayClient> {
    let info = ClientInfo { can_ack_pings: true, ..ClientInfo::default() };
    relay
        .inner
        .registry
        .add(NodeKey([key; 32]), quorumscale_state::TailnetId::DEFAULT, [127, 0, 0, 1].into(), info)
        .unwrap()
}

fn packet(from: u8, len: usize) -> Bytes {
    frame::frame(kind::RECV_PACKET, &[&[from; 32], &vec![7; len]])
}

async fn until(condition: impl Fn() -> bool) {
    let wait = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(Duration::from_secs(30), wait).await.unwrap();
}

#[tokio::test]
async fn forwards_packets_of_senders_with_access_while_the_client_is_connected() {
    let (near, far) = (relay(), relay());
    let (routes, client) = (&near.inner.routes, connect(&far, 2));
    link(&near, &far, 2);
    until(|| routes.relays_of(&client.key) == [ReplicaId(2)]).await;
    let packets = [packet(REVOKED, 1), packet(1, 0), packet(1, frame::MAX_PACKET)];
    packets.iter().for_each(|packet| assert_eq!(routes.forward(&client.key, packet), Some(0)));
    until(|| client.outbox.len() >= 2).await;
    assert_eq!(client.outbox.take_now(), packets[1..]);
    assert_eq!((relay_users(&far).len(), relay_users(&far).len()), (1, 0));

    far.inner.registry.remove(&client, ContactedPeers::default());
    until(|| routes.forward(&client.key, &packets[1]).is_none()).await;
}

#[tokio::test]
async fn third_relay_bridges_a_broken_link() {
    let (near, middle, far) = (relay(), relay(), relay());
    link(&near, &middle, 2);
    link(&middle, &far, 3);
    let client = connect(&far, 2);
    until(|| !middle.inner.routes.relays_of(&client.key).is_empty()).await;
    near.inner.routes.expect(vec![ReplicaId(2)]);
    assert_eq!(near.inner.routes.detour(&client.key, &packet(1, 10)), None);
    near.inner.routes.expect(vec![ReplicaId(2), ReplicaId(3)]);
    assert_eq!(near.inner.routes.detour(&client.key, &packet(1, 10)), Some(0));
    assert_eq!(client.outbox.take().await, [packet(1, 10)]);
}

#[tokio::test]
async fn key_on_two_relays_keeps_only_connections_that_respond() {
    let (near, far) = (relay(), relay());
    let (alive, dead) = (connect(&near, 1), connect(&near, 2));
    link(&near, &far, 2);
    connect(&far, 1);
    assert_eq!(alive.outbox.take().await[0][0], kind::PING);
    near.inner.registry.mark_active(&alive);
    connect(&far, 2);
    until(|| dead.close.is_cancelled()).await;
    assert!(!alive.close.is_cancelled());
}

#[tokio::test]
async fn malformed_messages_close_the_link() {
    for len in [0, 63, frame::MAX_PACKET + 65] {
        assert!(wire::read(&mut &frame::frame(wire::PACKET, &[&vec![0; len]])[..]).await.is_err());
    }
}
