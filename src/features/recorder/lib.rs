//! The SSH session recorder: an HTTP server on a tagged node, to which other nodes upload their sessions' output
//! (docs/contributing/protocol.md, "SSH session recording").
//!
//! The recorder is a separate process that never contacts a replica, so it keeps working without a quorum. The packet
//! filter decides who may connect, and the local `tailscaled` identifies each caller.
//!
//! | Module | Purpose |
//! |---|---|
//! | `tailscaled` | Queries the local client for this node's addresses and for callers' names |
//! | `listen`, `slots` | Accept and limit connections |
//! | `protocol` | Serves versions 1 and 2 of the upload protocol |
//! | `session`, `header` | Receive one recording |
//! | `store`, `name` | Keep recordings in a directory, and recover them after a crash |
//! | `upload` | Moves finished recordings to S3 |
//! | `archive`, `damage` | List, read and check stored recordings |
//!
//! # Design
//!
//! The recorder is a separate process on a tagged node, so session contents pass through the replicas only for
//! playback. It identifies callers through its `tailscaled`, syncs data to disk before acknowledging it, and spools
//! recordings for S3. Recording adds no replicated state: the recorders' addresses are derived from the policy and the
//! nodes' tags. Failures that clients report become audit log entries, which wait in the journal while there is no
//! quorum.
//!
//! | State | File | Meaning |
//! |---|---|---|
//! | `active` | `DAY/ID.active.cast` | The session is still being recorded. You can play what has arrived so far |
//! | `complete` | `DAY/ID.cast` | The session ended normally |
//! | `partial` | `DAY/ID.partial.cast` | The recording broke off, for example because the recorder crashed or reached a limit |
//!
//! The recorder syncs output to its disk every second, and acknowledges only what it has synced. If its machine
//! disappears, the destination notices within 30 seconds, and the output of that period is lost.
//!
//! If only the recorder's process crashes, a session with little output can also continue for up to 30 seconds. Closing
//! a session doesn't necessarily stop the commands that it started. The recording is listed as `active` until the
//! recorder restarts.
//!
//! For redundancy, run several recorders. A destination tries them in the order of the rule's tags, and newer nodes
//! first within a tag. Each unreachable recorder delays a session by up to 10 seconds, and the destination gives up
//! after 30, so delete recorders that you have retired. A running session never moves to another recorder, which means
//! that restarting a recorder closes its enforced sessions.

#![forbid(unsafe_code)]

mod archive;
mod damage;
mod header;
mod listen;
mod name;
mod protocol;
mod session;
mod slots;
mod store;
mod tailscaled;
#[cfg(test)]
mod tests;
mod upload;

pub use archive::{Archive, ArchiveError};
pub use damage::DamageCheck;
use futures::future::BoxFuture;
pub use header::Summary;
pub use listen::ListenError;
pub use name::{InvalidId, Progress, RecordingId, RecordingName};
pub use store::StoreError;
pub use tailscaled::TailscaledError;
pub use upload::Bucket;

use slots::Slots;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use store::Store;
use tailscaled::Tailscaled;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// The settings of a recorder.
pub struct Options {
    /// Holds the recordings. With a bucket, it holds them only until they are uploaded.
    pub directory: PathBuf,
    pub bucket: Option<Bucket>,
    /// The path of the local `tailscaled`'s socket.
    pub socket: PathBuf,
    pub listen: Listen,
    pub limits: Limits,
}

/// The addresses that a recorder listens on.
#[derive(Clone, Copy, Debug)]
pub enum Listen {
    /// This port on the node's tailnet addresses, even if they change.
    Tailnet(u16),
    Address(SocketAddr),
}

/// Limits on the resources that callers can use.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub sessions: usize,
    pub sessions_per_node: usize,
    pub recording_bytes: u64,
    /// The space to leave free on the directory's file system.
    pub free_bytes: u64,
}

/// The recorder could not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Listen(#[from] ListenError),
}

/// The state that all connections share.
struct Recorder {
    store: Arc<Store>,
    tailscaled: Tailscaled,
    slots: Arc<Slots>,
    tasks: TaskTracker,
    stop: CancellationToken,
}

impl Recorder {
    fn open(options: &Options, stop: CancellationToken) -> Result<Arc<Self>, StoreError> {
        Ok(Arc::new(Self {
            store: Arc::new(Store::open(&options.directory, options.limits)?),
            tailscaled: Tailscaled::new(&options.socket),
            slots: Slots::new(options.limits),
            tasks: TaskTracker::new(),
            stop,
        }))
    }
}

/// Runs a recorder until `stop` is canceled. It needs a multi-threaded runtime, because it writes files in place.
pub fn run(options: Options, stop: CancellationToken) -> BoxFuture<'static, Result<(), StartError>> {
    // Boxed, so that it is compiled here and not in the unoptimized CLI.
    Box::pin(async move {
        let addresses = options.listen.addresses(&Tailscaled::new(&options.socket)).await?;
        let recorder = Recorder::open(&options, stop.clone())?;
        let listeners = listen::Listeners::bind(&recorder, &addresses).await?;
        if let Some(bucket) = options.bucket {
            recorder.tasks.spawn(stop.clone().run_until_cancelled_owned(upload::run(recorder.store.clone(), bucket)));
        }
        stop.run_until_cancelled(listeners.follow(options.listen)).await;
        recorder.tasks.close();
        recorder.tasks.wait().await;
        Ok(())
    })
}
