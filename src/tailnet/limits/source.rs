//! Defines which addresses count as one source.

use quorumscale_state::login_source;
use std::net::IpAddr;

/// An IPv4 address, or the /64 network of an IPv6 address. A household or machine usually gets a
/// whole /64, and can use any address in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SourceNetwork(IpAddr);

impl SourceNetwork {
    /// Returns the source that an address belongs to. An IPv4-mapped IPv6 address counts as IPv4.
    pub fn of(address: IpAddr) -> Self {
        Self(login_source(address.to_canonical()))
    }

    /// Returns the address that represents the source.
    pub fn address(self) -> IpAddr {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ipv6_subnet_counts_as_one_source() {
        let source = |text: &str| SourceNetwork::of(text.parse().unwrap());
        assert_eq!(source("2001:db8::1"), source("2001:db8::ffff:0:0:2"));
        assert_ne!(source("2001:db8::1"), source("2001:db8:0:1::1"));
        assert_eq!(source("::ffff:192.0.2.1"), source("192.0.2.1"));
        assert_ne!(source("192.0.2.2"), source("192.0.2.1"));
    }
}
