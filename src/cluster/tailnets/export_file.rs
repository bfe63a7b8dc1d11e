//! Encrypts a tailnet's export in the same way as a backup.

use crate::backup::EncryptionKey;
use crate::backup::envelope::{DecryptingReader, EncryptingWriter};
use quorumscale_util::sensitive::Sensitive;
use std::error::Error;
use std::io::{self, Read, Write};

/// Distinguishes an export from a backup of the whole cluster.
pub(crate) const MARKER: &[u8] = b"quorumscale tailnet export\n";
/// The maximum size of the content in bytes.
const MAX_SIZE: u64 = 64 << 20;

pub fn write<W: Write>(file: W, content: &[u8], key: &EncryptionKey) -> io::Result<W> {
    let mut writer = EncryptingWriter::new(file, key)?;
    writer.write_all(MARKER)?;
    writer.write_all(content)?;
    writer.finish()
}

/// `path` is only used in errors.
pub fn read(
    file: impl Read,
    path: &std::path::Path,
    key: &EncryptionKey,
) -> Result<Sensitive<Vec<u8>>, Box<dyn Error + Send + Sync>> {
    let mut reader = DecryptingReader::new(file, path, key)?;
    let mut marker = [0; MARKER.len()];
    reader.read_exact(&mut marker)?;
    if marker != MARKER {
        return Err("this is a backup of a whole cluster: use a file from \"quorumscale tailnets export\"".into());
    }
    let mut content = Sensitive::new(Vec::new());
    reader.take(MAX_SIZE).read_to_end(&mut content)?;
    Ok(content)
}
