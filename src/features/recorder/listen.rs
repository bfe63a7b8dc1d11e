//! Listens on the node's addresses, and admits connections from the tailnet.

use crate::slots::{Full, Slot};
use crate::tailscaled::{Tailscaled, TailscaledError};
use crate::{Listen, Recorder, protocol};
use socket2::{SockRef, TcpKeepalive};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::task::AbortOnDropHandle;

/// How often the node's addresses are checked for changes.
const ADDRESS_INTERVAL: Duration = Duration::from_secs(5);
/// How long a caller may be unreachable before its connection is closed. A quiet session can last indefinitely.
const DEAD_PEER: Duration = Duration::from_secs(90);

/// The recorder cannot listen for sessions.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    #[error(transparent)]
    Tailscaled(#[from] TailscaledError),
    #[error("this machine is not connected to a tailnet: run \"tailscale up\" with an auth key for the recorder's tag")]
    NotConnected,
    #[error("this node has no tags, so it cannot be a recorder: tag it with \"quorumscale nodes tag\"")]
    NotTagged,
    #[error(
        "tailscaled uses userspace networking, which forwards connections to localhost: add --listen 127.0.0.1:{0}"
    )]
    NoDevice(u16),
    #[error("cannot listen on {0}: {1}; {fix}", fix = remedy(.1))]
    Bind(SocketAddr, io::Error),
}

fn remedy(error: &io::Error) -> &'static str {
    match error.kind() {
        ErrorKind::PermissionDenied => "run the recorder as root, or with CAP_NET_BIND_SERVICE",
        ErrorKind::AddrInUse => "stop the program that uses this port, or run the recorder on another node",
        _ => "check that this machine has the address, and that \"tailscale status\" shows it as connected",
    }
}

/// A connection was closed without being served.
#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error(transparent)]
    Full(#[from] Full),
    #[error(transparent)]
    Tailscaled(#[from] TailscaledError),
    #[error("it is not from a node of the tailnet")]
    Outsider,
    #[error("cannot configure the socket: {0}")]
    Socket(#[from] io::Error),
}

impl Listen {
    /// Checks that this node can be a recorder, and returns the addresses to listen on.
    pub(crate) async fn addresses(self, tailscaled: &Tailscaled) -> Result<Vec<SocketAddr>, ListenError> {
        let status = tailscaled.status().await?;
        let ips = status.addresses.filter(|ips| !ips.is_empty()).ok_or(ListenError::NotConnected)?;
        match self {
            _ if status.node.is_none_or(|node| node.tags.is_empty()) => Err(ListenError::NotTagged),
            Self::Address(address) => Ok(vec![address]),
            Self::Tailnet(port) if !status.has_device => Err(ListenError::NoDevice(port)),
            Self::Tailnet(port) => Ok(ips.into_iter().map(|ip| SocketAddr::new(ip, port)).collect()),
        }
    }
}

/// The tasks that accept connections.
pub(crate) struct Listeners {
    recorder: Arc<Recorder>,
    tasks: BTreeMap<SocketAddr, AbortOnDropHandle<()>>,
}

impl Listeners {
    /// Listens on the addresses. Only the first is required, because IPv6 may be disabled on this machine.
    pub async fn bind(recorder: &Arc<Recorder>, addresses: &[SocketAddr]) -> Result<Self, ListenError> {
        let mut listeners = Self { recorder: recorder.clone(), tasks: BTreeMap::new() };
        match listeners.update(addresses).await {
            Err(error) if listeners.tasks.is_empty() => Err(error),
            _ => Ok(listeners),
        }
    }

    /// Follows changes to the node's addresses forever, and logs each new problem once.
    pub async fn follow(mut self, listen: Listen) {
        let mut last_problem = None;
        loop {
            let updated = match listen.addresses(&self.recorder.tailscaled).await {
                Ok(addresses) => self.update(&addresses).await,
                Err(error) => Err(error),
            };
            let problem = updated.err().map(|error| error.to_string());
            if let Some(problem) = problem.as_ref().filter(|_| problem != last_problem) {
                tracing::warn!("{problem}");
            }
            last_problem = problem;
            tokio::time::sleep(ADDRESS_INTERVAL).await;
        }
    }

    async fn update(&mut self, addresses: &[SocketAddr]) -> Result<(), ListenError> {
        self.tasks.retain(|address, _| addresses.contains(address));
        let missing: Vec<_> = addresses.iter().copied().filter(|address| !self.tasks.contains_key(address)).collect();
        for address in missing {
            let listener = TcpListener::bind(address).await.map_err(|error| ListenError::Bind(address, error))?;
            tracing::info!(%address, "listening for SSH sessions");
            self.tasks.insert(address, AbortOnDropHandle::new(tokio::spawn(accept(self.recorder.clone(), listener))));
        }
        Ok(())
    }
}

pub(crate) async fn accept(recorder: Arc<Recorder>, listener: TcpListener) {
    loop {
        match listener.accept().await {
            Ok((stream, from)) => match recorder.slots.reserve() {
                Ok(slot) => {
                    let served = serve(recorder.clone(), stream, from, slot);
                    recorder.tasks.spawn(async move { served.await.unwrap_or_else(|error| log_refusal(from, error)) });
                }
                Err(error) => log_refusal(from, error),
            },
            Err(error) => {
                tracing::warn!("cannot accept a connection: {error}; check the limit on open files");
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        }
    }
}

async fn serve(recorder: Arc<Recorder>, stream: TcpStream, from: SocketAddr, mut slot: Slot) -> Result<(), Refusal> {
    let caller = recorder.tailscaled.identify(from).await?.ok_or(Refusal::Outsider)?;
    slot.assign(&caller.id)?;
    stream.set_nodelay(true)?;
    let keepalive = TcpKeepalive::new().with_time(DEAD_PEER / 3).with_interval(DEAD_PEER / 9);
    SockRef::from(&stream).set_tcp_keepalive(&keepalive)?;
    SockRef::from(&stream).set_tcp_user_timeout(Some(DEAD_PEER))?;
    protocol::serve(recorder, stream, caller).await;
    Ok(())
}

/// Logs at most one refusal per second, so that callers cannot flood the log.
pub(crate) fn log_refusal(from: impl Display, reason: impl Display) {
    static LAST: Mutex<Option<Instant>> = Mutex::new(None);
    let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
    if last.is_none_or(|last| last.elapsed() >= Duration::from_secs(1)) {
        *last = Some(Instant::now());
        tracing::warn!(%from, "refused a connection: {reason}");
    }
}
