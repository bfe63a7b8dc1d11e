//! Makes one zstd frame of parts that were compressed separately (RFC 8878).
//!
//! Most parts of a full map are in other maps, too. Each is compressed once, and its blocks are copied into every map
//! that has it. A frame is a header and a sequence of blocks, and a block can be copied if it does not depend on the
//! blocks before it. Blocks depend on each other by tables, which the first block of a part never reuses, and by the
//! last three offsets of repetitions, which [`RESET`] sets to their initial values at the end of each part.
//!
//! A message could also have several frames, one after the other. But only a single frame tells a decoder the length of
//! the whole message. With it, the Go client allocates its buffer once instead of a dozen times, which took half of its
//! time at 1,000 peers.

use bytes::Bytes;

/// Clients bound a decoder's memory; 512 KiB is small for all of them.
pub const WINDOW_LOG: u32 = 19;

/// Two blocks that decode to [`RESET_LENGTH`] spaces and leave the offsets 1, 4 and 8.
///
/// The first one has 8 literal spaces and a repetition of 3 bytes at an offset of 8. The second one has, twice, a
/// literal space and a repetition, at offsets of 4 and 1. All codes are in RLE mode, so the bit streams only have the
/// bits of the offsets.
const RESET: [u8; 22] = [
    0x44, 0, 0, 0x41, b' ', 1, 0x54, 8, 3, 0, 0b1011, //
    0x44, 0, 0, 0x11, b' ', 2, 0x54, 1, 2, 0, 0b1_11_00,
];
const RESET_LENGTH: usize = 8 + 3 + 2 * (1 + 3);

/// A block's header: whether it is the last one, its kind, its size (RFC 8878, 3.1.1.2).
const HEADER: usize = 3;
const LAST: u8 = 1;
const KIND: u8 = 0b110;
/// One byte that is repeated as often as the size says.
const REPEATED: u8 = 0b010;

/// JSON as compressed blocks, which can stand between others in a frame. They decode to the JSON and white space after
/// it.
#[derive(Clone, Debug)]
pub struct CompressedPart {
    pub blocks: Bytes,
    /// The length of what it decodes to.
    pub length: usize,
}

impl CompressedPart {
    /// One block with `text` uncompressed. It leaves the offsets as they are.
    pub fn raw(text: &[u8]) -> Self {
        let mut block = last(text);
        block[0] &= !LAST;
        Self { blocks: block.into(), length: text.len() }
    }

    /// From one frame without checksum and dictionary that decodes to `length` bytes.
    pub fn new(mut frame: Vec<u8>, length: usize) -> Self {
        let begin = header_length(&frame);
        let mut at = begin;
        loop {
            let [first, second, third] = frame[at..at + HEADER] else { unreachable!("three bytes") };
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
        // The compressor reserved several times as much, for the worst case.
        Self { blocks: frame.into_boxed_slice().into(), length: length + RESET_LENGTH }
    }
}

/// The header of a frame that decodes to `length` bytes.
pub fn head(length: usize) -> [u8; 10] {
    let length = u32::try_from(length).expect("a map message is far smaller than 4 GiB");
    let mut head = [0x28, 0xb5, 0x2f, 0xfd, 0x80, ((WINDOW_LOG - 10) << 3) as u8, 0, 0, 0, 0];
    head[6..].copy_from_slice(&length.to_le_bytes());
    head
}

/// The last block of a frame, with `text` uncompressed.
pub fn last(text: &[u8]) -> Vec<u8> {
    let header = (text.len() as u32) << 3 | u32::from(LAST);
    [&header.to_le_bytes()[..HEADER], text].concat()
}

/// The length of a frame's header (RFC 8878, 3.1.1.1).
fn header_length(frame: &[u8]) -> usize {
    const MAGIC_AND_FLAGS: usize = 5;
    let flags = frame[MAGIC_AND_FLAGS - 1];
    assert_eq!(flags & 0b0000_0111, 0, "neither checksum nor dictionary");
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

    /// One frame of these texts and a last one, and what it has to decode to.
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
        assert_eq!(zstd::zstd_safe::find_frame_compressed_size(&out), Ok(out.len()), "it is one frame");
        assert!(zstd::decode_all(&out[..]).unwrap() == plain);
    }

    #[test]
    fn repeat_offsets_are_position_independent() {
        // Each begins with repetitions at the offsets that a decoder has at the beginning of a frame.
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
