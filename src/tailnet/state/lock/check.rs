//! Validates changes to tailnet lock.

use crate::{LockConsent, LockEdit, MAX_APPENDED_ENTRIES, MAX_STAGED_SIGNATURES, NodeId, Refused, State, Time};
use quorumscale_tailcfg::NodeKey;
use quorumscale_tka::{Aum, AumHash, LockKey, Log, LogError, NodeKeySignature};
use serde::{Deserialize, Serialize};

/// The reason that a [`LockEdit`] was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum LockRefusal {
    #[error("tailnet lock is already enabled: to start over, run \"tailscale lock disable\" first")]
    AlreadyEnabled,
    #[error("tailnet lock is not enabled")]
    NotEnabled,
    #[error("enabling tailnet lock requires an admin's consent: run \"quorumscale lock allow-init\", then try again")]
    NoConsent,
    #[error("there is no consent to revoke: it was never given, has been used or has expired")]
    NothingToRevoke,
    #[error("only {0} may enable tailnet lock: run the command there, or run \"quorumscale lock allow-init\" again")]
    OtherNode(String),
    #[error("{0} is a WireGuard peer, which cannot run \"tailscale lock init\": choose a Tailscale client")]
    NotAClient(String),
    #[error("this node has no access to the tailnet: log in again, or ask an admin to approve it")]
    NoAccess,
    #[error("this initialization was canceled or never started: run \"tailscale lock init\" again")]
    NotBegun,
    #[error("a disablement secret of this lock has already been used and is public: generate new ones")]
    FormerGenesis,
    #[error(transparent)]
    Log(LogError),
    #[error("the signing key {0} is not trusted: run the command on a node whose key is trusted")]
    UntrustedSigner(LockKey),
    #[error("only a node's own login can present a rotation signature: use \"tailscale lock sign\"")]
    NotDirect,
    #[error("no node has the key {0}: see \"quorumscale lock status\" for the current keys of unsigned nodes")]
    UnknownNodeKey(NodeKey),
    #[error("this signature would lock the node out at its next login: run \"tailscale lock sign {0} {1}\"")]
    LosesRotationKey(NodeKey, LockKey),
    #[error("incorrect disablement secret: use one that \"tailscale lock init\" printed")]
    WrongSecret,
    #[error("the request has {count} items, but the limit is {limit}")]
    TooMany { count: usize, limit: usize },
}

impl State {
    /// Checks whether an edit would be accepted at `now`. Calling this before a write keeps invalid requests, including
    /// mistyped secrets, out of the Raft log.
    pub fn check_lock_edit(&self, edit: &LockEdit, now: Time) -> Result<(), Refused> {
        match edit {
            LockEdit::AllowInit { node, .. } => self.check_new_lock_consent(*node),
            LockEdit::RevokeInit => require(self.lock_consent(now).is_some(), LockRefusal::NothingToRevoke),
            LockEdit::BeginInit { node, genesis } => {
                self.check_lock_init(*node, now)?;
                self.check_genesis(genesis)
            }
            LockEdit::StageSignatures { node, genesis, signatures } => {
                check_count(signatures.len(), MAX_STAGED_SIGNATURES)?;
                let log = self.pending_lock_log(*node, *genesis, now)?;
                signatures.iter().try_for_each(|signature| check_signature(&log, signature))
            }
            LockEdit::FinishInit { node, genesis } => self.pending_lock_log(*node, *genesis, now).map(drop),
            LockEdit::Append { node, entries } => {
                check_count(entries.len(), MAX_APPENDED_ENTRIES)?;
                self.lock_log_for(*node, now)?.with(entries).map_err(LockRefusal::Log)?;
                Ok(())
            }
            LockEdit::Sign { node, signature } => {
                check_signature(self.lock_log_for(*node, now)?, signature)?;
                self.check_signed_node(signature)
            }
            LockEdit::Disable { node, disablement } => {
                require(self.lock_log_for(*node, now)?.accepts(disablement), LockRefusal::WrongSecret)
            }
            LockEdit::Present { node_key, machine_key, .. } => {
                let node = self.node_by_key(node_key).ok_or(Refused::NodeNotFound)?;
                require(node.machine_key == *machine_key, Refused::MachineMismatch)
            }
        }
    }

