//! Checks which cluster answers at the clients' address, so that an old cluster steps aside for a restored one.
//!
//! A test restore never responds there, so it doesn't affect the live cluster.

use super::probes::endpoint::Endpoint;
use http::HeaderMap;
use quorumscale_cluster::Cluster;
use quorumscale_cluster::succession::{self, Carrier};
use quorumscale_config::LiveConfig;
use quorumscale_state::restoration;
use std::time::Duration;

/// Two clusters with one virtual IP compete for it, which makes the check urgent.
const VIRTUAL_IP_INTERVAL: Duration = Duration::from_secs(1);
const URL_INTERVAL: Duration = Duration::from_secs(15);

pub(super) async fn watch(cluster: &Cluster, config: &LiveConfig) {
    while !cluster.is_removed() {
        let config = config.borrow().clone();
        let (url, virtual_ip) = (Endpoint::of_url(&config.server_url), super::leased_address(&config));
        tokio::time::sleep(if virtual_ip.is_some() { VIRTUAL_IP_INTERVAL } else { URL_INTERVAL }).await;
        // An old replica that has taken the virtual IP back reaches only itself, so it has to be told.
        let mut headers = HeaderMap::new();
        if virtual_ip.is_some()
            && restoration::latest(&cluster.view()).is_some_and(|restoration| restoration.has_served)
            && let Some(claims) = succession::claims(cluster, Carrier::Request).and_then(|text| text.parse().ok())
        {
            headers.insert(succession::HEADER, claims);
        }
        let response = virtual_ip.map(|ip| url.at(ip)).unwrap_or(url).swap_headers(headers).await;
        if let Some(claims) = response.unwrap_or_default().get(succession::HEADER) {
            succession::honor(cluster, Carrier::Response, claims.as_bytes());
        }
    }
}
