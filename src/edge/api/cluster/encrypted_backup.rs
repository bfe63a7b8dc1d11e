//! Serves an encrypted backup file that is ready to restore. Browsers use this because they cannot encrypt it
//! themselves.

use crate::Options;
use crate::rest::body::Body;
use crate::rest::request::ReadState;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use quorumscale_admin::error::{ErrorKind, OperationError};
use quorumscale_admin::{cluster, formats};
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::backup::{BackupError, BackupWriter, EncryptionKey};
use quorumscale_limits::workers::Workers;
use quorumscale_util::sensitive::Sensitive;
use schemars::JsonSchema;
use serde::Deserialize;
use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;
use tokio::io::AsyncReadExt;
use tokio::sync::mpsc;

const ACTION: &str = "taking a backup";

/// The minimum passphrase length. Shorter passphrases can be brute-forced even with slow key derivation.
const MIN_PASSPHRASE_LEN: usize = 8;

/// Deriving the key from a passphrase takes 64 MiB.
static ENCRYPTING: Workers = Workers::new("backups", 1, 16);

/// The size of a response chunk, in bytes.
const CHUNK_SIZE: usize = 64 << 10;

#[derive(Deserialize, JsonSchema)]
pub(super) struct NewBackup {
    /// The passphrase that encrypts the file. Must be at least 8 characters long.
    #[schemars(with = "formats::Passphrase")]
    passphrase: String,
}

pub(super) async fn take(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    ReadState(view): ReadState,
    Body(body): Body<NewBackup>,
) -> Result<Response, OperationError> {
    let passphrase = Sensitive::new(body.passphrase);
    let length = passphrase.chars().count();
    if length < MIN_PASSPHRASE_LEN {
        let reason = format!("the passphrase must be at least {MIN_PASSPHRASE_LEN} characters long, got {length}");
        return Err(OperationError::bad_request(ACTION).because(reason));
    }
    let slot = ENCRYPTING.enter().await?;
    let parts = cluster::take_backup(&options, ctx, view, false).await?;
    let file = slot.run(move || write(parts, EncryptionKey::Passphrase(passphrase))).await?;
    let file = file.map_err(|error| OperationError::new(ErrorKind::Internal, ACTION).because(error))?;
    let chunks = futures::stream::try_unfold(tokio::fs::File::from_std(file), async |mut file| {
        let mut chunk = Vec::with_capacity(CHUNK_SIZE);
        io::Result::Ok((file.read_buf(&mut chunk).await? > 0).then_some((chunk, file)))
    });
    let body = axum::body::Body::from_stream(chunks);
    Ok(([(header::CONTENT_TYPE, "application/octet-stream")], body).into_response())
}

/// Writes the backup to a temporary file and returns the open file. The file is unlinked right away, so nothing is left
/// behind if the response is interrupted.
fn write(mut parts: mpsc::Receiver<io::Result<Bytes>>, key: EncryptionKey) -> Result<File, FileError> {
    let path = TempFile(std::env::temp_dir().join(format!("quorumscale-backup-{:032x}", rand::random::<u128>())));
    let io_error = |source| FileError::Io { path: path.0.clone(), source };
    let mut writer = BackupWriter::begin(&path.0, key)?;
    while let Some(part) = parts.blocking_recv() {
        part.and_then(|part| writer.write_all(&part)).map_err(io_error)?;
    }
    writer.finish()?;
    File::open(&path.0).map_err(io_error)
}

/// A failure to write the temporary backup file.
#[derive(Debug, thiserror::Error)]
enum FileError {
    #[error(transparent)]
    Backup(#[from] BackupError),
    #[error("{}: {source}", path.display())]
    Io { path: PathBuf, source: io::Error },
}

struct TempFile(PathBuf);

impl Drop for TempFile {
    fn drop(&mut self) {
        // The file does not exist if the backup was never finished.
        let _ = std::fs::remove_file(&self.0);
    }
}
