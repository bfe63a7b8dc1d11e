//! Declares the audit entries of a route, and writes the entries that have no command of their own.

use quorumscale_cluster::{Cluster, WriteContext, WriteError};
use quorumscale_state::{AdminAction, Command, NodeId, State};

/// A route's effect on the audit log. Every edge declares it for each of its routes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audit {
    /// The route's entries have these actions. A request that changes nothing may have no entry.
    Records(&'static [&'static str]),
    ChangesNothing,
    /// The route's changes are not audited, for this reason.
    Exempt(&'static str),
}

impl Audit {
    /// Returns the actions that the route may record.
    pub fn actions(self) -> &'static [&'static str] {
        match self {
            Self::Records(actions) => actions,
            Self::ChangesNothing | Self::Exempt(_) => &[],
        }
    }

    /// Returns the actions that were recorded between two views, but are not declared. Tests check this.
    pub fn undeclared(self, before: &State, after: &State) -> Vec<String> {
        let last = before.audit().next().map(|entry| entry.id);
        // The cluster adds entries of its own, for example when a request in another tailnet ends a share.
        let is_request = |from: &str| !["timer", "sharing", "the cluster"].contains(&from);
        let added = after.audit().take_while(|entry| Some(entry.id) > last).filter(|entry| is_request(&entry.from));
        added.map(|entry| entry.action.clone()).filter(|action| !self.actions().contains(&action.as_str())).collect()
    }
}

/// Writes an entry, with `node` as its resource. The caller's credential is not checked again, because an entry can
/// record something that has already happened.
pub async fn note(
    cluster: &Cluster,
    ctx: WriteContext,
    node: Option<NodeId>,
    note: AdminAction,
) -> Result<(), WriteError> {
    let written = match node {
        Some(node) => cluster.submit(ctx, Command::NodeNote { node, note }),
        None => cluster.submit(ctx, Command::Note(note)),
    };
    written.await.map(drop)
}
