//! Checks that the parent zone delegates the tailnet's domain to the replicas.

use crate::lookup::{query, system_resolvers};
use hickory_proto::op::{Message, ResponseCode};
use hickory_proto::rr::{Name, RData, RecordType};
use std::net::SocketAddr;

/// Queries the NS records of `domain`, as a CA would. Returns a description of the problem and its fix, or `None` if
/// they match `expected`. Uses the system's resolvers if `resolvers` is empty.
pub async fn problem(domain: &str, expected: &[String], resolvers: &[SocketAddr]) -> Option<String> {
    let resolvers = if resolvers.is_empty() { system_resolvers() } else { resolvers.to_vec() };
    for resolver in resolvers {
        if let Some(response) = query(resolver, domain, RecordType::NS).await {
            return check_response(domain, expected, &response);
        }
    }
    Some(format!(
        "could not check the delegation of {domain} because no resolver responded; check that this replica can reach \
         the resolvers, or choose others with dns.authoritative.resolvers"
    ))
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
