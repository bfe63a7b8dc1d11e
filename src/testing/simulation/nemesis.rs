//! Chooses which faults to inject, and when.

use super::net::{Conditions, Distance, MS, MachineId};
use rand::RngExt;
use rand::rngs::StdRng;
use std::collections::BTreeSet;
use std::time::Duration;

/// A fault, or the recovery from a fault.
#[derive(Clone, Debug)]
pub enum Fault {
    /// SIGKILL. The kernel still flushes the process's writes.
    Kill(MachineId),
    /// A power failure, which loses a random portion of the unsynced writes.
    LosePower(Vec<MachineId>),
    Start(MachineId),
    /// SIGSTOP and SIGCONT.
    Freeze(MachineId),
    Thaw(MachineId),
    /// SIGTERM.
    Stop(MachineId),
    /// Blocks traffic from the first machine in each pair to the second.
    Cut(u64, BTreeSet<(MachineId, MachineId)>),
    Heal(u64),
    Conditions(Conditions),
    SlowDisk(MachineId),
    QuickDisk(MachineId),
    /// Sets the machine's clock offset, in nanoseconds.
    Skew(MachineId, i64),
    Transfer,
    Snapshot(MachineId),
    /// A new machine joins, first as a learner and then as a voter.
    Join,
    /// A voter is removed.
    Remove(MachineId),
}

/// Chooses random faults.
pub struct Nemesis {
    rng: StdRng,
    cuts: u64,
}

impl Nemesis {
    pub fn new(rng: StdRng) -> Self {
        Self { rng, cuts: 0 }
    }

    /// Returns the time until the next fault.
    pub fn pause(&mut self) -> u64 {
        self.rng.random_range(100 * MS..2_500 * MS)
    }

    fn random_duration(&mut self) -> u64 {
        match self.rng.random_range(0..3) {
            0 => self.rng.random_range(50 * MS..500 * MS),
            1 => self.rng.random_range(500 * MS..2_500 * MS),
            _ => self.rng.random_range(2_500 * MS..9_000 * MS),
        }
    }

    /// Chooses a fault for one of these machines, along with the time and action that recover from it.
    pub fn choose(&mut self, machines: &[MachineId]) -> (Fault, Option<(u64, Fault)>) {
        let one = machines[self.rng.random_range(0..machines.len())];
        let after = self.random_duration();
        let (fault, end) = match self.rng.random_range(0..100) {
            0..14 => (Fault::Kill(one), Some(Fault::Start(one))),
            14..26 => (Fault::LosePower(vec![one]), Some(Fault::Start(one))),
            26..32 => (Fault::LosePower(machines.to_vec()), None),
            32..37 => (Fault::LosePower(self.some(machines)), None),
            37..49 => (Fault::Freeze(one), Some(Fault::Thaw(one))),
            49..69 => {
                self.cuts += 1;
                (Fault::Cut(self.cuts, self.cut(machines, one)), Some(Fault::Heal(self.cuts)))
            }
            69..74 => (Fault::Conditions(self.degraded_conditions()), Some(Fault::Conditions(Conditions::NORMAL))),
            74..79 => (Fault::SlowDisk(one), Some(Fault::QuickDisk(one))),
            79..83 => (Fault::Stop(one), None),
            83..88 => (Fault::Transfer, None),
            88..91 => (Fault::Snapshot(one), None),
            91..95 => {
                let seconds = [-3600, -30, -1, 0, 1, 30, 3600][self.rng.random_range(0..7)];
                (Fault::Skew(one, seconds * 1000 * MS.cast_signed()), None)
            }
            95..98 => (Fault::Join, None),
            _ => (Fault::Remove(one), None),
        };
        (fault, end.map(|end| (after, end)))
    }

    fn some(&mut self, machines: &[MachineId]) -> Vec<MachineId> {
        machines.iter().copied().filter(|_| self.rng.random_bool(0.6)).collect()
    }

    /// Chooses which one-way links to cut.
    fn cut(&mut self, machines: &[MachineId], one: MachineId) -> BTreeSet<(MachineId, MachineId)> {
        let others = || machines.iter().copied().filter(move |other| *other != one);
        let mut half: BTreeSet<MachineId> = BTreeSet::new();
        for machine in machines {
            if self.rng.random_bool(0.5) {
                half.insert(*machine);
            }
        }
        let pairs = || machines.iter().flat_map(|a| machines.iter().map(move |b| (*a, *b)));
        match self.rng.random_range(0..6) {
            // One machine is isolated, can only send, or can only receive.
            0 => others().flat_map(|other| [(one, other), (other, one)]).collect(),
            1 => others().map(|other| (other, one)).collect(),
            2 => others().map(|other| (one, other)).collect(),
            // Partition the network into two halves.
            3 => pairs().filter(|(a, b)| half.contains(a) != half.contains(b)).collect(),
            // Partition the network into two halves, with one machine that can reach both.
            4 => {
                let apart = |(a, b): &(MachineId, MachineId)| half.contains(a) != half.contains(b);
                pairs().filter(|pair| pair.0 != one && pair.1 != one && apart(pair)).collect()
            }
            // Cut random one-way links.
            _ => pairs().filter(|(a, b)| a != b && self.rng.random_bool(0.4)).collect(),
        }
    }

    /// Assigns the machines to regions. Returns the distance between each pair of machines in different regions.
    pub fn geography(&mut self, machines: &[MachineId]) -> Vec<(MachineId, MachineId, Distance)> {
        let regions = self.rng.random_range(1..=6_u64).saturating_sub(3).max(1);
        let distance = Distance { round_trip: self.rng.random_range(20 * MS..=300 * MS), lossy: true };
        let pairs = machines.iter().flat_map(|a| machines.iter().map(move |b| (*a, *b, distance)));
        pairs.filter(|(a, b, _)| a % regions != b % regions).collect()
    }

    fn degraded_conditions(&mut self) -> Conditions {
        let slowest = self.rng.random_range(20 * MS..400 * MS);
        Conditions {
            latency: (MS, slowest),
            loss_one_in: self.rng.random_bool(0.7).then(|| self.rng.random_range(10..200)),
        }
    }

    /// Chooses how many unsynced batches survive a power failure.
    pub fn kept(&mut self, unsynced: usize) -> usize {
        self.rng.random_range(0..=unsynced)
    }

    /// Chooses how long a machine stays down before it restarts.
    pub fn down(&mut self) -> u64 {
        self.random_duration()
    }

    /// Chooses how long syncs take on a slow disk. Returns the normal and the stalled duration.
    pub fn slow(&mut self) -> (Duration, Duration) {
        let usual = self.rng.random_range(5..150);
        (Duration::from_millis(usual), Duration::from_millis(self.rng.random_range(usual..3000)))
    }
}
