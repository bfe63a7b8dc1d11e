//! Sets of IP addresses, with union and difference.

use super::alias::Alias;
use super::ranges::Range;
use ipnet::{IpNet, Ipv4Subnets, Ipv6Subnets};
use std::cmp::Ordering;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::OnceLock;

/// The maximum number of ranges in a set. Each range adds at least one entry to the filters of the affected nodes.
pub(super) const MAX_RANGES: usize = 1000;

/// An entry of `ipsets`. All rules that name it share one copy.
#[derive(Clone, Debug, Default, Eq)]
pub(super) struct IpSet {
    /// The ranges that come from addresses, prefixes and hosts.
    pub plain: AddressSet,
    /// The ranges that come from `autogroup:internet`, which are reached through exit nodes.
    pub internet: AddressSet,
    /// Computed on first use, because one range can have hundreds of prefixes.
    members: OnceLock<Vec<Alias>>,
}

impl Ord for IpSet {
    fn cmp(&self, other: &Self) -> Ordering {
        (&self.plain, &self.internet).cmp(&(&other.plain, &other.internet))
    }
}

impl PartialOrd for IpSet {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for IpSet {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl IpSet {
    pub fn new(plain: AddressSet, internet: AddressSet) -> Self {
        Self { plain, internet, members: OnceLock::new() }
    }

    /// Returns the number of ranges.
    pub fn len(&self) -> usize {
        self.plain.len() + self.internet.len()
    }

    /// Returns an alias for each prefix.
    pub fn members(&self) -> &[Alias] {
        self.members.get_or_init(|| {
            let plain = self.plain.prefixes().into_iter().map(Alias::Net);
            plain.chain(self.internet.prefixes().into_iter().map(Alias::InternetNet)).collect()
        })
    }
}

/// A set of addresses, stored as sorted, non-adjacent ranges.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AddressSet {
    /// Each range is `(is_ipv6, first, last)`.
    ranges: Vec<(bool, u128, u128)>,
}

impl AddressSet {
    /// Adds all addresses of another set.
    pub fn add(&mut self, other: &Self) {
        if !other.ranges.is_empty() {
            self.ranges.extend(&other.ranges);
            self.merge();
        }
    }

    /// Sorts the ranges and joins those that overlap or touch.
    fn merge(&mut self) {
        self.ranges.sort();
        self.ranges.dedup_by(|next, kept| {
            let touches = next.0 == kept.0 && next.1 <= kept.2.saturating_add(1);
            if touches {
                kept.2 = kept.2.max(next.2);
            }
            touches
        });
        self.ranges.shrink_to_fit();
    }

    /// Removes all addresses of another set.
    pub fn remove(&mut self, other: &Self) {
        let mut left = Vec::new();
        let mut holes = other.ranges.as_slice();
        for &(v6, first, last) in &self.ranges {
            while holes.first().is_some_and(|hole| (hole.0, hole.2) < (v6, first)) {
                holes = &holes[1..];
            }
            // Becomes `None` if a hole ends at the highest address.
            let mut next = Some(first);
            for &(_, from, to) in holes.iter().take_while(|hole| (hole.0, hole.1) <= (v6, last)) {
                left.extend(next.filter(|next| *next < from).map(|next| (v6, next, from - 1)));
                next = to.checked_add(1);
            }
            left.extend(next.filter(|next| *next <= last).map(|next| (v6, next, last)));
        }
        left.shrink_to_fit();
        self.ranges = left;
    }

    /// Returns true if the set has the address.
    pub fn contains(&self, ip: IpAddr) -> bool {
        self.overlaps(ip.into())
    }

    /// Returns true if the set has any address of the range.
    pub fn overlaps(&self, range: Range) -> bool {
        let (v6, first, last) = bounds(range);
        let next = self.ranges.partition_point(|range| (range.0, range.2) < (v6, first));
        self.ranges.get(next).is_some_and(|range| (range.0, range.1) <= (v6, last))
    }

    /// Returns true if the set has all addresses of a family.
    pub fn has_whole_family(&self) -> bool {
        self.ranges.first() == Some(&(false, 0, u32::MAX.into())) || self.ranges.last() == Some(&(true, 0, u128::MAX))
    }

    /// Returns the ranges in ascending order.
    pub fn ranges(&self) -> impl Iterator<Item = Range> + '_ {
        self.ranges.iter().map(|&(v6, first, last)| Range { first: address(v6, first), last: address(v6, last) })
    }

