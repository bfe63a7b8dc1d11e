//! Sends netlink requests to the kernel.

use netlink_packet_core::{NLM_F_REQUEST, NLMSG_DONE, NLMSG_ERROR, NetlinkBuffer};
use socket2::{Domain, Protocol, Socket, Type};
use std::io::{self, Read};
use std::time::Duration;

const HEADER_LEN: usize = 16;
/// The largest datagram that the kernel sends in a dump.
const BUFFER_LEN: usize = 32 * 1024;
const TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Netlink(Socket);

impl Netlink {
    /// Opens a socket for a protocol such as `NETLINK_ROUTE`.
    pub(super) fn open(protocol: libc::c_int) -> io::Result<Self> {
        let socket = Socket::new(Domain::from(libc::AF_NETLINK), Type::RAW, Some(Protocol::from(protocol)))?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        Ok(Self(socket))
    }

    /// Returns the payloads of the responses. `flags` must include `NLM_F_ACK` or `NLM_F_DUMP`, so that the kernel marks
    /// their end.
    pub(super) fn request(&mut self, kind: u16, flags: u16, payload: &[u8]) -> io::Result<Vec<Vec<u8>>> {
        let mut message = [&[0; HEADER_LEN][..], payload].concat();
        let length = u32::try_from(message.len()).map_err(io::Error::other)?;
        let mut header = NetlinkBuffer::new(&mut message[..]);
        header.set_length(length);
        header.set_message_type(kind);
        header.set_flags(NLM_F_REQUEST | flags);
        self.0.send(&message)?;

        let (mut responses, mut buffer) = (Vec::new(), vec![0; BUFFER_LEN]);
        loop {
            let received = match self.0.read(&mut buffer) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                received => received?,
            };
            let mut rest = &buffer[..received];
            while !rest.is_empty() {
                let response = NetlinkBuffer::new_checked(rest).map_err(malformed)?;
                if matches!(response.message_type(), NLMSG_DONE | NLMSG_ERROR) {
                    return match response.payload().first_chunk().map_or(0, |code| i32::from_ne_bytes(*code)) {
                        0 => Ok(responses),
                        code => Err(io::Error::from_raw_os_error(-code)),
                    };
                }
                responses.push(response.payload().to_vec());
                rest = rest.get((response.length() as usize).next_multiple_of(4)..).unwrap_or_default();
            }
        }
    }
}

pub(super) fn malformed(error: netlink_packet_core::DecodeError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("malformed netlink response: {error}"))
}
