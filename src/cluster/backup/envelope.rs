//! Encrypts backups: an unencrypted header, followed by ChaCha20-Poly1305 in STREAM mode (Hoang,
//! Reyhanitabar, Rogaway, Vizár, 2015). This needs constant memory for any size, and detects chunks
//! that were changed, moved, removed or truncated.
//!
//! A file has a magic number, the length of the header (2 bytes, little-endian), the header in
//! JSON, and chunks of 64 KiB with a tag of 16 bytes each. The last chunk is shorter. Each file has
//! its own key, derived from its random salt and either the passphrase (with Argon2id) or the key
//! file (32 random bytes). The header is authenticated with every chunk.

use super::BackupError;
use crate::keys::derive;
use aead_stream::{DecryptorBE32, EncryptorBE32};
use argon2::{Algorithm, Argon2, Params, Version};
use chacha20poly1305::aead::Payload;
use chacha20poly1305::{ChaCha20Poly1305, Key};
pub use quorumscale_cluster_types::backup::EncryptionKey;
use quorumscale_util::sensitive::Sensitive;
use quorumscale_util::typed;
use serde::{Deserialize, Serialize};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::Path;

/// The first bytes of every backup.
pub const MAGIC: &[u8; 8] = b"QSbackup";
/// The version of the format.
const FORMAT: u32 = 1;
/// The length of the plaintext in a chunk, in bytes.
const CHUNK: usize = 64 << 10;
/// The length of a tag, in bytes.
const TAG: usize = 16;
/// The maximum header length, which bounds how much is read from a file that is not a backup.
const HEADER_LIMIT: usize = 4096;

/// The Argon2id parameters that RFC 9106 recommends for memory-constrained environments: 64 MiB and three passes.
const COST: Cost = Cost { memory_kib: 64 << 10, passes: 3, lanes: 4 };
/// Higher costs are rejected. No release has ever used them.
const MAX_COST: Cost = Cost { memory_kib: 1 << 20, passes: 16, lanes: 16 };

