//! Parses the routes that an administrator approves.

use ipnet::IpNet;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// An invalid route.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum RouteError {
    #[error("{0:?} has no prefix length: use CIDR notation, such as 10.0.0.0/8")]
    NoSlash(String),
    #[error("{0:?} has an invalid IP address {1:?}")]
    Address(String, String),
    #[error("{0:?} has an invalid prefix length {1:?}")]
    Bits(String, String),
    #[error("{0:?} has a prefix length that is out of range: the maximum is 32 for IPv4 and 128 for IPv6")]
    Range(String),
    /// Clients refuse to advertise such a route, so approving it would have no effect.
    #[error("{0} has non-address bits set: did you mean {1}?")]
    HostBits(String, IpNet),
}

/// Parses a set of routes. Either of `0.0.0.0/0` and `::/0` implies the other, because clients require an exit node to
/// have both.
pub fn parse(texts: &[String]) -> Result<BTreeSet<IpNet>, RouteError> {
    let mut routes = BTreeSet::new();
    for text in texts {
        let route = parse_one(text)?;
        if route.prefix_len() == 0 {
            routes.extend([IpAddr::V4([0; 4].into()), IpAddr::V6([0; 16].into())].map(default_route));
        } else {
            routes.insert(route);
        }
    }
    Ok(routes)
}

/// Parses a set of routes without adding the second exit route.
pub fn parse_as_written(texts: &[String]) -> Result<BTreeSet<IpNet>, RouteError> {
    texts.iter().map(|text| parse_one(text)).collect()
}

fn default_route(zero: IpAddr) -> IpNet {
    IpNet::new_assert(zero, 0)
}

fn parse_one(text: &str) -> Result<IpNet, RouteError> {
    let (address, bits) = text.rsplit_once('/').ok_or_else(|| RouteError::NoSlash(text.into()))?;
    let ip: IpAddr = address.parse().map_err(|_| RouteError::Address(text.into(), address.into()))?;
    let well_formed =
        !bits.is_empty() && bits.bytes().all(|b| b.is_ascii_digit()) && (bits == "0" || !bits.starts_with('0'));
    if !well_formed {
        return Err(RouteError::Bits(text.into(), bits.into()));
    }
    let length = bits.parse().map_err(|_| RouteError::Range(text.into()))?;
    let route = IpNet::new(ip, length).map_err(|_| RouteError::Range(text.into()))?;
    if route.trunc() != route {
        return Err(RouteError::HostBits(text.into(), route.trunc()));
    }
    Ok(route)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(routes: &[&str]) -> Vec<String> {
        routes.iter().map(|route| route.to_string()).collect()
    }

    #[test]
    fn exit_route_implies_both_families() {
        let routes = parse(&texts(&["::/0", "10.0.0.0/8"])).unwrap();
        let rendered: Vec<String> = routes.iter().map(ToString::to_string).collect();
        assert_eq!(rendered, ["0.0.0.0/0", "10.0.0.0/8", "::/0"]);
    }

    #[test]
    fn errors_describe_the_invalid_route() {
        let error = |text: &str| parse(&texts(&[text])).unwrap_err().to_string();
        assert_eq!(error("bogus"), "\"bogus\" has no prefix length: use CIDR notation, such as 10.0.0.0/8");
        assert_eq!(
            error("10.0.0.0/33"),
            "\"10.0.0.0/33\" has a prefix length that is out of range: the maximum is 32 for IPv4 and 128 for IPv6"
        );
        assert_eq!(error("10.0.0.0/08"), "\"10.0.0.0/08\" has an invalid prefix length \"08\"");
        assert_eq!(error("10.0.0.1/8"), "10.0.0.1/8 has non-address bits set: did you mean 10.0.0.0/8?");
        assert!(error("x/8").contains("invalid IP address"));
    }
}
