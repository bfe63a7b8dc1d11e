//! Hashes of key secrets.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use serde::{Deserialize, Serialize};

/// A BLAKE2s-256 hash of a key's secret. Secrets have 256 random bits, so a fast hash is safe. Comparison takes
/// constant time.
#[derive(Clone, Copy, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct SecretHash(pub [u8; 32]);

impl SecretHash {
    /// Hashes a secret.
    pub fn of(secret: &str) -> Self {
        Self(*blake2s_simd::blake2s(secret.as_bytes()).as_array())
    }
}

impl PartialEq for SecretHash {
    fn eq(&self, other: &Self) -> bool {
        use subtle::ConstantTimeEq;
        self.0.ct_eq(&other.0).into()
    }
}

impl std::fmt::Debug for SecretHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("(hash)")
    }
}

impl TryFrom<String> for SecretHash {
    type Error = hex::FromHexError;
    fn try_from(text: String) -> Result<Self, Self::Error> {
        let mut bytes = [0; 32];
        hex::decode_to_slice(text, &mut bytes)?;
        Ok(Self(bytes))
    }
}

impl From<SecretHash> for String {
    fn from(hash: SecretHash) -> String {
        hex::encode(hash.0)
    }
}

/// The maximum bcrypt cost. Headscale uses 10, and each increment doubles the work.
const MAX_BCRYPT_COST: u32 = 14;

/// The maximum Argon2id memory (in KiB) and number of passes. Headscale uses 19,456 and 2.
const MAX_ARGON2ID: (u32, u32) = (64 << 10, 4);

/// The length of a key's public prefix.
const PREFIX_LEN: usize = 12;

/// Splits a key, without its type prefix, into the public prefix and the secret. Both can contain dashes, because
/// Headscale 0.28 and 0.29 encode them as URL-safe base64. Our own keys use hex.
pub fn key_parts(text: &str) -> Option<(&str, &str)> {
    let (prefix, secret) = text.split_at_checked(PREFIX_LEN)?;
    Some((prefix, secret.strip_prefix('-')?))
}

/// Returns the public prefix of a full key, a masked key or a bare prefix.
pub fn shown_part(text: &str) -> &str {
    let text = text.strip_suffix("-***").unwrap_or(text);
    text.get(..PREFIX_LEN).unwrap_or(text)
}

/// The hash of a key's secret. Stored as a string: either hex digits or another server's hash format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum KeyHash {
    /// The hash of a key that was created here, or was imported and has since been used.
    Fast(SecretHash),
    /// The slow hash of a key that was imported and has not been used since.
    Slow(SlowHash),
}

/// An imported hash, which is redacted in debug output.
///
/// The supported formats are bcrypt (`$2a$10$` and 53 characters), Argon2id (`$argon2id$v=19$m=19456,t=2,p=1$`, the
/// salt, `$` and the hash), and Headscale 0.30's SHA-256 (`$sha256$` and 64 hex digits), although the last is not slow.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct SlowHash(String);

/// A parsed Argon2id hash.
pub struct Argon2id {
    pub memory_kib: u32,
    pub passes: u32,
    pub lanes: u32,
    pub salt: Vec<u8>,
    pub hash: Vec<u8>,
}

/// An invalid key hash. The error does not include the input.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KeyHashError {
    /// The format is not recognized.
    #[error(
        "invalid key hash: expected 64 hex digits, a bcrypt hash (\"$2a$10$\" and 53 characters), or a hash that \
         starts with \"$argon2id$v=19$\" or \"$sha256$\""
    )]
    Form,
    /// The bcrypt cost is so high that verification would take seconds.
    #[error("bcrypt cost {0} exceeds the maximum of {MAX_BCRYPT_COST}")]
    Cost(u32),
    /// The Argon2id cost is so high that verification would take seconds.
    #[error(
        "Argon2id cost of {memory_kib} KiB and {passes} passes exceeds the maximum of {} KiB and {} passes",
        MAX_ARGON2ID.0,
        MAX_ARGON2ID.1
    )]
    Work { memory_kib: u32, passes: u32 },
}

