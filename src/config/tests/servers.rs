//! Tests of `cluster.servers`.

use super::*;

const SHARED: &str = "server_url: http://192.168.1.100:8080\nlisten_addr: 0.0.0.0:8080\n";

fn shared(cluster: &str) -> String {
    format!("{SHARED}cluster: {{{cluster}}}\n")
}

#[test]
fn list_needs_no_value_of_its_own() {
    let cluster = loaded(&shared("servers: [c.example.com, 192.0.2.1, 'b.example.com:7000']")).cluster;
    let servers = cluster.servers.unwrap();
    assert_eq!(servers.entries, ["192.0.2.1:7946", "b.example.com:7000", "c.example.com:7946"]);
    assert_eq!((servers.expected, servers.dns_name(), servers.finds_own_address), (3, None, true));
    assert_eq!(cluster.listen_addr, Some("0.0.0.0:7946".parse().unwrap()));
    let cluster = loaded(&shared("servers: ['2001:db8:0::1']")).cluster;
    assert_eq!(cluster.listen_addr, Some("[::]:7946".parse().unwrap()));
    assert_eq!(cluster.servers.unwrap().expected, 1);
}

#[test]
fn dns_name_expects_three_servers() {
    for (more, expected) in [("", 3), (", bootstrap_expect: 5", 5)] {
        let servers = loaded(&shared(&format!("servers: [peers.example.com]{more}"))).cluster.servers.unwrap();
        assert_eq!((servers.dns_name(), servers.expected), (Some("peers.example.com:7946"), expected));
    }
}

#[test]
fn identity_determines_client_address_and_relay() {
    let file = loaded(&shared("servers: [192.0.2.1, 192.0.2.2, 192.0.2.3]"));
    let resolved = file.source.with_identity(12, "192.0.2.2:7946");
    assert_eq!((resolved.problems, resolved.warnings), (vec![], vec![]));
    // The identity also applies after the cluster's settings have changed.
    for config in [resolved.config.source.resolve(&Default::default()).config, resolved.config] {
        assert_eq!((config.cluster.id, config.cluster.advertise_addr.as_str()), (12, "192.0.2.2:7946"));
        assert_eq!(config.cluster.client_addresses, [std::net::IpAddr::from([192, 0, 2, 2])]);
        let relay = config.derp.server.unwrap();
        assert_eq!((relay.region_id, relay.host_name.as_str()), (912, "192.0.2.2"));
    }
}

#[test]
fn invalid_or_conflicting_keys_are_rejected() {
    for (cluster, expected) in [
        ("servers: ['http://a.example.com']", "must be HOST or HOST:PORT"),
        ("servers: [192.0.2.1, '192.0.2.1:7946', 192.0.2.2]", "each only once"),
        ("servers: [192.0.2.1], id: 1", "must not be set together with cluster.servers"),
        ("servers: [192.0.2.1], listen_addr: ''", "when cluster.servers is set"),
    ] {
        let error = refused(&shared(cluster));
        assert!(error.contains(expected), "{cluster}: {error}");
    }
}
