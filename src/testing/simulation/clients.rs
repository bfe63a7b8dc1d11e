//! Simulated clients and administrators. Each has at most one request in flight.

use super::machine::{Frontend, Machine};
use super::net::MS;
use futures::StreamExt;
use quorumscale_cluster::{Unavailable, WriteContext, WriteError};
use quorumscale_netmap::{ClientActivity, StreamOptions};
use quorumscale_state::{Command, Done, NodeId, NodeUpdate, Owner, Refused, Registration, SecretHash, State, UserId};
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use rand::RngExt;
use rand::rngs::StdRng;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

pub type ClientId = usize;

/// A request to a replica.
#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "few values exist, and most are the large variant")]
pub enum ClientRequest {
    Write {
        key: Option<String>,
        command: Command,
    },
    Read,
    /// Opens a node's stream, and keeps it open for the given time.
    Stream {
        node: NodeId,
        node_key: NodeKey,
        hold: Duration,
    },
}

/// The result of a request.
#[derive(Clone, Debug)]
pub enum ClientResponse {
    Done(Done),
    Refused(Refused),
    /// The replica confirmed that nothing was written.
    NotWritten,
    /// It is unknown whether the request had an effect.
    Unknown,
    Read(Arc<State>),
    /// The stream ended. The value is true if it had opened successfully.
    Streamed(bool),
}

/// The responses that have not been delivered to the clients yet.
pub type Responses = Arc<Mutex<Vec<(ClientId, u64, ClientResponse)>>>;

/// Sends a request to a replica, and stores the response under the client's request number.
pub async fn send_request(
    frontend: Frontend,
    request: ClientRequest,
    client: ClientId,
    request_id: u64,
    responses: Responses,
) {
    let response = match request {
        ClientRequest::Write { key, command } => {
            match frontend.cluster.submit(WriteContext { idempotency_key: key, origin: None }, command).await {
                Ok(done) => ClientResponse::Done(done),
                Err(WriteError::Refused(refused)) => ClientResponse::Refused(refused),
                Err(WriteError::Unavailable(Unavailable::Timeout(_) | Unavailable::Stopping)) => {
                    ClientResponse::Unknown
                }
                // All other errors guarantee that nothing was written.
                Err(WriteError::Unavailable(_)) => ClientResponse::NotWritten,
            }
        }
        ClientRequest::Read => {
            frontend.cluster.linearizable().await.map_or(ClientResponse::NotWritten, ClientResponse::Read)
        }
        ClientRequest::Stream { node, node_key, hold } => stream(&frontend, node, node_key, hold).await,
    };
    responses.lock().unwrap_or_else(PoisonError::into_inner).push((client, request_id, response));
}

async fn stream(frontend: &Frontend, node: NodeId, node_key: NodeKey, hold: Duration) -> ClientResponse {
    let update = NodeUpdate { node, node_key, cap_ver: CapVer(142), disco_key: None, endpoints: None, hostinfo: None };
    let options = StreamOptions { zstd: false, ..StreamOptions::new(CapVer(142)) };
    let Ok(mut stream) = frontend.hub.open(update, options, ClientActivity::default(), None).await else {
        return ClientResponse::Streamed(false);
    };
    let read_on = async { while stream.next().await.is_some() {} };
    // The stream may close before the timeout.
    let _ = tokio::time::timeout(hold, read_on).await;
    ClientResponse::Streamed(true)
}

/// A registered node.
#[derive(Clone, Copy, Debug)]
pub struct Device {
    pub node: NodeId,
    pub node_key: NodeKey,
}

/// The data that the clients have collected from earlier responses.
#[derive(Default)]
pub struct ClientModel {
    count: u64,
    users: Vec<UserId>,
    /// Auth keys that may still be valid, with their hashes.
    keys: Vec<(String, SecretHash)>,
    /// Each client's node.
    pub devices: BTreeMap<ClientId, Device>,
    policy: u64,
}

