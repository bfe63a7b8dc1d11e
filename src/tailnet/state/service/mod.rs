//! Tailscale Services: names with their own addresses, served by one or more tagged nodes.
//!
//! | Module | Contents |
//! |---|---|
//! | `name`, `ports` | the validated values in a service's definition |
//! | `edit` | the changes that commands make, and the reasons for rejecting them |
//! | `advertisement` | the services that a node offers to host |
//! | `host` | the approval and health of hosts |
//! | `routing` | the choice of a host for each client |
//! | `index` | lookups by address and by node |

mod advertisement;
pub(crate) mod apply;
pub(crate) mod approvals;
mod edit;
mod host;
pub(super) mod index;
mod name;
mod ports;
mod replacement;
mod routing;

pub use advertisement::{AdvertisedService, Advertisement, MAX_ADVERTISED_PORTS, MAX_ADVERTISED_SERVICES};
pub use edit::{AutoApprovals, HostDecision, ServiceConflict, ServiceEdit, ServicePrecondition};
pub(super) use host::Approvals;
pub use host::{HostApproval, HostHealth, MAX_SERVICE_HOSTS, ServiceHost};
pub use name::ServiceName;
pub use ports::{MAX_SERVICE_PORTS, ServicePort, ServicePorts};
pub use routing::{ServiceClient, ServiceRouting};

use crate::ordered::OrdMap;
use crate::{State, Tag, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

/// The maximum number of services. A client's map lists every service that it may use.
pub const MAX_SERVICES: usize = 1000;

/// A service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    pub name: ServiceName,
    /// `None` if the tailnet has no IPv4 prefix.
    pub ipv4: Option<Ipv4Addr>,
    /// `None` if the tailnet has no IPv6 prefix.
    pub ipv6: Option<Ipv6Addr>,
    pub spec: ServiceSpec,
    pub created: Time,
    /// The log index of the last change to this record.
    pub version: u64,
}

/// The part of a service's definition that is stored exactly as an admin provided it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceSpec {
    pub ports: ServicePorts,
    /// In the order provided, because the Kubernetes operator compares the list with the one that it sent.
    pub tags: Vec<Tag>,
    pub comment: String,
    pub display_name: String,
    /// Data for other tools. The Kubernetes operator records which clusters own the service here.
    pub annotations: BTreeMap<String, String>,
}

/// An invalid value in a service's definition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ServiceError {
    #[error("service name {0:?} must start with \"svc:\", as in \"svc:web\"")]
    Prefix(String),
    #[error(
        "service name {0:?} is not valid: after \"svc:\", use 1 to 63 lowercase letters, digits and dashes, and start \
         and end with a letter or digit"
    )]
    Name(String),
    #[error("port {0:?} is not valid: use a value such as \"tcp:443\", \"udp:53\" or \"tcp:8000-8010\"")]
    Port(String),
    #[error("\"do-not-validate\" cannot be combined with other ports: remove it or the other ports")]
    MixedPorts,
    #[error("the service has {0} ports, but the limit is {MAX_SERVICE_PORTS}: use ranges such as \"tcp:8000-8010\"")]
    TooManyPorts(usize),
    #[error("the service's tags have {0} bytes, but the limit is {max}: remove some", max = ServiceSpec::MAX_TAG_BYTES)]
    TagsTooLarge(usize),
    #[error("the comment has {0} characters: shorten it to {max}", max = ServiceSpec::MAX_COMMENT)]
    CommentTooLong(usize),
    #[error("the display name has {0} characters: shorten it to {max}", max = ServiceSpec::MAX_DISPLAY_NAME)]
    DisplayNameTooLong(usize),
    #[error("the text {0:?} contains control characters: remove them")]
    ControlCharacters(String),
    #[error("the service has {0} annotations, but the limit is {max}: remove some", max = ServiceSpec::MAX_ANNOTATIONS)]
    TooManyAnnotations(usize),
    #[error(
        "the annotations have {0} bytes, but the limit is {max}: shorten or remove some",
        max = ServiceSpec::MAX_ANNOTATION_BYTES
    )]
    AnnotationsTooLarge(usize),
}

impl Service {
    /// Returns the service's addresses, IPv4 first.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> + use<> {
        self.ipv4.map(IpAddr::V4).into_iter().chain(self.ipv6.map(IpAddr::V6))
    }
}

impl ServiceSpec {
    /// The maximum total size of the tags.
    pub const MAX_TAG_BYTES: usize = 2048;
    /// The maximum length of the comment, in characters.
    pub const MAX_COMMENT: usize = 500;
    /// The maximum length of the display name, in characters.
    pub const MAX_DISPLAY_NAME: usize = 64;
    /// The maximum number of annotations.
    pub const MAX_ANNOTATIONS: usize = 64;
    /// The maximum total size of the annotations' keys and values.
    pub const MAX_ANNOTATION_BYTES: usize = 16 * 1024;

