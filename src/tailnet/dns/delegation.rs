//! Checks that the parent zone delegates the tailnet's domain to the replicas.

use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::{Name, RData, RecordType};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;
use tokio::net::UdpSocket;

/// The timeout per resolver, kept short because `configtest` waits for it.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Queries the NS records of `domain`, as a CA would. Returns a description of the problem and its fix, or `None` if
/// they match `expected`. Uses the system's resolvers if `resolvers` is empty.
pub async fn problem(domain: &str, expected: &[String], resolvers: &[SocketAddr]) -> Option<String> {
    let resolvers = if resolvers.is_empty() { system_resolvers() } else { resolvers.to_vec() };
    for resolver in resolvers {
        if let Ok(Some(response)) = tokio::time::timeout(TIMEOUT, query(resolver, domain)).await {
            return check_response(domain, expected, &response);
        }
    }
    Some(format!(
        "could not check the delegation of {domain} because no resolver responded; check that this replica can reach \
         the resolvers, or choose others with dns.authoritative.resolvers"
    ))
}

fn system_resolvers() -> Vec<SocketAddr> {
    let text = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    let addresses =
        text.lines().filter_map(|line| line.strip_prefix("nameserver")?.split_whitespace().next()?.parse().ok());
    addresses.map(|address| SocketAddr::new(address, 53)).collect()
}

async fn query(resolver: SocketAddr, domain: &str) -> Option<Message> {
    let mut request = Message::query();
    request.metadata.recursion_desired = true;
    request.add_query(Query::query(Name::from_ascii(format!("{domain}.")).ok()?, RecordType::NS));
    let any: IpAddr = if resolver.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).await.ok()?;
    socket.connect(resolver).await.ok()?;
    socket.send(&request.to_vec().ok()?).await.ok()?;
    let mut buffer = [0; 1500];
    let length = socket.recv(&mut buffer).await.ok()?;
    let response = Message::from_vec(&buffer[..length]).ok()?;
    (response.metadata.id == request.metadata.id && response.metadata.response_code != ResponseCode::Refused)
        .then_some(response)
}

fn check_response(domain: &str, expected: &[String], response: &Message) -> Option<String> {
    let plain = |name: &Name| name.to_ascii().trim_end_matches('.').to_ascii_lowercase();
    // A name server of the parent zone returns the NS records in the authority section.
    let records = response.answers.iter().chain(&response.authorities).filter(|record| plain(&record.name) == domain);
    let found: Vec<String> = records
        .filter_map(|record| if let RData::NS(server) = &record.data { Some(plain(server)) } else { None })
        .collect();
    let wanted = expected.iter().map(|server| format!("\"{domain}. NS {server}.\"")).collect::<Vec<_>>().join(" and ");
    match found.iter().find(|server| !expected.contains(server)) {
        Some(other) => Some(format!(
            "{domain} is delegated to {other}, so nodes cannot get certificates; replace that NS record with {wanted}"
        )),
        None if !found.is_empty() => None,
        None if response.metadata.response_code == ResponseCode::ServFail => Some(format!(
            "resolvers cannot reach the name servers of {domain}; check that the parent zone has {wanted}, that the \
             replicas are running, and that port 53 is open for UDP and TCP"
        )),
        None => Some(format!(
            "{domain} is not delegated, so nodes cannot get certificates; add {wanted} to the parent zone"
        )),
    }
}
