//! Places each client's control connection where the loss of a host hurts it least.
//!
//! A client takes two minutes to notice that a host has died. On the virtual IP, the next holder resets the connection
//! within seconds, so clients are kept there. Otherwise, `separation` at least keeps relayed traffic flowing.

mod moves;
mod separation;

use crate::tailnets::Sites;
use moves::Moves;
use quorumscale_cluster::Cluster;
use quorumscale_config::LiveConfig;
use quorumscale_config::key;
use quorumscale_derp::Relay;
use quorumscale_settings::TailnetSettings;
#[allow(clippy::disallowed_types, reason = "a replica serves the clients of all tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{LeasePhase, NodeId, ReplicaId, Standing, State, VirtualIpLease};
use separation::Separation;
use std::sync::Arc;
use std::time::Duration;

const ROUND: Duration = Duration::from_secs(1);

pub struct Placement {
    pub cluster: Cluster,
    pub sites: Arc<Sites>,
    pub relay: Option<Relay>,
    pub settings: TailnetSettings,
    pub config: LiveConfig,
}

impl Placement {
    /// Runs until the future is dropped.
    pub async fn run(self) {
        let (mut moves, mut separation) = (Moves::default(), Separation::default());
        let (mut version, mut limit, mut is_spread, mut epoch) = (None, 0, false, None);
        loop {
            self.cluster.metronome().tick(ROUND).await;
            let view = self.cluster.view();
            if version.replace(view.settings_version()) != Some(view.settings_version()) {
                limit = self.settings.find(&view, key::CLUSTER_SPREAD_CLIENTS_ABOVE).unwrap_or(u64::MAX);
            }
            let configured = self.config.borrow().cluster.client_access.virtual_ip;
            let lease = view.virtual_ip_lease().filter(|lease| Some(lease.address) == configured);
            if std::mem::replace(&mut epoch, lease.map(|lease| lease.epoch)) != epoch {
                moves = Moves::default();
            }
            // The margin keeps a fleet that is close to the limit from moving back and forth.
            let nodes = || view.all_tailnets().map(State::node_count).sum::<usize>() as u64;
            is_spread = lease.is_some() && nodes() > if is_spread { limit - limit / 10 } else { limit };
            let kept_on = lease.filter(|_| !is_spread);
            self.sites.hubs().iter().for_each(|hub| hub.prefer_virtual_ip(kept_on.map(|lease| lease.address)));
            moves.start_round();
            let others = self.destinations(&view);
            if is_spread {
                self.spread(&others, &mut moves);
            }
            match (kept_on, &self.relay) {
                (Some(lease), _) => self.gather(lease, &others, &mut moves),
                (None, Some(relay)) => separation.run(relay, &view, &self.sites, &others, &mut moves),
                (None, None) => {}
            }
        }
    }

    /// Moves back the clients that fell back to this replica's own address while the virtual IP had no holder.
    fn gather(&self, lease: &VirtualIpLease, others: &[ReplicaId], moves: &mut Moves) {
        let holder = lease.holder.replica;
        if lease.phase != LeasePhase::Held || holder != self.cluster.id() && !others.contains(&holder) {
            return;
        }
        for hub in self.sites.hubs() {
            hub.movable_clients(false)
                .into_iter()
                .for_each(|node| moves.attempt(node, || hub.move_client(node, holder)));
        }
    }

    /// Gives the other replicas their share of the clients on the virtual IP.
    fn spread(&self, others: &[ReplicaId], moves: &mut Moves) {
        let share = |node: NodeId| Some((node, *others.get((node.0 % (others.len() as u64 + 1)) as usize)?));
        for hub in self.sites.hubs() {
            for (node, to) in hub.movable_clients(true).into_iter().filter_map(share) {
                moves.attempt(node, || hub.move_client(node, to));
            }
        }
    }

    /// Returns the other replicas that clients can dial.
    fn destinations(&self, view: &State) -> Vec<ReplicaId> {
        let reachable = quorumscale_client_access::reachable_replicas(&self.cluster).into_iter();
        let serving = reachable.filter_map(|id| view.replica(id)).filter(|to| to.standing == Standing::Serving);
        serving.filter(|to| !to.client_addresses.is_empty()).map(|to| to.id).collect()
    }
}
