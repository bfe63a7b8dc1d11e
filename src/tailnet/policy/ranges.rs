//! IP address ranges, as used in packet filters.

use ipnet::IpNet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// An inclusive range of addresses in one family.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Range {
    pub first: IpAddr,
    pub last: IpAddr,
}

const fn v4(first: [u8; 4], last: [u8; 4]) -> Range {
    let [a, b, c, d] = first;
    let [e, f, g, h] = last;
    Range { first: IpAddr::V4(Ipv4Addr::new(a, b, c, d)), last: IpAddr::V4(Ipv4Addr::new(e, f, g, h)) }
}

/// The ranges for node addresses: the shared address space of RFC 6598, except for ChromeOS's 100.115.92.0/23, and
/// Tailscale's ULA prefix.
pub(super) const TAILNET: [Range; 3] = [
    v4([100, 64, 0, 0], [100, 115, 91, 255]),
    v4([100, 115, 94, 0], [100, 127, 255, 255]),
    Range {
        first: IpAddr::V6(Ipv6Addr::new(0xfd7a, 0x115c, 0xa1e0, 0, 0, 0, 0, 0)),
        last: IpAddr::V6(Ipv6Addr::new(0xfd7a, 0x115c, 0xa1e0, 0xffff, 0xffff, 0xffff, 0xffff, 0xffff)),
    },
];

/// All addresses.
pub(super) const EVERYWHERE: [Range; 2] = [
    v4([0; 4], [255; 4]),
    Range { first: IpAddr::V6(Ipv6Addr::UNSPECIFIED), last: IpAddr::V6(Ipv6Addr::from_bits(u128::MAX)) },
];

/// The ranges of `autogroup:internet`: everything except private, link-local and tailnet addresses.
pub(super) const INTERNET: [Range; 7] = [
    v4([0, 0, 0, 0], [9, 255, 255, 255]),
    v4([11, 0, 0, 0], [100, 63, 255, 255]),
    v4([100, 128, 0, 0], [169, 253, 255, 255]),
    v4([169, 255, 0, 0], [172, 15, 255, 255]),
    v4([172, 32, 0, 0], [192, 167, 255, 255]),
    v4([192, 169, 0, 0], [255, 255, 255, 255]),
    Range {
        first: IpAddr::V6(Ipv6Addr::new(0x2000, 0, 0, 0, 0, 0, 0, 0)),
        last: IpAddr::V6(Ipv6Addr::new(0x3fff, 0xffff, 0xffff, 0xffff, 0xffff, 0xffff, 0xffff, 0xffff)),
    },
];

impl Range {
    /// Returns whether the range contains the address. Addresses of the other family never match.
    pub fn contains(&self, ip: IpAddr) -> bool {
        ip.is_ipv4() == self.first.is_ipv4() && self.first <= ip && ip <= self.last
    }

    /// Returns whether this range contains all of `other`.
    pub fn covers(&self, other: &Range) -> bool {
        self.contains(other.first) && self.contains(other.last)
    }

    /// Returns the parts of the range that remain after removing an address.
    pub fn without(self, ip: IpAddr) -> Vec<Self> {
        if !self.contains(ip) {
            return vec![self];
        }
        let neighbor = |step: i8| match ip {
            IpAddr::V4(ip) => IpAddr::V4(ip.to_bits().wrapping_add_signed(step.into()).into()),
            IpAddr::V6(ip) => IpAddr::V6(ip.to_bits().wrapping_add_signed(step.into()).into()),
        };
        let below = (self.first < ip).then(|| Self { last: neighbor(-1), ..self });
        let above = (ip < self.last).then(|| Self { first: neighbor(1), ..self });
        below.into_iter().chain(above).collect()
    }

    /// Returns whether the two ranges overlap.
    pub fn overlaps(&self, other: &Range) -> bool {
        self.first.is_ipv4() == other.first.is_ipv4() && self.first <= other.last && other.first <= self.last
    }
}

impl From<IpNet> for Range {
    fn from(net: IpNet) -> Self {
        let first = net.network();
        let last = match net {
            IpNet::V4(net) => IpAddr::V4(net.broadcast()),
            IpNet::V6(net) => IpAddr::V6(net.broadcast()),
        };
        Self { first, last }
    }
}

impl From<IpAddr> for Range {
    fn from(ip: IpAddr) -> Self {
        Self { first: ip, last: ip }
    }
}

/// Formats the range as an address or a prefix if possible, and otherwise as `first-last`.
impl std::fmt::Display for Range {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.first == self.last {
            return write!(f, "{}", self.first);
        }
        let (host_bits, width) = match (self.first, self.last) {
            (IpAddr::V4(a), IpAddr::V4(b)) => (u128::from(a.to_bits() ^ b.to_bits()), 32),
            (IpAddr::V6(a), IpAddr::V6(b)) => (a.to_bits() ^ b.to_bits(), 128),
            _ => (0, 0),
        };
        let first = match self.first {
            IpAddr::V4(ip) => u128::from(ip.to_bits()),
            IpAddr::V6(ip) => ip.to_bits(),
        };
        // The range is a prefix if its ends differ only in their low bits, which are all 0 in `first` and all 1 in
        // `last`.
        if host_bits & host_bits.wrapping_add(1) == 0 && first & host_bits == 0 {
            return write!(f, "{}/{}", self.first, width - host_bits.count_ones());
        }
        write!(f, "{}-{}", self.first, self.last)
    }
}
