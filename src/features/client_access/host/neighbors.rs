//! Probes for an address and announces it, with ARP (RFC 5227) or IPv6 neighbor discovery (RFC 4861).

use super::{MacAddress, Placement, interfaces};
use socket2::{Domain, Protocol, SockAddr, SockAddrStorage, Socket, Type};
use std::io::{self, ErrorKind, Read};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddrV6};
use std::time::{Duration, Instant};

/// The RFCs allow seconds for a probe. A failover cannot wait that long, and hosts on a LAN answer within milliseconds.
const PROBES: usize = 3;
const PROBE_TIMEOUT: Duration = Duration::from_millis(30);

/// Ethernet, IPv4, and the lengths of their addresses.
const ARP_HEADER: [u8; 6] = [0, 1, 8, 0, 6, 4];
const ARP_REQUEST: [u8; 2] = [0, 1];

const NEIGHBOR_SOLICITATION: u8 = 135;
const NEIGHBOR_ADVERTISEMENT: u8 = 136;
const OVERRIDE_FLAG: u8 = 0x20;
const SOURCE_MAC_OPTION: u8 = 1;
const TARGET_MAC_OPTION: u8 = 2;
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
const SOLICITED_NODE_PREFIX: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00, 0);

/// Returns the MAC address of another host that answers for the address.
pub(super) fn find_owner(placement: &Placement) -> io::Result<Option<MacAddress>> {
    let (mut socket, destination, probe) = match placement.address {
        // The sender's address is zero, so that the probe does not change any ARP cache.
        IpAddr::V4(ip) => arp(placement, Ipv4Addr::UNSPECIFIED, ip)?,
        IpAddr::V6(ip) => {
            let group = Ipv6Addr::from_bits(SOLICITED_NODE_PREFIX.to_bits() | (ip.to_bits() & 0xff_ffff));
            let message = discovery_message(NEIGHBOR_SOLICITATION, 0, ip, SOURCE_MAC_OPTION, placement.mac);
            discovery(placement, group, message)?
        }
    };
    let mut packet = [0; 128];
    for _ in 0..PROBES {
        socket.send_to(&probe, &destination)?;
        let deadline = Instant::now() + PROBE_TIMEOUT;
        // A timeout that rounds to zero would block forever.
        while let Some(remaining) =
            deadline.checked_duration_since(Instant::now()).filter(|remaining| remaining.as_millis() > 0)
        {
            socket.set_read_timeout(Some(remaining))?;
            let length = match socket.read(&mut packet) {
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => continue,
                length => length?,
            };
            // Linux responds to ARP on all of its interfaces, and several of them may be on this network.
            if let Some(owner) = claimant(&packet[..length], placement.address).filter(|mac| *mac != placement.mac)
                && !interfaces::is_local(owner)?
            {
                return Ok(Some(owner));
            }
        }
    }
    Ok(None)
}

/// Sends a gratuitous ARP request or an unsolicited neighbor advertisement.
pub(super) fn announce(placement: &Placement) -> io::Result<()> {
    let (socket, destination, message) = match placement.address {
        IpAddr::V4(ip) => arp(placement, ip, ip)?,
        IpAddr::V6(ip) => {
            let message =
                discovery_message(NEIGHBOR_ADVERTISEMENT, OVERRIDE_FLAG, ip, TARGET_MAC_OPTION, placement.mac);
            discovery(placement, ALL_NODES, message)?
        }
    };
    socket.send_to(&message, &destination).map(drop)
}

/// Returns the sender of a packet that claims `address`.
fn claimant(packet: &[u8], address: IpAddr) -> Option<MacAddress> {
    let mac = match address {
        IpAddr::V4(ip) if packet.starts_with(&ARP_HEADER) && packet.get(14..18)? == ip.octets() => packet.get(8..14)?,
        // The response to a multicast solicitation always includes the option.
        IpAddr::V6(ip) if packet.first() == Some(&NEIGHBOR_ADVERTISEMENT) && packet.get(8..24)? == ip.octets() => {
            packet.get(24..32)?.strip_prefix(&[TARGET_MAC_OPTION, 1])?
        }
        _ => return None,
    };
    mac.try_into().ok().map(MacAddress)
}

