//! Keeps file descriptors free for the store, the peers and the administrator's socket.
//!
//! A replica exits if its store cannot open a file. Without a reserve, the clients of a failed replica could exhaust
//! the descriptors of the others, turning one failure into a loss of quorum.
//!
//! # The reserve
//!
//! Each connection uses a file descriptor, and the unit sets `LimitNOFILE=` to 1,048,576. If you use a lower limit,
//! leave room for the clients of a failed replica. The last 640 descriptors (at most a quarter of the limit) are
//! reserved for storage, replication and the admin socket. When only the reserved descriptors remain, the server closes
//! new connections, including those for metrics, and logs `refusing connections`. `prlimit --pid PID --nofile=N` raises
//! the limit without a restart.

use rustix::process::{Resource, getrlimit};
use std::io;
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::net::{TcpListener, TcpStream};

/// Covers up to 256 open files in the store and the same number of peer handshakes.
const RESERVE: u64 = 640;
/// With a low limit, the reserve is at most this fraction of it.
const RESERVE_SHARE: u64 = 4;

/// Accepts the next connection that doesn't use a reserved descriptor. Other connections are closed immediately so that
/// their clients try another replica. This function is cancel safe.
pub async fn accept_client(listener: &TcpListener) -> io::Result<(TcpStream, SocketAddr)> {
    static REFUSED: AtomicU64 = AtomicU64::new(0);
    loop {
        let (stream, peer) = listener.accept().await?;
        // Read each time, because `prlimit` can raise it while the replica runs.
        let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        // The kernel assigns the lowest free descriptor, so checking the number avoids counting open files.
        if u64::from(stream.as_raw_fd().unsigned_abs()) < files - RESERVE.min(files / RESERVE_SHARE) {
            return Ok((stream, peer));
        }
        let refused = REFUSED.fetch_add(1, Ordering::Relaxed) + 1;
        if refused.is_power_of_two() || refused.is_multiple_of(10_000) {
            tracing::warn!(
                refused,
                "refusing connections: this process is near its limit of {files} open files; raise the limit \
                 (LimitNOFILE= in systemd, or ulimit -n), or add a replica"
            );
        }
    }
}
