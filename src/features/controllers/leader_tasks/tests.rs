//! Tests of the leader's tasks with simulated clocks.

use super::*;
use quorumscale_cluster::Cluster;
use quorumscale_state::testing::replica;
use quorumscale_state::*;
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};

const GRACE: Duration = Duration::from_secs(15);

/// The leader (replica 1) of three replicas, and its observations of the others.
struct Leader {
    cluster: Cluster,
    watch: ReplicaWatch,
    contact: Vec<PeerContact>,
    now: Instant,
}

impl Leader {
    async fn new() -> Self {
        let cluster = Cluster::in_memory(Settings {
            prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: "example.net".into(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::from_secs(120),
        });
        let now = Instant::now();
        let contact = [2, 3].map(|id| PeerContact { id: ReplicaId(id), last: Some(now), refused: false }).to_vec();
        let leader = Self { watch: ReplicaWatch::new(ReplicaId(1), GRACE), cluster, contact, now };
        for id in 1..=3 {
            leader.starts(id, 10 * id).await;
        }
        let user = Command::CreateUser {
            name: "alice".into(),
            display_name: String::new(),
            email: String::new(),
            profile_pic_url: String::new(),
        };
        leader.write(user).await;
        leader
    }

    async fn write(&self, command: Command) -> Done {
        self.cluster.write(command).await.unwrap()
    }

    async fn starts(&self, id: u64, incarnation: u64) {
        self.write(Command::ReplicaUp(replica(id, incarnation))).await;
    }

    /// Registers a router for 10.0.0.0/8 that has its stream on this replica.
    async fn router(&self, number: u8, replica: u64) -> NodeId {
        let (prefix, route) = (format!("{number:012x}"), "10.0.0.0/8".parse::<ipnet::IpNet>().unwrap());
        let hash = SecretHash::of(&prefix);
        let key = Command::CreatePreAuthKey {
            prefix: prefix.clone(),
            hash,
            owner: Owner::User(UserId(1)),
            reusable: false,
            ephemeral: false,
            expiration: None,
            note: Default::default(),
            preapproved: false,
        };
        self.write(key).await;
        let hostinfo = Hostinfo { hostname: format!("r{number}"), routable_ips: vec![route], ..Hostinfo::default() };
        let registration = Registration::new(MachineKey([number; 32]), NodeKey([number; 32]), hostinfo, CapVer(142));
        let Done::Node(id) = self.write(Command::RegisterWithKey { prefix, hash, registration }).await else {
            panic!("no node")
        };
        self.write(Command::SetApprovedRoutes { id, routes: [route].into() }).await;
        self.open(id, replica, 10 * replica).await;
        id
    }

    async fn open(&self, node: NodeId, replica: u64, incarnation: u64) {
        let node_key = self.cluster.view().node(node).unwrap().node_key;
        let update =
            NodeUpdate { node, node_key, cap_ver: CapVer(142), disco_key: None, endpoints: None, hostinfo: None };
        let session = SessionId { node, replica: ReplicaId(replica), incarnation, number: 1 };
        assert_eq!(
            self.write(Command::Report(vec![ClientReport::Open { session, update }])).await,
            Done::Reports(vec![Ok(())])
        );
    }

    fn peer(&mut self, id: u64) -> &mut PeerContact {
        self.contact.iter_mut().find(|peer| peer.id.0 == id).unwrap()
    }

    /// Advances the clock and performs the tasks that come due. The replicas in `responsive` respond throughout.
    async fn pass(&mut self, seconds: u64, responsive: &[u64]) {
        for _ in 0..seconds {
            self.now += Duration::from_secs(1);
            let now = self.now;
            responsive.iter().for_each(|id| self.peer(*id).last = Some(now));
            let view = self.cluster.view();
            for command in self.watch.due(&view, &self.contact, self.now, Time::now()) {
                self.write(command).await;
            }
        }
    }

    fn is_online(&self, node: NodeId) -> bool {
        self.cluster.view().is_online(node)
    }

    fn is_primary(&self, node: NodeId) -> bool {
        !self.cluster.view().primary_routes(node).is_empty()
    }

    fn standing(&self, id: u64) -> Standing {
        self.cluster.view().replica(ReplicaId(id)).unwrap().standing
    }
}

#[tokio::test]
async fn silent_replica_router_fails_over_after_grace() {
    let mut leader = Leader::new().await;
    let (first, second) = (leader.router(1, 2).await, leader.router(2, 3).await);
    assert!(leader.is_primary(first) && !leader.is_primary(second));
    // Wait 2 s for the replica to be considered silent, plus the grace period.
    leader.pass(16, &[3]).await;
    assert!(leader.is_primary(first), "the route should not move during the grace period");
    leader.pass(2, &[3]).await;
    assert!(leader.is_primary(second) && !leader.is_primary(first));
    assert_eq!(leader.standing(2), Standing::Away);
    assert!(leader.is_online(first), "clients of a silent replica should stay online");
    leader.pass(110, &[3]).await;
    assert!(leader.is_online(first), "sessions should outlast the clients' 120 s watchdog");
    leader.pass(6, &[3]).await;
    assert!(!leader.is_online(first));

    leader.pass(1, &[2, 3]).await;
    assert_eq!(leader.standing(2), Standing::Serving);
    leader.open(first, 2, 20).await;
    assert!(leader.is_primary(second), "the route should not fail back");
}

#[tokio::test]
async fn sole_router_stays_primary_on_silent_replica() {
    let mut leader = Leader::new().await;
    let only = leader.router(1, 2).await;
    leader.pass(60, &[3]).await;
    assert_eq!(leader.standing(2), Standing::Away);
    assert!(leader.is_primary(only));
}

#[tokio::test]
async fn dead_replica_sessions_close_after_grace() {
    let mut leader = Leader::new().await;
    let node = leader.router(1, 2).await;
    leader.peer(2).refused = true;
    leader.pass(15, &[3]).await;
    assert!(leader.is_online(node));
    leader.pass(1, &[3]).await;
    assert!(!leader.is_online(node));
}

#[tokio::test]
async fn grace_restarts_when_silent_replica_dies() {
    let mut leader = Leader::new().await;
    let node = leader.router(1, 2).await;
    leader.pass(60, &[3]).await;
    leader.peer(2).refused = true;
    leader.pass(15, &[3]).await;
    assert!(leader.is_online(node), "the grace period should restart when the replica dies");
    leader.pass(1, &[3]).await;
    assert!(!leader.is_online(node));
}

#[tokio::test]
async fn previous_run_sessions_close_after_grace() {
    let mut leader = Leader::new().await;
    let (gone, back) = (leader.router(1, 2).await, leader.router(2, 2).await);
    leader.starts(2, 21).await;
    leader.pass(10, &[2, 3]).await;
    leader.open(back, 2, 21).await;
    assert!(leader.is_online(gone));
    leader.pass(6, &[2, 3]).await;
    assert!(!leader.is_online(gone) && leader.is_online(back));
}

#[tokio::test]
async fn new_leader_restarts_grace_periods() {
    let mut leader = Leader::new().await;
    let node = leader.router(1, 2).await;
    leader.peer(2).refused = true;
    leader.pass(14, &[3]).await;
    leader.watch = ReplicaWatch::new(ReplicaId(1), GRACE);
    leader.pass(15, &[3]).await;
    assert!(leader.is_online(node));
    leader.pass(1, &[3]).await;
    assert!(!leader.is_online(node));
}

#[tokio::test]
async fn new_leader_clears_its_away_standing() {
    let mut leader = Leader::new().await;
    leader.write(Command::SetStanding { replica: ReplicaId(1), incarnation: 10, standing: Standing::Away }).await;
    leader.pass(1, &[2, 3]).await;
    assert_eq!(leader.standing(1), Standing::Serving);
}

#[tokio::test]
async fn responsive_stopping_replica_stays_stopping() {
    let mut leader = Leader::new().await;
    leader.write(Command::SetStanding { replica: ReplicaId(2), incarnation: 20, standing: Standing::Leaving }).await;
    leader.pass(3, &[2, 3]).await;
    assert_eq!(leader.standing(2), Standing::Leaving);
    leader.starts(2, 21).await;
    assert_eq!(leader.standing(2), Standing::Serving, "a restarted replica should serve again");
}

#[tokio::test]
async fn sessions_are_kept_while_clients_reconnect() {
    let mut leader = Leader::new().await;
    let mut nodes = Vec::new();
    for number in 1..=100 {
        nodes.push(leader.router(number, 2).await);
    }
    let (returning, gone) = nodes.split_at(6 * RETURNING_CLIENTS);
    leader.peer(2).refused = true;
    for clients in returning.chunks(RETURNING_CLIENTS) {
        leader.pass(5, &[3]).await;
        assert!(nodes.iter().all(|node| leader.is_online(*node)));
        for node in clients {
            leader.open(*node, 3, 30).await;
        }
    }
    assert_eq!(leader.standing(2), Standing::Away, "route failover should not wait for clients");
    // The leader stalls for several counting intervals.
    leader.now += 2 * GRACE;
    leader.pass(4, &[3]).await;
    assert!(gone.iter().all(|node| leader.is_online(*node)));
    // One returning client doesn't extend the wait.
    leader.open(gone[0], 3, 30).await;
    leader.pass(5, &[3]).await;
    assert!(returning.iter().chain(&gone[..1]).all(|node| leader.is_online(*node)));
    assert!(!gone[1..].iter().any(|node| leader.is_online(*node)));
}

#[tokio::test]
async fn session_on_a_dead_replica_does_not_hide_a_hung_router() {
    for restarts in [false, true] {
        let mut leader = Leader::new().await;
        let (moved, staying, standby) =
            (leader.router(1, 2).await, leader.router(2, 2).await, leader.router(3, 3).await);
        leader.open(moved, 1, 10).await;
        leader.pass(1, &[2, 3]).await;
        assert!(leader.watch.due_in_tailnets(&leader.cluster.view(), leader.now).is_empty());

        match restarts {
            true => leader.starts(2, 21).await,
            false => leader.peer(2).refused = true,
        }
        for _ in 0..3 {
            leader.pass(1, &[3]).await;
            for (_, command) in leader.watch.due_in_tailnets(&leader.cluster.view(), leader.now) {
                leader.write(command).await;
            }
        }
        assert!(leader.is_primary(moved) && leader.is_online(staying));

        let session = SessionId { node: moved, replica: ReplicaId(1), incarnation: 10, number: 1 };
        leader.write(Command::Probed(vec![Probe { session, answered: false }])).await;
        assert!(leader.is_primary(standby), "restarts: {restarts}");
    }
}

#[tokio::test]
async fn failing_join_check_keeps_offline_ephemeral_nodes() {
    let leader = Leader::new().await;
    leader.router(1, 1).await;
    let (prefix, hash) = (String::from("jobs"), SecretHash::of("jobs"));
    let key = Command::CreatePreAuthKey {
        prefix: prefix.clone(),
        hash,
        owner: Owner::User(UserId(1)),
        reusable: false,
        ephemeral: true,
        expiration: None,
        note: Default::default(),
        preapproved: false,
    };
    leader.write(key).await;
    let registration = Registration::new(MachineKey([9; 32]), NodeKey([9; 32]), Hostinfo::default(), CapVer(142));
    let Done::Node(node) = leader.write(Command::RegisterWithKey { prefix, hash, registration }).await else {
        panic!("expected a node")
    };
    leader.open(node, 1, 10).await;
    let session = SessionId { node, replica: ReplicaId(1), incarnation: 10, number: 1 };
    leader.write(Command::Report(vec![ClientReport::Close { session }])).await;

    let stop = CancellationToken::new();
    tokio::spawn(run(leader.cluster.clone(), GRACE, stop.clone()));
    let is_at_risk = || quorumscale_state::absence::has_ephemeral_at_risk(&leader.cluster.view());
    tokio::time::sleep(2 * ROUND).await;
    assert!(is_at_risk(), "the timeout should apply while clients can join");
    leader.cluster.report(Concern::JoinsFail, Some("the certificate has expired".into()));
    quorumscale_cluster::testing::eventually("the deletion is postponed", || !is_at_risk()).await;
    assert!(leader.cluster.view().node(node).is_some());
    stop.cancel();
}
