//! Sends queries to other name servers.

use futures::future::{BoxFuture, select_ok};
use futures::{FutureExt, StreamExt};
use hickory_proto::op::{DnsRequest, DnsRequestOptions, Message, Query, ResponseCode};
use hickory_proto::rr::{Name, RData, RecordType};
use hickory_resolver::config::{ConnectionConfig, ResolverOpts};
use hickory_resolver::net::DnsHandle;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::{ConnectionProvider, PoolContext, TlsConfig};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::time::timeout;

pub const PORT: u16 = 53;
/// The timeout per server, kept short because `configtest` waits for it.
const TIMEOUT: Duration = Duration::from_secs(2);

pub fn system_resolvers() -> Vec<SocketAddr> {
    let Ok((config, _)) = hickory_resolver::system_conf::read_system_conf() else { return Vec::new() };
    config.name_servers().iter().map(|server| SocketAddr::new(server.ip, PORT)).collect()
}

pub fn absolute(name: &str) -> Option<Name> {
    Name::from_ascii(format!("{name}.")).ok()
}

pub fn plain(name: &Name) -> String {
    name.to_ascii().trim_end_matches('.').to_ascii_lowercase()
}

fn request(name: &Name, kind: RecordType, wants_recursion: bool) -> DnsRequest {
    let mut options = DnsRequestOptions::default();
    options.recursion_desired = wants_recursion;
    DnsRequest::from_query(Query::query(name.clone(), kind), options)
}

/// Returns a server's complete response, whatever its code.
pub fn query(server: SocketAddr, name: &Name, kind: RecordType) -> BoxFuture<'static, Option<Message>> {
    send(server, request(name, kind, true))
}

/// The future is boxed, so that other crates don't compile the transports again.
fn send(server: SocketAddr, request: DnsRequest) -> BoxFuture<'static, Option<Message>> {
    let exchange = async move {
        let context = PoolContext::new(ResolverOpts::default(), TlsConfig::new().ok()?);
        // The provider's background tasks run until it is dropped.
        let provider = TokioRuntimeProvider::default();
        for mut transport in [ConnectionConfig::udp(), ConnectionConfig::tcp()] {
            transport.port = server.port();
            let connection = provider.new_connection(server.ip(), &transport, &context).ok()?.await.ok()?;
            let response = connection.send(request.clone()).next().await?.ok()?.into_message();
            if !response.metadata.truncation {
                return Some(response);
            }
        }
        None
    };
    timeout(TIMEOUT, exchange).map(|result| result.ok().flatten()).boxed()
}

/// Queries all servers at once, and returns the first usable response and its sender. Errors such as SERVFAIL or NOTIMP
/// are never usable, because they don't mean that a record is missing.
pub async fn first(
    servers: &[SocketAddr],
    name: &Name,
    kind: RecordType,
    is_usable: &(dyn Fn(&Message) -> bool + Sync),
) -> Option<(SocketAddr, Message)> {
    race(servers, request(name, kind, true), is_usable).await
}

/// Like [`first`], but a server that is also a resolver returns its referral instead of following it.
pub async fn first_without_recursion(
    servers: &[SocketAddr],
    name: &Name,
    kind: RecordType,
    is_usable: &(dyn Fn(&Message) -> bool + Sync),
) -> Option<(SocketAddr, Message)> {
    race(servers, request(name, kind, false), is_usable).await
}

async fn race(
    servers: &[SocketAddr],
    request: DnsRequest,
    is_usable: &(dyn Fn(&Message) -> bool + Sync),
) -> Option<(SocketAddr, Message)> {
    let mut attempts = Vec::new();
    for server in servers.iter().copied() {
        attempts.push(send(server, request.clone()).map(move |response| {
            let response = response.filter(|it| is_answer(it) && is_usable(it));
            response.map(|response| (server, response)).ok_or(())
        }));
    }
    if attempts.is_empty() {
        return None;
    }
    select_ok(attempts).await.ok().map(|(found, _)| found)
}

pub fn is_answer(response: &Message) -> bool {
    matches!(response.metadata.response_code, ResponseCode::NoError | ResponseCode::NXDomain)
}

pub fn is_authoritative(response: &Message) -> bool {
    response.metadata.authoritative
}

/// Returns true if a resolver or one of the zone's servers has the name's records, and doesn't refer elsewhere.
pub fn is_conclusive(response: &Message) -> bool {
    let has = |kind| response.authorities.iter().any(|record| record.record_type() == kind);
    let is_referral = response.answers.is_empty() && has(RecordType::NS) && !has(RecordType::SOA);
    is_authoritative(response) || response.metadata.recursion_available && !is_referral
}

pub fn addresses_in(response: &Message) -> impl Iterator<Item = IpAddr> {
    response.answers.iter().filter_map(|record| record.data.ip_addr())
}

/// Returns the end of the chain of aliases in a response.
pub fn alias_in(response: &Message) -> Option<&Name> {
    response
        .answers
        .iter()
        .rev()
        .find_map(|it| if let RData::CNAME(target) = &it.data { Some(&target.0) } else { None })
}

/// Returns the hosts in the NS records of a zone. A referral has them in the authority section.
pub fn name_servers_in(response: &Message, zone: &Name) -> Vec<Name> {
    let records = response.answers.iter().chain(&response.authorities).filter(|record| record.name == *zone);
    records.filter_map(|it| if let RData::NS(host) = &it.data { Some(host.0.clone()) } else { None }).collect()
}

/// Returns the addresses that this host's programs get for a name, or none for any failure.
pub async fn host_addresses(name: &str) -> Vec<IpAddr> {
    let found = timeout(TIMEOUT, tokio::net::lookup_host((name, 0))).await;
    found.into_iter().flatten().flatten().map(|address| address.ip()).collect()
}
