//! A client connection: optional TLS, the HTTP upgrade, the Noise handshake, and HTTP/2 over Noise
//! (docs/contributing/protocol.md, "The Noise connection").

use super::dialer::{Dialer, Transport};
use super::metered::Metered;
use super::{VERSION, tls};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use h2::RecvStream;
use h2::client::{Builder, ResponseFuture, SendRequest};
use http::header::{CONTENT_LENGTH, USER_AGENT};
use http_body_util::{BodyExt, Full, Limited};
use hyper_util::rt::TokioIo;
use quorumscale_control::{InitiateError, Initiator};
use quorumscale_tailcfg::{MachineKey, PrivateKey};
use rustls::pki_types::ServerName;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

/// The HTTP/2 flow-control windows: how many bytes a server may send before it needs a window
/// update from the client. Go's client allows 4 MiB per stream and sends an update every few KiB;
/// this client sends one after half of the window.
const STREAM_WINDOW: u32 = 128 << 10;
const CONNECTION_WINDOW: u32 = 1 << 30;
/// The timeout for opening a connection, and for requesting the server's key.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum size of the upgrade response headers and of the `/key` response.
const MAX_HEAD: usize = 16 << 10;
/// The maximum size of a response that is read at once.
const MAX_RESPONSE: usize = 64 << 20;
/// The user agent of the stock client. A cluster retires only the connections of clients that send it.
pub(super) const STOCK_AGENT: &str = "Go-http-client/2.0";

/// A server's address and public key.
#[derive(Clone, Debug)]
pub struct Server {
    origin: Origin,
    key: MachineKey,
}

/// A resolved URL.
#[derive(Clone, Debug)]
struct Origin {
    address: SocketAddr,
    /// The value of the `Host` header.
    authority: String,
    /// The name that the server's certificate must have, or `None` for plain HTTP.
    tls_name: Option<ServerName<'static>>,
}

impl Origin {
    async fn resolve(url: &str) -> Result<Self, UnfitServer> {
        let bad = || UnfitServer::Url(url.into());
        let uri: http::Uri = url.trim_end_matches('/').parse().map_err(|_| bad())?;
        let authority = uri.authority().filter(|_| uri.path() == "/").ok_or_else(bad)?;
        let host = authority.host().trim_start_matches('[').trim_end_matches(']').to_owned();
        let (tls_name, default_port) = match uri.scheme_str() {
            Some("http") => (None, 80),
            Some("https") => (Some(ServerName::try_from(host.clone()).map_err(|_| bad())?), 443),
            _ => return Err(bad()),
        };
        let found = tokio::net::lookup_host((host, authority.port_u16().unwrap_or(default_port))).await;
        let unreachable = |why: String| UnfitServer::Unreachable { url: url.into(), why };
        let address = found.map_err(|e| unreachable(e.to_string()))?.next();
        let address = address.ok_or_else(|| unreachable("the hostname did not resolve to an address".into()))?;
        Ok(Self { address, authority: authority.to_string(), tls_name })
    }

    /// Adds TLS to a new connection if the URL requires it.
    async fn secure(&self, tcp: Box<dyn Transport>) -> io::Result<Box<dyn Transport>> {
        match &self.tls_name {
            Some(name) => tls::connect(name.clone(), tcp).await,
            None => Ok(tcp),
        }
    }
}

/// An error resolving or reaching a server under test.
#[derive(Debug, thiserror::Error)]
pub enum UnfitServer {
    #[error("server {0:?}: must be an http:// or https:// URL without a path, such as http://127.0.0.1:8080")]
    Url(String),
    #[error("cannot reach server {url:?}: {why}")]
    Unreachable { url: String, why: String },
}

impl Server {
    /// Resolves a URL to the value of the `Host` header and the address. Sends nothing to the
    /// server.
    pub async fn resolve(url: &str) -> Result<(String, SocketAddr), UnfitServer> {
        Origin::resolve(url).await.map(|origin| (origin.authority, origin.address))
    }

    /// Resolves a URL and requests the server's key.
    pub async fn find(url: &str) -> Result<Self, UnfitServer> {
        let origin = Origin::resolve(url).await?;
        let request = tokio::time::timeout(CONNECT_TIMEOUT, fetch_key(&origin));
        let key = request.await.unwrap_or(Err(ProbeError::Timeout));
        let key = key.map_err(|error| UnfitServer::Unreachable { url: url.into(), why: error.to_string() })?;
        Ok(Self { origin, key })
    }

    /// Returns true if the server's `/health` endpoint reports that it is healthy.
    pub(super) async fn is_healthy(&self) -> bool {
        let request = tokio::time::timeout(Duration::from_secs(1), get(&self.origin, "/health"));
        matches!(request.await, Ok(Ok((status, _))) if status.is_success())
    }

