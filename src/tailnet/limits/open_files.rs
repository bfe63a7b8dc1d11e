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

use rustix::io::Errno;
use rustix::process::{Resource, getrlimit};
use std::io;
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::net::{TcpListener, TcpStream};

/// Covers up to 256 open files in the store and the same number of peer handshakes.
const RESERVE: u64 = 640;
/// With a low limit, the reserve is at most this fraction of it.
const RESERVE_SHARE: u64 = 4;

/// How long a refusal is reported. This spans several rounds of the probes that it makes fail.
const REPORTED_FOR: Duration = Duration::from_secs(60);

/// The time of the last refusal, and the limit at that time.
static LAST_REFUSAL: Mutex<Option<(Instant, u64)>> = Mutex::new(None);

/// Reads the limit each time, because `prlimit` can raise it while the replica runs.
fn limit() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

fn record_refusal() {
    *LAST_REFUSAL.lock().unwrap_or_else(PoisonError::into_inner) = Some((Instant::now(), limit()));
}

/// Returns the problem and its remedy if this process has recently refused a connection under its current limit.
pub fn open_files_problem() -> Option<String> {
    let (time, files) = (*LAST_REFUSAL.lock().unwrap_or_else(PoisonError::into_inner))?;
    (time.elapsed() < REPORTED_FOR && limit() <= files).then(|| {
        format!(
            "it is refusing connections, because it has reached its limit of {files} open files: raise the limit with \
             LimitNOFILE= in systemd, \"--ulimit nofile\" in Docker or \"ulimit -n\", and restart it"
        )
    })
}

/// Accepts the next connection that doesn't use a reserved descriptor. Other connections are closed immediately so that
/// their clients try another replica. This function is cancel safe.
pub async fn accept_client(listener: &TcpListener) -> io::Result<(TcpStream, SocketAddr)> {
    static REFUSED: AtomicU64 = AtomicU64::new(0);
    loop {
        let (stream, peer) = listener.accept().await.inspect_err(|error| {
            if Errno::from_io_error(error) == Some(Errno::MFILE) {
                record_refusal();
            }
        })?;
        let files = limit();
        // The kernel assigns the lowest free descriptor, so checking the number avoids counting open files.
        if u64::from(stream.as_raw_fd().unsigned_abs()) < files - RESERVE.min(files / RESERVE_SHARE) {
            return Ok((stream, peer));
        }
        record_refusal();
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
