//! Verifies an imported key's slow hash on first use, and replaces it with a fast one.

use argon2::{Algorithm, Argon2, Params, Version};
use quorumscale_cluster::{Cluster, Unavailable, WriteError};
use quorumscale_limits::workers::Workers;
use quorumscale_state::{AdoptedKey, Argon2id, Command, Refused, SecretHash, SlowHash};
use quorumscale_util::sensitive::Sensitive;
use sha2::{Digest, Sha256};
use std::time::Duration;

/// The maximum number of concurrent checks. Each takes about 50 ms of CPU, and anyone can trigger one because key
/// prefixes are not secret.
const MAX_CONCURRENT_CHECKS: usize = 2;
/// How long a check may wait for its turn.
const TIMEOUT: Duration = Duration::from_secs(3);

static WORKERS: Workers = Workers::new("checks of imported keys", MAX_CONCURRENT_CHECKS, 256);

/// Why a key could not be checked now.
#[derive(Debug, thiserror::Error)]
pub enum FirstUseError {
    /// Too many other keys are being checked.
    #[error("too many imported keys are being checked for the first time: try again")]
    Busy,
    /// The new hash could not be stored.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}

/// Returns true if `secret` matches the hash `slow`. In that case, the fast hash is stored and visible on this replica
/// by the time this returns.
pub async fn adopt(cluster: &Cluster, key: AdoptedKey, slow: &SlowHash, secret: &str) -> Result<bool, FirstUseError> {
    let (secret, slow) = (Sensitive::new(secret.to_owned()), slow.clone());
    let hash = SecretHash::of(&secret);
    let Ok(Ok(ticket)) = tokio::time::timeout(TIMEOUT, WORKERS.enter()).await else { return Err(FirstUseError::Busy) };
    if !ticket.run(move || verify_slow_hash(&secret, &slow)).await.unwrap_or(false) {
        return Ok(false);
    }
    match cluster.write(Command::AdoptKey { key, hash }).await {
        Ok(_) => Ok(true),
        Err(WriteError::Unavailable(error)) => Err(error.into()),
        // The key was deleted in the meantime.
        Err(WriteError::Refused(Refused::AuthKeyNotFound | Refused::ApiKeyNotFound | Refused::OauthClientNotFound)) => {
            Ok(false)
        }
        Err(WriteError::Refused(_)) => Err(FirstUseError::Busy),
    }
}

/// Verifies the slow hash in constant time.
fn verify_slow_hash(secret: &str, slow: &SlowHash) -> bool {
    if let Some(hash) = slow.sha256() {
        return Sensitive::new(<[u8; 32]>::from(Sha256::digest(secret))) == Sensitive::new(hash);
    }
    match slow.argon2id() {
        None => bcrypt::verify(secret, slow.as_str()).unwrap_or(false),
        Some(slow) => argon2id(secret, &slow).is_ok_and(|hash| hash == Sensitive::new(slow.hash)),
    }
}

fn argon2id(secret: &str, slow: &Argon2id) -> Result<Sensitive<Vec<u8>>, argon2::Error> {
    let mut hash = Sensitive::new(vec![0; slow.hash.len()]);
    let params = Params::new(slow.memory_kib, slow.passes, slow.lanes, Some(slow.hash.len()))?;
    let argon2id = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
    argon2id.hash_password_into(secret.as_bytes(), &slow.salt, &mut hash)?;
    Ok(hash)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verifies_headscale_key_hashes() {
        let secret = "0123456789abcdef".repeat(4);
        for slow in [GO_BCRYPT, GO_ARGON2ID, SHA256] {
            let slow: SlowHash = slow.parse().unwrap();
            assert!(verify_slow_hash(&secret, &slow));
            assert!(!verify_slow_hash(&secret.replace('f', "e"), &slow));
            assert!(!verify_slow_hash("", &slow));
        }
    }

    /// Hashes of these 64 hexadecimal digits, created with Go's `golang.org/x/crypto` in the same
    /// way as Headscale.
    const GO_BCRYPT: &str = "$2a$10$ANE4LqDU7qKsMKftXDET0OIdED8ND.COVp.St65SCpEeW8rKM1pfG";
    const GO_ARGON2ID: &str =
        "$argon2id$v=19$m=19456,t=2,p=1$MDEyMzQ1Njc4OWFiY2RlZg$lJBBYBKi91BlOyc9ZMxM+a83YdemBVvkvwQU1CzgHvk";
    /// The hash as printed by "sha256sum".
    const SHA256: &str = "$sha256$a8ae6e6ee929abea3afcfc5258c8ccd6f85273e0d4626d26c7279f3250f77c8e";
}
