//! Opens every outgoing TCP connection, whatever the protocol.
//!
//! A connection to another service starts at [`Outbound`](crate::outbound::Outbound), which also checks the address
//! and the [gate](crate::outbound::gate), and provides the trusted CAs.

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::{TcpStream, ToSocketAddrs};

/// How long an address has to itself before the next one is also tried (RFC 8305).
const HEAD_START: Duration = Duration::from_millis(250);
/// Go's default. Most callers have a shorter limit for their whole exchange.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Bounds the sockets that one name can cause.
const MAX_ADDRESSES: usize = 16;

/// Resolves a host, and connects to the first of its addresses that responds.
pub async fn to(host: impl ToSocketAddrs) -> io::Result<TcpStream> {
    let addresses = tokio::net::lookup_host(host).await?.collect();
    to_any(addresses).await
}

/// Connects to the first address that responds, so that a dead host or a network that drops IPv6 only adds a delay.
pub(crate) async fn to_any(addresses: Vec<SocketAddr>) -> io::Result<TcpStream> {
    let (mut waiting, mut attempts) = (alternating(addresses).into_iter().take(MAX_ADDRESSES), FuturesUnordered::new());
    let mut failure: Option<io::Error> = None;
    loop {
        attempts.extend(waiting.next().map(|address| tokio::time::timeout(TIMEOUT, TcpStream::connect(address))));
        let finished = tokio::select! {
            finished = attempts.next() => finished,
            () = tokio::time::sleep(HEAD_START), if waiting.len() > 0 => continue,
        };
        match finished.map(|result| result.unwrap_or_else(|timeout| Err(timeout.into()))) {
            Some(Ok(stream)) => return stream.set_nodelay(true).map(|()| stream),
            // A missing route for one family is rarely the cause.
            Some(Err(error)) => {
                failure = failure.filter(|it| it.kind() != io::ErrorKind::NetworkUnreachable).or(Some(error))
            }
            None => return Err(failure.unwrap_or_else(|| io::Error::other("the host has no address"))),
        }
    }
}

/// Alternates between the address families, starting with the resolver's first choice.
fn alternating(mut addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let mut seen = [0, 0];
    addresses.sort_by_cached_key(|address| {
        let count = &mut seen[usize::from(address.is_ipv6())];
        *count += 1;
        *count
    });
    addresses
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn families_alternate() {
        let parse = |texts: [&str; 4]| texts.map(|text| text.parse().unwrap()).to_vec();
        let ordered = alternating(parse(["[::1]:1", "[::1]:2", "[::1]:3", "127.0.0.1:4"]));
        assert_eq!(ordered, parse(["[::1]:1", "127.0.0.1:4", "[::1]:2", "[::1]:3"]));
    }

    #[tokio::test]
    async fn silent_address_only_delays_the_next() {
        let [silent, working] = [(); 2].map(|()| {
            let socket = tokio::net::TcpSocket::new_v4().unwrap();
            socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
            socket.listen(1).unwrap()
        });
        let [first, second] = [&silent, &working].map(|listener| listener.local_addr().unwrap());
        // A listener with a full backlog ignores further connections.
        let mut backlog = Vec::new();
        while let Ok(stream) = tokio::time::timeout(HEAD_START, TcpStream::connect(first)).await {
            backlog.push(stream.unwrap());
        }
        let stream = tokio::time::timeout(TIMEOUT / 3, to_any(vec![first, second])).await.unwrap().unwrap();
        assert_eq!(stream.peer_addr().unwrap(), second);
    }

    #[test]
    fn no_other_code_opens_connections() {
        // These probe one given address.
        const PROBES: [&str; 2] = ["server/join_check/attempt.rs", "util/connect.rs"];
        // These may connect before a cluster is confirmed as production.
        const EXEMPT: [&str; 9] = [
            "/cli/",
            "/cluster/invite/",
            "/cluster/peer",
            "/edge/api/auth/federation.rs",
            "/edge/derp/map/",
            "/features/client_access/probes/",
            "/features/oidc/provider.rs",
            "/server/join_check/",
            "/util/http_client/",
        ];
        let mut paths = vec![std::path::PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))];
        while let Some(path) = paths.pop() {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if name.contains("test") || name == "node_modules" || PROBES.iter().any(|probe| path.ends_with(probe)) {
                continue;
            }
            paths.extend(path.read_dir().into_iter().flatten().map(|entry| entry.unwrap().path()));
            let text = std::fs::read_to_string(&path).unwrap_or_default();
            let product = text.split("mod tests {").next().unwrap();
            let connects = ["TcpStream::connect(", "HttpConnector"].iter().any(|call| product.contains(call));
            assert!(!connects, "{} must use quorumscale_util::connect or Outbound", path.display());
            let skips_gate = ["connect::to(", ".exempt_from_gate()"].iter().any(|call| product.contains(call));
            let is_exempt = EXEMPT.iter().any(|part| path.to_string_lossy().contains(part));
            assert!(!skips_gate || is_exempt, "{} must not bypass the gate: use Outbound", path.display());
        }
    }
}
