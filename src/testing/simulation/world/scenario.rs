//! Runs a simulated cluster step by step, for tests of specific faults.

use super::{Plan, World};
use crate::net::{Conditions, Distance, MS, MachineId};
use quorumscale_cluster::testing::{DiskFault, SimulatedReplica, user};
use quorumscale_cluster::{Cluster, ClusterStatus, Options};
use quorumscale_state::ReplicaId;
use std::sync::mpsc;
use std::time::Duration;

pub const SECOND: u64 = 1000 * MS;

macro_rules! scenario {
    (fn $name:ident() $body:block) => {
        #[test]
        fn $name() {
            $crate::runner::isolated(concat!(module_path!(), "::", stringify!($name)), || $body);
        }
    };
}
pub(super) use scenario;

pub(super) fn exact(millis: u64) -> Distance {
    Distance { round_trip: millis * MS, lossy: false }
}

/// Returns `SIM_SEED`, or a fixed seed.
pub(super) fn seed() -> u64 {
    std::env::var("SIM_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(1)
}

/// A simulated cluster without random faults.
pub(super) struct Scenario {
    pub(super) world: World,
    _dir: tempfile::TempDir,
}

impl Scenario {
    pub(super) fn start(voters: u64, distance: Distance) -> Self {
        Self::start_with(voters, distance, |_| {})
    }

    pub(super) fn start_with(voters: u64, distance: Distance, configure: fn(&mut Options)) -> Self {
        let mut scenario = Self::stopped(seed(), voters, distance, configure);
        (1..=voters).for_each(|id| scenario.world.start(id));
        scenario.settle();
        scenario
    }

    /// Prepares the machines without starting a replica.
    pub(super) fn stopped(seed: u64, voters: u64, distance: Distance, configure: fn(&mut Options)) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let plan = Plan { seed, fault: DiskFault::None, dir: dir.path().into(), print: false };
        let world = World { voters: (1..=voters).collect(), configure, ..World::new(plan) };
        let regions = Self { world, _dir: dir };
        regions.set_all(distance);
        regions.world.net.set_conditions(Conditions { latency: (MS / 10, MS / 2), loss_one_in: None });
        for id in 1..=voters {
            regions.world.machines[&id].disk.set_speed(Duration::from_millis(1), Duration::from_millis(1));
        }
        regions
    }

    pub(super) fn set_all(&self, distance: Distance) {
        for one in self.world.machines.keys() {
            self.world.machines.keys().for_each(|other| self.world.net.set_distance(*one, *other, distance));
        }
    }

    pub(super) fn settle(&mut self) {
        self.world.until("all replicas are up to date", 30 * SECOND, World::has_recovered).unwrap();
        self.wait(5);
    }

    pub(super) fn wait(&mut self, seconds: u64) {
        let end = self.world.now + seconds * SECOND;
        while self.world.now < end {
            self.world.step(end).unwrap();
        }
    }

    pub(super) fn replica(&self, id: MachineId) -> SimulatedReplica {
        self.world.machines[&id].up().replica.expect("the replica is running")
    }

    pub(super) fn cluster(&self, id: MachineId) -> Cluster {
        self.world.machines[&id].up().frontend.expect("the replica serves clients").cluster
    }

    pub(super) fn running(&self) -> impl Iterator<Item = Cluster> {
        super::clients::serving(&self.world.machines).into_iter().map(|id| self.cluster(id))
    }

    pub(super) fn leader(&self) -> MachineId {
        self.running().find(Cluster::is_leader).expect("a leader").id().0
    }

    pub(super) fn follower(&self) -> MachineId {
        self.running().find(|cluster| !cluster.is_leader()).expect("a follower").id().0
    }

    pub(super) fn term(&self) -> u64 {
        self.running().map(|cluster| self.replica(cluster.id().0).progress().term).max().expect("a replica")
    }

    pub(super) fn prefer(&self, id: MachineId) {
        self.running().for_each(|cluster| cluster.set_preferred_leader(Some(ReplicaId(id))));
    }

    pub(super) fn status(&mut self) -> ClusterStatus {
        self.run(self.follower(), |cluster| async move { cluster.status().await })
    }

    /// Runs a task on a replica, and returns its result.
    pub(super) fn run<F>(&mut self, id: MachineId, task: impl FnOnce(Cluster) -> F) -> F::Output
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let (task, (done, result)) = (task(self.cluster(id)), mpsc::channel());
        let process = self.world.machines.get_mut(&id).and_then(|machine| machine.process.as_mut());
        process.expect("the replica is running").spawn(async move { drop(done.send(task.await)) });
        let deadline = self.world.now + 100 * SECOND;
        loop {
            self.world.step(deadline).unwrap();
            match result.try_recv() {
                Ok(result) => return result,
                Err(error) => assert!(error == mpsc::TryRecvError::Empty && self.world.now < deadline, "{error}"),
            }
        }
    }

    pub(super) fn write(&mut self, id: MachineId, name: String) {
        self.run(id, |cluster| async move { cluster.write(user(&name)).await.unwrap() });
    }
}
