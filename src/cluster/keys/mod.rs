//! The server's own keys. They are created once, stored in the state, and readable only with the
//! cluster's shared secret.
//!
//! A random *data key* encrypts the private keys, and the shared secret encrypts the data key. So
//! when the shared secret changes, only the data key has to be encrypted again.
//!
//! # Secrets at rest
//!
//! - API keys, auth keys, OAuth client secrets and sessions are 256 random bits. Only a BLAKE2s hash is stored, and it
//!   is compared in constant time. A slow hash would add no security, and would let a flood of requests exhaust the
//!   CPU.
//! - An OAuth token is not stored. It contains its client, scopes and expiry, and a message authentication code that
//!   only replicas can compute (HKDF-SHA256 under the data key).
//! - A retry with an `Idempotency-Key` returns the same secret only to the same principal, and only within a day. The
//!   server does not store the secret, but derives it again for the retry.
//! - The server's private keys and refresh tokens are encrypted under a random *data key*, on disk, in snapshots and
//!   between replicas. The data key is encrypted under the cluster secret.
//! - Webhook URLs are encrypted under the data key. Their signing secrets are derived from it, and are not stored.
//! - A backup file is encrypted under a passphrase (Argon2id) or a key file. While a backup is being transferred
//!   through the API, it is protected only by TLS or by the admin socket.
//! - Secrets are redacted in logs and debug output.
//! - Files have mode 0600 and directories 0700, regardless of the umask. The server tightens the permissions of an
//!   existing `data_dir`. `unix_socket_permission` controls access to the socket.

pub mod new_identity;
pub mod rotation;
pub mod secret;
pub mod store;

use crate::keys::secret::{Secret, SecretSlot, Secrets};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use chacha20poly1305::aead::{Aead, KeyInit, Payload};
use chacha20poly1305::{ChaCha20Poly1305, Key, Nonce};
pub use quorumscale_cluster_types::KeysError;
use quorumscale_state::ServerKeys;
use quorumscale_tailcfg::{MachineKey, PrivateKey};
use quorumscale_util::sensitive::Sensitive;
use std::path::Path;
use std::sync::Arc;

/// The length of a ChaCha20-Poly1305 nonce, which precedes the ciphertext.
const NONCE_BYTES: usize = 12;

/// Stands in for the cluster ID when data is not bound to one cluster.
const ANY_CLUSTER: &str = "";

/// The server's keys, decrypted.
pub(super) struct Keyring {
    noise: Arc<PrivateKey>,
    noise_public: MachineKey,
    data_key: Sensitive<[u8; 32]>,
}

impl Keyring {
    /// Generates new keys, and returns them with the form to propose at bootstrap. The Noise key is
    /// `noise`, if given.
    pub fn generate(secret: &Secret, noise: Option<PrivateKey>) -> (Self, ServerKeys) {
        let noise = noise.unwrap_or_else(PrivateKey::generate);
        let legacy = PrivateKey::generate();
        let data_key = Sensitive::new(rand::random::<[u8; 32]>());
        let cluster_id = hex::encode(rand::random::<[u8; 16]>());
        let private = Sensitive::new([noise.0, legacy.0].concat());
        let keys = ServerKeys {
            noise_public: MachineKey(noise.public()),
            legacy_public: MachineKey(legacy.public()),
            sealed: seal(&data_key, "private keys", &cluster_id, &private),
            wrapped_data_key: seal(&secret.wrapping_key(), "data key", &cluster_id, &*data_key),
            cluster_id,
            previous_cluster_ids: Vec::new(),
        };
        (Self { noise_public: keys.noise_public, noise: Arc::new(noise), data_key }, keys)
    }

