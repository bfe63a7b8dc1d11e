//! Frames messages as a length followed by either plain JSON or a single zstd frame
//! (docs/contributing/protocol.md, "Framing").

use super::meters::METERS;
use super::splice::{self, CompressedPart, WINDOW_LOG};
use bytes::Bytes;
use std::cell::RefCell;
use std::sync::LazyLock;
use zstd::bulk::Compressor;
use zstd::zstd_safe::CParameter;

/// Messages consist mostly of hex-encoded keys. Higher levels find short matches in them that cost more bytes than they
/// save, and make decompression a third slower for clients.
const LEVEL: i32 = 1;
/// Messages up to this length are not compressed. They fit in one packet anyway, and reading the compression tables
/// would cost each client more time than the smaller size saves.
const SMALL: usize = 1024;
/// The same limit for the parts of a spliced message. After a policy change, each stream has a part of its own, and
/// building its compression tables would take longer than encrypting and sending the extra bytes.
const SMALL_PART: usize = 2048;

/// Clients compare a message with these bytes before they decode it.
const KEEP_ALIVE: &[u8] = b"{\"KeepAlive\":true}";

static KEEP_ALIVE_PLAIN: LazyLock<Bytes> = LazyLock::new(|| frame(KEEP_ALIVE, false));
static KEEP_ALIVE_ZSTD: LazyLock<Bytes> = LazyLock::new(|| frame(KEEP_ALIVE, true));

/// Frames a message.
pub fn frame(json: &[u8], zstd: bool) -> Bytes {
    match zstd {
        true if json.len() <= SMALL => framed(&[&splice::head(json.len())[..], &splice::last(json)].concat()),
        true => framed(&compress(json)),
        false => framed(json),
    }
}

/// Returns the framed keep-alive message, whose bytes never change.
pub(super) fn keep_alive(zstd: bool) -> Bytes {
    if zstd { KEEP_ALIVE_ZSTD.clone() } else { KEEP_ALIVE_PLAIN.clone() }
}

/// Returns the length prefix followed by `body`, for a message that continues for another `rest` bytes.
pub(super) fn begin(body: &[u8], rest: usize) -> Bytes {
    let length = u32::try_from(body.len() + rest).expect("a map message is far smaller than 4 GiB");
    let mut out = Vec::with_capacity(4 + body.len());
    out.extend_from_slice(&length.to_le_bytes());
    out.extend_from_slice(body);
    out.into()
}

fn framed(body: &[u8]) -> Bytes {
    begin(body, 0)
}

thread_local! {
    /// A compressor holds a few hundred KiB of tables, so each thread reuses one.
    static COMPRESSOR: RefCell<Compressor<'static>> = RefCell::new(compressor());
}

fn compressor() -> Compressor<'static> {
    let mut compressor = Compressor::new(LEVEL).expect("valid compression level");
    for parameter in [CParameter::WindowLog(WINDOW_LOG), CParameter::ChecksumFlag(false)] {
        compressor.set_parameter(parameter).expect("valid compression parameter");
    }
    compressor
}

/// Compresses part of a message so that it can be spliced into a zstd frame.
pub(super) fn compress_part(json: &[u8]) -> CompressedPart {
    if json.len() <= SMALL_PART { CompressedPart::raw(json) } else { CompressedPart::new(compress(json), json.len()) }
}

/// Compresses `json` into a single zstd frame.
pub(super) fn compress(json: &[u8]) -> Vec<u8> {
    let frame = COMPRESSOR.with_borrow_mut(|c| c.compress(json)).expect("the buffer has room for the worst case");
    METERS.compressed_bytes.increment(frame.len() as u64);
    frame
}

#[cfg(test)]
mod tests {
    use super::*;

    fn body(frame: &Bytes) -> &[u8] {
        let (length, body) = frame.split_at(4);
        assert_eq!(u32::from_le_bytes(length.try_into().unwrap()) as usize, body.len());
        body
    }

    #[test]
    fn plain_frame_is_length_then_json() {
        assert_eq!(&frame(b"{}", false)[..], b"\x02\0\0\0{}");
    }

    #[test]
    fn compressed_frame_is_one_zstd_frame() {
        let json = format!("{{\"Domain\":\"{}\"}}", "x".repeat(3_000_000));
        let frame = frame(json.as_bytes(), true);
        assert!(frame.len() < 10_000);
        assert_eq!(zstd::decode_all(body(&frame)).unwrap(), json.as_bytes());
    }

    #[test]
    fn keep_alive_bytes_are_constant() {
        assert_eq!(body(&keep_alive(false)), KEEP_ALIVE);
        assert_eq!(zstd::decode_all(body(&keep_alive(true))).unwrap(), KEEP_ALIVE);
        let elsewhere = std::thread::spawn(|| frame(KEEP_ALIVE, true)).join().unwrap();
        assert_eq!(keep_alive(true), elsewhere);
    }
}
