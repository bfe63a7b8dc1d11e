//! Records whether a node connects through a former `server_url`.

use quorumscale_cluster::Cluster;
use quorumscale_state::{Command, Node};

/// Marks a request that arrived without TLS, on a listener that is kept for a former URL.
#[derive(Clone, Copy)]
pub struct ViaFormerUrl;

/// `host` is the host and port of the URL that the client logged in with.
pub async fn record(cluster: &Cluster, server_url: &str, node: &Node, host: &str, via: Option<ViaFormerUrl>) {
    let view = cluster.view();
    let known = view.key_on_former_url(node.id);
    // A client needs a new key to change its URL.
    let is_former = uses_former(view.former_urls(), server_url, host, via).unwrap_or(known == Some(node.node_key));
    if known != is_former.then_some(node.node_key)
        && let Err(error) =
            cluster.submit(Default::default(), Command::RecordLoginUrl { node: node.id, is_former }).await
    {
        tracing::debug!(node = %node.id, %error, "cannot record which URL a node uses");
    }
}

/// Returns `None` if the request would look the same with either URL.
fn uses_former<'a>(
    mut former: impl Iterator<Item = &'a str>,
    current: &str,
    host: &str,
    via: Option<ViaFormerUrl>,
) -> Option<bool> {
    let has_host = |url: &str| url.split_once("://").is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(host));
    let has_port = host.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    match (former.any(has_host), has_host(current)) {
        // This replica has not been reconfigured yet.
        _ if current.to_ascii_lowercase().starts_with("http:") => Some(true),
        (true, false) => Some(true),
        (false, true) => Some(false),
        // With default ports, all clients try both port 80 and port 443.
        (true, true) if !has_port => None,
        // Clients with an `http://` URL also use TLS, when they reconnect on port 443.
        _ => via.map(|_| true),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identifies_the_url_by_host_and_transport() {
        for (former, current, host, is_plain, expected) in [
            ("http://10.0.0.1:8080", "https://vpn.example.com", "10.0.0.1:8080", false, Some(true)),
            ("http://10.0.0.1", "https://vpn.example.com", "VPN.example.com", true, Some(false)),
            ("http://10.0.0.1:8080", "https://vpn.example.com", "10.0.0.2:8080", true, Some(true)),
            ("http://vpn:8080", "https://vpn:8080", "vpn:8080", true, Some(true)),
            ("http://vpn:8080", "https://vpn:8080", "vpn:8080", false, None),
            ("http://vpn:8080", "https://vpn", "alias:8080", false, None),
            ("http://[fd00::1]", "https://[fd00::1]", "[fd00::1]", true, None),
            ("http://vpn:8080", "http://vpn:8080", "vpn:8080", false, Some(true)),
        ] {
            assert_eq!(
                uses_former([former].into_iter(), current, host, is_plain.then_some(ViaFormerUrl)),
                expected,
                "{host}"
            );
        }
    }
}
