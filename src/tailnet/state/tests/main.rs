//! Tests of the state machine's rules.
//!
//! Tests apply commands through [`World`], which checks after each one that the stored rows match the state. They
//! are a separate program so that they can use the optimized library.

mod access;
mod acme_challenge;
mod alerts;
mod audit;
mod certificate;
mod client_update;
mod clock;
mod dedupe;
mod dns;
mod federation;
mod funnel;
mod import;
mod invitation;
mod key_logins;
mod key_uses;
mod keys;
mod lifecycle;
mod load;
mod lock;
mod log_stream;
mod login;
mod login_retry;
mod node_defaults;
mod nodes;
mod owner;
mod people;
mod policy;
mod posture;
mod previous_release;
mod properties;
mod provider;
mod register;
mod rejections;
mod restoration;
mod reused_names;
mod routes;
mod service_routing;
mod services;
mod sessions;
mod ssh;
mod stateful_set;
mod trash;
mod upgrade;
mod users;
mod webhooks;

use quorumscale_state::testing::{keys_in, replica};
use quorumscale_state::*;
use quorumscale_tailcfg::{CapVer, DiscoKey, Hostinfo, MachineKey, NodeKey};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A state, the rows that a replica would have stored for it, and a clock.
#[derive(Clone)]
struct World {
    pub state: State,
    pub rows: BTreeMap<Vec<u8>, Vec<u8>>,
    pub now: Time,
    pub changes: Vec<Change>,
    /// The format of proposals. [`PREVIOUS_FORMAT`] simulates a cluster that is mixed or holds its format.
    pub format: u32,
    sequence: u64,
    /// Whether all rows are compared with the state after each command.
    checks_rows: bool,
}

impl World {
    /// Returns a world that has not been bootstrapped.
    pub fn blank() -> Self {
        let now = Time(1_700_000_000_000);
        Self {
            state: State::default(),
            rows: BTreeMap::new(),
            now,
            changes: Vec::new(),
            format: COMMAND_FORMAT,
            sequence: 0,
            checks_rows: true,
        }
    }

    /// Returns a world with records that an earlier release wrote, from `tests/fixtures/records`.
    pub fn from_fixture(name: &str) -> Self {
        let path = quorumscale_testing::project_root().join(format!("tests/fixtures/records/{name}.json"));
        let stored: BTreeMap<String, String> = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
        let rows: BTreeMap<_, _> =
            stored.into_iter().map(|(key, value)| (hex::decode(key).unwrap(), value.into_bytes())).collect();
        let state = State::load(rows.clone()).unwrap();
        assert!(state.needs_migration());
        Self { now: state.clock(), sequence: state.index(), state, rows, ..Self::blank() }
    }

    /// Returns a world with Headscale's example prefixes and the users alice (1) and bob (2).
    pub fn new() -> Self {
        Self::with(settings())
    }

    pub fn with(settings: Settings) -> Self {
        Self::with_format(settings, COMMAND_FORMAT)
    }

    pub fn with_format(settings: Settings, format: u32) -> Self {
        let mut world = Self { format, ..Self::blank() };
        world.ok(Command::Bootstrap { settings, keys: server_keys() });
        for name in ["alice", "bob"] {
            world.ok(create_user(name));
        }
        world
    }

    pub fn wait(&mut self, seconds: u64) {
        self.now = self.now + Duration::from_secs(seconds);
    }

    pub fn proposal(&mut self, envelope: impl Into<Envelope>) -> Proposal {
        self.sequence += 1;
        Proposal {
            format: self.format,
            request: RequestId { incarnation: 1, sequence: self.sequence, acknowledged: self.sequence - 1 },
            deadline: self.now + Duration::from_secs(30),
            time: self.now,
            idempotency_key: None,
            origin: None,
            envelope: envelope.into(),
        }
    }

    pub fn apply(&mut self, proposal: &Proposal) -> Outcome {
        let before = self.state.clone();
        let applied = self.state.apply(self.state.index() + 1, proposal);
        self.store(&before, applied)
    }

