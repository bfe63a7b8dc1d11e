//! DERP frames, which consist of a type byte, a big-endian `u32` length and a payload. (docs/contributing/protocol.md,
//! "Relay frames".)

use bytes::{BufMut, Bytes, BytesMut};
use quorumscale_tailcfg::NodeKey;
use std::io;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt};

/// The frame types that the relay reads or writes.
pub(super) mod kind {
    pub const SERVER_KEY: u8 = 0x01;
    pub const CLIENT_INFO: u8 = 0x02;
    pub const SERVER_INFO: u8 = 0x03;
    pub const SEND_PACKET: u8 = 0x04;
    pub const RECV_PACKET: u8 = 0x05;
    pub const KEEP_ALIVE: u8 = 0x06;
    pub const NOTE_PREFERRED: u8 = 0x07;
    pub const PEER_GONE: u8 = 0x08;
    pub const FORWARD_PACKET: u8 = 0x0a;
    pub const WATCH_CONNS: u8 = 0x10;
    pub const CLOSE_PEER: u8 = 0x11;
    pub const PING: u8 = 0x12;
    pub const PONG: u8 = 0x13;
    pub const RESTARTING: u8 = 0x15;
}

/// The size of the type and length fields.
pub(super) const HEADER_LEN: usize = 5;
/// The length of a node's public key.
pub(super) const KEY_LEN: usize = 32;
/// The size limit of a packet, as defined by the protocol.
pub(super) const MAX_PACKET: usize = 64 * 1024;
/// The maximum payload size for a frame of unknown type. Clients never send or read longer frames, so a longer payload
/// means that the stream is corrupt.
const MAX_SKIPPED: u32 = 1 << 20;
/// The valid lengths of a ping. Newer clients may send more than 8 bytes, but only the first 8 are used.
const PING_LEN: std::ops::RangeInclusive<u32> = 8..=1000;

