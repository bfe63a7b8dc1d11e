//! Tests for generated configuration files.

use super::*;
use crate::{NewReplica, Peer, RelayListener, Tls, shared};
use std::net::{IpAddr, SocketAddr};

fn replica(id: u64, address: &str) -> NewReplica {
    NewReplica {
        id,
        address: address.parse().unwrap(),
        peer_port: 7946,
        server_url: None,
        virtual_ip: None,
        data_dir: "/data".into(),
        unix_socket: "/run/s".into(),
        peers: Vec::new(),
        is_witness: false,
    }
}

#[test]
fn witness_joins_without_client_addresses_or_a_relay() {
    let new = NewReplica { is_witness: true, ..replica(3, "192.0.2.3") };
    let config = loaded(&new.joining_file("join", "server_url: http://vpn.example.com\n", None).unwrap());
    assert!(config.get(crate::key::CLUSTER_WITNESS));
    assert!(config.cluster.client_addresses.is_empty() && config.derp.server.is_none());
}

#[test]
fn first_replica_listens_for_peers() {
    let config = loaded(&replica(1, "192.168.1.10").first_file("setup"));
    assert_eq!(config.cluster.initial_state, quorumscale_cluster_types::InitialState::Existing);
    assert_eq!(config.server_url.as_str(), "http://192.168.1.10:8080");
    assert_eq!(config.listen_addr.to_string(), "0.0.0.0:8080");
    assert_eq!(config.cluster.listen_addr.unwrap().to_string(), "0.0.0.0:7946");
    assert_eq!(config.cluster.advertise_addr, "192.168.1.10:7946");
    assert_eq!(config.cluster.client_addresses, ["192.168.1.10".parse::<IpAddr>().unwrap()]);
    let relay = config.derp.server.unwrap();
    assert_eq!((relay.host_name.as_str(), relay.listener), ("192.168.1.10", RelayListener::Own(([0; 4], 8443).into())));
    assert!(config.tls.is_none() && config.cluster.peers.is_empty());
}

#[test]
fn loopback_replicas_bind_own_address() {
    let config = loaded(&replica(1, "127.0.0.2").first_file("setup"));
    let own = |port: u16| SocketAddr::from(([127, 0, 0, 2], port));
    assert_eq!((config.listen_addr, config.metrics_listen_addr), (own(8080), Some(own(9090))));
    assert_eq!(config.cluster.listen_addr, Some(own(7946)));
    assert_eq!(config.derp.server.unwrap().stun_listen_addr, Some(own(3478)));
}

#[test]
fn host_name_url_enables_acme() {
    let url = Some("https://vpn.example.org".parse().unwrap());
    let config = loaded(&NewReplica { server_url: url, ..replica(1, "192.0.2.1") }.first_file("setup"));
    assert_eq!(config.listen_addr.port(), 443);
    assert!(matches!(config.tls, Some(Tls::Acme(acme)) if acme.host_name == "vpn.example.org"));
}

#[test]
fn joiner_inherits_shared_keys_only() {
    let member_file = file(
        "server_url: http://192.0.2.1:8080\nLISTEN_ADDR: 192.0.2.1:8080\nmetrics_listen_addr: 127.0.0.1:9090\n\
         data_dir: /elsewhere\nnoise: {private_key_path: old.key}\n\
         dns:\n  base_domain: tailnet.example.com\n  nameservers:\n    global: [192.0.2.1]\n    split: {a.example: [1.1.1.1]}\n\
         \x20 extra_records:\n    - {name: \"x.example.com\", type: A, value: \"100.64.0.1\"}\n\
         unix_socket_permission: \"0700\"\nnode: {expiry: 180d}\n\
         cluster:\n  id: 1\n  listen_addr: 192.0.2.1:7946\n  secret_path: here\n  snapshot_every: 70000\n\
         derp: {server: {region_id: 950, ipv4: 192.0.2.1, listen_addr: \"10.0.0.1:8443\"}}\ncli: {api_key: k}\n",
    );
    let shared = shared(Some(&member_file.path)).unwrap();
    assert!(!shared.contains("api_key") && !shared.contains("elsewhere") && !shared.contains("old.key"), "{shared}");
    let peers = vec![Peer { id: 1, address: "192.0.2.1:7946".into() }];
    let new = NewReplica { peers: peers.clone(), ..replica(2, "192.0.2.2") };
    let config = loaded(&new.joining_file("join", &shared, "192.0.2.1".parse().ok()).unwrap());
    assert_eq!(config.server_url.as_str(), "http://192.0.2.2:8080");
    assert_eq!(config.listen_addr.to_string(), "192.0.2.2:8080");
    assert_eq!(config.metrics_listen_addr.unwrap().to_string(), "127.0.0.1:9090");
    assert_eq!((config.cluster.id, config.cluster.snapshot_every, config.cluster.peers), (2, 70000, peers));
    assert_eq!((config.data_dir, config.unix_socket_permission), ("/data".into(), 0o700));
    assert_eq!((config.dns.base_domain.as_str(), config.dns.extra_records.len()), ("tailnet.example.com", 1));
    assert_eq!(config.dns.nameservers, ["192.0.2.1"], "name server addresses should not be rewritten");
    assert_eq!(config.dns.split, [("a.example".to_owned(), vec!["1.1.1.1".to_owned()])]);
    let relay = config.derp.server.unwrap();
    assert_eq!((relay.region_id, relay.host_name.as_str()), (902, "192.0.2.2"));
    assert_eq!(relay.listener, RelayListener::Own(([0; 4], 8443).into()));
}

