//! Runs a cluster with its clients and faults, deterministically from one seed.

mod copies;
mod regions;
mod repairs;
mod scenario;

use super::clients::{self, Busy, Client, ClientModel, ClientRequest, ClientResponse, Responses};
use super::history::{self, Count, Operation};
use super::machine::Machine;
use super::nemesis::{Fault, Nemesis};
use super::net::{Conditions, MS, MachineId, Net, Presence, Task};
use super::reference::{Reference, Violation};
use super::trace::Trace;
use quorumscale_cluster::testing::{ClusterSecret, DiskFault, SimDisk, SimulatedReplica, settings};
use quorumscale_cluster::{Cluster, Options};
use quorumscale_state::ReplicaId;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// How long faults are injected, in simulated nanoseconds.
const FAULT_PHASE: u64 = 30_000 * MS;
/// The time allowed for the cluster to recover. A briefly unresponsive replica's sessions can linger for 130 s.
const RECOVERY: u64 = 200_000 * MS;
const CLIENTS: usize = 6;
/// The request timeout, five times the guaranteed limit.
const RESPONSE_TIMEOUT: u64 = 60_000 * MS;
/// How many machines can join in one run.
const JOINERS: u64 = 2;
/// The maximum number of deliveries and turns at one instant. Exceeding it indicates an infinite loop.
const TURNS: usize = 200_000;

/// The parameters of a run.
#[derive(Clone, Debug)]
pub struct Plan {
    pub seed: u64,
    pub fault: DiskFault,
    /// An empty directory for snapshot files.
    pub dir: PathBuf,
    /// Whether every event is printed.
    pub print: bool,
}

/// The result of a successful run.
#[derive(Debug)]
pub struct Report {
    pub trace: (String, u64),
    pub count: Count,
    pub faults: usize,
    pub committed: u64,
}

/// The result of a run that violated an invariant.
#[derive(Debug)]
pub struct Failure {
    pub reason: Violation,
    pub last: Vec<String>,
}

/// The state of the simulation.
struct World {
    dir: PathBuf,
    /// Customizes each replica's options at startup.
    configure: fn(&mut Options),
    now: u64,
    rng: StdRng,
    trace: Trace,
    net: Net,
    nemesis: Nemesis,
    machines: BTreeMap<MachineId, Machine>,
    voters: Vec<MachineId>,
    removed: BTreeSet<MachineId>,
    /// The machines whose disks were replaced by older images.
    reverted: BTreeSet<MachineId>,
    joined: u64,
    cuts: BTreeMap<u64, BTreeSet<(MachineId, MachineId)>>,
    /// The planned faults, by time.
    schedule: BTreeMap<(u64, u64), Fault>,
    planned: u64,
    clients: Vec<Client>,
    requests: u64,
    responses: Responses,
    /// The processes that have shut down.
    stopped: Arc<Mutex<Vec<MachineId>>>,
    model: ClientModel,
    history: Vec<Operation>,
    reference: Reference,
    faults: usize,
}

/// Runs the simulation for one seed.
pub fn run(plan: Plan) -> Result<Report, Failure> {
    let mut world = World::new(plan);
    let trace = world.trace.clone();
    world.run_to_completion().map_err(|reason| {
        let reason =
            super::host::stopped().map_or(reason.clone(), |stopped| format!("{reason} (a replica stopped: {stopped})"));
        Failure { reason, last: trace.last() }
    })
}

