//! Rules out most addresses in a search without formatting them.

use std::net::IpAddr;

/// The leading numbers of a partly typed address or route.
pub struct AddressPrefix {
    is_ipv6: bool,
    numbers: Vec<u16>,
}

impl AddressPrefix {
    pub fn of(text: &str) -> Self {
        let is_ipv6 = text.contains(':');
        let (separator, radix) = if is_ipv6 { (':', 16) } else { ('.', 10) };
        // This stops at `::`, after which the positions are unknown, and at a number with a prefix length.
        let numbers = text.split(separator).map_while(|number| u16::from_str_radix(number, radix).ok());
        Self { is_ipv6, numbers: numbers.collect() }
    }

    /// Returns false if the text of the address, or of a route to it, cannot start with the prefix.
    pub fn may_match(&self, address: IpAddr) -> bool {
        match address {
            IpAddr::V4(address) => !self.is_ipv6 && self.starts::<10>(&address.octets().map(u16::from)),
            IpAddr::V6(address) => self.is_ipv6 && self.starts::<16>(&address.segments()),
        }
    }

    fn starts<const RADIX: u16>(&self, numbers: &[u16]) -> bool {
        self.numbers.iter().zip(numbers.iter().copied()).all(|(&typed, mut number)| {
            while number > typed && number >= RADIX {
                number /= RADIX;
            }
            number == typed
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_true_prefix_may_match() {
        for address in ["100.64.0.17", "0.0.0.0", "fd7a:115c:a1e0::1:2", "::", "0:1:0:ff::", "::ffff:10.0.0.1"] {
            let route = format!("{address}/24");
            for prefix in (0..=route.len()).map(|end| &route[..end]).filter(|text| text.contains(['.', ':'])) {
                assert!(AddressPrefix::of(prefix).may_match(address.parse().unwrap()), "{prefix}");
            }
        }
    }

    #[test]
    fn other_numbers_are_ruled_out() {
        for (prefix, address) in [("1.102", "100.64.0.1"), ("10.0.", "100.64.0.1"), ("fd7a:b", "fd7a:a1e0::1")] {
            assert!(!AddressPrefix::of(prefix).may_match(address.parse().unwrap()), "{prefix}");
        }
    }
}