#[test]
fn server_that_joins_a_listed_cluster_has_no_id() {
    let shared = "server_url: http://hs.example.com\ncluster: {servers: [192.0.2.1, 192.0.2.2, 192.0.2.3]}\n";
    let new = NewReplica { peers: vec![Peer { id: 1, address: "192.0.2.1:7946".into() }], ..replica(4, "192.0.2.4") };
    let cluster = loaded(&new.joining_file("join", shared, "192.0.2.1".parse().ok()).unwrap()).cluster;
    assert_eq!((cluster.servers.unwrap().entries.len(), cluster.advertise_addr.as_str()), (3, "192.0.2.4:7946"));
    assert_eq!((cluster.peers, cluster.initial_state), (vec![], quorumscale_cluster_types::InitialState::Existing));
}

/// Returns the configuration of 10.0.0.2 after it joins through the member at 10.0.0.1.
fn joined(shared: &str) -> Config {
    let peers = vec![Peer { id: 1, address: "10.0.0.1:7946".into() }];
    let new = NewReplica { peers, virtual_ip: NewReplica::virtual_ip_in(shared), ..replica(2, "10.0.0.2") };
    loaded(&new.joining_file("join", shared, "10.0.0.1".parse().ok()).unwrap())
}

#[test]
fn joiner_keeps_shared_url_and_virtual_ip() {
    for (ip, url, listener) in [
        ("10.0.0.100", "http://10.0.0.100:8080", "0.0.0.0:8080"),
        ("10.0.0.1", "http://10.0.0.1:8080", "0.0.0.0:8080"),
        ("fd00::100", "http://[fd00::100]:8080", "[::]:8080"),
    ] {
        let config = joined(&format!("# cluster.virtual_ip: {ip}\nserver_url: {url:?}\nlisten_addr: 10.0.0.1:8080\n"));
        assert_eq!((config.server_url.as_str(), config.listen_addr.to_string().as_str()), (url, listener));
    }
    let balanced = joined("server_url: http://10.0.0.50:8080\nlisten_addr: 10.0.0.1:8080\n");
    assert_eq!(balanced.server_url.as_str(), "http://10.0.0.50:8080");
}

#[test]
fn setup_writes_only_machine_specific_keys() {
    let url = "https://vpn.example.org".parse().ok();
    let new = NewReplica { server_url: url, virtual_ip: "10.0.0.100".parse().ok(), ..replica(1, "10.0.0.1") };
    assert_eq!(NewReplica::tailnet_wide_keys_in(&new.first_file("setup")), [""; 0]);
    let by_hand = "server_url: http://10.0.0.1\nlog: {level: warn}\nDNS: {search_domains: [a.example]}\n";
    assert_eq!(NewReplica::tailnet_wide_keys_in(by_hand), ["dns.search_domains"]);
}

#[test]
fn joiner_translates_each_listen_address() {
    for (member, own) in [
        ("10.0.0.1:53", &["10.0.0.2:53"][..]),
        ("[10.0.0.1:53, '[2001:db8::1]:53', '[2001:db8::2]:53']", &["10.0.0.2:53", "[::]:53"]),
        ("10.0.0.1:53 192.0.2.1:53", &["0.0.0.0:53"]),
    ] {
        let config = joined(&format!(
            "server_url: http://vpn.example.com\ndns:\n  base_domain: net.example.com\n  authoritative:\n    \
             listen_addr: {member}\n"
        ));
        let addresses: Vec<_> = config.dns.authoritative.unwrap().listen_addrs().map(|addr| addr.to_string()).collect();
        assert_eq!(addresses, own, "{member}");
    }
}
