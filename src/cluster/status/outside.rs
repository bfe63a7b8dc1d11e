//! Explains why a replica is not participating in a cluster that may be running without it, and how to fix that.

use crate::peer_monitor::{ProbeResults, Quorum, Reachability, TIMEOUT, removal_notice};
use crate::raft::node::RaftNode;
use crate::wire;
use std::time::Duration;

/// Returns the reason and the next step, or `None` if this replica appears to be part of the cluster. `responses` come
/// from the members or, if none are known yet, from the configured peers.
pub fn outside(node: &RaftNode, quorum: &Quorum, reach: &Reachability, responses: &ProbeResults) -> Option<String> {
    if quorum.is_removed() {
        return Some(removal_notice(node));
    }
    let members = node.members();
    let others = || responses.values().flatten().filter(|response| response.id != node.id().0);
    match members.get(&node.id()) {
        Some(_) if reach.cut_off().is_some() => Some(format!(
            "replica {} cannot reach the leader and is not serving clients: see the warnings for the blocked port",
            node.id()
        )),
        Some((address, _)) if quorum.is_lost() => {
            let leader = others().find(|response| leads_without_us(response))?;
            Some(format!(
                "the leader, replica {}, cannot reach replica {} at {address}: open that port to the leader",
                leader.id,
                node.id()
            ))
        }
        Some(_) => None,
        None if node.options().is_automatic() => {
            Some(format!("replica {} is waiting for the leader to add it: check again in a few seconds", node.id()))
        }
        None if members.is_empty() => awaited(node, responses, others().find(|response| response.initialized)),
        None => Some(format!("replica {} is not a member of the cluster", node.id())),
    }
}

/// Describes the step that this replica is waiting for before it can join. `member` is the response of a replica that
/// is already in a cluster.
fn awaited(node: &RaftNode, responses: &ProbeResults, member: Option<&wire::StatusResponse>) -> Option<String> {
    let peers = &node.options().peers;
    if peers.iter().all(|(id, _)| *id == node.id()) {
        // This replica is about to start its own cluster.
        return None;
    }
    // A replica that is about to start the cluster knows no members.
    let belongs = |response: &wire::StatusResponse| {
        let members = response.membership.as_ref().map_or(&[][..], |membership| &membership.members);
        members.is_empty() || members.iter().any(|member| member.id == node.id().0)
    };
    let is_founder = peers.iter().any(|(id, _)| *id == node.id());
    match member {
        Some(member) if belongs(member) => {
            Some(format!("replica {} is waiting for the cluster's leader: check again in a few seconds", node.id()))
        }
        None if is_founder => {
            let silent = peers.iter().filter(|(id, _)| responses.get(id).is_none_or(Result::is_err));
            let silent: Vec<String> = silent.map(|(id, address)| format!("{id} ({address})")).collect();
            Some(match silent.as_slice() {
                [] => format!("replica {} is about to bootstrap a cluster: check again in a few seconds", node.id()),
                silent => format!(
                    "replica {} is waiting for other replicas to bootstrap a cluster: start {}",
                    node.id(),
                    silent.join(", ")
                ),
            })
        }
        _ => Some(format!(
            "replica {0} is waiting to be added to the cluster: run \"cluster add {0} {1}\" on a member",
            node.id(),
            node.options().advertise_addr
        )),
    }
}

/// Returns true if the response comes from a leader that has a quorum but whose requests don't reach the caller.
fn leads_without_us(response: &wire::StatusResponse) -> bool {
    let is_fresh = |age: Option<u64>| age.is_some_and(|age| Duration::from_millis(age) < TIMEOUT);
    response.role == "leader" && is_fresh(response.quorum_age_ms) && !is_fresh(response.caller_age_ms)
}
