//! SSH sessions that require approval (docs/contributing/protocol.md, "SSH checks").

use crate::apply::Transaction;
use crate::audit::event::{AuditEvent, Subject, node_name};
use crate::table::{SshApprovals, SshChecks};
use crate::{Actor, AuthId, Done, NodeConflict, NodeId, Outcome, Owner, Refused, State, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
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
    /// The approver, in the format of [`PolicyText::author`](crate::PolicyText::author).
    pub by: String,
    pub approved: Time,
    /// When the approval expires.
    pub until: Time,
    /// The nodes' owners at the time of approval. A change of owner invalidates the approval.
    pub source_owner: Owner,
    pub destination_owner: Owner,
}

impl State {
    pub fn ssh_check(&self, id: &AuthId) -> Option<&Arc<SshCheck>> {
        self.tables.ssh_checks.get(id)
    }

    /// Returns the approval for SSH sessions from one node to another, unless either has changed owner. The approval
    /// may have expired.
    pub fn ssh_approval(&self, source: NodeId, destination: NodeId) -> Option<&Arc<SshApproval>> {
        let approval = self.tables.ssh_approvals.get(&(source, destination))?;
        let is_owned = |node: NodeId, owner: &Owner| self.node(node).is_some_and(|node| node.owner == *owner);
        let (from, to) = (&approval.source_owner, &approval.destination_owner);
        (is_owned(source, from) && is_owned(destination, to)).then_some(approval)
    }

    /// Returns the nodes for which [`State::ssh_approval`] may have an approval from this source, in ascending order.
    pub fn ssh_approval_destinations(&self, source: NodeId) -> impl Iterator<Item = NodeId> + '_ {
        let approvals = self.tables.ssh_approvals.range((source, NodeId(0))..=(source, NodeId(u64::MAX)));
        approvals.map(|((_, destination), _)| *destination)
    }
}

/// The maximum number of pending checks between two nodes, enough for a script that opens several sessions at once.
const MAX_WAITING_PER_PAIR: usize = 16;
/// The maximum number of pending checks per source node. It is lower than the global limit and higher than the per-pair
/// limit, so that no single source or destination can starve the others.
const MAX_WAITING_PER_SOURCE: usize = 256;
/// The maximum number of stored checks, including decided ones. At the limit, they use a few megabytes.
const MAX_CHECKS: usize = 10_000;
/// The maximum number of stored approvals. The approvals closest to expiry are evicted first.
const MAX_APPROVALS: usize = 50_000;
/// The maximum lifetime of a check, regardless of its deadline.
const MAX_WAIT: Duration = Duration::from_secs(60 * 60);
/// The maximum lifetime of an approval, which matches the limit in the policy language.
const MAX_PERIOD: Duration = Duration::from_secs(168 * 3600);

/// Stores a pending check. At the limit, new checks are rejected and existing ones are never evicted.
pub(crate) fn start(txn: &mut Transaction, check: &SshCheck) -> Outcome {
    if txn.ssh_check(&check.id).is_some() {
        return Err(Refused::SshCheckDecided);
    }
    if txn.node(check.source).is_none() || txn.node(check.destination).is_none() {
        return Err(Refused::NodeNotFound);
    }
    check_access(txn, check)?;
    let now = txn.now();
    if let Some(free_at) = capacity_available_at(txn, check) {
        return Err(Refused::TooManySshChecks(free_at.since(now).as_secs() + 1));
    }
    // The timestamps come from another replica's clock, so use only their difference.
    let wait = check.deadline.since(check.created).min(MAX_WAIT);
    let check = SshCheck { created: now, deadline: now + wait, verdict: SshVerdict::Waiting, ..check.clone() };
    txn.put::<SshChecks>(check.id.clone(), check);
    Ok(Done::Nothing)
}