    /// Checks the limits, and that the texts are safe to display.
    pub fn validate(&self) -> Result<(), ServiceError> {
        let within = |size: usize, limit: usize, error: fn(usize) -> ServiceError| {
            if size <= limit { Ok(()) } else { Err(error(size)) }
        };
        let tag_bytes = self.tags.iter().map(|tag| tag.as_str().len()).sum();
        let annotation_bytes = self.annotations.iter().map(|(key, value)| key.len() + value.len()).sum();
        within(self.ports.required().len(), MAX_SERVICE_PORTS, ServiceError::TooManyPorts)?;
        within(tag_bytes, Self::MAX_TAG_BYTES, ServiceError::TagsTooLarge)?;
        within(self.comment.chars().count(), Self::MAX_COMMENT, ServiceError::CommentTooLong)?;
        within(self.display_name.chars().count(), Self::MAX_DISPLAY_NAME, ServiceError::DisplayNameTooLong)?;
        within(self.annotations.len(), Self::MAX_ANNOTATIONS, ServiceError::TooManyAnnotations)?;
        within(annotation_bytes, Self::MAX_ANNOTATION_BYTES, ServiceError::AnnotationsTooLarge)?;
        match [&self.comment, &self.display_name].into_iter().find(|text| text.contains(char::is_control)) {
            Some(text) => Err(ServiceError::ControlCharacters(excerpt(text))),
            None => Ok(()),
        }
    }
}

/// Truncates input for an error message.
fn excerpt(text: &str) -> String {
    text.chars().take(80).collect()
}

impl State {
    /// Returns all services, sorted by name.
    pub fn services(&self) -> impl Iterator<Item = &Arc<Service>> + '_ {
        self.tables.services.values()
    }

    pub fn has_services(&self) -> bool {
        !self.tables.services.is_empty()
    }

    pub fn service_count(&self) -> usize {
        self.tables.services.len()
    }

    /// Looks up a service by its name, including `svc:`.
    pub fn service(&self, name: &str) -> Option<&Arc<Service>> {
        self.tables.services.get(name)
    }

    /// Looks up a service by its MagicDNS label.
    pub fn service_by_label(&self, label: &str) -> Option<&Arc<Service>> {
        if self.has_services() { self.service(&format!("{}{label}", ServiceName::PREFIX)) } else { None }
    }

    pub fn service_by_ip(&self, ip: IpAddr) -> Option<&Arc<Service>> {
        self.tables.services.get(self.indexes.services.by_address.get(&ip)?)
    }

    /// Returns the service's full name without a trailing dot, or `None` if the tailnet has no domain.
    pub fn service_domain_name(&self, name: &ServiceName) -> Option<String> {
        let domain = self.base_domain();
        (!domain.is_empty()).then(|| format!("{}.{domain}", name.label()))
    }

    /// Returns the services whose record or [hosts](Self::service_hosts) differ between two states, including services
    /// that only one of the states has.
    pub fn differing_services(&self, other: &Self) -> BTreeSet<ServiceName> {
        let mut names = differing(&self.tables.services, &other.tables.services, |a, b| a == b);
        names.extend(differing(&self.tables.service_routings, &other.tables.service_routings, |a, b| {
            a.hosts().eq(b.hosts())
        }));
        names
    }

    /// Returns the services for which [`Self::service_host_for`] may differ between two states for a client that stayed
    /// online.
    pub fn rerouted_services(&self, other: &Self) -> BTreeSet<ServiceName> {
        differing(&self.tables.service_routings, &other.tables.service_routings, ServiceRouting::routes_like)
    }
}

/// Returns the keys whose records are not equivalent in two versions of a table.
fn differing<R>(
    one: &OrdMap<ServiceName, Arc<R>>,
    other: &OrdMap<ServiceName, Arc<R>>,
    are_equivalent: fn(&R, &R) -> bool,
) -> BTreeSet<ServiceName> {
    if one.ptr_eq(other) {
        return BTreeSet::new();
    }
    let is_same = |a: &Arc<R>, b: &Arc<R>| Arc::ptr_eq(a, b) || are_equivalent(a, b);
    let changed = one.iter().filter(|(name, a)| other.get(*name).is_none_or(|b| !is_same(a, b))).map(|(name, _)| name);
    changed.chain(other.keys().filter(|name| !one.contains_key(*name))).cloned().collect()
}
