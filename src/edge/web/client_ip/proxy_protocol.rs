//! Versions 1 and 2 of the PROXY protocol, which TCP load balancers use to pass on the client's address.
//!
//! Only the addresses in `trusted_proxies` may use it. The header is detected automatically, because neither TLS nor
//! HTTP starts with its signature. HTTP proxies and TCP load balancers can therefore share a listener.
//!
//! # Listeners
//!
//! The PROXY header is optional on connections from `trusted_proxies`, so you can mix both kinds of proxy. It is
//! accepted on `listen_addr`, `tls_letsencrypt_listen` and `derp.server.listen_addr`, but not on `metrics_listen_addr`.
//! If an address outside `trusted_proxies` sends the header, the server closes the connection and logs the address.

use super::TrustedProxies;
use proxy_header::{ParseConfig, ProxyHeader};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

/// The signatures of version 1 and version 2 headers.
const TEXT: &[u8] = b"PROXY ";
const BINARY: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";

/// The maximum length of a version 1 header, according to the specification.
const MAX_TEXT: usize = 107;
/// The length of the fixed part of a version 2 header (signature, command, family and length), and the limit for the
/// rest. The format allows 64 KiB, but even headers that include a client certificate stay below this limit.
const BINARY_START: usize = 16;
const MAX_BINARY: usize = 8 * 1024;

/// The delay between peeks at a connection that has not sent enough bytes to identify its protocol.
const PEEK_INTERVAL: Duration = Duration::from_millis(10);

/// The two ends of a connection, from the client's point of view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionEnds {
    pub client: SocketAddr,
    /// The address that the client connected to, if known.
    pub local: Option<IpAddr>,
}

/// Why a connection was closed before its first request.
#[derive(Debug, thiserror::Error)]
enum HeaderError {
    #[error(
        "received a PROXY protocol header from a peer that is not in trusted_proxies. If this is your load balancer, \
         add it to trusted_proxies"
    )]
    NotTrusted,
    #[error("malformed PROXY protocol header: {0}")]
    Malformed(String),
    #[error("PROXY protocol header is too long: {0} bytes (the limit is {MAX_BINARY})")]
    TooLong(usize),
    #[error(transparent)]
    Io(#[from] io::Error),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Start {
    Text,
    Binary,
    /// No header: TLS or HTTP.
    Other,
    /// Too few bytes to decide.
    Incomplete,
}

impl TrustedProxies {
    /// Returns the ends of a new connection from `peer`. Consumes the PROXY header if a trusted proxy sends one, but no
    /// bytes after it. Logs the reason and returns `None` if the connection must be closed.
    pub async fn ends(&self, stream: &mut TcpStream, peer: SocketAddr, time_limit: Duration) -> Option<ConnectionEnds> {
        match timeout(time_limit, self.read_ends(stream, peer)).await {
            Ok(Ok(ends)) => Some(ends),
            Ok(Err(HeaderError::Io(error))) => {
                tracing::debug!(%peer, %error, "connection failed before the first request");
                None
            }
            Ok(Err(error)) => {
                if self.mark_warned(peer.ip()) {
                    tracing::warn!(peer = %peer.ip(), "closed connection: {error}");
                } else {
                    tracing::debug!(%peer, "closed connection: {error}");
                }
                None
            }
            Err(_) => {
                tracing::debug!(%peer, "timed out waiting for data on a new connection");
                None
            }
        }
    }

