//! Starts the authoritative name server of the tailnet's domain.

use super::{StartError, sockets};
use quorumscale_admin::own_names;
use quorumscale_cluster::Cluster;
use quorumscale_config::{Config, LiveConfig};
use quorumscale_dns::authoritative::{FunnelLookup, NameServer, ZoneSettings, serve_tcp, serve_udp};
use quorumscale_policy::CompiledPolicies;
use quorumscale_util::live::Live;
use quorumscale_util::supervisor::spawn_cancellable;
use std::sync::Arc;
use tokio::net::{TcpListener, UdpSocket};
use tokio_util::sync::CancellationToken;

const KEY: &str = "dns.authoritative.listen_addr";

/// The bound sockets of the name server.
pub struct NameServerSockets {
    sockets: Vec<(UdpSocket, TcpListener)>,
    zone: ZoneSettings,
}

impl NameServerSockets {
    /// Binds the sockets. Returns `None` if the name server is not configured.
    pub fn open(config: &Config) -> Result<Option<Self>, StartError> {
        let Some(server) = &config.dns.authoritative else { return Ok(None) };
        let sockets = sockets::udp_and_tcp(KEY, &server.listen_addrs().collect::<Vec<_>>())?;
        Ok(Some(Self { sockets, zone: server.zone.clone() }))
    }

    /// Serves DNS until `stop` is canceled.
    pub fn serve(
        self,
        cluster: &Cluster,
        policies: &Arc<CompiledPolicies>,
        config: &LiveConfig,
        stop: &CancellationToken,
    ) {
        let Self { sockets, zone } = self;
        let root = cluster.clone();
        let zone = Live::derived(config, move |config| ZoneSettings {
            server_names: own_names::all(&root.view(), config),
            ..config.dns.authoritative.as_ref().map_or(&zone, |server| &server.zone).clone()
        });
        let (quorum, funnel) = (cluster.quorum(), funnel_lookup(cluster.clone(), policies.clone()));
        let cluster = cluster.clone();
        let server = NameServer::with_funnel(zone, move || cluster.view(), quorum, funnel);
        for (udp, tcp) in sockets {
            spawn_cancellable(stop, serve_udp(server.clone(), udp));
            spawn_cancellable(stop, serve_tcp(server.clone(), tcp));
        }
    }
}

/// Resolves the names of nodes that use Funnel to the healthy ingresses.
fn funnel_lookup(cluster: Cluster, policies: Arc<CompiledPolicies>) -> Box<FunnelLookup> {
    let quorum = cluster.quorum();
    Box::new(move |state, node| {
        // `policies` belongs to the default tailnet, which is also the only one with Funnel.
        if state.tailnet().is_some()
            || !node.hostinfo.has_funnel()
            || policies.in_force(state).check_funnel(state, node).is_err()
        {
            return None;
        }
        let mut addresses = state.funnel_addresses();
        if !*quorum.borrow() {
            // Failures cannot be recorded without a quorum, so only this replica is known to be running.
            let own = state.ingress_report(cluster.id()).filter(|own| own.incarnation == cluster.incarnation());
            addresses.retain(|address| own.is_some_and(|own| own.addresses.contains(address)));
        }
        Some(addresses)
    })
}
