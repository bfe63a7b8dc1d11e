//! Builds the list of addresses that a client dials for each new connection
//! (docs/contributing/protocol.md, "Dial plan").

use super::StreamOptions;
use arc_swap::ArcSwapOption;
use quorumscale_state::{NodeId, Replica, ReplicaId, Standing, State};
use quorumscale_tailcfg::{CapVer, ControlDialPlan, ControlIpCandidate};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

/// The delay between dialing two replicas. A replica that hasn't completed the HTTP upgrade by then is probably down.
const STEP_SECONDS: f64 = 0.3;
/// The delay between the addresses of one replica. Only a client without a route to the first needs the second.
const STEP_WITHIN_SECONDS: f64 = 0.1;
/// Long enough for a slow network. Other candidates do not wait for it.
const TIMEOUT_SECONDS: f64 = 10.0;

/// The first version that receives priorities: Tailscale 1.90 and the Rust client, which needs them to dial in order.
/// If the candidate with the highest priority is dead, a Go client before 1.88.3 waits for all of its other dials. By
/// then, the replicas that responded may have closed their unused connections. All 1.88 releases report one version.
const FIRST_WITH_PRIORITIES: CapVer = CapVer(130);

/// The host of the client's login URL. Without this entry, a client that cannot reach the listed addresses would wait
/// for their timeouts before every request.
const LOGIN_HOST: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// The ends of a connection that has worked for a client.
#[derive(Clone, Copy, Debug)]
pub struct ClientPath {
    pub source: IpAddr,
    /// `None` if an HTTP proxy hides the address that the client dialed. A port forward replaces it unnoticed.
    pub destination: Option<IpAddr>,
}

/// Whether a client can reach the addresses in its plan. Otherwise, it has arrived through its login URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reach {
    Seen,
    Unknown,
    /// They are private, and the client is on the internet.
    Unlikely,
}

impl ClientPath {
    fn reach(self, mut addresses: impl Iterator<Item = IpAddr> + Clone) -> Reach {
        let is_direct = |ip: &IpAddr| !is_private(*ip) || is_private(self.source) && are_near(*ip, self.source);
        match self.destination.filter(is_direct) {
            Some(destination) if addresses.clone().any(|ip| ip == destination) => Reach::Seen,
            _ if !is_private(self.source) && addresses.all(is_private) => Reach::Unlikely,
            _ => Reach::Unknown,
        }
    }

    /// Sorts the addresses of one host, starting with the kind that the client has used.
    fn sorted(self, addresses: &[IpAddr]) -> Vec<IpAddr> {
        let used = self.destination.filter(|ip| is_private(self.source) || !is_private(*ip)).unwrap_or(self.source);
        let mut addresses = addresses.to_vec();
        addresses.sort_by_key(|ip| (is_private(*ip) != is_private(used), ip.is_ipv4() != used.is_ipv4()));
        addresses
    }
}

fn is_private(ip: IpAddr) -> bool {
    match ip {
        // The last range is for carrier-grade NAT.
        IpAddr::V4(ip) => ip.is_private() || ip.is_loopback() || matches!(ip.octets(), [100, 64..128, ..]),
        IpAddr::V6(ip) => ip.is_unique_local() || ip.is_loopback(),
    }
}

/// Returns true if two private addresses are probably on one LAN, rather than connected by a port forward.
fn are_near(a: IpAddr, b: IpAddr) -> bool {
    let length = if a.is_loopback() && a.is_ipv4() {
        8
    } else if a.is_ipv4() {
        24
    } else {
        64
    };
    ipnet::IpNet::new(a, length).is_ok_and(|network| network.contains(&b))
}

/// Builds the dial plans of one replica's clients.
#[derive(Default)]
pub(super) struct DialPlans {
    own: Option<ReplicaId>,
    virtual_ip: ArcSwapOption<IpAddr>,
}

impl DialPlans {
    pub fn new(own: ReplicaId) -> Self {
        Self { own: Some(own), ..Self::default() }
    }

