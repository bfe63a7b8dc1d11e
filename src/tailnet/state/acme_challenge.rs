//! ACME DNS challenge responses, which prove to a CA that a node controls its name or the name of a service.

use crate::apply::Transaction;
use crate::dns::ClaimKind;
use crate::node::names;
use crate::table::AcmeChallengeTable;
use crate::{
    Authorized, Denied, DnsName, Done, Node, NodeId, Outcome, Refused, Service, ServiceName, State, StoredValue, Time,
};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// The maximum number of responses published for a service. CAs reject DNS responses over about 4 KB.
const MAX_SERVICE_CHALLENGES: usize = 32;

/// The value of a TXT record `_acme-challenge.NODE.BASE_DOMAIN`: a SHA-256 digest in base64url (RFC 8555, section 8.4).
/// Other values are rejected, so that nodes can use the cluster's name servers for certificates only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct AcmeDigest(String);

/// An error returned when a string is not a valid digest.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not the digest of an ACME challenge: expected 43 letters, digits, \"-\" and \"_\"")]
pub struct AcmeDigestError(String);

impl AcmeDigest {
    /// The length of 32 bytes in base64 without padding.
    const LENGTH: usize = 43;

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for AcmeDigest {
    type Err = AcmeDigestError;
    fn from_str(text: &str) -> Result<Self, AcmeDigestError> {
        let is_digest = text.len() == Self::LENGTH
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_');
        // Truncate long input in the error message.
        let shown = || text.chars().take(2 * Self::LENGTH).collect();
        if is_digest { Ok(Self(text.into())) } else { Err(AcmeDigestError(shown())) }
    }
}

impl TryFrom<String> for AcmeDigest {
    type Error = AcmeDigestError;
    fn try_from(text: String) -> Result<Self, AcmeDigestError> {
        text.parse()
    }
}

impl From<AcmeDigest> for String {
    fn from(digest: AcmeDigest) -> Self {
        digest.0
    }
}

impl fmt::Display for AcmeDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// One challenge response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcmeChallenge {
    pub digest: AcmeDigest,
    /// When the record is deleted.
    pub expires: Time,
}

/// A node's challenge responses. Each list is sorted by expiry, and at least one is not empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcmeChallenges {
    /// The responses for the node's own name.
    pub challenges: Vec<AcmeChallenge>,
    /// The responses for the services that the node hosts.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub services: BTreeMap<ServiceName, Vec<AcmeChallenge>>,
}

impl AcmeChallenges {
    /// Returns the earliest expiry of any response.
    pub(super) fn first_expiry(&self) -> Option<Time> {
        let lists = self.services.values().chain([&self.challenges]);
        lists.filter_map(|challenges| challenges.first()).map(|first| first.expires).min()
    }
}

impl State {
    /// Checks that a node's challenge responses may be published at `now`.
    ///
    /// A node keeps its name even if the name is later reserved or used by a DNS record. It must not get a certificate
    /// for that name, because it could then impersonate the host that other nodes expect.
    pub fn check_certificate_access(&self, node: &Node, now: Time) -> Result<(), CertificateDenied> {
        self.check_certificate_name(self.authorize_for_certificate(node, now)?)
    }

    fn check_certificate_name(&self, node: Authorized) -> Result<(), CertificateDenied> {
        if names::is_reserved(&node.given_name) || self.has_record_for(&self.domain_name(&node).unwrap_or_default()) {
            return Err(CertificateDenied::Name(node.given_name.clone()));
        }
        Ok(())
    }

    /// Checks that a node's challenge responses for a service may be published at `now`. The node must be an approved
    /// host, but may be inactive, because the Kubernetes operator activates a host only once it has a certificate.
    pub fn check_service_certificate_access(
        &self,
        service: &Service,
        node: &Node,
        now: Time,
    ) -> Result<(), CertificateDenied> {
        self.check_service_name(service, self.authorize_for_certificate(node, now)?)
    }

    fn check_service_name(&self, service: &Service, node: Authorized) -> Result<(), CertificateDenied> {
        if !self.is_service_host(&service.name, node.id) {
            return Err(CertificateDenied::NotHost(service.name.clone()));
        }
        if self.has_record_for(&self.service_domain_name(&service.name).unwrap_or_default()) {
            return Err(CertificateDenied::ServiceName(service.name.clone()));
        }
        Ok(())
    }

    /// Returns the challenge responses for a service from all hosts that may publish them. If there are too many, each
    /// host's newest responses take precedence.
    pub fn service_acme_challenges(&self, name: &str, now: Time) -> Vec<&AcmeChallenge> {
        let Some(service) = self.service(name) else { return Vec::new() };
        let hosts = self.service_hosts(name).filter_map(|id| self.node(id));
        let allowed = hosts.filter(|host| self.check_service_certificate_access(service, host, now).is_ok());
        let lists = allowed.filter_map(|host| self.tables.acme_challenges.get(&host.id)?.services.get(name));
        let mut ranked: Vec<_> = lists.flat_map(|challenges| challenges.iter().rev().enumerate()).collect();
        ranked.sort_by_key(|(rank, challenge)| (*rank, Reverse(challenge.expires)));
        let mut challenges: Vec<_> = ranked.into_iter().take(MAX_SERVICE_CHALLENGES).map(|(_, one)| one).collect();
        // Hosts that share an ACME account get the same challenge, and a record set cannot contain duplicates.
        challenges.sort_by(|a, b| a.digest.as_str().cmp(b.digest.as_str()));
        challenges.dedup_by(|a, b| a.digest == b.digest);
        challenges
    }

