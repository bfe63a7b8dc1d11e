//! Selects the entries that bring a client up to date.

use crate::{Action, Aum, AumHash, Log};

/// The number of entries that a new client receives at most, if a checkpoint allows it. Clients cannot open a chain of
/// 2,000 entries, and keep each entry for at least 14 days, so this leaves room for new ones.
const MAX_HISTORY: usize = 1000;
/// Keeps a response below the clients' limit of 10 MiB, after base64 encoding and with the list of ancestors.
const MAX_OFFER_BYTES: usize = 6 << 20;

/// The response to a client's sync offer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Offer {
    pub head: AumHash,
    /// The checkpoints of the active chain, newest first. A client's oldest entry is always a checkpoint.
    pub ancestors: Vec<AumHash>,
    /// The entries that the client may lack, oldest first. If they don't all fit, the next sync returns the rest.
    pub missing: Vec<Aum>,
}

impl Log {
    /// Returns the first entry for a new client. An older entry lets the client follow older forks, so this is the
    /// genesis unless the chain is too long. Clients accept only a checkpoint that is signed by its own keys.
    pub fn bootstrap(&self) -> &Aum {
        let mut chosen = self.genesis();
        for entry in &self.active {
            if is_checkpoint(&entry.aum) && entry.trust.weigh(&entry.aum).is_ok() {
                chosen = &entry.aum;
                if self.active.len() - entry.depth <= MAX_HISTORY {
                    break;
                }
            }
        }
        chosen
    }

    /// Returns the response to a client that has these entries, newest first.
    pub fn offer(&self, theirs: impl IntoIterator<Item = AumHash>) -> Offer {
        let common = theirs.into_iter().find(|hash| self.is_active(hash));
        let known = common.map_or(self.active.len(), |hash| self.entries[&hash].depth + 1);
        let mut bytes = 0;
        let missing = self.chain().skip(known).take_while(|aum| {
            bytes += aum.as_bytes().len();
            bytes <= MAX_OFFER_BYTES
        });
        Offer {
            head: self.head(),
            ancestors: self.chain().rev().filter(|aum| is_checkpoint(aum)).map(Aum::hash).collect(),
            missing: missing.cloned().collect(),
        }
    }
}

fn is_checkpoint(aum: &Aum) -> bool {
    matches!(aum.action(), Action::Checkpoint(_))
}
