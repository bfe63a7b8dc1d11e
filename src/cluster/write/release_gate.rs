//! Decides which format is written while the replicas run different releases.

use crate::Unavailable;
use crate::raft::node::RaftNode;
use quorumscale_state::{COMMAND_FORMAT, Command, Envelope, PREVIOUS_FORMAT, ReplicaId, State, previous_release};
use std::sync::Arc;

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
    pub fn check_known(&self, command: &Command) -> Result<(), Unavailable> {
        let view = self.node.feed().view();
        if view.has_current_rules() || previous_release::understands(command) {
            return Ok(());
        }
        if self.is_held_back(&view) {
            return Err(Unavailable::Refused(
                "this needs the new data format, which is held back: run \"quorumscale cluster upgrade finish\" first"
                    .into(),
            ));
        }
        self.outdated_member(&view).map_or(Ok(()), |replica| {
            let release = view.replica(replica).map_or("an unknown release", |record| &record.version).to_owned();
            Err(Unavailable::Mixed { replica, release, command: command.name().into() })
        })
    }

    /// Returns the format for a proposal. The first one with this release's format finishes the upgrade.
    pub fn format_of(&self, envelope: &Envelope) -> u32 {
        let view = self.node.feed().view();
        let is_current = view.has_current_rules()
            || match envelope.at_root() {
                // A new cluster has no upgrade to wait for.
                _ if view.index() == 0 => true,
                // A replica's record decides whether the cluster is upgraded, so writing one must not assume that it is.
                Some(Command::ReplicaUp(_)) => false,
                _ => !self.is_held_back(&view) && self.outdated_member(&view).is_none(),
            };
        if is_current { COMMAND_FORMAT } else { PREVIOUS_FORMAT }
    }

    /// Returns true while an admin or an upgrade keeps the cluster in the previous format. A hold in this replica's file only shows in
    /// its record, so an outdated or missing record counts as one.
    fn is_held_back(&self, view: &State) -> bool {
        view.setting_text("upgrade.hold_format").is_some_and(|it| it == "true")
            || quorumscale_state::upgrade::active(view).is_some()
            || view.replica(self.node.id()).is_none_or(|own| own.command_format < COMMAND_FORMAT)
    }

    /// Returns another member that has not reported this release's format. Each replica does so at startup.
    fn outdated_member(&self, view: &State) -> Option<ReplicaId> {
        let is_current = |id: &ReplicaId| view.replica(*id).is_some_and(|it| it.command_format >= COMMAND_FORMAT);
        self.node.members().into_keys().find(|id| *id != self.node.id() && !is_current(id))
    }

    /// Checks that a prospective member can apply the whole log.
    pub fn check_release(&self, id: ReplicaId, version: &str, command_format: u32) -> Result<(), ReleaseTooOld> {
        if command_format >= self.node.feed().view().command_format() {
            return Ok(());
        }
        Err(ReleaseTooOld { id, version: version.to_owned() })
    }
}

/// A prospective member can't apply the whole log.
#[derive(Debug, thiserror::Error)]
#[error("replica {id} runs {version}, which cannot read all of the cluster's data: upgrade it first")]
pub struct ReleaseTooOld {
    id: ReplicaId,
    version: String,
}
