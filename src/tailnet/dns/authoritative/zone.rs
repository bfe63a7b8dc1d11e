//! The records of the zone.

use super::{FunnelLookup, ZoneSettings, validated_host};
use hickory_proto::rr::rdata::{CAA, CNAME, NS, SOA, TXT};
use hickory_proto::rr::{Name, RData, Record, RecordType};
use quorumscale_state::{AcmeChallenge, DnsName, RecordData, State, Time};

/// The TTL of the records at the zone's apex, in seconds.
const TTL: u32 = 3600;
/// The TTL of records that administrators added, in seconds.
const RECORD_TTL: u32 = 60;
/// The TTL of Funnel addresses, in seconds. It bounds how long resolvers keep a failed ingress.
const FUNNEL_TTL: u32 = 15;
/// The TTL of challenges and of negative answers, which must not be cached at all. For a wildcard certificate, the CA
/// validates two challenges for the same name, and the node publishes the second one right after the first is validated.
const CHALLENGE_TTL: u32 = 0;
/// The label prepended to a name for its challenge records (RFC 8555, section 8.4).
const CHALLENGE_LABEL: &[u8] = b"_acme-challenge";

/// A view of the zone at one version of the state.
pub(super) struct Zone<'a> {
    state: &'a State,
    settings: &'a ZoneSettings,
    funnel: &'a FunnelLookup,
    name: Name,
}

/// The result of a lookup.
#[derive(Debug, PartialEq)]
pub(super) enum Found {
    Records(Vec<Record>),
    /// The name exists, but has no records of this type.
    NoData,
    NoName,
    /// The name is not in this zone.
    OtherZone,
}

impl<'a> Zone<'a> {
    /// Returns `None` if the cluster is not set up, or has no domain.
    pub(super) fn of(state: &'a State, settings: &'a ZoneSettings, funnel: &'a FunnelLookup) -> Option<Self> {
        let name = &state.settings()?.base_domain;
        let name = Some(name).filter(|name| !name.is_empty()).and_then(|name| absolute(name))?;
        Some(Self { state, settings, funnel, name })
    }

    pub(super) fn look_up(&self, query_name: &Name, kind: RecordType) -> Found {
        if !self.name.zone_of(query_name) {
            return Found::OtherZone;
        }
        if self.is_reserved(query_name) {
            return Found::NoName;
        }
        match (self.built_in(query_name, kind), self.public(query_name, kind)) {
            (found @ Found::Records(_), _) | (found, Found::NoName) | (_, found) => found,
        }
    }

    /// Returns true if a hosted tailnet could get a certificate for the server with this name. Its records may be older
    /// than the server's name, or come from an import.
    fn is_reserved(&self, query_name: &Name) -> bool {
        let name = query_name.to_ascii().to_ascii_lowercase();
        self.state.tailnet().is_some()
            && validated_host(name.trim_end_matches('.'), &self.settings.server_names).is_some()
    }

    /// Looks up a name in the records that administrators made public.
    fn public(&self, query_name: &Name, kind: RecordType) -> Found {
        let Ok(name) = query_name.to_ascii().parse::<DnsName>() else { return Found::NoName };
        let dns = self.state.dns();
        let all = dns.records_of(&name).filter(|record| record.public).filter_map(|record| encode(&record.data));
        // Resolvers follow CNAMEs themselves.
        let fits = |data: &RData| kind == RecordType::ANY || [kind, RecordType::CNAME].contains(&data.record_type());
        let found: Vec<RData> = all.filter(fits).collect();
        if !found.is_empty() {
            return Found::Records(records(query_name, RECORD_TTL, found));
        }
        let exists = dns.records.iter().any(|record| record.public && record.name.within(name.as_str()).is_some());
        if exists { Found::NoData } else { Found::NoName }
    }

    /// Looks up a name in the apex, Funnel and challenge records.
    fn built_in(&self, query_name: &Name, kind: RecordType) -> Found {
        let depth = query_name.iter().len() - self.name.iter().len();
        let labels: Vec<&[u8]> = query_name.iter().take(depth).collect();
        match labels[..] {
            [] => self.of_domain(query_name, kind),
            [node] => match self.ingresses(node, kind) {
                Some(addresses) if !addresses.is_empty() => Found::Records(records(query_name, FUNNEL_TTL, addresses)),
                // The parent of a challenge exists, even without records (RFC 8020).
                None if self.challenges(node).is_empty() => Found::NoName,
                _ => Found::NoData,
            },
            [label, node] if label.eq_ignore_ascii_case(CHALLENGE_LABEL) => match self.challenges(node) {
                texts if texts.is_empty() => Found::NoName,
                _ if !matches!(kind, RecordType::TXT | RecordType::ANY) => Found::NoData,
                texts => Found::Records(records(query_name, CHALLENGE_TTL, texts)),
            },
            _ => Found::NoName,
        }
    }

