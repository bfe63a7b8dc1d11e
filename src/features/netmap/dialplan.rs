//! Builds the list of addresses that a client dials after losing its replica
//! (docs/contributing/protocol.md, "Dial plan").

use quorumscale_state::{NodeId, Replica, ReplicaId, Standing, State};
use quorumscale_tailcfg::{ControlDialPlan, ControlIpCandidate};
use std::net::IpAddr;

/// The delay between dialing two replicas. A replica that hasn't completed the HTTP upgrade by then is probably down.
const STEP_SECONDS: f64 = 0.3;
/// The delay between the addresses of one replica. Only a client without a route to the first needs the second.
const STEP_WITHIN_SECONDS: f64 = 0.1;
/// Long enough for a slow network. Other candidates do not wait for it.
const TIMEOUT_SECONDS: f64 = 10.0;

/// Returns a client's dial plan, or `None` if the replicas have fewer than two addresses in total.
///
/// The order depends only on the client's node ID, so every replica gives a client the same plan. The current replica
/// is not listed first, because a client dials only after losing it. As a result, a failed replica's clients spread
/// evenly over the others and gradually return once it is back. Replicas that are shutting down or out of contact with
/// the leader are listed last, since a client may still be able to reach them. Withdrawn replicas are left out.
pub(super) fn dial_plan(state: &State, node: NodeId) -> Option<ControlDialPlan> {
    starting_with(state, node, None)
}

/// Returns a [`dial_plan`] in which `first` precedes the other replicas.
pub(super) fn starting_with(state: &State, node: NodeId, first: Option<ReplicaId>) -> Option<ControlDialPlan> {
    let replicas: Vec<&Replica> =
        state.replicas().map(|r| &**r).filter(|replica| !replica.client_addresses.is_empty()).collect();
    let total: usize = replicas.iter().map(|replica| replica.client_addresses.len()).sum();
    if total < 2 {
        return None;
    }
    let mut ordered = permutation(node.0, replicas);
    ordered.retain(|replica| state.withdrawal(replica.id).client_port.is_none());
    ordered.sort_by_key(|replica| Some(replica.id) != first);
    ordered.sort_by_key(|replica| match replica.standing {
        Standing::Serving => 0,
        Standing::Leaving => 1,
        Standing::Away => 2,
    });
    let dial = |(i, replica): (usize, &Replica)| {
        let delay = STEP_SECONDS * i as f64;
        let within = move |(j, ip): (usize, &IpAddr)| (*ip, delay + STEP_WITHIN_SECONDS * j as f64);
        replica.client_addresses.iter().enumerate().map(within).collect::<Vec<_>>()
    };
    let candidates = ordered
        .into_iter()
        .enumerate()
        .flat_map(dial)
        .enumerate()
        .map(|(n, (ip, delay))| ControlIpCandidate {
            ip,
            // Round to tenths to keep the JSON short.
            dial_start_delay_sec: (delay * 10.0).round() / 10.0,
            dial_timeout_sec: TIMEOUT_SECONDS,
            priority: u32::try_from(total - n).unwrap_or(u32::MAX),
        })
        .collect();
    Some(ControlDialPlan { candidates })
}

/// Returns the `n`th permutation of `items`. Any `items.len()!` consecutive values of `n` yield each order once, so
/// clients with consecutive IDs are spread evenly.
fn permutation<T>(n: u64, mut items: Vec<T>) -> Vec<T> {
    let mut rest = n;
    let mut out = Vec::with_capacity(items.len());
    while !items.is_empty() {
        let choices = items.len() as u64;
        out.push(items.remove((rest % choices) as usize));
        rest /= choices;
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_cluster::Cluster;
    use quorumscale_state::testing::replica;
    use quorumscale_state::{Allocation, Command, ReplicaId, Settings};
    use std::collections::BTreeMap;
    use std::time::Duration;

    #[test]
    fn clients_spread_evenly_over_replicas() {
        let mut orders = BTreeMap::new();
        for node in 1..=600 {
            *orders.entry(permutation(node, vec!['a', 'b', 'c'])).or_insert(0) += 1;
        }
        assert_eq!(orders.len(), 6);
        assert!(orders.values().all(|&clients| clients == 100), "{orders:?}");
    }

    /// Returns the last octet of each address in the plan, in order.
    fn order(cluster: &Cluster, node: u64) -> Vec<u8> {
        let plan = dial_plan(&cluster.view(), NodeId(node)).unwrap();
        assert!(plan.candidates.is_sorted_by_key(|candidate| candidate.dial_start_delay_sec));
        assert!(plan.candidates.is_sorted_by(|a, b| a.priority > b.priority));
        let last = |ip: IpAddr| match ip {
            IpAddr::V4(v4) => v4.octets()[3],
            IpAddr::V6(_) => 0,
        };
        plan.candidates.iter().map(|candidate| last(candidate.ip)).collect()
    }

    #[tokio::test]
    async fn dials_lost_replicas_last_and_omits_removed() {
        let cluster = Cluster::in_memory(Settings {
            prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: "example.net".into(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::from_secs(120),
        });
        for id in 1..=4 {
            let client_addresses = vec![IpAddr::from([192, 0, 2, u8::try_from(id).unwrap()])];
            let replica = Replica { client_addresses, ..replica(id, id) };
            cluster.write(Command::ReplicaUp(replica)).await.unwrap();
        }
        let firsts: std::collections::BTreeSet<u8> = (0..24).map(|node| order(&cluster, node)[0]).collect();
        assert_eq!(firsts, [1, 2, 3, 4].into());
        for (id, standing) in [(1, Standing::Away), (3, Standing::Leaving)] {
            let command = Command::SetStanding { replica: ReplicaId(id), incarnation: id, standing };
            cluster.write(command).await.unwrap();
        }
        let orders: Vec<Vec<u8>> = (0..24).map(|node| order(&cluster, node)).collect();
        assert!(orders.iter().all(|order| order[2..] == [3, 1]), "{orders:?}");
        assert_eq!(
            orders.iter().filter(|order| order[0] == 2).count(),
            12,
            "clients are spread evenly over the healthy replicas"
        );
        cluster.write(Command::ReplicaRemoved(ReplicaId(1))).await.unwrap();
        assert!((0..24).all(|node| !order(&cluster, node).contains(&1)));
    }
}
