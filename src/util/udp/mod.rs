//! A UDP server socket that replies from the address that each request was sent to.
//!
//! On a socket that is bound to a wildcard address, the kernel picks the source address from the routing table. If the
//! host has several addresses, such as a virtual IP, that may not be the address that the client contacted. Clients,
//! firewalls and NAT devices drop such replies.

mod packet_info;

use packet_info::PacketInfo;
use socket2::{MsgHdr, SockAddr, SockRef};
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use tokio::io::Interest;
use tokio::net::UdpSocket;

/// A socket that receives requests and sends replies.
pub struct ReplySocket(UdpSocket);

/// The source and destination addresses of a request.
pub struct ReturnPath {
    /// The client's address. On an IPv6 socket, IPv4 clients have mapped addresses.
    pub client: SocketAddr,
    local: PacketInfo,
}

impl ReplySocket {
    /// Wraps a bound socket. If the kernel cannot report destination addresses, replies use the default source address.
    pub fn new(socket: UdpSocket) -> Self {
        if let Err(error) = packet_info::enable(&socket) {
            tracing::warn!("UDP replies may have the wrong source address; listen on a specific address: {error}");
        }
        Self(socket)
    }

    /// Receives a request and returns its length. Bytes that don't fit in the buffer are discarded.
    pub async fn receive(&self, buffer: &mut [u8]) -> io::Result<(usize, ReturnPath)> {
        let received = self.0.async_io(Interest::READABLE, || packet_info::receive(&self.0, buffer));
        let (length, client, local) = received.await?;
        Ok((length, ReturnPath { client, local }))
    }

    /// Sends a reply. Fails if the request was sent to a broadcast or multicast address.
    pub async fn reply(&self, path: &ReturnPath, reply: &[u8]) -> io::Result<()> {
        let send = || {
            let (client, buffers) = (SockAddr::from(path.client), [IoSlice::new(reply)]);
            let message = MsgHdr::new().with_addr(&client).with_buffers(&buffers).with_control(path.local.as_bytes());
            SockRef::from(&self.0).sendmsg(&message, 0)
        };
        self.0.async_io(Interest::WRITABLE, send).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    /// Binds to `listen`, sends a request from `client` to `server`, and asserts that the reply comes from `server`.
    async fn check_reply(listen: &str, client: &str, server: &str) {
        let socket = UdpSocket::bind((listen, 0)).await.unwrap();
        let server = SocketAddr::new(server.parse().unwrap(), socket.local_addr().unwrap().port());
        let (socket, client) = (ReplySocket::new(socket), UdpSocket::bind((client, 0)).await.unwrap());
        client.send_to(b"a long request", server).await.unwrap();
        let mut buffer = [0; 6];
        let (length, path) = socket.receive(&mut buffer).await.unwrap();
        assert_eq!(&buffer[..length], b"a long");
        assert_eq!(SocketAddr::new(path.client.ip().to_canonical(), path.client.port()), client.local_addr().unwrap());
        socket.reply(&path, b"reply").await.unwrap();
        let received = tokio::time::timeout(Duration::from_secs(10), client.recv_from(&mut buffer)).await;
        let (length, source) = received.unwrap().unwrap();
        assert_eq!((&buffer[..length], source), (&b"reply"[..], server));
    }

    #[tokio::test]
    async fn ipv4_reply_comes_from_requested_address() {
        check_reply("0.0.0.0", "127.0.0.1", "127.0.0.2").await;
        check_reply("127.0.0.3", "127.0.0.1", "127.0.0.3").await;
    }

    #[tokio::test]
    async fn dual_stack_reply_comes_from_requested_address() {
        if UdpSocket::bind("[::1]:0").await.is_err() {
            return eprintln!("skipped: this machine has no IPv6");
        }
        check_reply("::", "127.0.0.1", "127.0.0.2").await;
        check_reply("::", "::1", "::1").await;
    }
}
