//! Sends control-to-node (c2n) requests through the streams of this replica (docs/contributing/protocol.md, "Requests
//! to nodes").
//!
//! A request is a ping that carries an HTTP request. The client posts the HTTP response to the ping's URL. A request
//! to ping a peer travels in the same way, but its result is plain JSON.
//!
//! # Routing
//!
//! The server asks clients for their services and health, and tells them to update, with c2n requests in their streams.
//! A replica looks up the node's sessions and forwards the request to the replica that holds the stream
//! (`src/cluster/c2n.rs`). A node that has just moved has sessions on two replicas, so a read goes to both and the
//! first response wins. A request to start an update goes only to the replica that responded to the preceding check. A
//! request that times out in the mailbox is never sent.
//!
//! | Request | Response |
//! |---|---|
//! | `GET /api/v1/node/{nodeId}/health` | The node's `warnings`. If `status` is not `reported`, `message` explains why they are unknown. |
//! | `GET /api/v1/node/{nodeId}/client_update` | Whether the client is `ready` or `updating`, or else why it cannot be updated. |
//! | `POST /api/v1/node/{nodeId}/client_update` | 200 once the update is running, 409 if the node is offline or declines, or 424 if its updater does not start. `{"force": true}` closes SSH sessions. |
//! | `POST /api/v2/device/{id}/update-client` | The same, but with 404 instead of 409 and 424, as in Headscale. |
//! | `GET /api/v2/device/{id}/update-status` | `updating` from the start of an update until the node reports another version, for up to 10 minutes. Otherwise, `not-updating`. |

use super::{Hub, Inner, lock, ping};
use bytes::Bytes;
use quorumscale_cluster::{C2nError, C2nRequest};
use quorumscale_state::NodeId;
use quorumscale_tailcfg::MachineKey;
use serde::Deserialize;
use std::collections::HashMap;
use std::mem::discriminant;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::oneshot;

/// The limits on requests in flight. They apply to each kind of request, so that callers of the API cannot delay the
/// failover of a service.
const MAX_PER_NODE: usize = 4;
const MAX_PER_REPLICA: usize = 1024;
/// The maximum size of a response in bytes, including its headers.
pub(super) const MAX_RESPONSE: usize = 256 << 10;
/// The maximum length of `ServicesHash`. Clients send 64 hex digits.
const MAX_HASH: usize = 128;

/// The Tailscale Services that a node reports (`tailcfg.C2NVIPServicesResponse`).
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct VipServices {
    /// The `ServicesHash` that describes this list. It is empty if there are no services.
    #[serde(rename = "ServicesHash", default)]
    pub hash: String,
    #[serde(rename = "VIPServices", default, deserialize_with = "null_as_empty")]
    pub services: Vec<VipService>,
}

/// A service as its host reports it (`tailcfg.VIPService`). The name and ports are not validated.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct VipService {
    pub name: String,
    #[serde(default, deserialize_with = "null_as_empty")]
    pub ports: Vec<String>,
    /// False while the host is drained.
    #[serde(default)]
    pub active: bool,
}

fn null_as_empty<'de, D: serde::Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<Vec<T>, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

/// A request that a stream has yet to send.
#[derive(Debug)]
pub(super) struct QueuedRequest {
    url: String,
    request: C2nRequest,
    /// Notified when the request is sent, and dropped if the stream ends first.
    sent: oneshot::Sender<()>,
}

impl QueuedRequest {
    /// Returns false once the caller has stopped waiting. Such a request must not be sent, because it could start an
    /// update long after the caller saw an error.
    pub fn is_wanted(&self) -> bool {
        !self.sent.is_closed()
    }

    /// Builds the message for the stream.
    pub fn into_message(self, zstd: bool) -> Bytes {
        let _ = self.sent.send(());
        let target = match self.request {
            C2nRequest::VipServices => "GET /vip-services",
            C2nRequest::Health => "GET /debug/health",
            C2nRequest::UpdateStatus => "GET /update",
            C2nRequest::StartUpdate { force: false } => "POST /update",
            C2nRequest::StartUpdate { force: true } => "POST /update?force=true",
            C2nRequest::Preferences => "GET /debug/prefs",
            C2nRequest::Metrics => "GET /debug/metrics",
            C2nRequest::Wake(address) => &format!("POST /wol?mac={address}"),
            C2nRequest::PathPing(target) => return ping::peer_message(&self.url, "disco", target, zstd),
            C2nRequest::TunnelPing(target) => return ping::peer_message(&self.url, "TSMP", target, zstd),
        };
        ping::c2n_message(&self.url, &format!("{target} HTTP/1.1\r\nHost: node\r\nContent-Length: 0\r\n\r\n"), zstd)
    }
}

