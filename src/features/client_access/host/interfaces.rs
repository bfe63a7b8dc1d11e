//! Reads network interfaces, and adds and removes addresses (rtnetlink).

use super::MacAddress;
use super::netlink::{Netlink, malformed};
use ipnet::IpNet;
use netlink_packet_core::{Emitable, NLM_F_ACK, NLM_F_CREATE, NLM_F_DUMP, NLM_F_REPLACE, NlasIterator, Parseable};
use netlink_packet_route::AddressFamily;
use netlink_packet_route::address::{AddressAttribute, AddressFlags, AddressMessage, CacheInfo};
use netlink_packet_route::link::{LinkAttribute, LinkFlags, LinkHeader, LinkLayerType, LinkMessage};
use std::io;
use std::net::IpAddr;
use std::time::Duration;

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
    let responses = request(libc::RTM_GETADDR, NLM_F_DUMP, &AddressMessage::default())?;
    // Addresses of other families may not parse, and are irrelevant.
    let messages = responses.iter().filter_map(|payload| AddressMessage::parse(&payload[..]).ok());
    Ok(messages.filter_map(|message| parse_address(&message)).collect())
}

fn parse_address(message: &AddressMessage) -> Option<Address> {
    let (mut local, mut address, mut seconds) = (None, None, u32::MAX);
    for attribute in &message.attributes {
        match attribute {
            AddressAttribute::Local(ip) => local = Some(*ip),
            AddressAttribute::Address(ip) => address = Some(*ip),
            AddressAttribute::CacheInfo(info) => seconds = info.ifa_valid,
            _ => {}
        }
    }
    // On a point-to-point link, `address` is the peer's.
    let net = IpNet::new(local.or(address)?, message.header.prefix_len).ok()?;
    Some(Address { interface: message.header.index, net, lifetime: Duration::from_secs(seconds.into()) })
}

pub(super) fn by_index(index: u32) -> io::Result<Option<Interface>> {
    let mut query = LinkMessage::default();
    query.header.index = index;
    find(&query)
}

pub(super) fn by_name(name: &str) -> io::Result<Option<Interface>> {
    let mut query = LinkMessage::default();
    query.attributes.push(LinkAttribute::IfName(name.into()));
    find(&query)
}

/// Returns true if any interface of this machine has the MAC address.
pub(super) fn is_local(mac: MacAddress) -> io::Result<bool> {
    let responses = request(libc::RTM_GETLINK, NLM_F_DUMP, &LinkMessage::default())?;
    Ok(responses.iter().any(|payload| parse_interface(payload).is_ok_and(|interface| interface.mac == Some(mac))))
}

fn find(query: &LinkMessage) -> io::Result<Option<Interface>> {
    match request(libc::RTM_GETLINK, NLM_F_ACK, query) {
        Err(error) if error.raw_os_error() == Some(libc::ENODEV) => Ok(None),
        responses => responses?.first().map(|payload| parse_interface(payload)).transpose(),
    }
}

/// Parses only the attributes that are needed. Others change size between kernel versions, and could fail to parse.
fn parse_interface(payload: &[u8]) -> io::Result<Interface> {
    let header = LinkHeader::parse(payload).map_err(malformed)?;
    let is_up = header.flags.contains(LinkFlags::Up | LinkFlags::LowerUp);
    let mut interface = Interface { index: header.index, name: String::new(), mac: None, is_up };
    for attribute in NlasIterator::new(payload.get(header.buffer_len()..).unwrap_or_default()) {
        let attribute = attribute.map_err(malformed)?;
        match attribute.kind() {
            libc::IFLA_IFNAME => interface.name = String::from_utf8_lossy(attribute.value()).replace('\0', ""),
            libc::IFLA_ADDRESS if header.link_layer_type == LinkLayerType::Ether => {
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
    let mut lifetimes = CacheInfo::default();
    lifetimes.ifa_valid = u32::try_from(lifetime.as_secs()).map_err(io::Error::other)?;
    let mut message = host_address(interface, address);
    message.attributes.push(AddressAttribute::CacheInfo(lifetimes));
    if address.is_ipv6() {
        // The caller has probed already, and the kernel's duplicate address detection would take another second.
        message.attributes.push(AddressAttribute::Flags(AddressFlags::Nodad | AddressFlags::Noprefixroute));
    }
    request(libc::RTM_NEWADDR, NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE, &message).map(drop)
}

pub(super) fn remove(interface: u32, address: IpAddr) -> io::Result<()> {
    match request(libc::RTM_DELADDR, NLM_F_ACK, &host_address(interface, address)) {
        // It has just expired.
        Err(error) if error.kind() == io::ErrorKind::AddrNotAvailable => Ok(()),
        result => result.map(drop),
    }
}

fn host_address(interface: u32, address: IpAddr) -> AddressMessage {
    let mut message = AddressMessage::default();
    message.header.family = if address.is_ipv4() { AddressFamily::Inet } else { AddressFamily::Inet6 };
    message.header.prefix_len = IpNet::from(address).max_prefix_len();
    message.header.index = interface;
    message.attributes = vec![AddressAttribute::Local(address), AddressAttribute::Address(address)];
    message
}

fn request(kind: u16, flags: u16, message: &impl Emitable) -> io::Result<Vec<Vec<u8>>> {
    let mut payload = vec![0; message.buffer_len()];
    message.emit(&mut payload);
    Netlink::open(libc::NETLINK_ROUTE)?.request(kind, flags, &payload)
}