/// Returns the time at which there will be room for this check, or `None` if there is room now.
fn capacity_available_at(txn: &Transaction, check: &SshCheck) -> Option<Time> {
    let waiting = |destination: NodeId| {
        let first = (check.source, destination, Time(i64::MIN), AuthId::lowest());
        txn.indexes.waiting_ssh_check.range(first..).take_while(|(source, ..)| *source == check.source)
    };
    let of_pair = || waiting(check.destination).take_while(|(_, to, ..)| *to == check.destination);
    if of_pair().count() >= MAX_WAITING_PER_PAIR {
        return of_pair().map(|(_, _, deadline, _)| *deadline).min();
    }
    if waiting(NodeId(0)).count() >= MAX_WAITING_PER_SOURCE {
        return waiting(NodeId(0)).map(|(_, _, deadline, _)| *deadline).min();
    }
    let is_full = txn.tables.ssh_checks.len() >= MAX_CHECKS;
    txn.indexes.ssh_check_deadline.get_min().filter(|_| is_full).map(|(deadline, _)| *deadline)
}

/// Approves or rejects a check. If the policy has changed since the check started, an approval covers only this
/// session.
pub(crate) fn decide(txn: &mut Transaction, id: &AuthId, approve: bool, by: &str) -> Outcome {
    let check = txn.ssh_check(id).filter(|check| check.deadline > txn.now()).ok_or(Refused::SshCheckNotFound)?;
    let check = SshCheck::clone(check);
    if check.verdict != SshVerdict::Waiting {
        return Err(Refused::SshCheckDecided);
    }
    let owner = |node: NodeId| txn.node(node).map(|node| node.owner.clone()).ok_or(Refused::NodeNotFound);
    let (source_owner, destination_owner) = (owner(check.source)?, owner(check.destination)?);
    if approve {
        check_access(txn, &check)?;
    }
    let verdict = if approve { SshVerdict::Approved } else { SshVerdict::Rejected };
    if approve && !check.period.is_zero() && check.policy_version == txn.policy_version() {
        let (approved, until) = (txn.now(), txn.now() + check.period.min(MAX_PERIOD));
        let approval = SshApproval { by: by.into(), approved, until, source_owner, destination_owner };
        make_room(txn);
        txn.put::<SshApprovals>((check.source, check.destination), approval);
    }
    txn.put::<SshChecks>(id.clone(), SshCheck { verdict, ..check });
    Ok(Done::Nothing)
}

/// Checks that both ends of the session have access to the tailnet.
fn check_access(txn: &Transaction, check: &SshCheck) -> Result<(), Refused> {
    let mut nodes = [check.source, check.destination].into_iter().filter_map(|id| txn.node(id));
    match nodes.find(|node| txn.authorize(node, txn.now()).is_err()) {
        Some(node) => Err(NodeConflict::NoAccess { id: node.id, node: node.given_name.to_string() }.into()),
        None => Ok(()),
    }
}

fn make_room(txn: &mut Transaction) {
    while txn.tables.ssh_approvals.len() >= MAX_APPROVALS {
        let Some((_, from, to)) = txn.indexes.ssh_approval_end.get_min().copied() else { return };
        txn.delete::<SshApprovals>(&(from, to));
    }
}

/// Describes a decision for the audit log.
pub(crate) fn describe(txn: &Transaction, auth_id: &AuthId, approve: bool) -> Option<AuditEvent> {
    let check = txn.before().ssh_check(auth_id)?;
    let action = if approve { "ssh.approve" } else { "ssh.reject" };
    let (from, to) = (node_name(txn.before(), check.source), node_name(txn.before(), check.destination));
    let source = txn.ssh_check(auth_id).and_then(|decided| txn.node(decided.source));
    let event = AuditEvent::new(action, format!("{from} to {to}"), format!("as {:?}", check.local_user))
        .with("source", Subject::node(txn, check.source))
        .with("destination", Subject::node(txn, check.destination))
        .with("login", check.local_user.as_str())
        .on_behalf_of(source.map(|node| Actor::of_owner(&node.owner)));
    Some(event)
}
