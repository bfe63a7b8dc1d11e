//! The schedule, keys and errors of backups.

use quorumscale_s3::{S3Error, S3Target, S3Url};
use quorumscale_util::sensitive::Sensitive;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The configuration section `cluster.backup`. At least one of `directory` and `s3` is set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupSchedule {
    /// The interval between backups of the cluster.
    pub interval: Duration,
    /// How many backups are kept in each destination; at least 1.
    pub keep: usize,
    pub key: KeySource,
    pub directory: Option<PathBuf>,
    pub s3: Option<S3Target>,
}

impl BackupSchedule {
    /// Returns true if no admin has chosen a key.
    pub fn uses_cluster_secret(&self) -> bool {
        matches!(self.key, KeySource::ClusterSecret(_))
    }

    /// Returns the schedule with the default directory as its only destination, which no other cluster shares.
    pub fn confined_to(&self, data_dir: &Path) -> Self {
        Self { directory: Some(data_dir.join("backups")), s3: None, ..self.clone() }
    }
}

/// The source of the key that encrypts scheduled backups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeySource {
    /// A file, which is read each time the key is needed.
    File(PathBuf),
    Value(EncryptionKey),
    /// The file with the cluster secret, until an admin has saved a key. That secret already decrypts the data
    /// directory, so backups in that directory reveal nothing more, and no other key has to survive next to them.
    ClusterSecret(PathBuf),
}

impl KeySource {
    pub fn load(&self) -> Result<EncryptionKey, BackupError> {
        match self {
            Self::File(path) | Self::ClusterSecret(path) => EncryptionKey::from_file(path),
            Self::Value(key) => Ok(key.clone()),
        }
    }
}

/// The key or passphrase that encrypts a backup.
#[derive(Clone, PartialEq, Eq)]
pub enum EncryptionKey {
    Passphrase(Sensitive<String>),
    /// The 32 bytes of a key file, which "generate secret" creates.
    Key(Sensitive<[u8; 32]>),
}

impl EncryptionKey {
    /// Reads the key from a key file.
    pub fn from_file(path: &Path) -> Result<Self, BackupError> {
        let text = quorumscale_util::text_file::read(path).map(Sensitive::new);
        let text = text.map_err(|source| BackupError::Io { path: path.to_owned(), source })?;
        Self::from_hex(&text)
            .ok_or_else(|| BackupError::NotAKey { path: path.to_owned(), characters: text.trim().chars().count() })
    }

    /// Parses a key of 64 hexadecimal digits.
    pub fn from_hex(text: &str) -> Option<Self> {
        let mut key = Sensitive::new([0; 32]);
        hex::decode_to_slice(text.trim(), &mut *key).ok()?;
        Some(Self::Key(key))
    }
}

impl fmt::Debug for EncryptionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            EncryptionKey::Passphrase(_) => "Passphrase(redacted)",
            EncryptionKey::Key(_) => "Key(redacted)",
        })
    }
}

/// An error writing, reading or restoring a backup. Each message includes the remedy.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("{path}: {source}")]
    Io { path: PathBuf, source: std::io::Error },
    #[error("{0} is not a backup file: create one with \"backup save\"")]
    NotOne(PathBuf),
    /// The file does not contain a key.
    #[error(
        "{path}: not a key (expected 64 hex digits, got {characters} characters): create one with \"generate secret\""
    )]
    NotAKey { path: PathBuf, characters: usize },
    /// The backup would overwrite another file.
    #[error("{0} already exists and is not a backup file: choose another path")]
    InTheWay(PathBuf),
    #[error("{path} has format version {found}, but this release supports only up to {known}: use a newer release")]
    TooNew { path: PathBuf, found: u32, known: u32 },
    #[error(
        "cannot decrypt {0} with this passphrase: either the passphrase is wrong or the file's header is damaged; \
         check the passphrase, or try another copy"
    )]
    WrongPassphrase(PathBuf),
    #[error(
        "cannot decrypt {0} with this key file: either the key is wrong or the file's header is damaged; check the \
         key file, or try another copy. A scheduled backup from before cluster.backup.key was set needs the cluster \
         secret as its key file, and after a rotation the .secret files of its directory"
    )]
    WrongKeyFile(PathBuf),
    #[error("{0} was saved with a passphrase, not with a key file: use --passphrase-file")]
    WantsPassphrase(PathBuf),
    #[error("{0} was saved with a key file, not with a passphrase: use --key-file")]
    WantsKeyFile(PathBuf),
    #[error("{path} is damaged or truncated ({reason}): use another copy")]
    Damaged { path: PathBuf, reason: String },
    /// This release cannot read the records in the backup.
    #[error("the records in {path} cannot be read: {reason}")]
    Unreadable { path: PathBuf, reason: String },
    /// The data directory is in use, or contains a replica's data.
    #[error(
        "{path} already contains a replica's data: a restore needs an empty data_dir; move {path} away, or use a \
         different data_dir"
    )]
    NotEmpty { path: PathBuf },
    #[error("cannot delete old backups from {path}: {source}; check the directory's permissions")]
    Rotation { path: PathBuf, source: std::io::Error },
    #[error(
        "there is no backup at {0}: specify the full cluster.backup.s3.url, including its prefix, or the URL of an \
         object"
    )]
    NoneFound(S3Url),
    /// The object that was read back differs from the upload.
    #[error("the backup uploaded to {0} failed verification: check the storage and any proxy in between")]
    Altered(S3Url),
    #[error("this replica cannot decrypt the cluster's keys yet: check \"cluster status\"")]
    NotReady,
    #[error(transparent)]
    S3(#[from] S3Error),
    #[error(transparent)]
    Unavailable(#[from] super::Unavailable),
    #[error(transparent)]
    Secret(#[from] super::SecretError),
    #[error(transparent)]
    Keys(#[from] super::KeysError),
    #[error(transparent)]
    Store(#[from] super::StoreError),
}
