//! Tests the leader's scheduled work across leader changes. Unlike the rest of this crate, these tests run in real
//! time.

use quorumscale_cluster::testing::{TestReplicas, create, eventually};
use quorumscale_cluster::{Cluster, FeedEvent, Options};
use quorumscale_controllers::leader_tasks;
use quorumscale_state::{
    AuthId, Change, ClientReport, Command, Done, Expiry, LoginDecision, NodeId, NodeUpdate, Owner, PendingLogin,
    Registration, SecretHash, SessionId, Time, UserId,
};
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// Registers a node owned by alice (user 1).
async fn register(cluster: &Cluster, number: u8, ephemeral: bool) -> NodeId {
    let prefix = format!("{number:012x}");
    let hash = SecretHash::of(&prefix);
    let owner = Owner::User(UserId(1));
    let key = Command::CreatePreAuthKey {
        prefix: prefix.clone(),
        hash,
        owner,
        reusable: false,
        ephemeral,
        expiration: None,
        note: Default::default(),
        preapproved: false,
    };
    cluster.write(key).await.unwrap();
    let registration = Registration::new(
        MachineKey([number; 32]),
        NodeKey([number; 32]),
        Hostinfo { hostname: format!("n{number}"), ..Hostinfo::default() },
        CapVer(142),
    );
    match cluster.write(Command::RegisterWithKey { prefix, hash, registration }).await.unwrap() {
        Done::Node(id) => id,
        other => panic!("expected a node: {other:?}"),
    }
}

async fn poll(cluster: &Cluster, node: NodeId, number: u64) -> SessionId {
    let node_key = cluster.linearizable().await.unwrap().node(node).unwrap().node_key;
    let update = NodeUpdate { node, node_key, cap_ver: CapVer(142), disco_key: None, endpoints: None, hostinfo: None };
    let session = SessionId { node, replica: cluster.id(), incarnation: cluster.incarnation(), number };
    cluster.write(Command::Report(vec![ClientReport::Open { session, update }])).await.unwrap();
    session
}

fn pending_login(created: Time, deadline: Time) -> PendingLogin {
    PendingLogin {
        id: AuthId::generate(),
        machine_key: MachineKey([9; 32]),
        node_key: NodeKey([9; 32]),
        hostinfo: Hostinfo::default(),
        cap_ver: CapVer(142),
        expiry: None,
        source: "192.0.2.1".parse().unwrap(),
        created,
        deadline,
        verdict: LoginDecision::Waiting,
        ephemeral: false,
        lock: Default::default(),
    }
}

/// Collects all changes that one replica applies from now on.
fn count(cluster: &Cluster) -> Arc<std::sync::Mutex<Vec<Change>>> {
    let (seen, mut batches) = (Arc::<std::sync::Mutex<Vec<Change>>>::default(), cluster.changes());
    let sink = seen.clone();
    tokio::spawn(async move {
        while let Some(FeedEvent::Batch(batch)) = batches.recv().await {
            sink.lock().unwrap().extend(batch.changes.iter().cloned());
        }
    });
    seen
}