    /// Applies a command like the leader, whose deadlines allow for cluster time being ahead.
    pub fn feature(&mut self, command: Command) {
        let mut proposal = self.proposal(command);
        proposal.deadline = proposal.deadline.max(self.state.clock());
        assert_eq!(self.apply(&proposal), Ok(Done::Nothing));
    }

    /// Applies a feature's own command as an admin.
    pub fn edit(&mut self, edit: Command) -> Outcome {
        let origin = Some(Origin { actor: Some(Actor::Operator("root".into())), ..Origin::new("root", "socket") });
        let proposal = Proposal { origin, ..self.proposal(edit) };
        self.apply(&proposal)
    }

    pub fn run_as(&mut self, caller: Caller, command: Command) -> Outcome {
        let proposal = self.proposal(Envelope { caller, ..Envelope::from(command) });
        self.apply(&proposal)
    }

    /// Lets a user's login take over a tagged node.
    pub fn permit(&mut self, node: NodeId, login: &PendingLogin, user: u64) {
        let permit = TakeoverPermit::new(&self.state, self.get(node), &login.id, UserId(user));
        self.feature(Command::PermitTakeover { node, permit });
    }

    fn store(&mut self, before: &State, applied: Applied) -> Outcome {
        let mut difference = self.state.rows_since(before);
        difference.sort_by(|a, b| a.key.cmp(&b.key));
        // A command can enter a hosted tailnet several times, and the last write to a row counts.
        let last: BTreeMap<_, _> = applied.rows.iter().map(|row| (&row.key, row)).collect();
        let changed = last.into_values().filter(|row| self.rows.get(&row.key) != row.value.as_ref());
        assert!(changed.eq(&difference), "a command should store exactly the rows that it changed");
        for Row { key, value } in applied.rows {
            match value {
                Some(value) => drop(self.rows.insert(key, value)),
                None => assert!(self.rows.remove(&key).is_some(), "a nonexistent row was deleted"),
            }
        }
        if self.checks_rows {
            self.check_rows();
        }
        self.changes = applied.changes;
        applied.outcome
    }

    /// Runs many or large commands. Each one's rows are still compared with its changes to the state, but the rows that
    /// did not change are compared only once, at the end.
    pub fn in_bulk(&mut self, commands: impl FnOnce(&mut Self)) {
        self.checks_rows = false;
        commands(self);
        self.checks_rows = true;
        self.check_rows();
    }

    /// Asserts that the stored rows match the state exactly, and refer to no missing record.
    fn check_rows(&self) {
        quorumscale_state::testing::assert_stored(&self.state, &self.rows);
        assert_eq!(self.state.dangling_references(), [""; 0]);
    }

    pub fn run(&mut self, command: Command) -> Outcome {
        let proposal = self.proposal(command);
        self.apply(&proposal)
    }

    #[track_caller]
    pub fn ok(&mut self, command: Command) -> Done {
        let name = command.name();
        self.run(command).unwrap_or_else(|refused| panic!("{name} was refused: {refused}"))
    }

    #[track_caller]
    pub fn refused(&mut self, command: Command) -> Refused {
        let name = command.name();
        let refused = self.run(command).expect_err(name);
        assert_eq!(self.changes, [], "a refused {name} changed something");
        refused
    }

    /// Runs an admin's command, and returns the action and detail of its audit log entry, if it has one.
    pub fn audited(&mut self, command: Command) -> Option<String> {
        let proposal = Proposal { origin: Some(Origin::new("root", "socket")), ..self.proposal(command) };
        self.apply(&proposal).expect("the command should succeed");
        let entry = self.state.audit().next().filter(|entry| entry.id == self.state.index())?;
        Some(format!("{}: {}", entry.action, entry.detail))
    }

    /// Creates an auth key whose secret is the same as its prefix.
    pub fn key(&mut self, prefix: &str, owner: Owner, reusable: bool, ephemeral: bool) {
        let expiration = Some(self.now + Duration::from_secs(3600));
        let (prefix, hash) = (prefix.to_owned(), SecretHash::of(prefix));
        self.ok(Command::CreatePreAuthKey {
            prefix,
            hash,
            owner,
            reusable,
            ephemeral,
            expiration,
            note: Default::default(),
            preapproved: false,
        });
    }

