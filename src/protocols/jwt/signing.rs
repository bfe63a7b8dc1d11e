//! Private keys that sign tokens.
//!
//! Keys use RS256 where possible, because it is the only algorithm that Microsoft Entra ID supports for federation.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use graviola::signing::rsa;
use quorumscale_util::processor::IS_FAST;
use quorumscale_util::sensitive::Sensitive;
use ring::digest::{SHA256, digest};
use ring::rand::SystemRandom;
use ring::rsa::PublicKeyComponents;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair, RSA_PKCS1_SHA256, RsaKeyPair,
};
use serde_json::{Value, json};

/// The buffer size for an encoded RSA key. A 2048-bit key takes about 1,220 bytes.
const MAX_PKCS8: usize = 2048;

/// A private key and its ID.
pub struct SigningKey {
    pair: Pair,
    id: String,
}

enum Pair {
    Rsa(RsaKeyPair),
    Ecdsa(EcdsaKeyPair),
    Ed25519(Ed25519KeyPair),
}

/// An error from the cryptography libraries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SigningError {
    #[error("failed to generate a signing key")]
    Generate,
    #[error("the signing key is not a valid RSA or P-256 key")]
    InvalidKey,
    #[error("failed to sign the token")]
    Sign,
}

impl SigningKey {
    /// Generates a key in PKCS #8 format. This blocks for tens of milliseconds, and occasionally longer.
    ///
    /// `ring` cannot generate RSA keys and `graviola` needs a recent CPU, so older CPUs generate an ES256 key.
    pub fn generate() -> Result<Sensitive<Vec<u8>>, SigningError> {
        if !*IS_FAST {
            return Self::generate_ecdsa();
        }
        let key = rsa::SigningKey::generate(rsa::KeySize::Rsa2048).map_err(|_| SigningError::Generate)?;
        let mut buffer = Sensitive::new(vec![0; MAX_PKCS8]);
        let encoded = key.to_pkcs8_der(&mut buffer).map_err(|_| SigningError::Generate)?;
        Ok(Sensitive::new(encoded.to_vec()))
    }

    /// Generates an ES256 key in PKCS #8 format.
    pub fn generate_ecdsa() -> Result<Sensitive<Vec<u8>>, SigningError> {
        let document = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &SystemRandom::new());
        Ok(Sensitive::new(document.map_err(|_| SigningError::Generate)?.as_ref().to_vec()))
    }

    /// Loads a generated key.
    pub fn from_pkcs8(pkcs8: &[u8]) -> Result<Self, SigningError> {
        let ecdsa = || EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, pkcs8, &SystemRandom::new());
        let pair = RsaKeyPair::from_pkcs8(pkcs8).map(Pair::Rsa).or_else(|_| ecdsa().map(Pair::Ecdsa));
        pair.map(Self::new).map_err(|_| SigningError::InvalidKey)
    }

    /// Derives an EdDSA key from a secret, so that everyone who has the secret gets the same key.
    pub fn from_seed(seed: &[u8; 32]) -> Self {
        Self::new(Pair::Ed25519(Ed25519KeyPair::from_seed_unchecked(seed).expect("any 32 bytes are a seed")))
    }

    fn new(pair: Pair) -> Self {
        let id = BASE64.encode(digest(&SHA256, pair.public_parameters().to_string().as_bytes()));
        Self { pair, id }
    }

    /// Returns the key's ID, which is its thumbprint (RFC 7638).
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns the name of the key's algorithm (RFC 7518, section 3.1).
    pub fn algorithm(&self) -> &'static str {
        match self.pair {
            Pair::Rsa(_) => "RS256",
            Pair::Ecdsa(_) => "ES256",
            Pair::Ed25519(_) => "EdDSA",
        }
    }

    /// Returns the public key as a JWK.
    pub fn public_jwk(&self) -> Value {
        let mut jwk = self.pair.public_parameters();
        jwk["alg"] = self.algorithm().into();
        jwk["kid"] = self.id().into();
        jwk["use"] = "sig".into();
        jwk
    }

    /// Returns a signed token with these claims.
    pub fn sign(&self, claims: &Value) -> Result<String, SigningError> {
        let header = json!({"alg": self.algorithm(), "kid": self.id, "typ": "JWT"});
        let signed = format!("{}.{}", BASE64.encode(header.to_string()), BASE64.encode(claims.to_string()));
        let random = SystemRandom::new();
        let signature = match &self.pair {
            Pair::Rsa(pair) => {
                let mut signature = vec![0; pair.public().modulus_len()];
                pair.sign(&RSA_PKCS1_SHA256, &random, signed.as_bytes(), &mut signature).map(|()| signature)
            }
            Pair::Ecdsa(pair) => pair.sign(&random, signed.as_bytes()).map(|signature| signature.as_ref().to_vec()),
            Pair::Ed25519(pair) => Ok(pair.sign(signed.as_bytes()).as_ref().to_vec()),
        };
        Ok(format!("{signed}.{}", BASE64.encode(signature.map_err(|_| SigningError::Sign)?)))
    }
}

impl Pair {
    /// Returns the required members of the public JWK, in the alphabetical order that a thumbprint requires.
    fn public_parameters(&self) -> Value {
        match self {
            Self::Rsa(pair) => {
                let PublicKeyComponents::<Vec<u8>> { n, e } = pair.public().into();
                json!({"e": BASE64.encode(e), "kty": "RSA", "n": BASE64.encode(n)})
            }
            Self::Ecdsa(pair) => {
                // An uncompressed point is a tag byte followed by both coordinates.
                let (x, y) = pair.public_key().as_ref()[1..].split_at(32);
                json!({"crv": "P-256", "kty": "EC", "x": BASE64.encode(x), "y": BASE64.encode(y)})
            }
            Self::Ed25519(pair) => json!({"crv": "Ed25519", "kty": "OKP", "x": BASE64.encode(pair.public_key())}),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::KeySet;

    #[test]
    fn public_key_verifies_signed_tokens() {
        let preferred = if *IS_FAST { "RS256" } else { "ES256" };
        for (pkcs8, algorithm) in [(SigningKey::generate(), preferred), (SigningKey::generate_ecdsa(), "ES256")] {
            let key = SigningKey::from_pkcs8(&pkcs8.unwrap()).unwrap();
            let keys = KeySet::parse(json!({"keys": [key.public_jwk()]}).to_string().as_bytes()).unwrap();
            let token = key.sign(&json!({"sub": "7"})).unwrap();
            assert_eq!(keys.verify(&token, |name| name == algorithm).unwrap(), br#"{"sub":"7"}"#);
        }
        assert_eq!(SigningKey::from_pkcs8(b"not a key").err(), Some(SigningError::InvalidKey));
    }

    /// The key and its thumbprint are those of RFC 8037, appendix A.
    #[test]
    fn seed_determines_the_key() {
        let seed = BASE64.decode("nWGxne_9WmC6hEr0kuwsxERJxWl7MmkZcDusAxyuf2A").unwrap();
        let key = SigningKey::from_seed(&seed.try_into().unwrap());
        assert_eq!(key.id(), "kPrK_qmxVWaYVA9wwBF6Iuo3vVzz7TxHCTwXBygrS4k");
        let keys = KeySet::parse(json!({"keys": [key.public_jwk()]}).to_string().as_bytes()).unwrap();
        let token = key.sign(&json!({"sub": "7"})).unwrap();
        assert_eq!(keys.verify(&token, |name| name == "EdDSA").unwrap(), br#"{"sub":"7"}"#);
    }
}
