//! The secrets that turn tailnet lock off.

use crate::error::{Invalid, check_range};
use argon2::{Algorithm, Argon2, Params, Version};
use serde::{Deserialize, Serialize};

/// Clients generate secrets of 32 bytes.
const MAX_SECRET_BYTES: usize = 256;

// The protocol fixes these Argon2i parameters.
const SALT: &[u8] = b"tailscale network-lock disablement salt";
const MEMORY_KIB: u32 = 16 * 1024;
const PASSES: u32 = 4;
const LANES: u32 = 4;

/// A disablement secret and its hash. Once the secret has disabled the lock, every client receives it as proof.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disablement {
    #[serde(with = "crate::text::base64_bytes")]
    pub(crate) secret: Vec<u8>,
    #[serde(with = "crate::text::base64_bytes")]
    pub(crate) value: [u8; 32],
}

impl Disablement {
    /// Hashes a secret. This is deliberately slow and allocates 16 MiB, so callers must limit its use.
    pub fn derive(secret: &[u8]) -> Result<Self, Invalid> {
        check_range("size of the disablement secret", secret.len() as u64, 1..=MAX_SECRET_BYTES)?;
        let params = Params::new(MEMORY_KIB, PASSES, LANES, None).expect("the parameters should be valid");
        let mut value = [0; 32];
        Argon2::new(Algorithm::Argon2i, Version::V0x13, params)
            .hash_password_into(secret, SALT, &mut value)
            .expect("the secret and salt should have valid lengths");
        Ok(Self { secret: secret.into(), value })
    }

    pub fn secret(&self) -> &[u8] {
        &self.secret
    }
}

impl std::fmt::Debug for Disablement {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("(disablement secret)")
    }
}
