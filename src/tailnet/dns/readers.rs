//! Reads a name's records where CAs and clients read them. A server that doesn't know is never taken for a denial.

use crate::lookup::{self, alias_in};
use crate::zones::{self, Zone};
use futures::future::join_all;
use hickory_proto::op::Message;
use hickory_proto::rr::{Name, RData, RecordType};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

/// The records that a change should lead to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expected {
    pub name: String,
    pub content: Content,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    /// One of the TXT records has this value.
    Text(String),
    /// None of the TXT records has this value.
    NoText(String),
    Addresses {
        addresses: BTreeSet<IpAddr>,
        ttl: u32,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sighting {
    /// A server has other records, which `found` describes.
    Stale {
        server: IpAddr,
        found: String,
    },
    /// Every server that responds has the records.
    Everywhere,
    Unknown,
}

/// The servers of one copy of a zone, each with its addresses.
struct View {
    servers: Vec<Vec<SocketAddr>>,
    is_usable: fn(&Message) -> bool,
}

pub struct Readers {
    name: Name,
    public: View,
    /// The provider may serve a private zone, or the public servers may be out of reach. If this view lacks a record,
    /// it is just somebody's internal copy.
    internal: View,
}

impl Readers {
    /// Uses `resolvers` if there are any, and otherwise the zone's own servers. Returns `None` for an invalid name.
    pub async fn of(name: &str, resolvers: &[SocketAddr]) -> Option<Self> {
        let name = lookup::absolute(name)?;
        if resolvers.is_empty() {
            let zones = zones::of(&name).await;
            return Some(Self { name, public: View::of(zones.public), internal: View::of(zones.internal) });
        }
        let servers = resolvers.iter().map(|it| vec![*it]).collect();
        Some(Self { name, public: View { servers, is_usable: lookup::is_conclusive }, internal: View::of(None) })
    }

    pub async fn compare(&self, content: &Content) -> Sighting {
        let (public, internal) =
            tokio::join!(self.public.compare(&self.name, content), self.internal.compare(&self.name, content));
        match (public, internal, content) {
            (public @ Sighting::Stale { .. }, _, Content::NoText(_)) => public,
            (_, Sighting::Everywhere, _) => Sighting::Everywhere,
            (public, ..) => public,
        }
    }

    /// Returns the name's addresses, or `None` if they are unknown.
    pub async fn addresses(&self) -> Option<Vec<IpAddr>> {
        match self.public.addresses(&self.name).await {
            Some(found) if !found.is_empty() => Some(found),
            public => self.internal.addresses(&self.name).await.filter(|found| !found.is_empty()).or(public),
        }
    }

    /// Returns the name's addresses in the public zone only.
    pub async fn public_addresses(&self) -> Option<Vec<IpAddr>> {
        self.public.addresses(&self.name).await
    }

    /// Returns the target of the name's CNAME record if it has one, or `None` if that is unknown.
    pub async fn alias(&self) -> Option<Option<String>> {
        let response = self.public.read(&self.name, RecordType::CNAME).await?;
        Some(alias_in(&response).map(lookup::plain))
    }
}

impl View {
    fn of(zone: Option<Zone>) -> Self {
        let servers = zone.into_iter().flat_map(|zone| zone.servers.into_values()).collect();
        Self { servers, is_usable: lookup::is_authoritative }
    }

    async fn read(&self, name: &Name, kind: RecordType) -> Option<Message> {
        Some(lookup::first(&self.servers.concat(), name, kind, &self.is_usable).await?.1)
    }

    async fn addresses(&self, name: &Name) -> Option<Vec<IpAddr>> {
        let (v4, v6) = tokio::join!(self.read(name, RecordType::A), self.read(name, RecordType::AAAA));
        let (v4, v6) = v4.zip(v6)?;
        let found = Vec::from_iter(lookup::addresses_in(&v4).chain(lookup::addresses_in(&v6)));
        match alias_in(&v4).filter(|_| found.is_empty()) {
            Some(target) => crate::public_name::local_addresses(&lookup::plain(target)).await,
            None => Some(found),
        }
    }

    /// Returns the first stale server if there is one. A silent server is left out, because it serves nobody else either.
    async fn compare(&self, name: &Name, content: &Content) -> Sighting {
        let checks = Vec::from_iter(self.servers.iter().map(|server| self.check(server, name, content)));
        join_all(checks).await.into_iter().flatten().min().unwrap_or(Sighting::Unknown)
    }

    async fn check(&self, server: &[SocketAddr], name: &Name, content: &Content) -> Option<Sighting> {
        let read = |kind| lookup::first(server, name, kind, &self.is_usable);
        let (response, difference) = match content {
            Content::Text(value) | Content::NoText(value) => {
                let (_, response) = read(RecordType::TXT).await?;
                let is_match = |data: &RData| matches!(data, RData::TXT(text) if text.to_string() == *value);
                let difference = match (content, response.answers.iter().any(|record| is_match(&record.data))) {
                    (Content::Text(_), false) => Some("lacks the TXT record".to_owned()),
                    (Content::NoText(_), true) => Some("still has the deleted records".to_owned()),
                    _ => None,
                };
                (response, difference)
            }
            Content::Addresses { addresses, ttl } => {
                let (v4, v6) = tokio::join!(read(RecordType::A), read(RecordType::AAAA));
                let ((_, mut response), (_, v6)) = v4.zip(v6)?;
                response.answers.extend(v6.answers);
                let difference = address_difference(&response, addresses, *ttl);
                (response, difference)
            }
        };
        let Some(difference) = difference else { return Some(Sighting::Everywhere) };
        let found =
            alias_in(&response).map_or(difference, |target| format!("has a CNAME to {}", lookup::plain(target)));
        Some(Sighting::Stale { server: server.first()?.ip(), found })
    }
}

fn address_difference(response: &Message, expected: &BTreeSet<IpAddr>, ttl: u32) -> Option<String> {
    let list = |all: &BTreeSet<IpAddr>| match all.is_empty() {
        true => "no address".into(),
        false => Vec::from_iter(all.iter().map(ToString::to_string)).join(", "),
    };
    let found = BTreeSet::from_iter(lookup::addresses_in(response));
    if found != *expected {
        return Some(format!("has {} instead of {}", list(&found), list(expected)));
    }
    // Resolvers adjust TTLs.
    let longest = response.answers.iter().map(|record| record.ttl).max().filter(|_| lookup::is_authoritative(response));
    longest.filter(|longest| *longest > ttl).map(|longest| format!("has a TTL of {longest} s instead of {ttl} s"))
}
