//! The cluster's shared secret: the only thing that an operator has to copy to a new replica.

use crate::keys::derive;
pub use quorumscale_cluster_types::SecretError;
use quorumscale_util::sensitive::Sensitive;
use std::fmt;
use std::fs;
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// 32 random bytes shared only by a cluster's replicas, stored in a file as 64 hex digits.
#[derive(Clone)]
pub struct Secret {
    bytes: Sensitive<[u8; 32]>,
    path: PathBuf,
}

/// The secrets that a replica accepts: normally one, or two during a rotation.
#[derive(Clone, Debug)]
pub(crate) struct Secrets {
    current: Secret,
    previous: Option<Secret>,
}

/// Checks the files. The file at `cluster.secret_path` may be missing, because the replica creates
/// it when it starts.
pub fn check_secrets(current: &Path, previous: Option<&Path>) -> Result<(), SecretError> {
    match previous.is_none() && matches!(current.try_exists(), Ok(false)) {
        true => Ok(()),
        false => Secrets::load(current, previous).map(drop),
    }
}

/// Names one of the [`Secrets`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SecretSlot {
    /// The secret in `cluster.secret_path`.
    Current,
    /// The secret in `cluster.previous_secret_path`.
    Previous,
}

impl Secrets {
    /// Reads the files. Creates the first one if it is missing and there is no previous secret.
    pub fn load(current: &Path, previous: Option<&Path>) -> Result<Self, SecretError> {
        let Some(previous) = previous else { return Ok(Secret::load_or_create(current)?.into()) };
        let secrets = Self { previous: Some(Secret::load(previous)?), current: Secret::load(current)? };
        let same = secrets.previous.as_ref().is_some_and(|previous| previous.bytes == secrets.current.bytes);
        match same {
            true => Err(SecretError::Same(current.to_owned(), previous.to_owned())),
            false => Ok(secrets),
        }
    }

    /// Reads the files like [`Self::load`], but never creates a secret, which no other replica would have.
    pub fn load_existing(current: &Path, previous: Option<&Path>) -> Result<Self, SecretError> {
        fs::metadata(current).map_err(|source| SecretError::Io { path: current.to_owned(), source })?;
        Self::load(current, previous)
    }

    /// Returns the secret in `cluster.secret_path`.
    pub fn current(&self) -> &Secret {
        &self.current
    }

    /// Returns the secret in `cluster.previous_secret_path`.
    pub fn previous(&self) -> Option<&Secret> {
        self.previous.as_ref()
    }

    /// Returns the given secret, falling back to the current one if there is no previous one.
    pub fn get(&self, slot: SecretSlot) -> &Secret {
        match slot {
            SecretSlot::Current => &self.current,
            SecretSlot::Previous => self.previous.as_ref().unwrap_or(&self.current),
        }
    }

    /// Returns all accepted secrets, the current one first.
    pub fn all(&self) -> impl Iterator<Item = (SecretSlot, &Secret)> {
        let previous = self.previous.iter().map(|secret| (SecretSlot::Previous, secret));
        std::iter::once((SecretSlot::Current, &self.current)).chain(previous)
    }
}

impl From<Secret> for Secrets {
    fn from(current: Secret) -> Self {
        Self { current, previous: None }
    }
}

impl Secret {
    /// Reads the file, or creates it (mode 0600, its directory 0700) if it is missing.
    pub fn load_or_create(path: &Path) -> Result<Self, SecretError> {
        match Self::load(path) {
            Err(SecretError::Missing(_)) => Self::create(path),
            loaded => loaded,
        }
    }

    /// Reads a file that must already exist.
    fn load(path: &Path) -> Result<Self, SecretError> {
        match quorumscale_util::text_file::read(path) {
            Ok(text) => {
                warn_if_open(path);
                Self::parse(&Sensitive::new(text), path)
            }
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => Err(SecretError::Missing(path.to_owned())),
            Err(source) => Err(SecretError::Io { path: path.to_owned(), source }),
        }
    }

    /// Returns eight hexadecimal digits that distinguish secrets without revealing them.
    pub fn fingerprint(&self) -> String {
        hex::encode(&derive(&self.bytes, "fingerprint", b"")[..4])
    }

    /// Returns the secret in its file format, for a new replica.
    pub fn reveal(&self) -> Sensitive<String> {
        Sensitive::new(hex::encode(*self.bytes))
    }

    /// Generates a new secret without writing its file.
    fn random(path: &Path) -> Self {
        Self { bytes: Sensitive::new(rand::random()), path: path.to_owned() }
    }

    /// Generates a secret for a test, without a file.
    #[cfg(any(test, feature = "testing"))]
    pub(crate) fn random_for_tests() -> Self {
        Self::random(Path::new("(none)"))
    }

    /// Returns the path of the secret's file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Derives the key that encrypts the data key.
    pub(crate) fn wrapping_key(&self) -> Sensitive<[u8; 32]> {
        Sensitive::new(derive(&self.bytes, "data key wrapping", b""))
    }

    /// Derives the seed for the key of the certificate authority for peers.
    pub(crate) fn authority_seed(&self) -> Sensitive<[u8; 32]> {
        Sensitive::new(derive(&self.bytes, "peer certificate authority", b""))
    }

