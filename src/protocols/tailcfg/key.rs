//! Curve25519 keys in the protocol's text form: a prefix and 64 hex digits.

use std::{fmt, str::FromStr};

/// The error returned when a key is not `PREFIX` followed by 64 hex digits.
#[derive(Debug, thiserror::Error)]
#[error("invalid key {value:?}: expected \"{prefix}\" followed by 64 hex digits")]
pub struct KeyParseError {
    prefix: &'static str,
    value: String,
}

fn parse(prefix: &'static str, text: &str) -> Result<[u8; 32], KeyParseError> {
    let error = || KeyParseError { prefix, value: text.chars().take(80).collect() };
    let digits = text.strip_prefix(prefix).ok_or_else(error)?;
    let mut bytes = [0; 32];
    hex::decode_to_slice(digits, &mut bytes).map_err(|_| error())?;
    Ok(bytes)
}

/// The length of the longest text form.
const MAX_TEXT: usize = DiscoKey::PREFIX.len() + 64;

/// Writes the text form without allocating: each node has three keys, and is encoded on every replica for each change.
fn text<'b>(prefix: &str, key: &[u8; 32], buffer: &'b mut [u8; MAX_TEXT]) -> &'b str {
    let text = &mut buffer[..prefix.len() + 64];
    let (start, digits) = text.split_at_mut(prefix.len());
    start.copy_from_slice(prefix.as_bytes());
    hex::encode_to_slice(key, digits).expect("the buffer should fit two digits per byte");
    str::from_utf8(text).expect("the prefix and digits should be ASCII")
}

macro_rules! public_key {
    ($(#[$doc:meta])* $name:ident, $prefix:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub [u8; 32]);

        impl $name {
            /// The prefix of the text form.
            pub const PREFIX: &'static str = $prefix;

            /// Returns true if all bytes are zero, which means "absent" on the wire.
            pub fn is_zero(&self) -> bool {
                self.0 == [0; 32]
            }

            /// Returns the abbreviated form that `tailscale` and Headscale print, such as `[AbCdE]`.
            pub fn short(&self) -> String {
                use base64::Engine;
                let text = base64::engine::general_purpose::STANDARD.encode(self.0);
                format!("[{}]", &text[..5])
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(text($prefix, &self.0, &mut [0; MAX_TEXT]))
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}{}", $prefix, self.short())
            }
        }

        impl FromStr for $name {
            type Err = KeyParseError;
            fn from_str(text: &str) -> Result<Self, KeyParseError> {
                parse($prefix, text).map(Self)
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
                s.serialize_str(text($prefix, &self.0, &mut [0; MAX_TEXT]))
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
                let text = std::borrow::Cow::<'de, str>::deserialize(d)?;
                text.parse().map_err(serde::de::Error::custom)
            }
        }
    };
}

public_key! {
    /// A machine's public key, which identifies it on a Noise connection.
    MachineKey, "mkey:"
}
public_key! {
    /// A node's public key, which identifies it to WireGuard peers and relays.
    NodeKey, "nodekey:"
}
public_key! {
    /// A node's Ed25519 public key for tailnet lock, as it appears in a registration.
    NlKey, "nlpub:"
}
public_key! {
    /// A node's public key for path discovery.
    DiscoKey, "discokey:"
}

/// A private key. Its text form starts with `privkey:`, as in Headscale's key files. The `Debug` output is redacted;
/// use [`PrivateKey::reveal`] to get the text form.
#[derive(Clone, Eq, zeroize::ZeroizeOnDrop)]
pub struct PrivateKey(pub [u8; 32]);

impl PrivateKey {
    /// Generates a random key, clamped as Curve25519 requires.
    pub fn generate() -> Self {
        let mut bytes: [u8; 32] = rand::random();
        bytes[0] &= 248;
        bytes[31] = (bytes[31] & 127) | 64;
        Self(bytes)
    }

    /// Returns the corresponding public key.
    pub fn public(&self) -> [u8; 32] {
        let secret = x25519_dalek::StaticSecret::from(self.0);
        x25519_dalek::PublicKey::from(&secret).to_bytes()
    }

    /// Returns the text form, which contains the secret.
    pub fn reveal(&self) -> String {
        format!("privkey:{}", hex::encode(self.0))
    }
}

impl FromStr for PrivateKey {
    type Err = KeyParseError;
    fn from_str(text: &str) -> Result<Self, KeyParseError> {
        // Keep the secret out of the error.
        parse("privkey:", text.trim())
            .map(Self)
            .map_err(|_| KeyParseError { prefix: "privkey:", value: "(redacted)".into() })
    }
}

impl PartialEq for PrivateKey {
    fn eq(&self, other: &Self) -> bool {
        use subtle::ConstantTimeEq;
        self.0.ct_eq(&other.0).into()
    }
}

impl fmt::Debug for PrivateKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("privkey:(redacted)")
    }
}
