//! The queue of frames to write to one client. Enqueuing never blocks: a client that stops reading only loses its own
//! oldest packets.

use super::frame::{self, kind};
use bytes::Bytes;
use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;

/// The maximum number of packets in one lane, enough for batches from several senders. A client that falls further
/// behind doesn't need older packets, because important data is retransmitted.
/// (docs/contributing/protocol.md, "Relay limits".)
const LANE_PACKETS: usize = 128;
/// The maximum number of bytes in one lane, so that large packets can't use megabytes of memory per client. A single
/// packet is always accepted.
const LANE_BYTES: usize = 512 * 1024;
/// The maximum number of queued peer notices. They are best effort: a client that misses one finds out when it sends
/// its next packet.
const NOTICES: usize = 256;

/// A client's send queue, with many producers and a single consumer.
pub(super) struct SendQueue {
    /// The factor by which the limits of a lane are multiplied.
    scale: usize,
    queues: Mutex<Queues>,
    filled: Notify,
}

#[derive(Default)]
struct Queues {
    notices: VecDeque<Bytes>,
    /// The latest unanswered ping. A client that pings faster than it reads gets fewer pongs.
    pong: Option<[u8; 8]>,
    /// Path discovery has its own lane, so that other traffic cannot displace it.
    disco: Lane,
    data: Lane,
}

#[derive(Default)]
struct Lane {
    frames: VecDeque<Bytes>,
    bytes: usize,
}

impl Default for SendQueue {
    fn default() -> Self {
        Self::scaled(1)
    }
}

impl SendQueue {
    pub(super) fn scaled(scale: usize) -> Self {
        Self { scale, queues: Mutex::default(), filled: Notify::new() }
    }

    /// Queues a `RecvPacket` frame, and returns the number of older packets that were dropped to make room.
    pub(super) fn push_packet(&self, frame: Bytes) -> usize {
        let mut queues = self.lock();
        let lane = if frame::is_disco(&frame) { &mut queues.disco } else { &mut queues.data };
        let dropped = lane.push(frame, self.scale);
        drop(queues);
        self.filled.notify_one();
        dropped
    }

    /// Adds a frame about the relay or a peer.
    pub(super) fn push_notice(&self, frame: Bytes) {
        let mut queues = self.lock();
        if queues.notices.len() >= NOTICES {
            queues.notices.pop_front();
        }
        queues.notices.push_back(frame);
        drop(queues);
        self.filled.notify_one();
    }

    /// Queues a pong.
    pub(super) fn push_pong(&self, message: [u8; 8]) {
        self.lock().pong = Some(message);
        self.filled.notify_one();
    }

    /// Waits for frames, then removes and returns all of them in write order.
    pub(super) async fn take(&self) -> Vec<Bytes> {
        loop {
            let frames = self.take_now();
            if !frames.is_empty() {
                return frames;
            }
            self.filled.notified().await;
        }
    }

    /// Removes and returns all queued frames without waiting.
    pub(super) fn take_now(&self) -> Vec<Bytes> {
        let mut queues = self.lock();
        let pong = queues.pong.take().map(|message| frame::frame(kind::PONG, &[&message]));
        let notices = std::mem::take(&mut queues.notices);
        let disco = std::mem::take(&mut queues.disco);
        let data = std::mem::take(&mut queues.data);
        drop(queues);
        notices.into_iter().chain(pong).chain(disco.frames).chain(data.frames).collect()
    }

    /// Returns the number of queued packets.
    pub(super) fn len(&self) -> usize {
        let queues = self.lock();
        queues.disco.frames.len() + queues.data.frames.len()
    }

    fn lock(&self) -> MutexGuard<'_, Queues> {
        // A panic cannot leave the queue in an inconsistent state, because each change is complete
        // before anything can panic.
        self.queues.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Lane {
    fn push(&mut self, frame: Bytes, scale: usize) -> usize {
        self.bytes += frame.len();
        self.frames.push_back(frame);
        let mut dropped = 0;
        while self.frames.len() > scale * LANE_PACKETS || (self.bytes > scale * LANE_BYTES && self.frames.len() > 1) {
            let Some(oldest) = self.frames.pop_front() else { break };
            self.bytes -= oldest.len();
            dropped += 1;
        }
        dropped
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packet(number: u8, len: usize) -> Bytes {
        frame::frame(kind::RECV_PACKET, &[&[0; 32], &vec![number; len]])
    }

    #[test]
    fn full_lane_drops_oldest_packets() {
        let outbox = SendQueue::default();
        let dropped: usize = (0..136).map(|n| outbox.push_packet(packet(n, 100))).sum();
        assert_eq!(dropped, 8);
        let left = outbox.take_now();
        assert_eq!(left.len(), LANE_PACKETS);
        assert_eq!(left[0], packet(8, 100));
        assert_eq!(left[127], packet(135, 100));
    }

    #[test]
    fn lane_is_bounded_by_bytes() {
        let outbox = SendQueue::default();
        for n in 0..32 {
            outbox.push_packet(packet(n, frame::MAX_PACKET));
        }
        let bytes: usize = outbox.take_now().iter().map(Bytes::len).sum();
        assert!(bytes <= LANE_BYTES, "{bytes}");
    }

    #[test]
    fn bulk_traffic_does_not_evict_discovery() {
        let outbox = SendQueue::default();
        let disco = frame::frame(kind::RECV_PACKET, &[&[0; 32], "TS💬".as_bytes(), &[0; 56]]);
        outbox.push_packet(disco.clone());
        for n in 0..100 {
            outbox.push_packet(packet(n, 100));
        }
        assert_eq!(outbox.take_now()[0], disco);
    }

    #[test]
    fn notices_are_bounded() {
        let outbox = SendQueue::default();
        for n in 0..1000u32 {
            outbox.push_notice(frame::frame(frame::kind::PING, &[&n.to_be_bytes()]));
        }
        let left = outbox.take_now();
        assert_eq!(left.len(), NOTICES);
        assert_eq!(left[NOTICES - 1], frame::frame(frame::kind::PING, &[&999u32.to_be_bytes()]));
    }
}
