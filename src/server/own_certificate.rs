//! Lets a main listener without a certificate also accept TLS, so that the console works at a plain `server_url`.

use super::{StartError, listen};
use quorumscale_certificates::self_signed::SelfSigned;
use quorumscale_cluster::Cluster;
use quorumscale_config::Config;
use quorumscale_util::supervisor::spawn_cancellable;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Returns `None` if the listener has another certificate, or cannot be reached over a network.
pub(super) fn start(
    config: &Config,
    cluster: &Cluster,
    stop: &CancellationToken,
) -> Result<Option<Arc<SelfSigned>>, StartError> {
    if config.tls.is_some() || config.listen_addr.ip().is_loopback() {
        return Ok(None);
    }
    let server = config.server_url.ip().map_or_else(|| config.server_url.host().to_owned(), |ip| ip.to_string());
    let hosts = config.cluster.client_addresses.iter().map(ToString::to_string).chain([server]);
    let certificate = SelfSigned::new(hosts.filter(|host| host.is_ascii()).collect())
        .map_err(|error| StartError::new("the console's certificate", error))?;
    spawn_cancellable(stop, certificate.clone().follow(cluster.clone()));
    Ok(Some(certificate))
}

pub(super) fn listener(certificate: &Arc<SelfSigned>) -> listen::Tls {
    listen::Tls { acceptor: certificate.acceptor(), sharing: Default::default(), former_url: None }
}
