//! Handles one client connection, from handshake to close.

use super::frame::{self, FromClient, GoneReason, kind};
use super::handshake;
use super::registry::{ContactedPeers, RelayClient};
use super::relay::{HandshakePermit, Inner, Relay};
use bytes::Bytes;
use quorumscale_state::Time;
use quorumscale_util::keep_alive::{self, Beat};
use std::io;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::time::{Instant, sleep_until, timeout};

/// The timeout for identifying the client and deciding whether it is admitted. (docs/contributing/protocol.md,
/// "Relay frames".)
pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for a single write. A client that reads more slowly should reconnect.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);
/// Frames are coalesced into writes of up to this size, which fills TLS records.
const WRITE_SIZE: usize = 32 * 1024;
/// The reader yields after this many consecutive frames, so that receivers can drain their queues before they overflow.
pub(super) const FRAMES_PER_YIELD: usize = 48;
/// The burst size for notifying a client that a peer isn't connected. The sustained rate is one per second.
/// (docs/contributing/protocol.md, "Relay limits".)
const NOT_HERE_BURST: f64 = 3.0;

/// Serves one connection until it ends.
pub(super) async fn serve<R, W>(relay: Relay, mut reader: R, mut writer: W, addr: IpAddr, permit: HandshakePermit)
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    // Box the future so that idle connections don't retain the memory used by the handshake.
    let admitted = Box::pin(admit(&relay, &mut reader, &mut writer, addr));
    let admitted = async {
        tokio::select! {
            admitted = admitted => admitted,
            () = permit.evicted() => {
                relay.inner.meters.refused_busy.increment(1);
                None
            }
            () = relay.inner.stopping.cancelled() => None,
        }
    };
    let client = match timeout(HANDSHAKE_TIMEOUT, admitted).await {
        Ok(Some(client)) => client,
        Ok(_) => return,
        Err(_) => {
            relay.inner.meters.refused_handshake.increment(1);
            return tracing::debug!(%addr, "relay: handshake timed out after {} s", HANDSHAKE_TIMEOUT.as_secs());
        }
    };
    drop(permit);
    // A revocation between the first check and the registration would have missed this client.
    if !(relay.inner.admit)(client.key, addr).await {
        client.close.cancel();
    }
    relay.inner.meters.clients.set(relay.clients() as f64);
    tracing::debug!(client = ?client.key, %addr, "relay: connected");

    let mut contacted = ContactedPeers::default();
    let reason = tokio::select! {
        reason = read(&relay, &client, &mut reader, &mut contacted) => reason,
        reason = write(&relay, &client, &mut writer) => reason,
    };
    relay.inner.registry.remove(&client, contacted);
    relay.inner.meters.clients.set(relay.clients() as f64);
    tracing::debug!(client = ?client.key, %addr, "relay: disconnected: {reason}");
    let _ = timeout(WRITE_TIMEOUT, writer.shutdown()).await;
}

/// Admits the client, or logs why it is refused.
async fn admit<R, W>(relay: &Relay, reader: &mut R, writer: &mut W, addr: IpAddr) -> Option<Arc<RelayClient>>
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    let relay = &relay.inner;
    let (key, info) = match handshake::identify(&relay.key, reader, writer).await {
        Ok(identity) => identity,
        Err(e) => {
            relay.meters.refused_handshake.increment(1);
            tracing::debug!(%addr, "relay: handshake failed: {e}");
            return None;
        }
    };
    if !(relay.admit)(key, addr).await {
        relay.meters.refused_not_admitted.increment(1);
        tracing::debug!(%addr, "relay: rejected {key}: not authorized");
        return None;
    }
    // Register the client before confirming its admission, so that its peers' packets reach it from then on.
    let client = match relay.registry.add(key, relay.tailnet_of(&key), addr, info) {
        Ok(client) => client,
        Err(full) => {
            relay.meters.refused_full.increment(1);
            tracing::warn!(%addr, "relay: rejected {key:?}: {full}");
            return None;
        }
    };
    // Check after registering: a shutdown that missed this client has already set `stopping`.
    if relay.stopping.is_cancelled() {
        client.close.cancel();
    }
    relay.meters.accepted.increment(1);
    Some(client)
}

/// Reads the client's frames until the connection ends or a frame is invalid. Returns the reason.
async fn read<R: AsyncRead + Unpin>(
    relay: &Relay,
    client: &Arc<RelayClient>,
    reader: &mut R,
    contacted: &mut ContactedPeers,
) -> String {
    let mut not_here = TokenBucket::new();
    let mut frames = 0;
    loop {
        frames = (frames + 1) % FRAMES_PER_YIELD;
        if frames == 0 {
            tokio::task::yield_now().await;
        }
        match frame::read(reader, &client.key).await {
            Ok(None) => return "the client closed the connection".into(),
            Err(e) => return e.to_string(),
            Ok(Some(frame)) => {
                relay.inner.registry.mark_active(client);
                match frame {
                    FromClient::Packet { to, frame } => {
                        deliver(relay, client, to, frame, contacted, &mut not_here);
                    }
                    FromClient::NotePreferred(home) => client.home.store(home, Ordering::Relaxed),
                    FromClient::Ping(message) => client.outbox.push_pong(message),
                    FromClient::Other => {}
                }
            }
        }
    }
}

