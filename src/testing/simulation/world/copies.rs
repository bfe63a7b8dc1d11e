//! Plays seeded histories of restores, recoveries and returning replicas.
//!
//! Each copy of the cluster runs in a separate world, so copies can't reach each other. They share only one owner
//! record, like the TXT record at a DNS provider. Once a copy has acted on it, no copy that was confirmed earlier may.

use super::scenario::{SECOND, Scenario, exact, scenario, seed};
use crate::clients::{create_key, register, serving};
use crate::nemesis::Fault;
use crate::net::{MachineId, Presence};
use crate::reference::Reference;
use quorumscale_cluster::testing::{CopySource, create_copy, user};
use quorumscale_cluster::{Cluster, WriteError, succession};
use quorumscale_state::restoration::{CopyStatus, RestorationEdit};
use quorumscale_state::{AuthKeyId, Command, Done, State, generation};
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

const HISTORIES: u64 = 3;
/// The machine on which every copy is created.
const FIRST: MachineId = 1;
/// One more than a history revokes.
const KEYS: u64 = 6;

#[derive(Clone, Copy, Debug)]
enum Step {
    Rehearse,
    /// Restores a backup, and leaves the copy unconfirmed until the end of the history.
    RestoreUnconfirmed,
    RestoreAfterLoss,
    RestoreBesideOwner,
    Recover,
    PowerFailure,
}

scenario! { fn only_the_newest_confirmed_copy_acts_outside() {
    use Step::*;
    for seed in seed()..seed() + HISTORIES {
        let mut history = History::start(seed);
        let mut steps =
            [Rehearse, RestoreUnconfirmed, RestoreAfterLoss, RestoreAfterLoss, RestoreBesideOwner, Recover, PowerFailure];
        steps.shuffle(&mut history.rng);
        println!("SIM_SEED={seed}: {steps:?}");
        steps.into_iter().for_each(|step| history.play(step));
        history.finish();
    }
}}

/// The system that all copies share.
#[derive(Default)]
struct Outside {
    record: Option<String>,
    /// The copy that performed each action, in order.
    actions: Vec<usize>,
}

struct Instance {
    scenario: Scenario,
    /// The keys whose revocation this copy's data must contain.
    revoked: BTreeSet<u64>,
    /// The machines that are lost for now.
    lost: Vec<MachineId>,
    /// The processes that have a task that acts outside.
    connected: BTreeSet<(MachineId, u64)>,
}

#[derive(Clone)]
struct Backup {
    state: Arc<State>,
    term: u64,
    revoked: BTreeSet<u64>,
}

struct History {
    rng: StdRng,
    copies: Vec<Instance>,
    /// The confirmed copies, in the order of confirmation.
    confirmed: Vec<usize>,
    unconfirmed: Vec<usize>,
    backups: Vec<Backup>,
    outside: Arc<Mutex<Outside>>,
    keys: Vec<AuthKeyId>,
    registrations: u64,
}

impl History {
    fn start(seed: u64) -> Self {
        let mut scenario = Scenario::stopped(seed, 3, exact(0), |_| {});
        (1..=3).for_each(|id| scenario.world.start(id));
        scenario.settle();
        let Ok(Done::User(owner)) = write(&mut scenario, FIRST, user("owner")) else { panic!("no user was created") };
        let create = |number| match write(&mut scenario, FIRST, create_key(number, owner.id, true)) {
            Ok(Done::PreAuthKey(key)) => key.id,
            other => panic!("no key was created: {other:?}"),
        };
        let keys = (0..KEYS).map(create).collect();
        let original = Instance { scenario, revoked: BTreeSet::new(), lost: Vec::new(), connected: BTreeSet::new() };
        let mut history = Self {
            rng: StdRng::seed_from_u64(seed),
            copies: vec![original],
            confirmed: vec![0],
            unconfirmed: Vec::new(),
            backups: Vec::new(),
            outside: Arc::default(),
            keys,
            registrations: 0,
        };
        history.check();
        history
    }

    fn owner(&self) -> usize {
        *self.confirmed.last().expect("the original is confirmed")
    }