    /// Decrypts the keys in the state, and returns them with the secret that opened them.
    pub fn open(secrets: &Secrets, keys: &ServerKeys) -> Result<(Self, SecretSlot), KeysError> {
        for (slot, secret) in secrets.all() {
            let data_key = unseal(&secret.wrapping_key(), "data key", &keys.cluster_id, &keys.wrapped_data_key)?;
            let Some(data_key) = data_key else { continue };
            let data_key = <[u8; 32]>::try_from(data_key.as_slice()).map_err(|_| KeysError::Malformed("data key"))?;
            return Ok((Self::with_data_key(&data_key, keys)?, slot));
        }
        Err(KeysError::WrongSecret(secrets.current().path().to_owned()))
    }

    /// Decrypts the keys with the data key itself, which a backup contains.
    pub fn with_data_key(data_key: &[u8; 32], keys: &ServerKeys) -> Result<Self, KeysError> {
        let private = private_keys(data_key, keys)?;
        let noise = private.first_chunk::<32>().ok_or(KeysError::Malformed("Noise key"))?;
        Ok(Self {
            noise: Arc::new(PrivateKey(*noise)),
            noise_public: keys.noise_public,
            data_key: Sensitive::new(*data_key),
        })
    }

    /// Encrypts the data key with a secret, for [`ServerKeys::wrapped_data_key`].
    pub fn wrap(&self, secret: &Secret, cluster_id: &str) -> String {
        seal(&secret.wrapping_key(), "data key", cluster_id, &*self.data_key)
    }

    /// Re-encrypts the keys under `secret` for a new cluster ID. Clients still see the same server.
    pub fn renew(&self, secret: &Secret, keys: &ServerKeys) -> Result<ServerKeys, KeysError> {
        let cluster_id = hex::encode(rand::random::<[u8; 16]>());
        let private = private_keys(&self.data_key, keys)?;
        Ok(ServerKeys {
            sealed: seal(&self.data_key, "private keys", &cluster_id, &private),
            wrapped_data_key: self.wrap(secret, &cluster_id),
            cluster_id,
            previous_cluster_ids: Vec::new(),
            ..keys.clone()
        })
    }

    /// Encrypts the private keys with a replacement Noise key, for [`ServerKeys::sealed`].
    pub fn seal_noise(&self, noise: &PrivateKey, keys: &ServerKeys) -> Result<String, KeysError> {
        let mut private = private_keys(&self.data_key, keys)?;
        private.get_mut(..noise.0.len()).ok_or(KeysError::Malformed("Noise key"))?.copy_from_slice(&noise.0);
        Ok(seal(&self.data_key, "private keys", &keys.cluster_id, &private))
    }

    /// Returns whether these are the keys in the state.
    pub fn matches_keys(&self, keys: &ServerKeys) -> bool {
        self.noise_public == keys.noise_public
    }

    /// Returns the data key, for a backup, which is encrypted as a whole.
    pub fn data_key(&self) -> &[u8; 32] {
        &self.data_key
    }

    /// Returns the server's Noise key.
    pub fn noise(&self) -> Arc<PrivateKey> {
        self.noise.clone()
    }

    /// Decrypts the result of [`seal_data`] with the cluster's key, for the same purpose.
    pub fn unseal(&self, purpose: &'static str, sealed: &str) -> Result<Sensitive<Vec<u8>>, KeysError> {
        unseal_data(&self.data_key, purpose, sealed)
    }

    /// Derives 32 bytes for a purpose (`label`) and an `input`.
    pub fn derive(&self, label: &str, input: &[u8]) -> [u8; 32] {
        derive(&self.data_key, label, input)
    }
}

/// Encrypts data for storage in the state, bound to one purpose. A cluster recovered or restored from this one can also
/// decrypt it, despite its new ID.
pub(super) fn seal_data(key: &[u8; 32], purpose: &str, plain: &[u8]) -> String {
    seal(key, purpose, ANY_CLUSTER, plain)
}

/// Decrypts the result of [`seal_data`] for the same purpose.
pub(super) fn unseal_data(
    key: &[u8; 32],
    purpose: &'static str,
    sealed: &str,
) -> Result<Sensitive<Vec<u8>>, KeysError> {
    unseal(key, purpose, ANY_CLUSTER, sealed)?.ok_or(KeysError::Malformed(purpose))
}

