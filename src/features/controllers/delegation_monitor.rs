//! Checks the delegation of the tailnet's domain in the background, so that `cluster status` does not wait for DNS.

use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::{Authoritative, LiveConfig};
use quorumscale_dns::delegation::{self, Problem};
use quorumscale_settings::restart_on_change;
use quorumscale_util::backoff::Backoff;
use quorumscale_util::supervisor::spawn_cancellable;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The first check runs soon after startup. The interval then doubles, up to a minute.
const FIRST_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL: Duration = Duration::from_secs(60);

/// Starts checking the DNS delegation if this replica is a name server. The returned receiver holds the current
/// delegation problem, if any.
pub fn start(config: &LiveConfig, cluster: &Cluster, stop: &CancellationToken) -> watch::Receiver<Option<Problem>> {
    let (sender, receiver) = watch::channel(None);
    let cluster = cluster.clone();
    let run = move |server| check(server, cluster.clone(), sender.clone());
    spawn_cancellable(stop, restart_on_change(config.clone(), |config| config.dns.authoritative.clone(), run));
    receiver
}

async fn check(server: Option<Authoritative>, cluster: Cluster, problem: watch::Sender<Option<Problem>>) {
    let publish = |found: Option<Problem>| {
        cluster.report(Concern::Delegation, found.as_ref().map(ToString::to_string));
        problem.send_replace(found);
    };
    let Some(server) = server else { return publish(None) };
    let mut interval = Backoff::new(FIRST_INTERVAL, MAX_INTERVAL);
    loop {
        tokio::time::sleep(interval.delay()).await;
        let domain = cluster.view().base_domain().to_owned();
        if !domain.is_empty() {
            publish(delegation::problem(&domain, &server.zone.name_servers, &server.resolvers).await);
            interval.increase();
        }
    }
}
