//! Parses the keys for the virtual IP and the load balancer.

use crate::ClientAccessConfig;
use crate::key;
use crate::reader::Reader;
use std::net::IpAddr;

pub(super) fn client_access(reader: &mut Reader, listener: IpAddr) -> ClientAccessConfig {
    ClientAccessConfig {
        virtual_ip: virtual_ip(reader, listener),
        interface: reader.find(key::CLUSTER_VIRTUAL_IP_INTERFACE),
    }
}

fn virtual_ip(reader: &mut Reader, listener: IpAddr) -> Option<IpAddr> {
    const KEY: &str = "cluster.virtual_ip";
    let address: IpAddr = reader.parsed(KEY, "must be an IP address without a prefix length, such as 192.168.1.100")?;
    let address = address.to_canonical();
    // Replicas on one machine can all listen on another loopback address.
    if address.is_loopback() && listener.is_loopback() && address != listener {
        return Some(address);
    }
    let Some(kind) = unusable_kind(address) else { return Some(address) };
    let remedy = "choose an unused address on the replicas' subnet, such as 192.168.1.100";
    reader.problem(KEY, &address.to_string(), format_args!("{kind} address cannot move between replicas: {remedy}"));
    None
}

fn unusable_kind(address: IpAddr) -> Option<&'static str> {
    match address {
        _ if address.is_unspecified() => Some("the wildcard"),
        _ if address.is_loopback() => Some("a loopback"),
        _ if address.is_multicast() => Some("a multicast"),
        IpAddr::V4(v4) if v4.is_broadcast() => Some("the broadcast"),
        IpAddr::V4(v4) if v4.is_link_local() => Some("a link-local"),
        IpAddr::V6(v6) if v6.is_unicast_link_local() => Some("a link-local"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn virtual_ip_must_be_routable_unicast() {
        let kind = |text: &str| unusable_kind(text.parse().unwrap());
        for text in ["0.0.0.0", "::", "127.0.0.5", "::1", "224.0.0.1", "255.255.255.255", "169.254.0.9", "fe80::1"] {
            assert!(kind(text).is_some(), "{text}");
        }
        for text in ["192.168.1.100", "203.0.113.7", "fd00::100"] {
            assert_eq!(kind(text), None, "{text}");
        }
    }
}
