//! DNS records and name servers managed by administrators, in addition to those in the configuration file.

pub(crate) mod apply;
mod error;
mod index;
mod profile;

pub use error::DnsValueError;
pub(super) use index::{ClaimKind, DnsIndex};
pub use profile::DnsProfile;

use crate::{ReplicaId, State};
use error::LabelError;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr};

/// The replicated DNS settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManagedDns {
    pub records: BTreeSet<DnsRecord>,
    /// The name servers, in the order they were added.
    pub nameservers: Vec<Nameserver>,
}

impl ManagedDns {
    /// Returns the records with this name.
    pub fn records_of<'a>(&'a self, name: &'a DnsName) -> impl Iterator<Item = &'a DnsRecord> {
        let first = DnsRecord { name: name.clone(), data: RecordData::A(Ipv4Addr::UNSPECIFIED), public: false };
        self.records.range(first..).take_while(move |record| record.name == *name)
    }

    /// Follows CNAME records from `name` and returns the final name, or `None` if the chain loops or is too long.
    pub fn canonical<'a>(&'a self, mut name: &'a DnsName) -> Option<&'a DnsName> {
        for _ in 0..=Self::MAX_CHAIN {
            match self.records_of(name).find_map(|record| record.data.target()) {
                Some(target) => name = target,
                None => return Some(name),
            }
        }
        None
    }

    /// Returns the CNAME records.
    pub(super) fn aliases(&self) -> impl Iterator<Item = &DnsRecord> {
        self.records.iter().filter(|record| record.data.target().is_some())
    }

    /// The maximum length of a CNAME chain. Resolvers have similar limits.
    pub const MAX_CHAIN: usize = 8;
}

/// A change to the DNS settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DnsEdit {
    AddRecord(DnsRecord),
    /// Removes the records with this name, optionally filtered by `kind` and `value`.
    RemoveRecords {
        name: DnsName,
        kind: Option<String>,
        value: Option<String>,
    },
    AddNameserver(Nameserver),
    /// Removes a name server, or all of the domain's name servers if no address is given.
    RemoveNameservers {
        domain: Option<DnsName>,
        address: Option<String>,
    },
    /// Replaces the base domain. Records in the old domain move to the new one.
    SetDomain(DnsName),
    /// Updates the names of the records in a replica's `dns.extra_records` or `dns.extra_records_path`. Each replica
    /// reads its own file, so the names have to be replicated before a command can depend on them.
    UpdateConfiguredNames {
        replica: ReplicaId,
        added: BTreeSet<DnsName>,
        removed: BTreeSet<DnsName>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DnsRecord {
    pub name: DnsName,
    pub data: RecordData,
    /// Whether the replicas' authoritative name servers serve the record publicly.
    pub public: bool,
}

impl DnsRecord {
    /// Returns the key of the record's row. Making a record public replaces the row.
    pub(crate) fn row_key(&self) -> String {
        format!("{} {} {}", self.name, self.data.kind(), self.data)
    }
}

/// The type and value of a record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RecordData {
    A(Ipv4Addr),
    Aaaa(Ipv6Addr),
    Cname(DnsName),
    Txt(String),
}

impl RecordData {
    /// The maximum length of a TXT value in bytes. Large enough for a 4,096-bit DKIM key.
    const MAX_TEXT: usize = 2048;

    /// Parses a value of the given record type. If `kind` is empty, the value must be an IP address.
    pub fn parse(kind: &str, value: &str) -> Result<Self, DnsValueError> {
        use DnsValueError::*;
        match kind.to_ascii_uppercase().as_str() {
            "" => {
                Self::parse("A", value).or_else(|_| Self::parse("AAAA", value)).map_err(|_| NotAnAddress(value.into()))
            }
            "A" => value.parse().map(Self::A).map_err(|_| NotIpv4(value.into())),
            "AAAA" => value.parse().map(Self::Aaaa).map_err(|_| NotIpv6(value.into())),
            "CNAME" if value.parse::<std::net::IpAddr>().is_ok() => Err(AddressAsTarget(value.into())),
            "CNAME" => DnsName::new(value).map(Self::Cname),
            "TXT" if !(1..=Self::MAX_TEXT).contains(&value.len()) => Err(TextLength(value.len())),
            "TXT" if value.contains(char::is_control) => Err(ControlCharacters(value.into())),
            "TXT" => Ok(Self::Txt(value.into())),
            _ => Err(UnsupportedType(kind.into())),
        }
    }

