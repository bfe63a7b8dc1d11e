//! Tests with several pods in one process, with real sockets, TLS and disks.

mod decisions;
mod servers;

use super::client::Client;
use super::*;
use crate::keys::secret::Secrets;
use crate::store::Store;
use crate::testing::{TIMEOUT, create, eventually, record, settings, survive_fatal_errors};
use crate::{MembershipError, has_data, wire};
use quorumscale_state::Time;
use quorumscale_state::restoration::CopyStatus;
use quorumscale_state::{COMMAND_FORMAT, ReplicaId};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;
use tokio::task::JoinHandle;

/// Runs pods as a kubelet would: a pod that requests a restart is started again.
struct Pods {
    dir: tempfile::TempDir,
    addresses: PeerAddress,
    bootstrap_until: Option<Time>,
    previous_secret: bool,
    /// If set, the servers have this many entries in `cluster.servers` instead of being pods.
    listed: Option<u64>,
    running: BTreeMap<u64, RunningPod>,
}

struct RunningPod {
    cluster: watch::Receiver<Option<Cluster>>,
    waiting: watch::Receiver<Option<String>>,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl Pods {
    fn new(size: u64) -> Self {
        survive_fatal_errors();
        let (a, b): (u8, u8) = (rand::random_range(1..255), rand::random());
        let pods = Self {
            dir: tempfile::tempdir().unwrap(),
            addresses: format!("127.{a}.{b}.1{{ordinal}}:27946").parse().unwrap(),
            bootstrap_until: Some(Time::now() + Duration::from_secs(3600)),
            previous_secret: false,
            listed: None,
            running: BTreeMap::new(),
        };
        Secrets::load(&pods.path("secret"), None).unwrap();
        pods.write_size(size);
        pods
    }

    /// Starts a cluster that has the user alice. The deadline for a bootstrap has not passed.
    async fn started(size: u64) -> Self {
        Self::new(size).form(size).await
    }

    async fn form(mut self, size: u64) -> Self {
        (0..size).for_each(|ordinal| self.start(ordinal));
        self.wait_for_voters(&(1..=size).collect::<Vec<_>>()).await;
        create(&self.at(0), "alice").await;
        self
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn volume(&self, ordinal: u64) -> PathBuf {
        self.path(&format!("pod-{ordinal}"))
    }

    fn write_size(&self, size: u64) {
        std::fs::write(self.path("replicas.new"), size.to_string()).unwrap();
        std::fs::rename(self.path("replicas.new"), self.path("replicas")).unwrap();
    }

    fn options(&self, ordinal: u64) -> Options {
        let set = StatefulSet {
            ordinal,
            peer_address: self.addresses.clone(),
            replicas_path: self.path("replicas"),
            bootstrap_until: self.bootstrap_until,
        };
        let servers = self.listed.map(|count| {
            let entries: Vec<String> = (0..count).map(|n| self.addresses.of(n)).collect();
            Servers { expected: entries.len(), entries, finds_own_address: ordinal < count }
        });
        Options {
            listen_addr: Some(self.addresses.of(ordinal).parse().unwrap()),
            advertise_addr: self.addresses.of(ordinal),
            stateful_set: servers.is_none().then_some(set),
            servers,
            secret_path: self.path("secret"),
            previous_secret_path: self.previous_secret.then(|| self.path("secret.previous")),
            // Long enough for a busy machine.
            election_timeout: Duration::from_millis(600)..Duration::from_millis(1000),
            ..Options::for_tests(ReplicaId(ordinal + 1), self.volume(ordinal), settings())
        }
    }

    fn start(&mut self, ordinal: u64) {
        std::fs::create_dir_all(self.volume(ordinal)).unwrap();
        let (cluster, waiting, stop) = (watch::Sender::new(None), watch::Sender::new(None), CancellationToken::new());
        let pod = RunningPod {
            cluster: cluster.subscribe(),
            waiting: waiting.subscribe(),
            task: tokio::spawn(run_pod(self.options(ordinal), cluster, waiting, stop.clone())),
            stop,
        };
        assert!(self.running.insert(ordinal, pod).is_none());
    }

    async fn stop(&mut self, ordinal: u64) {
        let pod = self.running.remove(&ordinal).unwrap();
        pod.stop.cancel();
        pod.task.await.unwrap();
    }

    async fn stop_all(&mut self) {
        self.running.values().for_each(|pod| pod.stop.cancel());
        while let Some(ordinal) = self.running.keys().next().copied() {
            self.stop(ordinal).await;
        }
    }

    async fn lose_volume(&mut self, ordinal: u64) {
        if self.running.contains_key(&ordinal) {
            self.stop(ordinal).await;
        }
        std::fs::remove_dir_all(self.volume(ordinal)).unwrap();
    }

    fn get(&self, ordinal: u64) -> Option<Cluster> {
        self.running.get(&ordinal)?.cluster.borrow().clone()
    }

    fn at(&self, ordinal: u64) -> Cluster {
        self.get(ordinal).unwrap_or_else(|| panic!("pod {ordinal} has not started"))
    }

    /// Waits until exactly these replicas are members, and all of them vote and have announced themselves.
    async fn wait_for_voters(&self, ids: &[u64]) {
        let mut expected = ids.to_vec();
        expected.sort_unstable();
        let agrees = |id: &u64| {
            let Some(cluster) = self.get(ReplicaId(*id).pod_ordinal()) else { return false };
            let metrics = cluster.replica.node.metrics();
            let membership = metrics.membership_config.membership();
            cluster.id().0 == *id
                && *cluster.quorum().borrow()
                && cluster.view().replicas().map(|replica| replica.id.0).eq(expected.iter().copied())
                && membership.get_joint_config().iter().all(|voters| voters.iter().eq(&expected))
                && membership.non_write_voter_ids().count() == 0
        };
        eventually(&format!("the voters are {ids:?}"), || ids.iter().all(agrees)).await;
    }

    /// Waits until a pod reports this reason for waiting, and checks that it has not created a store.
    async fn wait_for_reason(&self, ordinal: u64, text: &str) {
        let has_reason = || self.running[&ordinal].waiting.borrow().as_ref().is_some_and(|it| it.contains(text));
        eventually(&format!("pod {ordinal} reports {text:?}"), has_reason).await;
        assert!(!has_data(&self.volume(ordinal)));
    }

    async fn assert_has_alice(&self, ordinal: u64) {
        create(&self.at(ordinal), &format!("u{}", rand::random::<u32>())).await;
        assert!(self.at(ordinal).view().user_by_name("alice").is_some(), "pod {ordinal} lacks the earlier data");
    }

    async fn resize(&self, size: u64, time_limit: Duration) -> Result<(), ResizeError> {
        resize(&self.addresses, &self.path("secret"), size, time_limit).await
    }

    fn client(&self, secret: &str) -> Client {
        Client::new(&Secrets::load(&self.path(secret), None).unwrap()).unwrap()
    }

    /// Claims the next ID of a stopped pod, as the pod would just before it crashes.
    async fn claim(&self, ordinal: u64, id: u64) {
        let (client, started_at) = (self.client("secret"), std::time::Instant::now());
        loop {
            let own = wire::Pod { ordinal, replicas: 3, address: self.addresses.of(ordinal), ..wire::Pod::default() };
            let survey = client.survey_pods(&self.addresses, own).await;
            if let Some(leader) = survey.leader()
                && client.claim_id(leader, ReplicaId(id)).await.is_ok()
            {
                return;
            }
            assert!(started_at.elapsed() < TIMEOUT, "ID {id} was not assigned");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    async fn leader(&self) -> u64 {
        let find = || self.running.keys().copied().find(|n| self.get(*n).is_some_and(|cluster| cluster.is_leader()));
        let mut found = None;
        eventually("a leader is elected", || {
            found = find();
            found.is_some()
        })
        .await;
        found.unwrap()
    }
}

async fn run_pod(
    options: Options,
    running: watch::Sender<Option<Cluster>>,
    waiting: watch::Sender<Option<String>>,
    stop: CancellationToken,
) {
    while !stop.is_cancelled() {
        let stopped_while_waiting = async {
            stop.cancelled().await;
            waiting.subscribe().wait_for(Option::is_some).await.map(drop).unwrap();
        };
        let cluster = tokio::select! {
            cluster = Cluster::start_waiting(options.clone(), &waiting) => cluster.unwrap(),
            () = stopped_while_waiting => return,
        };
        running.send_replace(Some(cluster.clone()));
        let restart = cluster.restart_requested();
        tokio::select! {
            () = restart.cancelled() => {}
            () = stop.cancelled() => {}
            () = announce(&cluster) => {}
        }
        running.send_replace(None);
        cluster.shutdown().await;
    }
}

/// Writes the replica's record, as a server does. Never returns.
async fn announce(cluster: &Cluster) {
    let up = record(cluster.id().0, cluster.incarnation(), "test", COMMAND_FORMAT);
    while cluster.view().settings().is_none() || cluster.write(up.clone()).await.is_err() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    std::future::pending().await
}

#[tokio::test(flavor = "multi_thread")]
async fn each_pod_rejoins_after_losing_its_volume() {
    let mut pods = Pods::started(3).await;
    for (ordinal, voters) in [(0, [11, 2, 3]), (1, [11, 12, 3]), (2, [11, 12, 13]), (0, [21, 12, 13])] {
        pods.lose_volume(ordinal).await;
        pods.start(ordinal);
        pods.wait_for_voters(&voters).await;
        pods.assert_has_alice(ordinal).await;
    }
    let status = pods.at(1).status().await;
    let rejoins: Vec<_> =
        status.pods.iter().map(|pod| (pod.replica, pod.rejoined.as_ref().unwrap().replaces)).collect();
    assert_eq!(rejoins, [(12, 2), (13, 3), (21, 11)]);
    pods.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_first_pod_waits_for_unreachable_pods() {
    let mut pods = Pods::started(3).await;
    pods.stop_all().await;
    pods.lose_volume(0).await;
    pods.start(0);
    pods.wait_for_reason(0, "the others might").await;
    // Together these two pods would be a majority if the empty one voted.
    pods.start(1);
    pods.wait_for_reason(0, "the cluster has no leader").await;
    eventually("pod 1 has started", || pods.get(1).is_some()).await;
    assert!(pods.at(1).linearizable().await.is_err());
    pods.start(2);
    pods.wait_for_voters(&[11, 2, 3]).await;
    pods.assert_has_alice(0).await;
    pods.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_majority_waits_for_recovery() {
    let mut pods = Pods::started(3).await;
    pods.assert_has_alice(2).await;
    pods.stop_all().await;
    for ordinal in [0, 1] {
        pods.lose_volume(ordinal).await;
        pods.start(ordinal);
    }
    pods.wait_for_reason(0, "the others might").await;
    pods.start(2);
    for ordinal in [0, 1] {
        pods.wait_for_reason(ordinal, "run \"quorumscale cluster recover\" in pod 2").await;
    }
    request_recovery(&pods.volume(2), CopyStatus::Confirmed).unwrap();
    pods.wait_for_voters(&[11, 12, 3]).await;
    assert!(pods.at(2).is_production());
    pods.assert_has_alice(0).await;
    pods.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replaced_pod_stops_serving_and_keeps_its_data() {
    let mut pods = Pods::started(1).await;
    pods.at(0).replica.succession.step_aside("the name");
    // A removed pod would have restarted without its data by now.
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(pods.at(0).is_removed());
    pods.stop(0).await;
    pods.start(0);
    let mut started = pods.running[&0].cluster.clone();
    let has_started = async { started.wait_for(Option::is_some).await.is_ok() };
    assert!(tokio::time::timeout(crate::testing::TIMEOUT, has_started).await.unwrap());
    assert!(pods.at(0).is_removed() && !pods.at(0).is_production());
    assert!(pods.volume(0).join("store").exists() && !pods.volume(0).join(volume::PREVIOUS).exists());
    let notice = pods.at(0).status().await.outside.unwrap();
    assert!(notice.contains("taken over the name") && notice.contains("StatefulSet"), "{notice}");
    drop(started);
    pods.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_is_refused_while_there_is_a_quorum() {
    let mut pods = Pods::started(3).await;
    let cluster_id = pods.at(0).status().await.cluster_id;
    pods.stop(2).await;
    request_recovery(&pods.volume(2), CopyStatus::Unconfirmed).unwrap();
    pods.start(2);
    pods.wait_for_voters(&[1, 2, 3]).await;
    assert_eq!(pods.at(2).status().await.cluster_id, cluster_id);
    assert!(!volume::is_recovery_requested(&pods.volume(2)));
    pods.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_pods_need_permission_to_create_a_cluster() {
    let mut pods = Pods::new(3);
    pods.bootstrap_until = Some(Time::now());
    (0..3).for_each(|ordinal| pods.start(ordinal));
    for ordinal in 0..3 {
        pods.wait_for_reason(ordinal, "backup restore").await;
    }
    allow_bootstrap(&pods.volume(0)).unwrap();
    pods.wait_for_voters(&[1, 2, 3]).await;
    assert!(!pods.volume(0).join(crate::NEW_CLUSTER).exists(), "the permission should be used up");
    pods.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejoin_survives_crashes_at_each_step() {
    let mut pods = Pods::started(3).await;
    pods.lose_volume(2).await;
    // The pod crashes after its claim, and again after it has created its store.
    pods.claim(2, 13).await;
    pods.claim(2, 23).await;
    let (store, machine, _) = Store::open(&pods.volume(2), ReplicaId(23)).unwrap();
    drop(machine);
    store.close();
    // The leader stops too, so another one may have to continue.
    let leader = pods.leader().await;
    pods.stop(leader).await;
    pods.start(leader);
    pods.start(2);
    pods.wait_for_voters(&[1, 2, 33]).await;
    pods.assert_has_alice(2).await;
    pods.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn interrupted_change_of_voters_is_finished() {
    let mut pods = Pods::started(3).await;
    let leader = pods.leader().await;
    let (raft, follower) = (pods.at(leader).replica.node.raft().clone(), (leader + 1) % 3);
    let change = openraft::ChangeMembers::RemoveVoters([follower + 1].into());
    // The first poll proposes the joint configuration. Dropping the future omits the second step.
    assert!(futures::FutureExt::now_or_never(raft.change_membership(change, false)).is_none());
    let mut voters = [1, 2, 3];
    voters[usize::try_from(follower).unwrap()] += 10;
    pods.wait_for_voters(&voters).await;
    pods.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replaced_volume_cannot_return_as_old_member() {
    let mut pods = Pods::started(3).await;
    pods.stop(1).await;
    std::fs::rename(pods.volume(1), pods.path("old")).unwrap();
    pods.start(1);
    pods.wait_for_voters(&[1, 12, 3]).await;
    // The old volume returns while no other pod responds, so its replica starts and detects its removal later.
    pods.stop_all().await;
    pods.lose_volume(1).await;
    std::fs::rename(pods.path("old"), pods.volume(1)).unwrap();
    pods.start(1);
    eventually("the old replica has started", || pods.get(1).is_some_and(|it| it.id() == ReplicaId(2))).await;
    [0, 2].into_iter().for_each(|ordinal| pods.start(ordinal));
    pods.wait_for_voters(&[1, 22, 3]).await;
    assert!(pods.volume(1).join(volume::PREVIOUS).join("store").exists());
    pods.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_claims_and_restarts_change_no_member() {
    let mut pods = Pods::started(3).await;
    let leader = pods.leader().await;
    let follower = (leader + 1) % 3;
    let refusal = async |pods: &Pods, secret, id| {
        let leader = wire::Pod { address: pods.addresses.of(pods.leader().await), ..wire::Pod::default() };
        pods.client(secret).claim_id(&leader, ReplicaId(id)).await.unwrap_err().to_string()
    };
    assert!(refusal(&pods, "secret", follower + 11).await.contains("is still running"));
    assert!(refusal(&pods, "secret", 4).await.contains("the number of replicas is 3"));
    assert!(matches!(pods.at(0).add(ReplicaId(4), pods.addresses.of(3)).await, Err(MembershipError::Refused(_))));
    pods.stop(follower).await;
    assert!(refusal(&pods, "other secret", follower + 11).await.contains("different cluster secret"));
    assert!(refusal(&pods, "secret", follower + 1).await.contains("not the pod's next ID"));
    pods.start(follower);
    for ordinal in 0..3 {
        pods.wait_for_voters(&[1, 2, 3]).await;
        pods.stop(ordinal).await;
        pods.start(ordinal);
    }
    pods.wait_for_voters(&[1, 2, 3]).await;
    assert!(pods.at(0).replica.node.feed().removed().is_empty());
    pods.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pod_rejoins_during_secret_rotation() {
    let mut pods = Pods::started(3).await;
    pods.lose_volume(2).await;
    // The running pods accept only the old secret.
    std::fs::rename(pods.path("secret"), pods.path("secret.previous")).unwrap();
    Secrets::load(&pods.path("secret"), None).unwrap();
    pods.previous_secret = true;
    pods.start(2);
    pods.wait_for_voters(&[1, 2, 13]).await;
    pods.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn file_alone_shrinks_and_grows_with_old_volumes() {
    let mut pods = Pods::started(5).await;
    pods.stop(4).await;
    pods.stop(3).await;
    pods.write_size(3);
    pods.wait_for_voters(&[1, 2, 3]).await;
    pods.start(3);
    pods.wait_for_reason(3, "the number of replicas is 3").await;
    pods.write_size(5);
    pods.start(4);
    pods.wait_for_voters(&[1, 2, 3, 14, 15]).await;
    pods.assert_has_alice(4).await;
    pods.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn resize_removes_departing_leader_while_another_pod_is_down() {
    let mut pods = Pods::started(3).await;
    pods.resize(5, TIMEOUT).await.unwrap();
    [3, 4].into_iter().for_each(|ordinal| pods.start(ordinal));
    pods.wait_for_voters(&[1, 2, 3, 4, 5]).await;
    pods.stop(1).await;
    // On a busy machine, another replica may win the election.
    while pods.leader().await != 4 {
        pods.at(0).transfer_leader(Some(ReplicaId(5))).await.ok();
    }
    pods.resize(3, TIMEOUT).await.unwrap();
    pods.stop(4).await;
    pods.stop(3).await;
    pods.assert_has_alice(0).await;
    pods.start(1);
    pods.wait_for_voters(&[1, 2, 3]).await;
    pods.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn resize_never_gives_up_the_quorum() {
    let mut pods = Pods::started(3).await;
    pods.stop(0).await;
    pods.assert_has_alice(1).await;
    assert!(pods.resize(1, Duration::from_secs(2)).await.is_err());
    pods.start(0);
    pods.wait_for_voters(&[1, 2, 3]).await;
    pods.resize(1, TIMEOUT).await.unwrap();
    pods.stop(1).await;
    pods.stop(2).await;
    pods.assert_has_alice(0).await;
    pods.stop_all().await;
}
