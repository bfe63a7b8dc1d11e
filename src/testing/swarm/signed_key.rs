//! Signs node keys with an auth key from `tailscale lock sign`, so that nodes can join a locked tailnet.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use quorumscale_tailcfg::NodeKey;
use ring::signature::Ed25519KeyPair;

/// Separates the auth key from the credential and private key that follow it.
const SEPARATOR: &str = "--TL";

/// A node's registration credentials.
pub(super) struct Credentials {
    pub auth_key: String,
    /// The node key's signature in base64.
    pub signature: Option<String>,
}

impl Credentials {
    /// Unwraps a signed auth key. Any other text is used as is, and the server rejects it if it is invalid.
    pub fn new(key: &str, node_key: &NodeKey) -> Self {
        match key.split_once(SEPARATOR).and_then(|(auth_key, rest)| Some((auth_key, sign(rest, node_key)?))) {
            Some((auth_key, signature)) => Self { auth_key: auth_key.into(), signature: Some(signature) },
            None => Self { auth_key: key.into(), signature: None },
        }
    }
}

fn sign(suffix: &str, node_key: &NodeKey) -> Option<String> {
    let (credential, private) = suffix.split_once('-')?;
    let (credential, private) = (STANDARD_NO_PAD.decode(credential).ok()?, STANDARD_NO_PAD.decode(private).ok()?);
    let key = Ed25519KeyPair::from_seed_unchecked(private.get(..32)?).ok()?;
    let signature = key.sign(blake2s_simd::blake2s(&rotation(node_key, None, &credential)?).as_bytes());
    Some(STANDARD.encode(rotation(node_key, Some(signature.as_ref()), &credential)?))
}

/// Encodes a rotation signature, which is a CBOR map with numbered fields.
fn rotation(node_key: &NodeKey, signature: Option<&[u8]>, credential: &[u8]) -> Option<Vec<u8>> {
    const ROTATION: u8 = 2;
    let [kind_field, key_field, signature_field, nested_field] = [1, 2, 4, 5];
    let mut cbor = minicbor::Encoder::new(Vec::new());
    cbor.map(3 + u64::from(signature.is_some())).ok()?;
    cbor.u8(kind_field).ok()?.u8(ROTATION).ok()?;
    cbor.u8(key_field).ok()?.bytes(&[b"np", &node_key.0[..]].concat()).ok()?;
    if let Some(signature) = signature {
        cbor.u8(signature_field).ok()?.bytes(signature).ok()?;
    }
    cbor.u8(nested_field).ok()?;
    Some([cbor.writer(), credential].concat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_tka::NodeKeySignature;
    use quorumscale_tka::testing::Signer;

    #[test]
    fn signed_auth_key_signs_the_node_key() {
        let (signer, node_key) = (Signer::new(1), NodeKey([7; 32]));
        let example = signer.sign_with_credential(&Signer::new(2), NodeKey([9; 32]));
        let credential = &example.as_bytes()[rotation(&node_key, Some(&[0; 64]), &[]).unwrap().len()..];
        let seed = blake2s_simd::blake2s(&2u64.to_be_bytes());
        let key = format!("tskey-auth-a--TL{}-{}", STANDARD_NO_PAD.encode(credential), STANDARD_NO_PAD.encode(seed));

        let Credentials { auth_key, signature } = Credentials::new(&key, &node_key);
        let signature = NodeKeySignature::verify(&STANDARD.decode(signature.unwrap()).unwrap()).unwrap();
        assert_eq!((&*auth_key, signature.node_key(), signature.signer()), ("tskey-auth-a", node_key, signer.key()));
        assert_eq!(Credentials::new("hskey-auth-a--TLb", &node_key).auth_key, "hskey-auth-a--TLb");
    }
}
