//! Verifies signed tokens (JWS compact serialization, RFC 7515) against a key set (JWK, RFC 7517 and 7518, section 6).
//!
//! Only a fixed list of public-key algorithms is accepted, each with its matching key type. Unsigned tokens and tokens
//! signed with a shared secret are rejected, whatever their header specifies.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};
use serde::Deserialize;

/// A supported signature algorithm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Algorithm {
    Rsa(&'static str),
    EcP256,
    EcP384,
    EcP521,
    Ed25519,
}

/// The reason that a token failed verification.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error("malformed JWT")]
    Form,
    #[error("signing algorithm {0:?} is not allowed")]
    Algorithm(String),
    #[error("unsupported critical header parameters {0:?}")]
    Extension(Vec<String>),
    /// The issuer may have rotated its keys.
    #[error("unknown signing key {0:?}")]
    UnknownKey(String),
    #[error("signature verification failed")]
    Signature,
}

/// An issuer's public keys.
#[derive(Clone, Debug, Default)]
pub struct KeySet(Vec<Key>);

#[derive(Clone, Debug, Deserialize)]
struct Key {
    kty: String,
    #[serde(default)]
    kid: String,
    #[serde(default)]
    alg: Option<String>,
    #[serde(default, rename = "use")]
    usage: Option<String>,
    #[serde(default)]
    crv: String,
    #[serde(default)]
    n: String,
    #[serde(default)]
    e: String,
    #[serde(default)]
    x: String,
    #[serde(default)]
    y: String,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    #[serde(default)]
    kid: String,
    #[serde(default)]
    crit: Vec<String>,
}

impl Algorithm {
    /// Looks up an algorithm by name (RFC 7518, section 3.1, and RFC 8037).
    fn named(name: &str) -> Option<Self> {
        const RSA: [&str; 6] = ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"];
        match name {
            "ES256" => Some(Self::EcP256),
            "ES384" => Some(Self::EcP384),
            "ES512" => Some(Self::EcP521),
            "EdDSA" => Some(Self::Ed25519),
            name => RSA.into_iter().find(|rsa| *rsa == name).map(Self::Rsa),
        }
    }

    fn fits(self, key: &Key) -> bool {
        match self {
            Self::Rsa(_) => key.kty == "RSA",
            Self::EcP256 => key.kty == "EC" && key.crv == "P-256",
            Self::EcP384 => key.kty == "EC" && key.crv == "P-384",
            Self::EcP521 => key.kty == "EC" && key.crv == "P-521",
            Self::Ed25519 => key.kty == "OKP" && key.crv == "Ed25519",
        }
    }
}

impl KeySet {
    /// The maximum number of keys to read, far more than any issuer publishes.
    const MAX_KEYS: usize = 100;

    /// Parses a JWK set, skipping malformed keys and keys that are not for signing.
    pub fn parse(json: &[u8]) -> Result<Self, serde_json::Error> {
        #[derive(Deserialize)]
        struct Set {
            keys: Vec<serde_json::Value>,
        }
        let set: Set = serde_json::from_slice(json)?;
        let keys = set.keys.into_iter().take(Self::MAX_KEYS).filter_map(|mut key: serde_json::Value| {
            // Some issuers write the fields of other key types as null.
            key.as_object_mut()?.retain(|_, value| !value.is_null());
            serde_json::from_value::<Key>(key).ok()
        });
        Ok(Self(keys.filter(|key: &Key| key.usage.as_deref().is_none_or(|usage| usage == "sig")).collect()))
    }