impl World {
    fn new(plan: Plan) -> Self {
        // This must come first, so that all randomness on this thread derives from the seed.
        super::host::simulate(plan.seed);
        let secret = ClusterSecret::random();
        let mut rng = StdRng::seed_from_u64(plan.seed);
        let trace = Trace::new(plan.print);
        let first = if rng.random_bool(0.3) { 5 } else { 3 };
        let voters: Vec<MachineId> = (1..=first).collect();
        let mut machines = BTreeMap::new();
        for id in 1..=5 + JOINERS {
            let machine = Machine {
                id,
                disk: SimDisk::new(plan.fault),
                credentials: secret.credentials(ReplicaId(id)),
                skew: rng.random_range(-200..200) * MS.cast_signed(),
                drift: rng.random_range(-5000..5000),
                process: None,
                frozen: false,
                starts: 0,
            };
            machine.disk.set_speed(Duration::from_millis(1), Duration::from_millis(80));
            machines.insert(id, machine);
        }
        Self {
            dir: plan.dir,
            configure: |_| {},
            now: 0,
            net: Net::new(rng.random(), trace.clone()),
            nemesis: Nemesis::new(StdRng::seed_from_u64(rng.random())),
            rng,
            trace,
            machines,
            voters,
            removed: BTreeSet::new(),
            reverted: BTreeSet::new(),
            joined: 0,
            cuts: BTreeMap::new(),
            schedule: BTreeMap::new(),
            planned: 0,
            clients: (0..CLIENTS).map(|_| Client::default()).collect(),
            requests: 0,
            responses: Responses::default(),
            stopped: Arc::default(),
            model: ClientModel::default(),
            history: Vec::new(),
            reference: Reference::default(),
            faults: 0,
        }
    }

    fn run_to_completion(&mut self) -> Result<Report, Violation> {
        let machines: Vec<MachineId> = self.machines.keys().copied().collect();
        for (one, other, distance) in self.nemesis.geography(&machines) {
            self.net.set_distance(one, other, distance);
        }
        for id in self.voters.clone() {
            self.start(id);
        }
        self.until("the cluster has started", 60_000 * MS, Self::has_started)?;
        let end = self.now + FAULT_PHASE;
        let mut next_fault = self.now + self.nemesis.pause();
        while self.now < end {
            self.send_client_requests(end);
            if self.now >= next_fault {
                self.inject_random_fault();
                next_fault = self.now + self.nemesis.pause();
            }
            self.step(next_fault.min(end))?;
        }
        self.end_all_faults();
        self.until("the cluster has recovered", RECOVERY, Self::has_recovered)?;
        let count = history::check(&self.history, &mut self.reference)?;
        if count.done == 0 || count.reads == 0 || self.faults == 0 {
            return Err(format!("the run exercised nothing: {count:?}, {} faults", self.faults));
        }
        let (trace, faults) = (self.trace.hash(), self.faults);
        Ok(Report { trace, count, faults, committed: self.reference.applied() })
    }

    /// Continues without new faults until a condition is true.
    fn until(
        &mut self,
        description: &str,
        time_limit: u64,
        mut condition: impl FnMut(&mut Self) -> bool,
    ) -> Result<(), Violation> {
        let deadline = self.now + time_limit;
        while !condition(self) {
            if self.now >= deadline {
                return Err(format!(
                    "timed out after {} s waiting until {description}; {}",
                    time_limit / 1000 / MS,
                    self.describe()
                ));
            }
            let next = (self.now + 100 * MS).min(deadline);
            while self.now < next {
                self.step(next)?;
            }
        }
        Ok(())
    }

    /// Advances to the next event, but not beyond `limit`.
    fn step(&mut self, limit: u64) -> Result<(), Violation> {
        let wakes = self.machines.values().filter(|m| !m.frozen).filter_map(|m| m.process.as_ref()).map(|p| p.wake_at);
        let clients = self.clients.iter().filter(|client| client.busy.is_none()).map(|client| client.next);
        let schedule = self.schedule.keys().next().map(|(at, _)| *at);
        let next = wakes.chain(clients.filter(|next| *next > self.now)).chain(self.net.next()).chain(schedule).min();
        self.now = next.unwrap_or(limit).clamp(self.now, limit);
        self.net.set_now(self.now);
        while let Some((&key, _)) = self.schedule.iter().next().filter(|((at, _), _)| *at <= self.now) {
            let fault = self.schedule.remove(&key).expect("the key was just found");
            self.inject(fault);
        }
        for _ in 0..TURNS {
            let delivered = self.deliver();
            let ran = self.turns()?;
            if !delivered && !ran {
                self.stop_processes();
                return self.deliver_responses();
            }
        }
        Err(format!("infinite event loop at {}", self.now))
    }

