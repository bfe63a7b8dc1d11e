//! The relay keeps tailnets apart.

use super::revocation::{cluster, log_in};
use super::*;
use quorumscale_cluster::Cluster;
#[allow(clippy::disallowed_types, reason = "sets up several tailnets")]
use quorumscale_cluster::tailnets::OpenTailnets;
use quorumscale_state::tailnets::{NewTailnet, Quotas, TailnetEdit};
use quorumscale_state::{Command, Owner, SecretHash, TailnetId};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Creates a tailnet with one node, which may relay 1 Mbit/s.
async fn host(root: &Cluster, key: NodeKey) {
    let new = NewTailnet {
        name: "acme".into(),
        display_name: String::new(),
        domain: "acme.internal".into(),
        quotas: Quotas { relay_mbit_per_second: 1, ..Quotas::default() },
        seed: 0,
        sealed_key: String::new(),
        client: None,
    };
    root.submit(Default::default(), Command::Tailnet(TailnetEdit::Create(Box::new(new)))).await.unwrap();
    let auth_key = Command::CreatePreAuthKey {
        prefix: "key3".into(),
        hash: SecretHash::of("secret"),
        owner: Owner::Tags(["tag:server".parse().unwrap()].into()),
        reusable: false,
        ephemeral: false,
        expiration: None,
        note: Default::default(),
        preapproved: false,
    };
    let hosted = root.tailnets().unwrap().open(TailnetId(TailnetId::HOSTED.start));
    for command in [auth_key, log_in(3, key)] {
        hosted.write(command).await.unwrap();
    }
}

#[tokio::test]
async fn packets_cross_only_through_a_share_and_within_the_quota() {
    let keys = [(); 3].map(|()| PrivateKey::generate());
    let public = keys.each_ref().map(|key| NodeKey(key.public()));
    let cluster = cluster([public[0], public[1]]).await;
    host(&cluster, public[2]).await;
    let (server, is_shared) = (Server::start(verify_against(&cluster)).await, Arc::new(AtomicBool::new(false)));
    let shared = is_shared.clone();
    crate::separate_tailnets(&server.relay, cluster.clone(), move |_, _| shared.load(Ordering::Relaxed));
    let [own, neighbor, foreign] = keys.map(|key| server.client_with(key));
    let (mut own, mut neighbor, mut foreign) = (own.await, neighbor.await, foreign.await);

    foreign.send(&own.key, b"dropped").await;
    foreign.sync().await;
    own.send(&foreign.key, b"dropped").await;
    own.sync().await;
    is_shared.store(true, Ordering::Relaxed);
    foreign.send(&own.key, b"shared").await;
    assert_eq!(own.recv_packet().await.1, b"shared");
    own.send(&foreign.key, b"reply").await;
    assert_eq!(foreign.recv_packet().await.1, b"reply");

    // Each packet takes half a second of the quota.
    const PACKETS: usize = 30;
    for _ in 0..PACKETS {
        foreign.send(&own.key, &[0; 62_500]).await;
    }
    foreign.sync().await;
    neighbor.send(&own.key, b"last").await;
    let mut received = 0;
    while own.recv_packet().await.1 != b"last" {
        received += 1;
    }
    assert!((1..PACKETS).contains(&received), "{received}");
}