    /// Returns the name of the type.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::A(_) => "A",
            Self::Aaaa(_) => "AAAA",
            Self::Cname(_) => "CNAME",
            Self::Txt(_) => "TXT",
        }
    }

    /// Returns the target of a CNAME record.
    pub fn target(&self) -> Option<&DnsName> {
        match self {
            Self::Cname(target) => Some(target),
            _ => None,
        }
    }

    /// Qualifies a CNAME target with the base domain. See [`DnsName::qualified`].
    pub fn qualified(self, base_domain: &str) -> Result<Self, DnsValueError> {
        match self {
            Self::Cname(target) => target.qualified(base_domain).map(Self::Cname),
            other => Ok(other),
        }
    }
}

/// Formats the value without its type.
impl fmt::Display for RecordData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::A(address) => address.fmt(f),
            Self::Aaaa(address) => address.fmt(f),
            Self::Cname(target) => target.fmt(f),
            Self::Txt(text) => text.fmt(f),
        }
    }
}

/// A name server that clients use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Nameserver {
    /// The domain that this server resolves (split DNS), or `None` for all domains.
    pub domain: Option<DnsName>,
    /// An IP address, optionally with a port, or the URL of a DoH server.
    pub address: String,
    pub use_with_exit_node: bool,
}

/// A valid domain name in lower case, without a trailing dot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DnsName(String);

impl DnsName {
    /// Validates a name. `FromStr` does the same, but returns the error as text.
    pub(super) fn new(text: &str) -> Result<Self, DnsValueError> {
        let name = Self::of_record(text)?;
        match name.0.split('.').any(|label| label.starts_with('-') || label.ends_with('-')) {
            true => Err(DnsValueError::Label { name: text.into(), error: LabelError::DashAtEdge }),
            false => Ok(name),
        }
    }

    /// Validates the name of a record. Unlike a host name, it may have a dash at the edge of a label, because clients
    /// resolve such names, and Headscale's files can have them.
    pub fn of_record(text: &str) -> Result<Self, DnsValueError> {
        let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
        if name.len() > 253 {
            return Err(DnsValueError::NameTooLong { name: text.into(), length: name.len() });
        }
        for label in name.split('.') {
            let error = match label.chars().find(|c| !c.is_ascii_alphanumeric() && !matches!(c, '-' | '_')) {
                Some('*') => LabelError::Wildcard,
                Some(c) => LabelError::Character(c),
                None if label.is_empty() => LabelError::Empty,
                None if label.len() > 63 => LabelError::TooLong(label.len()),
                None => continue,
            };
            return Err(DnsValueError::Label { name: text.into(), error });
        }
        Ok(Self(name))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the labels before `domain`, or `None` if this name is not in that domain.
    pub fn within(&self, domain: &str) -> Option<&str> {
        match self.0.strip_suffix(domain)? {
            "" => Some(""),
            labels => labels.strip_suffix('.'),
        }
    }

    /// Appends the base domain to a single label.
    pub fn qualified(self, base_domain: &str) -> Result<Self, DnsValueError> {
        if self.0.contains('.') || self.0 == base_domain {
            Ok(self)
        } else {
            Self::of_record(&format!("{self}.{base_domain}"))
        }
    }
}

impl std::str::FromStr for DnsName {
    type Err = DnsValueError;

    fn from_str(text: &str) -> Result<Self, DnsValueError> {
        Self::new(text)
    }
}

impl fmt::Display for DnsName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl State {
    /// Returns the DNS records and name servers that administrators added.
    pub fn dns(&self) -> &std::sync::Arc<ManagedDns> {
        &self.indexes.dns.managed
    }

    /// Returns the names of the records in each replica's configuration, ordered by replica and name.
    pub fn configured_dns_names(&self) -> impl Iterator<Item = (ReplicaId, &str)> {
        self.tables.configured_dns_names.keys().map(|(replica, name)| (*replica, name.as_str()))
    }

    /// Returns true if any replica's configuration has a record with this name.
    pub fn is_configured_dns_name(&self, name: &DnsName) -> bool {
        self.indexes.dns.has(ClaimKind::Configured, name.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::test_runner::{Config, RngSeed};

    proptest::proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::default() })]

        #[test]
        fn accepted_values_round_trip(text in r"([a-cA-C0_-]{0,4}\.?){1,4}|\PC{0,300}") {
            if let Ok(name) = text.parse::<DnsName>() {
                assert!(hickory_proto::rr::Name::from_ascii(name.as_str()).is_ok(), "{name}");
            }
            for data in ["", "cname", "TXT"].iter().filter_map(|kind| RecordData::parse(kind, &text).ok()) {
                assert_eq!(RecordData::parse(data.kind(), &data.to_string()), Ok(data));
            }
        }
    }
}