    fn parse(text: &str, path: &Path) -> Result<Self, SecretError> {
        let mut bytes = Sensitive::new([0; 32]);
        let digits = text.trim();
        let malformed = |_| SecretError::Malformed { path: path.to_owned(), got: digits.chars().count() };
        hex::decode_to_slice(digits, &mut *bytes).map_err(malformed)?;
        Ok(Self { bytes, path: path.to_owned() })
    }

    fn create(path: &Path) -> Result<Self, SecretError> {
        let secret = Self::random(path);
        match secret.write_new() {
            Ok(()) => {
                tracing::info!(
                    "generated the cluster secret in {}: copy it to every replica that joins",
                    path.display()
                );
                Ok(secret)
            }
            // Another process created the file first, so use its secret.
            Err(e) if e.kind() == std::io::ErrorKind::AlreadyExists => Self::load_or_create(path),
            Err(source) => Err(SecretError::Io { path: path.to_owned(), source }),
        }
    }

    /// Writes a temporary file and links it into place, so that readers never see a partial secret and an existing one
    /// is never overwritten.
    fn write_new(&self) -> std::io::Result<()> {
        let directory = match self.path.parent() {
            Some(parent) if parent != Path::new("") => parent,
            _ => Path::new("."),
        };
        fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
        let temporary = directory.join(format!(".secret-{:016x}", rand::random::<u64>()));
        let mut file = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary)?;
        let text = Sensitive::new(format!("{}\n", hex::encode(*self.bytes)));
        let written = file.write_all(text.as_bytes()).and_then(|()| file.sync_all());
        let linked = written.and_then(|()| fs::hard_link(&temporary, &self.path));
        fs::remove_file(&temporary)?;
        linked?;
        fs::File::open(directory)?.sync_all()
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Secret(redacted, from {})", self.path.display())
    }
}

fn warn_if_open(path: &Path) {
    if let Ok(metadata) = fs::metadata(path)
        && is_too_open(metadata.mode(), metadata.uid(), rustix::process::geteuid().as_raw())
    {
        tracing::warn!("{0} is readable by other users: run \"chmod 600 {0}\"", path.display());
    }
}

/// Returns true if a file grants more access than `user` needs. An unprivileged server can only read a file that root
/// owns, such as a mounted Kubernetes Secret, through its group.
fn is_too_open(mode: u32, owner: u32, user: u32) -> bool {
    let needed = if owner == 0 && user != 0 { 0o040 } else { 0 };
    mode & 0o077 & !needed != 0
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn root_may_share_secret_with_server_group() {
        assert!(!is_too_open(0o440, 0, 65532) && !is_too_open(0o600, 65532, 65532));
        for (mode, owner, user) in [(0o444, 0, 65532), (0o460, 0, 65532), (0o640, 65532, 65532), (0o640, 0, 0)] {
            assert!(is_too_open(mode, owner, user), "{mode:o}");
        }
    }

    #[test]
    fn creates_private_file_then_reloads_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("new/secret");
        let first = Secret::load_or_create(&path).unwrap();
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::metadata(path.parent().unwrap()).unwrap().permissions().mode() & 0o777, 0o700);
        assert_eq!(fs::read_dir(path.parent().unwrap()).unwrap().count(), 1);
        let second = Secret::load_or_create(&path).unwrap();
        assert_eq!(first.wrapping_key(), second.wrapping_key());
    }

    #[test]
    fn invalid_file_is_rejected_and_kept() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("secret");
        fs::write(&path, "hunter2\n").unwrap();
        let error = Secret::load_or_create(&path).unwrap_err().to_string();
        assert!(error.contains(&path.display().to_string()) && error.contains("got 7 characters"), "{error}");
        assert!(!error.contains("hunter2"));
        assert_eq!(fs::read_to_string(&path).unwrap(), "hunter2\n");
    }

    #[test]
    fn rejects_secret_under_32_bytes() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("secret");
        for short in ["", "00", &"5".repeat(62), &"5".repeat(63), &"5".repeat(66)] {
            fs::write(&path, short).unwrap();
            let error = Secret::load_or_create(&path).unwrap_err().to_string();
            assert!(error.contains("expected 64 hex digits"), "{short:?}: {error}");
        }
    }

    #[test]
    fn both_secrets_must_exist_and_differ() {
        let dir = tempfile::tempdir().unwrap();
        let (new, old) = (dir.path().join("new"), dir.path().join("old"));
        Secret::load_or_create(&old).unwrap();
        let missing = Secrets::load(&new, Some(&old)).unwrap_err().to_string();
        assert!(missing.contains("new does not exist") && !new.exists(), "{missing}");
        fs::copy(&old, &new).unwrap();
        assert!(matches!(Secrets::load(&new, Some(&old)), Err(SecretError::Same(..))));
        fs::remove_file(&new).unwrap();
        Secret::load_or_create(&new).unwrap();
        let secrets = Secrets::load(&new, Some(&old)).unwrap();
        assert_ne!(secrets.get(SecretSlot::Current).fingerprint(), secrets.get(SecretSlot::Previous).fingerprint());
        assert_eq!(secrets.all().count(), 2);
    }

    #[test]
    fn secret_prints_as_redacted() {
        let secret = Secret::random_for_tests();
        assert!(!format!("{secret:?}").contains(&hex::encode(*secret.bytes)));
    }
}