    /// Returns the ingress addresses of this type, or `None` unless a node with this label uses Funnel.
    fn ingresses(&self, label: &[u8], kind: RecordType) -> Option<Vec<RData>> {
        let node = self.state.node_by_name(&std::str::from_utf8(label).ok()?.to_ascii_lowercase())?;
        let addresses = (self.funnel)(self.state, node)?.into_iter().map(RData::from);
        Some(addresses.filter(|data| [RecordType::ANY, data.record_type()].contains(&kind)).collect())
    }

    /// Returns the challenge responses of the node or service with this label, if it may get a certificate.
    fn challenges(&self, label: &[u8]) -> Vec<RData> {
        let label = std::str::from_utf8(label).map(str::to_ascii_lowercase).unwrap_or_default();
        let (state, now) = (self.state, Time::cluster_now().max(self.state.clock()));
        let challenges = match (state.node_by_name(&label), state.service_by_label(&label)) {
            (Some(node), _) if state.check_certificate_access(node, now).is_ok() => {
                state.acme_challenges(node.id).iter().collect()
            }
            (None, Some(service)) => state.service_acme_challenges(&service.name, now),
            _ => Vec::new(),
        };
        let text =
            |known: &AcmeChallenge| TXT::try_new([known.digest.as_str().as_bytes()].into_iter()).ok().map(RData::TXT);
        challenges.into_iter().filter_map(text).collect()
    }

    fn of_domain(&self, query_name: &Name, kind: RecordType) -> Found {
        let authorities = &self.settings.certificate_authorities;
        let found = match kind {
            // One record set is enough for ANY (RFC 8482).
            RecordType::SOA | RecordType::ANY => vec![self.soa()],
            RecordType::NS => self.name_servers().map(|name| RData::NS(NS(name))).collect(),
            RecordType::CAA => {
                let name = |text: &String| Name::from_ascii(text).ok();
                authorities
                    .iter()
                    .filter_map(name)
                    .map(|ca| RData::CAA(CAA::new_issue(false, Some(ca), vec![])))
                    .collect()
            }
            _ => Vec::new(),
        };
        if found.is_empty() { Found::NoData } else { Found::Records(records(query_name, TTL, found)) }
    }

    /// Returns the SOA record for negative answers, which sets how long they may be cached.
    pub(super) fn authority(&self) -> Record {
        Record::from_rdata(self.name.clone(), CHALLENGE_TTL, self.soa())
    }

    fn soa(&self) -> RData {
        let first = self.name_servers().next().unwrap_or_else(|| self.name.clone());
        let contact = self.name.prepend_label("hostmaster").unwrap_or_else(|_| self.name.clone());
        // The log index increases with each change. Truncating it is harmless because no secondary servers compare it.
        #[allow(clippy::cast_possible_truncation)]
        let serial = self.state.index() as u32;
        RData::SOA(SOA::new(first, contact, serial, 3600, 600, 86_400, CHALLENGE_TTL))
    }

    fn name_servers(&self) -> impl Iterator<Item = Name> + '_ {
        self.settings.name_servers.iter().filter_map(|name| absolute(name))
    }
}

fn encode(data: &RecordData) -> Option<RData> {
    Some(match data {
        RecordData::A(address) => RData::A((*address).into()),
        RecordData::Aaaa(address) => RData::AAAA((*address).into()),
        RecordData::Cname(target) => RData::CNAME(CNAME(absolute(target.as_str())?)),
        RecordData::Txt(text) => RData::TXT(TXT::try_new(text.as_bytes().chunks(255)).ok()?),
    })
}

fn records(name: &Name, ttl: u32, data: Vec<RData>) -> Vec<Record> {
    data.into_iter().map(|data| Record::from_rdata(name.clone(), ttl, data)).collect()
}

fn absolute(name: &str) -> Option<Name> {
    let mut name = Name::from_ascii(name).ok()?;
    name.set_fqdn(true);
    Some(name)
}
