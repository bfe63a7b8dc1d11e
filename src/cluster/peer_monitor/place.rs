//! Explains why a replica is not part of a cluster that may work without it, and what to do.

use super::{PeerAnswers, TIMEOUT};
use crate::StartError;
use crate::membership::members;
use crate::replica::Replica;
use crate::wire::{self, ErrorCode};
use futures::future::join_all;
use std::time::Duration;

/// The timeout for asking a peer when this replica starts. Peers that are down are ignored.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);

impl Replica {
    /// Returns the reason and the next step, or `None` if this replica is part of the cluster, as
    /// far as it knows. `answers` are those of the members. If this replica does not know any
    /// members yet, they are those of the replicas in its configuration.
    pub fn outside(&self, answers: &PeerAnswers) -> Option<String> {
        if self.peers.quorum.is_removed() {
            return Some(self.removal_notice());
        }
        let members = members(self.metrics().membership_config.membership());
        let others = || answers.values().flatten().filter(|answer| answer.id != self.id.0);
        match members.get(&self.id) {
            Some(_) if self.peers.cut_off().is_some() => Some(format!(
                "replica {} does not reach its leader, and serves nobody: a warning says which port is closed",
                self.id
            )),
            Some((address, _)) if self.peers.quorum.is_lost() => {
                let leader = others().find(|answer| leads_without_us(answer))?;
                Some(format!(
                    "replica {} leads, and does not reach replica {} at {address}: open that port to it",
                    leader.id, self.id
                ))
            }
            Some(_) => None,
            None if members.is_empty() => self.awaited(answers, others().find(|answer| answer.initialized)),
            None => Some(format!("replica {} is no member of the cluster (any more)", self.id)),
        }
    }

    /// Checks that this replica's data belongs to the cluster in its configuration. With another
    /// cluster's data, it would either serve that cluster's clients at this address, or wait for a
    /// leader forever.
    pub async fn check_same_cluster(&self) -> Result<(), StartError> {
        let Some(own) = self.feed.cluster_id() else { return Ok(()) };
        let removed = self.feed.removed();
        // The address of a removed replica may belong to another one now.
        let others = self.options.peers.iter().filter(|(id, _)| *id != self.id && !removed.contains(id));
        // The answers also have the times of the replicas' clocks. So these are known before this
        // replica may lead and put its own time on commands.
        let answers = join_all(others.map(|(id, address)| self.ask(*id, address, ASK_TIMEOUT))).await;
        let refusal =
            answers.into_iter().filter_map(Result::err).find(|no| no.refusal == Some(ErrorCode::OtherCluster));
        match refusal {
            None => Ok(()),
            Some(refusal) => Err(StartError::Config(format!(
                "the data in {} is of cluster {own}, and a replica in cluster.peers is of another one ({})",
                self.options.data_dir.display(),
                refusal.text
            ))),
        }
    }

    /// Returns what has to happen before this replica is in a cluster. `member` is the answer of a
    /// replica that is in one.
    fn awaited(&self, answers: &PeerAnswers, member: Option<&wire::StatusResponse>) -> Option<String> {
        let peers = &self.options.peers;
        if peers.iter().all(|(id, _)| *id == self.id) {
            // This replica is about to start its own cluster.
            return None;
        }
        // A replica that is about to start the cluster knows no members.
        let belongs = |answer: &wire::StatusResponse| {
            let members = answer.membership.as_ref().map_or(&[][..], |membership| &membership.members);
            members.is_empty() || members.iter().any(|member| member.id == self.id.0)
        };
        let is_founder = peers.iter().any(|(id, _)| *id == self.id);
        match member {
            Some(member) if belongs(member) => {
                Some(format!("replica {} waits for the leader of its cluster: look again in a few seconds", self.id))
            }
            None if is_founder => {
                let silent = peers.iter().filter(|(id, _)| answers.get(id).is_none_or(Result::is_err));
                let silent: Vec<String> = silent.map(|(id, address)| format!("{id} ({address})")).collect();
                Some(match silent.as_slice() {
                    [] => format!("replica {} is about to begin a cluster: look again in a few seconds", self.id),
                    silent => format!(
                        "replica {} waits for other replicas, to begin a cluster with them: start {}",
                        self.id,
                        silent.join(", ")
                    ),
                })
            }
            _ => Some(format!(
                "replica {0} waits to be added to the cluster: run \"cluster add {0} {1}\" on a member",
                self.id, self.options.advertise_addr
            )),
        }
    }
}

/// Returns whether this is the answer of a leader that has a quorum, but whose requests the asking
/// replica does not receive.
fn leads_without_us(answer: &wire::StatusResponse) -> bool {
    let is_fresh = |age: Option<u64>| age.is_some_and(|age| Duration::from_millis(age) < TIMEOUT);
    answer.role == "leader" && is_fresh(answer.quorum_age_ms) && !is_fresh(answer.caller_age_ms)
}
