//! Header compression (RFC 7541). Decoding is fully supported. Responses have few headers and are not compressed.

use super::error::{ErrorCode, ProtocolError};
use super::huffman;
use bytes::Bytes;
use std::collections::VecDeque;

/// The size limit of the dynamic table until it is disabled.
const INITIAL_TABLE_SIZE: usize = 4096;
/// The overhead that each field adds to the table size, in addition to its name and value.
pub const FIELD_OVERHEAD: usize = 32;
/// A size update that sets the dynamic table's size to zero.
pub const NO_TABLE: u8 = 0x20;

const INVALID: ProtocolError = ProtocolError::new(ErrorCode::Compression, "failed to decode header block");

#[rustfmt::skip]
const STATIC_TABLE: [(&str, &str); 61] = [
    (":authority", ""), (":method", "GET"), (":method", "POST"), (":path", "/"), (":path", "/index.html"),
    (":scheme", "http"), (":scheme", "https"), (":status", "200"), (":status", "204"), (":status", "206"),
    (":status", "304"), (":status", "400"), (":status", "404"), (":status", "500"), ("accept-charset", ""),
    ("accept-encoding", "gzip, deflate"), ("accept-language", ""), ("accept-ranges", ""), ("accept", ""),
    ("access-control-allow-origin", ""), ("age", ""), ("allow", ""), ("authorization", ""), ("cache-control", ""),
    ("content-disposition", ""), ("content-encoding", ""), ("content-language", ""), ("content-length", ""),
    ("content-location", ""), ("content-range", ""), ("content-type", ""), ("cookie", ""), ("date", ""), ("etag", ""),
    ("expect", ""), ("expires", ""), ("from", ""), ("host", ""), ("if-match", ""), ("if-modified-since", ""),
    ("if-none-match", ""), ("if-range", ""), ("if-unmodified-since", ""), ("last-modified", ""), ("link", ""),
    ("location", ""), ("max-forwards", ""), ("proxy-authenticate", ""), ("proxy-authorization", ""), ("range", ""),
    ("referer", ""), ("refresh", ""), ("retry-after", ""), ("server", ""), ("set-cookie", ""),
    ("strict-transport-security", ""), ("transfer-encoding", ""), ("user-agent", ""), ("vary", ""), ("via", ""),
    ("www-authenticate", ""),
];

/// A name and its value.
type Entry = (Bytes, Bytes);

/// Decodes the header blocks of one connection. It must receive every block, in order.
pub struct Decoder {
    /// The dynamic table, newest entry first.
    table: VecDeque<Entry>,
    size: usize,
    /// The size limit that the client chose, and the highest one that it may choose.
    max_size: usize,
    allowed_size: usize,
}

impl Default for Decoder {
    fn default() -> Self {
        Self { table: VecDeque::new(), size: 0, max_size: INITIAL_TABLE_SIZE, allowed_size: INITIAL_TABLE_SIZE }
    }
}

impl Decoder {
    /// Frees the dynamic table. The client must have acknowledged a table size of zero.
    pub fn disable_table(&mut self) {
        *self = Self { table: VecDeque::new(), size: 0, max_size: 0, allowed_size: 0 };
    }

    /// Calls `field` with each name and value. Table entries are never copied, so a small block cannot cause a large
    /// amount of work.
    pub fn decode(&mut self, mut block: &[u8], mut field: impl FnMut(&[u8], &[u8])) -> Result<(), ProtocolError> {
        let block = &mut block;
        while block.first().is_some_and(|first| first & 0xe0 == NO_TABLE) {
            self.max_size = integer(block, 5).filter(|size| *size <= self.allowed_size).ok_or(INVALID)?;
            self.evict();
            self.table.shrink_to_fit();
        }
        while !block.is_empty() {
            self.decode_field(block, &mut field).ok_or(INVALID)?;
        }
        Ok(())
    }

    fn decode_field(&mut self, block: &mut &[u8], field: &mut impl FnMut(&[u8], &[u8])) -> Option<()> {
        let (is_added, bits) = match block.first()? {
            0x80.. => return self.entry(integer(block, 7)?).map(|(name, value)| field(&name, &value)),
            0x40.. => (true, 6),
            0x20.. => return None,
            _ => (false, 4),
        };
        let name = match integer(block, bits)? {
            0 => string(block)?,
            index => self.entry(index)?.0,
        };
        let value = string(block)?;
        field(&name, &value);
        if is_added {
            self.size += name.len() + value.len() + FIELD_OVERHEAD;
            self.table.push_front((name, value));
            self.evict();
        }
        Some(())
    }

    fn entry(&self, index: usize) -> Option<Entry> {
        let index = index.checked_sub(1)?;
        match STATIC_TABLE.get(index) {
            Some(&(name, value)) => Some((name.into(), value.into())),
            None => self.table.get(index - STATIC_TABLE.len()).cloned(),
        }
    }

    fn evict(&mut self) {
        while self.size > self.max_size
            && let Some((name, value)) = self.table.pop_back()
        {
            self.size -= name.len() + value.len() + FIELD_OVERHEAD;
        }
    }
}

/// Decodes an integer whose prefix is the low `bits` of the first byte. Rejects more than four continuation bytes.
fn integer(block: &mut &[u8], bits: u32) -> Option<usize> {
    let mask = (1 << bits) - 1;
    let mut number = usize::from(*block.split_off_first()?) & mask;
    if number < mask {
        return Some(number);
    }
    for shift in [0, 7, 14, 21] {
        let byte = usize::from(*block.split_off_first()?);
        number += (byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

fn string(block: &mut &[u8]) -> Option<Bytes> {
    let is_huffman = block.first()? & 0x80 != 0;
    let length = integer(block, 7)?;
    let bytes = block.split_off(..length)?;
    if is_huffman { huffman::decode(bytes).map(Bytes::from) } else { Some(Bytes::copy_from_slice(bytes)) }
}

/// Appends a literal field without indexing.
pub fn encode(block: &mut Vec<u8>, name: &str, value: &[u8]) {
    block.push(0);
    for text in [name.as_bytes(), value] {
        block.push(text.len().min(0x7f) as u8);
        let mut rest = text.len().checked_sub(0x7f);
        while let Some(number) = rest {
            rest = Some(number >> 7).filter(|more| *more > 0);
            block.push(number as u8 & 0x7f | u8::from(rest.is_some()) << 7);
        }
        block.extend_from_slice(text);
    }
}