    fn play(&mut self, step: Step) {
        let owner = self.owner();
        let Instance { scenario, revoked, .. } = &self.copies[owner];
        self.backups.push(Backup {
            state: scenario.cluster(FIRST).view(),
            term: scenario.term(),
            revoked: revoked.clone(),
        });
        match step {
            Step::Rehearse => {
                let copy = self.restore(CopyStatus::Rehearsal);
                assert!(matches!(self.confirm(copy), Err(WriteError::Refused(_))), "a rehearsal was confirmed");
            }
            Step::RestoreUnconfirmed => {
                let copy = self.restore(CopyStatus::Unconfirmed);
                self.unconfirmed.push(copy);
            }
            Step::RestoreAfterLoss | Step::RestoreBesideOwner => {
                if matches!(step, Step::RestoreAfterLoss) {
                    self.lose(owner);
                }
                let copy = self.restore(CopyStatus::Confirmed);
                for _ in 0..2 {
                    self.copies[copy].scenario.world.inject(Fault::Join);
                    self.wait(5);
                }
                self.take_over(copy);
            }
            Step::Recover => {
                self.lose(owner);
                // The survivor's disk moves to the new copy.
                self.copies[owner].lost.retain(|id| *id != FIRST);
                let revoked = self.copies[owner].revoked.clone();
                let copy = self.create(CopySource::Survivor, CopyStatus::Confirmed, revoked);
                self.take_over(copy);
            }
            Step::PowerFailure => {
                let world = &mut self.copies[owner].scenario.world;
                world.inject(Fault::LosePower(serving(&world.machines)));
                self.wait(15);
            }
        }
        if self.rng.random_bool(0.5) {
            self.boot_lost_machines();
        }
        self.check();
    }

    /// Confirms the copies that have waited, which must then outrank those that were created after them.
    fn finish(mut self) {
        self.boot_lost_machines();
        self.check();
        for copy in std::mem::take(&mut self.unconfirmed) {
            self.confirm(copy).expect("an unconfirmed copy can be confirmed");
            self.take_over(copy);
            self.check();
        }
    }

    /// Restores any of the backups, so that copies can be siblings as well as descendants.
    fn restore(&mut self, status: CopyStatus) -> usize {
        let Backup { state, term, revoked } = self.backups[self.rng.random_range(0..self.backups.len())].clone();
        self.create(CopySource::Backup(state, term), status, revoked)
    }

    /// Creates and starts a copy, and returns its number.
    fn create(&mut self, source: CopySource, status: CopyStatus, revoked: BTreeSet<u64>) -> usize {
        let mut scenario = Scenario::stopped(self.rng.random(), 1, exact(0), |_| {});
        let (old, world) = (&self.copies[self.owner()].scenario.world, &mut scenario.world);
        world.now = old.now;
        world.net.set_now(old.now);
        // With a clock that is behind, only the owner record can order this copy after the others.
        let skew = -self.rng.random_range(0..2_i64) * 3600 * SECOND.cast_signed();
        for (id, machine) in &mut world.machines {
            (machine.credentials, machine.skew) = (old.machines[id].credentials.clone(), skew);
        }
        let options = world.options(FIRST);
        let machine = world.machines.get_mut(&FIRST).expect("the machine exists");
        if matches!(source, CopySource::Survivor) {
            machine.disk = old.machines[&FIRST].disk.image();
            std::fs::rename(old.options(FIRST).data_dir, &options.data_dir).expect("the snapshots can be moved");
        }
        let (done, result) = mpsc::channel();
        let create = create_copy(options, machine.credentials.clone(), machine.disk.clone(), (source, status));
        machine.start_program(world.now, async move { drop(done.send(create.await)) });
        scenario.wait(2);
        let (index, state) = result.try_recv().expect("the copy was created");
        scenario.world.end(FIRST, Presence::NoProcess);
        scenario.world.reference = Reference::starting_at(index, state);
        scenario.world.start(FIRST);
        scenario.settle();
        self.copies.push(Instance { scenario, revoked, lost: Vec::new(), connected: BTreeSet::new() });
        self.copies.len() - 1
    }

    fn confirm(&mut self, copy: usize) -> Result<Done, WriteError> {
        write(&mut self.copies[copy].scenario, FIRST, Command::Restoration(RestorationEdit::Confirm))
    }

