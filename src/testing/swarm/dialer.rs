//! Opens the nodes' TCP connections. This process holds as many as its file descriptor limit allows, and worker
//! processes proxy the rest. The servers can't tell the difference.

use super::multiplexer::{Channel, Multiplexer};
use super::read_ahead::ReadAhead;
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

/// The number of file descriptors that a process needs in addition to its connections.
const OTHER_FILES: usize = 256;
/// `1 / SPARE_SHARE` of the remaining file descriptors is reserved for the plain TCP fan-out and for nodes that only
/// register.
const SPARE_SHARE: usize = 16;
/// The minimum number of connections that justifies starting a process.
const MIN_CONNECTIONS: usize = 200;
const MAX_WORKERS: usize = 64;
/// The number of nodes per loopback source address. With a single address, the kernel's search for a free port
/// dominates the run time beyond about 14,000 connections to one server.
const NODES_PER_ADDRESS: usize = 4096;

pub(super) trait Transport: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Transport for T {}

/// Tracks which process holds each node's connection. Dropping it stops the workers.
pub struct Dialer {
    /// The file descriptor limit of each process.
    files: usize,
    connected: usize,
    per_process: usize,
    workers: Vec<(Child, Arc<Multiplexer>)>,
}

#[derive(Debug, thiserror::Error)]
pub enum DialerError {
    #[error(
        "{connected} nodes need one file descriptor each, but the limit per process is {files}: raise the limit \
         (ulimit -n), or set --connected"
    )]
    TooFewFiles { connected: usize, files: usize },
    #[error("cannot start a worker process: {0}")]
    Worker(#[from] io::Error),
}

impl Dialer {
    /// Raises the file descriptor limit as far as the system allows, and starts enough workers for `connected` nodes.
    /// `worker` holds the arguments that make this program call [`run_worker`].
    pub fn start(connected: usize, worker: &[&str]) -> Result<Self, DialerError> {
        let limit = getrlimit(Resource::Nofile);
        // On failure, continue with the existing limit.
        let _ = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, maximum: limit.maximum });
        let files = getrlimit(Resource::Nofile).current.and_then(|files| files.try_into().ok()).unwrap_or(usize::MAX);
        let per_process = files.saturating_sub(OTHER_FILES) / SPARE_SHARE * (SPARE_SHARE - 1);
        if connected > per_process && (per_process < MIN_CONNECTIONS || connected / per_process > MAX_WORKERS) {
            return Err(DialerError::TooFewFiles { connected, files });
        }
        let mut dialer = Self { files, connected, per_process, workers: Vec::new() };
        for _ in 1..connected.div_ceil(per_process) {
            let (ours, theirs) = UnixStream::pair()?;
            let multiplexer = Arc::<Multiplexer>::default();
            tokio::spawn(multiplexer.clone().run(asynchronous(ours)?, |_, _| {}));
            let mut command = Command::new(std::env::current_exe()?);
            let child = command.args(worker).stdin(OwnedFd::from(theirs)).stdout(Stdio::null()).spawn()?;
            dialer.workers.push((child, multiplexer));
        }
        Ok(dialer)
    }

    /// Returns how many more files this process can open when all nodes are connected.
    pub(super) fn spare_files(&self) -> usize {
        self.files - self.connected.min(self.per_process) - OTHER_FILES
    }

    /// Returns the PIDs of this process and its workers.
    pub(super) fn pids(&self) -> Vec<u32> {
        self.workers.iter().map(|(child, _)| child.id()).chain([std::process::id()]).collect()
    }

    /// Opens a connection for the node with this number. If a worker can't connect, the transport closes immediately.
    pub(super) async fn dial(&self, node: usize, server: SocketAddr) -> io::Result<Box<dyn Transport>> {
        match (node / self.per_process).checked_sub(1).filter(|_| node < self.connected) {
            Some(worker) => Ok(Box::new(self.workers[worker].1.open(format!("{node} {server}").as_bytes()))),
            None => {
                let (reader, writer) = connect(node, server).await?.into_split();
                Ok(Box::new(tokio::io::join(ReadAhead::new(reader), writer)))
            }
        }
    }
}

impl Drop for Dialer {
    fn drop(&mut self) {
        for (child, _) in &mut self.workers {
            // An error means that the worker has already exited.
            let _ = child.kill().and_then(|()| child.wait());
        }
    }
}

/// Opens the connections that the driver requests on standard input, until the driver exits.
pub fn run_worker() -> BoxFuture<'static, io::Result<()>> {
    // Boxed, so that it is compiled here and not in the unoptimized CLI.
    Box::pin(async move {
        let socket = asynchronous(io::stdin().as_fd().try_clone_to_owned()?.into())?;
        Arc::<Multiplexer>::default()
            .run(socket, |channel, greeting| drop(tokio::spawn(proxy(channel, greeting))))
            .await
    })
}

/// Copies data in both directions until either side closes.
async fn proxy(mut channel: Channel, greeting: Bytes) -> io::Result<()> {
    let parse = |(node, server): (&str, &str)| node.parse().ok().zip(server.parse().ok());
    let (node, server) =
        String::from_utf8_lossy(&greeting).split_once(' ').and_then(parse).ok_or(io::ErrorKind::InvalidData)?;
    let mut tcp = connect(node, server).await?;
    let mut request = [0; 1024];
    loop {
        tokio::select! {
            read = channel.read(&mut request) => match read? {
                0 => return Ok(()),
                length => tcp.write_all(&request[..length]).await?,
            },
            readable = tcp.readable() => {
                readable?;
                channel.writable().await;
                // Allocate lazily, because most connections are idle.
                let mut response = Vec::with_capacity(60 << 10);
                // Unlike `try_read_buf`, this clears the socket's readiness after a short read, which saves a system call.
                match tcp.read_buf(&mut response).now_or_never().transpose()? {
                    Some(0) => return Ok(()),
                    _ => channel.write_all(&response).await?,
                }
            }
        }
    }
}

async fn connect(node: usize, server: SocketAddr) -> io::Result<TcpStream> {
    let socket = if server.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    if server.is_ipv4() && server.ip().is_loopback() && node >= NODES_PER_ADDRESS {
        socket.bind((Ipv4Addr::new(127, (node / NODES_PER_ADDRESS) as u8, 0, 1), 0).into())?;
    }
    let tcp = socket.connect(server).await?;
    tcp.set_nodelay(true)?;
    Ok(tcp)
}

fn asynchronous(socket: UnixStream) -> io::Result<tokio::net::UnixStream> {
    // Fail early if this isn't a socket, so that a terminal is never left in nonblocking mode.
    socket.local_addr()?;
    socket.set_nonblocking(true)?;
    tokio::net::UnixStream::from_std(socket)
}