#[derive(Clone, Debug, Deserialize, Serialize)]
struct Header {
    format: u32,
    lock: HeaderKey,
    /// 16 random bytes in hexadecimal.
    salt: String,
    /// 8 bytes in hexadecimal that distinguish a wrong passphrase from a damaged file.
    check: String,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum HeaderKey {
    Passphrase(Cost),
    KeyFile,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
struct Cost {
    memory_kib: u32,
    passes: u32,
    lanes: u32,
}

/// A file's encryption key and its check value.
struct FileKey {
    key: Sensitive<[u8; 32]>,
    check: String,
}

impl FileKey {
    fn new(encryption_key: &EncryptionKey, header: &HeaderKey, salt: &[u8]) -> Result<Self, argon2::Error> {
        let base = match (encryption_key, header) {
            (EncryptionKey::Key(key), _) => key.clone(),
            (EncryptionKey::Passphrase(passphrase), HeaderKey::Passphrase(cost)) => {
                derive_from_passphrase(passphrase, salt, cost)?
            }
            (EncryptionKey::Passphrase(passphrase), HeaderKey::KeyFile) => {
                derive_from_passphrase(passphrase, salt, &COST)?
            }
        };
        let check = hex::encode(&derive(&base, "backup check", salt)[..8]);
        Ok(Self { key: Sensitive::new(derive(&base, "backup", salt)), check })
    }

    fn cipher(&self) -> (Key, aead_stream::Nonce<ChaCha20Poly1305, aead_stream::StreamBE32<ChaCha20Poly1305>>) {
        // Each key encrypts only one file, so the chunk counter is a sufficient nonce.
        (Key::from(*self.key), Default::default())
    }
}

fn derive_from_passphrase(passphrase: &str, salt: &[u8], cost: &Cost) -> Result<Sensitive<[u8; 32]>, argon2::Error> {
    let params = Params::new(cost.memory_kib, cost.passes, cost.lanes, Some(32))?;
    let mut key = Sensitive::new([0; 32]);
    Argon2::new(Algorithm::Argon2id, Version::V0x13, params).hash_password_into(
        passphrase.as_bytes(),
        salt,
        &mut *key,
    )?;
    Ok(key)
}

/// A writer that encrypts its input. The file is incomplete until [`EncryptingWriter::finish`] is called.
pub struct EncryptingWriter<W> {
    out: W,
    header: Vec<u8>,
    encryptor: EncryptorBE32<ChaCha20Poly1305>,
    chunk: Sensitive<Vec<u8>>,
}

impl<W: Write> EncryptingWriter<W> {
    pub fn new(out: W, encryption_key: &EncryptionKey) -> io::Result<Self> {
        match encryption_key {
            EncryptionKey::Passphrase(text) => Self::exact(out, &EncryptionKey::Passphrase(typed::passphrase(text))),
            EncryptionKey::Key(_) => Self::exact(out, encryption_key),
        }
    }

    /// Like [`Self::new`], but doesn't normalize a passphrase.
    pub(super) fn exact(mut out: W, encryption_key: &EncryptionKey) -> io::Result<Self> {
        let salt: [u8; 16] = rand::random();
        let kind = match encryption_key {
            EncryptionKey::Passphrase(_) => HeaderKey::Passphrase(COST),
            EncryptionKey::Key(_) => HeaderKey::KeyFile,
        };
        let file_key = FileKey::new(encryption_key, &kind, &salt).map_err(io::Error::other)?;
        let header = Header { format: FORMAT, lock: kind, salt: hex::encode(salt), check: file_key.check.clone() };
        let header = serde_json::to_vec(&header)?;
        let length = u16::try_from(header.len()).map_err(io::Error::other)?;
        out.write_all(MAGIC)?;
        out.write_all(&length.to_le_bytes())?;
        out.write_all(&header)?;
        let (key, nonce) = file_key.cipher();
        let encryptor = EncryptorBE32::new(&key, &nonce);
        Ok(Self { out, header, encryptor, chunk: Sensitive::new(Vec::with_capacity(CHUNK)) })
    }

    /// Writes the last chunk.
    pub fn finish(mut self) -> io::Result<W> {
        let payload = Payload { msg: &self.chunk, aad: &self.header };
        let sealed = self.encryptor.encrypt_last(payload).map_err(|_| too_long())?;
        self.out.write_all(&sealed)?;
        Ok(self.out)
    }
}

impl<W: Write> Write for EncryptingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.chunk.len() == CHUNK {
            let payload = Payload { msg: &self.chunk, aad: &self.header };
            let sealed = self.encryptor.encrypt_next(payload).map_err(|_| too_long())?;
            self.out.write_all(&sealed)?;
            self.chunk.clear();
        }
        let taken = bytes.len().min(CHUNK - self.chunk.len());
        self.chunk.extend_from_slice(&bytes[..taken]);
        Ok(taken)
    }

    /// Flushes the output. A chunk is only written when it is full.
    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

fn too_long() -> io::Error {
    io::Error::other("the backup exceeds the cipher's size limit")
}

/// Decrypts a file while reading it. An error of kind `InvalidData` means that the file is damaged
/// or truncated.
pub struct DecryptingReader<R> {
    input: BufReader<R>,
    header: Vec<u8>,
    /// `None` after the last chunk.
    decryptor: Option<DecryptorBE32<ChaCha20Poly1305>>,
    chunk: Sensitive<Vec<u8>>,
    taken: usize,
    /// The position of the next chunk in the file.
    offset: u64,
}

impl<R: Read> DecryptingReader<R> {
    /// Reads the header. `path` is only used in errors.
    pub fn new(input: R, path: &Path, encryption_key: &EncryptionKey) -> Result<Self, BackupError> {
        let mut input = BufReader::with_capacity(CHUNK + TAG, input);
        let header = read_header(&mut input).map_err(|_| BackupError::NotOne(path.to_owned()))?;
        let offset = (MAGIC.len() + 2 + header.len()) as u64;
        let parsed = parse_header(&header, path)?;
        let salt = hex::decode(&parsed.salt).unwrap_or_default();
        match (&parsed.lock, encryption_key) {
            (HeaderKey::Passphrase(_), EncryptionKey::Key(_)) => {
                return Err(BackupError::WantsPassphrase(path.to_owned()));
            }
            (HeaderKey::KeyFile, EncryptionKey::Passphrase(_)) => {
                return Err(BackupError::WantsKeyFile(path.to_owned()));
            }
            _ => {}
        }
        let damaged = |reason: String| BackupError::Damaged { path: path.to_owned(), reason };
        let opened_by = |encryption_key: &EncryptionKey| -> Result<Option<FileKey>, BackupError> {
            let file_key =
                FileKey::new(encryption_key, &parsed.lock, &salt).map_err(|error| damaged(error.to_string()))?;
            Ok(Some(file_key).filter(|key| key.check == parsed.check))
        };
        let file_key = match encryption_key {
            EncryptionKey::Key(_) => {
                opened_by(encryption_key)?.ok_or_else(|| BackupError::WrongKeyFile(path.to_owned()))?
            }
            EncryptionKey::Passphrase(passphrase) => {
                let forms = typed::passphrase_forms(passphrase);
                // Release 0.1.0 used the byte order mark of a passphrase file as part of the passphrase.
                let with_mark = forms.iter().map(|form| Sensitive::new(format!("\u{feff}{}", **form)));
                let mut candidates = forms.iter().cloned().chain(with_mark).map(EncryptionKey::Passphrase);
                let found = candidates.find_map(|candidate| opened_by(&candidate).transpose());
                found.ok_or_else(|| BackupError::WrongPassphrase(path.to_owned()))??
            }
        };
        let (key, nonce) = file_key.cipher();
        let decryptor = Some(DecryptorBE32::new(&key, &nonce));
        Ok(Self { input, header, decryptor, chunk: Sensitive::default(), taken: 0, offset })
    }

