//! Decides which commands may be written while the replicas run different releases.

use crate::Unavailable;
use crate::raft::node::RaftNode;
use quorumscale_state::{
    AnyProposal, Command, Envelope, FEATURE_FORMAT, JOIN_RULES_FORMAT, Proposal, ReplicaId, STRICT_ACCESS_FORMAT,
};
use std::sync::Arc;

/// The command format that every release supports.
const FIRST_FORMAT: u32 = 1;
/// The formats that change the outcome of existing commands, newest first.
const RULE_FORMATS: [u32; 3] = [JOIN_RULES_FORMAT, FEATURE_FORMAT, STRICT_ACCESS_FORMAT];

/// Checks commands against the members' releases.
pub struct ReleaseGate {
    node: Arc<RaftNode>,
}

impl ReleaseGate {
    pub fn new(node: &Arc<RaftNode>) -> Self {
        Self { node: node.clone() }
    }

    /// Checks that every member can apply a command, including members that are down. A replica stops when it reaches a
    /// log entry that it can't apply.
    ///
    /// At startup, each replica writes the newest format it supports to its record. If it is later downgraded, it stops
    /// at the first unknown entry and reports why. A member without a record has never run in this cluster and doesn't
    /// block the command.
    pub fn check_known(&self, command: &Envelope) -> Result<(), Unavailable> {
        match self.too_old_for(command.format()) {
            _ if self.is_held_back(command.format()) => Err(Unavailable::Refused(
                "this needs the new data format, which is held back: run \"quorumscale cluster upgrade finish\" first"
                    .into(),
            )),
            Some(replica) => {
                let (replica, release) = (replica.id, replica.version.clone());
                Err(Unavailable::Mixed { replica, release, command: command.command.kind().into() })
            }
            None => Ok(()),
        }
    }

    /// Sets the format of a proposal, and removes its origin while some member cannot store origins. During a rolling
    /// upgrade, writes without an audit entry are better than no writes.
    pub fn settle_format(&self, proposal: &mut AnyProposal) {
        if proposal.origin.is_some() && self.too_old_for(Proposal::ORIGIN_FORMAT).is_some() {
            tracing::debug!("not auditing {}: a replica runs an older release", proposal.command.command.name());
            proposal.origin = None;
        }
        proposal.format = required_format(&proposal.command, proposal.origin.is_some());
        // A replica's record decides whether the cluster is upgraded, so writing one must not assume that it is.
        if matches!(proposal.command.at_root(), Some(Command::Bootstrap { .. } | Command::ReplicaUp(_))) {
            return;
        }
        if let Some(rules) = RULE_FORMATS.into_iter().find(|format| self.supports(*format)) {
            proposal.format = proposal.format.max(rules);
        }
    }

    /// Returns true if every other member has reported support for this format. A member that hasn't reported yet
    /// counts if the log already contains such a command.
    pub fn supports(&self, format: u32) -> bool {
        let view = self.node.feed().view();
        if view.command_format() >= format {
            return self.too_old_for(format).is_none();
        }
        let knows =
            |id: &ReplicaId| *id == self.node.id() || view.replica(*id).is_some_and(|it| it.command_format >= format);
        self.node.members().keys().all(knows) && !self.is_held_back(format)
    }

    /// Returns true while an admin keeps the cluster in an earlier format. A hold in this replica's file only shows in
    /// its record, so an outdated record counts as one.
    fn is_held_back(&self, format: u32) -> bool {
        let view = self.node.feed().view();
        (FEATURE_FORMAT..format).contains(&view.command_format())
            && (view.setting_text("upgrade.hold_format").is_some_and(|it| it == "true")
                || view.replica(self.node.id()).is_some_and(|own| own.command_format < format))
    }

    /// Returns a member that doesn't support this format, if any.
    fn too_old_for(&self, needed: u32) -> Option<Arc<quorumscale_state::Replica>> {
        if needed <= FIRST_FORMAT {
            return None;
        }
        let view = self.node.feed().view();
        // Check the membership last: this runs several times per write, and usually no replica is outdated.
        let mut old = view.replicas().filter(|replica| replica.command_format < needed && replica.id != self.node.id());
        old.find(|replica| self.node.members().contains_key(&replica.id)).cloned()
    }

    /// Checks that a prospective member can apply the whole log.
    pub fn check_release(&self, id: ReplicaId, version: &str, command_format: u32) -> Result<(), ReleaseTooOld> {
        let needed = self.node.feed().view().command_format();
        if command_format.max(FIRST_FORMAT) >= needed {
            return Ok(());
        }
        Err(ReleaseTooOld { id, version: version.to_owned() })
    }
}

/// Returns the format that a replica must support to apply a command.
pub fn required_format(command: &Envelope, has_origin: bool) -> u32 {
    command.format().max(if has_origin { Proposal::ORIGIN_FORMAT } else { FIRST_FORMAT })
}

/// A prospective member can't apply the whole log.
#[derive(Debug, thiserror::Error)]
#[error("replica {id} runs {version}, which cannot read all of the cluster's data: upgrade it first")]
pub struct ReleaseTooOld {
    id: ReplicaId,
    version: String,
}
