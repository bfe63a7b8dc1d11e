//! Address allocation for nodes and services. Follows Headscale's rules, and reuses freed addresses.

use crate::{Allocation, Settings, State, policy_names};
use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The range that ChromeOS uses for its virtual machines.
const CHROME_OS: (u128, u128) = (0x6473_5c00, 0x6473_5dff); // 100.115.92.0/23
/// The address of the MagicDNS resolver.
const MAGIC_DNS_V4: u128 = 0x6464_6464; // 100.100.100.100
const MAGIC_DNS_V6: u128 = 0xfd7a_115c_a1e0_0000_0000_0000_0000_0053; // fd7a:115c:a1e0::53

/// Returns a free IPv4 address, or `None` if the prefix is full. Sequential allocation searches from the address after
/// `last` and wraps around. Random allocation searches from a position derived from `seed`.
pub(crate) fn free_v4(
    prefix: Ipv4Net,
    settings: &Settings,
    state: &State,
    last: Option<Ipv4Addr>,
    seed: u64,
) -> Option<Ipv4Addr> {
    let range = Range::new(prefix.network().to_bits().into(), prefix.broadcast().to_bits().into())?;
    let start = range.start(settings.allocation, last.map(|a| a.to_bits().into()), seed);
    // The cast is lossless because the range holds 32-bit values.
    let address = |bits: u128| Ipv4Addr::from_bits(bits as u32);
    range.first_free(start, state, prefix.into(), |bits| address(bits).into()).map(address)
}

/// Returns a free IPv6 address. See [`free_v4`].
pub(crate) fn free_v6(
    prefix: Ipv6Net,
    settings: &Settings,
    state: &State,
    last: Option<Ipv6Addr>,
    seed: u64,
) -> Option<Ipv6Addr> {
    let range = Range::new(prefix.network().to_bits(), prefix.broadcast().to_bits())?;
    let start = range.start(settings.allocation, last.map(Ipv6Addr::to_bits), seed ^ 0x6666);
    range.first_free(start, state, prefix.into(), |bits| Ipv6Addr::from_bits(bits).into()).map(Ipv6Addr::from_bits)
}

/// Returns the end of the unavailable range that contains `address`, or `None` if the address is free. A reservation
/// that covers a whole pool keeps other nodes out, but does not apply to the pool's own nodes.
fn taken_until(state: &State, pool: IpNet, address: IpAddr) -> Option<u128> {
    match state.reservation_of(address).filter(|reserved| !reserved.contains(&pool)) {
        Some(reserved) => Some(to_bits(reserved.broadcast())),
        // Clients translate the addresses in this /64 to IPv4, so a node could not use one.
        None if matches!(address, IpAddr::V6(address) if is_4via6(address)) => {
            Some(to_bits(address) | u128::from(u64::MAX))
        }
        None => (is_special(address) || is_assigned(state, address) || policy_names::holds_address(state, address))
            .then(|| to_bits(address)),
    }
}

fn is_assigned(state: &State, address: IpAddr) -> bool {
    let to_node = match address {
        IpAddr::V4(address) => state.indexes.node_by_v4.contains_key(&address),
        IpAddr::V6(address) => state.indexes.node_by_v6.contains_key(&address),
    };
    to_node
        || state.indexes.services.by_address.contains_key(&address)
        || state.indexes.features.guest_addresses.contains(&address)
}

pub(crate) fn to_bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

/// Returns true if clients reserve this address for a special purpose.
pub(crate) fn is_special(address: IpAddr) -> bool {
    let bits = to_bits(address);
    (CHROME_OS.0..=CHROME_OS.1).contains(&bits) || bits == MAGIC_DNS_V4 || bits == MAGIC_DNS_V6
}

/// Returns true if the address stands for an IPv4 address behind a subnet router.
pub(crate) fn is_4via6(address: Ipv6Addr) -> bool {
    address.segments().starts_with(&[0xfd7a, 0x115c, 0xa1e0, 0xb1a])
}

/// The assignable addresses of a prefix: all except the first and the last.
struct Range {
    first: u128,
    last: u128,
}

impl Range {
    /// Creates a range, or returns `None` if the prefix has no assignable addresses.
    fn new(network: u128, end: u128) -> Option<Self> {
        (end - network >= 2).then(|| Self { first: network + 1, last: end - 1 })
    }