    /// Registers a node for alice with machine key `n`, node key `n` and host name `host-n`.
    #[track_caller]
    pub fn node(&mut self, n: u8) -> NodeId {
        if self.state.pre_auth_key_by_prefix("alice").is_none() {
            self.key("alice", Owner::User(UserId(1)), true, false);
        }
        self.register("alice", registration(n))
    }

    #[track_caller]
    pub fn register(&mut self, key: &str, registration: Registration) -> NodeId {
        match self.ok(with_key(key, registration)) {
            Done::Node(id) => id,
            other => panic!("not a node: {other:?}"),
        }
    }

    #[track_caller]
    pub fn get(&self, id: NodeId) -> &Node {
        self.state.node(id).expect("the node should exist")
    }

    #[track_caller]
    pub fn report(&mut self, reports: Vec<ClientReport>) -> Vec<Result<(), Refused>> {
        match self.ok(Command::Report(reports)) {
            Done::Reports(outcomes) => outcomes,
            other => panic!("not reports: {other:?}"),
        }
    }

    /// Opens a session for the node on replica 1.
    #[track_caller]
    pub fn open(&mut self, node: NodeId, number: u64) {
        let update = self.update(node);
        assert_eq!(self.report(vec![ClientReport::Open { session: session(node, number), update }]), [Ok(())]);
    }

    #[track_caller]
    pub fn close(&mut self, node: NodeId, number: u64) {
        assert_eq!(self.report(vec![ClientReport::Close { session: session(node, number) }]), [Ok(())]);
    }

    /// Returns an update that leaves the node unchanged.
    pub fn update(&self, id: NodeId) -> NodeUpdate {
        let node = self.get(id);
        NodeUpdate {
            node: id,
            node_key: node.node_key,
            cap_ver: node.cap_ver,
            disco_key: None,
            endpoints: None,
            hostinfo: None,
        }
    }

    /// Returns how the last command changed a node, if it did.
    pub fn change_of(&self, id: NodeId) -> Option<NodeChange> {
        self.changes.iter().find_map(|change| match change {
            Change::NodeChanged { node, what } if *node == id => Some(*what),
            _ => None,
        })
    }

    pub fn tick(&mut self) {
        self.ok(Command::Tick);
    }
}

fn settings() -> Settings {
    Settings {
        prefix_v4: Some("100.64.0.0/10".parse().expect("a prefix")),
        prefix_v6: Some("fd7a:115c:a1e0::/48".parse().expect("a prefix")),
        allocation: Allocation::Sequential,
        base_domain: "tailnet.internal".into(),
        node_expiry: Duration::ZERO,
        ephemeral_timeout: Duration::from_secs(120),
    }
}

fn server_keys() -> ServerKeys {
    ServerKeys {
        cluster_id: "cluster".into(),
        noise_public: MachineKey([1; 32]),
        legacy_public: MachineKey([2; 32]),
        sealed: "sealed".into(),
        wrapped_data_key: "wrapped".into(),
        previous_cluster_ids: Vec::new(),
    }
}

fn create_user(name: &str) -> Command {
    Command::CreateUser {
        name: name.into(),
        display_name: String::new(),
        email: String::new(),
        profile_pic_url: String::new(),
    }
}

fn tags(tags: &[&str]) -> BTreeSet<Tag> {
    tags.iter().map(|tag| tag.parse().expect("a tag")).collect()
}

fn hostinfo(hostname: &str) -> Hostinfo {
    Hostinfo { hostname: hostname.into(), json: format!("{{\"Hostname\":{hostname:?}}}"), ..Default::default() }
}

/// Returns a registration with machine key `n`, node key `n` and host name `host-n`.
fn registration(n: u8) -> Registration {
    let hostinfo = hostinfo(&format!("host-{n}"));
    Registration {
        seed: u64::from(n),
        ..Registration::new(MachineKey([n; 32]), NodeKey([n; 32]), hostinfo, CapVer(142))
    }
}

fn with_key(prefix: &str, registration: Registration) -> Command {
    Command::RegisterWithKey { prefix: prefix.into(), hash: SecretHash::of(prefix), registration }
}

