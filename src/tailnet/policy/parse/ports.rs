//! Parses ports and protocols. The error messages match those of Tailscale's parser (`tailcfg.ParseHostPortRange`,
//! `ipproto`).

use super::super::document_rules::Ports;

/// Names of IP protocols, and their numbers.
const PROTOCOLS: [(&str, u8); 18] = [
    ("icmp", 1),
    ("icmpv4", 1),
    ("igmp", 2),
    ("ipv4", 4),
    ("ip-in-ip", 4),
    ("tcp", 6),
    ("egp", 8),
    ("igp", 9),
    ("udp", 17),
    ("dccp", 33),
    ("gre", 47),
    ("esp", 50),
    ("ah", 51),
    ("ipv6-icmp", 58),
    ("icmpv6", 58),
    ("tsmp", 99),
    ("sctp", 132),
    ("fc", 133),
];

/// The protocols that have ports: TCP, UDP and SCTP.
const WITH_PORTS: [u8; 3] = [6, 17, 132];

/// A protocol or a list of ports is invalid.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PortError {
    #[error("leading 0 not permitted in protocol number: {0:?}")]
    LeadingZero(String),
    #[error("proto name {0:?} not known; use protocol number 0-255 or protocol name (icmp, tcp, udp, etc.)")]
    UnknownProtocol(String),
    #[error("protocol does not support specific ports: {0:?}, only \"*\" is allowed")]
    ProtocolWithoutPorts(String),
    #[error("invalid port list: \"\"; use a port, a range such as 80-90, or *")]
    Empty,
    #[error("port range {0:?}: too many dashes(-)")]
    TooManyDashes(String),
    #[error(
        "port range {0:?}: invalid first integer; expected a port after the last colon, such as :22, :80-90 or :* \
         (:0 in an ICMP test)"
    )]
    InvalidFirst(String),
    #[error("port range {0:?}: invalid last integer")]
    InvalidLast(String),
    #[error("port range {0:?}: first port must be >0, or use '*' for wildcard")]
    Zero(String),
    /// The first half matches Tailscale's error message, which has the comparison backwards.
    #[error("port range {0:?}: first port must be >= last port; put the lower port first")]
    Reversed(String),
}

/// Parses a protocol name or number. Returns `None` for an empty string.
pub(in super::super) fn protocol(text: &str) -> Result<Option<u8>, PortError> {
    if text.is_empty() {
        return Ok(None);
    }
    if let Some((_, number)) = PROTOCOLS.iter().find(|(name, _)| name.eq_ignore_ascii_case(text)) {
        return Ok(Some(*number));
    }
    let plain = text.bytes().all(|b| b.is_ascii_digit());
    if plain && text.starts_with('0') {
        return Err(PortError::LeadingZero(text.into()));
    }
    text.parse::<u8>().ok().filter(|_| plain).map(Some).ok_or_else(|| PortError::UnknownProtocol(text.into()))
}

/// Returns whether packets of a protocol have ports.
pub(in super::super) fn has_ports(protocol: u8) -> bool {
    WITH_PORTS.contains(&protocol)
}

/// Rejects ports other than `*` for a protocol that has none.
pub(super) fn check(protocol: Option<u8>, name: &str, ports: &[Ports]) -> Result<(), PortError> {
    match protocol {
        Some(number) if !has_ports(number) && ports.iter().any(|ports| *ports != Ports::ALL) => {
            Err(PortError::ProtocolWithoutPorts(name.into()))
        }
        _ => Ok(()),
    }
}

/// Parses `*` or a comma-separated list of ports and port ranges.
pub(super) fn ports(text: &str) -> Result<Vec<Ports>, PortError> {
    text.split(',').map(|part| range(part.trim())).collect()
}

/// Parses `*`, a port or a port range.
fn range(text: &str) -> Result<Ports, PortError> {
    let text = &text.to_ascii_lowercase();
    match text.as_str() {
        "*" => return Ok(Ports::ALL),
        "" => return Err(PortError::Empty),
        _ => {}
    }
    if text.matches('-').count() > 1 {
        return Err(PortError::TooManyDashes(text.clone()));
    }
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let number = |text: &str| match text.parse::<u16>() {
        Ok(number) if text.bytes().all(|b| b.is_ascii_digit()) => Some(number),
        _ => None,
    };
    let first = number(first).ok_or_else(|| PortError::InvalidFirst(text.clone()))?;
    let last = number(last).ok_or_else(|| PortError::InvalidLast(text.clone()))?;
    if first == 0 {
        return Err(PortError::Zero(text.clone()));
    }
    if last < first {
        return Err(PortError::Reversed(text.clone()));
    }
    Ok(Ports { first, last })
}