    /// Starts a handshake with this server.
    pub(super) fn initiate(&self, machine: &PrivateKey) -> Box<Initiator> {
        Box::new(Initiator::new(machine, &self.key.0, VERSION))
    }

    /// Returns true if both servers accept the same handshakes, as the replicas of a cluster do.
    pub(super) fn has_same_key(&self, other: &Self) -> bool {
        self.key == other.key
    }

    /// Returns the address on which the server listens.
    pub fn address(&self) -> SocketAddr {
        self.origin.address
    }
}

/// An error from a request outside of the Noise connection.
#[derive(Debug, thiserror::Error)]
enum ProbeError {
    #[error(transparent)]
    Connect(#[from] io::Error),
    #[error(transparent)]
    Request(#[from] http::Error),
    #[error(transparent)]
    Http(#[from] hyper::Error),
    #[error("{0}")]
    Body(Box<dyn std::error::Error + Send + Sync>),
    #[error("GET /key: {0}")]
    KeyStatus(http::StatusCode),
    #[error("GET /key: {0}")]
    InvalidKey(serde_json::Error),
    #[error("the request timed out")]
    Timeout,
}

/// Requests the server's key with `GET /key`.
async fn fetch_key(origin: &Origin) -> Result<MachineKey, ProbeError> {
    #[derive(serde::Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Keys {
        public_key: MachineKey,
    }
    let (status, body) = get(origin, &format!("/key?v={VERSION}")).await?;
    if !status.is_success() {
        return Err(ProbeError::KeyStatus(status));
    }
    serde_json::from_slice(&body).map(|keys: Keys| keys.public_key).map_err(ProbeError::InvalidKey)
}

/// Sends a GET request on a new connection.
async fn get(origin: &Origin, path: &str) -> Result<(http::StatusCode, Bytes), ProbeError> {
    let tcp = TcpStream::connect(origin.address).await?;
    tcp.set_nodelay(true)?;
    let tcp = origin.secure(Box::new(tcp)).await?;
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(tcp)).await?;
    let mut connections = tokio::task::JoinSet::new();
    connections.spawn(connection);
    let request = http::Request::get(path).header("Host", &origin.authority).body(Full::<Bytes>::default());
    let response = sender.send_request(request?).await?;
    let status = response.status();
    let body = Limited::new(response.into_body(), MAX_HEAD).collect().await.map_err(ProbeError::Body)?;
    Ok((status, body.to_bytes()))
}

/// A connection or request error.
#[derive(Debug, thiserror::Error)]
pub(super) enum ConnectionError {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("the protocol upgrade failed: {0:?}")]
    Upgrade(String),
    #[error("{0}")]
    Noise(#[from] InitiateError),
    #[error("HTTP/2: {0}")]
    Http(#[from] h2::Error),
    #[error("invalid request: {0}")]
    Request(#[from] http::Error),
    #[error("{path} returned status {status}: {text}")]
    Refused { path: &'static str, status: u16, text: String },
    #[error("{path}: {reason}")]
    InvalidResponse { path: &'static str, reason: String },
    #[error("the request timed out")]
    Timeout,
}

/// An HTTP/2 connection inside Noise. It closes once this value and all of its responses have been dropped.
pub(super) struct Connection {
    sender: SendRequest<Bytes>,
    authority: String,
}

impl Connection {
    /// Connects to a server as the node with this number. Adds all bytes that arrive to `received`.
    pub async fn open(
        dialer: &Dialer,
        node: usize,
        server: &Server,
        initiator: Box<Initiator>,
        received: Arc<AtomicU64>,
    ) -> Result<Self, ConnectionError> {
        let open = async {
            let tcp = Metered { inner: dialer.dial(node, server.address()).await?, received };
            Self::upgrade(server.origin.secure(Box::new(tcp)).await?, server, initiator).await
        };
        // Box this large future so that it doesn't take up space in the node's long-lived task.
        Box::pin(tokio::time::timeout(CONNECT_TIMEOUT, open)).await.unwrap_or(Err(ConnectionError::Timeout))
    }

    async fn upgrade(
        tcp: Box<dyn Transport>,
        server: &Server,
        initiator: Box<Initiator>,
    ) -> Result<Self, ConnectionError> {
        // Larger reads bypass the buffer.
        let mut tcp = BufReader::with_capacity(1024, tcp);
        let handshake = STANDARD.encode(&initiator.initiation);
        let request = format!(
            "POST /ts2021 HTTP/1.1\r\nHost: {}\r\nUpgrade: tailscale-control-protocol\r\nConnection: upgrade\r\n\
             X-Tailscale-Handshake: {handshake}\r\nContent-Length: 0\r\n\r\n",
            server.origin.authority
        );
        tcp.write_all(request.as_bytes()).await?;
        tcp.flush().await?;
        expect_upgrade(&mut tcp).await?;
        let mut noise = initiator.connect(tcp).await?;
        noise.skip_early_payload().await?;
        let mut builder = Builder::new();
        builder.initial_window_size(STREAM_WINDOW).initial_connection_window_size(CONNECTION_WINDOW).enable_push(false);
        let (sender, connection) = builder.handshake::<_, Bytes>(noise).await?;
        // The requests report the connection's errors.
        tokio::spawn(async move { connection.await.unwrap_or_default() });
        Ok(Self { sender, authority: server.origin.authority.clone() })
    }

    /// Starts to post JSON to `path`. Fails without sending anything if the connection is closed or retired.
    pub fn post(&self, agent: &str, path: &'static str, json: Bytes) -> Result<PendingResponse, ConnectionError> {
        let request = http::Request::post(format!("https://{}{path}", self.authority));
        let request = request.header(USER_AGENT, agent).header(CONTENT_LENGTH, json.len()).body(())?;
        let (response, mut body) = self.sender.clone().send_request(request, false)?;
        body.send_data(json, true)?;
        Ok(PendingResponse { path, response })
    }
}

/// The response to a request that has been sent.
pub(super) struct PendingResponse {
    path: &'static str,
    response: ResponseFuture,
}

impl PendingResponse {
    /// Waits for the response, and returns its body if the status is 200.
    pub async fn body(self) -> Result<Body, ConnectionError> {
        let (head, stream) = self.response.await?.into_parts();
        let (path, body) = (self.path, Body { path: self.path, stream });
        match head.status.as_u16() {
            200 => Ok(body),
            status => {
                let text = body.read_up_to(MAX_HEAD).await.unwrap_or_default();
                Err(ConnectionError::Refused { path, status, text: String::from_utf8_lossy(&text).trim().to_owned() })
            }
        }
    }

    /// Like [`Self::body`], but reads the whole body.
    pub async fn bytes(self) -> Result<Vec<u8>, ConnectionError> {
        self.body().await?.read_up_to(MAX_RESPONSE).await
    }
}

/// The body of a response. Dropping it before its end resets the stream.
pub(super) struct Body {
    path: &'static str,
    stream: RecvStream,
}

impl Body {
    /// Returns the next piece, or `None` at the end.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, ConnectionError> {
        let Some(chunk) = self.stream.data().await.transpose()? else { return Ok(None) };
        // If the stream has been reset, the next call reports that.
        let _ = self.stream.flow_control().release_capacity(chunk.len());
        Ok(Some(chunk))
    }

    async fn read_up_to(mut self, limit: usize) -> Result<Vec<u8>, ConnectionError> {
        let mut bytes = Vec::new();
        while let Some(chunk) = self.chunk().await? {
            bytes.extend_from_slice(&chunk);
            if bytes.len() > limit {
                let reason = format!("the response exceeds {limit} bytes");
                return Err(ConnectionError::InvalidResponse { path: self.path, reason });
            }
        }
        Ok(bytes)
    }
}

/// Reads the upgrade response headers without consuming the Noise data that follows them.
async fn expect_upgrade(tcp: impl AsyncBufRead + Unpin) -> Result<(), ConnectionError> {
    let (mut head, mut tcp) = (Vec::with_capacity(1024), tcp.take(MAX_HEAD as u64));
    while !head.ends_with(b"\r\n\r\n") {
        if tcp.read_until(b'\n', &mut head).await? == 0 {
            let reason = if tcp.limit() == 0 { "response headers too large" } else { "connection closed" };
            return Err(ConnectionError::Upgrade(reason.into()));
        }
    }
    match head.starts_with(b"HTTP/1.1 101 ") {
        true => Ok(()),
        false => {
            Err(ConnectionError::Upgrade(String::from_utf8_lossy(&head).lines().next().unwrap_or_default().into()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn upgrade_does_not_read_past_head() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        for pieces in [&["HTTP/1.1 101 Go\r\n\r\nrest"][..], &["HTTP/1.1 101 Go\r\nA: b\r", "\n\r", "\nrest"]] {
            let mut client = BufReader::new(TcpStream::connect(listener.local_addr().unwrap()).await.unwrap());
            let (mut server, _) = listener.accept().await.unwrap();
            server.set_nodelay(true).unwrap();
            let send_pieces = async {
                for piece in pieces {
                    server.write_all(piece.as_bytes()).await.unwrap();
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
                drop(server);
            };
            let (upgraded, ()) = tokio::join!(expect_upgrade(&mut client), send_pieces);
            upgraded.unwrap();
            let mut rest = String::new();
            client.read_to_string(&mut rest).await.unwrap();
            assert_eq!(rest, "rest");
        }
    }
}
