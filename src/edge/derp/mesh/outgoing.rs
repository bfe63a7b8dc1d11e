//! A link that this relay opened. It receives the other relay's keys, and sends packets.

use super::SILENCE;
use super::routes::OpenLink;
use super::wire::{self, Message};
use crate::Relay;
use quorumscale_cluster::Cluster;
use quorumscale_state::ReplicaId;
use quorumscale_util::backoff::Backoff;
use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

const FIRST_RETRY: Duration = Duration::from_millis(100);
const MAX_RETRY: Duration = Duration::from_secs(2);

/// Keeps a link open until the future is dropped.
pub async fn maintain(relay: Relay, cluster: Cluster, id: ReplicaId, retry: Arc<Notify>) {
    let mut backoff = Backoff::new(FIRST_RETRY, MAX_RETRY);
    loop {
        let started = Instant::now();
        let Err(error) = async { serve(&relay, id, cluster.connect_relay_link(id).await?).await }.await;
        tracing::debug!(replica = id.0, %error, "relay: no link to another relay");
        if started.elapsed() > SILENCE {
            backoff.reset()
        } else {
            backoff.increase()
        }
        let _ = timeout(backoff.delay(), retry.notified()).await;
    }
}

pub async fn serve(relay: &Relay, id: ReplicaId, stream: impl AsyncRead + AsyncWrite) -> io::Result<Infallible> {
    let (reader, mut writer) = tokio::io::split(stream);
    let link = relay.inner.routes.open(id);
    let send = async {
        loop {
            writer.write_all(&link.queue.take().await.concat()).await?;
            writer.flush().await?;
        }
    };
    tokio::select! {
        error = follow_keys(relay, &link, reader) => error,
        error = send => error,
    }
}

async fn follow_keys(relay: &Relay, link: &OpenLink<'_>, mut reader: impl AsyncRead + Unpin) -> io::Result<Infallible> {
    loop {
        match timeout(SILENCE, wire::read(&mut reader)).await?? {
            Message::Present(keys) => {
                // The client either uses two regions, or has left a dead connection here that would swallow its packets.
                keys.iter().for_each(|key| relay.inner.registry.close_if_dead(key));
                link.edit_keys(|known| known.extend(keys));
            }
            Message::Gone(keys) => link.edit_keys(|known| keys.iter().for_each(|key| _ = known.remove(key))),
            Message::Packet { .. } | Message::Unknown => {}
        }
    }
}