    /// Verifies a token's signature and returns its payload. The algorithm must satisfy `allowed`.
    pub fn verify(&self, token: &str, allowed: impl Fn(&str) -> bool) -> Result<Vec<u8>, TokenError> {
        let (signed, signature) = token.rsplit_once('.').ok_or(TokenError::Form)?;
        let (header, payload) = signed.split_once('.').ok_or(TokenError::Form)?;
        let decode = |part: &str| BASE64.decode(part).map_err(|_| TokenError::Form);
        let header: Header = serde_json::from_slice(&decode(header)?).map_err(|_| TokenError::Form)?;
        let algorithm = Algorithm::named(&header.alg).filter(|_| allowed(&header.alg));
        let algorithm = algorithm.ok_or_else(|| TokenError::Algorithm(header.alg.clone()))?;
        if !header.crit.is_empty() {
            return Err(TokenError::Extension(header.crit));
        }
        let (payload, signature) = (decode(payload)?, decode(signature)?);
        let mut candidates = self.candidates(algorithm, &header).peekable();
        if candidates.peek().is_none() {
            return Err(TokenError::UnknownKey(header.kid.clone()));
        }
        let is_valid = candidates.any(|key| key.verifies(algorithm, signed.as_bytes(), &signature));
        if is_valid { Ok(payload) } else { Err(TokenError::Signature) }
    }

    /// Returns the keys that may have signed a token. Without a `kid`, every key of the right type is a candidate.
    fn candidates<'k>(&'k self, algorithm: Algorithm, header: &'k Header) -> impl Iterator<Item = &'k Key> {
        self.0.iter().filter(move |key| {
            let is_named = header.kid.is_empty() || key.kid == header.kid;
            is_named && algorithm.fits(key) && key.alg.as_ref().is_none_or(|alg| *alg == header.alg)
        })
    }
}

impl Key {
    fn verifies(&self, algorithm: Algorithm, message: &[u8], signature: &[u8]) -> bool {
        let with = |algorithm: &'static dyn VerificationAlgorithm, key: &[u8]| {
            UnparsedPublicKey::new(algorithm, key).verify(message, signature).is_ok()
        };
        match algorithm {
            Algorithm::Rsa(name) => {
                let key = RsaPublicKeyComponents { n: number(&self.n, 0), e: number(&self.e, 0) };
                key.verify(rsa(name), message, signature).is_ok()
            }
            Algorithm::EcP256 => with(&signature::ECDSA_P256_SHA256_FIXED, &self.point(32)),
            Algorithm::EcP384 => with(&signature::ECDSA_P384_SHA384_FIXED, &self.point(48)),
            Algorithm::EcP521 => verify_p521(&self.point(66), message, signature).is_ok(),
            Algorithm::Ed25519 => with(&signature::ED25519, &field_bytes(&self.x)),
        }
    }

    /// Encodes an uncompressed point (SEC 1, section 2.3.3) whose coordinates have `size` bytes.
    fn point(&self, size: usize) -> Vec<u8> {
        [vec![4], number(&self.x, size), number(&self.y, size)].concat()
    }
}

/// Decodes a field of a key, with or without Base64's padding.
fn field_bytes(text: &str) -> Vec<u8> {
    BASE64.decode(text.trim_end_matches('=')).unwrap_or_default()
}

/// Decodes a big-endian number, with only the leading zeros that it needs to have `size` bytes. Some issuers omit them,
/// and Java's big integers add one for the sign.
fn number(text: &str, size: usize) -> Vec<u8> {
    let digits: Vec<u8> = field_bytes(text).into_iter().skip_while(|byte| *byte == 0).collect();
    [vec![0; size.saturating_sub(digits.len())], digits].concat()
}

/// Returns the parameters of an RSA algorithm. All of them reject keys shorter than 2048 bits.
fn rsa(name: &str) -> &'static RsaParameters {
    match name {
        "RS384" => &signature::RSA_PKCS1_2048_8192_SHA384,
        "RS512" => &signature::RSA_PKCS1_2048_8192_SHA512,
        "PS256" => &signature::RSA_PSS_2048_8192_SHA256,
        "PS384" => &signature::RSA_PSS_2048_8192_SHA384,
        "PS512" => &signature::RSA_PSS_2048_8192_SHA512,
        _ => &signature::RSA_PKCS1_2048_8192_SHA256,
    }
}

