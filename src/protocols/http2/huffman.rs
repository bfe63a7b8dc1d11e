//! Decodes HPACK's Huffman code (RFC 7541, appendix B).

/// The code length of each byte, in bits. The code is canonical, so the lengths fully determine it. The remaining code,
/// EOS (thirty 1 bits), must not appear in the input.
const LENGTHS: [u8; 256] = [
    13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28, 28, 28,
    28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12,
    10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, 15, 5, 6,
    5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, 20, 22, 20, 20, 22, 22,
    22, 23, 22, 23, 23, 23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24, 22, 21, 20,
    22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23,
    26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28,
    27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28,
    27, 27, 27, 27, 27, 26,
];
const MAX_LENGTH: usize = 30;

/// The number of codes of each length, and the bytes sorted by code.
const CODE: ([u32; MAX_LENGTH + 1], [u8; 256]) = {
    let (mut counts, mut bytes) = ([0; MAX_LENGTH + 1], [0; 256]);
    let (mut length, mut next) = (1, 0);
    while length <= MAX_LENGTH {
        let mut byte = 0;
        while byte < LENGTHS.len() {
            if LENGTHS[byte] as usize == length {
                counts[length] += 1;
                bytes[next] = byte as u8;
                next += 1;
            }
            byte += 1;
        }
        length += 1;
    }
    (counts, bytes)
};

/// Returns the decoded bytes, or `None` if the code or its padding is invalid.
pub fn decode(encoded: &[u8]) -> Option<Vec<u8>> {
    let (counts, bytes) = &CODE;
    let mut decoded = Vec::with_capacity(encoded.len() * 8 / 5);
    // The length and value of the current partial code, and the first code of that length and its index in `bytes`.
    let (mut length, mut code, mut first, mut position) = (0, 0, 0, 0);
    for bit in encoded.iter().flat_map(|byte| (0..8).rev().map(move |n| u32::from(byte >> n & 1))) {
        (length, code, first) = (length + 1, code << 1 | bit, first << 1);
        let count = *counts.get(length)?;
        if code - first < count {
            decoded.push(bytes[(position + code - first) as usize]);
            (length, code, first, position) = (0, 0, 0, 0);
        } else {
            (first, position) = (first + count, position + count);
        }
    }
    (length < 8 && code == (1 << length) - 1).then_some(decoded)
}
