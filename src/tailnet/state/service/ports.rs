//! The ports that a service requires and that a host serves.

use super::excerpt;
use crate::ServiceError;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The maximum number of ports or port ranges in a service's definition.
pub const MAX_SERVICE_PORTS: usize = 64;

/// A port or a range of ports in the format of `tailcfg.ProtoPortRange`, such as `tcp:443`, `udp:50-60` or `*`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ServicePort {
    /// `None` means both protocols.
    protocol: Option<Protocol>,
    first: u16,
    last: u16,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Protocol {
    Tcp,
    Udp,
}

/// The ports that a host must serve before clients are sent to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<String>", into = "Vec<String>")]
pub enum ServicePorts {
    /// The ports in the order that the admin listed them. May be empty.
    Required(Vec<ServicePort>),
    /// `do-not-validate`, which the Kubernetes operator uses for hosts that forward traffic without `tailscale serve`.
    DoNotValidate,
}

impl ServicePort {
    /// Returns true if the ranges in `served` together include all of these ports.
    fn is_covered_by(self, served: &[Self]) -> bool {
        let protocols = [Protocol::Tcp, Protocol::Udp].into_iter();
        protocols.filter(|protocol| self.applies_to(*protocol)).all(|protocol| {
            let mut next = self.first.max(1);
            let includes =
                |range: &Self, port| range.applies_to(protocol) && (range.first..=range.last).contains(&port);
            while let Some(range) = served.iter().find(|range| includes(range, next)) {
                if range.last >= self.last {
                    return true;
                }
                next = range.last + 1;
            }
            false
        })
    }

    fn applies_to(self, protocol: Protocol) -> bool {
        self.protocol.is_none_or(|own| own == protocol)
    }
}

impl std::str::FromStr for ServicePort {
    type Err = ServiceError;
    fn from_str(text: &str) -> Result<Self, ServiceError> {
        let invalid = || ServiceError::Port(excerpt(text));
        let (protocol, ports) = match text.split_once(':') {
            Some(("tcp", ports)) => (Some(Protocol::Tcp), ports),
            Some(("udp", ports)) => (Some(Protocol::Udp), ports),
            Some(_) => return Err(invalid()),
            None => (None, text),
        };
        if ports == "*" {
            return Ok(Self { protocol, first: 0, last: u16::MAX });
        }
        let (first, last) = ports.split_once('-').unwrap_or((ports, ports));
        match (first.parse(), last.parse()) {
            (Ok(first), Ok(last)) if (1..=last).contains(&first) => Ok(Self { protocol, first, last }),
            _ => Err(invalid()),
        }
    }
}

impl fmt::Display for ServicePort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let prefix = match self.protocol {
            Some(Protocol::Tcp) => "tcp:",
            Some(Protocol::Udp) => "udp:",
            None => "",
        };
        match (self.first, self.last) {
            (0, _) => write!(f, "{prefix}*"),
            (first, last) if first == last => write!(f, "{prefix}{first}"),
            (first, last) => write!(f, "{prefix}{first}-{last}"),
        }
    }
}

impl TryFrom<String> for ServicePort {
    type Error = ServiceError;
    fn try_from(text: String) -> Result<Self, ServiceError> {
        text.parse()
    }
}

impl From<ServicePort> for String {
    fn from(port: ServicePort) -> String {
        port.to_string()
    }
}

impl ServicePorts {
    const DO_NOT_VALIDATE: &str = "do-not-validate";

    /// Returns the required ports, which are empty for `do-not-validate`.
    pub fn required(&self) -> &[ServicePort] {
        match self {
            Self::Required(ports) => ports,
            Self::DoNotValidate => &[],
        }
    }

    /// Returns the required ports that a host does not serve completely.
    pub fn missing_from<'a>(&'a self, served: &'a [ServicePort]) -> impl Iterator<Item = ServicePort> + 'a {
        self.required().iter().copied().filter(|port| !port.is_covered_by(served))
    }

    /// Returns the list in the format of the API.
    pub fn to_strings(&self) -> Vec<String> {
        match self {
            Self::Required(ports) => ports.iter().map(ToString::to_string).collect(),
            Self::DoNotValidate => vec![Self::DO_NOT_VALIDATE.into()],
        }
    }
}

impl Default for ServicePorts {
    fn default() -> Self {
        Self::Required(Vec::new())
    }
}

impl TryFrom<Vec<String>> for ServicePorts {
    type Error = ServiceError;
    fn try_from(texts: Vec<String>) -> Result<Self, ServiceError> {
        match texts.iter().any(|text| text == Self::DO_NOT_VALIDATE) {
            true if texts.len() == 1 => Ok(Self::DoNotValidate),
            true => Err(ServiceError::MixedPorts),
            false => texts.iter().map(|text| text.parse()).collect::<Result<_, _>>().map(Self::Required),
        }
    }
}

impl From<ServicePorts> for Vec<String> {
    fn from(ports: ServicePorts) -> Self {
        ports.to_strings()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ports(list: &str) -> Result<ServicePorts, ServiceError> {
        list.split_whitespace().map(String::from).collect::<Vec<_>>().try_into()
    }

    #[test]
    fn ports_round_trip() {
        for list in ["", "do-not-validate", "tcp:443 tcp:80", "udp:50-60 tcp:* 53 * tcp:65535"] {
            assert_eq!(ports(list).unwrap().to_strings().join(" "), list);
        }
    }

    #[test]
    fn rejects_invalid_ports() {
        for port in ["tcp:0", "tcp:65536", "tcp:9-8", "tcp:", "tcp:1-", "icmp:1", "https", "tcp:1,2"] {
            assert_eq!(ports(port), Err(ServiceError::Port(port.into())));
        }
        assert_eq!(ports("tcp:80 do-not-validate"), Err(ServiceError::MixedPorts));
    }

    #[test]
    fn finds_missing_ports() {
        for (required, served, missing) in [
            ("tcp:80 tcp:443", "tcp:443", "tcp:80"),
            ("tcp:80 tcp:81", "tcp:80-81", ""),
            ("tcp:80-90", "tcp:86-95 tcp:80-85", ""),
            ("tcp:80-90", "tcp:80-84 tcp:86-90", "tcp:80-90"),
            ("udp:53 53", "tcp:53", "udp:53 53"),
            ("udp:53 tcp:* *", "*", ""),
            ("tcp:*", "tcp:1-65535", ""),
            ("do-not-validate", "", ""),
        ] {
            let (required, served) = (ports(required).unwrap(), ports(served).unwrap());
            let found: Vec<_> = required.missing_from(served.required()).map(String::from).collect();
            assert_eq!(found.join(" "), missing, "{required:?} with {served:?}");
        }
    }
}
