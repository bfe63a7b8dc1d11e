//! Encrypts login state that passes through the browser and may return to any replica.
//!
//! The server stores nothing while the user is at the provider. The login's state travels in the `state` parameter,
//! encrypted with a key derived from the cluster's data key. The random encryption nonce identifies the attempt. The
//! OIDC nonce, PKCE verifier and cookie are derived from it, so they are unguessable, unique to each browser tab, and
//! reproducible on every replica.
//!
//! The codes and cookies of applications are sealed in the same way, for their own purposes.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use chacha20poly1305::aead::{Aead, KeyInit, Payload};
use chacha20poly1305::{Key, XChaCha20Poly1305, XNonce};
use quorumscale_cluster::Cluster;
use quorumscale_util::sensitive::Sensitive;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The length of an attempt's random ID.
const ATTEMPT_BYTES: usize = 24;
/// The maximum length of a sealed value. The largest are refresh tokens of a few kilobytes.
pub const MAX_SEALED_LEN: usize = 32 << 10;

/// Encrypts values for one purpose. A value sealed for one purpose cannot be opened for another.
#[derive(Clone)]
pub struct StateSealer {
    cluster: Cluster,
    purpose: &'static str,
}

/// Identifies a login attempt by the nonce of its sealed state.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct LoginAttempt([u8; ATTEMPT_BYTES]);

impl StateSealer {
    pub fn new(cluster: &Cluster, purpose: &'static str) -> Self {
        Self { cluster: cluster.clone(), purpose }
    }

    /// Encrypts `content`, and returns the new attempt's ID and the encoded ciphertext.
    pub fn seal<T: Serialize>(&self, content: &T) -> (LoginAttempt, String) {
        let attempt: [u8; ATTEMPT_BYTES] = rand::random();
        let plain = serde_json::to_vec(content).expect("sealed values serialize to JSON");
        let sealed = self
            .cipher()
            .encrypt(&XNonce::from(attempt), Payload { msg: &plain, aad: self.purpose.as_bytes() })
            .expect("sealed values are far below the cipher's size limit");
        (LoginAttempt(attempt), BASE64.encode([&attempt[..], &sealed].concat()))
    }

    /// Decrypts a value. Returns `None` unless this cluster sealed it for this purpose.
    pub fn open<T: DeserializeOwned>(&self, text: &str) -> Option<(LoginAttempt, T)> {
        if text.len() > MAX_SEALED_LEN {
            return None;
        }
        let bytes = BASE64.decode(text).ok()?;
        let (attempt, sealed) = bytes.split_first_chunk::<ATTEMPT_BYTES>()?;
        let payload = Payload { msg: sealed, aad: self.purpose.as_bytes() };
        let plain = self.cipher().decrypt(&XNonce::from(*attempt), payload).ok()?;
        Some((LoginAttempt(*attempt), serde_json::from_slice(&plain).ok()?))
    }

    /// Derives a 43-character secret from the attempt and `label`.
    pub fn secret(&self, attempt: &LoginAttempt, label: &str) -> Sensitive<String> {
        let label = format!("oidc {} {label}", self.purpose);
        Sensitive::new(BASE64.encode(self.cluster.derive(&label, &attempt.0)))
    }

    fn cipher(&self) -> XChaCha20Poly1305 {
        let key = Sensitive::new(self.cluster.derive("oidc seal", self.purpose.as_bytes()));
        XChaCha20Poly1305::new(&Key::from(*key))
    }
}

impl LoginAttempt {
    /// Returns a short form of the ID, which distinguishes the cookies of different tabs.
    pub fn short(&self) -> String {
        hex::encode(&self.0[..4])
    }
}
