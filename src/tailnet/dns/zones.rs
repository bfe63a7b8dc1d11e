//! Finds the name servers of the zone that contains a name.
//!
//! A local resolver may answer for the domain itself, have an internal copy of it, or not support NS queries for it. It
//! therefore only supplies the servers of the highest domain that it knows, such as `com`, and the search follows their
//! referrals.
//!
//! The recursor of `hickory-resolver` 0.26 cannot replace this search. It returns neither a zone's servers nor the
//! parent's referral, ignores the authoritative flag, and turns a lame server's referral to the root into NXDOMAIN.

use crate::lookup::{self, is_authoritative, name_servers_in};
use crate::public_name::is_public;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use hickory_proto::op::Message;
use hickory_proto::rr::{Name, RData, RecordType};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// Unit tests may lack the privilege to listen on the standard port.
const PORT: u16 = if cfg!(test) { 15_353 } else { lookup::PORT };
const MAX_SERVERS: usize = 8;
const MAX_ADDRESSES: usize = 4;
/// How many servers of a parent zone are queried at once.
const PARENT_SERVERS: usize = 3;
/// How long a result is used, so that polling doesn't burden the servers of the top-level domain.
const MEMORY: Duration = Duration::from_secs(10);

/// The addresses of each name server.
pub type Servers = BTreeMap<Name, Vec<SocketAddr>>;

#[derive(Clone, Debug)]
pub struct Zone {
    name: Name,
    /// The primary server in the SOA record, which tells two zones of the same name apart.
    primary: Name,
    pub servers: Servers,
}

#[derive(Clone, Debug, Default)]
pub struct Zones {
    /// The zone that the rest of the internet uses, if its servers respond.
    pub public: Option<Zone>,
    /// Another zone that the local resolver uses for the name.
    pub internal: Option<Zone>,
}

/// A zone, and a response with its NS records.
type Cut = (Name, Message);

pub async fn of(name: &Name) -> Zones {
    static RECENT: Mutex<BTreeMap<Name, (Instant, Zones)>> = Mutex::new(BTreeMap::new());
    let recent = || {
        let mut recent = RECENT.lock().unwrap_or_else(PoisonError::into_inner);
        recent.retain(|_, (time, _)| time.elapsed() < MEMORY);
        recent
    };
    let known = recent().get(name).map(|(_, zones)| zones.clone());
    if let Some(zones) = known {
        return zones;
    }
    let zones = search(name).boxed().await;
    recent().insert(name.clone(), (Instant::now(), zones.clone()));
    zones
}

async fn search(name: &Name) -> Zones {
    let mut cuts = known_cuts(name).await.into_iter();
    let find = async |cut: Option<Cut>, hosts: Hosts| {
        describe(name, descend(name, cut?, Goal::Zone, hosts).await?, hosts).await
    };
    let (public, local) = tokio::join!(find(cuts.next(), Hosts::Public), find(cuts.next_back(), Hosts::Local));
    let is_other = |local: &Zone| public.as_ref().is_none_or(|it| it.name != local.name || it.primary != local.primary);
    Zones { internal: local.filter(is_other), public }
}

/// Returns the hosts to which a domain's parent delegates it, or `None` if the parent's servers don't respond.
pub async fn delegation(domain: &Name) -> Option<Vec<Name>> {
    let cut = known_cuts(domain).await.into_iter().next().filter(|(zone, _)| zone != domain)?;
    let found = descend(domain, cut, Goal::Referral, Hosts::Public).await?;
    let hosts = name_servers_in(&found.response, domain);
    // A resolver that intercepts the query has no SOA record for its local names.
    let is_denied = found.response.all_sections().any(|it| it.record_type().is_soa() && it.name != *domain);
    (!hosts.is_empty() || is_denied).then_some(hosts)
}