#[tokio::test(flavor = "multi_thread")]
async fn scheduled_work_runs_once_across_leader_changes() {
    let replicas =
        TestReplicas::three_with(|options| options.settings.ephemeral_timeout = Duration::from_secs(8)).await;
    replicas.announce().await;
    let stop = CancellationToken::new();
    for id in [1, 2, 3] {
        tokio::spawn(leader_tasks::run(replicas.at(id).clone(), Duration::from_secs(2), stop.clone()));
    }
    create(replicas.at(1), "alice").await;
    let (ephemeral, expiring, online) = (
        register(replicas.at(1), 1, true).await,
        register(replicas.at(2), 2, false).await,
        register(replicas.at(3), 3, true).await,
    );
    let session = poll(replicas.at(1), ephemeral, 1).await;
    let _held = poll(replicas.at(3), online, 2).await;
    let started_at = Time::now();
    replicas.at(1).write(Command::Report(vec![ClientReport::Close { session }])).await.unwrap();
    let login = pending_login(started_at, started_at + Duration::from_secs(6));
    let login_id = login.id.clone();
    replicas.at(3).write(Command::StartLogin(login)).await.unwrap();
    let expiry = Expiry::At(started_at + Duration::from_secs(5));
    replicas.at(2).write(Command::SetNodeExpiry { id: expiring, expiry }).await.unwrap();
    replicas.at(1).linearizable().await.unwrap();
    let seen = count(replicas.at(1));
    // Transfer leadership about once a second, including around the times when work is due.
    while Time::now() < started_at + Duration::from_secs(12) {
        let leader = replicas.leader_of(&[1, 2, 3]).await;
        let _ = replicas.at(leader).transfer_leader(None).await;
        tokio::time::sleep(Duration::from_millis(700)).await;
        let (view, now) = (replicas.at(2).view(), Time::now());
        assert!(now >= started_at + Duration::from_secs(5) || !view.node(expiring).unwrap().expired, "too early");
        assert!(now >= started_at + Duration::from_secs(8) || view.node(ephemeral).is_some(), "too early");
    }
    eventually("all scheduled work is done", || {
        let view = replicas.at(1).view();
        let is_forgotten = view.login(&login_id).is_none();
        is_forgotten && view.node(ephemeral).is_none() && view.node(expiring).unwrap().expired
    })
    .await;
    let late = Time::now().0 - started_at.0;
    assert!(late < 8000 + 5 * 5000, "the last task was due after 8 s, but ran after {late} ms");
    let seen = seen.lock().unwrap().clone();
    let removed = |node: NodeId| seen.iter().filter(|change| **change == Change::NodeRemoved(node)).count();
    let expired =
        seen.iter().filter(|c| matches!(c, Change::NodeChanged { node, what } if *node == expiring && what.key));
    let forgotten = seen.iter().filter(|change| **change == Change::LoginDecided(login_id.clone())).count();
    assert_eq!(forgotten, 1, "{seen:?}");
    assert_eq!((removed(ephemeral), removed(online), expired.count()), (1, 0, 1), "{seen:?}");
    assert!(replicas.at(2).view().is_online(online), "the stream survives leader changes");
    stop.cancel();
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_goes_offline_after_grace_and_outage_is_not_inactivity() {
    let timeout = Duration::from_secs(6);
    let change = move |options: &mut Options| options.settings.ephemeral_timeout = timeout;
    let mut replicas = TestReplicas::three_with(change).await;
    replicas.announce().await;
    let grace = Duration::from_secs(3);
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let (dies, stays) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let stop = CancellationToken::new();
    for id in [leader, stays] {
        tokio::spawn(leader_tasks::run(replicas.at(id).clone(), grace, stop.clone()));
    }
    create(replicas.at(1), "alice").await;
    let node = register(replicas.at(1), 1, true).await;
    poll(replicas.at(dies), node, 1).await;
    eventually("the node is online", || replicas.at(stays).view().is_online(node)).await;
    let started_at = Instant::now();
    replicas.stop(dies).await;
    eventually("the node is offline", || !replicas.at(stays).view().is_online(node)).await;
    let took = started_at.elapsed();
    assert!(took >= grace, "the node went offline after {took:?}, within its grace period of {grace:?}");
    assert!(took < grace + 5 * Duration::from_secs(1), "expected less than {grace:?} plus 5 s, took {took:?}");
    stop.cancel();

    // Leave the cluster without a leader for longer than the node's inactivity timeout.
    for id in [leader, stays] {
        replicas.stop(id).await;
    }
    tokio::time::sleep(timeout * 2 + Duration::from_secs(2)).await;
    let started = [leader, stays].map(|id| {
        let mut options = replicas.options(id);
        change(&mut options);
        Cluster::start(options)
    });
    let started: Vec<Cluster> = futures::future::join_all(started).await.into_iter().map(Result::unwrap).collect();
    // Tick before starting the leader tasks, which count down the remaining time.
    started[0].write(Command::Tick).await.unwrap();
    assert!(started[0].view().node(node).is_some(), "time without a leader does not count as inactivity");
    let stop = CancellationToken::new();
    for cluster in &started {
        tokio::spawn(leader_tasks::run(cluster.clone(), grace, stop.clone()));
    }
    create(&started[0], "bob").await;
    eventually("the ephemeral node is deleted", || started[0].view().node(node).is_none()).await;
    stop.cancel();
    futures::future::join_all(started.into_iter().map(Cluster::shutdown)).await;
    replicas.stop_all().await;
}