    /// Records a copy's confirmation, and revokes a key that still works in the data of all other copies.
    fn take_over(&mut self, copy: usize) {
        let key = self.confirmed.len() - 1;
        self.confirmed.push(copy);
        self.wait(5);
        let Instance { scenario, revoked, .. } = &mut self.copies[copy];
        write(scenario, FIRST, Command::ExpirePreAuthKey { id: self.keys[key] }).expect("the key is revoked");
        revoked.insert(key as u64);
    }

    fn lose(&mut self, copy: usize) {
        let Instance { scenario, lost, .. } = &mut self.copies[copy];
        *lost = serving(&scenario.world.machines);
        lost.iter().for_each(|id| scenario.world.end(*id, Presence::Off));
    }

    fn boot_lost_machines(&mut self) {
        for Instance { scenario, lost, .. } in &mut self.copies {
            std::mem::take(lost).into_iter().for_each(|id| scenario.world.start(id));
        }
    }

    /// Runs all copies side by side.
    fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds {
            for (copy, Instance { scenario, connected, .. }) in self.copies.iter_mut().enumerate() {
                for machine in scenario.world.machines.values_mut() {
                    if let Some(frontend) = machine.up().frontend
                        && connected.insert((machine.id, machine.starts))
                        && let Some(process) = &mut machine.process
                    {
                        let cluster = frontend.cluster.clone();
                        process.spawn(async move { succession::inform_members(&cluster).await });
                        process.spawn(act_outside(frontend.cluster, copy, self.outside.clone()));
                    }
                }
                scenario.wait(1);
            }
        }
    }

    fn check(&mut self) {
        self.wait(15);
        let (owner, actions) = (self.owner(), self.outside.lock().unwrap().actions.clone());
        let rank = |copy: &usize| self.confirmed.iter().position(|it| it == copy);
        let ranks: Vec<_> = actions.iter().map(|copy| rank(copy).expect("only a confirmed copy acts")).collect();
        assert!(ranks.is_sorted(), "an older generation acted after a newer one: {ranks:?}");
        assert_eq!(actions.last(), Some(&owner), "the newest confirmed copy should act");

        let revoked = self.copies[owner].revoked.clone();
        for key in 0..KEYS {
            let is_accepted = self.accepts(owner, FIRST, key);
            assert_eq!(is_accepted, !revoked.contains(&key), "key {key} on the owner, which has revoked {revoked:?}");
        }
        for copy in self.confirmed.clone().into_iter().filter(|copy| *copy != owner) {
            for id in serving(&self.copies[copy].scenario.world.machines) {
                assert!(!self.copies[copy].scenario.cluster(id).is_production(), "copy {copy} has not stepped aside");
                let key = *revoked.last().expect("a copy revokes a key when it takes over");
                assert!(!self.accepts(copy, id, key), "replica {id} of the replaced copy {copy} accepted key {key}");
            }
        }
    }

    /// Returns true if a new node can register with a key.
    fn accepts(&mut self, copy: usize, id: MachineId, key: u64) -> bool {
        self.registrations += 1;
        write(&mut self.copies[copy].scenario, id, register(key, self.registrations)).is_ok()
    }
}

fn write(scenario: &mut Scenario, id: MachineId, command: Command) -> Result<Done, WriteError> {
    scenario.run(id, |cluster| async move { cluster.write(command).await })
}

/// The equivalent of the server's tasks that assign the generation and publish DNS records, without sockets.
async fn act_outside(cluster: Cluster, copy: usize, outside: Arc<Mutex<Outside>>) {
    succession::until_ready(&cluster).await;
    while cluster.is_production() {
        let is_leader = cluster.is_leader() && cluster.linearizable().await.is_ok();
        let records = Vec::from_iter(outside.lock().unwrap().record.clone());
        succession::honor_stored(&cluster, &records, "the owner record");
        if is_leader && generation::current(&cluster.view()).is_none() {
            drop(succession::assign_generation(&cluster).await);
        } else if is_leader && cluster.is_production() {
            let mut outside = outside.lock().unwrap();
            outside.record = succession::stored_record(&cluster);
            outside.actions.push(copy);
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}