    /// Delivers the messages that are due.
    fn deliver(&mut self) -> bool {
        let mut any = false;
        while self.net.next().is_some_and(|at| at <= self.now) {
            any = true;
            match self.net.deliver() {
                Task::Accept { call, from, to, parts } => {
                    let caller = self.machines[&from].credentials.clone();
                    let machine = self.machines.get_mut(&to).expect("the machine exists");
                    let Some(port) = machine.up().port else { continue };
                    self.net.accepted(call, port.accept(call, *parts, caller));
                    self.wake(to);
                }
                Task::Wake(id) => self.wake(id),
                Task::Nothing => {}
            }
        }
        any
    }

    fn wake(&mut self, id: MachineId) {
        if let Some(process) = self.machines.get_mut(&id).and_then(|machine| machine.process.as_mut()) {
            process.dirty = true;
        }
    }

    /// Runs all machines that have pending work.
    fn turns(&mut self) -> Result<bool, Violation> {
        let mut any = false;
        for (id, machine) in &mut self.machines {
            let due = |process: &super::machine::Process| process.dirty || process.wake_at <= self.now;
            if machine.frozen || !machine.process.as_ref().is_some_and(due) {
                continue;
            }
            any = true;
            machine.run(self.now);
            if let Some(reason) = super::host::stopped() {
                return Err(format!("replica {id} exited unexpectedly: {reason}"));
            }
            let before = self.reference.applied();
            self.reference.check_machine(machine)?;
            if !self.reverted.contains(id) && machine.up().replica.is_some_and(|replica| replica.is_rolled_back()) {
                return Err(format!("replica {id} abstains, although its disk was not reverted"));
            }
            let (after, id) = (self.reference.applied(), *id);
            if after != before {
                self.trace.event(self.now, || format!("replica {id} is the first to apply {after}"));
            }
            if machine.up().port.is_some() {
                self.net.set_presence(id, Presence::Running);
            }
        }
        Ok(any)
    }

    fn start(&mut self, id: MachineId) {
        let mut options = self.options(id);
        (self.configure)(&mut options);
        let machine = self.machines.get_mut(&id).expect("the machine exists");
        if machine.process.is_some() || self.removed.contains(&id) {
            return;
        }
        self.trace.event(self.now, || format!("replica {id} starts"));
        self.net.set_presence(id, Presence::NoProcess);
        machine.start(self.now, &self.net, options);
    }

    fn options(&self, id: MachineId) -> Options {
        let data_dir = self.dir.join(id.to_string());
        Options {
            // Nothing listens on this address.
            listen_addr: Some(([127, 0, 0, 1], 1).into()),
            advertise_addr: address(id),
            peers: self.voters.iter().map(|id| (ReplicaId(*id), address(*id))).collect(),
            snapshot_every: 40,
            keep_log: 12,
            ..Options::for_tests(ReplicaId(id), data_dir, settings())
        }
    }

    fn plan(&mut self, at: u64, fault: Fault) {
        self.planned += 1;
        self.schedule.insert((at, self.planned), fault);
    }

    fn inject_random_fault(&mut self) {
        let up: Vec<MachineId> =
            self.machines.values().filter(|m| m.process.is_some() && !m.frozen).map(|m| m.id).collect();
        if up.is_empty() {
            return;
        }
        let (fault, end) = self.nemesis.choose(&up);
        self.faults += 1;
        self.inject(fault);
        if let Some((after, end)) = end {
            self.plan(self.now + after, end);
        }
    }

