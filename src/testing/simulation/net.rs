//! The network between simulated replicas, which delivers, delays or drops messages.
//!
//! The messages in one direction of a call arrive in order, as with HTTP/2 over TCP. Different
//! calls can overtake each other. If a message is delayed for too long, its call breaks, as with a
//! connection's keep-alive.

use super::trace::Trace;
use super::wire::{ClientEnd, ServerEnd};
use bytes::Bytes;
use hyper::body::Frame;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub type MachineId = u64;
pub type CallId = u64;

pub const MS: u64 = 1_000_000;
/// The idle timeout after which a connection is closed.
const KEEP_ALIVE: u64 = 5_000 * MS;
/// The timeout for a new connection.
const CONNECT: u64 = 2_000 * MS;
/// The interval between attempts to deliver a delayed message.
const RETRY_INTERVAL: u64 = 50 * MS;

/// A direction of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    ToServer,
    ToClient,
}

/// A message.
pub enum Message {
    Call(Box<http::request::Parts>),
    Response(Box<http::response::Parts>),
    Frame(Frame<Bytes>),
    End,
    /// One end canceled the call.
    Reset,
}

/// How a machine responds to messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    Running,
    /// The process is suspended, so messages are queued.
    Frozen,
    /// The port refuses connections.
    NoProcess,
    /// The machine doesn't respond at all.
    Off,
}

/// The quality of the network.
#[derive(Clone, Copy, Debug)]
pub struct Conditions {
    /// The minimum and maximum message latency, in nanoseconds.
    pub latency: (u64, u64),
    /// Drops one in this many messages. A dropped message breaks its call.
    pub loss_one_in: Option<u32>,
}

impl Conditions {
    pub const NORMAL: Self = Self { latency: (MS / 10, 3 * MS), loss_one_in: None };
}

/// The network path between two machines. Its delay is added to the latency from [`Conditions`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Distance {
    /// The round-trip time in nanoseconds.
    pub round_trip: u64,
    /// Whether the path has 20% jitter and loses 1% of its packets.
    pub lossy: bool,
}

impl Distance {
    /// TCP retransmits a lost packet after a round trip and 200 ms, and doubles that time for each further loss.
    fn delay(self, rng: &mut StdRng) -> u64 {
        let one_way = self.round_trip / 2;
        if !self.lossy {
            return one_way;
        }
        let losses = (0..6).take_while(|_| rng.random_bool(0.01)).count();
        rng.random_range(one_way * 4 / 5..=one_way * 6 / 5) + (self.round_trip + 200 * MS) * ((1 << losses) - 1)
    }
}

/// The network. Clones refer to the same network.
#[derive(Clone)]
pub struct Net(Arc<Mutex<State>>);

struct State {
    now: u64,
    rng: StdRng,
    trace: Trace,
    conditions: Conditions,
    distances: BTreeMap<(MachineId, MachineId), Distance>,
    presence: BTreeMap<MachineId, Presence>,
    /// Pairs of machines for which traffic from the first to the second is blocked.
    cuts: BTreeSet<(MachineId, MachineId)>,
    calls: BTreeMap<CallId, Call>,
    last_call: CallId,
    due: BTreeMap<(u64, u64), Due>,
    last_due: u64,
}

#[derive(Clone, Copy)]
enum Due {
    Lane(CallId, Lane),
    Break(CallId),
    /// Breaks all of the machine's calls if it is still frozen.
    BreakAllOf(MachineId),
}

struct Call {
    from: MachineId,
    to: MachineId,
    client: Option<ClientEnd>,
    server: Option<ServerEnd>,
    lanes: [Traffic; 2],
}

#[derive(Default)]
struct Traffic {
    waiting: VecDeque<(u64, Message)>,
    blocked_since: Option<u64>,
    /// True if all further messages are dropped.
    dead: bool,
}

/// Work that the `world` must do after a delivery.
pub enum Task {
    /// A call has reached a running machine.
    Accept {
        call: CallId,
        from: MachineId,
        to: MachineId,
        parts: Box<http::request::Parts>,
    },
    /// This machine has received a message.
    Wake(MachineId),
    Nothing,
}