    /// Sets the virtual IP that precedes all replicas. Returns true if that is a change.
    pub fn prefer(&self, virtual_ip: Option<IpAddr>) -> bool {
        self.virtual_ip.swap(virtual_ip.map(Arc::new)).as_deref() != virtual_ip.as_ref()
    }

    /// Returns a client's dial plan, or `None` if the replicas have fewer than two addresses in total.
    ///
    /// This replica is first, so that a client's requests reach the replica that has its stream. The order of the
    /// others depends on the node ID, so a failed replica's clients spread evenly. Replicas that are shutting down or
    /// out of contact with the leader are last, since a client may still be able to reach them. Withdrawn replicas are
    /// left out. The less likely a client is to reach these addresses, the sooner it dials its login URL.
    pub fn of(&self, state: &State, node: NodeId, options: StreamOptions) -> Option<ControlDialPlan> {
        self.starting_with(state, node, options, self.own)
    }

    /// Returns a dial plan in which `first` precedes the other replicas.
    pub fn starting_with(
        &self,
        state: &State,
        node: NodeId,
        StreamOptions { cap_ver, path, .. }: StreamOptions,
        first: Option<ReplicaId>,
    ) -> Option<ControlDialPlan> {
        let replicas: Vec<&Replica> =
            state.replicas().map(|r| &**r).filter(|replica| !replica.client_addresses.is_empty()).collect();
        replicas.iter().flat_map(|replica| &replica.client_addresses).nth(1)?;
        let virtual_ip = self.virtual_ip.load().as_deref().copied();
        let mut ordered = permutation(node.0, replicas);
        ordered.retain(|replica| state.withdrawal(replica.id).client_port.is_none());
        // If the virtual IP doesn't respond, its holder's own address probably doesn't either.
        ordered.sort_by_key(|replica| (Some(replica.id) == first) == virtual_ip.is_some());
        ordered.sort_by_key(|replica| match replica.standing {
            Standing::Serving => 0,
            Standing::Leaving => 1,
            Standing::Away => 2,
        });
        let sorted = |addresses: &[IpAddr]| path.map_or_else(|| addresses.to_vec(), |path| path.sorted(addresses));
        let own_addresses = ordered.into_iter().map(|replica| sorted(&replica.client_addresses));
        let mut hosts: Vec<_> = virtual_ip.map(|ip| vec![ip]).into_iter().chain(own_addresses).collect();
        match (path.map_or(Reach::Seen, |path| path.reach(hosts.iter().flatten().copied())), hosts.get_mut(1)) {
            (Reach::Unlikely, _) => hosts.insert(0, vec![LOGIN_HOST]),
            // This doesn't delay the other hosts, and therefore a failover.
            (Reach::Unknown, Some(second)) => second.push(LOGIN_HOST),
            _ => hosts.push(vec![LOGIN_HOST]),
        }
        let mut candidates = staggered(hosts.iter().map(Vec::as_slice));
        if cap_ver >= FIRST_WITH_PRIORITIES {
            candidates.iter_mut().rev().zip(0..).for_each(|(candidate, priority)| candidate.priority = priority);
        }
        Some(ControlDialPlan { candidates })
    }
}

