//! Makes idle clients notice that their connections have lost their other end.
//!
//! A client ignores a reset that lacks the right sequence number, but answers a wrong ACK with a correct one (RFC 9293,
//! section 3.10.7.4). This host's kernel then resets the connection, unless it has that connection.

use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

const HEADER_WORDS: u8 = 5;
const ACK: u8 = 0x10;
/// Packets that wait for ARP count against their socket's buffer, so each batch gets its own socket.
const BATCH: usize = 100;
const BATCH_PAUSE: Duration = Duration::from_millis(5);

/// Sends an ACK from `local` to each client.
pub(crate) fn tickle(local: SocketAddr, clients: &[SocketAddr]) -> io::Result<()> {
    for batch in clients.chunks(BATCH) {
        let socket = Socket::new(Domain::for_address(local), Type::RAW.nonblocking(), Some(Protocol::TCP))?;
        socket.bind(&SocketAddr::new(local.ip(), 0).into())?;
        for client in batch {
            // One unreachable client must not hold up the others.
            let _ = socket.send_to(&segment(local, *client), &SocketAddr::new(client.ip(), 0).into());
        }
        std::thread::sleep(BATCH_PAUSE);
    }
    Ok(())
}

/// Encodes a TCP header whose sequence numbers are zero.
fn segment(from: SocketAddr, to: SocketAddr) -> [u8; 20] {
    let mut header = [0; 20];
    header[..2].copy_from_slice(&from.port().to_be_bytes());
    header[2..4].copy_from_slice(&to.port().to_be_bytes());
    header[12..16].copy_from_slice(&[HEADER_WORDS << 4, ACK, 4, 0]);
    let octets = |ip| match ip {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    let covered = [&octets(from.ip())[..], &octets(to.ip()), &[0, libc::IPPROTO_TCP as u8, 0, 20], &header].concat();
    let sum = covered.as_chunks().0.iter().fold(0_u16, |sum, word| {
        let (sum, carry) = sum.overflowing_add(u16::from_be_bytes(*word));
        sum + u16::from(carry)
    });
    header[16..18].copy_from_slice(&(!sum).to_be_bytes());
    header
}