impl Net {
    pub fn new(seed: u64, trace: Trace) -> Self {
        Self(Arc::new(Mutex::new(State {
            now: 0,
            rng: StdRng::seed_from_u64(seed),
            trace,
            conditions: Conditions::NORMAL,
            distances: BTreeMap::new(),
            presence: BTreeMap::new(),
            cuts: BTreeSet::new(),
            calls: BTreeMap::new(),
            last_call: 0,
            due: BTreeMap::new(),
            last_due: 0,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn set_now(&self, now: u64) {
        self.lock().now = now;
    }

    pub fn set_conditions(&self, conditions: Conditions) {
        self.lock().conditions = conditions;
    }

    pub fn set_distance(&self, one: MachineId, other: MachineId, distance: Distance) {
        self.lock().distances.extend([((one, other), distance), ((other, one), distance)]);
    }

    pub fn set_cuts(&self, cuts: BTreeSet<(MachineId, MachineId)>) {
        self.lock().cuts = cuts;
    }

    /// Returns the time of the next event.
    pub fn next(&self) -> Option<u64> {
        self.lock().due.keys().next().map(|(at, _)| *at)
    }

    /// Starts a call.
    pub fn begin(&self, from: MachineId, to: MachineId, parts: http::request::Parts, client: ClientEnd) -> CallId {
        let mut state = self.lock();
        state.last_call += 1;
        let id = state.last_call;
        state.calls.insert(id, Call { from, to, client: Some(client), server: None, lanes: Default::default() });
        state.send(id, Lane::ToServer, Message::Call(Box::new(parts)));
        id
    }

    pub fn send(&self, call: CallId, lane: Lane, message: Message) {
        self.lock().send(call, lane, message);
    }

    /// Cancels a call whose caller has stopped waiting.
    pub fn hang_up(&self, id: CallId) {
        let mut state = self.lock();
        let Some(call) = state.calls.get_mut(&id) else { return };
        let client = call.client.take();
        state.send(id, Lane::ToServer, Message::Reset);
        drop(state);
        drop(client);
    }

    /// Sets the server's end of a call that was accepted.
    pub fn accepted(&self, id: CallId, end: ServerEnd) {
        if let Some(call) = self.lock().calls.get_mut(&id) {
            call.server = Some(end);
        }
    }

    /// Sets how a machine responds to messages, and updates its in-flight calls accordingly.
    pub fn set_presence(&self, machine: MachineId, presence: Presence) {
        let mut state = self.lock();
        let before = state.presence.insert(machine, presence);
        if before == Some(presence) {
            return;
        }
        let ids: Vec<CallId> = state.calls_of(machine);
        let mut dropped = Vec::new();
        match presence {
            Presence::Running => {}
            Presence::Frozen => {
                let at = state.now + KEEP_ALIVE;
                state.at(at, Due::BreakAllOf(machine));
            }
            Presence::NoProcess | Presence::Off => {
                for id in ids {
                    let sends_reset = presence == Presence::NoProcess;
                    dropped.extend(state.lose_end(id, machine, sends_reset));
                }
            }
        }
        drop(state);
        drop(dropped);
    }

    /// Handles the next event, if it is due.
    pub fn deliver(&self) -> Task {
        let mut state = self.lock();
        let Some((&key, &due)) = state.due.iter().next() else { return Task::Nothing };
        if key.0 > state.now {
            return Task::Nothing;
        }
        state.due.remove(&key);
        let mut dropped = Vec::new();
        let task = match due {
            Due::Lane(call, lane) => state.arrive(call, lane, &mut dropped),
            Due::Break(call) => state.abort_call(call, &mut dropped),
            Due::BreakAllOf(machine) => {
                if state.presence.get(&machine) == Some(&Presence::Frozen) {
                    for id in state.calls_of(machine) {
                        state.abort_call(id, &mut dropped);
                    }
                }
                Task::Nothing
            }
        };
        drop(state);
        drop(dropped);
        task
    }
}

impl State {
    fn at(&mut self, at: u64, due: Due) {
        self.last_due += 1;
        self.due.insert((at, self.last_due), due);
    }

    fn calls_of(&self, machine: MachineId) -> Vec<CallId> {
        let of = |call: &Call| call.from == machine || call.to == machine;
        self.calls.iter().filter(|(_, call)| of(call)).map(|(id, _)| *id).collect()
    }

    fn send(&mut self, id: CallId, lane: Lane, message: Message) {
        let lost = self.conditions.loss_one_in.is_some_and(|of| self.rng.random_range(0..of) == 0);
        let (low, high) = self.conditions.latency;
        let latency = self.rng.random_range(low..=high);
        let now = self.now;
        let Some(call) = self.calls.get_mut(&id) else { return };
        let distance = self.distances.get(&(call.from, call.to)).copied().unwrap_or_default();
        let latency = latency + distance.delay(&mut self.rng);
        let traffic = &mut call.lanes[lane as usize];
        if traffic.dead {
            return;
        }
        if lost {
            traffic.dead = true;
            return self.at(now + KEEP_ALIVE, Due::Break(id));
        }
        let ready = traffic.waiting.back().map_or(0, |(at, _)| *at).max(now + latency);
        traffic.waiting.push_back((ready, message));
        if traffic.waiting.len() == 1 {
            self.at(ready, Due::Lane(id, lane));
        }
    }

    /// Handles the loss of the machine at one end of a call.
    fn lose_end(&mut self, id: CallId, machine: MachineId, sends_reset: bool) -> Vec<Call> {
        let Some(call) = self.calls.get_mut(&id) else { return Vec::new() };
        let (mine, theirs) = match call.from == machine {
            true => (Lane::ToClient, Lane::ToServer),
            false => (Lane::ToServer, Lane::ToClient),
        };
        // In-flight messages are lost. A new call survives, because it is not connected to a process yet.
        call.lanes[mine as usize].waiting.retain(|(_, message)| matches!(message, Message::Call(_)));
        let not_connected = !call.lanes[mine as usize].waiting.is_empty();
        if not_connected {
            return Vec::new();
        }
        call.lanes[mine as usize].dead = true;
        match sends_reset {
            true => self.send(id, theirs, Message::Reset),
            false => {
                call.lanes[theirs as usize].dead = true;
                let at = self.now + KEEP_ALIVE;
                self.at(at, Due::Break(id));
            }
        }
        Vec::new()
    }

    /// Reports to both ends that the connection broke.
    fn abort_call(&mut self, id: CallId, dropped: &mut Vec<Call>) -> Task {
        let Some(mut call) = self.calls.remove(&id) else { return Task::Nothing };
        self.trace.event(self.now, || format!("call {id} {}->{} breaks", call.from, call.to));
        if let Some(client) = &mut call.client {
            client.fail();
        }
        if let Some(server) = &call.server {
            server.fail();
        }
        dropped.push(call);
        Task::Nothing
    }

    fn arrive(&mut self, id: CallId, lane: Lane, dropped: &mut Vec<Call>) -> Task {
        let now = self.now;
        let Some(call) = self.calls.get_mut(&id) else { return Task::Nothing };
        let (source, target) = match lane {
            Lane::ToServer => (call.from, call.to),
            Lane::ToClient => (call.to, call.from),
        };
        let presence = self.presence.get(&target).copied().unwrap_or(Presence::Off);
        let traffic = &mut call.lanes[lane as usize];
        let Some((_, message)) = traffic.waiting.front() else { return Task::Nothing };
        let is_call = matches!(message, Message::Call(_));
        if self.cuts.contains(&(source, target)) || presence == Presence::Off {
            let since = *traffic.blocked_since.get_or_insert(now);
            if is_call && now >= since + CONNECT && self.rng.random_bool(0.5) {
                let late = io::Error::new(io::ErrorKind::TimedOut, "timed out");
                return self.refuse(id, late, dropped);
            }
            if now >= since + KEEP_ALIVE {
                return self.abort_call(id, dropped);
            }
            self.at(now + RETRY_INTERVAL, Due::Lane(id, lane));
            return Task::Nothing;
        }
        traffic.blocked_since = None;
        if presence == Presence::NoProcess {
            return match is_call {
                true => self.refuse(id, io::ErrorKind::ConnectionRefused.into(), dropped),
                false => self.abort_call(id, dropped),
            };
        }
        let (_, message) = traffic.waiting.pop_front().expect("the queue is not empty");
        let next = traffic.waiting.front().map(|(ready, _)| (*ready).max(now));
        self.trace.event(now, || format!("call {id} {source}->{target} {}", message.name()));
        let (from, to) = (call.from, call.to);
        let task = match message {
            Message::Call(parts) => {
                if let Some(client) = &call.client {
                    (client.on_connect)(None);
                }
                Task::Accept { call: id, from, to, parts }
            }
            Message::Response(parts) => {
                if let Some(head) = call.client.as_mut().and_then(|client| client.head.take()) {
                    let _ = head.send(Ok(*parts));
                }
                Task::Wake(target)
            }
            Message::Frame(frame) => {
                match lane {
                    Lane::ToServer => call.server.as_ref().map(|server| server.body.send(Ok(frame)).is_ok()),
                    Lane::ToClient => call.client.as_ref().map(|client| client.body.send(Ok(frame)).is_ok()),
                };
                Task::Wake(target)
            }
            Message::End => {
                match lane {
                    // Dropping the sender ends the body.
                    Lane::ToServer => {
                        if let Some(server) = &mut call.server {
                            server.body = tokio::sync::mpsc::unbounded_channel().0;
                        }
                    }
                    Lane::ToClient => dropped.extend(self.calls.remove(&id)),
                }
                Task::Wake(target)
            }
            Message::Reset => {
                match lane {
                    Lane::ToServer => call.server.as_ref().map(ServerEnd::fail),
                    Lane::ToClient => call.client.as_mut().map(ClientEnd::fail),
                };
                dropped.extend(self.calls.remove(&id));
                Task::Wake(target)
            }
        };
        if let Some(next) = next {
            self.at(next, Due::Lane(id, lane));
        }
        task
    }

    fn refuse(&mut self, id: CallId, error: io::Error, dropped: &mut Vec<Call>) -> Task {
        let Some(mut call) = self.calls.remove(&id) else { return Task::Nothing };
        let caller = call.from;
        self.trace.event(self.now, || format!("call {id} {}->{} refused: {error}", call.from, call.to));
        if let Some(client) = &mut call.client {
            client.fail_to_connect(error);
        }
        dropped.push(call);
        Task::Wake(caller)
    }
}

impl Message {
    fn name(&self) -> String {
        match self {
            Message::Call(parts) => format!("call {}", parts.uri.path()),
            Message::Response(_) => "response".into(),
            Message::Frame(frame) => format!("frame of {} bytes", frame.data_ref().map_or(0, Bytes::len)),
            Message::End => "end".into(),
            Message::Reset => "reset".into(),
        }
    }
}
