//! SSH sessions that require approval (docs/contributing/protocol.md, "SSH checks").

use super::{AuthId, NodeId, Owner, Time};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// An SSH session that is waiting for approval, which can be given through any replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SshCheck {
    pub id: AuthId,
    /// The node that opens the session.
    pub source: NodeId,
    /// The target node. Only this node may wait for the verdict.
    pub destination: NodeId,
    /// The login name on the destination.
    pub local_user: String,
    /// How long an approval also covers later sessions. If zero, it covers only this session.
    pub period: Duration,
    /// The version of the policy that required the check.
    pub policy_version: u64,
    pub created: Time,
    /// When the check is deleted, whether or not it has been decided.
    pub deadline: Time,
    pub verdict: SshVerdict,
}

/// The status of an SSH check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SshVerdict {
    Waiting,
    Approved,
    Rejected,
}

/// A temporary approval of SSH sessions from one node to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SshApproval {
    /// The approver, in the format of [`PolicyText::author`](super::PolicyText::author).
    pub by: String,
    pub approved: Time,
    /// When the approval expires.
    pub until: Time,
    /// The nodes' owners at the time of approval. A change of owner invalidates the approval.
    pub source_owner: Owner,
    pub destination_owner: Owner,
}
