//! A link that another relay opened. It announces this relay's keys, and receives packets.

use super::HEARTBEAT;
use super::wire::{self, Message};
use crate::Relay;
use crate::registry::Presence;
use crate::session::FRAMES_PER_YIELD;
use quorumscale_tailcfg::NodeKey;
use quorumscale_util::timer_coalescing::Metronome;
use std::convert::Infallible;
use std::io;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout_at;

pub async fn serve(
    relay: Relay,
    stream: impl AsyncRead + AsyncWrite,
    beat: Metronome,
    has_access: impl Fn(&NodeKey) -> bool,
) {
    let (reader, writer) = tokio::io::split(stream);
    let Err(error) = tokio::select! {
        error = announce_keys(&relay, beat, writer) => error,
        error = deliver_packets(&relay, reader, has_access) => error,
    };
    tracing::debug!(%error, "relay: a link from another relay closed");
}

async fn announce_keys(relay: &Relay, beat: Metronome, mut writer: impl AsyncWrite + Unpin) -> io::Result<Infallible> {
    let (keys, mut changes) = relay.inner.registry.watch();
    for chunk in keys.chunks(wire::MAX_KEYS) {
        writer.write_all(&wire::keys(wire::PRESENT, chunk)).await?;
    }
    drop(keys);
    loop {
        writer.flush().await?;
        let message = match timeout_at(beat.next(HEARTBEAT), changes.recv()).await {
            Ok(Ok(Presence::Connected(key))) => wire::keys(wire::PRESENT, &[key]),
            Ok(Ok(Presence::Gone(key))) => wire::keys(wire::GONE, &[key]),
            // The next link starts with the full list.
            Ok(Err(missed)) => return Err(io::Error::other(missed)),
            Err(_) => wire::keys(wire::PRESENT, &[]),
        };
        writer.write_all(&message).await?;
    }
}

async fn deliver_packets(
    relay: &Relay,
    mut reader: impl AsyncRead + Unpin,
    has_access: impl Fn(&NodeKey) -> bool,
) -> io::Result<Infallible> {
    let relay = &relay.inner;
    loop {
        for _ in 0..FRAMES_PER_YIELD {
            let Message::Packet { from, to, frame, is_detour } = wire::read(&mut reader).await? else { continue };
            let dropped = match relay.registry.active(&to) {
                _ if !has_access(&from) => None,
                Some(client) if client.tailnet != relay.tailnet_of(&from) && !relay.may_cross(&from, &to) => None,
                Some(client) => Some(relay.registry.send(&client, frame)),
                None if is_detour => relay.routes.forward(&to, &frame),
                None => None,
            };
            relay.meters.count_drops(dropped);
        }
        tokio::task::yield_now().await;
    }
}
