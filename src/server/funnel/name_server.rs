//! Runs the name server while the stored setting `dns.authoritative.automatic` is on, without a restart.

use crate::StartError;
use crate::name_server::NameServerSockets;
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::settings::SettingValues;
use quorumscale_config::{Config, LiveConfig};
use quorumscale_policy::CompiledPolicies;
use quorumscale_settings::restart_on_change;
use quorumscale_util::supervisor::spawn_cancellable;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

const BIND_RETRY: Duration = Duration::from_secs(2);

/// Starts following the setting. The returned receiver holds the reason that the name server can't run, if any.
pub(super) fn start(
    config: &LiveConfig,
    cluster: &Cluster,
    policies: &Arc<CompiledPolicies>,
    stop: &CancellationToken,
) -> watch::Receiver<Option<String>> {
    let (problem, receiver) = watch::channel(None);
    // A name server in the replica's own file has been running since startup.
    if config.borrow().source.resolve(&SettingValues::new()).config.dns.authoritative.is_none() {
        let task = Task { config: config.clone(), cluster: cluster.clone(), policies: policies.clone(), problem };
        let is_on = |config: &Config| config.dns.authoritative.is_some();
        spawn_cancellable(stop, restart_on_change(config.clone(), is_on, move |_| task.clone().run()));
    }
    receiver
}

#[derive(Clone)]
struct Task {
    config: LiveConfig,
    cluster: Cluster,
    policies: Arc<CompiledPolicies>,
    problem: watch::Sender<Option<String>>,
}

impl Task {
    /// Serves DNS until the future is dropped, if the setting is on.
    async fn run(self) {
        let sockets = loop {
            let config = self.config.borrow().clone();
            match open(&config) {
                Ok(sockets) => break sockets,
                Err(error) => self.report(Some(format!("the name server cannot start: {error}"))),
            }
            tokio::time::sleep(BIND_RETRY).await;
        };
        self.report(None);
        let Some(sockets) = sockets else { return };
        let serving = CancellationToken::new();
        sockets.serve(&self.cluster, &self.policies, &self.config, &serving);
        let _stops_when_dropped = serving.drop_guard();
        std::future::pending().await
    }

    fn report(&self, problem: Option<String>) {
        self.cluster.report(Concern::NameServer, problem.clone());
        self.problem.send_replace(problem);
    }
}

/// Listens on all addresses, or else on the replica's own. A local resolver such as systemd-resolved often has the port
/// on a loopback address, which rules out the wildcard.
fn open(config: &Config) -> Result<Option<NameServerSockets>, StartError> {
    NameServerSockets::open(config).or_else(|error| {
        let (mut narrowed, own) = (config.clone(), own_addresses(config));
        let (Some(server), Some((first, others))) = (&mut narrowed.dns.authoritative, own.split_first()) else {
            return Err(error);
        };
        let port = server.listen_addr.port();
        server.listen_addr = SocketAddr::new(*first, port);
        server.other_listen_addrs = others.iter().map(|ip| SocketAddr::new(*ip, port)).collect();
        NameServerSockets::open(&narrowed)
    })
}

/// Returns the configured addresses that are assigned to this host. Behind NAT, the public ones are not.
fn own_addresses(config: &Config) -> Vec<IpAddr> {
    let advertised = config.funnel.public_addresses.iter().chain(&config.cluster.client_addresses).copied();
    let listening = config.cluster.listen_addr.into_iter().chain([config.listen_addr]).map(|addr| addr.ip());
    let candidates: BTreeSet<_> = advertised.chain(listening.filter(|ip| !ip.is_loopback())).collect();
    candidates.into_iter().filter(|ip| !ip.is_unspecified() && UdpSocket::bind((*ip, 0)).is_ok()).collect()
}
