//! Checks which cluster answers at the clients' address, so that an old cluster steps aside for a restored one.
//!
//! A test restore never responds there, so it doesn't affect the live cluster.

use super::probes::endpoint::Endpoint;
use futures::future::join_all;
use http::HeaderMap;
use quorumscale_cluster::Cluster;
use quorumscale_cluster::succession::{self, Carrier};
use quorumscale_config::LiveConfig;
use quorumscale_state::restoration;
use std::time::Duration;

/// A replica is most likely to be outdated when it starts, and a load balancer may send a check back to its own cluster.
const FIRST_INTERVAL: Duration = Duration::from_millis(100);
/// Two clusters with one virtual IP compete for it, which makes the check urgent.
const VIRTUAL_IP_INTERVAL: Duration = Duration::from_secs(1);
const URL_INTERVAL: Duration = Duration::from_secs(15);

pub(super) async fn watch(cluster: &Cluster, config: &LiveConfig) {
    let (mut interval, mut has_served) = (FIRST_INTERVAL, false);
    while !cluster.is_removed() {
        tokio::time::sleep(interval).await;
        let config = config.borrow().clone();
        let (url, virtual_ip) = (Endpoint::of_url(&config.server_url), super::leased_address(&config));
        interval = (interval * 5 / 4).min(if virtual_ip.is_some() { VIRTUAL_IP_INTERVAL } else { URL_INTERVAL });
        has_served |= restoration::latest(&cluster.view()).is_some_and(|restoration| restoration.has_served);
        // An old replica that has taken the virtual IP back reaches only itself, so it has to be told.
        let mut headers = HeaderMap::new();
        if virtual_ip.is_some()
            && has_served
            && let Some(claims) = succession::claims(cluster, Carrier::Request).and_then(|text| text.parse().ok())
        {
            headers.insert(succession::HEADER, claims);
        }
        let endpoints = match virtual_ip {
            Some(ip) => vec![url.at(ip)],
            None => url.at_each_address().await,
        };
        let responses = join_all(endpoints.iter().map(|endpoint| endpoint.swap_headers(headers.clone()))).await;
        for claims in responses.iter().flatten().filter_map(|response| response.get(succession::HEADER)) {
            succession::honor(cluster, Carrier::Response, claims.as_bytes());
            // A recovery leaves no restoration record. A rehearsed restore has the same claims as the real one.
            has_served |= virtual_ip.is_some()
                && restoration::latest(&cluster.view()).is_none()
                && succession::claims(cluster, Carrier::Response).is_some_and(|own| own == *claims);
        }
    }
}
