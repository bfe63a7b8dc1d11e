//! Sends netlink requests to the kernel.

use netlink_packet_core::{DefaultMessage, Emitable, NLM_F_REQUEST, NetlinkBuffer, NetlinkMessage};
use socket2::{Domain, Protocol, Socket, Type};
use std::io::{self, Read};
use std::time::Duration;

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
        let mut request = NetlinkMessage::from(DefaultMessage::new(kind, payload.to_vec()));
        request.header.flags = NLM_F_REQUEST | flags;
        let mut message = Vec::new();
        request.emit(&mut message).map_err(io::Error::other)?;
        self.0.send(&message)?;

        let (mut responses, mut buffer) = (Vec::new(), vec![0; BUFFER_LEN]);
        loop {
            let received = match self.0.read(&mut buffer) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                received => received?,
            };
            let mut rest = &buffer[..received];
            while !rest.is_empty() {
                let response = NetlinkBuffer::new(rest).map_err(malformed)?;
                if matches!(response.message_type().into(), libc::NLMSG_DONE | libc::NLMSG_ERROR) {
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
