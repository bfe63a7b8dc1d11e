//! Encrypts and decrypts records. A standard Noise transport cannot be used, because Tailscale encodes nonces in
//! big-endian order.

use super::aead::Aead;
pub(super) use super::aead::TAG;

/// The largest frame, header included.
pub const MAX_FRAME: usize = 4096;
/// The length of a frame's type and length fields.
pub(super) const HEADER: usize = 3;
/// The maximum plaintext size of a frame.
pub const MAX_PLAINTEXT: usize = MAX_FRAME - HEADER - TAG;
const TYPE_RECORD: u8 = 4;

/// The session keys, one for each direction.
pub struct DirectionKeys {
    pub receive: [u8; 32],
    pub send: [u8; 32],
}

impl std::fmt::Debug for DirectionKeys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Keys(redacted)")
    }
}

/// A record error. All of these are fatal to the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    #[error("expected a record, got frame type {0}")]
    Type(u8),
    #[error("invalid record length {0}: must be between 16 and 4093 bytes")]
    Length(u16),
    #[error("record authentication failed")]
    Forged,
    /// The connection has carried 2⁶⁴-1 records.
    #[error("the connection has exhausted its nonces")]
    Exhausted,
}

impl From<RecordError> for std::io::Error {
    fn from(error: RecordError) -> Self {
        Self::new(std::io::ErrorKind::InvalidData, error)
    }
}

/// Validates a record header and returns the length of the ciphertext that follows it.
pub(super) fn ciphertext_len(header: [u8; HEADER]) -> Result<usize, RecordError> {
    if header[0] != TYPE_RECORD {
        return Err(RecordError::Type(header[0]));
    }
    let length = u16::from_be_bytes([header[1], header[2]]);
    match usize::from(length) {
        valid if (TAG..=MAX_FRAME - HEADER).contains(&valid) => Ok(valid),
        _ => Err(RecordError::Length(length)),
    }
}

/// The cipher state for one direction.
pub(super) struct Cipher {
    aead: Aead,
    counter: u64,
}

impl Cipher {
    pub fn new(key: &[u8; 32]) -> Self {
        Self { aead: Aead::new(key), counter: 0 }
    }

    /// Encrypts a frame in place. `frame` holds space for the header, the plaintext, and space for the tag.
    pub fn seal(&mut self, frame: &mut [u8]) -> Result<(), RecordError> {
        let nonce = self.nonce()?;
        let body = frame.len() - HEADER;
        assert!(frame.len() <= MAX_FRAME && body >= TAG, "invalid frame length: {}", frame.len());
        let (header, rest) = frame.split_at_mut(HEADER);
        let (plaintext, tag) = rest.split_at_mut(body - TAG);
        header[0] = TYPE_RECORD;
        header[1..].copy_from_slice(&(body as u16).to_be_bytes());
        tag.copy_from_slice(&self.aead.seal(nonce, plaintext));
        Ok(())
    }

    /// Decrypts a frame's body in place, leaving the plaintext in front of the tag.
    pub fn open(&mut self, ciphertext: &mut [u8]) -> Result<(), RecordError> {
        let nonce = self.nonce()?;
        let (text, tag) = ciphertext.split_last_chunk_mut::<TAG>().ok_or(RecordError::Forged)?;
        self.aead.open(nonce, text, tag).then_some(()).ok_or(RecordError::Forged)
    }

    /// Returns the next nonce: four zero bytes followed by the big-endian record counter.
    fn nonce(&mut self) -> Result<[u8; 12], RecordError> {
        if self.counter == u64::MAX {
            return Err(RecordError::Exhausted);
        }
        let mut nonce = [0; 12];
        nonce[4..].copy_from_slice(&self.counter.to_be_bytes());
        self.counter += 1;
        Ok(nonce)
    }
}

/// Encrypts full-size records for `benches/hot.rs`.
pub struct RecordEncryptor {
    cipher: Cipher,
    frame: Vec<u8>,
}

impl RecordEncryptor {
    /// The plaintext size of a full record.
    pub const BYTES: usize = MAX_PLAINTEXT;

    /// Creates an encryptor with the given session key.
    pub fn new(key: &[u8; 32]) -> Self {
        Self { cipher: Cipher::new(key), frame: vec![0; MAX_FRAME] }
    }

    /// Encrypts the internal buffer as one full record.
    pub fn seal_full(&mut self) {
        self.cipher.seal(&mut self.frame).expect("a 64-bit nonce counter does not overflow");
    }
}
