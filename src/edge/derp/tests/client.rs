//! A minimal DERP client and a test relay.

use crate::frame::{self, HEADER_LEN, kind};
use crate::{Authorizer, Bootstrap, Certificate, Options, Relay, handshake, router, serve_relay};
use quorumscale_tailcfg::{NodeKey, PrivateKey};
use rustls::pki_types::ServerName;
use rustls::pki_types::pem::PemObject;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::task::AbortOnDropHandle;

/// The timeout for every operation in these tests, five times the longest expected duration.
pub const TIMEOUT: Duration = Duration::from_secs(15);

/// Creates a relay that uses `admit`.
pub fn relay_for_tests(admit: Authorizer) -> Relay {
    Relay::new(Options {
        key: PrivateKey::generate(),
        admit,
        bootstrap: Bootstrap::new("127.0.0.1", Vec::new),
        max_clients: 100,
        max_handshakes: 1024,
    })
}

/// A relay that listens for TLS connections.
pub struct Server {
    pub relay: Relay,
    pub addr: SocketAddr,
    connector: TlsConnector,
    serving: AbortOnDropHandle<()>,
}

impl Server {
    pub async fn start(admit: Authorizer) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("relay.pem");
        let certificate = Certificate::load_or_make(&path, "127.0.0.1").unwrap();
        let mut roots = rustls::RootCertStore::empty();
        roots.add(rustls::pki_types::CertificateDer::from_pem_file(&path).unwrap()).unwrap();
        let provider = quorumscale_util::tls::provider();
        let tls = rustls::ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();

        let relay = relay_for_tests(admit);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap();
        let config = certificate.server_config().unwrap();
        let serving = tokio::spawn(serve_relay(
            listener,
            config,
            relay.clone(),
            router(relay.clone()),
            Arc::default(),
            Default::default(),
        ));
        Self { relay, addr, connector: TlsConnector::from(Arc::new(tls)), serving: AbortOnDropHandle::new(serving) }
    }

    /// Returns a new TLS connection.
    pub async fn dial(&self) -> TlsStream<tokio::net::TcpStream> {
        let socket = TcpSocket::new_v4().unwrap();
        // With a small buffer, few packets are enough to detect a client that does not read.
        socket.set_recv_buffer_size(16 * 1024).unwrap();
        let stream = socket.connect(self.addr).await.unwrap();
        stream.set_nodelay(true).unwrap();
        self.connector.connect(ServerName::try_from("127.0.0.1").unwrap(), stream).await.unwrap()
    }

    /// Sends one request, and returns the whole response.
    pub async fn send_request(&self, request: &str) -> String {
        let mut stream = self.dial().await;
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut response = Vec::new();
        // The relay may close the connection without a TLS close notification.
        let _ = tokio::time::timeout(TIMEOUT, stream.read_to_end(&mut response)).await.unwrap();
        String::from_utf8(response).unwrap()
    }

    /// Returns an upgraded connection, positioned at the relay's first frame.
    pub async fn upgrade(&self, head: &str) -> TlsStream<tokio::net::TcpStream> {
        let mut stream = self.dial().await;
        stream.write_all(head.as_bytes()).await.unwrap();
        let mut response = Vec::new();
        while !response.ends_with(b"\r\n\r\n") {
            response.push(stream.read_u8().await.unwrap());
        }
        let response = String::from_utf8(response).unwrap();
        assert!(response.starts_with("HTTP/1.1 101 "), "{response}");
        stream
    }

    /// Returns a client with a new key.
    pub async fn client(&self) -> Client {
        self.client_with(PrivateKey::generate()).await
    }

    pub async fn client_with(&self, key: PrivateKey) -> Client {
        self.try_client(key).await.unwrap()
    }

    pub async fn try_client(&self, key: PrivateKey) -> io::Result<Client> {
        let stream = self.upgrade(UPGRADE).await;
        Client::handshake(stream, key, GO_INFO).await
    }

    /// Waits for the listener to exit after [`Relay::shutdown`].
    pub async fn wait_for_exit(self) {
        tokio::time::timeout(TIMEOUT, self.serving).await.unwrap().unwrap();
    }
}

/// The Go client's upgrade request.
pub const UPGRADE: &str = "GET /derp HTTP/1.1\r\nHost: x\r\nUpgrade: DERP\r\nConnection: Upgrade\r\n\r\n";
/// The Go client's ClientInfo payload.
pub const GO_INFO: &str = r#"{"version":2,"CanAckPings":true}"#;
/// The Rust client's ClientInfo payload.
pub const RUST_INFO: &str = r#"{"can_ack_pings":false,"is_prober":false,"mesh_key":null,"version":2}"#;

/// An admitted client.
pub struct Client<S = TlsStream<tokio::net::TcpStream>> {
    pub key: NodeKey,
    pub stream: S,
}

impl<S: tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin> Client<S> {
    pub async fn handshake(mut stream: S, key: PrivateKey, info: &str) -> io::Result<Self> {
        let (first, payload) = read_frame(&mut stream).await?;
        assert_eq!((first, &payload[..8]), (kind::SERVER_KEY, "DERP🔑".as_bytes()));
        let server = NodeKey(payload[8..].try_into().unwrap());
        let public = NodeKey(key.public());
        let sealed = handshake::seal(&key, &server, info.as_bytes());
        stream.write_all(&frame::frame(kind::CLIENT_INFO, &[&public.0, &sealed])).await?;
        stream.flush().await?;
        let (second, payload) = read_frame(&mut stream).await?;
        assert_eq!(second, kind::SERVER_INFO);
        assert_eq!(handshake::open(&key, &server, &payload).unwrap(), br#"{"version":2}"#);
        Ok(Self { key: public, stream })
    }

    pub async fn send_frame(&mut self, kind: u8, payload: &[u8]) {
        self.stream.write_all(&frame::frame(kind, &[payload])).await.unwrap();
        self.stream.flush().await.unwrap();
    }

    pub async fn send(&mut self, to: &NodeKey, packet: &[u8]) {
        self.send_frame(kind::SEND_PACKET, &[&to.0, packet].concat()).await;
    }

    /// Returns the next frame.
    pub async fn recv(&mut self) -> io::Result<(u8, Vec<u8>)> {
        read_frame(&mut self.stream).await
    }

    /// Returns the source and payload of the next frame, which must be a packet.
    pub async fn recv_packet(&mut self) -> (NodeKey, Vec<u8>) {
        let (kind, payload) = self.recv().await.unwrap();
        assert_eq!(kind, kind::RECV_PACKET, "{payload:?}");
        (NodeKey(payload[..32].try_into().unwrap()), payload[32..].to_vec())
    }

    /// Waits until the relay has read everything that this client sent.
    pub async fn sync(&mut self) {
        self.send_frame(kind::PING, b"12345678").await;
        assert_eq!(self.recv().await.unwrap(), (kind::PONG, b"12345678".to_vec()));
    }

    /// Waits until the relay closes the connection.
    pub async fn closed(mut self) {
        while self.recv().await.is_ok() {}
    }
}

async fn read_frame<S: tokio::io::AsyncRead + Unpin>(stream: &mut S) -> io::Result<(u8, Vec<u8>)> {
    let read = async {
        let mut header = [0; HEADER_LEN];
        stream.read_exact(&mut header).await?;
        let mut payload = vec![0; u32::from_be_bytes(header[1..].try_into().unwrap()) as usize];
        stream.read_exact(&mut payload).await?;
        Ok((header[0], payload))
    };
    tokio::time::timeout(TIMEOUT, read).await.expect("timed out waiting for a frame")
}
