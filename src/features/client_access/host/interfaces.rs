//! Reads network interfaces, and adds and removes addresses (rtnetlink).

use super::MacAddress;
use super::netlink::{Netlink, malformed};
use ipnet::IpNet;
use netlink_packet_core::{DefaultNla, NLM_F_ACK, NLM_F_CREATE, NLM_F_DUMP, NLM_F_REPLACE, Nla, NlasIterator};
use std::io;
use std::net::IpAddr;
use std::time::Duration;

/// The sizes of `ifaddrmsg` and `ifinfomsg`, which precede the attributes. Both have the interface's index in word 1.
const ADDRESS_HEADER: usize = 8;
const LINK_HEADER: usize = 16;

pub(super) struct Interface {
    pub(super) index: u32,
    pub(super) name: String,
    /// `None` unless this is an Ethernet interface.
    pub(super) mac: Option<MacAddress>,
    /// Whether the interface is enabled and has a carrier.
    pub(super) is_up: bool,
}

/// An address of this machine.
pub(super) struct Address {
    pub(super) interface: u32,
    pub(super) net: IpNet,
    /// The remaining lifetime, which is `u32::MAX` seconds for a static address.
    pub(super) lifetime: Duration,
}

pub(super) fn addresses() -> io::Result<Vec<Address>> {
    let responses = request(libc::RTM_GETADDR, NLM_F_DUMP, &[0; ADDRESS_HEADER])?;
    Ok(responses.iter().filter_map(|payload| parse_address(payload)).collect())
}

/// Returns `None` for a family other than IPv4 and IPv6.
fn parse_address(payload: &[u8]) -> Option<Address> {
    let (&[family, prefix_len, ..], attributes) = payload.split_first_chunk::<ADDRESS_HEADER>()?;
    let ip = |bytes: &[u8]| match family.into() {
        libc::AF_INET => <[u8; 4]>::try_from(bytes).ok().map(IpAddr::from),
        libc::AF_INET6 => <[u8; 16]>::try_from(bytes).ok().map(IpAddr::from),
        _ => None,
    };
    let (mut local, mut address, mut seconds) = (None, None, u32::MAX);
    for attribute in NlasIterator::new(attributes).ok()? {
        match attribute.kind_bare() {
            libc::IFA_LOCAL => local = ip(attribute.value()),
            libc::IFA_ADDRESS => address = ip(attribute.value()),
            libc::IFA_CACHEINFO => seconds = word(attribute.value(), 1)?,
            _ => {}
        }
    }
    // On a point-to-point link, `address` is the peer's.
    let net = IpNet::new(local.or(address)?, prefix_len).ok()?;
    Some(Address { interface: word(payload, 1)?, net, lifetime: Duration::from_secs(seconds.into()) })
}

pub(super) fn by_index(index: u32) -> io::Result<Option<Interface>> {
    find(&words([0, index, 0, 0]))
}

pub(super) fn by_name(name: &str) -> io::Result<Option<Interface>> {
    find(&[vec![0; LINK_HEADER], attribute(libc::IFLA_IFNAME, format!("{name}\0").into())?].concat())
}

/// Returns true if any interface of this machine has the MAC address.
pub(super) fn is_local(mac: MacAddress) -> io::Result<bool> {
    let responses = request(libc::RTM_GETLINK, NLM_F_DUMP, &[0; LINK_HEADER])?;
    Ok(responses.iter().any(|payload| parse_interface(payload).is_ok_and(|interface| interface.mac == Some(mac))))
}

fn find(query: &[u8]) -> io::Result<Option<Interface>> {
    match request(libc::RTM_GETLINK, NLM_F_ACK, query) {
        Err(error) if error.raw_os_error() == Some(libc::ENODEV) => Ok(None),
        responses => responses?.first().map(|payload| parse_interface(payload)).transpose(),
    }
}

fn parse_interface(payload: &[u8]) -> io::Result<Interface> {
    const UP: u32 = (libc::IFF_UP | libc::IFF_LOWER_UP).cast_unsigned();
    let (index, flags) = word(payload, 1).zip(word(payload, 2)).ok_or(io::ErrorKind::InvalidData)?;
    let is_ethernet = payload[2..4] == libc::ARPHRD_ETHER.to_ne_bytes();
    let mut interface = Interface { index, name: String::new(), mac: None, is_up: flags & UP == UP };
    for attribute in NlasIterator::new(payload.get(LINK_HEADER..).unwrap_or_default()).map_err(malformed)? {
        match attribute.kind_bare() {
            libc::IFLA_IFNAME => interface.name = String::from_utf8_lossy(attribute.value()).replace('\0', ""),
            libc::IFLA_ADDRESS if is_ethernet => {
                interface.mac = attribute.value().try_into().ok().map(MacAddress);
            }
            _ => {}
        }
    }
    Ok(interface)
}

/// Adds an address that the kernel removes after `lifetime`, or resets its lifetime.
///
/// Outgoing connections would break when the address moves, so the kernel must not choose it as their source. A host
/// prefix prevents that for IPv4, and a preferred lifetime of zero for IPv6.
pub(super) fn add(interface: u32, address: IpAddr, lifetime: Duration) -> io::Result<()> {
    let valid = u32::try_from(lifetime.as_secs()).map_err(io::Error::other)?;
    let mut message = host_address(interface, address)?;
    message.extend(attribute(libc::IFA_CACHEINFO, words([0, valid, 0, 0]))?);
    if address.is_ipv6() {
        // The caller has probed already, and the kernel's duplicate address detection would take another second.
        message.extend(attribute(libc::IFA_FLAGS, words([libc::IFA_F_NODAD | libc::IFA_F_NOPREFIXROUTE]))?);
    }
    request(libc::RTM_NEWADDR, NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE, &message).map(drop)
}

pub(super) fn remove(interface: u32, address: IpAddr) -> io::Result<()> {
    match request(libc::RTM_DELADDR, NLM_F_ACK, &host_address(interface, address)?) {
        // It has just expired.
        Err(error) if error.kind() == io::ErrorKind::AddrNotAvailable => Ok(()),
        result => result.map(drop),
    }
}

fn host_address(interface: u32, address: IpAddr) -> io::Result<Vec<u8>> {
    let (family, prefix_len, octets) = match address {
        IpAddr::V4(address) => (libc::AF_INET, 32, address.octets().to_vec()),
        IpAddr::V6(address) => (libc::AF_INET6, 128, address.octets().to_vec()),
    };
    let [local, address] = [libc::IFA_LOCAL, libc::IFA_ADDRESS].map(|kind| attribute(kind, octets.clone()));
    Ok([vec![family as u8, prefix_len, 0, 0], words([interface]), local?, address?].concat())
}

fn attribute(kind: u16, value: Vec<u8>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    DefaultNla::new(kind, value).emit(&mut bytes).map_err(io::Error::other)?;
    Ok(bytes)
}

fn word(bytes: &[u8], index: usize) -> Option<u32> {
    bytes.as_chunks().0.get(index).copied().map(u32::from_ne_bytes)
}

fn words<const N: usize>(words: [u32; N]) -> Vec<u8> {
    words.map(u32::to_ne_bytes).concat()
}

fn request(kind: u16, flags: u16, payload: &[u8]) -> io::Result<Vec<Vec<u8>>> {
    Netlink::open(libc::NETLINK_ROUTE)?.request(kind, flags, payload)
}
