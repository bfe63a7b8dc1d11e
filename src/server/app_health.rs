//! Reports this replica's health checks and name conflicts in `cluster status` and `apps status`.

use quorumscale_admin::own_names;
use quorumscale_apps::{Proxy, TargetHealth};
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::{Config, LiveConfig};
use quorumscale_state::{IngressHealth, State, apps};
use std::sync::Arc;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(5);

/// Runs until the future is dropped.
pub async fn run(cluster: Cluster, config: LiveConfig, proxy: Proxy) {
    let proxy = Arc::new(proxy);
    quorumscale_api::apps::status::serve_checks(&cluster, &proxy);
    own_names::serve(&cluster, config.clone());
    loop {
        cluster.metronome().tick(INTERVAL).await;
        let view = cluster.view();
        let serves = apps::exist(&view) && !view.is_witness(cluster.id());
        let problem = match view.ingress_health(cluster.id()) {
            _ if !serves => None,
            IngressHealth::Healthy => with_own_name(&view, &config.borrow()).or_else(|| without_target(&view, &proxy)),
            // The status shows a replica that is down, and a start takes a moment.
            IngressHealth::Disabled | IngressHealth::ReplicaDown | IngressHealth::Starting => None,
            health => Some(format!("cannot serve applications: {}", health.to_string().replace('\n', "; "))),
        };
        cluster.report(Concern::AppUnavailable, problem);
        let overlaps = if view.is_witness(cluster.id()) { None } else { own_names::overlaps(&view, &config.borrow()) };
        cluster.report(Concern::OwnNames, overlaps);
    }
}

fn with_own_name(view: &State, config: &Config) -> Option<String> {
    apps::all(view).find_map(|app| {
        let problem = own_names::local_problem(config, app.spec.domain.as_str())?;
        Some(format!("cannot serve the application {}: {problem}", app.name.label()))
    })
}

fn without_target(view: &State, proxy: &Proxy) -> Option<String> {
    let app = apps::all(view).find(|app| {
        let targets = proxy.target_health(app);
        !targets.is_empty() && targets.iter().all(|health| matches!(health, TargetHealth::Failing(_)))
    })?;
    let name = app.name.label();
    Some(format!("no target of the application {name} responds: see \"quorumscale apps status {name}\""))
}
