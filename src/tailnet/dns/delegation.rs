//! Checks that the parent zone delegates the tailnet's domain to the replicas.

use crate::{lookup, zones};
use hickory_proto::op::{Message, ResponseCode};
use hickory_proto::rr::{Name, RecordType};
use std::net::SocketAddr;

/// A description of a problem with the delegation, and of its fix.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    #[error("{0}")]
    Broken(String),
    #[error(
        "could not check the delegation of {0} because no resolver has an answer; check that this replica can reach \
         other name servers on port 53, or choose resolvers with dns.authoritative.resolvers"
    )]
    Unchecked(String),
}

/// Queries the NS records of `domain`, as a CA would, and returns `None` if they match `expected`. Uses the parent's
/// name servers and the system's resolvers if `resolvers` is empty.
pub async fn problem(domain: &str, expected: &[String], resolvers: &[SocketAddr]) -> Option<Problem> {
    let Some(name) = lookup::absolute(domain) else { return Some(Problem::Unchecked(domain.into())) };
    let (at_parent, response) = match resolvers.is_empty() {
        true => {
            let resolvers = lookup::system_resolvers();
            tokio::join!(zones::delegation(&name), resolve(&name, &resolvers))
        }
        false => (None, resolve(&name, resolvers).await),
    };
    let is_unreachable = response.as_ref().is_some_and(|it| it.metadata.response_code == ResponseCode::ServFail);
    let found = at_parent.or_else(|| response.filter(lookup::is_answer).map(|it| lookup::name_servers_in(&it, &name)));
    let wanted = expected.iter().map(|server| format!("\"{domain}. NS {server}.\"")).collect::<Vec<_>>().join(" and ");
    let other = found.iter().flatten().map(lookup::plain).find(|server| !expected.contains(server));
    Some(Problem::Broken(match (other, found) {
        (Some(other), _) => {
            format!(
                "{domain} is delegated to {other}, so nodes cannot get certificates; replace that NS record with {wanted}"
            )
        }
        (None, Some(found)) if found.is_empty() => {
            format!("{domain} is not delegated, so nodes cannot get certificates; add {wanted} to the parent zone")
        }
        (None, _) if is_unreachable => format!(
            "resolvers cannot reach the name servers of {domain}; check that the parent zone has {wanted}, that the \
             replicas are running, and that port 53 is open for UDP and TCP"
        ),
        (None, Some(_)) => return None,
        (None, None) => return Some(Problem::Unchecked(domain.into())),
    }))
}

/// Returns the first response that is about the real zone, or else a failure to reach that zone.
async fn resolve(domain: &Name, resolvers: &[SocketAddr]) -> Option<Message> {
    let mut failure = None;
    for resolver in resolvers {
        let Some(response) = lookup::query(*resolver, domain, RecordType::NS).await else { continue };
        // A resolver that answers for the domain itself has no SOA record to deny with.
        let has_soa = response.authorities.iter().any(|record| record.record_type().is_soa());
        if lookup::is_answer(&response) && (has_soa || !lookup::name_servers_in(&response, domain).is_empty()) {
            return Some(response);
        }
        failure = failure.or((response.metadata.response_code == ResponseCode::ServFail).then_some(response));
    }
    failure
}
