//! Decompresses map messages.
//!
//! Real clients decode their maps on their own CPUs, but the driver often shares a machine with the servers, and
//! decoding thousands of full maps costs more than sending them. Quorumscale builds those maps from independently
//! compressed parts, so the driver decodes each distinct part once. Other messages are decoded as a whole.

use super::token_watch::Summary;
use std::cell::RefCell;
use std::io;
use std::rc::Rc;
use zstd::bulk::Decompressor;
use zstd::zstd_safe::zstd_sys::ZSTD_ErrorCode;

/// The maximum message size, which is enough for the full map of a 100,000-node full mesh.
pub(super) const MAX_MESSAGE: usize = 256 << 20;
/// Smaller messages share too little to be worth caching.
const MIN_CACHED_MESSAGE: usize = 1024;
/// A thread's cache is cleared when it holds this much JSON.
const MAX_CACHE: usize = 128 << 20;

/// The start of a spliced frame, which is followed by its 4-byte length, and the block that ends each part.
const SPLICED_HEAD: [u8; 6] = [0x28, 0xb5, 0x2f, 0xfd, 0x80, 0x48];
const END_OF_PART: [u8; 11] = [0x44, 0, 0, 0x11, b' ', 2, 0x54, 1, 2, 0, 0x1c];
/// The header and the empty last block that turn a part into a frame.
const PART_HEAD: [u8; 6] = [0x28, 0xb5, 0x2f, 0xfd, 0, 0x48];
const LAST_BLOCK: [u8; 3] = [1, 0, 0];

/// A piece of a message that ends between two JSON values.
pub(super) struct Part {
    pub json: Vec<u8>,
    pub summary: Summary,
}

impl Part {
    fn new(json: Vec<u8>) -> Rc<Self> {
        Rc::new(Self { summary: Summary::of(&json), json })
    }
}

#[derive(Default)]
struct Decoder {
    zstd: Decompressor<'static>,
    cache: foldhash::HashMap<Box<[u8]>, Rc<Part>>,
    cached_bytes: usize,
}

/// Returns the parts of a plain or compressed message.
pub(super) fn decode(message: &[u8]) -> io::Result<Vec<Rc<Part>>> {
    thread_local! {
        static DECODER: RefCell<Decoder> = RefCell::default();
    }
    DECODER.with_borrow_mut(|decoder| match message.strip_prefix(&SPLICED_HEAD) {
        Some([_, _, _, _, blocks @ ..]) if message.len() >= MIN_CACHED_MESSAGE => decoder.spliced(blocks),
        _ if message.starts_with(b"{") => Ok(vec![Part::new(message.into())]),
        _ => Ok(vec![decoder.decompress(message)?]),
    })
}

impl Decoder {
    fn spliced(&mut self, blocks: &[u8]) -> io::Result<Vec<Rc<Part>>> {
        let (mut parts, mut start) = (Vec::new(), 0);
        for end in memchr::memmem::find_iter(blocks, &END_OF_PART).map(|at| at + END_OF_PART.len()) {
            parts.push(self.cached(&blocks[start..end])?);
            start = end;
        }
        parts.push(self.decompress(&[&PART_HEAD, &blocks[start..]].concat())?);
        Ok(parts)
    }

    fn cached(&mut self, blocks: &[u8]) -> io::Result<Rc<Part>> {
        if let Some(part) = self.cache.get(blocks) {
            return Ok(part.clone());
        }
        if self.cached_bytes > MAX_CACHE {
            self.cache.clear();
            self.cached_bytes = 0;
        }
        let part = self.decompress(&[&PART_HEAD, blocks, &LAST_BLOCK].concat())?;
        self.cached_bytes += part.json.capacity();
        self.cache.insert(blocks.into(), part.clone());
        Ok(part)
    }

    /// Decompresses one or more frames. Their size may be unknown, so the buffer grows as needed.
    fn decompress(&mut self, frames: &[u8]) -> io::Result<Rc<Part>> {
        // Map JSON usually compresses by less than this factor.
        let mut capacity = frames.len() * 12;
        loop {
            let mut json = Vec::with_capacity(capacity.min(MAX_MESSAGE));
            match self.zstd.decompress_to_buffer(frames, &mut json) {
                Err(error) if capacity < MAX_MESSAGE && is_buffer_too_small(&error) => capacity *= 2,
                result => return result.map(|_| Part::new(json)),
            }
        }
    }
}

fn is_buffer_too_small(error: &io::Error) -> bool {
    let error = error.get_ref().and_then(|error| error.downcast_ref::<zstd::Error>());
    error.is_some_and(|error| error.is(ZSTD_ErrorCode::ZSTD_error_dstSize_tooSmall))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decodes_large_multi_frame_message() {
        let parts: Vec<String> = (0..20).map(|n| n.to_string().repeat(100_000)).collect();
        let message: Vec<u8> = parts.iter().flat_map(|part| zstd::encode_all(part.as_bytes(), 3).unwrap()).collect();
        assert!(decode(&message).unwrap()[0].json == parts.concat().into_bytes());
        assert!(decode(b"not zstd").is_err());
    }

    #[test]
    fn decodes_repeated_parts_once() {
        const SIZE: u32 = 40_000;
        let part = |byte| [&(SIZE << 3).to_le_bytes()[..3], &[byte; SIZE as usize], &END_OF_PART].concat();
        let length = (3 * (SIZE + 8)).to_le_bytes();
        let message = [&SPLICED_HEAD[..], &length, &part(b'a'), &part(b'b'), &part(b'a'), &LAST_BLOCK].concat();
        let parts = decode(&message).unwrap();
        assert!(parts.iter().flat_map(|part| &part.json).eq(&zstd::decode_all(&message[..]).unwrap()));
        assert!(Rc::ptr_eq(&parts[0], &parts[2]));
    }
}
