//! Tailnet lock: an admin's consent, the log of trusted keys, and the nodes' signatures.
//!
//! Clients enforce the lock. The state stores only data that they would accept, so that a node cannot disrupt other
//! nodes through the server. [`tka`](crate::tka) explains where signatures are verified.
//!
//! Initialization takes several commands, so that no single one grows with the tailnet. Signatures are stored and sent
//! to peers in batches, where they have no effect until [`LockEdit::FinishInit`] stores the log.
//!
//! # Design
//!
//! Key IDs are public keys, so signatures can be verified without any state. The replica that receives a request does
//! so before it writes (`src/edge/control/machine/tka`). The state machine then checks the rest on every replica: the
//! admin's consent, each entry's parent, and whether the signers are trusted (`src/tailnet/state/lock/check.rs`). The
//! log is a tree that keeps its losing branches, and `src/protocols/tka` selects the active chain with the same rules
//! as the client.
//!
//! Signatures have their own table, so endpoint updates don't rewrite them. They are indexed by signer, so counting the
//! locked-out nodes needs no scan.

pub(crate) mod apply;
pub(crate) mod audit;
mod check;
mod edit;
pub(crate) mod index;
pub(crate) mod nodes;

pub use check::LockRefusal;
pub use edit::{LockEdit, MAX_APPENDED_ENTRIES, MAX_STAGED_SIGNATURES};
pub use nodes::LockCredentials;

use crate::{NodeId, State, Time};
use quorumscale_tka::{Aum, AumHash, Disablement, Log};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How long an admin's consent to `tailscale lock init` is valid.
pub const LOCK_CONSENT_LIFETIME: Duration = Duration::from_secs(60 * 60);

/// An admin's consent to one `tailscale lock init`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockConsent {
    /// The only node that may use the consent. If `None`, the first node to begin claims it.
    pub node: Option<NodeId>,
    /// The admin, as shown in the audit log.
    pub by: String,
    pub expires: Time,
    pub pending: Option<PendingGenesis>,
}

/// An initialization that has begun. The client may finish it through another replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingGenesis {
    pub node: NodeId,
    pub genesis: Aum,
}

/// The time and origin of the lock's activation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockActivation {
    pub time: Time,
    pub node: NodeId,
    /// The node's name at that time.
    pub node_name: String,
    /// See [`LockConsent::by`].
    pub allowed_by: String,
}

/// A lock that was disabled. It is never deleted, because a client that was offline enforces its log until it receives
/// the secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerLock {
    pub head: AumHash,
    pub disabled: Time,
    pub disablement: Disablement,
}

impl State {
    /// Returns the log, or `None` if tailnet lock is off.
    pub fn lock_log(&self) -> Option<&Log> {
        self.indexes.lock.log.as_deref()
    }

    /// Returns how the lock was enabled, or `None` if it is off.
    pub fn lock_activation(&self) -> Option<&LockActivation> {
        self.tables.lock_activation.get(&()).map(|activation| &**activation)
    }

    /// Returns the consent that is valid at `now`.
    pub fn lock_consent(&self, now: Time) -> Option<&LockConsent> {
        self.tables.lock_consent.get(&()).map(|consent| &**consent).filter(|consent| now < consent.expires)
    }

    /// Returns the lock that was disabled most recently.
    pub fn last_former_lock(&self) -> Option<&FormerLock> {
        self.tables.former_locks.get_max().map(|(_, lock)| &**lock)
    }

    /// Returns the disabled lock whose log contained this entry.
    pub fn former_lock(&self, entry: &AumHash) -> Option<&FormerLock> {
        let number = self.tables.former_lock_entries.get(entry)?;
        self.tables.former_locks.get(&**number).map(|lock| &**lock)
    }
}