    fn inject(&mut self, fault: Fault) {
        self.trace.event(self.now, || format!("fault: {fault:?}"));
        match fault {
            Fault::Kill(id) => self.end(id, Presence::NoProcess),
            Fault::LosePower(ids) => {
                for id in ids {
                    self.end(id, Presence::Off);
                    let disk = self.machines[&id].disk.clone();
                    disk.lose_power(self.nemesis.kept(disk.unsynced()));
                    let down = self.nemesis.down();
                    self.plan(self.now + down, Fault::Start(id));
                }
            }
            Fault::Start(id) => self.start(id),
            Fault::Freeze(id) => self.freeze(id, true),
            Fault::Thaw(id) => self.freeze(id, false),
            Fault::Stop(id) => self.stop(id),
            Fault::Cut(number, pairs) => {
                self.cuts.insert(number, pairs);
                self.net.set_cuts(self.cuts.values().flatten().copied().collect());
            }
            Fault::Heal(number) => {
                self.cuts.remove(&number);
                self.net.set_cuts(self.cuts.values().flatten().copied().collect());
            }
            Fault::Conditions(conditions) => self.net.set_conditions(conditions),
            Fault::SlowDisk(id) => {
                let (usual, stall) = self.nemesis.slow();
                self.machines[&id].disk.set_speed(usual, stall);
            }
            Fault::QuickDisk(id) => {
                self.machines[&id].disk.set_speed(Duration::from_millis(1), Duration::from_millis(80));
            }
            Fault::Skew(id, skew) => self.machines.get_mut(&id).expect("the machine exists").skew = skew,
            Fault::Transfer => {
                self.spawn_on_random_frontend(|frontend, _| async move {
                    drop(frontend.cluster.transfer_leader(None).await)
                });
            }
            Fault::Snapshot(id) => {
                if let Some(replica) = self.machines[&id].up().replica {
                    let machine = self.machines.get_mut(&id).and_then(|machine| machine.process.as_mut());
                    machine.expect("the process is running").spawn(replica.trigger_snapshot());
                }
            }
            Fault::Join => self.join(),
            Fault::Remove(id) => self.remove(id),
        }
    }

    fn end(&mut self, id: MachineId, presence: Presence) {
        // The network is updated first, so that a dead process sends nothing more.
        self.net.set_presence(id, presence);
        let (monotonic, real) = self.machines[&id].clocks(self.now);
        super::host::set_clocks(monotonic, real);
        self.machines.get_mut(&id).expect("the machine exists").end();
        for client in 0..self.clients.len() {
            if self.clients[client].busy.as_ref().is_some_and(|busy| busy.machine == id) {
                self.complete_request(client, ClientResponse::Unknown);
            }
        }
    }

    fn freeze(&mut self, id: MachineId, frozen: bool) {
        let machine = self.machines.get_mut(&id).expect("the machine exists");
        if machine.process.is_none() || machine.frozen == frozen {
            return;
        }
        machine.frozen = frozen;
        let presence = match (frozen, machine.up().port.is_some()) {
            (true, _) => Presence::Frozen,
            (false, true) => Presence::Running,
            (false, false) => Presence::NoProcess,
        };
        self.net.set_presence(id, presence);
        self.wake(id);
    }

    fn stop(&mut self, id: MachineId) {
        let machine = self.machines.get_mut(&id).expect("the machine exists");
        let (Some(frontend), Some(process)) = (machine.up().frontend, machine.process.as_mut()) else { return };
        let stopped = self.stopped.clone();
        process.spawn(async move {
            frontend.shut_down().await;
            stopped.lock().unwrap_or_else(PoisonError::into_inner).push(id);
        });
    }

    /// Cleans up the processes that have shut down, and schedules their restart.
    fn stop_processes(&mut self) {
        let stopped = std::mem::take(&mut *self.stopped.lock().unwrap_or_else(PoisonError::into_inner));
        for id in stopped {
            self.end(id, Presence::NoProcess);
            let down = self.nemesis.down();
            self.plan(self.now + down, Fault::Start(id));
        }
    }

