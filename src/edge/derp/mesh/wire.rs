//! The messages on a link, which are framed like those of the DERP protocol. A receiver skips unknown kinds.

use crate::frame::{self, HEADER_LEN, KEY_LEN, MAX_PACKET, kind};
use bytes::{Bytes, BytesMut};
use quorumscale_tailcfg::NodeKey;
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt};

/// Keys that have connected or disconnected. An empty list serves as a heartbeat.
pub const PRESENT: u8 = 1;
pub const GONE: u8 = 2;
/// The sender's key, a packet, and the destination's key. With the destination last, the rest is laid out like the
/// frame that the client receives.
pub const PACKET: u8 = 3;
/// Like [`PACKET`], but the receiver may forward it once more, because the sender's link to some relay is down.
pub const DETOUR: u8 = 4;

const MAX_PAYLOAD: usize = MAX_PACKET + 2 * KEY_LEN;
pub const MAX_KEYS: usize = MAX_PAYLOAD / KEY_LEN;

pub enum Message {
    Present(Vec<NodeKey>),
    Gone(Vec<NodeKey>),
    /// `frame` is ready to be sent to the client.
    Packet {
        from: NodeKey,
        to: NodeKey,
        frame: Bytes,
        is_detour: bool,
    },
    Unknown,
}

pub fn keys(kind: u8, keys: &[NodeKey]) -> Bytes {
    frame::frame(kind, &keys.iter().map(|key| &key.0[..]).collect::<Vec<_>>())
}

/// Wraps a `RecvPacket` frame.
pub fn packet(kind: u8, to: &NodeKey, frame: &[u8]) -> Bytes {
    frame::frame(kind, &[&frame[HEADER_LEN..], &to.0])
}

pub async fn read(reader: &mut (impl AsyncRead + Unpin)) -> io::Result<Message> {
    let (message_kind, len) = frame::read_header(reader).await?.ok_or(io::ErrorKind::UnexpectedEof)?;
    let malformed = || io::Error::other(format!("invalid length {len} for message type {message_kind}"));
    if len as usize > MAX_PAYLOAD {
        return Err(malformed());
    }
    let mut frame = BytesMut::zeroed(HEADER_LEN + len as usize);
    reader.read_exact(&mut frame[HEADER_LEN..]).await?;
    let payload = &frame[HEADER_LEN..];
    let keys = || payload.as_chunks().0.iter().copied().map(NodeKey).collect();
    Ok(match message_kind {
        PRESENT => Message::Present(keys()),
        GONE => Message::Gone(keys()),
        PACKET | DETOUR => {
            let (rest, to) = payload.split_last_chunk().ok_or_else(malformed)?;
            let (from, to) = (NodeKey(*rest.first_chunk().ok_or_else(malformed)?), NodeKey(*to));
            frame.truncate(frame.len() - KEY_LEN);
            frame[0] = kind::RECV_PACKET;
            frame[1..HEADER_LEN].copy_from_slice(&(len - KEY_LEN as u32).to_be_bytes());
            Message::Packet { from, to, frame: frame.freeze(), is_detour: message_kind == DETOUR }
        }
        _ => Message::Unknown,
    })
}