/// Returns a socket, the broadcast address and an ARP request.
fn arp(placement: &Placement, sender: Ipv4Addr, target: Ipv4Addr) -> io::Result<(Socket, SockAddr, Vec<u8>)> {
    let broadcast = arp_broadcast(placement.index);
    let socket = Socket::new(Domain::PACKET, Type::DGRAM, None)?;
    socket.bind(&broadcast)?;
    let fields: [&[u8]; 6] = [&ARP_HEADER, &ARP_REQUEST, &placement.mac.0, &sender.octets(), &[0; 6], &target.octets()];
    Ok((socket, broadcast, fields.concat()))
}

/// Neither rustix nor socket2 has a type for link-layer addresses.
#[allow(unsafe_code)]
fn arp_broadcast(interface: u32) -> SockAddr {
    let mut storage = SockAddrStorage::zeroed();
    // SAFETY: `sockaddr_ll` is a socket address type, for which all zeros are valid.
    let address = unsafe { storage.view_as::<libc::sockaddr_ll>() };
    address.sll_family = libc::AF_PACKET as u16;
    address.sll_protocol = (libc::ETH_P_ARP as u16).to_be();
    address.sll_ifindex = interface.cast_signed();
    address.sll_halen = 6;
    address.sll_addr = [0xff; 8];
    // SAFETY: the storage contains a `sockaddr_ll`, and the length is that of this type.
    unsafe { SockAddr::new(storage, size_of::<libc::sockaddr_ll>() as libc::socklen_t) }
}

/// Returns a socket and the destination for a neighbor discovery message, along with the message.
fn discovery(placement: &Placement, group: Ipv6Addr, message: Vec<u8>) -> io::Result<(Socket, SockAddr, Vec<u8>)> {
    let socket = Socket::new(Domain::IPV6, Type::RAW, Some(Protocol::ICMPV6))?;
    socket.bind_device(Some(placement.name.as_bytes()))?;
    // Receivers discard neighbor discovery messages with any other hop limit.
    socket.set_multicast_hops_v6(255)?;
    socket.set_multicast_loop_v6(false)?;
    Ok((socket, SocketAddrV6::new(group, 0, 0, placement.index).into(), message))
}

/// Encodes an ICMPv6 message. The kernel fills in the checksum.
fn discovery_message(kind: u8, flags: u8, target: Ipv6Addr, option: u8, mac: MacAddress) -> Vec<u8> {
    [&[kind, 0, 0, 0, flags, 0, 0, 0][..], &target.octets(), &[option, 1], &mac.0].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_claims_for_the_address_count() {
        let mac = MacAddress([2, 0, 0, 0, 0, 7]);
        let arp_reply = hex::decode("0001080006040002020000000007c000026402000000000100000000").unwrap();
        let v6: Ipv6Addr = "fd00::64".parse().unwrap();
        let advertisement = discovery_message(NEIGHBOR_ADVERTISEMENT, OVERRIDE_FLAG, v6, TARGET_MAC_OPTION, mac);
        for (packet, address, other) in
            [(arp_reply, "192.0.2.100", "192.0.2.1"), (advertisement, "fd00::64", "fd00::1")]
        {
            let address = address.parse().unwrap();
            assert_eq!(claimant(&packet, address), Some(mac));
            assert_eq!(claimant(&packet, other.parse().unwrap()), None);
            assert!((0..18).all(|length| claimant(&packet[..length], address).is_none()));
        }
        let solicitation = discovery_message(NEIGHBOR_SOLICITATION, 0, v6, SOURCE_MAC_OPTION, mac);
        assert_eq!(claimant(&solicitation, v6.into()), None);
    }
}
