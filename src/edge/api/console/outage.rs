//! Finds this replica's own address for the link to an outage session.

use crate::Options;
use crate::cluster::own_url;
use axum::http::Uri;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// Returns the URLs at which a browser may reach this replica, starting with the most likely to work.
pub fn server_urls(options: &Options) -> Vec<String> {
    let view = options.cluster.view();
    let record = view.replica(options.cluster.id());
    let shared = options.server_url.get().parse::<Uri>().unwrap_or_default();
    let advertised = record.and_then(|record| own_url(&shared, record)).map(|own| own.url);
    // An IP address in `server_url` belongs to one replica, or is a virtual IP, which needs a quorum.
    let is_name = shared.host().is_some_and(|host| host.trim_matches(['[', ']']).parse::<IpAddr>().is_err());
    let by_name = is_name.then(|| options.server_url.get().trim_end_matches('/').to_owned());
    let listener = options.outage_sessions.listen_addr().map(|listener| {
        let public = record.and_then(|record| record.client_addresses.first().copied());
        let ip = Some(listener.ip()).filter(|ip| !ip.is_unspecified()).or(public);
        let address = SocketAddr::new(ip.unwrap_or(Ipv4Addr::LOCALHOST.into()), listener.port());
        format!("{}://{address}", if options.has_tls { "https" } else { "http" })
    });
    // A certificate for a name is not valid for the listener's address.
    let candidates = if options.has_tls { [advertised, by_name, listener] } else { [listener, advertised, by_name] };
    let mut urls = Vec::new();
    for url in candidates.into_iter().flatten() {
        if !urls.contains(&url) {
            urls.push(url);
        }
    }
    urls
}
