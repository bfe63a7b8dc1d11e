//! Exchanges claims with the clusters that respond at the clients' address, so that the older ones step aside.

use super::probes::endpoint::Endpoint;
use futures::future::join_all;
use http::HeaderMap;
use quorumscale_cluster::Cluster;
use quorumscale_cluster::succession::{self, Carrier};
use quorumscale_config::{Config, LiveConfig};
use quorumscale_state::restoration;
use std::time::Duration;

/// A replica is most likely to be outdated when it starts, and a load balancer may send a check back to its own cluster.
const FIRST_INTERVAL: Duration = Duration::from_millis(100);
/// Two clusters with one virtual IP compete for it, which makes the check urgent.
const VIRTUAL_IP_INTERVAL: Duration = Duration::from_secs(1);
const URL_INTERVAL: Duration = Duration::from_secs(15);

pub(super) async fn watch(cluster: &Cluster, config: &LiveConfig) {
    let mut interval = FIRST_INTERVAL;
    while !cluster.is_removed() {
        tokio::time::sleep(interval).await;
        let config = config.borrow().clone();
        let longest = if super::leased_address(&config).is_some() { VIRTUAL_IP_INTERVAL } else { URL_INTERVAL };
        interval = (interval * 5 / 4).min(longest);
        exchange_claims(cluster, &config).await;
    }
}

/// Sends this cluster's claims to each address that clients use, and honors those in the responses.
pub async fn exchange_claims(cluster: &Cluster, config: &Config) {
    let (url, virtual_ip) = (Endpoint::of_url(&config.server_url), super::leased_address(config));
    // A copy from the previous release has no generation. It counts as confirmed, although it may be a rehearsal.
    let has_served = virtual_ip.is_some() && restoration::latest(&cluster.view()).is_some_and(|it| it.has_served);
    // An old replica that has the address reaches only itself, so the claims have to be sent to it.
    let mut headers = HeaderMap::new();
    if (has_served || succession::stored_record(cluster).is_some())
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
    }
}