    /// Returns the consent under which a node may initialize the lock.
    pub fn check_lock_init(&self, node: NodeId, now: Time) -> Result<&LockConsent, Refused> {
        self.check_lock_caller(node, now)?;
        require(self.lock_log().is_none(), LockRefusal::AlreadyEnabled)?;
        let consent = self.lock_consent(now).ok_or(LockRefusal::NoConsent)?;
        let holder = consent.node.or(consent.pending.as_ref().map(|pending| pending.node)).unwrap_or(node);
        // The policy may hide the holder from the caller, so don't reveal its name.
        require(holder == node, LockRefusal::OtherNode(format!("node {holder}")))?;
        Ok(consent)
    }

    fn check_new_lock_consent(&self, node: Option<NodeId>) -> Result<(), Refused> {
        require(self.lock_log().is_none(), LockRefusal::AlreadyEnabled)?;
        let Some(id) = node else { return Ok(()) };
        let node = self.node(id).ok_or(Refused::NodeNotFound)?;
        require(node.wireguard.is_none(), LockRefusal::NotAClient(node.given_name.clone()))
    }

    /// Checks that a genesis is valid and new. Any node can fetch the secret that disabled a former lock.
    fn check_genesis(&self, genesis: &Aum) -> Result<(), Refused> {
        let log = Log::new(genesis).map_err(LockRefusal::Log)?;
        let reuses_secret = self.tables.former_locks.values().any(|former| log.accepts(&former.disablement));
        require(!reuses_secret && self.former_lock(&genesis.hash()).is_none(), LockRefusal::FormerGenesis)
    }

    /// Checks that the signed node exists and stays able to rotate its key. Signatures are public, so a peer could
    /// otherwise replay an earlier one that lacks the rotation key.
    fn check_signed_node(&self, signature: &NodeKeySignature) -> Result<(), Refused> {
        let node_key = signature.node_key();
        let id = self.node_by_key(&node_key).ok_or(LockRefusal::UnknownNodeKey(node_key))?.id;
        let Some(key) = self.lock_key(id).filter(|key| self.signature_to_rotate(id, key).is_some()) else {
            return Ok(());
        };
        require(signature.wrapping_key() == Some(key), LockRefusal::LosesRotationKey(node_key, key))
    }

    fn check_lock_caller(&self, id: NodeId, now: Time) -> Result<(), Refused> {
        let node = self.node(id).ok_or(Refused::NodeNotFound)?;
        require(self.node_access(node, now).is_granted(), LockRefusal::NoAccess)
    }

    fn lock_log_for(&self, caller: NodeId, now: Time) -> Result<&Log, Refused> {
        self.check_lock_caller(caller, now)?;
        Ok(self.lock_log().ok_or(LockRefusal::NotEnabled)?)
    }

    /// Returns the log that the caller's initialization would create.
    pub(crate) fn pending_lock_log(&self, caller: NodeId, genesis: AumHash, now: Time) -> Result<Log, Refused> {
        let pending = self.check_lock_init(caller, now)?.pending.as_ref();
        let pending = pending.filter(|pending| pending.genesis.hash() == genesis).ok_or(LockRefusal::NotBegun)?;
        Ok(Log::new(&pending.genesis).map_err(LockRefusal::Log)?)
    }
}

/// Checks a signature that one node submits for another. Every signed node can create a rotation to any node key, so
/// accepting rotations here would let it replace other nodes' signatures.
fn check_signature(log: &Log, signature: &NodeKeySignature) -> Result<(), Refused> {
    require(signature.is_direct(), LockRefusal::NotDirect)?;
    require(log.trusts(&signature.signer()), LockRefusal::UntrustedSigner(signature.signer()))
}

fn check_count(count: usize, limit: usize) -> Result<(), Refused> {
    require(count <= limit, LockRefusal::TooMany { count, limit })
}

fn require(condition: bool, refusal: impl Into<Refused>) -> Result<(), Refused> {
    if condition { Ok(()) } else { Err(refusal.into()) }
}
