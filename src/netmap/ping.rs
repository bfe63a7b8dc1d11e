//! Pings clients through their streams.
//!
//! An open stream says little about its client: the machine may hang, or may have lost its network. So the client is
//! sent a URL (`PingRequest`; docs/contributing/protocol.md, "Pings"), which it asks for on the Noise connection of its stream, if
//! it can.

use super::{Hub, frame, lock};
use bytes::Bytes;
use quorumscale_state::{NodeId, SessionId};
use quorumscale_tailcfg::MachineKey;
use serde::Serialize;
use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// The host in the URL for a client that did not name one. Go's client then opens another connection, and may reach
/// another replica.
const ANY_HOST: &str = "unused";

/// The outcome of a ping.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PingOutcome {
    /// Of the stream through which the client was pinged.
    pub session: SessionId,
    /// How long the answer took; `None`: there was none in time.
    pub took: Option<Duration>,
}

/// Pings without an answer, by random names, which only the pinged client knows.
#[derive(Debug, Default)]
pub(super) struct PendingPings {
    waiting: Mutex<HashMap<String, PendingPing>>,
}

#[derive(Debug)]
struct PendingPing {
    /// The machine whose answer counts.
    machine: MachineKey,
    answer: oneshot::Sender<()>,
}

/// Removes a ping when nobody waits for its answer any more.
struct PingGuard<'a> {
    pings: &'a PendingPings,
    name: String,
}

impl Drop for PingGuard<'_> {
    fn drop(&mut self) {
        lock(&self.pings.waiting).remove(&self.name);
    }
}

impl PendingPings {
    fn add(&self, machine: MachineKey) -> (PingGuard<'_>, oneshot::Receiver<()>) {
        let name = hex::encode(rand::random::<[u8; 16]>());
        let (answer, answered) = oneshot::channel();
        lock(&self.waiting).insert(name.clone(), PendingPing { machine, answer });
        (PingGuard { pings: self, name }, answered)
    }

    fn answered(&self, name: &str, machine: &MachineKey) -> bool {
        let mut waiting = lock(&self.waiting);
        if waiting.get(name).is_none_or(|ping| ping.machine != *machine) {
            return false;
        }
        waiting.remove(name).is_some_and(|ping| ping.answer.send(()).is_ok())
    }
}

impl Hub {
    /// Pings a node's client, and waits for the answer. `None`: this replica has no stream of the node, or no longer
    /// the one through which it was pinged.
    pub async fn ping(&self, node: NodeId, time_limit: Duration) -> Option<PingOutcome> {
        let machine = self.inner.cluster.view().node(node)?.machine_key;
        let newest = self.inner.registry.newest(node)?;
        let (ping, answer) = self.inner.pings.add(machine);
        let host = newest.host.as_deref().unwrap_or(ANY_HOST);
        let begun = Instant::now();
        newest.mailbox.ping(format!("https://{host}/machine/ping/{}", ping.name));
        let answered = tokio::time::timeout(time_limit, answer).await.is_ok();
        let took = answered.then(|| begun.elapsed());
        let is_open = answered || self.inner.registry.has_session(newest.session);
        is_open.then_some(PingOutcome { session: newest.session, took })
    }

    /// A machine asked for the URL of a ping. `false`: there is no such ping, or it was for another machine.
    pub fn answered(&self, name: &str, machine: &MachineKey) -> bool {
        self.inner.pings.answered(name, machine)
    }
}

/// The message with a ping. It is a keep-alive, too, in which clients look at nothing else.
pub(super) fn message(url: &str, zstd: bool) -> Bytes {
    #[derive(Serialize)]
    #[serde(rename_all = "PascalCase")]
    struct Message<'a> {
        keep_alive: bool,
        ping_request: PingRequest<'a>,
    }
    /// `tailcfg.PingRequest`. Tailscale's Rust client needs all three fields, though it never answers.
    #[derive(Serialize)]
    struct PingRequest<'a> {
        #[serde(rename = "URL")]
        url: &'a str,
        #[serde(rename = "URLIsNoise")]
        is_noise: bool,
        #[serde(rename = "Types")]
        types: &'a str,
    }
    let message = Message { keep_alive: true, ping_request: PingRequest { url, is_noise: true, types: "" } };
    frame::frame(&serde_json::to_vec(&message).expect("all keys are strings"), zstd)
}