/// Returns candidates of equal priority that dial the addresses of one host after another.
fn staggered<'a>(hosts: impl Iterator<Item = &'a [IpAddr]>) -> Vec<ControlIpCandidate> {
    let mut candidates = Vec::new();
    for (i, addresses) in hosts.enumerate() {
        candidates.extend(addresses.iter().enumerate().map(|(j, ip)| ControlIpCandidate {
            ip: *ip,
            // Round to tenths to keep the JSON short.
            dial_start_delay_sec: ((STEP_SECONDS * i as f64 + STEP_WITHIN_SECONDS * j as f64) * 10.0).round() / 10.0,
            dial_timeout_sec: TIMEOUT_SECONDS,
            priority: 0,
        }));
    }
    candidates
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
        order_of(&DialPlans::default(), cluster, node)
    }

    fn order_of(plans: &DialPlans, cluster: &Cluster, node: u64) -> Vec<u8> {
        let mut plan = plans.of(&cluster.view(), NodeId(node), StreamOptions::new(FIRST_WITH_PRIORITIES)).unwrap();
        assert!(plan.candidates.is_sorted_by_key(|candidate| candidate.dial_start_delay_sec));
        assert!(plan.candidates.is_sorted_by(|a, b| a.priority > b.priority));
        assert_eq!(plan.candidates.pop().unwrap().ip, LOGIN_HOST);
        let last = |ip: IpAddr| match ip {
            IpAddr::V4(v4) => v4.octets()[3],
            IpAddr::V6(_) => 0,
        };
        plan.candidates.iter().map(|candidate| last(candidate.ip)).collect()
    }

    /// Returns a cluster whose replicas have these addresses, which are separated by spaces.
    async fn cluster(replicas: &[&str]) -> Cluster {
        let cluster = Cluster::in_memory(Settings {
            prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: "example.net".into(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::from_secs(120),
        });
        for (id, addresses) in (1..).zip(replicas) {
            let client_addresses = addresses.split(' ').map(|ip| ip.parse().unwrap()).collect();
            cluster.write(Command::ReplicaUp(Replica { client_addresses, ..replica(id, id) })).await.unwrap();
        }
        cluster
    }

    #[tokio::test]
    async fn plan_starts_with_what_has_worked() {
        let (lan, both) = (["10.0.0.1", "10.0.0.2", "10.0.0.3"], ["10.0.0.1 192.0.2.1 2001:db8::1", "10.0.0.2"]);
        for (replicas, source, destination, first, login_delay) in [
            (&lan[..], "10.0.0.77", Some("10.0.0.1"), "10.0.0.1", 0.9),
            (&lan, "198.51.100.7", Some("10.0.0.1"), "0.0.0.0", 0.0),
            (&lan, "198.51.100.7", None, "0.0.0.0", 0.0),
            (&lan, "192.168.5.7", Some("10.0.0.1"), "10.0.0.1", 0.4),
            (&lan, "10.0.0.77", None, "10.0.0.1", 0.4),
            (&both, "10.0.0.77", Some("10.0.0.1"), "10.0.0.1", 0.6),
            (&both, "198.51.100.7", Some("192.0.2.1"), "192.0.2.1", 0.6),
            (&both, "198.51.100.7", Some("10.0.0.1"), "192.0.2.1", 0.4),
            (&both, "2001:db8:7::7", Some("2001:db8::1"), "2001:db8::1", 0.6),
        ] {
            let path =
                ClientPath { source: source.parse().unwrap(), destination: destination.map(|ip| ip.parse().unwrap()) };
            let options = StreamOptions { path: Some(path), ..StreamOptions::new(FIRST_WITH_PRIORITIES) };
            let plan = DialPlans::new(ReplicaId(1)).of(&cluster(replicas).await.view(), NodeId(1), options).unwrap();
            let login = plan.candidates.iter().find(|candidate| candidate.ip == LOGIN_HOST).unwrap();
            assert_eq!(
                (plan.candidates[0].ip.to_string().as_str(), login.dial_start_delay_sec),
                (first, login_delay),
                "{path:?}"
            );
        }
    }

    #[tokio::test]
    async fn dials_lost_replicas_last_and_omits_removed() {
        let cluster = cluster(&["192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4"]).await;
        let firsts: std::collections::BTreeSet<u8> = (0..24).map(|node| order(&cluster, node)[0]).collect();
        assert_eq!(firsts, [1, 2, 3, 4].into());
        let plans = DialPlans::new(ReplicaId(2));
        assert!((0..24).all(|node| order_of(&plans, &cluster, node)[0] == 2));
        plans.prefer(Some([192, 0, 2, 100].into()));
        assert!((0..24).all(|node| matches!(order_of(&plans, &cluster, node)[..], [100, _, _, _, 2])));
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