fn session(node: NodeId, number: u64) -> SessionId {
    SessionId { node, replica: ReplicaId(1), incarnation: 1, number }
}

fn online() -> NodeChange {
    NodeChange { online: true, ..Default::default() }
}

fn record() -> NodeChange {
    NodeChange { record: true, ..Default::default() }
}

fn key_change() -> NodeChange {
    NodeChange { key: true, ..Default::default() }
}

fn disco(n: u8) -> Option<DiscoKey> {
    Some(DiscoKey([n; 32]))
}

/// Returns a pending login for machine `n` that expires in 15 minutes.
fn login(now: Time, n: u8, id: &str) -> PendingLogin {
    PendingLogin {
        id: format!("hskey-authreq-{id:0>24}").parse().expect("an id"),
        machine_key: MachineKey([n; 32]),
        node_key: NodeKey([n; 32]),
        hostinfo: hostinfo(&format!("host-{n}")),
        cap_ver: CapVer(142),
        expiry: None,
        source: "192.0.2.1".parse().expect("an address"),
        created: now,
        deadline: now + Duration::from_secs(900),
        verdict: LoginDecision::Waiting,
        ephemeral: false,
        lock: Default::default(),
    }
}

#[test]
fn commands_require_bootstrap() {
    let mut world = World::blank();
    assert_eq!(world.refused(create_user("alice")), Refused::NotBootstrapped);
    assert_eq!(world.refused(Command::Report(Vec::new())), Refused::NotBootstrapped);
    world.ok(Command::ReplicaUp(replica(1, 7)));
    world.tick();
    let bootstrap = Command::Bootstrap { settings: settings(), keys: server_keys() };
    world.ok(bootstrap.clone());
    assert_eq!(world.changes, [Change::SettingsChanged]);
    assert_eq!(world.refused(bootstrap), Refused::Bootstrapped);
}

#[test]
fn clock_is_monotonic() {
    let mut world = World::new();
    let late = world.now;
    let tick = world.proposal(Command::Tick);
    assert_eq!(world.apply(&Proposal { time: Time(5), ..tick }), Ok(Done::Nothing));
    assert_eq!(world.state.clock(), late);
}

#[test]
fn policy_rejects_stale_version() {
    let mut world = World::new();
    let set = |expected_version: Option<u64>| Command::PutPolicy {
        text: format!("{{}} // {expected_version:?}"),
        author: "socket".into(),
        expected_version,
        restores: None,
    };
    assert_eq!(world.ok(set(Some(0))), Done::PolicyVersion(1));
    assert_eq!(world.changes, [Change::PolicyChanged]);
    assert_eq!(world.refused(set(Some(0))), Refused::Stale);
    assert_eq!(world.ok(set(None)), Done::PolicyVersion(2));
    assert_eq!(world.state.policy_version(), 2);
}

#[test]
fn data_key_can_be_rewrapped() {
    let mut world = World::new();
    world.ok(Command::WrapDataKey { wrapped_data_key: "again".into() });
    assert_eq!(world.state.server_keys().expect("keys").wrapped_data_key, "again");
}

#[test]
fn load_round_trips_and_rejects_unknown_rows() {
    let mut world = World::new();
    let node = world.node(1);
    world.open(node, 1);
    let rows = world.rows.clone();
    let loaded = State::load(rows.clone()).expect("the stored rows should load");
    assert_eq!(loaded.hash(), world.state.hash());
    assert_eq!(loaded.state_hash(), world.state.state_hash(), "the incremental hash should match a recomputed one");
    assert!(loaded.is_online(node));
    assert_eq!(loaded.node_by_name("host-1").map(|node| node.id), Some(node));

    let mut newer = rows.clone();
    newer.insert(vec![200, 1], b"{}".to_vec());
    let error = State::load(newer).expect_err("an unknown table should be rejected").to_string();
    assert!(error.contains("200") && error.contains("newer release"), "{error}");
    let mut broken = rows;
    broken.insert([vec![7], 1u64.to_be_bytes().to_vec()].concat(), b"{\"id\":1}".to_vec());
    let error = State::load(broken).expect_err("a malformed user should be rejected").to_string();
    assert!(error.contains("users") && error.contains("name"), "{error}");
}
