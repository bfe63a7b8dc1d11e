//! Tests faults that outlast a restart: wrong clocks, reverted disks and changed addresses.

use super::scenario::{SECOND, Scenario, exact, scenario};
use crate::nemesis::Fault;
use crate::net::{MachineId, Presence};
use quorumscale_cluster::testing::SimDisk;
use std::path::{Path, PathBuf};

const HOUR: i64 = 3600;
const YEAR: i64 = 365 * 24 * HOUR;

scenario! { fn cluster_time_returns_after_most_clocks_were_ahead() {
    for (voters, ahead, seconds) in [(1, 1, 2 * HOUR), (3, 2, YEAR), (3, 3, 300), (5, 3, 2 * HOUR)] {
        let mut cluster = Scenario::start(voters, exact(0));
        cluster.skew(1..=ahead, seconds);
        cluster.write(1, "during".into());
        assert!(cluster.time_error() > seconds - 20);
        cluster.skew(1..=ahead, 0);
        cluster.write(1, "after".into());
        assert!(cluster.time_error().abs() <= 6, "{} s off", cluster.time_error());
        assert_eq!(cluster.replica(1).view().clock_corrections().len(), 1);
    }
}}

scenario! { fn clocks_that_fall_behind_are_reported_but_not_followed() {
    let mut cluster = Scenario::start(3, exact(0));
    cluster.write(1, "first".into());
    cluster.wait(1);
    cluster.write(1, "second".into());
    cluster.skew(1..=3, -24 * HOUR);
    cluster.wait(60);
    cluster.write(1, "during".into());
    assert!(cluster.replica(1).view().clock_corrections().is_empty());
    assert!(cluster.status().warnings.iter().any(|warning| warning.contains("behind cluster time")));
}}

scenario! { fn reverted_replica_catches_up_and_votes_again() {
    // After a hundred writes, the leader has to send a snapshot.
    for (writes, was_leader, has_election) in [(10, false, false), (100, false, false), (10, true, false), (10, false, true)] {
        let mut cluster = Scenario::start(3, exact(0));
        let victim = if was_leader { cluster.leader() } else { cluster.follower() };
        let image = cluster.image(victim);
        cluster.write_many(writes);
        if has_election {
            let to = quorumscale_state::ReplicaId(6 - victim - cluster.leader());
            cluster.run(victim, |cluster| async move { cluster.transfer_leader(Some(to)).await.unwrap() });
            cluster.wait(2);
        }
        cluster.revert(victim, image);
        cluster.settle();
        assert_eq!(cluster.status().failures_tolerated, 1);
        cluster.world.end(cluster.leader(), Presence::Off);
        cluster.write(cluster.follower(), "last".into());
    }
}}

scenario! { fn reverted_replica_does_not_vote_until_it_has_caught_up() {
    let mut cluster = Scenario::start(3, exact(0));
    let (leader, victim) = (cluster.leader(), cluster.follower());
    let image = cluster.image(victim);
    cluster.write_many(10);
    cluster.world.end(leader, Presence::Off);
    cluster.revert(victim, image);
    cluster.wait(20);
    assert!(cluster.running().all(|replica| !replica.is_leader()));

    // The finding survives even if every process that knew about it is restarted.
    (1..=3).for_each(|id| cluster.world.end(id, Presence::Off));
    (1..=3).filter(|id| *id != leader).for_each(|id| cluster.world.start(id));
    cluster.wait(20);
    assert!(cluster.running().all(|replica| !replica.is_leader()));
    assert!(cluster.status().warnings.iter().any(|warning| warning.contains("replaced by an older copy")));

    cluster.world.start(leader);
    cluster.settle();
    assert_eq!(cluster.status().failures_tolerated, 1);
}}

scenario! { fn intact_replica_leads_when_most_disks_were_reverted() {
    let mut cluster = Scenario::start(3, exact(0));
    let victims = [cluster.leader(), cluster.follower()];
    let images = victims.map(|id| cluster.image(id));
    cluster.write_many(10);
    victims.into_iter().zip(images).for_each(|(id, image)| cluster.revert(id, image));
    cluster.settle();
    assert!(cluster.running().all(|replica| replica.view().users().count() == 10));
    assert_eq!(cluster.status().failures_tolerated, 1);
}}

scenario! { fn replicas_find_each_other_at_new_addresses() {
    for voters in [3, 5] {
        let mut cluster = Scenario::start(voters, exact(0));
        (1..=voters).for_each(|id| cluster.world.end(id, Presence::Off));
        cluster.world.configure = |options| {
            let addresses = options.peers.iter_mut().map(|(_, address)| address).chain([&mut options.advertise_addr]);
            addresses.for_each(|address| *address = address.replace(":1", ":2"));
        };
        (1..=voters).for_each(|id| cluster.world.start(id));
        cluster.settle();
        cluster.wait(15);
        cluster.write(1, "moved".into());
        let members = cluster.status().members;
        assert!(members.iter().all(|member| member.healthy && member.address.ends_with(":2")), "{members:?}");
    }
}}

/// A copy of a machine's disk, and of the real directory that holds its snapshots.
struct Image(SimDisk, PathBuf);

impl Scenario {
    /// Sets the offset of some clocks, and waits for ten seconds.
    fn skew(&mut self, machines: impl Iterator<Item = MachineId>, seconds: i64) {
        machines.for_each(|id| self.world.inject(Fault::Skew(id, seconds * SECOND.cast_signed())));
        self.wait(10);
    }

    /// Returns how many seconds the time of the last command is ahead of a correct clock.
    fn time_error(&self) -> i64 {
        let machine = &self.world.machines[&1];
        let real = machine.clocks(self.world.now).1.cast_signed() - machine.skew;
        self.replica(1).view().clock().0 / 1000 - real / SECOND.cast_signed()
    }

    fn write_many(&mut self, count: usize) {
        (0..count).for_each(|n| self.write(self.leader(), format!("user{n}")));
        self.wait(2);
    }

    fn image(&self, id: MachineId) -> Image {
        let files = self.world.dir.join(format!("{id}.image"));
        copy(&self.world.options(id).data_dir, &files);
        Image(self.world.machines[&id].disk.image(), files)
    }

    fn revert(&mut self, id: MachineId, Image(disk, files): Image) {
        self.world.end(id, Presence::Off);
        let data_dir = self.world.options(id).data_dir;
        std::fs::remove_dir_all(&data_dir).unwrap();
        std::fs::rename(files, data_dir).unwrap();
        self.world.machines.get_mut(&id).unwrap().disk = disk;
        self.world.reverted.insert(id);
        self.world.start(id);
    }
}

fn copy(from: &Path, to: &Path) {
    assert!(std::process::Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}