/// The requests in flight, keyed by a random name that is sent only to the node.
#[derive(Debug, Default)]
pub(super) struct PendingRequests {
    waiting: Mutex<HashMap<String, PendingRequest>>,
}

#[derive(Debug)]
struct PendingRequest {
    /// The only machine that may respond.
    machine: MachineKey,
    request: C2nRequest,
    responder: oneshot::Sender<Bytes>,
}

/// Removes a request once its caller stops waiting.
struct RequestGuard<'a> {
    requests: &'a PendingRequests,
    name: String,
}

impl Drop for RequestGuard<'_> {
    fn drop(&mut self) {
        lock(&self.requests.waiting).remove(&self.name);
    }
}

impl PendingRequests {
    fn add(
        &self,
        machine: MachineKey,
        request: C2nRequest,
    ) -> Result<(RequestGuard<'_>, oneshot::Receiver<Bytes>), C2nError> {
        let mut waiting = lock(&self.waiting);
        let same_kind = || waiting.values().filter(|other| discriminant(&other.request) == discriminant(&request));
        if same_kind().count() >= MAX_PER_REPLICA
            || same_kind().filter(|other| other.machine == machine).count() >= MAX_PER_NODE
        {
            return Err(C2nError::Busy);
        }
        let name = hex::encode(rand::random::<[u8; 16]>());
        let (responder, response) = oneshot::channel();
        waiting.insert(name.clone(), PendingRequest { machine, request, responder });
        Ok((RequestGuard { requests: self, name }, response))
    }

    pub fn respond(&self, name: &str, machine: &MachineKey, response: Bytes) -> bool {
        let mut waiting = lock(&self.waiting);
        if waiting.get(name).is_none_or(|pending| pending.machine != *machine) {
            return false;
        }
        waiting.remove(name).is_some_and(|pending| pending.responder.send(response).is_ok())
    }
}

impl Hub {
    /// Asks a node on this replica which Tailscale Services it hosts.
    pub async fn vip_services(&self, node: NodeId, time_limit: Duration) -> Result<VipServices, C2nError> {
        parse_vip_services(&ask(&self.inner, node, C2nRequest::VipServices, time_limit).await?)
    }

    /// Delivers the HTTP response that a client posted. Returns false if the request is unknown or was sent to another
    /// machine.
    pub fn c2n_response(&self, name: &str, machine: &MachineKey, response: Bytes) -> bool {
        self.inner.c2n.respond(name, machine, response)
    }
}

/// Lets the cluster route requests to this replica's streams.
pub(super) fn serve(inner: &Arc<Inner>) {
    // The hub holds the cluster, so a strong reference would keep both alive forever.
    let weak = Arc::downgrade(inner);
    inner.cluster.set_c2n_handler(move |node, request, time_limit| {
        let inner = weak.upgrade();
        Box::pin(async move { ask(&*inner.ok_or(C2nError::NotConnected)?, node, request, time_limit).await })
    });
}

/// Sends a request on the node's newest stream, and returns the body of the response.
pub(super) async fn ask(
    inner: &Inner,
    node: NodeId,
    request: C2nRequest,
    time_limit: Duration,
) -> Result<Bytes, C2nError> {
    let machine = inner.cluster.view().node(node).ok_or(C2nError::NotConnected)?.machine_key;
    let (sent, was_sent) = oneshot::channel();
    // The mailbox isn't held while waiting, so it is dropped with its queue when the stream ends.
    let (session, _guard, response) = {
        let stream = inner.registry.newest(node).ok_or(C2nError::NotConnected)?;
        let (guard, response) = inner.c2n.add(machine, request)?;
        let url = format!("https://{}/machine/c2n/{}", stream.host.as_deref().unwrap_or(ping::ANY_HOST), guard.name);
        stream.mailbox.queue_request(QueuedRequest { url, request, sent });
        (stream.session, guard, response)
    };
    let exchange = async {
        was_sent.await.ok()?;
        response.await.ok()
    };
    match tokio::time::timeout(time_limit, exchange).await {
        Ok(Some(result)) if matches!(request, C2nRequest::PathPing(_) | C2nRequest::TunnelPing(_)) => {
            if result.len() > MAX_RESPONSE { Err(C2nError::TooLarge) } else { Ok(result) }
        }
        Ok(Some(response)) => body_of(&response),
        Err(_) if inner.registry.has_session(session) => Err(C2nError::TimedOut(time_limit)),
        Ok(None) | Err(_) => Err(C2nError::Disconnected),
    }
}

