//! Starts the Funnel ingress, and connects it to the listeners whose ports it shares.

mod name_server;

use super::fallback_port::FallbackPort;
use super::{apps, sockets};
use quorumscale_apps::Proxy;
use quorumscale_cluster::Cluster;
use quorumscale_config::{Config, FunnelListener, LiveConfig};
use quorumscale_derp::{BatchReader, PortSharing};
use quorumscale_funnel::{Environment, Ingress, Prober};
use quorumscale_policy::CompiledPolicies;
use quorumscale_util::supervisor::spawn_cancellable;
use quorumscale_web::TrustedProxies;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// The hooks through which the TLS listeners pass connections to Funnel.
#[derive(Default)]
pub struct SharedPorts {
    pub main: PortSharing,
    pub relay: PortSharing,
    pub fallback: PortSharing,
}

/// Starts the task that runs the ingress whenever Funnel is enabled or an application exists.
pub fn start(
    config: &LiveConfig,
    cluster: &Cluster,
    policies: &Arc<CompiledPolicies>,
    proxies: &Arc<TrustedProxies>,
    proxy: &Proxy,
    fallback: &FallbackPort,
    stop: &CancellationToken,
) -> SharedPorts {
    if cluster.is_witness(cluster.id()) {
        return SharedPorts::default();
    }
    let ingress = Ingress::new(Environment {
        cluster: cluster.clone(),
        policies: policies.clone(),
        config: config.clone(),
        proxies: proxies.clone(),
        applications: apps::entrance(proxy, config, cluster, policies, stop),
        bind: sockets::bind_tcp,
        shared_address: fallback.shared_address(),
        name_server_problem: name_server::start(config, cluster, policies, stop),
    });
    spawn_cancellable(stop, ingress.clone().run());
    let ports = config.borrow().funnel.ports.clone();
    let sharing = |listener| {
        let shared = ports.iter().find(|port| port.listener == listener);
        shared.map(|shared| share(ingress.clone(), shared.port)).unwrap_or_default()
    };
    SharedPorts {
        main: sharing(FunnelListener::Main),
        relay: sharing(FunnelListener::Relay),
        fallback: fallback.address().map(FunnelListener::Own).map(sharing).unwrap_or_default(),
    }
}

/// Returns the function with which the API checks public nodes through this replica's ingress.
pub fn probe(config: &Config) -> quorumscale_api::FunnelProbe {
    let prober = Arc::new(Prober::new(config));
    Arc::new(move |host, sites| {
        let prober = prober.clone();
        Box::pin(async move { prober.accepts(&host, sites).await })
    })
}

fn share(ingress: Ingress, port: u16) -> PortSharing {
    PortSharing::new(move |stream, client| {
        let ingress = ingress.clone();
        Box::pin(async move {
            let (stream, unread) = ingress.divert(stream, client, port).await?;
            Some(BatchReader::with_unread(stream, unread.into()))
        })
    })
}
