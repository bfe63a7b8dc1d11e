//! Creates signed data as a client does, for the tests of this and other crates.

use crate::aum::Message;
use crate::cbor::{self, Structure};
use crate::signature::{Claim, Layer};
use crate::{Action, Aum, AumHash, Checkpoint, Disablement, LockKey, NodeKeySignature, TrustedKey};
use quorumscale_tailcfg::NodeKey;
use ring::signature::{Ed25519KeyPair, KeyPair};

/// The disablement secret of every [`checkpoint`]. A stock client generated it and its hash.
pub const SECRET: [u8; 32] = [
    0xe0, 0x68, 0x7a, 0x00, 0x12, 0xed, 0x2c, 0x36, 0x71, 0x19, 0x76, 0xd1, 0x04, 0x1a, 0x2f, 0xae, 0xe2, 0xec, 0x12,
    0x76, 0x9c, 0x41, 0xe6, 0x8d, 0x67, 0xca, 0x39, 0x5e, 0xf2, 0x6c, 0x99, 0x74,
];
const SECRET_HASH: &str = "cacd11748e0bbb45f1b8402363bc47368127d3c5bf1ce2741f9083ebb0d93c82";

/// Returns the disablement for [`SECRET`] without running Argon2.
pub fn disablement() -> Disablement {
    Disablement { secret: SECRET.into(), value: hex::FromHex::from_hex(SECRET_HASH).expect("32 bytes") }
}

/// Returns a checkpoint for the log with this ID.
pub fn checkpoint(keys: Vec<TrustedKey>, id: u64) -> Action {
    Action::Checkpoint(Checkpoint { disablement_values: vec![disablement().value], keys, id: [id, id] })
}

/// Returns a signed entry.
pub fn aum(parent: Option<AumHash>, action: Action, signers: &[&Signer]) -> Aum {
    Aum::decode(&encode_aum(parent, action, signers)).expect("the entry should be well-formed")
}

/// Returns the encoding of a signed entry, which may be malformed.
pub(crate) fn encode_aum(parent: Option<AumHash>, action: Action, signers: &[&Signer]) -> Vec<u8> {
    let mut message = Message { parent, action, signatures: Vec::new() };
    let digest = message.digest();
    message.signatures = signers.iter().map(|signer| (signer.key(), signer.sign(&digest))).collect();
    message.to_value().encode()
}

/// A private tailnet lock key.
#[derive(Debug)]
pub struct Signer(Ed25519KeyPair);

impl Signer {
    /// Derives a key from a number.
    pub fn new(seed: u64) -> Self {
        Self(Ed25519KeyPair::from_seed_unchecked(&cbor::hash(&seed.to_be_bytes())).expect("32 bytes"))
    }

    pub fn key(&self) -> LockKey {
        LockKey(self.0.public_key().as_ref().try_into().expect("32 bytes"))
    }

    pub fn trusted(&self, votes: u32) -> TrustedKey {
        TrustedKey { public: self.key(), votes, meta: Default::default() }
    }

    /// Returns the genesis of log 1, which trusts only this key.
    pub fn genesis(&self) -> Aum {
        self.genesis_with(vec![self.trusted(1)], 1)
    }

    pub fn genesis_with(&self, keys: Vec<TrustedKey>, id: u64) -> Aum {
        aum(None, checkpoint(keys, id), &[self])
    }

    pub fn update(&self, parent: AumHash, action: Action) -> Aum {
        aum(Some(parent), action, &[self])
    }

    /// Signs a node key, like `tailscale lock sign`.
    pub fn sign_node(&self, node_key: NodeKey, wrapping_key: Option<LockKey>) -> NodeKeySignature {
        finish(&self.layer(Claim::Direct { node_key, signer: self.key() }, wrapping_key))
    }

    /// Extends a signature to a new node key. The result is valid only if this is the signature's wrapping key.
    pub fn rotate(&self, old: &NodeKeySignature, node_key: NodeKey) -> NodeKeySignature {
        let nested = Box::new(Layer::parse(old.as_bytes()).expect("the signature should be well-formed"));
        finish(&self.layer(Claim::Rotation { node_key, nested }, None))
    }

    /// Signs a node key through a signed auth key that contains the private key `holder`.
    pub fn sign_with_credential(&self, holder: &Signer, node_key: NodeKey) -> NodeKeySignature {
        let nested = Box::new(self.layer(Claim::Credential { signer: self.key() }, Some(holder.key())));
        finish(&holder.layer(Claim::Rotation { node_key, nested }, None))
    }

    pub(crate) fn layer(&self, claim: Claim, wrapping_key: Option<LockKey>) -> Layer {
        let unsigned = Layer { claim, wrapping_key, signature: [0; 64] };
        Layer { signature: self.sign(&unsigned.digest()), ..unsigned }
    }

    fn sign(&self, digest: &[u8; 32]) -> [u8; 64] {
        self.0.sign(digest).as_ref().try_into().expect("64 bytes")
    }
}

fn finish(layer: &Layer) -> NodeKeySignature {
    NodeKeySignature::decode(&layer.to_value().encode()).expect("the signature should be well-formed")
}