impl KeyHash {
    /// Returns true if this is a fast hash equal to `secret`. Compares in constant time.
    pub fn is(&self, secret: &SecretHash) -> bool {
        use subtle::ConstantTimeEq;
        matches!(self, Self::Fast(hash) if bool::from(hash.0.ct_eq(&secret.0)))
    }

    /// Returns the slow hash, unless the key has a fast one.
    pub fn slow(&self) -> Option<&SlowHash> {
        match self {
            Self::Fast(_) => None,
            Self::Slow(hash) => Some(hash),
        }
    }
}

impl From<SecretHash> for KeyHash {
    fn from(hash: SecretHash) -> Self {
        Self::Fast(hash)
    }
}

impl SlowHash {
    /// Returns the encoded hash, for verification.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Parses the hash, or returns `None` if it is not Argon2id.
    pub fn argon2id(&self) -> Option<Argon2id> {
        Argon2id::parse(&self.0)
    }

    /// Returns the SHA-256 digest of the secret, or `None` if the hash uses another algorithm.
    pub fn sha256(&self) -> Option<[u8; 32]> {
        sha256(&self.0)
    }
}

fn sha256(text: &str) -> Option<[u8; 32]> {
    let mut hash = [0; 32];
    hex::decode_to_slice(text.strip_prefix("$sha256$")?, &mut hash).ok()?;
    Some(hash)
}

impl Argon2id {
    fn parse(text: &str) -> Option<Self> {
        let parts: Vec<&str> = text.strip_prefix("$argon2id$v=19$")?.split('$').collect();
        let [costs, salt, hash] = parts[..] else { return None };
        let costs: Vec<&str> = costs.split(',').collect();
        let [memory, passes, lanes] = costs[..] else { return None };
        let cost = |text: &str, name: &str| text.strip_prefix(name)?.parse().ok();
        Some(Self {
            memory_kib: cost(memory, "m=")?,
            passes: cost(passes, "t=")?,
            lanes: cost(lanes, "p=")?,
            salt: STANDARD_NO_PAD.decode(salt).ok()?,
            hash: STANDARD_NO_PAD.decode(hash).ok().filter(|hash| hash.len() == 32)?,
        })
    }
}

impl std::str::FromStr for SlowHash {
    type Err = KeyHashError;
    fn from_str(text: &str) -> Result<Self, KeyHashError> {
        if let Some(Argon2id { memory_kib, passes, .. }) = Argon2id::parse(text) {
            let is_cheap = memory_kib <= MAX_ARGON2ID.0 && passes <= MAX_ARGON2ID.1;
            return if is_cheap { Ok(Self(text.into())) } else { Err(KeyHashError::Work { memory_kib, passes }) };
        }
        if sha256(text).is_some() {
            return Ok(Self(text.into()));
        }
        let rest = ["$2a$", "$2b$", "$2y$"].iter().find_map(|start| text.strip_prefix(start));
        let (cost, hash) = rest.and_then(|rest| rest.split_once('$')).ok_or(KeyHashError::Form)?;
        let is_base64 = |b: u8| b.is_ascii_alphanumeric() || b == b'.' || b == b'/';
        if cost.len() != 2 || hash.len() != 53 || !hash.bytes().all(is_base64) {
            return Err(KeyHashError::Form);
        }
        match cost.parse::<u32>() {
            Ok(4..=MAX_BCRYPT_COST) => Ok(Self(text.into())),
            Ok(cost) => Err(KeyHashError::Cost(cost)),
            Err(_) => Err(KeyHashError::Form),
        }
    }
}

impl TryFrom<String> for SlowHash {
    type Error = KeyHashError;
    fn try_from(text: String) -> Result<Self, KeyHashError> {
        text.parse()
    }
}

impl From<SlowHash> for String {
    fn from(hash: SlowHash) -> String {
        hash.0
    }
}

