//! Checks that a node accepts public connections. A client keeps its serve configuration under the name that it had when
//! it was configured, and reports neither that name nor a change to it.

use crate::tailscaled::{self, HttpError, LocalApi};
use crate::tunnel::{self, TunnelError};
use quorumscale_config::Config;
use quorumscale_policy::FunnelTarget;
use quorumscale_state::NodeId;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// Both timeouts are short, because an admin is waiting for the result.
const TIMEOUT: Duration = Duration::from_secs(2);
const SLOT_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_CONCURRENT: usize = 32;
/// How long an acceptance is remembered, because the node's service may see the empty connection.
const REMEMBER_ACCEPTANCE: Duration = Duration::from_secs(60);
/// How long a failure is remembered, so that unreachable nodes don't take the slots of every request.
const REMEMBER_FAILURE: Duration = Duration::from_secs(5);
const FORBIDDEN: u16 = 403;

pub struct Prober {
    api: LocalApi,
    slots: Semaphore,
    /// The time when the map was last cleared, which drops the entries of deleted nodes.
    findings: Mutex<(Instant, HashMap<NodeId, NodeFindings>)>,
}

/// The latest finding for each list of names and ports. Locked while the node is probed, so that concurrent requests
/// share one probe, and a node with many domains takes only one slot.
type NodeFindings = Arc<tokio::sync::Mutex<HashMap<Vec<(String, u16)>, Finding>>>;

struct Finding {
    accepts: Option<bool>,
    /// Requests that started before this time use the finding.
    until: Instant,
}

impl Prober {
    pub fn new(config: &Config) -> Self {
        Self::through(LocalApi::in_directory(&tailscaled::directory(config)))
    }

    fn through(api: LocalApi) -> Self {
        Self { api, slots: Semaphore::new(MAX_CONCURRENT), findings: Mutex::new((Instant::now(), HashMap::new())) }
    }

    /// Returns whether the node accepts any of these names and ports, or `None` if it could not be tested.
    pub async fn accepts(&self, host: &FunnelTarget, sites: Vec<(String, u16)>) -> Option<bool> {
        let (started, findings) = (Instant::now(), self.findings_of(host.node));
        // Waiting is limited to the duration of one probe, because each of the node's domains may be queued.
        let mut findings = timeout(SLOT_TIMEOUT + TIMEOUT, findings.lock()).await.ok()?;
        if let Some(finding) = findings.get(&sites).filter(|finding| started < finding.until) {
            return finding.accepts;
        }
        let (accepts, lifetime) = match timeout(SLOT_TIMEOUT, self.slots.acquire()).await {
            Ok(_slot) => match timeout(TIMEOUT, self.probe(host.peer_api, &sites)).await {
                Ok(Ok(true)) => (Some(true), REMEMBER_ACCEPTANCE),
                // A refusal is not cached: retrying it is harmless, and an admin checks again right after a fix.
                Ok(Ok(false)) => (Some(false), Duration::ZERO),
                Ok(Err(_)) | Err(_) => (None, REMEMBER_FAILURE),
            },
            Err(_) => (None, Duration::ZERO),
        };
        findings.insert(sites, Finding { accepts, until: Instant::now() + lifetime });
        accepts
    }

    async fn probe(&self, peer_api: SocketAddr, sites: &[(String, u16)]) -> Result<bool, TunnelError> {
        for (name, port) in sites {
            match tunnel::request(&self.api, peer_api, SocketAddr::from(([0, 0, 0, 0], 0)), name, *port).await {
                Err(TunnelError::Ingress(HttpError::Status(FORBIDDEN))) => {}
                result => return result.map(|_| true),
            }
        }
        Ok(false)
    }

    fn findings_of(&self, node: NodeId) -> NodeFindings {
        let mut findings = self.findings.lock().unwrap_or_else(PoisonError::into_inner);
        if findings.0.elapsed() > REMEMBER_ACCEPTANCE {
            *findings = (Instant::now(), HashMap::new());
        }
        findings.1.entry(node).or_default().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::UnixListener;

    /// Acts as `tailscaled` and as a node that serves one name and port.
    async fn serve(listener: &UnixListener, site: &str, connections: &Cell<usize>) {
        loop {
            let (reader, mut writer) = listener.accept().await.unwrap().0.into_split();
            connections.set(connections.get() + 1);
            let (mut lines, mut status) = (BufReader::new(reader).lines(), 101);
            while let Ok(Some(line)) = lines.next_line().await {
                if line.strip_prefix("Tailscale-Ingress-Target: ").is_some_and(|target| target != site) {
                    status = FORBIDDEN;
                } else if line.is_empty() {
                    _ = writer.write_all(format!("HTTP/1.1 {status} X\r\n\r\n").as_bytes()).await;
                }
            }
        }
    }

    #[tokio::test]
    async fn result_follows_the_served_name_and_is_shared() {
        let dir = tempfile::tempdir().unwrap();
        let socket = dir.path().join("sock");
        let prober = Prober::through(LocalApi::new(&socket));
        let accepts = async |name: &str, port: u16| {
            let host = FunnelTarget { node: NodeId(1), name: name.into(), peer_api: "100.64.0.1:1".parse().unwrap() };
            prober.accepts(&host, [443, port].map(|port| (name.to_owned(), port)).to_vec()).await
        };
        assert_eq!(accepts("old", 8443).await, None, "tailscaled is not running");

        let listener = UnixListener::bind(&socket).unwrap();
        for (name, port, served, expected, is_probed) in [
            ("old", 8443, "old:443", None, false),
            ("web", 8443, "web:8443", Some(true), true),
            ("web", 8443, "web:8443", Some(true), false),
            ("web", 10000, "web:8443", Some(false), true),
            ("blog", 8443, "web:8443", Some(false), true),
            ("blog", 8443, "blog:443", Some(true), true),
            ("app.example.org", 8443, "blog:443", Some(false), true),
            ("blog", 8443, "blog:443", Some(true), false),
        ] {
            let connections = Cell::new(0);
            tokio::select! {
                biased;
                results = futures::future::join_all((0..20).map(|_| accepts(name, port))) => {
                    assert_eq!(results, [expected; 20], "{name} {served}");
                }
                () = serve(&listener, served, &connections) => {}
            }
            let count = connections.get();
            assert!((count > 0) == is_probed && count < 20, "{name} {served}: {count} connections");
        }
    }
}
