//! Sets up the embedded relay.

use super::{StartError, directory_permissions};
use quorumscale_cluster::Cluster;
use quorumscale_config::{Config, RelayConfig, RelayListener};
use quorumscale_derp::{Bootstrap, Certificate, FileError, Relay};
use quorumscale_util::boxed;
use quorumscale_util::supervisor::supervised;
use std::net::IpAddr;
use std::num::NonZeroU16;
use std::sync::Arc;

/// The name of the relay's own certificate in the data directory.
pub const CERTIFICATE: &str = "relay-certificate.pem";
/// The maximum number of nodes connected to one relay.
const MAX_CLIENTS: usize = 20_000;

/// The replica's relay, ready to be served.
pub struct RelayParts {
    pub relay: Relay,
    /// The TLS configuration of the relay's own listener, or `None` if the main listener serves it.
    pub listener: Option<Arc<rustls::ServerConfig>>,
    config: RelayConfig,
    /// The port that clients use if the main listener serves the relay.
    main_port: u16,
    cert_sha256: Option<String>,
}

impl RelayParts {
    /// Creates the relay, or returns `None` if it is disabled in the configuration.
    pub fn new(config: &Config, cluster: &Cluster) -> Result<Option<Self>, StartError> {
        let Some(section) = config.derp.server.clone() else { return Ok(None) };
        const KEY: &str = "derp.server.private_key_path";
        let key = quorumscale_derp::load_or_make_key(Some(&section.private_key_path)).map_err(|error| match error {
            FileError::Write { path, source } => directory_permissions::refused(KEY, &path, source),
            error => StartError::new(KEY, error),
        })?;
        let relay = Relay::new(quorumscale_derp::Options {
            key,
            admit: if section.verify_clients {
                quorumscale_derp::verify_against(cluster)
            } else {
                quorumscale_derp::admit_all()
            },
            bootstrap: bootstrap(config, cluster),
            max_clients: MAX_CLIENTS,
            max_handshakes: config.limits.relay_handshakes,
        });
        if section.verify_clients {
            boxed::spawn(supervised(quorumscale_derp::disconnect_revoked(relay.clone(), cluster.clone())));
        }
        let (listener, cert_sha256) = match section.listener {
            RelayListener::Main => (None, None),
            RelayListener::Own(_) => {
                let path = config.data_dir.join(CERTIFICATE);
                let certificate = Certificate::load_or_make(&path, &section.host_name)
                    .map_err(|e| StartError::new("the relay's certificate", e))?;
                let tls = certificate.server_config().map_err(|e| StartError::new("the relay's certificate", e))?;
                (Some(tls), certificate.cert_sha256())
            }
        };
        Ok(Some(Self { relay, listener, config: section, main_port: config.server_url.port(), cert_sha256 }))
    }

    /// Returns the task that forwards packets to and from the other replicas' relays.
    pub fn mesh(&self, cluster: &Cluster) -> impl Future<Output = ()> + use<> {
        quorumscale_derp::run_mesh(self.relay.clone(), cluster.clone(), self.config.verify_clients)
    }

    /// Returns the relay's routes.
    pub fn router(&self) -> axum::Router {
        quorumscale_derp::router(self.relay.clone())
    }

    /// Returns the relay's record for the cluster state, which other replicas use to advertise the relay to their
    /// clients. Returns `None` if the relay should not be advertised.
    pub fn record(&self) -> Option<quorumscale_state::Relay> {
        let section = &self.config;
        let derp_port = match section.listener {
            RelayListener::Main => self.main_port,
            RelayListener::Own(addr) => addr.port(),
        };
        let stun_port = section.stun_listen_addr.map_or(0, |addr| addr.port());
        section.in_map.then(|| quorumscale_state::Relay {
            region_id: section.region_id,
            region_code: section.region_code.clone(),
            region_name: section.region_name.clone(),
            host_name: section.host_name.clone(),
            ipv4: section.ipv4,
            ipv6: section.ipv6,
            derp_port: section.advertise_port.map_or(derp_port, NonZeroU16::get),
            stun_port: section.advertise_stun_port.map_or(stun_port, NonZeroU16::get),
            cert_sha256: self.cert_sha256.clone(),
            insecure_for_tests: section.insecure_for_tests,
        })
    }
}

/// Returns the bootstrap DNS resolver, which gives the replicas' addresses to clients that can't resolve the login
/// server's name.
fn bootstrap(config: &Config, cluster: &Cluster) -> Bootstrap {
    let cluster = cluster.clone();
    Bootstrap::new(config.server_url.host(), move || {
        let view = cluster.view();
        let mut addresses: Vec<IpAddr> = view.replicas().flat_map(|r| r.client_addresses.iter().copied()).collect();
        addresses.sort_unstable();
        addresses.dedup();
        addresses
    })
}
