//! Decompresses map messages.
//!
//! Real clients decode their maps on their own CPUs, but the driver often shares a machine with the servers, and
//! decoding thousands of full maps costs more than sending them. Quorumscale builds those maps from independently
//! compressed parts, so the driver caches the decoded parts. Other messages are decoded as a whole.

use super::token_watch::Summary;
use std::cell::RefCell;
use std::hash::BuildHasher;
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

/// The size of a block header, and two of the block types (RFC 8878, 3.1.1.2).
const BLOCK_HEADER: usize = 3;
const RAW_BLOCK: u32 = 0;
const RLE_BLOCK: u32 = 1;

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
    /// Parts by the hash of their blocks. Most parts are sent to one node, so a part is only kept once it is repeated.
    cache: foldhash::HashMap<u64, Option<Rc<Part>>>,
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
        let (mut parts, mut start, mut end) = (Vec::new(), 0, 0);
        while let Some((kind, block)) = first_block(&blocks[end..]) {
            let starts_part = start == end;
            end += block.len();
            if starts_part && kind == RAW_BLOCK {
                parts.push(Part::new(block[BLOCK_HEADER..].into()));
            } else if block == END_OF_PART {
                parts.push(self.cached(&blocks[start..end])?);
            } else {
                continue;
            }
            start = end;
        }
        if start < blocks.len() {
            parts.push(self.decompress(&[&PART_HEAD, &blocks[start..]].concat())?);
        }
        Ok(parts)
    }

    fn cached(&mut self, blocks: &[u8]) -> io::Result<Rc<Part>> {
        let hash = self.cache.hasher().hash_one(blocks);
        let is_repeated = match self.cache.get(&hash) {
            Some(Some(part)) => return Ok(part.clone()),
            known => known.is_some(),
        };
        if self.cached_bytes > MAX_CACHE {
            self.cache.clear();
            self.cached_bytes = 0;
        }
        let part = self.decompress(&[&PART_HEAD, blocks, &LAST_BLOCK].concat())?;
        self.cached_bytes += if is_repeated { part.json.capacity() } else { size_of::<(u64, Rc<Part>)>() };
        self.cache.insert(hash, is_repeated.then(|| part.clone()));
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

/// Returns the type and the bytes of the first block, or `None` if it is incomplete.
fn first_block(blocks: &[u8]) -> Option<(u32, &[u8])> {
    let &[low, middle, high] = blocks.first_chunk()?;
    let header = u32::from_le_bytes([low, middle, high, 0]);
    let kind = header >> 1 & 3;
    let size = if kind == RLE_BLOCK { 1 } else { header as usize >> 3 };
    Some((kind, blocks.get(..BLOCK_HEADER + size)?))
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
    fn caches_repeated_parts_between_raw_blocks() {
        const SIZE: u32 = 1000;
        let raw = |byte| [&(SIZE << 3).to_le_bytes()[..3], &[byte; SIZE as usize]].concat();
        let part = |byte| [&(SIZE << 3 | RLE_BLOCK << 1).to_le_bytes()[..3], &[byte], &END_OF_PART].concat();
        let blocks = [part(b'a'), raw(b'x'), part(b'a'), part(b'b'), raw(b'y'), part(b'a')].concat();
        let length = (6 * SIZE + 4 * 8).to_le_bytes();
        let message = [&SPLICED_HEAD[..], &length, &blocks, &LAST_BLOCK].concat();
        let parts = decode(&message).unwrap();
        assert!(parts.iter().flat_map(|part| &part.json).eq(&zstd::decode_all(&message[..]).unwrap()));
        assert!(Rc::ptr_eq(&parts[2], &parts[5]));
        assert!(decode(&message[..message.len() - 100]).is_err());
    }
}