    /// Returns the number of ranges.
    pub fn len(&self) -> usize {
        self.ranges.len()
    }

    /// Converts the set to a list of prefixes.
    pub fn prefixes(&self) -> Vec<IpNet> {
        let of_range = |range: Range| -> Vec<IpNet> {
            match (range.first, range.last) {
                (IpAddr::V4(first), IpAddr::V4(last)) => Ipv4Subnets::new(first, last, 0).map(IpNet::V4).collect(),
                (IpAddr::V6(first), IpAddr::V6(last)) => Ipv6Subnets::new(first, last, 0).map(IpNet::V6).collect(),
                // Unreachable, because both ends of a range have the same family.
                _ => Vec::new(),
            }
        };
        self.ranges().flat_map(of_range).collect()
    }
}

impl FromIterator<Range> for AddressSet {
    fn from_iter<I: IntoIterator<Item = Range>>(ranges: I) -> Self {
        let mut all = Self { ranges: ranges.into_iter().map(bounds).collect() };
        all.merge();
        all
    }
}

pub(super) fn bounds(range: Range) -> (bool, u128, u128) {
    let bits = |ip: IpAddr| match ip {
        IpAddr::V4(ip) => u128::from(ip.to_bits()),
        IpAddr::V6(ip) => ip.to_bits(),
    };
    (range.first.is_ipv6(), bits(range.first), bits(range.last))
}

fn address(v6: bool, bits: u128) -> IpAddr {
    match v6 {
        true => Ipv6Addr::from_bits(bits).into(),
        // The cast is lossless, because IPv4 ranges hold 32-bit values.
        false => Ipv4Addr::from_bits(bits as u32).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn net(text: &str) -> AddressSet {
        [Range::from(text.parse::<IpNet>().expect("valid prefix"))].into_iter().collect()
    }

    fn shown(set: &AddressSet) -> Vec<String> {
        set.prefixes().iter().map(IpNet::to_string).collect()
    }

    #[test]
    fn remove_splits_ranges() {
        let mut set = net("10.0.0.0/24");
        set.remove(&net("10.0.0.64/26"));
        assert_eq!(shown(&set), ["10.0.0.0/26", "10.0.0.128/25"]);
        set.add(&net("10.0.0.64/26"));
        assert_eq!(shown(&set), ["10.0.0.0/24"]);
        set.remove(&net("0.0.0.0/0"));
        assert!(shown(&set).is_empty());
    }

    proptest::proptest! {
        #[test]
        fn operations_match_a_plain_set(
            operations in proptest::collection::vec(
                (proptest::bool::ANY, proptest::collection::vec((proptest::bool::ANY, 0u128..40, 0u128..6), 0..4)),
                0..8,
            ),
        ) {
            // IPv6 ranges are at the end of the address space, where arithmetic could overflow.
            let ip = |v6, n: u128| address(v6, if v6 { u128::MAX - 44 + n } else { n });
            let (mut set, mut plain) = (AddressSet::default(), std::collections::BTreeSet::new());
            for (adds, ranges) in operations {
                let part = ranges.iter().map(|&(v6, n, more)| Range { first: ip(v6, n), last: ip(v6, n + more) }).collect();
                if adds { set.add(&part) } else { set.remove(&part) }
                for ip in ranges.iter().flat_map(|&(v6, n, more)| (n..=n + more).map(move |n| ip(v6, n))) {
                    if adds { plain.insert(ip) } else { plain.remove(&ip) };
                }
            }
            assert_eq!(set, plain.iter().copied().map(Range::from).collect());
            for ip in [false, true].into_iter().flat_map(|v6| (0..45).map(move |n| ip(v6, n))) {
                assert_eq!(set.contains(ip), plain.contains(&ip), "{ip}");
            }
        }
    }

    #[test]
    fn adjacent_ranges_merge_within_family() {
        let mut set = AddressSet::default();
        for part in ["10.0.1.0/24", "::/0", "10.0.0.0/24", "255.255.255.255/32", "0.0.0.0/32", "10.0.0.7/32"] {
            set.add(&net(part));
        }
        assert_eq!(shown(&set), ["0.0.0.0/32", "10.0.0.0/23", "255.255.255.255/32", "::/0"]);
        set.remove(&net("::1/128"));
        assert_eq!(set.len(), 5);
        assert_eq!(shown(&set)[3], "::/128");
        set.remove(&net("::/0"));
        assert_eq!(set.len(), 3);
    }
}
