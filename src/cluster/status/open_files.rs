//! Names the open file limit as the cause when a replica refuses connections, which others can't tell from a firewall.

use super::concern::Concern;
use crate::peer_monitor::ProbeResults;
use quorumscale_state::ReplicaId;

/// The remedy in warnings about the effects. The replica's own problem has the details.
pub const REMEDY: &str = "raise its open file limit";

/// Returns true if a replica reports that it has run out of file descriptors.
pub fn is_exhausted(responses: &ProbeResults, id: ReplicaId) -> bool {
    responses.get(&id).into_iter().flatten().any(|response| response.has_problem(Concern::OpenFiles))
}

/// Replaces the remedy in the join check's warning if the failure is due to a replica's limit.
pub fn with_cause(responses: &ProbeResults, (concern, text): (Concern, String)) -> (Concern, String) {
    if !matches!(concern, Concern::JoinsDegraded | Concern::JoinsFail | Concern::JoinsUnverified) {
        return (concern, text);
    }
    let are_all_exhausted = responses.keys().all(|id| is_exhausted(responses, *id));
    let is_involved = |id: &&ReplicaId| are_all_exhausted || text.contains(&format!("replica {id} at "));
    let cause = responses.keys().filter(is_involved).find(|id| is_exhausted(responses, **id));
    // A certificate or a proxy has its own remedy, which still applies.
    let explained = cause
        .zip(text.split_once("). Check "))
        .map(|(id, (failure, _))| format!("{failure}). Replica {id} is refusing connections: {REMEDY}"));
    (concern, explained.unwrap_or(text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire;

    #[test]
    fn join_failure_at_an_exhausted_replica_names_the_limit() {
        let problems = vec![wire::Problem { kind: Concern::OpenFiles.name().into(), text: String::new() }];
        let exhausted = wire::StatusResponse { problems, ..Default::default() };
        let responses: ProbeResults = [(ReplicaId(1), Ok(Default::default())), (ReplicaId(2), Ok(exhausted))].into();
        let explain = |id: u64| {
            let text = format!("some addresses don't work (replica {id} at 192.0.2.1: closed). Check the firewall");
            with_cause(&responses, (Concern::JoinsDegraded, text)).1
        };
        assert!(explain(1).ends_with("Check the firewall"));
        assert!(explain(2).ends_with("closed). Replica 2 is refusing connections: raise its open file limit"));
    }
}
