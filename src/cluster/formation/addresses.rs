//! Resolves `cluster.servers`, and finds this server's own entry.

use super::{Servers, volume};
use crate::store::has_data;
use futures::future::join_all;
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::time::Duration;

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// Why the addresses of the servers, or this server's own, are unknown.
#[derive(Debug, thiserror::Error)]
pub enum AddressError {
    #[error("cannot resolve {name} from cluster.servers ({reason})")]
    Lookup { name: String, reason: String },
    #[error(
        "none of the addresses in cluster.servers ({0}) belongs to this server: add its address, or set \
         cluster.advertise_addr if the others reach it through NAT"
    )]
    NotLocal(String),
    #[error(
        "several addresses in cluster.servers ({0}) belong to this server: choose one with cluster.listen_addr or \
         cluster.advertise_addr"
    )]
    Ambiguous(String),
}

/// Returns one peer address for each server, in the same order on all of them.
pub(super) async fn listed(servers: &Servers) -> Result<Vec<String>, AddressError> {
    match servers.dns_name() {
        Some(name) => Ok(one_per_server(lookup(name).await?)),
        None => Ok(servers.entries.clone()),
    }
}

/// Keeps one address family, because a server may have an address in both.
fn one_per_server(mut addresses: Vec<SocketAddr>) -> Vec<String> {
    if addresses.iter().any(SocketAddr::is_ipv4) {
        addresses.retain(SocketAddr::is_ipv4);
    }
    addresses.sort_unstable();
    addresses.dedup();
    addresses.iter().map(SocketAddr::to_string).collect()
}

/// Returns the listed address that leads to the listener at `listen` on this host. A server with data falls back to the
/// address that it had last, so that it can restart during a DNS outage.
pub async fn own_address(servers: &Servers, listen: SocketAddr, data_dir: &Path) -> Result<String, AddressError> {
    let found = find_own(servers, listen).await;
    found.or_else(|error| volume::last_address(data_dir).filter(|_| has_data(data_dir)).ok_or(error))
}

async fn find_own(servers: &Servers, listen: SocketAddr) -> Result<String, AddressError> {
    let listed = listed(servers).await?;
    let lookups: Vec<_> = listed.iter().map(|entry| lookup(entry)).collect();
    let resolved = join_all(lookups).await;
    let (mut own, mut failure) = (Vec::new(), None);
    for (entry, addresses) in listed.iter().zip(resolved) {
        match addresses {
            Ok(addresses) if addresses.iter().any(|address| leads_to(*address, listen)) => own.push(entry.clone()),
            Ok(_) => {}
            Err(error) => failure = Some(error),
        }
    }
    match own.len() {
        0 => Err(failure.unwrap_or_else(|| AddressError::NotLocal(listed.join(", ")))),
        1 => Ok(own.remove(0)),
        _ => Err(AddressError::Ambiguous(own.join(", "))),
    }
}

fn leads_to(address: SocketAddr, listen: SocketAddr) -> bool {
    match listen.ip().is_unspecified() {
        // Only a local address can be bound.
        true => address.port() == listen.port() && UdpSocket::bind((address.ip(), 0)).is_ok(),
        false => address == listen,
    }
}

async fn lookup(name: &str) -> Result<Vec<SocketAddr>, AddressError> {
    let failed = |reason: String| AddressError::Lookup { name: name.to_owned(), reason };
    match tokio::time::timeout(LOOKUP_TIMEOUT, tokio::net::lookup_host(name.to_owned())).await {
        Ok(Ok(addresses)) => Ok(addresses.collect()),
        Ok(Err(error)) => Err(failed(error.to_string())),
        Err(_) => Err(failed(format!("no response within {LOOKUP_TIMEOUT:?}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn own(entries: &[&str], listen: &str, data_dir: &Path) -> Result<String, AddressError> {
        let servers = Servers { entries: entries.iter().map(|it| it.to_string()).collect(), ..Servers::default() };
        own_address(&servers, listen.parse().unwrap(), data_dir).await
    }

    #[tokio::test]
    async fn own_entry_is_the_local_one() {
        let dir = tempfile::tempdir().unwrap();
        let entries = ["127.0.0.1:7946", "127.0.0.2:7946", "127.0.0.2:7947", "192.0.2.1:7947"];
        assert_eq!(own(&entries, "127.0.0.2:7946", dir.path()).await.unwrap(), "127.0.0.2:7946");
        assert_eq!(own(&entries, "0.0.0.0:7947", dir.path()).await.unwrap(), "127.0.0.2:7947");
        assert!(matches!(own(&entries, "0.0.0.0:7946", dir.path()).await, Err(AddressError::Ambiguous(_))));
        assert!(matches!(own(&entries, "0.0.0.0:7948", dir.path()).await, Err(AddressError::NotLocal(_))));
    }

    #[tokio::test]
    async fn only_a_server_with_data_falls_back_to_its_last_address() {
        let dir = tempfile::tempdir().unwrap();
        volume::remember_address(dir.path(), "127.0.0.9:7946").unwrap();
        assert!(own(&["127.0.0.1:7946"], "127.0.0.9:7946", dir.path()).await.is_err());
        let (store, machine, _) = crate::store::Store::open(dir.path(), quorumscale_state::ReplicaId(1)).unwrap();
        drop(machine);
        store.close();
        assert_eq!(own(&["127.0.0.1:7946"], "127.0.0.9:7946", dir.path()).await.unwrap(), "127.0.0.9:7946");
    }

    #[test]
    fn dual_stack_name_lists_each_server_once() {
        let parse = |texts: &[&str]| -> Vec<SocketAddr> { texts.iter().map(|text| text.parse().unwrap()).collect() };
        let both = parse(&["[2001:db8::1]:1", "192.0.2.10:1", "192.0.2.9:1", "192.0.2.9:1"]);
        assert_eq!(one_per_server(both), ["192.0.2.9:1", "192.0.2.10:1"]);
        assert_eq!(one_per_server(parse(&["[2001:db8::1]:1"])), ["[2001:db8::1]:1"]);
    }
}
