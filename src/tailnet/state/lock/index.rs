//! The data derived from the tables of tailnet lock.

use crate::NodeId;
use crate::index::Indexes;
use crate::ordered::{OrdMap, OrdSet};
use crate::table::RowKey;
use quorumscale_tka::{Aum, AumHash, LockKey, Log, NodeKeySignature};
use std::sync::Arc;

#[derive(Clone, Debug, Default)]
pub(crate) struct LockIndex {
    pub log: Option<Arc<Log>>,
    /// The nodes that each key has signed, whether or not the key is still trusted.
    pub signed_by: OrdMap<LockKey, OrdSet<NodeId>>,
}

/// Builds the log. Entries are numbered in the order of their arrival, so parents are loaded before their children.
/// They are only ever deleted all at once.
pub(crate) fn entries(ix: &mut Indexes, _: &u64, _: Option<&Aum>, new: Option<&Aum>) {
    match (&mut ix.lock.log, new) {
        // The same checks passed before the entry was stored.
        (Some(log), Some(entry)) => _ = Arc::make_mut(log).insert(entry),
        (log, Some(genesis)) => *log = Log::new(genesis).ok().map(Arc::new),
        (log, None) => *log = None,
    }
}

pub(crate) fn signatures(
    ix: &mut Indexes,
    id: &NodeId,
    old: Option<&NodeKeySignature>,
    new: Option<&NodeKeySignature>,
) {
    let signed_by = &mut ix.lock.signed_by;
    if let Some(signer) = old.map(NodeKeySignature::signer)
        && let Some(nodes) = signed_by.get_mut(&signer)
    {
        nodes.remove(id);
        if nodes.is_empty() {
            signed_by.remove(&signer);
        }
    }
    if let Some(new) = new {
        signed_by.get_or_default(new.signer()).insert(*id);
    }
}

impl RowKey for AumHash {
    fn write(&self, bytes: &mut Vec<u8>) {
        bytes.extend(self.0);
    }
    fn read(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }
}