/// Decrypts the Noise key and the legacy key.
fn private_keys(data_key: &[u8; 32], keys: &ServerKeys) -> Result<Sensitive<Vec<u8>>, KeysError> {
    unseal(data_key, "private keys", &keys.cluster_id, &keys.sealed)?.ok_or(KeysError::Malformed("private keys"))
}

/// Derives 32 bytes from a key, for a purpose and an input, with HKDF-SHA256 (RFC 5869). The length
/// of the label is included, so that different pairs of label and input never give the same bytes.
pub(super) fn derive(key: &[u8; 32], label: &str, input: &[u8]) -> [u8; 32] {
    let length = (label.len() as u64).to_be_bytes();
    let mut output = [0; 32];
    hkdf::Hkdf::<sha2::Sha256>::new(None, key)
        .expand_multi_info(&[b"quorumscale derive 1", &length, label.as_bytes(), input], &mut output)
        .expect("32 bytes is within HKDF's output limit");
    output
}

/// Reads a Headscale key file (`privkey:` followed by hex digits). Returns `None` if the file doesn't exist or is
/// a placeholder: an empty file, or the empty directory that Docker creates for a missing one.
pub fn import_noise_key(path: &Path) -> Result<Option<PrivateKey>, KeysError> {
    let error = |reason: String| KeysError::Import { path: path.to_owned(), reason };
    let text = match quorumscale_util::text_file::read(path) {
        Ok(text) if text.trim().is_empty() => return Ok(None),
        Ok(text) => Sensitive::new(text),
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        Err(_) if path.read_dir().is_ok_and(|mut entries| entries.next().is_none()) => return Ok(None),
        Err(e) => return Err(error(e.to_string())),
    };
    text.parse().map(Some).map_err(|e: quorumscale_tailcfg::KeyParseError| error(e.to_string()))
}

/// Encrypts `plain` for one purpose in one cluster, and returns nonce and ciphertext as base64.
fn seal(key: &[u8; 32], purpose: &str, cluster_id: &str, plain: &[u8]) -> String {
    let nonce: [u8; NONCE_BYTES] = rand::random();
    let aad = format!("quorumscale {purpose} 1 {cluster_id}");
    let sealed = ChaCha20Poly1305::new(&Key::from(*key))
        .encrypt(&Nonce::from(nonce), Payload { msg: plain, aad: aad.as_bytes() })
        .expect("the plaintext is within the cipher's size limit");
    BASE64.encode([&nonce[..], &sealed].concat())
}

