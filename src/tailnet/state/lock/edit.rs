//! The commands of tailnet lock.

use crate::{LockCredentials, NodeId};
use quorumscale_tailcfg::{MachineKey, NodeKey};
use quorumscale_tka::{Aum, AumHash, Disablement, NodeKeySignature};
use serde::{Deserialize, Serialize};

/// The maximum number of signatures in one command. They take about 240 kB of the Raft log.
pub const MAX_STAGED_SIGNATURES: usize = 1000;
/// The maximum number of entries in one command. No client's chain is longer.
pub const MAX_APPENDED_ENTRIES: usize = 2000;

/// A change to tailnet lock. In a client's request, `node` is the caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LockEdit {
    /// Stores a [`LockConsent`](crate::LockConsent), and cancels any initialization under an earlier one.
    AllowInit { node: Option<NodeId>, by: String },
    /// Deletes the consent, and cancels any initialization.
    RevokeInit,
    /// Starts or restarts an initialization.
    BeginInit { node: NodeId, genesis: Aum },
    /// Stores signatures for the pending genesis. Skips node keys that have since been replaced or deleted.
    StageSignatures { node: NodeId, genesis: AumHash, signatures: Vec<NodeKeySignature> },
    /// Enables the lock and consumes the consent.
    FinishInit { node: NodeId, genesis: AumHash },
    /// Adds entries to the log, skipping known ones.
    Append { node: NodeId, entries: Vec<Aum> },
    /// Stores a signature for the node whose key it contains.
    Sign { node: NodeId, signature: NodeKeySignature },
    /// Disables the lock, and deletes its log and signatures.
    Disable { node: NodeId, disablement: Disablement },
    /// Stores the credentials of a node that reconnects without logging in again.
    Present { node_key: NodeKey, machine_key: MachineKey, credentials: LockCredentials },
}

impl LockEdit {
    /// Returns the edits that complete an initialization, in the order in which they must be written.
    pub fn finish_init(node: NodeId, genesis: AumHash, signatures: &[NodeKeySignature]) -> Vec<Self> {
        let stage = |batch: &[NodeKeySignature]| Self::StageSignatures { node, genesis, signatures: batch.into() };
        signatures.chunks(MAX_STAGED_SIGNATURES).map(stage).chain([Self::FinishInit { node, genesis }]).collect()
    }
}
