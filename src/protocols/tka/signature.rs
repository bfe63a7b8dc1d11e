//! Signatures over node keys.

use crate::LockKey;
use crate::cbor::{self, Structure, Value};
use crate::error::{Invalid, check_range};
use quorumscale_tailcfg::NodeKey;
use std::sync::{Arc, Mutex, PoisonError};

/// The maximum size of a signature. Clients trim a chain of rotations to 16 layers, which take less than half of this.
pub const MAX_SIGNATURE_BYTES: usize = 4096;

const DIRECT: u64 = 1;
const ROTATION: u64 = 2;
const CREDENTIAL: u64 = 3;
const SIGNATURE_FIELD: u64 = 4;
const NODE_KEY_PREFIX: &[u8] = b"np";

/// A valid chain of signatures that ends in a node key. It authorizes that key while its signer is trusted.
#[derive(Clone, PartialEq, Eq)]
pub struct NodeKeySignature(Arc<Parsed>);

#[derive(PartialEq, Eq)]
struct Parsed {
    bytes: Box<[u8]>,
    node_key: NodeKey,
    previous_keys: Box<[NodeKey]>,
    signer: LockKey,
    wrapping_key: Option<LockKey>,
    is_direct: bool,
}

/// One signature in a chain.
#[derive(Clone)]
pub(crate) struct Layer {
    pub claim: Claim,
    /// The key that may sign the next layer. A rotation without one inherits it from the nested layer.
    pub wrapping_key: Option<LockKey>,
    pub signature: [u8; 64],
}

#[derive(Clone)]
pub(crate) enum Claim {
    /// A trusted key authorizes a node key.
    Direct { node_key: NodeKey, signer: LockKey },
    /// The nested layer's wrapping key authorizes a node key.
    Rotation { node_key: NodeKey, nested: Box<Layer> },
    /// A trusted key authorizes the wrapping key of a signed auth key.
    Credential { signer: LockKey },
}

impl NodeKeySignature {
    /// Decodes a signature and verifies all of its layers.
    pub fn verify(bytes: &[u8]) -> Result<Self, Invalid> {
        let outermost = Layer::parse(bytes)?;
        outermost.chain().try_for_each(Layer::verify)?;
        Self::new(bytes, &outermost)
    }

    /// Decodes a signature that was verified before it was replicated.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Invalid> {
        Self::new(bytes, &Layer::parse(bytes)?)
    }

    fn new(bytes: &[u8], outermost: &Layer) -> Result<Self, Invalid> {
        Ok(Self(Arc::new(Parsed {
            bytes: bytes.into(),
            node_key: outermost.node_key().ok_or(Invalid::Field("node key"))?,
            previous_keys: outermost.chain().skip(1).filter_map(Layer::node_key).collect(),
            signer: outermost.innermost_signer(),
            wrapping_key: outermost.effective_wrapping_key(),
            is_direct: matches!(outermost.claim, Claim::Direct { .. }),
        })))
    }

    /// Returns the CBOR encoding.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0.bytes
    }

    /// Returns the node key that is signed.
    pub fn node_key(&self) -> NodeKey {
        self.0.node_key
    }

    /// Returns the node keys that rotations have replaced, newest first. Clients ignore peers with these keys.
    pub fn previous_keys(&self) -> &[NodeKey] {
        &self.0.previous_keys
    }

    /// Returns the key that signed the innermost layer.
    pub fn signer(&self) -> LockKey {
        self.0.signer
    }

    /// Returns the key that can extend this signature to a new node key.
    pub fn wrapping_key(&self) -> Option<LockKey> {
        self.0.wrapping_key
    }

    /// Returns true if the signer itself signed the node key.
    pub fn is_direct(&self) -> bool {
        self.0.is_direct
    }
}

impl Layer {
    pub fn parse(bytes: &[u8]) -> Result<Self, Invalid> {
        check_range("size of the node key signature", bytes.len() as u64, 1..=MAX_SIGNATURE_BYTES)?;
        cbor::parse(bytes)
    }

    pub fn digest(&self) -> [u8; 32] {
        self.to_value().digest_without(SIGNATURE_FIELD)
    }