/// Decrypts the result of [`seal`]. Returns `None` if the key, purpose or cluster doesn't match.
fn unseal(
    key: &[u8; 32],
    purpose: &'static str,
    cluster_id: &str,
    sealed: &str,
) -> Result<Option<Sensitive<Vec<u8>>>, KeysError> {
    let bytes = BASE64.decode(sealed).map_err(|_| KeysError::Malformed(purpose))?;
    let (nonce, sealed) = bytes.split_first_chunk::<NONCE_BYTES>().ok_or(KeysError::Malformed(purpose))?;
    let aad = format!("quorumscale {purpose} 1 {cluster_id}");
    let plain = ChaCha20Poly1305::new(&Key::from(*key))
        .decrypt(&Nonce::from(*nonce), Payload { msg: sealed, aad: aad.as_bytes() });
    Ok(plain.ok().map(Sensitive::new))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_open_only_with_sealing_secret() {
        let secret = Secret::random_for_tests();
        let (generated, sealed) = Keyring::generate(&secret, None);
        let (opened, slot) = Keyring::open(&secret.clone().into(), &sealed).unwrap();
        assert_eq!(slot, SecretSlot::Current);
        assert_eq!(opened.noise(), generated.noise());
        assert_eq!(MachineKey(opened.noise().public()), sealed.noise_public);
        assert_eq!(opened.derive("a", b"b"), generated.derive("a", b"b"));
        assert!(!sealed.legacy_public.is_zero());

        let other = Keyring::open(&Secret::random_for_tests().into(), &sealed);
        assert!(matches!(other, Err(KeysError::WrongSecret(_))));
    }

    #[test]
    fn rewrapped_key_needs_new_secret() {
        let (old, new) = (Secret::random_for_tests(), Secret::random_for_tests());
        let (ring, mut keys) = Keyring::generate(&old, None);
        keys.wrapped_data_key = ring.wrap(&new, &keys.cluster_id);
        let (opened, _) = Keyring::open(&new.into(), &keys).unwrap();
        assert_eq!(opened.noise(), ring.noise());
        assert!(Keyring::open(&old.into(), &keys).is_err());
    }

    #[test]
    fn new_cluster_id_keeps_server_identity() {
        let (old, new) = (Secret::random_for_tests(), Secret::random_for_tests());
        let (ring, keys) = Keyring::generate(&old, None);
        let renewed = ring.renew(&new, &keys).unwrap();
        assert_ne!(renewed.cluster_id, keys.cluster_id);
        assert_eq!(renewed.noise_public, keys.noise_public);
        let (opened, _) = Keyring::open(&new.into(), &renewed).unwrap();
        assert_eq!((opened.noise(), opened.derive("a", b"")), (ring.noise(), ring.derive("a", b"")));
        assert!(Keyring::open(&old.into(), &renewed).is_err());
    }

    #[test]
    fn noise_key_import_keeps_other_keys() {
        let secret = Secret::random_for_tests();
        let (ring, mut keys) = Keyring::generate(&secret, None);
        let noise = PrivateKey::generate();
        keys.sealed = ring.seal_noise(&noise, &keys).unwrap();
        keys.noise_public = MachineKey(noise.public());
        assert!(!ring.matches_keys(&keys));
        let (opened, _) = Keyring::open(&secret.into(), &keys).unwrap();
        assert_eq!((opened.noise().reveal(), opened.matches_keys(&keys)), (noise.reveal(), true));
        assert_eq!(opened.derive("a", b"b"), ring.derive("a", b"b"));
    }

    #[test]
    fn keys_are_bound_to_their_cluster() {
        let secret = Secret::random_for_tests();
        let (_, mut sealed) = Keyring::generate(&secret, None);
        sealed.cluster_id = "another".into();
        assert!(Keyring::open(&secret.into(), &sealed).is_err());
    }

    #[test]
    fn sealed_data_survives_new_cluster_id() {
        let (old, new) = (Secret::random_for_tests(), Secret::random_for_tests());
        let (ring, keys) = Keyring::generate(&old, None);
        let sealed = seal_data(ring.data_key(), "a purpose", b"secret");
        let (renewed, _) = Keyring::open(&new.clone().into(), &ring.renew(&new, &keys).unwrap()).unwrap();
        assert_eq!(renewed.unseal("a purpose", &sealed).unwrap().as_slice(), b"secret");
        assert!(ring.unseal("another purpose", &sealed).is_err());
        assert!(Keyring::generate(&old, None).0.unseal("a purpose", &sealed).is_err());
    }

    #[test]
    fn derivation_separates_label_and_input() {
        let (ring, _) = Keyring::generate(&Secret::random_for_tests(), None);
        assert_ne!(ring.derive("ab", b"c"), ring.derive("a", b"bc"));
        assert_ne!(ring.derive("a", b"b"), ring.derive("a", b"c"));
    }

    #[test]
    fn imports_headscale_noise_key() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("noise_private.key");
        assert!(import_noise_key(&path).unwrap().is_none());
        let key = PrivateKey::generate();
        std::fs::write(&path, format!("{}\n", key.reveal())).unwrap();
        assert_eq!(import_noise_key(&path).unwrap(), Some(key));
        std::fs::write(&path, "privkey:zz").unwrap();
        assert!(import_noise_key(&path).unwrap_err().to_string().contains("noise_private.key"));
    }
}