    /// Returns the names of the nodes and services that have challenge responses.
    pub fn challenged_names(&self) -> impl Iterator<Item = String> {
        self.tables.acme_challenges.iter().flat_map(|(id, all)| {
            let own = self.node(*id).filter(|_| !all.challenges.is_empty()).and_then(|node| self.domain_name(node));
            all.services.keys().filter_map(|name| self.service_domain_name(name)).chain(own)
        })
    }

    fn authorize_for_certificate<'n>(&self, node: &'n Node, now: Time) -> Result<Authorized<'n>, CertificateDenied> {
        self.authorize(node, now).map_err(|denied| match denied {
            Denied::Expired => CertificateDenied::Expired,
            Denied::AwaitingApproval | Denied::UserDisabled | Denied::LockedOut => CertificateDenied::NoAccess,
        })
    }

    /// Returns the host names in the replicas' `server_url`.
    pub(crate) fn server_names(&self) -> Vec<DnsName> {
        let host = |url: &str| url.split_once("://")?.1.split([':', '/']).next()?.parse().ok();
        match self.stored_setting("server_url") {
            Some(StoredValue::Text(url)) => host(url).into_iter().collect(),
            _ => self.tables.replica_access.values().filter_map(|access| host(&access.server_url)).collect(),
        }
    }

    /// Returns true if a DNS record has this name or the name of its challenge record, or if a certificate for this
    /// name could cover the server's or a Funnel domain's.
    fn has_record_for(&self, name: &str) -> bool {
        let has_record = |name: &str| {
            [ClaimKind::Record, ClaimKind::Configured].iter().any(|kind| self.indexes.dns.has(*kind, name))
        };
        let covers_server = || self.server_names().iter().any(|host| host.within(name).is_some());
        covers_server()
            || crate::funnel_domains::is_covered(self, name)
            || has_record(name)
            || has_record(&format!("_acme-challenge.{name}"))
    }
}

/// The reason why a node cannot get a certificate.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, thiserror::Error)]
pub enum CertificateDenied {
    #[error("this node's key has expired: run \"tailscale up\"")]
    Expired,
    #[error("this node has no access to the tailnet: run \"tailscale status\" for the reason")]
    NoAccess,
    #[error("the name {0:?} is reserved or belongs to a DNS record: rename this node to get a certificate")]
    Name(String),
    #[error("this node is not an approved host of {0}: ask an admin to approve it")]
    NotHost(ServiceName),
    #[error("a DNS record has the name of {0}: remove the record to get a certificate")]
    ServiceName(ServiceName),
}

impl State {
    /// Returns the node's ACME challenge responses, sorted by expiry.
    pub fn acme_challenges(&self, node: NodeId) -> &[AcmeChallenge] {
        self.tables.acme_challenges.get(&node).map_or(&[], |known| &known.challenges)
    }
}

/// The maximum number of responses per node and name. A wildcard certificate needs two at once, and the rest allow for
/// failed attempts.
const MAX_CHALLENGES: usize = 8;
/// The maximum lifetime of a response. CAs validate within minutes, but may retry for several hours.
const MAX_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);

/// Adds a response for the node's own name.
pub(crate) fn put(txn: &mut Transaction, node: NodeId, digest: &AcmeDigest, lifetime: Duration) -> Outcome {
    let record = txn.node(node).ok_or(Refused::NodeNotFound)?;
    txn.check_certificate_access(record, txn.now())?;
    let mut all = challenges_of(txn, node);
    add(&mut all.challenges, digest, txn.now(), lifetime);
    txn.put::<AcmeChallengeTable>(node, all);
    Ok(Done::Nothing)
}

/// Adds a response for a service's name. Each host has its own list, so that it cannot evict another host's responses.
pub(crate) fn put_for_service(
    txn: &mut Transaction,
    service: &Service,
    node: NodeId,
    digest: &AcmeDigest,
    lifetime: Duration,
) -> Result<(), Refused> {
    let host = txn.node(node).ok_or(Refused::NodeNotFound)?;
    let access = txn.check_service_certificate_access(service, host, txn.now());
    access?;
    let mut all = challenges_of(txn, node);
    add(all.services.entry(service.name.clone()).or_default(), digest, txn.now(), lifetime);
    txn.put::<AcmeChallengeTable>(node, all);
    Ok(())
}

/// Adds a response, or extends its lifetime if it already exists. Over the limit, the responses closest to expiry are
/// evicted.
fn add(challenges: &mut Vec<AcmeChallenge>, digest: &AcmeDigest, now: Time, lifetime: Duration) {
    challenges.retain(|existing| existing.digest != *digest);
    challenges.push(AcmeChallenge { digest: digest.clone(), expires: now + lifetime.min(MAX_LIFETIME) });
    challenges.sort_by_key(|existing| existing.expires);
    challenges.drain(..challenges.len().saturating_sub(MAX_CHALLENGES));
}

/// Deletes a node's expired responses.
pub(crate) fn expire(txn: &mut Transaction, node: NodeId) {
    let now = txn.now();
    let mut all = challenges_of(txn, node);
    for challenges in all.services.values_mut().chain([&mut all.challenges]) {
        challenges.retain(|existing| existing.expires > now);
    }
    all.services.retain(|_, challenges| !challenges.is_empty());
    if all.first_expiry().is_none() {
        txn.delete::<AcmeChallengeTable>(&node);
    } else {
        txn.put::<AcmeChallengeTable>(node, all);
    }
}

fn challenges_of(state: &State, node: NodeId) -> AcmeChallenges {
    state.tables.acme_challenges.get(&node).map(|all| AcmeChallenges::clone(all)).unwrap_or_default()
}
