//! The tree of log entries, and the choice of its active chain.

use crate::trust::Trust;
use crate::{Action, Aum, AumHash, Disablement, LockKey, LogError, TrustedKey};
use imbl::{OrdMap, Vector};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum number of entries, including losing branches. Every replica keeps them all in memory.
pub const MAX_LOG_ENTRIES: usize = 10_000;
/// The maximum total size of the encoded entries.
pub const MAX_LOG_BYTES: usize = 32 << 20;

/// A tree of valid entries. The active chain starts at the genesis and follows the best child at each fork, regardless
/// of the length of the branches. Cloning a log copies only a few pointers.
#[derive(Clone, Debug, PartialEq)]
pub struct Log {
    pub(crate) entries: OrdMap<AumHash, Arc<Entry>>,
    /// The active chain, from the genesis to the head.
    pub(crate) active: Vector<Arc<Entry>>,
    /// The entries by the hash of their content without signatures.
    by_digest: OrdMap<[u8; 32], Vec<Aum>>,
    bytes: usize,
}

#[derive(Debug, PartialEq)]
pub(crate) struct Entry {
    pub aum: Aum,
    /// The number of ancestors.
    pub depth: usize,
    /// The state after this entry.
    pub trust: Trust,
    /// The votes of the signers in the parent's state.
    weight: u32,
}

impl Entry {
    /// Returns the entry's priority among its siblings: most votes, then key removals, then the lowest hash.
    fn priority(&self) -> (u32, bool, Reverse<AumHash>) {
        (self.weight, matches!(self.aum.action(), Action::RemoveKey(_)), Reverse(self.aum.hash()))
    }
}

impl Log {
    /// Creates a log from a checkpoint that is signed by its own keys.
    pub fn new(genesis: &Aum) -> Result<Self, LogError> {
        let (None, Action::Checkpoint(checkpoint)) = (genesis.parent(), genesis.action()) else {
            return Err(LogError::NotGenesis);
        };
        let trust = Trust::new(checkpoint);
        let entry = Arc::new(Entry { aum: genesis.clone(), depth: 0, weight: trust.weigh(genesis)?, trust });
        Ok(Self {
            entries: OrdMap::unit(genesis.hash(), entry.clone()),
            active: Vector::unit(entry),
            by_digest: OrdMap::new(),
            bytes: genesis.as_bytes().len(),
        })
    }

    /// Returns the log with these entries added in order, if all of them are valid and fit. Known entries are skipped.
    pub fn with(&self, entries: &[Aum]) -> Result<Self, LogError> {
        let mut log = self.clone();
        for aum in entries.iter().filter(|aum| !self.contains(&aum.hash())) {
            log.insert(aum)?;
            if log.exceeds(MAX_LOG_ENTRIES, MAX_LOG_BYTES) {
                return Err(LogError::Full);
            }
            // A revoked key can still extend the branches that trust it, and must not be able to fill the log.
            if !log.is_active(&aum.hash()) && log.exceeds(MAX_LOG_ENTRIES / 2, MAX_LOG_BYTES / 2) {
                return Err(LogError::NoRoomForBranch);
            }
        }
        Ok(log)
    }

    /// Adds a valid entry without checking the size limits. The log is unchanged if the entry is known or invalid.
    pub fn insert(&mut self, aum: &Aum) -> Result<(), LogError> {
        if self.contains(&aum.hash()) {
            return Ok(());
        }
        let parent = aum.parent().and_then(|parent| self.entries.get(&parent));
        let parent = parent.ok_or(LogError::UnknownParent(aum.hash()))?;
        let (weight, trust) = (parent.trust.weigh(aum)?, parent.trust.after(aum.action())?);
        self.check_replay(aum)?;
        let entry = Arc::new(Entry { aum: aum.clone(), depth: parent.depth + 1, trust, weight });
        // Priorities never change and a new entry has no children, so it either becomes the head or never wins.
        let wins = self.active.get(entry.depth).is_none_or(|sibling| entry.priority() > sibling.priority());
        if wins && self.is_active(&parent.aum.hash()) {
            self.active.truncate(entry.depth);
            self.active.push_back(entry.clone());
        }
        self.entries.insert(aum.hash(), entry);
        self.by_digest.entry(aum.digest()).or_default().push(aum.clone());
        self.bytes += aum.as_bytes().len();
        Ok(())
    }

    /// Rejects a copy of an entry whose signatures were reordered or removed. Anyone can create such a copy, and if its
    /// hash were lower than the original's, it could undo all later entries.
    fn check_replay(&self, aum: &Aum) -> Result<(), LogError> {
        let signers = |aum: &Aum| aum.signers().collect::<BTreeSet<_>>();
        let mut same_content = self.by_digest.get(&aum.digest()).into_iter().flatten();
        match same_content.find(|original| signers(aum).is_subset(&signers(original))) {
            Some(original) => Err(LogError::Replay(original.hash())),
            None => Ok(()),
        }
    }

    fn exceeds(&self, entries: usize, bytes: usize) -> bool {
        self.entries.len() > entries || self.bytes > bytes
    }

    fn last(&self) -> &Entry {
        self.active.back().expect("the active chain should contain the genesis")
    }

    /// Returns the hash of the last entry of the active chain.
    pub fn head(&self) -> AumHash {
        self.last().aum.hash()
    }

    /// Returns the first entry.
    pub fn genesis(&self) -> &Aum {
        &self.active[0].aum
    }

    /// Returns the active chain, oldest first.
    pub fn chain(&self) -> impl DoubleEndedIterator<Item = &Aum> + ExactSizeIterator {
        self.active.iter().map(|entry| &entry.aum)
    }

    /// Returns the number of entries, including losing branches.
    pub fn entry_count(&self) -> usize {
        self.entries.len()
    }

    /// Returns true if the entry is on any branch.
    pub fn contains(&self, hash: &AumHash) -> bool {
        self.entries.contains_key(hash)
    }

    /// Returns true if the entry is on the active chain.
    pub fn is_active(&self, hash: &AumHash) -> bool {
        let at_same_depth = self.entries.get(hash).and_then(|entry| self.active.get(entry.depth));
        at_same_depth.is_some_and(|entry| entry.aum.hash() == *hash)
    }

    /// Returns the keys that are trusted at the head, sorted by public key.
    pub fn keys(&self) -> impl Iterator<Item = &TrustedKey> {
        self.last().trust.keys.values().map(|key| &**key)
    }

    /// Returns true if the key is trusted at the head.
    pub fn trusts(&self, key: &LockKey) -> bool {
        self.last().trust.keys.contains_key(key)
    }

    /// Returns the number of secrets that can disable the lock.
    pub fn disablement_count(&self) -> usize {
        self.last().trust.disablement_values.len()
    }

    /// Returns true if the secret can disable the lock. The hashes are public, so timing reveals nothing.
    pub fn accepts(&self, disablement: &Disablement) -> bool {
        self.last().trust.disablement_values.contains(&disablement.value)
    }
}
