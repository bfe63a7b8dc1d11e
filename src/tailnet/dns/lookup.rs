//! Queries other name servers.

use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::{Name, RData, RecordType};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;
use tokio::net::UdpSocket;

/// The timeout per server, kept short because `configtest` waits for it.
const TIMEOUT: Duration = Duration::from_secs(2);
const MAX_SERVERS: usize = 8;

pub fn system_resolvers() -> Vec<SocketAddr> {
    let text = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    let addresses =
        text.lines().filter_map(|line| line.strip_prefix("nameserver")?.split_whitespace().next()?.parse().ok());
    addresses.map(|address| SocketAddr::new(address, 53)).collect()
}

pub async fn query(resolver: SocketAddr, domain: &str, kind: RecordType) -> Option<Message> {
    let mut request = Message::query();
    request.metadata.recursion_desired = true;
    request.add_query(Query::query(Name::from_ascii(format!("{domain}.")).ok()?, kind));
    let any: IpAddr = if resolver.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).await.ok()?;
    socket.connect(resolver).await.ok()?;
    socket.send(&request.to_vec().ok()?).await.ok()?;
    let mut buffer = [0; 1500];
    let length = tokio::time::timeout(TIMEOUT, socket.recv(&mut buffer)).await.ok()?.ok()?;
    let response = Message::from_vec(&buffer[..length]).ok()?;
    (response.metadata.id == request.metadata.id && response.metadata.response_code != ResponseCode::Refused)
        .then_some(response)
}

/// Returns `None` for errors such as SERVFAIL, which don't mean that the record is missing.
async fn answer(server: SocketAddr, name: &str, kind: RecordType) -> Option<Message> {
    let is_answer = |it: &Message| matches!(it.metadata.response_code, ResponseCode::NoError | ResponseCode::NXDomain);
    query(server, name, kind).await.filter(is_answer)
}

/// Returns the name servers of the closest zone that contains a name. A resolver would cache a missing record.
pub async fn authoritative_servers(mut name: &str) -> Vec<SocketAddr> {
    let mut addresses = Vec::new();
    while let Some((_, parent)) = name.split_once('.').filter(|_| addresses.is_empty()) {
        let queries: Vec<_> = system_resolvers().into_iter().map(|it| answer(it, parent, RecordType::NS)).collect();
        let Some(response) = futures::future::join_all(queries).await.into_iter().flatten().next() else { break };
        // A wildcard CNAME leads to the servers of another zone.
        for record in response.answers.into_iter().take(MAX_SERVERS) {
            let RData::NS(server) = record.data else { break };
            addresses.extend(tokio::net::lookup_host((server.to_ascii(), 53)).await.into_iter().flatten().next());
        }
        name = parent;
    }
    addresses
}

/// Returns whether a server has a TXT record, or `None` if it doesn't respond.
pub async fn has_text(server: SocketAddr, name: &str, value: &str) -> Option<bool> {
    let response = answer(server, name, RecordType::TXT).await?;
    let is_match = |data: &RData| matches!(data, RData::TXT(text) if text.to_string() == value);
    // The response is truncated if a service has many hosts.
    (!response.metadata.truncation).then(|| response.answers.iter().any(|record| is_match(&record.data)))
}

/// Returns a name's addresses from the first server that has an answer, or `None` if none has.
pub async fn addresses(servers: &[SocketAddr], name: &str) -> Option<Vec<IpAddr>> {
    let is_complete = |it: &Message| !it.metadata.truncation;
    for server in servers {
        let (v4, v6) = tokio::join!(answer(*server, name, RecordType::A), answer(*server, name, RecordType::AAAA));
        if let Some((v4, v6)) = v4.filter(is_complete).zip(v6.filter(is_complete)) {
            return Some(v4.answers.iter().chain(&v6.answers).filter_map(|record| record.data.ip_addr()).collect());
        }
    }
    None
}

/// Returns a name's addresses from a server of its zone, or `None` if that takes a resolver, as an alias does.
pub async fn authoritative_addresses(servers: &[SocketAddr], name: &str) -> Option<Vec<IpAddr>> {
    for server in servers {
        let (v4, v6) = tokio::join!(answer(*server, name, RecordType::A), answer(*server, name, RecordType::AAAA));
        if let Some((v4, v6)) = v4.zip(v6) {
            let found = Vec::from_iter(v4.answers.iter().chain(&v6.answers).filter_map(|it| it.data.ip_addr()));
            let is_absent = v4.metadata.authoritative && v4.answers.is_empty() && !v4.metadata.truncation;
            return (!found.is_empty() || is_absent).then_some(found);
        }
    }
    None
}

pub async fn alias_of(servers: &[SocketAddr], name: &str) -> Option<String> {
    for server in servers {
        if let Some(response) = answer(*server, name, RecordType::CNAME).await {
            return response.answers.first().map(|record| record.data.to_string());
        }
    }
    None
}