impl std::fmt::Debug for SlowHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("(slow hash)")
    }
}

impl TryFrom<String> for KeyHash {
    type Error = KeyHashError;
    fn try_from(text: String) -> Result<Self, KeyHashError> {
        if text.starts_with('$') {
            return text.parse().map(Self::Slow);
        }
        SecretHash::try_from(text).map(Self::Fast).map_err(|_| KeyHashError::Form)
    }
}

impl From<KeyHash> for String {
    fn from(hash: KeyHash) -> String {
        match hash {
            KeyHash::Fast(hash) => hash.into(),
            KeyHash::Slow(hash) => hash.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BCRYPT: &str = "$2a$10$abcdefghijklmnopqrstuuABCDEFGHIJKLMNOPQRSTUVWXYZ01234";

    #[test]
    fn key_splits_at_fixed_offset() {
        let secret = "s-_".repeat(20);
        for prefix in ["0123456789ab", "-a-b-c-d-e-f", "ab_cdefghij-"] {
            assert_eq!(key_parts(&format!("{prefix}-{secret}")), Some((prefix, secret.as_str())));
            for text in [format!("{prefix}-{secret}"), format!("{prefix}-***"), prefix.into()] {
                assert_eq!(shown_part(&text), prefix);
            }
        }
        assert_eq!(
            (key_parts("0123"), key_parts("0123456789abcdef"), key_parts("01234567890äb-x")),
            (None, None, None)
        );
        assert_eq!((shown_part("abcdefg-***"), shown_part("")), ("abcdefg", ""));
    }

    #[test]
    fn hash_serializes_as_string() {
        let fast = KeyHash::from(SecretHash([7; 32]));
        let text = serde_json::to_string(&fast).unwrap();
        assert_eq!(text, format!("{:?}", "07".repeat(32)), "a fast hash should keep its original encoding");
        assert_eq!(serde_json::from_str::<KeyHash>(&text).unwrap(), fast);
        let slow: KeyHash = serde_json::from_value(BCRYPT.into()).unwrap();
        assert_eq!(serde_json::to_value(&slow).unwrap(), BCRYPT);
        assert!(!slow.is(&SecretHash([7; 32])) && fast.is(&SecretHash([7; 32])));
        assert!(!format!("{slow:?}").contains("abcdef"));
    }

    #[test]
    fn rejects_invalid_bcrypt_hashes() {
        let error = |text: &str| text.parse::<SlowHash>().unwrap_err();
        assert_eq!(error(""), KeyHashError::Form);
        assert_eq!(error(&BCRYPT[..59]), KeyHashError::Form);
        assert_eq!(error(&BCRYPT.replace("$10$", "$31$")), KeyHashError::Cost(31));
        assert_eq!(error(&BCRYPT.replace('j', "\"")), KeyHashError::Form);
    }

    #[test]
    fn argon2id_parses_and_limits_cost() {
        let text = |memory: u32, passes: u32| {
            let hash = STANDARD_NO_PAD.encode([7; 32]);
            format!("$argon2id$v=19$m={memory},t={passes},p=1$MDEyMzQ1Njc4OWFiY2RlZg${hash}")
        };
        let hash: KeyHash = serde_json::from_value(text(19_456, 2).into()).unwrap();
        let parsed = hash.slow().and_then(SlowHash::argon2id).unwrap();
        assert_eq!((parsed.memory_kib, parsed.passes, parsed.lanes, parsed.hash), (19_456, 2, 1, vec![7; 32]));
        assert_eq!(text(1 << 20, 2).parse::<SlowHash>(), Err(KeyHashError::Work { memory_kib: 1 << 20, passes: 2 }));
        for text in [text(1, 1).replace("v=19", "v=16"), text(1, 1).replace("m=", "x="), text(1, 1) + "$"] {
            assert_eq!(text.parse::<SlowHash>(), Err(KeyHashError::Form), "{text}");
        }
    }
}