/// Returns the zones above a name that the local resolver knows, from the top down.
async fn known_cuts(name: &Name) -> Vec<Cut> {
    let resolvers = lookup::system_resolvers();
    let cut = async |labels: usize| {
        let zone = name.trim_to(labels);
        let (_, response) = lookup::first(&resolvers, &zone, RecordType::NS, &|_| true).await?;
        (!name_servers_in(&response, &zone).is_empty()).then_some((zone, response))
    };
    let labels = name.iter().count();
    let cuts = Vec::from_iter(join_all(Vec::from_iter((1..labels).map(&cut))).await.into_iter().flatten());
    // The name itself comes last, because the resolver would cache that it is missing.
    if cuts.is_empty() { Vec::from_iter(cut(labels).await) } else { cuts }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Goal {
    /// An authoritative response.
    Zone,
    /// Also the referral for the name itself.
    Referral,
}

/// Which addresses to use for a name server that has no glue.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Hosts {
    /// Those from the local resolver.
    Local,
    /// Those in the host's own zone, if the local resolver has no public one. It may answer for that domain too.
    Public,
}

/// The last response of a search, and the zone and servers that it is from.
struct Found {
    zone: Name,
    servers: Servers,
    response: Message,
}

/// Follows referrals. Each one must lead closer to the name, so the search is bounded.
fn descend(name: &Name, cut: Cut, goal: Goal, hosts: Hosts) -> BoxFuture<'_, Option<Found>> {
    Box::pin(async move {
        let (mut zone, mut referral) = cut;
        loop {
            let servers = servers_in(&referral, &zone, hosts).await;
            let child_in = |response: &Message| {
                let cuts = response.authorities.iter().filter(|it| it.record_type() == RecordType::NS);
                let child = cuts.map(|it| &it.name).find(|it| **it != zone && zone.zone_of(it) && it.zone_of(name));
                child.filter(|_| !is_authoritative(response) && response.answers.is_empty()).cloned()
            };
            let is_usable = |response: &Message| is_authoritative(response) || child_in(response).is_some();
            let (all, mut response) = (Vec::from_iter(servers.values().cloned()), None);
            for batch in all.chunks(PARENT_SERVERS) {
                if response.is_none() {
                    response =
                        lookup::first_without_recursion(&batch.concat(), name, RecordType::SOA, &is_usable).await;
                }
            }
            let (_, response) = response?;
            match child_in(&response).filter(|child| goal == Goal::Zone || child != name) {
                Some(child) => (zone, referral) = (child, response),
                None => return Some(Found { zone, servers, response }),
            }
        }
    })
}

/// Adds the servers that only the zone itself lists, because resolvers use those too.
async fn describe(name: &Name, Found { zone, mut servers, response }: Found, hosts: Hosts) -> Option<Zone> {
    // A server that also has a child zone responds from that zone, without a referral.
    let apex = response.all_sections().find(|it| it.record_type().is_soa() && it.name.zone_of(name));
    let zone = apex.map(|it| it.name.clone()).filter(|apex| zone.zone_of(apex)).unwrap_or(zone);
    let addresses = Vec::from_iter(servers.values().flatten().copied());
    let read = |kind| lookup::first(&addresses, &zone, kind, &is_authoritative);
    let (soa, listed) = tokio::join!(read(RecordType::SOA), read(RecordType::NS));
    let RData::SOA(soa) = soa?.1.answers.into_iter().next()?.data else { return None };
    for (host, addresses) in servers_in(&listed?.1, &zone, hosts).await {
        // The local resolver's address must not replace the parent's glue.
        servers.entry(host).or_insert(addresses);
    }
    Some(Zone { name: zone, primary: soa.mname, servers })
}

async fn servers_in(response: &Message, zone: &Name, hosts: Hosts) -> Servers {
    let locate = async |host: Name| {
        let glue = response.additionals.iter().filter(|it| it.name == host).filter_map(|it| it.data.ip_addr());
        let mut addresses = Vec::from_iter(glue);
        if addresses.is_empty() {
            addresses = lookup::host_addresses(&host.to_ascii()).await;
            if hosts == Hosts::Public && !addresses.iter().any(is_public) {
                addresses = search_host(&host).await.filter(|found| !found.is_empty()).unwrap_or(addresses);
            }
        }
        addresses.sort();
        (host, Vec::from_iter(addresses.into_iter().take(MAX_ADDRESSES).map(|ip| SocketAddr::new(ip, PORT))))
    };
    let searches = Vec::from_iter(name_servers_in(response, zone).into_iter().take(MAX_SERVERS).map(&locate));
    join_all(searches).await.into_iter().filter(|(_, addresses)| !addresses.is_empty()).collect()
}