    fn open_next(&mut self) -> io::Result<()> {
        let Some(mut decryptor) = self.decryptor.take() else {
            self.chunk.clear();
            return Ok(());
        };
        let mut sealed = Vec::with_capacity(CHUNK + TAG);
        (&mut self.input).take((CHUNK + TAG) as u64).read_to_end(&mut sealed)?;
        let last = self.input.fill_buf()?.is_empty();
        let damaged = |_| io::Error::new(io::ErrorKind::InvalidData, format!("starting at byte {}", self.offset));
        let payload = Payload { msg: &sealed, aad: &self.header };
        let plain = if last {
            decryptor.decrypt_last(payload).map_err(damaged)?
        } else {
            let plain = decryptor.decrypt_next(payload).map_err(damaged)?;
            self.decryptor = Some(decryptor);
            plain
        };
        self.chunk = Sensitive::new(plain);
        self.offset += sealed.len() as u64;
        self.taken = 0;
        Ok(())
    }
}

impl<R: Read> Read for DecryptingReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.taken == self.chunk.len() {
            self.taken = 0;
            self.open_next()?;
        }
        let count = buffer.len().min(self.chunk.len() - self.taken);
        buffer[..count].copy_from_slice(&self.chunk[self.taken..self.taken + count]);
        self.taken += count;
        Ok(count)
    }
}

fn read_header(input: &mut impl Read) -> io::Result<Vec<u8>> {
    let wrong = || io::Error::from(io::ErrorKind::InvalidData);
    let mut magic = [0; MAGIC.len()];
    input.read_exact(&mut magic)?;
    let mut length = [0; 2];
    input.read_exact(&mut length)?;
    let length = usize::from(u16::from_le_bytes(length));
    if magic != *MAGIC || length > HEADER_LIMIT {
        return Err(wrong());
    }
    let mut header = vec![0; length];
    input.read_exact(&mut header)?;
    Ok(header)
}

fn parse_header(bytes: &[u8], path: &Path) -> Result<Header, BackupError> {
    #[derive(Deserialize)]
    struct Format {
        format: u32,
    }
    let damaged = |reason: &str| BackupError::Damaged { path: path.to_owned(), reason: reason.into() };
    let malformed = |_| damaged("its header is malformed");
    let Format { format } = serde_json::from_slice(bytes).map_err(malformed)?;
    if format > FORMAT {
        return Err(BackupError::TooNew { path: path.to_owned(), found: format, known: FORMAT });
    }
    let header: Header = serde_json::from_slice(bytes).map_err(malformed)?;
    match &header.lock {
        HeaderKey::Passphrase(cost)
            if cost.memory_kib > MAX_COST.memory_kib
                || cost.passes > MAX_COST.passes
                || cost.lanes > MAX_COST.lanes =>
        {
            Err(damaged("its header specifies an excessive key derivation cost"))
        }
        _ => Ok(header),
    }
}
