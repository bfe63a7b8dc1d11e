//! Parses the destination of a diagnosis.

use crate::error::OperationError;
use quorumscale_state::ServiceName;
use std::fmt;
use std::net::IpAddr;

/// The length of the longest DNS name.
pub const MAX_NAME: usize = 253;
const MAX_USER: usize = 64;
const SSH_PORT: u16 = 22;

/// A destination, and the traffic to it.
#[derive(Debug, PartialEq, Eq)]
pub struct Question {
    /// A name, a node ID or an address, in lowercase.
    pub host: String,
    pub traffic: Traffic,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Traffic {
    Ping,
    Tcp(u16),
    Udp(u16),
    /// A Tailscale SSH session as this user.
    Ssh(String),
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum DestinationError {
    #[error("expected a name and a port instead of a URL, as in db:443")]
    Url,
    #[error("expected a node, a service or an address, as in db:5432, svc:web:443 or root@db")]
    Syntax,
    #[error("port must be between 1 and 65535")]
    Port,
    #[error("Tailscale SSH only uses TCP port 22; remove the user or the port")]
    SshPort,
    #[error("{protocol} requires a port, as in {host}:53")]
    MissingPort { protocol: String, host: String },
    #[error("the protocol must be tcp or udp, not {0:?}")]
    Protocol(String),
}

impl Question {
    /// Parses `HOST`, `HOST:PORT` or `USER@HOST`.
    pub fn parse(destination: &str, protocol: &str) -> Result<Self, OperationError> {
        Self::read(destination, protocol).map_err(|reason| {
            let start: String = destination.chars().take(80).collect();
            OperationError::bad_request(format!("invalid destination {start:?}: {reason}"))
        })
    }

    fn read(destination: &str, protocol: &str) -> Result<Self, DestinationError> {
        if destination.contains("://") {
            return Err(DestinationError::Url);
        }
        let (user, rest) = destination.split_once('@').map_or((None, destination), |(user, rest)| (Some(user), rest));
        let (host, port) = split_port(rest);
        let is_name = |text: &str, extra: &str, limit| {
            (1..=limit).contains(&text.len()) && text.chars().all(|c| c.is_ascii_alphanumeric() || extra.contains(c))
        };
        let label = host.strip_prefix(ServiceName::PREFIX).unwrap_or(host);
        let is_host = host.parse::<IpAddr>().is_ok() || is_name(label, ".-_", MAX_NAME);
        if !is_host || user.is_some_and(|user| !is_name(user, ".-_$", MAX_USER)) {
            return Err(DestinationError::Syntax);
        }
        let number = |port: &str| port.parse::<u16>().ok().filter(|port| *port > 0).ok_or(DestinationError::Port);
        let traffic = match (user, port.map(number).transpose()?, protocol.to_ascii_lowercase().as_str()) {
            (Some(user), None | Some(SSH_PORT), "" | "tcp") => Traffic::Ssh(user.into()),
            (Some(_), ..) => return Err(DestinationError::SshPort),
            (None, None, "") => Traffic::Ping,
            (None, Some(port), "" | "tcp") => Traffic::Tcp(port),
            (None, Some(port), "udp") => Traffic::Udp(port),
            (None, None, "tcp" | "udp") => {
                return Err(DestinationError::MissingPort { protocol: protocol.into(), host: host.into() });
            }
            _ => return Err(DestinationError::Protocol(format!("{protocol:.20}"))),
        };
        Ok(Self { host: host.to_ascii_lowercase(), traffic })
    }
}

fn split_port(text: &str) -> (&str, Option<&str>) {
    if let Some((address, rest)) = text.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        return (address, (!rest.is_empty()).then(|| rest.strip_prefix(':').unwrap_or(rest)));
    }
    match text.rsplit_once(':') {
        Some((host, port)) if host != "svc" && text.parse::<IpAddr>().is_err() => (host, Some(port)),
        _ => (text, None),
    }
}

impl Traffic {
    /// Returns the IP protocol number and the port.
    pub fn packets(&self) -> (u8, u16) {
        match *self {
            Self::Ping => (1, 0),
            Self::Tcp(port) => (6, port),
            Self::Udp(port) => (17, port),
            Self::Ssh(_) => (6, SSH_PORT),
        }
    }

    /// Returns the port in the notation of grants, such as `tcp:443`.
    pub fn port(&self) -> Option<String> {
        match self {
            Self::Ping => None,
            Self::Tcp(port) => Some(format!("tcp:{port}")),
            Self::Udp(port) => Some(format!("udp:{port}")),
            Self::Ssh(_) => Some(format!("tcp:{SSH_PORT}")),
        }
    }
}

/// Formats the words that follow the destination in a sentence.
impl fmt::Display for Traffic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ping => Ok(()),
            Self::Tcp(port) => write!(f, " on TCP port {port}"),
            Self::Udp(port) => write!(f, " on UDP port {port}"),
            Self::Ssh(user) => write!(f, " over Tailscale SSH as {user}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn destinations_have_optional_ports_and_users() {
        for (text, protocol, host, traffic) in [
            ("DB", "", "db", Traffic::Ping),
            ("db:53", "UDP", "db", Traffic::Udp(53)),
            ("svc:web", "", "svc:web", Traffic::Ping),
            ("svc:web:443", "", "svc:web", Traffic::Tcp(443)),
            ("fd7a::1:80", "", "fd7a::1:80", Traffic::Ping),
            ("[fd7a::1]:80", "tcp", "fd7a::1", Traffic::Tcp(80)),
            ("root@db:22", "", "db", Traffic::Ssh("root".into())),
        ] {
            assert_eq!(Question::read(text, protocol), Ok(Question { host: host.into(), traffic }));
        }
    }

    #[test]
    fn invalid_destinations_name_the_problem() {
        for (text, protocol, reason) in [
            ("", "", "expected a node"),
            ("tag:web:80", "", "expected a node"),
            ("10.0.0.0/8", "", "expected a node"),
            ("@db", "", "expected a node"),
            ("https://db", "", "instead of a URL"),
            ("db:0", "", "between 1 and 65535"),
            ("db:", "", "between 1 and 65535"),
            ("db:65536", "", "between 1 and 65535"),
            ("db", "udp", "udp requires a port"),
            ("db:1", "sctp", "not \"sctp\""),
            ("root@db:2222", "", "only uses TCP port 22"),
        ] {
            let error = Question::read(text, protocol).unwrap_err().to_string();
            assert!(error.contains(reason), "{text}: {error}");
        }
    }
}
