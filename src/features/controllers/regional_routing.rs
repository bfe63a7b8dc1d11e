//! Selects the subnet routers that serve their own regions (`node.routes.regional`).
//!
//! A router that fails loses its region's clients immediately, and gets them back only after it has stayed healthy for
//! two minutes. Otherwise a flapping router would keep breaking their connections. Each replica derives this from the
//! changes that it applies and stores nothing, so a restarted replica can end a probation early.

use quorumscale_cluster::Cluster;
use quorumscale_config::key;
use quorumscale_netmap::Hub;
use quorumscale_policy::regional::RegionalRouters;
use quorumscale_settings::TailnetSettings;
use quorumscale_state::{NodeId, State};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

const PROBATION: Duration = Duration::from_secs(120);
/// The minimum time between two evaluations, which cover all routes.
const PAUSE: Duration = Duration::from_millis(100);

/// Runs until the future is dropped.
pub async fn run(cluster: Cluster, settings: TailnetSettings, hub: Hub) {
    let (mut applied, mut history) = (cluster.applied(), History::default());
    let (mut version, mut is_enabled, mut in_service) = (None, false, BTreeSet::new());
    loop {
        let view = cluster.view();
        if version.replace(view.settings_version()) != Some(view.settings_version()) {
            is_enabled = settings.get(&view, key::NODE_ROUTES_REGIONAL);
        }
        let (now, routers) = (Instant::now(), if is_enabled { view.redundant_routers() } else { [].into() });
        history.observe(routers.into_iter().map(|id| (id, is_healthy(&view, id))), now);
        let before = std::mem::replace(&mut in_service, history.serving(now).collect());
        if is_enabled {
            log_changes(&view, &before, &in_service);
        }
        let serving = in_service.iter().filter_map(|id| view.authorized(*id));
        hub.set_regional_routers(serving.collect::<RegionalRouters>());
        drop(view);
        if is_enabled {
            sleep(PAUSE).await;
        }
        let probation_end = history.next_return(now);
        tokio::select! {
            Ok(()) = applied.changed() => {}
            () = sleep_until(probation_end.unwrap_or(now)), if probation_end.is_some() => {}
            else => return std::future::pending().await,
        }
    }
}

fn log_changes(view: &State, before: &BTreeSet<NodeId>, after: &BTreeSet<NodeId>) {
    for router in before.symmetric_difference(after).filter_map(|id| view.node(*id)) {
        let change = if after.contains(&router.id) { "now serves" } else { "no longer serves" };
        tracing::info!(node = %router.id, name = router.given_name.as_str(), "a subnet router {change} its region");
    }
}

fn is_healthy(view: &State, id: NodeId) -> bool {
    view.is_reached(id) && view.authorized(id).is_some()
}

/// The routers that have been healthy at some point.
#[derive(Default)]
struct History(BTreeMap<NodeId, Health>);

#[derive(Clone, Copy)]
enum Health {
    Healthy { serves_from: Instant },
    Failed,
}

impl History {
    fn observe(&mut self, routers: impl Iterator<Item = (NodeId, bool)>, now: Instant) {
        let next = |(id, is_healthy)| {
            let health = match (self.0.get(&id), is_healthy) {
                (None, false) => return None,
                (None, true) => Health::Healthy { serves_from: now },
                (Some(Health::Failed), true) => Health::Healthy { serves_from: now + PROBATION },
                (Some(healthy), true) => *healthy,
                (Some(_), false) => Health::Failed,
            };
            Some((id, health))
        };
        self.0 = routers.filter_map(next).collect();
    }

    fn healthy(&self) -> impl Iterator<Item = (NodeId, Instant)> {
        self.0.iter().filter_map(|(id, health)| match health {
            Health::Healthy { serves_from } => Some((*id, *serves_from)),
            Health::Failed => None,
        })
    }

    fn serving(&self, now: Instant) -> impl Iterator<Item = NodeId> {
        self.healthy().filter(move |(_, from)| *from <= now).map(|(id, _)| id)
    }

    /// Returns when the next probation ends.
    fn next_return(&self, now: Instant) -> Option<Instant> {
        self.healthy().map(|(_, from)| from).filter(|from| *from > now).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flapping_router_stays_out_until_it_is_stable() {
        let (mut history, start) = (History::default(), Instant::now());
        let mut serves = |seconds, is_healthy| {
            let now = start + Duration::from_secs(seconds);
            history.observe([(NodeId(1), is_healthy)].into_iter(), now);
            history.serving(now).count() == 1
        };
        assert!(!serves(0, false) && serves(1, true), "a new router should not wait");
        for seconds in [10, 100, 200] {
            assert!(!serves(seconds, false) && !serves(seconds + 5, true));
        }
        assert!(!serves(324, true) && serves(325, true));
    }
}