    fn spawn_on_random_frontend<F>(
        &mut self,
        work: impl FnOnce(super::machine::Frontend, MachineId) -> F,
    ) -> Option<MachineId>
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let serving = clients::serving(&self.machines);
        let id = (!serving.is_empty()).then(|| serving[self.rng.random_range(0..serving.len())])?;
        let machine = self.machines.get_mut(&id)?;
        let frontend = machine.up().frontend?;
        machine.process.as_mut()?.spawn(work(frontend, id));
        Some(id)
    }

    fn join(&mut self) {
        let newest = self.machines.keys().copied().max().unwrap_or(0);
        let id = newest - JOINERS + 1 + self.joined;
        if self.joined == JOINERS || self.machines[&id].process.is_some() {
            return;
        }
        self.joined += 1;
        self.start(id);
        self.spawn_on_random_frontend(|frontend, _| async move {
            let add = || frontend.cluster.add(ReplicaId(id), address(id));
            while add().await.is_err() {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            while frontend.cluster.promote(ReplicaId(id)).await.is_err() {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        });
    }

    fn remove(&mut self, id: MachineId) {
        let Some(members) = self.membership() else { return };
        let voters = members.values().filter(|(_, voter)| *voter).count();
        if voters <= 3 || !members.contains_key(&ReplicaId(id)) {
            return;
        }
        self.spawn_on_random_frontend(|frontend, _| async move { drop(frontend.cluster.remove(ReplicaId(id)).await) });
    }

    /// Returns the members according to the replica with the highest applied index.
    fn membership(&self) -> Option<BTreeMap<ReplicaId, (String, bool)>> {
        let replicas = self.machines.values().filter_map(|machine| machine.up().replica);
        let newest = replicas.max_by_key(SimulatedReplica::applied)?;
        Some(newest.members())
    }

    fn send_client_requests(&mut self, end: u64) {
        let serving = clients::serving(&self.machines);
        for client in 0..self.clients.len() {
            if self.clients[client].busy.is_some() || self.clients[client].next > self.now || self.now >= end {
                continue;
            }
            self.clients[client].next = self.now + clients::pause(&mut self.rng);
            if serving.is_empty() {
                continue;
            }
            let id = serving[self.rng.random_range(0..serving.len())];
            let retry = self.clients[client].retry.take();
            let request = retry.unwrap_or_else(|| self.model.choose(client, &mut self.rng));
            self.send(client, id, request);
        }
    }

    fn send(&mut self, client: usize, id: MachineId, request: ClientRequest) {
        let Some(machine) = self.machines.get_mut(&id) else { return };
        let (start, frontend) = (machine.starts, machine.up().frontend);
        let (Some(frontend), Some(process)) = (frontend, machine.process.as_mut()) else { return };
        self.requests += 1;
        let request_id = self.requests;
        self.trace.event(self.now, || format!("client {client} sends to replica {id}: {}", describe(&request)));
        process.spawn(clients::send_request(frontend, request.clone(), client, request_id, self.responses.clone()));
        self.clients[client].busy = Some(Busy { request_id, request, machine: id, start, since: self.now });
    }

    /// Delivers responses to the clients, and checks that none has waited too long.
    fn deliver_responses(&mut self) -> Result<(), Violation> {
        let responses = std::mem::take(&mut *self.responses.lock().unwrap_or_else(PoisonError::into_inner));
        for (client, request_id, response) in responses {
            if self.clients[client].busy.as_ref().is_some_and(|busy| busy.request_id == request_id) {
                self.complete_request(client, response);
            }
        }
        for (number, client) in self.clients.iter().enumerate() {
            let Some(busy) = &client.busy else { continue };
            let same = self.machines[&busy.machine].starts == busy.start;
            if same && self.now > busy.since + RESPONSE_TIMEOUT {
                return Err(format!(
                    "client {number} received no response within {} s: {:?}",
                    RESPONSE_TIMEOUT / 1000 / MS,
                    busy.request
                ));
            }
        }
        Ok(())
    }

    fn complete_request(&mut self, client: usize, response: ClientResponse) {
        let Some(busy) = self.clients[client].busy.take() else { return };
        self.trace.event(self.now, || format!("client {client} receives {}", describe_response(&response)));
        self.model.learn(client, &busy.request, &response);
        let failed = matches!(response, ClientResponse::Unknown | ClientResponse::NotWritten);
        let repeatable = matches!(&busy.request, ClientRequest::Write { key: Some(_), .. });
        if failed && repeatable && self.rng.random_bool(0.6) {
            self.clients[client].retry = Some(busy.request.clone());
        }
        self.clients[client].next = self.now + clients::pause(&mut self.rng);
        let (started_at, ended) = (busy.since, (is_outcome_known(&response)).then_some(self.now));
        self.history.push(Operation { client, request: busy.request, started_at, ended, response });
    }

    fn has_started(&mut self) -> bool {
        clients::serving(&self.machines).len() == self.voters.len()
    }

    /// Clears all faults and restarts any stopped machines.
    fn end_all_faults(&mut self) {
        self.trace.event(self.now, || "faults end".into());
        self.schedule.clear();
        self.cuts.clear();
        self.net.set_cuts(BTreeSet::new());
        self.net.set_conditions(Conditions::NORMAL);
        for id in self.machines.keys().copied().collect::<Vec<_>>() {
            self.inject(Fault::QuickDisk(id));
            self.freeze(id, false);
            if self.machines[&id].starts > 0 {
                self.start(id);
            }
        }
    }

    /// Returns true if all members have the same state and a quorum, and no sessions of exited processes remain.
    fn has_recovered(&mut self) -> bool {
        let Some(members) = self.membership() else { return false };
        if self.clients.iter().any(|client| client.busy.is_some()) || !self.schedule.is_empty() {
            return false;
        }
        let frontends = members.keys().filter_map(|id| self.machines.get(&id.0)?.up().frontend);
        let clusters: Vec<Cluster> = frontends.map(|frontend| frontend.cluster).collect();
        let is_settled = |cluster: &Cluster| *cluster.quorum().borrow() && cluster.view().sessions().next().is_none();
        let index: BTreeSet<u64> = clusters.iter().map(|cluster| cluster.view().index()).collect();
        clusters.len() == members.len()
            && index.len() == 1
            && clusters.iter().all(is_settled)
            && clusters.iter().filter(|cluster| cluster.is_leader()).count() == 1
            && clusters.iter().map(|cluster| cluster.view().hash()).collect::<BTreeSet<_>>().len() == 1
    }

    fn describe(&self) -> String {
        let one = |machine: &Machine| {
            let replica = machine.up().replica?;
            let (quorum, sessions) = (replica.has_quorum(), replica.view().sessions().count());
            Some(format!("replica {}: {:?}, quorum {quorum}, {sessions} sessions", machine.id, replica.progress()))
        };
        let lines: Vec<String> = self.machines.values().filter_map(one).collect();
        format!("members {:?}; {}", self.membership().map(|m| m.into_keys().collect::<Vec<_>>()), lines.join("; "))
    }
}

fn address(id: MachineId) -> String {
    format!("r{id}:1")
}

fn is_outcome_known(response: &ClientResponse) -> bool {
    !matches!(response, ClientResponse::Unknown)
}

fn describe(request: &ClientRequest) -> String {
    match request {
        ClientRequest::Write { command, .. } => command.name().into(),
        ClientRequest::Read => "a read".into(),
        ClientRequest::Stream { node, hold, .. } => format!("a stream for node {node}, for {hold:?}"),
    }
}

fn describe_response(response: &ClientResponse) -> String {
    match response {
        ClientResponse::Read(state) => format!("the state at {}", state.index()),
        other => format!("{other:?}"),
    }
}
