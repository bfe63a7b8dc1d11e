//! Decides which changes may wait during a reconnect storm.

use quorumscale_state::{Batch, Change, NodeId, State};

/// How soon streams must send a change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Priority {
    /// The change can wait for other changes and for full maps.
    #[default]
    Routine,
    /// The change may revoke access.
    Urgent,
}

impl Priority {
    /// Returns the priority of a batch that was applied to the state `before`.
    pub fn of(batch: &Batch, before: &State) -> Self {
        let may_revoke = |change: &Change| match change {
            Change::NodeChanged { node, what } => {
                (what.record || what.key) && access_differs(*node, before, &batch.view)
            }
            Change::ServiceChanged { what, .. } => what.record || what.hosts,
            Change::UserChanged(user) => before.user(*user).is_some(),
            Change::NodeRemoved(_)
            | Change::PolicyChanged
            | Change::PostureChanged(_)
            | Change::LockChanged
            | Change::FunnelChanged => true,
            Change::NodeAdded(_)
            | Change::SessionClosed(_)
            | Change::ServicesHashChanged(_)
            | Change::LoginDecided(_)
            | Change::ReplicasChanged(_)
            | Change::DnsChanged
            | Change::SettingsChanged
            | Change::StoredSettingsChanged => false,
        };
        if batch.changes.iter().any(may_revoke) { Self::Urgent } else { Self::Routine }
    }
}

/// Compares the parts of a node that grant access. Connecting clients often change the other parts.
fn access_differs(id: NodeId, before: &State, after: &State) -> bool {
    let Some((old, new)) = before.node(id).zip(after.node(id)) else { return false };
    before.applied_node_access(old) != after.applied_node_access(new)
        || (old.node_key, &old.owner, &old.approved_routes) != (new.node_key, &new.owner, &new.approved_routes)
        || (old.ipv4, old.ipv6) != (new.ipv4, new.ipv6)
}
