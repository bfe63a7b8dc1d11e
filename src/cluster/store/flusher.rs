//! Group commit: one thread syncs the disk, and each sync covers all writes that wait for one.

use super::disk::Disk;
use crate::health::disk_latency::SyncLatency;
use crate::meters::METERS;
use crate::raft::types::TypeConfig;
use openraft::storage::IOFlushed;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::sync::oneshot;

/// How often an idle replica probes its disk, so that a hang is reported before a write depends on that disk.
const PROBE_INTERVAL: Duration = Duration::from_secs(10);

/// A job for the thread: a write that waits for a sync, or the request to stop.
pub enum SyncJob {
    Append(IOFlushed<TypeConfig>),
    Other(oneshot::Sender<()>),
    Stop,
}

/// The sync thread. Dropping this waits for the thread to sync all pending writes and exit.
pub struct Flusher {
    queue: SyncQueue,
    thread: Option<JoinHandle<()>>,
}

/// The queue of writes that wait for a sync.
#[derive(Clone)]
pub enum SyncQueue {
    Thread(Sender<SyncJob>),
    /// A tokio task instead of a thread, because a simulation runs on a single thread.
    #[cfg(any(test, feature = "testing"))]
    Task(tokio::sync::mpsc::UnboundedSender<SyncJob>),
}

impl Flusher {
    pub fn start(disk: Arc<Disk>, syncs: Arc<SyncLatency>) -> io::Result<Self> {
        #[cfg(any(test, feature = "testing"))]
        if let Some(simulated) = disk.as_simulated() {
            let (queue, jobs) = tokio::sync::mpsc::unbounded_channel();
            tokio::spawn(run_simulated(simulated.clone(), jobs));
            return Ok(Self { queue: SyncQueue::Task(queue), thread: None });
        }
        // The limit on writes in flight bounds the queue. A bounded channel would allocate its capacity up front.
        let (queue, jobs) = channel();
        let work = move || quorumscale_util::supervisor::supervised_thread(|| run(&disk, &syncs, &jobs));
        let thread = std::thread::Builder::new().name("store-sync".into()).spawn(work)?;
        Ok(Self { queue: SyncQueue::Thread(queue), thread: Some(thread) })
    }

    pub fn queue(&self) -> SyncQueue {
        self.queue.clone()
    }
}

impl Drop for Flusher {
    fn drop(&mut self) {
        // An error means that the thread has already exited.
        let _ = self.queue.send(SyncJob::Stop);
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the thread that syncs the store panicked");
        }
    }
}

impl SyncQueue {
    fn send(&self, job: SyncJob) -> Result<(), SyncJob> {
        match self {
            Self::Thread(queue) => queue.send(job).map_err(|error| error.0),
            #[cfg(any(test, feature = "testing"))]
            Self::Task(queue) => queue.send(job).map_err(|error| error.0),
        }
    }

    /// Calls `callback` once everything written so far is synced.
    pub fn append(&self, callback: IOFlushed<TypeConfig>) {
        if let Err(SyncJob::Append(callback)) = self.send(SyncJob::Append(callback)) {
            callback.io_completed(Err(stopped()));
        }
    }

    /// Waits until everything written so far is synced.
    pub async fn synced(&self) -> io::Result<()> {
        let (done, wait) = oneshot::channel();
        self.send(SyncJob::Other(done)).map_err(|_| stopped())?;
        wait.await.map_err(|_| stopped())
    }
}

fn stopped() -> io::Error {
    io::Error::other("the store is closed")
}

/// The equivalent of [`run`] for a simulated disk. A sync takes simulated time and covers the writes made before it
/// began.
#[cfg(any(test, feature = "testing"))]
async fn run_simulated(
    disk: crate::store::simulated::SimDisk,
    mut jobs: tokio::sync::mpsc::UnboundedReceiver<SyncJob>,
) {
    while let Some(first) = jobs.recv().await {
        let mut waiting = vec![first];
        while let Ok(job) = jobs.try_recv() {
            waiting.push(job);
        }
        let pending_sync = disk.begin_sync();
        let duration = disk.next_sync_duration();
        // tokio's timer would round a zero duration up to a millisecond.
        if !duration.is_zero() {
            tokio::time::sleep(duration).await;
        }
        disk.finish_sync(pending_sync);
        for job in waiting {
            match job {
                SyncJob::Append(callback) => callback.io_completed(Ok(())),
                SyncJob::Other(done) => drop(done.send(())),
                SyncJob::Stop => return,
            }
        }
    }
}

fn run(disk: &Disk, syncs: &SyncLatency, jobs: &Receiver<SyncJob>) {
    let mut waiting = Vec::new();
    loop {
        match jobs.recv_timeout(PROBE_INTERVAL) {
            Ok(first) => waiting.push(first),
            Err(RecvTimeoutError::Timeout) => {
                syncs.probe(|| disk.probe());
                continue;
            }
            Err(RecvTimeoutError::Disconnected) => return,
        }
        waiting.extend(jobs.try_iter());
        METERS.sync_writes.record(waiting.len() as f64);
        syncs.time(|| disk.sync());
        for job in waiting.drain(..) {
            match job {
                SyncJob::Append(callback) => callback.io_completed(Ok(())),
                // The waiting task may have been canceled.
                SyncJob::Other(done) => drop(done.send(())),
                SyncJob::Stop => return,
            }
        }
    }
}
