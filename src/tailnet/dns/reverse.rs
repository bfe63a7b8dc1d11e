//! Reverse DNS zones for the tailnet's prefixes, which clients resolve locally.

use ipnet::{Ipv4Net, Ipv6Net};

/// Returns the zones that cover a prefix. A prefix that ends within an octet needs a zone for each value of that octet,
/// so `100.64.0.0/10` has 64. Returns no zones for a /0 prefix, which would capture all reverse lookups.
pub(super) fn zones_v4(prefix: Ipv4Net) -> Vec<String> {
    let length = u32::from(prefix.prefix_len());
    let octets = length.div_ceil(8);
    if octets == 0 {
        return Vec::new();
    }
    let first = prefix.network().to_bits() >> (32 - 8 * octets);
    let count = 1u32 << (8 * octets - length);
    let zone = |bits: u32| {
        let labels: Vec<String> = (0..octets).map(|n| ((bits >> (8 * n)) & 0xff).to_string()).collect();
        format!("{}.in-addr.arpa", labels.join("."))
    };
    (first..=first + (count - 1)).map(zone).collect()
}

/// Like [`zones_v4`], but splits on the hexadecimal digits of an IPv6 prefix.
pub(super) fn zones_v6(prefix: Ipv6Net) -> Vec<String> {
    let length = u32::from(prefix.prefix_len());
    let digits = length.div_ceil(4);
    if digits == 0 {
        return Vec::new();
    }
    let first = prefix.network().to_bits() >> (128 - 4 * digits);
    let count = 1u128 << (4 * digits - length);
    let zone = |bits: u128| {
        let labels: Vec<String> = (0..digits).map(|n| format!("{:x}", (bits >> (4 * n)) & 0xf)).collect();
        format!("{}.ip6.arpa", labels.join("."))
    };
    (first..=first + (count - 1)).map(zone).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn v4(prefix: &str) -> Vec<String> {
        zones_v4(prefix.parse().expect("valid prefix"))
    }

    fn v6(prefix: &str) -> Vec<String> {
        zones_v6(prefix.parse().expect("valid prefix"))
    }

    #[test]
    fn zones_cover_prefix_exactly() {
        let cgnat = v4("100.64.0.0/10");
        assert_eq!((cgnat.len(), &*cgnat[0], &*cgnat[63]), (64, "64.100.in-addr.arpa", "127.100.in-addr.arpa"));
        assert_eq!(v4("10.0.0.0/8"), ["10.in-addr.arpa"]);
        assert_eq!(v4("192.168.6.0/23"), ["6.168.192.in-addr.arpa", "7.168.192.in-addr.arpa"]);
        assert_eq!(v4("192.168.6.255/32"), ["255.6.168.192.in-addr.arpa"]);
        assert_eq!(v4("0.0.0.0/0"), [""; 0]);
        assert_eq!(v6("fd7a:115c:a1e0::/48"), ["0.e.1.a.c.5.1.1.a.7.d.f.ip6.arpa"]);
        assert_eq!(v6("fd7a::/15"), ["a.7.d.f.ip6.arpa", "b.7.d.f.ip6.arpa"]);
        assert_eq!(v6("::/0"), [""; 0]);
        assert_eq!(v6("::1/128").len(), 1);
    }
}
