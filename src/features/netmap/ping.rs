//! Pings clients through their streams.
//!
//! An open stream doesn't prove that its client is alive: the host may have hung or lost its network. The server
//! therefore sends a URL (`PingRequest`; docs/contributing/protocol.md, "Pings"), which the client requests, over the
//! stream's Noise connection if possible.
//!
//! A retired connection gets an HTTP/2 ping instead. A request would cost a handshake each time, and would fail if the
//! new connection went to another replica.

use super::registry::PingTarget;
use super::{Hub, Inner, frame, lock};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use quorumscale_state::{NodeId, Probe, SessionId};
use quorumscale_tailcfg::MachineKey;
use serde::Serialize;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Mutex;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// The URL's host if the client didn't send one. The Go client then opens a new connection, which may reach another
/// replica.
pub(super) const ANY_HOST: &str = "unused";

/// The outcome of a ping.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PingOutcome {
    /// The session of the stream that carried the ping.
    pub session: SessionId,
    /// The response time, or `None` if the ping timed out.
    pub took: Option<Duration>,
}

/// Outstanding pings, keyed by a random name that is sent only to the pinged client.
#[derive(Debug, Default)]
pub(super) struct PendingPings {
    waiting: Mutex<HashMap<String, PendingPing>>,
}

#[derive(Debug)]
struct PendingPing {
    /// The only machine that may respond.
    machine: MachineKey,
    responder: oneshot::Sender<()>,
}

/// Removes a ping once its caller stops waiting.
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
        let (responder, answered) = oneshot::channel();
        lock(&self.waiting).insert(name.clone(), PendingPing { machine, responder });
        (PingGuard { pings: self, name }, answered)
    }

    pub fn answered(&self, name: &str, machine: &MachineKey) -> bool {
        let mut waiting = lock(&self.waiting);
        if waiting.get(name).is_none_or(|ping| ping.machine != *machine) {
            return false;
        }
        waiting.remove(name).is_some_and(|ping| ping.responder.send(()).is_ok())
    }
}

impl Inner {
    /// Pings the client of one stream. Returns `None` if the stream ends first.
    pub async fn ping(&self, target: PingTarget, time_limit: Duration) -> Option<PingOutcome> {
        let started = Instant::now();
        let answered = if target.activity.is_retired() {
            let ping = target.activity.request_ping();
            target.mailbox.wake_connection();
            tokio::time::timeout(time_limit, ping.answered()).await.is_ok()
        } else {
            self.request_url(&target, target.host.as_deref().unwrap_or(ANY_HOST), time_limit).await?
        };
        let took = answered.then(|| started.elapsed());
        let is_open = answered || self.registry.has_session(target.session);
        is_open.then_some(PingOutcome { session: target.session, took })
    }

    /// Asks a client to request a URL on `host`, and returns whether it did. Returns `None` if its node was deleted.
    pub async fn request_url(&self, target: &PingTarget, host: &str, time_limit: Duration) -> Option<bool> {
        let (ping, response) = self.pings.add(self.cluster.view().node(target.session.node)?.machine_key);
        target.mailbox.ping(format!("https://{host}/machine/ping/{}", ping.name));
        Some(
            tokio::time::timeout(time_limit, response).await.inspect(|_| target.mailbox.record_ping_response()).is_ok(),
        )
    }
}

impl Hub {
    /// Pings a node's client and waits for the response. Returns `None` if the node has no stream on this replica, or
    /// if the pinged stream has since ended.
    pub async fn ping(&self, node: NodeId, time_limit: Duration) -> Option<PingOutcome> {
        self.inner.ping(self.inner.registry.newest(node)?, time_limit).await
    }

    /// Checks whether a node's client is alive. Returns `None` if it has no open session on this replica, or if the
    /// session is closed in favor of another one.
    ///
    /// A client that has just connected may still be processing its map, and Tailscale's Rust client never requests a
    /// ping's URL. Until a stream has had such a response, the response to an HTTP/2 ping is therefore enough.
    pub async fn probe(&self, node: NodeId, time_limit: Duration) -> Option<Probe> {
        let target = self.inner.registry.newest(node)?;
        // A stream sends nothing while its session is being opened, which takes as long as an election.
        let session = self.inner.cluster.view().sessions_of(node).find(|open| *open == target.session)?;
        let fallback = (!target.mailbox.has_ping_response()).then(|| target.activity.request_ping());
        let stream = target.stream;
        let outcome = self.inner.ping(target, time_limit).await?;
        let answered = outcome.took.is_some() || fallback.is_some_and(|ping| ping.is_answered());
        if !answered && self.inner.cluster.view().has_session_elsewhere(session) {
            self.inner.abandon(stream);
            return None;
        }
        Some(Probe { session, answered })
    }

    /// Handles a request for a ping's URL. Returns false if the ping is unknown or was sent to another machine.
    pub fn answered(&self, name: &str, machine: &MachineKey) -> bool {
        self.inner.pings.answered(name, machine)
    }
}

/// `tailcfg.PingRequest`. Tailscale's Rust client requires the first three fields, although it responds only to c2n
/// requests.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct PingRequest<'a> {
    #[serde(rename = "URL")]
    url: &'a str,
    #[serde(rename = "URLIsNoise")]
    is_noise: bool,
    types: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    payload: Option<String>,
    #[serde(rename = "IP", skip_serializing_if = "Option::is_none")]
    ip: Option<IpAddr>,
}

impl PingRequest<'_> {
    /// Builds the message. It is also marked as a keep-alive, so clients ignore all other fields.
    fn message(self, zstd: bool) -> Bytes {
        #[derive(Serialize)]
        #[serde(rename_all = "PascalCase")]
        struct Message<'a> {
            keep_alive: bool,
            ping_request: PingRequest<'a>,
        }
        let message = Message { keep_alive: true, ping_request: self };
        frame::frame(&serde_json::to_vec(&message).expect("all keys are strings"), zstd)
    }
}

/// Builds a message that asks the client to request `url`.
pub(super) fn message(url: &str, zstd: bool) -> Bytes {
    PingRequest { url, is_noise: true, types: "", payload: None, ip: None }.message(zstd)
}

/// Builds a message that asks the client to handle an HTTP request, and to post the response to `url`.
pub(super) fn c2n_message(url: &str, request: &str, zstd: bool) -> Bytes {
    PingRequest { url, is_noise: true, types: "c2n", payload: Some(BASE64_STANDARD.encode(request)), ip: None }
        .message(zstd)
}

/// Builds a message that asks the client to ping a peer, and to post the result to `url`. The client posts nothing if
/// the peer does not respond.
pub(super) fn peer_message(url: &str, ping_type: &str, target: IpAddr, zstd: bool) -> Bytes {
    PingRequest { url, is_noise: true, types: ping_type, payload: None, ip: Some(target) }.message(zstd)
}
