//! Handwritten histories that a correct cluster could not produce, each of which the checker must reject. A history
//! consists of a log and the clients' timed requests and responses.

use super::clients::{ClientRequest, ClientResponse};
use super::history::{self, Count, Operation};
use super::reference::{Logged, Reference, Violation};
use quorumscale_cluster::testing::user;
use quorumscale_state::{
    COMMAND_FORMAT, Command, Done, NodeId, Outcome, Owner, Proposal, Refused, Registration, RequestId, SecretHash,
    ServerKeys, Time, UserId,
};
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use std::sync::Arc;

/// A log with its requests and responses.
#[derive(Default)]
struct TestHistory {
    reference: Reference,
    history: Vec<Operation>,
}

impl TestHistory {
    /// Starts with the log entry that sets up the cluster.
    fn new() -> Self {
        let keys = ServerKeys {
            cluster_id: "invented".into(),
            noise_public: MachineKey([1; 32]),
            legacy_public: MachineKey([2; 32]),
            sealed: String::new(),
            wrapped_data_key: String::new(),
            previous_cluster_ids: Vec::new(),
        };
        let mut case = Self::default();
        case.log(Command::Bootstrap { settings: quorumscale_cluster::testing::settings(), keys })
            .expect("the bootstrap succeeds");
        case
    }

    /// Appends an entry to the log, and returns its outcome.
    fn log(&mut self, command: Command) -> Outcome {
        let index = self.next();
        self.reference.log(index, proposal(index, command))
    }

    /// Appends an entry with an outcome that correct code would not produce.
    fn log_wrongly(&mut self, request: u64, command: Command, outcome: Outcome) {
        let index = self.next();
        self.reference.commands.push(Logged { index, proposal: proposal(request, command), outcome });
    }

    fn next(&self) -> u64 {
        self.reference.commands.last().map_or(1, |last| last.index + 1)
    }

    /// Adds a write that runs from `started_at` to `ended`, with its response.
    fn write(&mut self, (started_at, ended): (u64, u64), command: Command, response: ClientResponse) {
        let request = ClientRequest::Write { key: None, command };
        self.history.push(Operation { client: self.history.len(), request, started_at, ended: Some(ended), response });
    }

    /// Adds a read that returned the state at this index.
    fn read(&mut self, (started_at, ended): (u64, u64), index: u64) {
        let response = ClientResponse::Read(Arc::new(self.reference.state(index)));
        self.history.push(Operation {
            client: self.history.len(),
            request: ClientRequest::Read,
            started_at,
            ended: Some(ended),
            response,
        });
    }

    /// Adds a write that is in the log and was acknowledged.
    fn done(&mut self, when: (u64, u64), command: Command) {
        let done = self.log(command.clone()).expect("the command succeeds");
        self.write(when, command, ClientResponse::Done(done));
    }

    fn verify(mut self) -> Result<Count, Violation> {
        history::check(&self.history, &mut self.reference)
    }

    /// Asserts that the history is rejected with an error containing `words`.
    fn assert_rejected(self, words: &str) {
        let found = self.verify().expect_err("the history should be rejected");
        assert!(found.contains(words), "expected {words:?} in {found:?}");
    }
}

fn proposal(request: u64, command: Command) -> Proposal {
    let request = RequestId { incarnation: 1, sequence: request, acknowledged: 0 };
    let (deadline, time) = (Time(i64::MAX), Time(1));
    Proposal {
        format: COMMAND_FORMAT,
        request,
        deadline,
        time,
        idempotency_key: None,
        origin: None,
        envelope: command.into(),
    }
}

fn created_user(id: u64, name: &str) -> Outcome {
    let text = String::new;
    Ok(Done::User(quorumscale_state::User {
        id: UserId(id),
        name: name.into(),
        display_name: text(),
        email: text(),
        profile_pic_url: text(),
        provider: text(),
        provider_id: text(),
        created: Time(1),
        access: Default::default(),
        suspended: false,
    }))
}

fn key(reusable: bool) -> Command {
    let (prefix, hash, owner) = ("k".to_owned(), SecretHash::of("k"), Owner::User(UserId(1)));
    Command::CreatePreAuthKey {
        prefix,
        hash,
        owner,
        reusable,
        ephemeral: false,
        expiration: None,
        note: Default::default(),
        preapproved: false,
    }
}

fn register(machine: u8) -> Command {
    let registration =
        Registration::new(MachineKey([machine; 32]), NodeKey([machine; 32]), Hostinfo::default(), CapVer(142));
    Command::RegisterWithKey { prefix: "k".into(), hash: SecretHash::of("k"), registration }
}

