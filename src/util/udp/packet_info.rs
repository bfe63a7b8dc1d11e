//! The control messages `IP_PKTINFO` and `IPV6_PKTINFO` (ip(7), RFC 3542), which neither rustix nor socket2 supports.

use libc::{c_int, in_pktinfo, in6_pktinfo};
use socket2::SockAddr;
use std::io;
use std::mem::offset_of;
use std::net::{Ipv6Addr, SocketAddr};
use std::os::fd::AsRawFd;
use tokio::net::UdpSocket;

/// The offset of a control message's data.
const DATA: usize = size_of::<libc::cmsghdr>();
/// The buffer size needed for the larger of the two control messages.
const CAPACITY: usize = (DATA + size_of::<in6_pktinfo>()).next_multiple_of(size_of::<usize>());

/// A control message that sets the source address of a datagram. It is empty if the address is unknown.
#[repr(C, align(8))]
pub struct PacketInfo {
    bytes: [u8; CAPACITY],
    length: usize,
}

impl PacketInfo {
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes[..self.length]
    }

    /// Converts a request's control message into the control message for the reply. Clears the interface index so that
    /// the kernel consults the routing table, because the return path may use a different interface.
    fn for_reply(mut self) -> Self {
        let field = |offset| self.bytes[offset..].first_chunk().copied().map(c_int::from_ne_bytes);
        let kind = field(offset_of!(libc::cmsghdr, cmsg_level)).zip(field(offset_of!(libc::cmsghdr, cmsg_type)));
        let data = &mut self.bytes[DATA..];
        match kind {
            Some((libc::IPPROTO_IP, libc::IP_PKTINFO)) => {
                // The kernel sends from `ipi_spec_dst`, but doesn't set it for packets that arrived before `enable`.
                let destination = offset_of!(in_pktinfo, ipi_addr);
                data.copy_within(destination..destination + 4, offset_of!(in_pktinfo, ipi_spec_dst));
                data[offset_of!(in_pktinfo, ipi_ifindex)..][..4].fill(0);
            }
            Some((libc::IPPROTO_IPV6, libc::IPV6_PKTINFO)) => {
                let destination = data[offset_of!(in6_pktinfo, ipi6_addr)..].first_chunk::<16>();
                // A link-local address is only valid together with its interface.
                if !destination.is_some_and(|octets| Ipv6Addr::from(*octets).is_unicast_link_local()) {
                    data[offset_of!(in6_pktinfo, ipi6_ifindex)..][..4].fill(0);
                }
            }
            _ => self.length = 0,
        }
        self
    }
}

/// Makes the kernel report the destination of each datagram. On an IPv6 socket, this includes IPv4 datagrams.
#[allow(unsafe_code)]
pub fn enable(socket: &UdpSocket) -> io::Result<()> {
    let (level, option) = match socket.local_addr()? {
        SocketAddr::V4(_) => (libc::IPPROTO_IP, libc::IP_PKTINFO),
        SocketAddr::V6(_) => (libc::IPPROTO_IPV6, libc::IPV6_RECVPKTINFO),
    };
    let on: c_int = 1;
    let (value, length) = ((&raw const on).cast(), size_of_val(&on) as libc::socklen_t);
    // SAFETY: the socket is open, and `value` points to `length` bytes that outlive the call.
    match unsafe { libc::setsockopt(socket.as_raw_fd(), level, option, value, length) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Receives a datagram without blocking. Returns its length, its source, and the control message for a reply.
#[allow(unsafe_code)]
pub fn receive(socket: &UdpSocket, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr, PacketInfo)> {
    let mut info = PacketInfo { bytes: [0; CAPACITY], length: 0 };
    let mut data = libc::iovec { iov_base: buffer.as_mut_ptr().cast(), iov_len: buffer.len() };
    // SAFETY: `msghdr` contains only integers and pointers, for which zero is valid.
    let mut message: libc::msghdr = unsafe { std::mem::zeroed() };
    (message.msg_iov, message.msg_iovlen) = (&raw mut data, 1);
    (message.msg_control, message.msg_controllen) = (info.bytes.as_mut_ptr().cast(), CAPACITY as _);
    // SAFETY: each pointer in `message` refers to a writable buffer of the given length that outlives the call. If the
    // call succeeds, the kernel has initialized the address and its length.
    let (length, source) = unsafe {
        SockAddr::try_init(|address, address_length| {
            (message.msg_name, message.msg_namelen) = (address.cast(), *address_length);
            let received = libc::recvmsg(socket.as_raw_fd(), &raw mut message, 0);
            *address_length = message.msg_namelen;
            usize::try_from(received).map_err(|_| io::Error::last_os_error())
        })
    }?;
    info.length = message.msg_controllen as _;
    Ok((length, source.as_socket().ok_or(io::ErrorKind::InvalidData)?, info.for_reply()))
}