/// An invalid frame from a client, which causes the connection to be closed.
#[derive(Debug, thiserror::Error)]
pub(super) enum FrameError {
    #[error("failed to read frame: {0}")]
    Io(#[from] io::Error),
    #[error("invalid length {len} for frame type {kind:#04x}")]
    Length { kind: u8, len: u32 },
    #[error("unsupported frame type {kind:#04x}: clients cannot join this relay's mesh")]
    Mesh { kind: u8 },
}

/// A frame from an admitted client.
#[derive(Debug)]
pub(super) enum FromClient {
    /// A packet for the client `to`. `frame` is the complete frame to send to that client.
    Packet {
        to: NodeKey,
        frame: Bytes,
    },
    /// Whether this relay is the client's home relay.
    NotePreferred(bool),
    Ping([u8; 8]),
    /// A frame of an unknown type, which is ignored.
    Other,
}

/// Reads a frame's type and length. Returns `None` at the end of the stream.
pub(super) async fn read_header<R: AsyncRead + Unpin>(reader: &mut R) -> io::Result<Option<(u8, u32)>> {
    let mut header = [0; HEADER_LEN];
    let first = reader.read(&mut header).await?;
    if first == 0 {
        return Ok(None);
    }
    reader.read_exact(&mut header[first..]).await?;
    let [kind, len @ ..] = header;
    Ok(Some((kind, u32::from_be_bytes(len))))
}

/// Reads the next frame from the client whose key is `from`. Returns `None` at the end of the stream.
pub(super) async fn read<R: AsyncRead + Unpin>(
    reader: &mut R,
    from: &NodeKey,
) -> Result<Option<FromClient>, FrameError> {
    let Some((kind, len)) = read_header(reader).await? else {
        return Ok(None);
    };
    let frame = match kind {
        kind::SEND_PACKET => read_packet(reader, len, from).await?,
        kind::NOTE_PREFERRED if len == 1 => FromClient::NotePreferred(reader.read_u8().await? != 0),
        kind::PING if PING_LEN.contains(&len) => {
            let mut message = [0; 8];
            reader.read_exact(&mut message).await?;
            skip(reader, len - 8).await?;
            FromClient::Ping(message)
        }
        kind::NOTE_PREFERRED | kind::PING => return Err(FrameError::Length { kind, len }),
        kind::FORWARD_PACKET | kind::WATCH_CONNS | kind::CLOSE_PEER => return Err(FrameError::Mesh { kind }),
        _ if len > MAX_SKIPPED => return Err(FrameError::Length { kind, len }),
        _ => {
            skip(reader, len).await?;
            FromClient::Other
        }
    };
    Ok(Some(frame))
}

/// Reads a packet. Incoming packets start with the destination key and outgoing packets with the source key, so the
/// payload is read directly into the outgoing frame and the key is replaced.
async fn read_packet<R: AsyncRead + Unpin>(reader: &mut R, len: u32, from: &NodeKey) -> Result<FromClient, FrameError> {
    let payload = len as usize;
    if !(KEY_LEN..=KEY_LEN + MAX_PACKET).contains(&payload) {
        return Err(FrameError::Length { kind: kind::SEND_PACKET, len });
    }
    let mut frame = BytesMut::zeroed(HEADER_LEN + payload);
    frame[0] = kind::RECV_PACKET;
    frame[1..HEADER_LEN].copy_from_slice(&len.to_be_bytes());
    reader.read_exact(&mut frame[HEADER_LEN..]).await?;
    let key = &mut frame[HEADER_LEN..HEADER_LEN + KEY_LEN];
    let mut to = NodeKey([0; KEY_LEN]);
    to.0.copy_from_slice(key);
    key.copy_from_slice(&from.0);
    Ok(FromClient::Packet { to, frame: frame.freeze() })
}

async fn skip<R: AsyncRead + Unpin>(reader: &mut R, len: u32) -> io::Result<()> {
    let copied = tokio::io::copy(&mut reader.take(len.into()), &mut tokio::io::sink()).await?;
    if copied == u64::from(len) { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
}

/// Returns whether a `RecvPacket` frame carries a path discovery message (`TS💬`, a key and a nonce) rather than a
/// WireGuard packet. Clients can't find any path without these messages.
pub(super) fn is_disco(frame: &[u8]) -> bool {
    const MAGIC: &[u8] = "TS💬".as_bytes();
    const MIN_LEN: usize = MAGIC.len() + KEY_LEN + 24;
    let packet = frame.get(HEADER_LEN + KEY_LEN..).unwrap_or_default();
    packet.len() >= MIN_LEN && packet.starts_with(MAGIC)
}

/// Returns the size of the packet in a frame.
pub(super) fn packet_len(frame: &[u8]) -> u64 {
    frame.len().saturating_sub(HEADER_LEN + KEY_LEN) as u64
}

/// Why a peer is gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GoneReason {
    /// The peer was connected to this relay.
    Disconnected = 0,
    /// The peer is not connected to this relay.
    NotHere = 1,
}

/// Returns a complete frame.
pub(super) fn frame(kind: u8, parts: &[&[u8]]) -> Bytes {
    let len: usize = parts.iter().map(|part| part.len()).sum();
    let len = u32::try_from(len).expect("frame length fits in a u32");
    let mut frame = BytesMut::with_capacity(HEADER_LEN + len as usize);
    frame.put_u8(kind);
    frame.put_u32(len);
    for part in parts {
        frame.put_slice(part);
    }
    frame.freeze()
}

/// Returns a frame that tells a client to stop using this relay for `peer`.
pub(super) fn peer_gone(peer: &NodeKey, reason: GoneReason) -> Bytes {
    frame(kind::PEER_GONE, &[&peer.0, &[reason as u8]])
}

/// Returns a frame that announces a relay restart, including when to reconnect and how long to keep trying.
pub(super) fn restarting(reconnect_in: Duration, try_for: Duration) -> Bytes {
    let millis = |d: Duration| u32::try_from(d.as_millis()).unwrap_or(u32::MAX).to_be_bytes();
    frame(kind::RESTARTING, &[&millis(reconnect_in), &millis(try_for)])
}
