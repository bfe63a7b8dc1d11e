//! Receives one recording, and acknowledges the part that would survive a crash.

use crate::header::{self, InvalidHeader, MAX_HEADER};
use crate::name::Progress;
use crate::store::{RecordingFile, StoreError};
use crate::tailscaled::Caller;
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

/// Clients send the header immediately.
const HEADER_TIMEOUT: Duration = Duration::from_secs(20);
/// The maximum time between receiving output and syncing it to the disk.
const SYNC_DELAY: Duration = Duration::from_secs(1);
/// The time between acknowledgments in a quiet session. A client gives up after 30 seconds without one.
const IDLE_INTERVAL: Duration = Duration::from_secs(5);

/// A recording ended before its session did. Clients forward the message to the audit log.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SessionError {
    #[error(transparent)]
    Header(#[from] InvalidHeader),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the connection to the node was lost: {0}")]
    Disconnected(#[from] hyper::Error),
    #[error("the upload ended in the middle of a line")]
    Truncated,
    #[error("the recorder was stopped")]
    Stopped,
}

struct Upload {
    body: Incoming,
    file: RecordingFile,
    received: u64,
    /// The length of the complete lines. Only those are acknowledged, because recovery removes the rest.
    complete: u64,
    acks: mpsc::Sender<u64>,
}

/// Copies a request's body to `file`, and sends the number of durable bytes to `acks` at intervals.
pub(crate) async fn record(
    body: Incoming,
    file: RecordingFile,
    caller: Caller,
    acks: mpsc::Sender<u64>,
    stop: CancellationToken,
) -> Result<(), SessionError> {
    let id = file.id().clone();
    tracing::info!(%id, "recording started");
    let mut upload = Upload { body, file, received: 0, complete: 0, acks };
    let received = stop.run_until_cancelled(upload.receive(&caller)).await.unwrap_or(Err(SessionError::Stopped));
    let progress = if received.is_ok() { Progress::Complete } else { Progress::Partial };
    let finished = block_in_place(|| upload.file.finish(progress));
    let outcome = received.and(finished.map_err(Into::into));
    match &outcome {
        Ok(()) => tracing::info!(%id, bytes = upload.received, "recording finished"),
        Err(error) => tracing::warn!(%id, bytes = upload.received, "recording interrupted: {error}"),
    }
    outcome
}

impl Upload {
    async fn receive(&mut self, caller: &Caller) -> Result<(), SessionError> {
        timeout(HEADER_TIMEOUT, self.receive_header(caller)).await.map_err(|_| InvalidHeader)??;
        let mut next_ack = Instant::now();
        loop {
            tokio::select! {
                biased;
                () = sleep_until(next_ack) => {
                    self.acknowledge()?;
                    next_ack = Instant::now() + IDLE_INTERVAL;
                }
                data = self.next() => {
                    let Some(data) = data? else { break };
                    block_in_place(|| self.file.append(&data))?;
                    next_ack = next_ack.min(Instant::now() + SYNC_DELAY);
                }
            }
        }
        self.acknowledge()?;
        if self.complete == self.received { Ok(()) } else { Err(SessionError::Truncated) }
    }

    async fn receive_header(&mut self, caller: &Caller) -> Result<(), SessionError> {
        let mut start = Vec::new();
        while self.complete == 0 && start.len() < MAX_HEADER {
            start.extend_from_slice(&self.next().await?.ok_or(InvalidHeader)?);
        }
        let end = start.iter().take(MAX_HEADER).position(|byte| *byte == b'\n').ok_or(InvalidHeader)?;
        let mut lines = header::complete(&start[..end], caller)?;
        lines.extend_from_slice(&start[end..]);
        Ok(block_in_place(|| self.file.append(&lines))?)
    }

    async fn next(&mut self) -> Result<Option<Bytes>, hyper::Error> {
        let Some(frame) = self.body.frame().await else { return Ok(None) };
        let data = frame?.into_data().unwrap_or_default();
        if let Some(last) = data.iter().rposition(|byte| *byte == b'\n') {
            self.complete = self.received + last as u64 + 1;
        }
        self.received += data.len() as u64;
        Ok(Some(data))
    }

    fn acknowledge(&mut self) -> Result<(), StoreError> {
        block_in_place(|| self.file.sync())?;
        // Acknowledgments are cumulative, so a caller that doesn't read them may miss some.
        let _ = self.acks.try_send(self.complete);
        Ok(())
    }
}