    async fn read_ends(&self, stream: &mut TcpStream, peer: SocketAddr) -> Result<ConnectionEnds, HeaderError> {
        let direct = ConnectionEnds { client: peer, local: stream.local_addr().ok().map(|local| local.ip()) };
        let is_trusted = self.trusts(peer.ip());
        let header = loop {
            let mut peeked = [0; BINARY.len()];
            let count = stream.peek(&mut peeked).await?;
            match start(&peeked[..count]) {
                Start::Other => return Ok(direct),
                // Let the next reader handle the EOF or reject the data.
                Start::Incomplete if count == 0 || !is_trusted => return Ok(direct),
                Start::Incomplete => sleep(PEEK_INTERVAL).await,
                Start::Text | Start::Binary if !is_trusted => return Err(HeaderError::NotTrusted),
                Start::Text => break read_text(stream).await?,
                Start::Binary => break read_binary(stream).await?,
            }
        };
        let malformed = |_| HeaderError::Malformed(header.escape_ascii().take(2 * MAX_TEXT).map(char::from).collect());
        let (parsed, _) = ProxyHeader::parse(&header, ParseConfig::default()).map_err(malformed)?;
        // A header without addresses marks the proxy's own connection, such as a health check.
        Ok(parsed.proxied_address().map_or(direct, |addresses| ConnectionEnds {
            client: SocketAddr::new(addresses.source.ip().to_canonical(), addresses.source.port()),
            local: Some(addresses.destination.ip()),
        }))
    }
}

fn start(bytes: &[u8]) -> Start {
    for (signature, kind) in [(TEXT, Start::Text), (BINARY, Start::Binary)] {
        if bytes.starts_with(signature) {
            return kind;
        }
        if signature.starts_with(bytes) {
            return Start::Incomplete;
        }
    }
    Start::Other
}

/// Reads a version 1 header without consuming any bytes after the newline.
async fn read_text(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut line = Vec::with_capacity(MAX_TEXT);
    while line.len() < MAX_TEXT && line.last() != Some(&b'\n') {
        let mut bytes = [0; MAX_TEXT];
        let room = MAX_TEXT - line.len();
        let peeked = stream.peek(&mut bytes[..room]).await?;
        let end = bytes[..peeked].iter().position(|byte| *byte == b'\n').map_or(peeked, |at| at + 1);
        if end == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        stream.read_exact(&mut bytes[..end]).await?;
        line.extend_from_slice(&bytes[..end]);
    }
    Ok(line)
}

