//! Starts the authoritative name server of the tailnet's domain.

use super::{StartError, sockets};
use quorumscale_cluster::Cluster;
use quorumscale_config::{Authoritative, Config, LiveConfig};
use quorumscale_dns::authoritative::{NameServer, ZoneSettings, serve_tcp, serve_udp};
use quorumscale_util::live::Live;
use quorumscale_util::supervisor::spawn_until;
use tokio::net::{TcpListener, UdpSocket};
use tokio_util::sync::CancellationToken;

const KEY: &str = "dns.authoritative.listen_addr";

/// The bound sockets of the name server.
pub struct NameServerSockets {
    udp: UdpSocket,
    tcp: TcpListener,
    zone: ZoneSettings,
}

impl NameServerSockets {
    /// Binds the sockets. Returns `None` if the name server is not configured.
    pub fn open(config: &Config) -> Result<Option<Self>, StartError> {
        let Some(Authoritative { listen_addr, zone, .. }) = config.dns.authoritative.clone() else { return Ok(None) };
        let (udp, tcp) = (sockets::udp(KEY, listen_addr)?, sockets::tcp(KEY, listen_addr)?);
        Ok(Some(Self { udp, tcp, zone }))
    }

    /// Serves DNS until `stop` is canceled.
    pub fn serve(self, cluster: &Cluster, config: &LiveConfig, stop: &CancellationToken) {
        let Self { udp, tcp, zone } = self;
        let zone = Live::derived(config, move |config| {
            config.dns.authoritative.as_ref().map_or(&zone, |server| &server.zone).clone()
        });
        let quorum = cluster.quorum();
        let cluster = cluster.clone();
        let server = NameServer::new(zone, move || cluster.view(), quorum);
        let (by_udp, by_tcp) = (serve_udp(server.clone(), udp), serve_tcp(server, tcp));
        let stopped = stop.clone();
        spawn_until(stop, async move { _ = stopped.run_until_cancelled(by_udp).await });
        let stopped = stop.clone();
        spawn_until(stop, async move { _ = stopped.run_until_cancelled(by_tcp).await });
    }
}