    fn start(&self, allocation: Allocation, last: Option<u128>, seed: u64) -> u128 {
        match allocation {
            Allocation::Sequential => match last {
                Some(last) if last >= self.first && last < self.last => last + 1,
                _ => self.first,
            },
            Allocation::Random => {
                let random = u128::from(mix(seed)) << 64 | u128::from(mix(!seed));
                self.first + random % (self.last - self.first + 1)
            }
        }
    }

    /// Returns a free address. One that an item in the trash or an earlier policy has is used only if there is no other.
    fn first_free(&self, start: u128, state: &State, pool: IpNet, address: impl Fn(u128) -> IpAddr) -> Option<u128> {
        let taken = |bits| taken_until(state, pool, address(bits));
        let is_held =
            |address| state.indexes.features.trash.holds(address) || policy_names::has_held_address(state, address);
        let held = |bits| is_held(address(bits)).then_some(bits);
        self.walk(start, |bits| taken(bits).or_else(|| held(bits))).or_else(|| self.walk(start, taken))
    }

    /// Returns the first free address at or after `start`, wrapping around. The search takes at most one step per node
    /// and reservation, and usually succeeds on the first try.
    fn walk(&self, start: u128, taken_until: impl Fn(u128) -> Option<u128>) -> Option<u128> {
        [(start, self.last), (self.first, start - 1)].into_iter().find_map(|(mut next, last)| {
            while next <= last {
                match taken_until(next) {
                    Some(end) => next = end.checked_add(1)?,
                    None => return Some(next),
                }
            }
            None
        })
    }
}

/// Mixes the bits of a seed (splitmix64).
pub(crate) fn mix(seed: u64) -> u64 {
    let z = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NodeId;
    use std::time::Duration;

    fn settings(allocation: Allocation) -> Settings {
        Settings {
            prefix_v4: None,
            prefix_v6: None,
            allocation,
            base_domain: String::new(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::ZERO,
        }
    }

    /// Allocates one address per seed, until the prefix is full.
    fn take(prefix: &str, allocation: Allocation, seeds: impl Iterator<Item = u64>) -> Vec<String> {
        let (prefix, settings) = (prefix.parse().expect("a prefix"), settings(allocation));
        let (mut state, mut last, mut taken) = (State::default(), None, Vec::new());
        for seed in seeds {
            let Some(address) = free_v4(prefix, &settings, &state, last, seed) else { break };
            state.indexes.node_by_v4.insert(address, NodeId(seed));
            last = Some(address);
            taken.push(address.to_string());
        }
        taken
    }

    #[test]
    fn sequential_skips_network_and_broadcast() {
        assert_eq!(
            take("10.0.0.0/29", Allocation::Sequential, 0..100),
            ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5", "10.0.0.6"]
        );
    }

    #[test]
    fn random_allocation_fills_prefix() {
        let mut taken = take("10.0.0.0/29", Allocation::Random, 0..100);
        taken.sort();
        assert_eq!(taken, ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5", "10.0.0.6"]);
    }

    #[test]
    fn reserved_addresses_are_left_out() {
        assert_eq!(take("100.100.100.96/29", Allocation::Sequential, 0..9).len(), 5);
        assert!(take("100.115.92.0/23", Allocation::Sequential, 0..9).is_empty());
        let v6 = |last: &str| {
            let prefix = "fd7a:115c:a1e0::/48".parse().expect("a prefix");
            let last = Some(last.parse().expect("an address"));
            free_v6(prefix, &settings(Allocation::Sequential), &State::default(), last, 0)
        };
        assert_eq!(v6("fd7a:115c:a1e0::52"), Some("fd7a:115c:a1e0::54".parse().expect("an address")));
        assert_eq!(v6("fd00::1"), Some("fd7a:115c:a1e0::1".parse().expect("an address")));
    }

    #[test]
    fn tiny_prefix_has_no_addresses() {
        for prefix in ["10.0.0.0/31", "10.0.0.0/32"] {
            assert!(take(prefix, Allocation::Sequential, 0..9).is_empty());
            assert!(take(prefix, Allocation::Random, 0..9).is_empty());
        }
    }
}