/// Queues a packet for its destination. Never blocks.
fn deliver(
    relay: &Relay,
    client: &RelayClient,
    to: quorumscale_tailcfg::NodeKey,
    frame: Bytes,
    contacted: &mut ContactedPeers,
    not_here: &mut TokenBucket,
) {
    let Inner { meters, registry, routes, .. } = &*relay.inner;
    meters.packets_in.increment(1);
    meters.bytes_in.increment(frame::packet_len(&frame));
    if !relay.inner.is_within_quota(client.tailnet, frame::packet_len(&frame)) {
        return;
    }
    registry.record_use(client, &frame);
    if let Some(destination) = registry.active(&to) {
        if destination.tailnet != client.tailnet && !relay.inner.may_cross(&client.key, &to) {
            return meters.count_drops(None);
        }
        contacted.insert(to);
        return meters.count_drops(Some(registry.send(&destination, frame)));
    }
    let displaced = routes.forward(&to, &frame).or_else(|| routes.detour(&to, &frame));
    meters.count_drops(displaced);
    if displaced.is_some() {
        meters.forwarded.increment(1);
    } else if frame::is_disco(&frame) && not_here.take() {
        // Only path discovery needs the notice. Other packets are retransmitted anyway.
        client.outbox.push_notice(frame::peer_gone(&to, GoneReason::NotHere));
    }
}

/// Writes the first frame, followed by queued frames and keep-alives, until the client stops reading or the connection
/// is closed. Returns the reason.
async fn write<W: AsyncWrite + Unpin>(relay: &Relay, client: &RelayClient, writer: &mut W) -> String {
    let mut frames = vec![handshake::server_info(&relay.inner.key, &client.key)];
    let mut last = false;
    let next_beat = || Instant::now() + Beat::of(&client.key.0).wait(keep_alive::PERIOD, Time::cluster_now());
    // Create these once, because registering them for every packet is expensive.
    let (mut beat, mut closed) = (pin!(sleep_until(next_beat())), pin!(client.close.cancelled()));
    loop {
        match write_frames(relay, writer, frames).await {
            Ok(()) if last => return "closed by the relay".into(),
            Ok(()) => {}
            Err(e) if e.kind() == io::ErrorKind::TimedOut => {
                relay.inner.meters.write_timeouts.increment(1);
                return format!("write timed out after {} s", WRITE_TIMEOUT.as_secs());
            }
            Err(e) => return format!("write failed: {e}"),
        }
        (frames, last) = tokio::select! {
            biased;
            () = &mut closed => (client.outbox.take_now(), true),
            frames = client.outbox.take() => (frames, false),
            () = &mut beat => {
                beat.as_mut().reset(next_beat());
                (vec![frame::frame(kind::KEEP_ALIVE, &[])], false)
            }
        };
    }
}

async fn write_frames<W: AsyncWrite + Unpin>(relay: &Relay, writer: &mut W, frames: Vec<Bytes>) -> io::Result<()> {
    let (mut packets, mut bytes) = (0, 0);
    let mut joined = Vec::with_capacity(frames.iter().map(Bytes::len).sum::<usize>().min(WRITE_SIZE));
    for (number, frame) in frames.iter().enumerate() {
        joined.extend_from_slice(frame);
        if frames.get(number + 1).is_none_or(|next| joined.len() + next.len() > WRITE_SIZE) {
            timeout(WRITE_TIMEOUT, writer.write_all(&joined)).await??;
            joined.clear();
        }
        if frame[0] == kind::RECV_PACKET {
            packets += 1;
            bytes += frame::packet_len(frame);
        }
    }
    timeout(WRITE_TIMEOUT, writer.flush()).await??;
    relay.inner.meters.packets_out.increment(packets);
    relay.inner.meters.bytes_out.increment(bytes);
    relay.inner.bytes_sent.fetch_add(bytes, Ordering::Relaxed);
    Ok(())
}

/// A token bucket that holds [`NOT_HERE_BURST`] tokens and refills at one token per second.
struct TokenBucket {
    tokens: f64,
    at: Instant,
}

impl TokenBucket {
    fn new() -> Self {
        Self { tokens: NOT_HERE_BURST, at: Instant::now() }
    }

    fn take(&mut self) -> bool {
        let now = Instant::now();
        self.tokens = (self.tokens + (now - self.at).as_secs_f64()).min(NOT_HERE_BURST);
        self.at = now;
        let granted = self.tokens >= 1.0;
        if granted {
            self.tokens -= 1.0;
        }
        granted
    }
}