impl ClientModel {
    /// Returns a random request that this client can make.
    pub fn choose(&mut self, client: ClientId, rng: &mut StdRng) -> ClientRequest {
        self.count += 1;
        let n = self.count;
        let key = rng.random_bool(0.6).then(|| format!("request-{n}"));
        let write = |command| ClientRequest::Write { key, command };
        let user = (!self.users.is_empty()).then(|| self.users[rng.random_range(0..self.users.len())]);
        match (rng.random_range(0..100), user) {
            (0..25, _) | (_, None) => write(quorumscale_cluster::testing::user(&format!("user{n}"))),
            (25..40, Some(user)) => write(create_key(n, user, rng.random_bool(0.3))),
            (40..60, _) if !self.keys.is_empty() => {
                // Pick one of the newest keys so that several clients compete for it.
                let from = self.keys.len().saturating_sub(3);
                let (prefix, hash) = self.keys[rng.random_range(from..self.keys.len())].clone();
                write(Command::RegisterWithKey { prefix, hash, registration: registration(n) })
            }
            (60..68, Some(id)) => write(Command::RenameUser { id, name: format!("renamed{n}") }),
            (68..78, _) => {
                let text = format!(r#"{{"hosts":{{"h{n}":"100.64.0.1"}},"acls":[]}}"#);
                let expected_version = rng.random_bool(0.5).then_some(self.policy);
                write(Command::PutPolicy { text, author: "socket".into(), expected_version, restores: None })
            }
            (78..88, _) if self.devices.contains_key(&client) => {
                let Device { node, node_key } = self.devices[&client];
                let hold = Duration::from_millis(rng.random_range(50..4000));
                ClientRequest::Stream { node, node_key, hold }
            }
            _ => ClientRequest::Read,
        }
    }

    /// Updates the model from a response.
    pub fn learn(&mut self, client: ClientId, request: &ClientRequest, response: &ClientResponse) {
        match (request, response) {
            (_, ClientResponse::Done(Done::User(user))) => self.users.push(user.id),
            (
                ClientRequest::Write { command: Command::CreatePreAuthKey { prefix, hash, .. }, .. },
                ClientResponse::Done(_),
            ) => {
                self.keys.push((prefix.clone(), *hash));
            }
            (
                ClientRequest::Write { command: Command::RegisterWithKey { registration, .. }, .. },
                ClientResponse::Done(Done::Node(node)),
            ) => {
                self.devices.insert(client, Device { node: *node, node_key: registration.node_key });
            }
            (_, ClientResponse::Done(Done::PolicyVersion(version))) => self.policy = self.policy.max(*version),
            _ => {}
        }
    }
}

/// Returns the command that creates the auth key with this number.
pub fn create_key(number: u64, user: UserId, reusable: bool) -> Command {
    let (prefix, hash) = key_parts(number);
    Command::CreatePreAuthKey {
        prefix,
        hash,
        owner: Owner::User(user),
        reusable,
        ephemeral: false,
        expiration: None,
        note: Default::default(),
        preapproved: false,
    }
}

/// Returns the command that registers a node with a key from [`create_key`].
pub fn register(key: u64, node: u64) -> Command {
    let (prefix, hash) = key_parts(key);
    Command::RegisterWithKey { prefix, hash, registration: registration(node) }
}

fn key_parts(number: u64) -> (String, SecretHash) {
    (format!("{number:012x}"), SecretHash::of(&format!("secret{number}")))
}

fn registration(n: u64) -> Registration {
    let bytes = |kind: u8| {
        let mut bytes = [kind; 32];
        bytes[..8].copy_from_slice(&n.to_be_bytes());
        bytes
    };
    Registration {
        seed: n,
        ..Registration::new(
            MachineKey(bytes(1)),
            NodeKey(bytes(2)),
            Hostinfo { hostname: format!("host{}", n % 7), ..Hostinfo::default() },
            CapVer(142),
        )
    }
}

/// A simulated client.
#[derive(Default)]
pub struct Client {
    pub busy: Option<Busy>,
    /// When the client makes its next request.
    pub next: u64,
    /// A request that the client will retry, possibly on another replica.
    pub retry: Option<ClientRequest>,
}

/// A request in progress.
pub struct Busy {
    pub request_id: u64,
    pub request: ClientRequest,
    pub machine: super::net::MachineId,
    pub start: u64,
    pub since: u64,
}

/// Returns the machines that serve clients.
pub fn serving(machines: &BTreeMap<u64, Machine>) -> Vec<u64> {
    let serves = |machine: &&Machine| !machine.frozen && machine.up().frontend.is_some();
    machines.values().filter(serves).map(|machine| machine.id).collect()
}

/// Returns the time until a client's next request.
pub fn pause(rng: &mut StdRng) -> u64 {
    rng.random_range(2 * MS..250 * MS)
}
