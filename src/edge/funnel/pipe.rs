//! Copies bytes between a client and a node.

use crate::meters;
use metrics::Counter;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::Notify;
use tokio::time::Instant;

/// Matches the buffer with which `tailscaled` copies.
const BUFFER: usize = 32 * 1024;
/// The idle timeout after the node has closed its side.
const LINGER: Duration = Duration::from_secs(5);

/// Copies in both directions until both sides have finished, the client fails, or nothing is sent for `idle_timeout`.
pub async fn run(
    (mut from_client, mut to_client): (impl AsyncRead + Unpin, impl AsyncWrite + Unpin),
    (mut from_node, mut to_node): (impl AsyncRead + Unpin, impl AsyncWrite + Unpin),
    idle_timeout: Duration,
) {
    let (activity, node_closed) = (Activity(Mutex::new(Instant::now())), Notify::new());
    let inbound = async {
        match copy(&mut from_client, &mut to_node, &activity, meters::bytes_in()).await {
            // `tailscaled` then closes both directions, as the node's own proxy would.
            Ok(()) => _ = to_node.shutdown().await,
            Err(CopyError::Read(error)) => return Err(error),
            // Closing a socket with unread data resets it, which could discard the node's response.
            Err(CopyError::Write(_)) => _ = tokio::io::copy(&mut from_client, &mut tokio::io::sink()).await?,
        }
        Ok(())
    };
    let outbound = async {
        let copied = copy(&mut from_node, &mut to_client, &activity, meters::bytes_out()).await;
        node_closed.notify_one();
        match copied {
            Err(CopyError::Write(error)) => Err(error),
            Ok(()) | Err(CopyError::Read(_)) => to_client.shutdown().await,
        }
    };
    let lingered = async {
        node_closed.notified().await;
        activity.record();
        activity.idle_for(LINGER).await;
    };
    tokio::select! {
        _ = futures::future::try_join(inbound, outbound) => {}
        () = lingered => {}
        () = activity.idle_for(idle_timeout) => meters::closed_idle().increment(1),
    }
}

enum CopyError {
    Read(io::Error),
    Write(io::Error),
}

async fn copy(
    from: &mut (impl AsyncRead + Unpin),
    to: &mut (impl AsyncWrite + Unpin),
    activity: &Activity,
    bytes: Counter,
) -> Result<(), CopyError> {
    let mut buffer = Vec::with_capacity(BUFFER);
    while from.read_buf(&mut buffer).await.map_err(CopyError::Read)? > 0 {
        to.write_all(&buffer).await.map_err(CopyError::Write)?;
        activity.record();
        bytes.increment(buffer.len() as u64);
        buffer.clear();
    }
    Ok(())
}

/// The time of the last transfer in either direction.
struct Activity(Mutex<Instant>);

impl Activity {
    fn record(&self) {
        *self.last() = Instant::now();
    }

    async fn idle_for(&self, time: Duration) {
        loop {
            let deadline = *self.last() + time;
            if deadline <= Instant::now() {
                return;
            }
            tokio::time::sleep_until(deadline).await;
        }
    }

    fn last(&self) -> MutexGuard<'_, Instant> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{DuplexStream, duplex, split};
    use tokio::task::JoinHandle;

    const SHORT: Duration = Duration::from_millis(50);
    const LONG: Duration = Duration::from_secs(600);

    /// Returns the client's end, the node's end and the task between them.
    fn pipe(idle_timeout: Duration) -> (DuplexStream, DuplexStream, JoinHandle<()>) {
        let ((client, near), (far, node)) = (duplex(64), duplex(64));
        (client, node, tokio::spawn(run(split(near), split(far), idle_timeout)))
    }

    #[tokio::test]
    async fn client_that_does_not_read_times_out() {
        let (_client, mut node, _task) = pipe(SHORT);
        let started = Instant::now();
        assert!(node.write_all(&[0; 4096]).await.is_err());
        assert!(started.elapsed() >= SHORT);
    }

    #[tokio::test]
    async fn client_close_reaches_the_node() {
        let (mut client, mut node, task) = pipe(LONG);
        client.shutdown().await.unwrap();
        assert_eq!(node.read(&mut [0]).await.unwrap(), 0);
        node.write_u8(7).await.unwrap();
        assert_eq!(client.read_u8().await.unwrap(), 7);
        drop(node);
        task.await.unwrap();
    }

    #[tokio::test]
    async fn response_survives_a_rejected_upload() {
        let (mut client, mut node, _task) = pipe(LONG);
        node.write_all(b"too large").await.unwrap();
        drop(node);
        client.write_all(&[0; 4096]).await.unwrap();
        let mut response = String::new();
        client.read_to_string(&mut response).await.unwrap();
        assert_eq!(response, "too large");
    }
}
