//! Decides which changes may wait during a reconnect storm.

use super::distribute::Distributed;
use quorumscale_state::{Change, NodeId};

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
    /// Returns the priority of the changes that lead from one state to the next.
    pub fn of(changes: &[Change], before: &Distributed, after: &Distributed) -> Self {
        let may_revoke = |change: &Change| match change {
            Change::NodeChanged { node, what } => (what.record || what.key) && access_differs(*node, before, after),
            Change::ServiceChanged { what, .. } => what.record || what.hosts,
            Change::UserChanged(user) => before.view.user(*user).is_some(),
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
            | Change::LifetimesChanged
            | Change::StoredSettingsChanged => false,
        };
        if changes.iter().any(may_revoke) { Self::Urgent } else { Self::Routine }
    }
}

/// Compares the parts of a node that grant access. Connecting clients often change the other parts.
fn access_differs(id: NodeId, before: &Distributed, after: &Distributed) -> bool {
    let Some((old, new)) = before.view.node(id).zip(after.view.node(id)) else { return false };
    before.view.applied_node_access(old) != after.view.applied_node_access(new)
        || (old.node_key, &old.owner, &old.approved_routes) != (new.node_key, &new.owner, &new.approved_routes)
        || (old.ipv4, old.ipv6) != (new.ipv4, new.ipv6)
        // This covers the posture that the client reports.
        || before.policy.viewer_class(id) != after.policy.viewer_class(id)
}