/// Returns the body of a successful HTTP/1.1 response. Clients never use chunked encoding.
fn body_of(response: &Bytes) -> Result<Bytes, C2nError> {
    if response.len() > MAX_RESPONSE {
        return Err(C2nError::TooLarge);
    }
    let head_length = response.windows(4).position(|bytes| bytes == b"\r\n\r\n").ok_or(C2nError::Malformed)?;
    let mut words = response[..head_length].split(u8::is_ascii_whitespace);
    let status = words.next().filter(|version| version.starts_with(b"HTTP/1.")).and(words.next());
    match status.and_then(|status| http::StatusCode::from_bytes(status).ok()).ok_or(C2nError::Malformed)?.as_u16() {
        200 => Ok(response.slice(head_length + 4..)),
        // Clients respond to an unknown path with 400.
        400 | 404 | 405 | 501 => Err(C2nError::Unsupported),
        other => Err(C2nError::Status(other)),
    }
}

fn parse_vip_services(body: &[u8]) -> Result<VipServices, C2nError> {
    let services = serde_json::from_slice::<VipServices>(body).ok();
    services.filter(|services| services.hash.len() <= MAX_HASH).ok_or(C2nError::Malformed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_needs_status_200_and_bounded_size() {
        let large = format!("HTTP/1.1 200 OK\r\n\r\n{}", " ".repeat(MAX_RESPONSE));
        for (response, expected) in [
            ("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{}\r\n\r\n", Ok("{}\r\n\r\n")),
            ("HTTP/1.1 200\r\n\r\n", Ok("")),
            ("HTTP/1.1 400 Bad Request\r\n\r\nunknown c2n path", Err(C2nError::Unsupported)),
            ("HTTP/1.1 500 Internal Server Error\r\n\r\n{}", Err(C2nError::Status(500))),
            ("HTTP/1.1 2000 OK\r\n\r\n{}", Err(C2nError::Malformed)),
            ("HTTP/1.1 200 OK\r\n", Err(C2nError::Malformed)),
            ("SMTP 200 OK\r\n\r\n", Err(C2nError::Malformed)),
            ("\r\n\r\n", Err(C2nError::Malformed)),
            (large.as_str(), Err(C2nError::TooLarge)),
        ] {
            assert_eq!(body_of(&response.to_owned().into()), expected.map(Bytes::from), "{response:.40}");
        }
    }

    #[test]
    fn services_accept_go_nulls() {
        let body = br#"{"VIPServices":[{"Name":"svc:web","Ports":null,"Active":true}],"ServicesHash":"0091"}"#;
        let web = VipService { name: "svc:web".into(), ports: Vec::new(), active: true };
        assert_eq!(parse_vip_services(body), Ok(VipServices { hash: "0091".into(), services: vec![web] }));
        assert_eq!(parse_vip_services(br#"{"ServicesHash":""}"#).unwrap().services, []);
        let long_hash = format!(r#"{{"ServicesHash":"{}"}}"#, "0".repeat(MAX_HASH + 1));
        assert_eq!(parse_vip_services(long_hash.as_bytes()), Err(C2nError::Malformed));
    }

    #[test]
    fn limits_apply_to_each_kind_of_request() {
        let requests = PendingRequests::default();
        let add = |number: usize, request| {
            let mut key = [0; 32];
            key[..8].copy_from_slice(&(number as u64).to_le_bytes());
            requests.add(MachineKey(key), request)
        };
        let mut held: Vec<_> = (0..MAX_PER_NODE).map(|_| add(0, C2nRequest::Health).unwrap()).collect();
        assert_eq!(add(0, C2nRequest::Health).err(), Some(C2nError::Busy));
        held.extend((MAX_PER_NODE..MAX_PER_REPLICA).map(|number| add(number, C2nRequest::Health).unwrap()));
        assert_eq!(add(1, C2nRequest::Health).err(), Some(C2nError::Busy));
        assert!(add(0, C2nRequest::VipServices).is_ok());
        drop(held);
        assert!(lock(&requests.waiting).is_empty());
    }
}
