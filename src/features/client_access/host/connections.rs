//! Lists and resets TCP connections, like `ss` (see `sock_diag(7)`).

use super::netlink::Netlink;
use netlink_packet_core::{NLM_F_ACK, NLM_F_DUMP};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::time::{Duration, Instant};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const SOCK_DESTROY: u16 = 21;
/// The mask for the state `TCP_ESTABLISHED`.
const ESTABLISHED: u32 = 1 << 1;
const SOCKET_ID_LEN: usize = 48;
/// The position of the socket's ID in `struct inet_diag_msg`.
const SOCKET_ID: Range<usize> = 4..4 + SOCKET_ID_LEN;
/// Limits the delay before the address is removed. The remaining clients detect the loss on their next write.
const TIME_LIMIT: Duration = Duration::from_millis(200);

/// Resets the established connections to a local address.
pub(super) fn reset(local: SocketAddr) -> io::Result<()> {
    let deadline = Instant::now() + TIME_LIMIT;
    let mut netlink = Netlink::open(libc::NETLINK_SOCK_DIAG)?;
    for (family, id) in established(&mut netlink, local)?.into_iter().take_while(|_| Instant::now() < deadline) {
        match netlink.request(SOCK_DESTROY, NLM_F_ACK, &request(family, &id)) {
            // The connection has closed in the meantime.
            Err(error) if matches!(error.raw_os_error(), Some(libc::ENOENT | libc::ESTALE)) => {}
            result => drop(result?),
        }
    }
    Ok(())
}

/// Returns the remote ends of the established connections to a local address.
pub(crate) fn clients_of(local: SocketAddr) -> io::Result<Vec<SocketAddr>> {
    let sockets = established(&mut Netlink::open(libc::NETLINK_SOCK_DIAG)?, local)?;
    Ok(sockets.iter().filter_map(|(family, id)| address(*family, id, End::Remote)).collect())
}

/// Returns the family and ID of each socket.
fn established(netlink: &mut Netlink, local: SocketAddr) -> io::Result<Vec<(u8, Vec<u8>)>> {
    let mut found = Vec::new();
    // A dual-stack listener accepts IPv4 connections on IPv6 sockets.
    for family in [libc::AF_INET as u8, libc::AF_INET6 as u8] {
        let sockets = netlink.request(SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, &request(family, &[0; SOCKET_ID_LEN]))?;
        let ids = sockets.iter().filter_map(|socket| socket.get(SOCKET_ID));
        found.extend(ids.filter(|id| address(family, id, End::Local) == Some(local)).map(|id| (family, id.to_vec())));
    }
    Ok(found)
}

/// Encodes `struct inet_diag_req_v2`.
fn request(family: u8, socket_id: &[u8]) -> Vec<u8> {
    [&[family, libc::IPPROTO_TCP as u8, 0, 0][..], &ESTABLISHED.to_ne_bytes(), socket_id].concat()
}

#[derive(Clone, Copy)]
enum End {
    Local,
    Remote,
}

/// Decodes one end of `struct inet_diag_sockid`, which starts with both ports and both addresses.
fn address(family: u8, socket_id: &[u8], end: End) -> Option<SocketAddr> {
    let port = u16::from_be_bytes(*socket_id.get(2 * end as usize..)?.first_chunk()?);
    let address = socket_id.get(4 + 16 * end as usize..)?;
    let ip = match family == libc::AF_INET as u8 {
        true => IpAddr::from(*address.first_chunk::<4>()?),
        false => IpAddr::from(*address.first_chunk::<16>()?),
    };
    Some(SocketAddr::new(ip.to_canonical(), port))
}
