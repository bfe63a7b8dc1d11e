//! Probes a relay's STUN port, which clients need to find their public addresses and to choose the nearest relay.

use super::endpoint::{FailureKind, ProbeError, relay_hosts};
use futures::future::select_ok;
use quorumscale_state::Relay;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;
use tokio::net::{UdpSocket, lookup_host};

/// Below the interval between probes, so that a blocked port doesn't delay the others.
const TIMEOUT: Duration = Duration::from_millis(1500);
/// A Tailscale client's binding request (RFC 8489), with its `SOFTWARE` and `FINGERPRINT` attributes. The transaction
/// ID can be constant, because each probe has its own socket.
const REQUEST: &[u8; 40] =
    b"\x00\x01\x00\x14\x21\x12\xa4\x42quorumscale!\x80\x22\x00\x08tailnode\x80\x28\x00\x04\x8e\xfe\x14\x39";
const BINDING_SUCCESS: [u8; 2] = [0x01, 0x01];

/// Succeeds if the port responds at any of the relay's addresses.
pub async fn probe(relay: &Relay) -> Result<(), ProbeError> {
    let attempts: Vec<_> = relay_hosts(relay).into_iter().map(|host| Box::pin(ask(host, relay.stun_port))).collect();
    let reason = match tokio::time::timeout(TIMEOUT, select_ok(attempts)).await {
        Ok(Ok(_)) => return Ok(()),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "no response".into(),
    };
    Err(ProbeError { kind: FailureKind::Other, text: format!("UDP port {}: {reason}", relay.stun_port) })
}

async fn ask(host: String, port: u16) -> io::Result<()> {
    let addresses: Vec<_> = lookup_host((host.as_str(), port)).await?.collect();
    // More hosts have a route for IPv4.
    let address = addresses.into_iter().min_by_key(|address| address.is_ipv6());
    let address = address.ok_or_else(|| io::Error::other("the host has no address"))?;
    let local: IpAddr = if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let (socket, mut response) = (UdpSocket::bind((local, 0)).await?, [0; 64]);
    socket.connect(address).await?;
    socket.send(REQUEST).await?;
    socket.recv(&mut response).await?;
    if response.starts_with(&BINDING_SUCCESS) { Ok(()) } else { Err(io::Error::other("not a STUN response")) }
}