/// Verifies an ES512 signature, which `ring` doesn't support.
fn verify_p521(point: &[u8], message: &[u8], signature: &[u8]) -> Result<(), p521::ecdsa::Error> {
    use p521::ecdsa::signature::Verifier;
    use p521::ecdsa::{Signature, VerifyingKey};
    VerifyingKey::from_sec1_bytes(point)?.verify(message, &Signature::from_slice(signature)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    /// Returns keys and tokens that were generated with Node.js.
    fn vectors() -> (KeySet, Value) {
        let text = include_str!("vectors.json");
        (KeySet::parse(text.as_bytes()).unwrap(), serde_json::from_str(text).unwrap())
    }

    #[test]
    fn verifies_vectors_for_each_algorithm() {
        let (keys, vectors) = vectors();
        let tokens = vectors["tokens"].as_object().unwrap();
        assert_eq!(tokens.len(), 10);
        for (name, token) in tokens {
            let token = token.as_str().unwrap();
            assert_eq!(keys.verify(token, |_| true).unwrap(), br#"{"sub":"7"}"#, "{name}");
            let other = keys.verify(token, |allowed| allowed != name);
            assert_eq!(other, Err(TokenError::Algorithm(name.clone())), "the algorithm is not allowed");
            let (signed, signature) = token.rsplit_once('.').unwrap();
            let (header, _) = signed.split_once('.').unwrap();
            let altered = format!("{header}.{}.{signature}", BASE64.encode(br#"{"sub":"8"}"#));
            assert_eq!(keys.verify(&altered, |_| true), Err(TokenError::Signature), "{name}");
            assert_eq!(keys.verify(&format!("{signed}."), |_| true), Err(TokenError::Signature), "{name}");
        }
    }

    #[test]
    fn keys_may_have_sign_bytes_padding_and_null_fields() {
        let (_, mut vectors) = vectors();
        for key in vectors["keys"].as_array_mut().unwrap() {
            let sign: Vec<u8> = if key["kty"] == "OKP" { Vec::new() } else { vec![0] };
            for field in ["n", "e", "x", "y"] {
                let bytes = key[field].as_str().map(|text| [sign.clone(), field_bytes(text)].concat());
                let text = bytes.map(|bytes| base64::engine::general_purpose::URL_SAFE.encode(bytes));
                key[field] = serde_json::json!(text);
            }
        }
        let keys = KeySet::parse(vectors.to_string().as_bytes()).unwrap();
        for (name, token) in vectors["tokens"].as_object().unwrap() {
            assert_eq!(keys.verify(token.as_str().unwrap(), |_| true).unwrap(), br#"{"sub":"7"}"#, "{name}");
        }
    }

    #[test]
    fn rejects_unsafe_and_malformed_tokens() {
        let (keys, vectors) = vectors();
        let verify = |name: &str| keys.verify(vectors[name].as_str().unwrap(), |_| true);
        assert_eq!(verify("none"), Err(TokenError::Algorithm("none".into())));
        assert_eq!(verify("hmac"), Err(TokenError::Algorithm("HS256".into())));
        assert_eq!(verify("crossed"), Err(TokenError::UnknownKey("p256".into())), "wrong key type");
        assert_eq!(verify("weak"), Err(TokenError::Signature), "1024-bit key");
        let critical = format!("{}.e30.", BASE64.encode(br#"{"alg":"ES256","crit":["b64"],"b64":false}"#));
        assert_eq!(keys.verify(&critical, |_| true), Err(TokenError::Extension(vec!["b64".into()])));
        for text in ["", ".", "..", "a.b.c", "e30.e30.e30", "e30.e30"] {
            assert_eq!(keys.verify(text, |_| true), Err(TokenError::Form), "{text:?}");
        }
    }

    #[test]
    fn skips_encryption_and_malformed_keys() {
        let json =
            br#"{"keys":[{"kty":"RSA","use":"enc"},{"kty":"RSA","kid":7},{"kty":"oct"},{"kty":"RSA","kid":"a"}]}"#;
        assert_eq!(KeySet::parse(json).unwrap().0.len(), 2);
        assert!(KeySet::parse(b"[]").is_err() && KeySet::parse(b"<html>").is_err());
    }
}