#[test]
fn accepts_valid_history() {
    let mut case = TestHistory::new();
    case.done((0, 10), user("alice"));
    case.read((11, 20), 2);
    case.done((12, 30), user("bob"));
    // The read is concurrent with the creation of bob, so both states are allowed.
    case.read((13, 29), 2);
    case.log(user("perhaps")).expect("the command succeeds");
    case.write((14, 40), user("perhaps"), ClientResponse::Unknown);
    case.write((15, 41), user("neither"), ClientResponse::Unknown);
    case.write((16, 42), user("never"), ClientResponse::NotWritten);
    let outcome = case.log(user("bob")).expect_err("bob already exists");
    case.write((35, 50), user("bob"), ClientResponse::Refused(outcome));
    let count = case.verify().expect("the history is valid");
    assert_eq!((count.done, count.refused, count.not_written, count.unknown, count.reads), (2, 1, 1, 2, 2));
}

#[test]
fn detects_lost_write() {
    let mut case = TestHistory::new();
    case.done((0, 10), user("alice"));
    let Ok(bob) = created_user(2, "bob") else { unreachable!() };
    case.write((11, 20), user("bob"), ClientResponse::Done(bob));
    case.assert_rejected("the log has no such outcome");
}

#[test]
fn detects_response_that_differs_from_log() {
    let mut case = TestHistory::new();
    case.log(user("alice")).expect("the command succeeds");
    let Ok(other) = created_user(7, "alice") else { unreachable!() };
    case.write((0, 10), user("alice"), ClientResponse::Done(other));
    case.assert_rejected("the log has no such outcome");

    let mut case = TestHistory::new();
    case.log(user("alice")).expect("the command succeeds");
    case.write((0, 10), user("alice"), ClientResponse::Refused(Refused::UserExists));
    case.assert_rejected("the log has no such outcome");
}

#[test]
fn detects_stale_read() {
    // A stale read after an acknowledged write.
    let mut case = TestHistory::new();
    case.done((0, 10), user("alice"));
    case.done((11, 20), user("bob"));
    case.read((21, 30), 2);
    case.assert_rejected("a read returned index 2 after 3 had been read or acknowledged");

    // A stale read after an earlier read observed an unacknowledged write.
    let mut case = TestHistory::new();
    case.done((0, 10), user("alice"));
    case.log(user("bob")).expect("the command succeeds");
    case.read((11, 20), 3);
    case.read((21, 30), 2);
    case.assert_rejected("a read returned index 2 after 3 had been read or acknowledged");
}

#[test]
fn detects_read_of_nonexistent_state() {
    let mut case = TestHistory::new();
    case.done((0, 10), user("alice"));
    let mut other = TestHistory::new();
    other.log(user("mallory")).expect("the command succeeds");
    let response = ClientResponse::Read(Arc::new(other.reference.state(2)));
    case.history.push(Operation { client: 9, request: ClientRequest::Read, started_at: 11, ended: Some(20), response });
    case.assert_rejected("a state that never existed");
}

#[test]
fn detects_reordered_writes() {
    let mut case = TestHistory::new();
    let bob = case.log(user("bob")).expect("the command succeeds");
    let alice = case.log(user("alice")).expect("the command succeeds");
    // alice was acknowledged before the request for bob started, but the log has bob first.
    case.write((0, 10), user("alice"), ClientResponse::Done(alice));
    case.write((11, 20), user("bob"), ClientResponse::Done(bob));
    case.assert_rejected("the log has no such outcome after 3");
}

#[test]
fn detects_request_applied_twice() {
    let mut case = TestHistory::new();
    case.log_wrongly(11, user("alice"), created_user(1, "alice"));
    case.log_wrongly(11, user("alice"), created_user(2, "alice"));
    case.assert_rejected("had two outcomes");

    // The command is resent with a new request ID, as when a client retries on another replica.
    let mut case = TestHistory::new();
    case.log_wrongly(11, user("alice"), created_user(1, "alice"));
    case.log_wrongly(12, user("alice"), created_user(2, "alice"));
    case.assert_rejected("was applied twice");

    let mut case = TestHistory::new();
    case.log_wrongly(11, user("alice"), created_user(1, "alice"));
    case.log_wrongly(11, user("bob"), created_user(2, "bob"));
    case.assert_rejected("two commands have the request ID");
}

#[test]
fn detects_duplicate_id() {
    let mut case = TestHistory::new();
    case.log_wrongly(11, user("alice"), created_user(1, "alice"));
    case.log_wrongly(12, user("bob"), created_user(1, "bob"));
    case.assert_rejected("has a duplicate ID");
}

#[test]
fn detects_reuse_of_single_use_key() {
    for reusable in [false, true] {
        let mut case = TestHistory::new();
        case.log(user("alice")).expect("the command succeeds");
        case.log(key(reusable)).expect("the command succeeds");
        case.log_wrongly(13, register(1), Ok(Done::Node(NodeId(1))));
        case.log_wrongly(14, register(2), Ok(Done::Node(NodeId(2))));
        match reusable {
            true => drop(case.verify().expect("the history is valid")),
            false => case.assert_rejected("the single-use key k was used by"),
        }
    }
}

#[test]
fn detects_rejected_write_in_log() {
    let mut case = TestHistory::new();
    case.log(user("alice")).expect("the command succeeds");
    case.write((0, 10), user("alice"), ClientResponse::NotWritten);
    case.assert_rejected("was reported as not written, but is in the log");
}
