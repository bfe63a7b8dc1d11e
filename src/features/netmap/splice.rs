//! Splices separately compressed parts into a single zstd frame (RFC 8878).
//!
//! Most parts of a full map also appear in other maps. Each part is compressed once, and its blocks are copied into
//! every map that includes it. A frame is a header followed by blocks, and a block can be copied if it doesn't depend
//! on earlier blocks. Two things can create such a dependency: entropy tables, which the first block of a part never
//! reuses, and the three repeat offsets, which [`RESET`] restores to their initial values at the end of each part.
//!
//! A message could instead consist of several frames, but only a single frame gives the decoder the total length. With
//! that, the Go client allocates its buffer once instead of a dozen times, which took half of its time at 1,000 peers.

use bytes::Bytes;

/// Clients limit their decoder's memory. A 512 KiB window is well within every client's limit.
pub const WINDOW_LOG: u32 = 19;

/// Two blocks that decode to [`RESET_LENGTH`] spaces and leave the repeat offsets at 1, 4 and 8.
///
/// The first has 8 literal spaces and a 3-byte match at offset 8. The second has two sequences of a literal space and a
/// match, at offsets 4 and 1. All codes use RLE mode, so the bitstreams contain only the offset bits.
const RESET: [u8; 22] = [
    0x44, 0, 0, 0x41, b' ', 1, 0x54, 8, 3, 0, 0b1011, //
    0x44, 0, 0, 0x11, b' ', 2, 0x54, 1, 2, 0, 0b1_11_00,
];
const RESET_LENGTH: usize = 8 + 3 + 2 * (1 + 3);

/// The size of a block header, which holds the last-block flag, the type and the size (RFC 8878, 3.1.1.2).
const HEADER: usize = 3;
const LAST: u8 = 1;
const KIND: u8 = 0b110;
/// The RLE block type: a single byte, repeated to the block's size.
const REPEATED: u8 = 0b010;

/// Compressed JSON blocks that can be spliced into a frame. They decode to the JSON followed by whitespace.
#[derive(Clone, Debug)]
pub struct CompressedPart {
    pub blocks: Bytes,
    /// The decompressed length.
    pub length: usize,
}

impl CompressedPart {
    /// Creates a single uncompressed block, which leaves the repeat offsets unchanged.
    pub fn raw(text: &[u8]) -> Self {
        let mut block = last(text);
        block[0] &= !LAST;
        Self { blocks: block.into(), length: text.len() }
    }

    /// Extracts the blocks from a frame that decodes to `length` bytes and has no checksum or dictionary.
    pub fn new(mut frame: Vec<u8>, length: usize) -> Self {
        let begin = header_length(&frame);
        let mut at = begin;
        loop {
            let [first, second, third] = frame[at..at + HEADER] else { unreachable!("a block header is three bytes") };
            let size = u32::from_le_bytes([first, second, third, 0]) >> 3;
            let size = if first & KIND == REPEATED { 1 } else { size as usize };
            frame[at] = first & !LAST;
            at += HEADER + size;
            if first & LAST != 0 {
                break;
            }
        }
        assert_eq!(at, frame.len(), "a frame ends with its last block");
        frame.drain(..begin);
        frame.extend_from_slice(&RESET);
        // Release the capacity that the compressor reserved for the worst case.
        Self { blocks: frame.into_boxed_slice().into(), length: length + RESET_LENGTH }
    }
}

/// Returns the header for a frame that decodes to `length` bytes.
pub fn head(length: usize) -> [u8; 10] {
    let length = u32::try_from(length).expect("a map message is far smaller than 4 GiB");
    let mut head = [0x28, 0xb5, 0x2f, 0xfd, 0x80, ((WINDOW_LOG - 10) << 3) as u8, 0, 0, 0, 0];
    head[6..].copy_from_slice(&length.to_le_bytes());
    head
}

/// Returns a frame's final block, containing `text` uncompressed.
pub fn last(text: &[u8]) -> Vec<u8> {
    let header = (text.len() as u32) << 3 | u32::from(LAST);
    [&header.to_le_bytes()[..HEADER], text].concat()
}

/// Returns the length of a frame's header (RFC 8878, 3.1.1.1).
fn header_length(frame: &[u8]) -> usize {
    const MAGIC_AND_FLAGS: usize = 5;
    let flags = frame[MAGIC_AND_FLAGS - 1];
    assert_eq!(flags & 0b0000_0111, 0, "the frame must not have a checksum or dictionary");
    let is_one_segment = flags & 0b0010_0000 != 0;
    let content_size = match flags >> 6 {
        0 => usize::from(is_one_segment),
        other => 1 << other,
    };
    MAGIC_AND_FLAGS + usize::from(!is_one_segment) + content_size
}

#[cfg(test)]
mod tests {
    use super::super::frame;
    use super::*;
    use proptest::collection::vec;

    /// Splices these texts and a final block into a frame. Returns the frame and its expected contents.
    fn spliced(texts: &[Vec<u8>]) -> (Vec<u8>, Vec<u8>) {
        let tail = b"]}";
        let parts: Vec<CompressedPart> =
            texts.iter().map(|text| CompressedPart::new(frame::compress(text), text.len())).collect();
        let length = parts.iter().map(|part| part.length).sum::<usize>() + tail.len();
        let mut out = head(length).to_vec();
        parts.iter().for_each(|part| out.extend_from_slice(&part.blocks));
        out.extend(last(tail));
        let spaces = [b' '; RESET_LENGTH];
        let plain = texts.iter().flat_map(|text| [&text[..], &spaces].concat()).chain(*tail).collect();
        (out, plain)
    }

    fn check(texts: &[Vec<u8>]) {
        let (out, plain) = spliced(texts);
        assert_eq!(zstd::zstd_safe::get_frame_content_size(&out).unwrap(), Some(plain.len() as u64));
        assert_eq!(zstd::zstd_safe::find_frame_compressed_size(&out), Ok(out.len()), "the output is a single frame");
        assert!(zstd::decode_all(&out[..]).unwrap() == plain);
    }

    #[test]
    fn repeat_offsets_are_position_independent() {
        // Each part begins with matches at the decoder's initial repeat offsets.
        let repeats = |step: usize| (0..400).map(|n| if n % 7 == 0 { (n / step) as u8 } else { b'a' }).collect();
        check(&[repeats(1), repeats(4), repeats(8), b"aaaaaaaaaaaaaaaa".to_vec(), b"abcdabcdabcdabcdabcd".to_vec()]);
    }

    #[test]
    fn splices_every_block_type() {
        let random = (0..300_000u32).map(|n| (n.wrapping_mul(2_654_435_761) >> 13) as u8).collect();
        check(&[vec![b'x'], vec![b' '; 1_000_000], random, br#"{"ID":1,"Name":"a"}"#.repeat(50_000)]);
        check(&[vec![b'y'; 128 << 10], vec![b'z'; 256 << 10]]);
    }

    proptest::proptest! {
        #[test]
        fn spliced_parts_round_trip(texts in vec(vec(proptest::num::u8::ANY.prop_map(|n| b"abc,{}:1"[usize::from(n % 8)]), 1..3000), 1..6)) {
            check(&texts);
        }
    }
    use proptest::strategy::Strategy;
}