async fn search_host(host: &Name) -> Option<Vec<std::net::IpAddr>> {
    let found = descend(host, known_cuts(host).await.into_iter().next()?, Goal::Zone, Hosts::Local).await?;
    let servers = Vec::from_iter(found.servers.into_values().flatten());
    let read = |kind| lookup::first(&servers, host, kind, &is_authoritative);
    let (v4, v6) = tokio::join!(read(RecordType::A), read(RecordType::AAAA));
    Some(v4.iter().chain(&v6).flat_map(|(_, response)| lookup::addresses_in(response)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use hickory_proto::op::{Metadata, ResponseCode};
    use hickory_proto::rr::Record;
    use hickory_proto::rr::rdata::{A, NS, SOA};
    use std::net::Ipv4Addr;
    use tokio::net::UdpSocket;

    fn name(text: &str) -> Name {
        lookup::absolute(text).unwrap()
    }

    /// Starts a server on a random loopback address. `fill` completes the response, which has the request's flags.
    async fn serve(fill: impl Fn(&mut Message) + Send + 'static) -> Ipv4Addr {
        let ip = Ipv4Addr::new(127, rand::random_range(1..255), rand::random(), rand::random_range(1..255));
        let socket = UdpSocket::bind((ip, PORT)).await.unwrap();
        tokio::spawn(async move {
            let mut buffer = [0; 1500];
            while let Ok((length, client)) = socket.recv_from(&mut buffer).await {
                let request = Message::from_vec(&buffer[..length]).unwrap();
                let mut response = Message::response(request.metadata.id, request.metadata.op_code);
                response.metadata = Metadata::response_from_request(&request.metadata);
                response.queries.clone_from(&request.queries);
                fill(&mut response);
                socket.send_to(&response.to_vec().unwrap(), client).await.unwrap();
            }
        });
        ip
    }

    /// Adds NS records with glue, so that nothing is looked up on the system's resolver.
    fn refer(response: &mut Message, zone: &str, servers: &[Ipv4Addr]) {
        for (number, ip) in servers.iter().enumerate() {
            let host = name(&format!("ns{number}.{zone}"));
            response.add_authority(Record::from_rdata(name(zone), 60, RData::NS(NS(host.clone()))));
            response.add_additional(Record::from_rdata(host, 60, RData::A(A(*ip))));
        }
    }

    fn add_soa(response: &mut Message) {
        let soa = SOA::new(name("ns0.corp.test"), name("admin.corp.test"), 1, 60, 60, 60, 60);
        response.add_answer(Record::from_rdata(name("corp.test"), 60, RData::SOA(soa)));
    }

    /// Starts the server of `corp.test`, which gives itself an address that differs from its parent's glue.
    async fn zone_server() -> Ipv4Addr {
        serve(|response| {
            response.metadata.authoritative = true;
            add_soa(response);
            refer(response, "corp.test", &[Ipv4Addr::LOCALHOST]);
        })
        .await
    }

    async fn search_from(parents: &[Ipv4Addr]) -> Found {
        let (host, mut cut) = (name("web.corp.test"), Message::query());
        refer(&mut cut, "test", parents);
        descend(&host, (name("test"), cut), Goal::Zone, Hosts::Public).await.expect("the zone is found")
    }

    #[tokio::test]
    async fn parent_that_is_also_a_resolver_returns_its_referral() {
        let server = zone_server().await;
        let parent = serve(move |response| match response.metadata.recursion_desired {
            true => add_soa(response),
            false => refer(response, "corp.test", &[server]),
        });
        assert_eq!(search_from(&[parent.await]).await.zone, name("corp.test"));
    }

    #[tokio::test]
    async fn last_of_a_parents_servers_is_tried() {
        let server = zone_server().await;
        let mut parents =
            vec![serve(|response| response.metadata.response_code = ResponseCode::Refused).await; MAX_SERVERS - 1];
        parents.push(serve(move |response| refer(response, "corp.test", &[server])).await);
        assert_eq!(search_from(&parents).await.zone, name("corp.test"));
    }

    #[tokio::test]
    async fn parents_glue_is_not_replaced() {
        let server = zone_server().await;
        let found = search_from(&[serve(move |response| refer(response, "corp.test", &[server])).await]).await;
        let zone = describe(&name("web.corp.test"), found, Hosts::Public).await.unwrap();
        assert_eq!(zone.servers[&name("ns0.corp.test")], [SocketAddr::from((server, PORT))]);
    }
}