async fn read_binary(stream: &mut TcpStream) -> Result<Vec<u8>, HeaderError> {
    let mut header = vec![0; BINARY_START];
    stream.read_exact(&mut header).await?;
    let rest = usize::from(u16::from_be_bytes([header[14], header[15]]));
    if rest > MAX_BINARY {
        return Err(HeaderError::TooLong(rest));
    }
    header.resize(BINARY_START + rest, 0);
    stream.read_exact(&mut header[BINARY_START..]).await?;
    Ok(header)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proxy_header::ProxiedAddress;
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    const TIME: Duration = Duration::from_secs(20);
    const REQUEST: &[u8] = b"GET / HTTP/1.1\r\n\r\n";

    /// Sends `parts` over a loopback connection with pauses in between. Returns the resolved client and the unread
    /// bytes, or `None` if the connection was rejected.
    async fn connect(trusted: &str, parts: &[&[u8]]) -> Option<(String, Vec<u8>)> {
        let proxies = TrustedProxies::new(vec![trusted.parse().unwrap()]);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let send = async {
            let mut stream = TcpStream::connect(address).await.unwrap();
            stream.set_nodelay(true).unwrap();
            for part in parts {
                // The server may have closed the connection already.
                let _ = stream.write_all(part).await;
                sleep(Duration::from_millis(30)).await;
            }
            let _ = stream.shutdown().await;
        };
        let accept = async {
            let (mut stream, peer) = listener.accept().await.unwrap();
            let ends = proxies.ends(&mut stream, peer, TIME).await?;
            let mut rest = Vec::new();
            stream.read_to_end(&mut rest).await.unwrap();
            let client = if ends.client == peer { "itself".into() } else { ends.client.to_string() };
            Some((client, rest))
        };
        tokio::join!(send, accept).1
    }

    fn binary(source: &str, destination: &str) -> Vec<u8> {
        let mut header = Vec::new();
        let addresses = ProxiedAddress::stream(source.parse().unwrap(), destination.parse().unwrap());
        ProxyHeader::with_address(addresses).encode_v2(&mut header).unwrap();
        header
    }

    #[tokio::test]
    async fn parses_whole_and_split_headers() {
        let headers = [
            (b"PROXY TCP4 192.0.2.7 192.0.2.1 4000 443\r\n".to_vec(), "192.0.2.7:4000"),
            (b"PROXY TCP6 2001:db8::7 2001:db8::1 4000 443\r\n".to_vec(), "[2001:db8::7]:4000"),
            (binary("192.0.2.7:4000", "192.0.2.1:443"), "192.0.2.7:4000"),
            (binary("[2001:db8::7]:4000", "[2001:db8::1]:443"), "[2001:db8::7]:4000"),
            // Health checks.
            (b"PROXY UNKNOWN\r\n".to_vec(), "itself"),
            (b"\r\n\r\n\0\r\nQUIT\n\x20\0\0\0".to_vec(), "itself"),
        ];
        for (header, client) in headers {
            let whole = [&header, REQUEST].concat();
            let expected = Some((client.to_owned(), REQUEST.to_vec()));
            assert_eq!(connect("127.0.0.0/8", &[&whole]).await, expected);
            for cut in [1, 5, 13, header.len() - 1, header.len()] {
                let (first, second) = whole.split_at(cut);
                assert_eq!(connect("127.0.0.0/8", &[first, second]).await, expected, "cut at {cut}");
            }
        }
    }

    #[tokio::test]
    async fn http_and_tls_pass_through() {
        let hello = b"\x16\x03\x01\x00\x05hello";
        for sent in [REQUEST, b"PROPFIND / HTTP/1.1\r\n\r\n", b"P", b"\r\nGET / HTTP/1.1\r\n\r\n", hello, b""] {
            for trusted in ["127.0.0.0/8", "192.0.2.0/24"] {
                // Skip this case: a trusted peer's partial signature blocks until the timeout.
                let is_incomplete = sent == b"P" && trusted.starts_with("127");
                if !is_incomplete {
                    assert_eq!(connect(trusted, &[sent]).await, Some(("itself".into(), sent.to_vec())), "{sent:?}");
                }
            }
        }
    }

    #[tokio::test]
    async fn rejects_untrusted_and_malformed_headers() {
        let valid = binary("192.0.2.7:4000", "192.0.2.1:443");
        assert_eq!(connect("192.0.2.0/24", &[&valid, REQUEST]).await, None);
        assert_eq!(connect("192.0.2.0/24", &[b"PROXY TCP4 127.0.0.1 127.0.0.1 1 2\r\n"]).await, None);
        let mut long = valid.clone();
        long[14..16].copy_from_slice(&u16::MAX.to_be_bytes());
        let mut unknown_command = valid.clone();
        unknown_command[12] = 0x2f;
        let endless = [b"PROXY TCP4 ", [b'1'; 200].as_slice()].concat();
        let bad: [&[u8]; 7] = [
            b"PROXY TCP4 192.0.2.7 192.0.2.1 4000\r\n",
            b"PROXY TCP4 2001:db8::7 2001:db8::1 4000 443\r\n",
            b"PROXY TCP4 192.0.2.7 192.0.2.1 4000 443\n",
            &endless,
            &long,
            &unknown_command,
            &valid[..20],
        ];
        for header in bad {
            assert_eq!(connect("127.0.0.0/8", &[header]).await, None, "{}", header.escape_ascii());
        }
    }

    #[tokio::test]
    async fn incomplete_header_times_out() {
        let proxies = TrustedProxies::new(vec!["127.0.0.0/8".parse().unwrap()]);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        for beginning in [&b"PROXY TCP4 192.0.2.7"[..], b"\r\n\r\n", b"P", b""] {
            let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            client.write_all(beginning).await.unwrap();
            let (mut stream, peer) = listener.accept().await.unwrap();
            let ends = timeout(TIME, proxies.ends(&mut stream, peer, Duration::from_millis(50))).await;
            assert_eq!(ends, Ok(None), "{}", beginning.escape_ascii());
        }
    }
}
