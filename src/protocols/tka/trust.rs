//! The state of the authority after one log entry.

use crate::{Action, Aum, Checkpoint, LockKey, LogError, MAX_KEYS, TrustedKey};
use imbl::OrdMap;
use std::sync::Arc;

/// The trusted keys and disablement values. Consecutive entries share most of this structure.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Trust {
    pub keys: OrdMap<LockKey, Arc<TrustedKey>>,
    pub disablement_values: Arc<[[u8; 32]]>,
    id: [u64; 2],
}

impl Trust {
    pub fn new(checkpoint: &Checkpoint) -> Self {
        Self {
            keys: checkpoint.keys.iter().map(|key| (key.public, Arc::new(key.clone()))).collect(),
            disablement_values: checkpoint.disablement_values.as_slice().into(),
            id: checkpoint.id,
        }
    }

    /// Returns the total votes of an entry's signers, all of which must be trusted.
    pub fn weigh(&self, aum: &Aum) -> Result<u32, LogError> {
        let votes = |signer| self.keys.get(&signer).map(|key| key.votes).ok_or(LogError::UntrustedSigner(signer));
        aum.signers().map(votes).sum()
    }

    /// Returns the state after an action.
    pub fn after(&self, action: &Action) -> Result<Self, LogError> {
        let mut next = self.clone();
        match action {
            Action::AddKey(key) if self.keys.contains_key(&key.public) => return Err(LogError::KeyExists(key.public)),
            Action::AddKey(_) if self.keys.len() >= MAX_KEYS => return Err(LogError::TooManyKeys),
            Action::AddKey(key) => _ = next.keys.insert(key.public, Arc::new(key.clone())),
            Action::RemoveKey(key) => {
                next.keys.remove(key).ok_or(LogError::UnknownKey(*key))?;
                if next.keys.is_empty() {
                    return Err(LogError::LastKey(*key));
                }
            }
            Action::UpdateKey { key, votes, meta } => {
                let old = self.keys.get(key).ok_or(LogError::UnknownKey(*key))?;
                let (votes, meta) = (votes.unwrap_or(old.votes), meta.as_ref().unwrap_or(&old.meta).clone());
                next.keys.insert(*key, Arc::new(TrustedKey { public: *key, votes, meta }));
            }
            Action::Checkpoint(checkpoint) if checkpoint.id != self.id => return Err(LogError::OtherLog),
            Action::Checkpoint(checkpoint) => next = Self::new(checkpoint),
            Action::NoOp { .. } => {}
        }
        Ok(next)
    }
}
