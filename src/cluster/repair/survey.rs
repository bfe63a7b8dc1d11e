//! Asks the other replicas whether the cluster can do without this replica's data.

use super::Obstacle;
use super::checkpoint::Checkpoint;
use crate::feed::Feed;
use crate::integrity::comparison::majority_agrees;
use crate::keys::secret::Secrets;
use crate::peer::{PeerConnections, PeerTls};
use crate::peer_monitor::{ProbeResults, probe};
use crate::raft::divergence::history_of;
use crate::raft::rollback::newest_leader;
use crate::{Concern, Options, StartError, wire};
use futures::future::join_all;
use quorumscale_state::{ReplicaId, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

pub struct Survey {
    links: PeerConnections,
    /// The other members and their addresses.
    others: BTreeMap<u64, String>,
}

impl Survey {
    pub fn new(options: &Options, checkpoint: &Checkpoint) -> Result<Self, StartError> {
        let secrets = Secrets::load_existing(&options.secret_path, options.previous_secret_path.as_deref())?;
        let tls = PeerTls::new(&secrets, checkpoint.id).map_err(|error| StartError::Config(error.to_string()))?;
        if let Some((slot, _)) = secrets.all().find(|(_, secret)| secret.fingerprint() == checkpoint.secret) {
            tls.present(slot);
        }
        let no_data = Arc::new(Feed::new(State::default(), 0, BTreeSet::new()));
        let links = PeerConnections::new(checkpoint.id, tls, options.secret_path.clone(), no_data);
        Ok(Self { links, others: checkpoint.others.clone() })
    }

    pub fn addresses(&self) -> Vec<String> {
        self.others.values().cloned().collect()
    }

    /// Succeeds if a majority of the voters have a leader, the same records, and every entry in the checkpoint.
    pub async fn check(&mut self, own: &Checkpoint) -> Result<(), Obstacle> {
        let mut responses = self.probe_all().await;
        if responses.values().flatten().any(|status| status.caller_removed) {
            return Err(Obstacle::Removed);
        }
        responses.retain(|_, response| !response.as_ref().is_ok_and(|status| status.cluster_id != own.cluster_id));
        // The members may have changed while this replica was down.
        let newest = responses.values().flatten().max_by_key(|status| status.applied);
        let members = newest.into_iter().flat_map(|status| &status.membership).flat_map(|it| &it.members);
        self.others.extend(members.filter(|it| it.id != own.id.0).map(|it| (it.id, it.address.clone())));

        let (index, voters, healthy) = assess(own, &responses)?;
        let healthy: Vec<_> =
            healthy.into_iter().filter_map(|id| Some((id, self.others.get(&id.0)?.clone()))).collect();
        match majority_agrees(&self.links, &healthy, voters, index).await {
            true => Ok(()),
            false => Err(Obstacle::NoAgreement),
        }
    }

    async fn probe_all(&self) -> ProbeResults {
        let mut requests = Vec::new();
        for (id, address) in &self.others {
            let target = (ReplicaId(*id), address.as_str());
            requests.push(probe(&self.links, target, wire::StatusRequest::default(), REQUEST_TIMEOUT));
        }
        let responses = join_all(requests).await;
        self.others.keys().copied().map(ReplicaId).zip(responses).collect()
    }
}

/// Checks the responses' logs. Returns the leader's applied index, the number of voters, and the voters that follow it.
fn assess(own: &Checkpoint, responses: &ProbeResults) -> Result<(u64, usize, Vec<ReplicaId>), Obstacle> {
    let statuses = || responses.values().flatten();
    let Some(leader) = newest_leader(responses) else {
        let failures = responses.values().filter_map(|response| response.as_ref().err());
        let failures: Vec<_> = failures.map(|error| error.text.as_str()).collect();
        let details = if failures.is_empty() { String::new() } else { format!(" ({})", failures.join("; ")) };
        return Err(Obstacle::NoLeader(details));
    };
    let configs = leader.membership.iter().flat_map(|membership| &membership.configs);
    let [config] = configs.collect::<Vec<_>>()[..] else { return Err(Obstacle::NoAgreement) };
    let follows = |status: &&wire::StatusResponse| {
        status.leader == leader.id && !status.rolled_back && config.voters.contains(&status.id)
    };
    let histories: Vec<_> = statuses().filter(follows).map(history_of).collect();
    if let Some(index) = histories.iter().filter_map(|history| history.conflict(own.history.runs())).min() {
        return Err(Obstacle::OnlyCopy(index));
    }
    if statuses().any(|status| status.has_problem(Concern::Diverged)) {
        return Err(Obstacle::OthersDiverged);
    }
    let last = own.history.newest();
    if !last.is_some_and(|last| histories.iter().any(|history| history.includes(last))) {
        return Err(Obstacle::Unconfirmed(last.map_or(0, |last| last.last)));
    }
    let healthy = statuses().filter(follows).map(|status| ReplicaId(status.id)).collect();
    Ok((leader.applied.unwrap_or(0), config.voters.len(), healthy))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::history::{History, Run};

    /// Returns a history from the term, the first entry and the last entry of each leader.
    fn history(runs: &[(u64, u64, u64)]) -> History {
        let mut history = History::default();
        for &(term, first, last) in runs {
            history.add(Run { leader: (term, 1), first, last, sample: None });
        }
        history
    }

    /// Assesses replica 3, which has committed 20 entries of term 1, against replicas 1 and 2.
    fn assess_with(
        theirs: &[(u64, u64, u64)],
        change: impl Fn(&mut wire::StatusResponse),
    ) -> Result<(u64, usize, Vec<ReplicaId>), Obstacle> {
        let status = |id: u64| {
            let configs = vec![wire::membership::Config { voters: vec![1, 2, 3] }];
            let mut status = wire::StatusResponse {
                id,
                leader: 1,
                applied: Some(30),
                quorum_age_ms: (id == 1).then_some(0),
                membership: Some(wire::Membership { configs, members: Vec::new() }),
                history: serde_json::to_vec(&serde_json::json!({ "history": history(theirs) })).unwrap(),
                ..Default::default()
            };
            change(&mut status);
            (ReplicaId(id), Ok(status))
        };
        let own = Checkpoint {
            id: ReplicaId(3),
            cluster_id: String::new(),
            secret: String::new(),
            others: BTreeMap::new(),
            history: history(&[(1, 1, 20)]),
        };
        assess(&own, &[1, 2].map(status).into())
    }

    #[test]
    fn majority_must_have_the_last_committed_entry() {
        let of = |theirs: &[(u64, u64, u64)]| assess_with(theirs, |_| {});
        assert_eq!(of(&[(1, 1, 20), (2, 21, 30)]).unwrap(), (30, 3, vec![ReplicaId(1), ReplicaId(2)]));
        assert!(matches!(of(&[(1, 1, 14), (2, 15, 30)]), Err(Obstacle::OnlyCopy(15))));
        assert!(matches!(of(&[(1, 1, 19)]), Err(Obstacle::Unconfirmed(20))));
        assert!(matches!(of(&[(40, 25, 30)]), Err(Obstacle::Unconfirmed(20))), "the history no longer reaches back");
    }

    #[test]
    fn majority_must_be_healthy() {
        let complete = [(1, 1, 30)];
        assert!(matches!(assess_with(&complete, |it| it.quorum_age_ms = None), Err(Obstacle::NoLeader(_))));
        let diverged = || wire::Problem { kind: Concern::Diverged.name().into(), text: String::new() };
        assert!(matches!(assess_with(&complete, |it| it.problems.push(diverged())), Err(Obstacle::OthersDiverged)));
        assert_eq!(assess_with(&complete, |it| it.rolled_back = it.id == 2).unwrap().2, [ReplicaId(1)]);
    }
}