    /// Returns this layer and the nested ones, outermost first.
    fn chain(&self) -> impl Iterator<Item = &Self> {
        std::iter::successors(Some(self), |layer| match &layer.claim {
            Claim::Rotation { nested, .. } => Some(&**nested),
            Claim::Direct { .. } | Claim::Credential { .. } => None,
        })
    }

    fn node_key(&self) -> Option<NodeKey> {
        match self.claim {
            Claim::Direct { node_key, .. } | Claim::Rotation { node_key, .. } => Some(node_key),
            Claim::Credential { .. } => None,
        }
    }

    fn innermost_signer(&self) -> LockKey {
        match &self.claim {
            Claim::Direct { signer, .. } | Claim::Credential { signer } => *signer,
            Claim::Rotation { nested, .. } => nested.innermost_signer(),
        }
    }

    /// Returns the key that may sign the next layer. `tailscale lock sign` writes zeros if it is not given one.
    fn effective_wrapping_key(&self) -> Option<LockKey> {
        self.chain().find_map(|layer| layer.wrapping_key).filter(|key| !key.is_zero())
    }

    fn verify(&self) -> Result<(), Invalid> {
        let key = match &self.claim {
            Claim::Direct { signer, .. } => *signer,
            Claim::Credential { signer } => return verify_credential(*signer, self.digest(), self.signature),
            Claim::Rotation { nested, .. } => nested.effective_wrapping_key().ok_or(Invalid::NoRotationKey)?,
        };
        key.verify(&self.digest(), &self.signature)
    }
}

/// Remembers the last valid credential, because all nodes that join with the same signed auth key present it.
fn verify_credential(signer: LockKey, digest: [u8; 32], signature: [u8; 64]) -> Result<(), Invalid> {
    type Credential = (LockKey, [u8; 32], [u8; 64]);
    static LAST_VALID: Mutex<Option<Credential>> = Mutex::new(None);

    let last_valid = || LAST_VALID.lock().unwrap_or_else(PoisonError::into_inner);
    let credential = Some((signer, digest, signature));
    if *last_valid() != credential {
        signer.verify(&digest, &signature)?;
        *last_valid() = credential;
    }
    Ok(())
}

impl Structure for Layer {
    fn from_value(value: &Value) -> Result<Self, Invalid> {
        let (node_key, signer) = (NodeKey::from_value(value.field(2)), LockKey::from_value(value.field(3)));
        let claim = match value.field(1).to_integer("signature type")? {
            DIRECT => Claim::Direct { node_key: node_key?, signer: signer? },
            ROTATION => Claim::Rotation { node_key: node_key?, nested: Box::new(Self::from_value(value.field(5))?) },
            CREDENTIAL => Claim::Credential { signer: signer? },
            _ => return Err(Invalid::Field("signature type")),
        };
        let signature = value.field(SIGNATURE_FIELD).to_bytes("signature")?;
        Ok(Self { claim, signature, wrapping_key: value.field(6).optional(LockKey::from_value)? })
    }

    fn to_value(&self) -> Value {
        let (kind, signer, nested) = match &self.claim {
            Claim::Direct { signer, .. } => (DIRECT, Some(signer.to_value()), None),
            Claim::Rotation { nested, .. } => (ROTATION, None, Some(nested.to_value())),
            Claim::Credential { signer } => (CREDENTIAL, Some(signer.to_value()), None),
        };
        Value::structure([
            (1, Some(Value::Integer(kind))),
            (2, self.node_key().map(|key| key.to_value())),
            (3, signer),
            (SIGNATURE_FIELD, Some(Value::bytes(&self.signature))),
            (5, nested),
            (6, self.wrapping_key.map(|key| key.to_value())),
        ])
    }
}

impl Structure for NodeKey {
    fn from_value(value: &Value) -> Result<Self, Invalid> {
        let bytes: [u8; 34] = value.to_bytes("node key")?;
        let key = bytes.strip_prefix(NODE_KEY_PREFIX).and_then(|key| key.try_into().ok());
        key.map(Self).ok_or(Invalid::Field("node key"))
    }

    fn to_value(&self) -> Value {
        Value::Bytes([NODE_KEY_PREFIX, &self.0].concat())
    }
}
