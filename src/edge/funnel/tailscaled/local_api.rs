//! A client for `tailscaled`'s LocalAPI. Unlike a SOCKS port, its socket is not open to the host's other users.

use super::http::{self, HttpError};
use serde::Deserialize;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::io::{AsyncReadExt, BufReader};
use tokio::net::UnixStream;

/// The socket's file name.
pub const SOCKET: &str = "sock";
/// The only host name that the LocalAPI accepts on a Unix socket.
const HOST: &str = "local-tailscaled.sock";
/// A network name that Go doesn't know. `tailscaled` dials a peer over TCP for any name other than `udp`. For an address
/// that is not a peer, it may fall back to the host's network, and this name makes that attempt fail. Checking the peer
/// list first would leave a race.
const TAILNET_ONLY: &str = "tailnet-only";
const TIMEOUT: Duration = Duration::from_secs(20);
const MAX_BODY: u64 = 1 << 20;
/// Holds a response head. Larger reads bypass the buffer.
const HEAD_BUFFER: usize = 512;

/// A TCP connection to a peer.
pub type Upgraded = BufReader<UnixStream>;

pub struct LocalApi {
    socket: PathBuf,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Status {
    pub backend_state: String,
    pub have_node_key: bool,
    /// The link of a pending login, or an empty string.
    #[serde(rename = "AuthURL")]
    pub auth_url: String,
    #[serde(rename = "Self")]
    pub node: Option<NodeStatus>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct NodeStatus {
    pub public_key: String,
}

impl LocalApi {
    pub fn in_directory(directory: &Path) -> Self {
        Self { socket: directory.join(SOCKET) }
    }

    /// Connects to a peer. Fails if the address is not in the tailnet.
    pub async fn dial(&self, peer: SocketAddr) -> Result<Upgraded, HttpError> {
        let request = format!(
            "POST /localapi/v0/dial HTTP/1.1\r\nHost: {HOST}\r\nConnection: upgrade\r\nUpgrade: ts-dial\r\n\
             Dial-Host: {}\r\nDial-Port: {}\r\nDial-Network: {TAILNET_ONLY}\r\nContent-Length: 0\r\n\r\n",
            peer.ip(),
            peer.port()
        );
        let mut stream = self.connect().await?;
        http::upgrade(&mut stream, &request).await?;
        Ok(stream)
    }

    pub async fn status(&self) -> Result<Status, HttpError> {
        serde_json::from_slice(&self.request("GET", "status?peers=false", "").await?).map_err(|_| HttpError::Malformed)
    }

    /// Replaces all preferences and connects to the control server. Those that are not listed, such as accepting routes
    /// and DNS settings, are off.
    pub async fn start(&self, control_url: &str, hostname: &str) -> Result<(), HttpError> {
        let options = serde_json::json!({"UpdatePrefs": {
            "ControlURL": control_url,
            "Hostname": hostname,
            "WantRunning": true,
            // In userspace mode, incoming connections would be forwarded to the replica's loopback ports.
            "ShieldsUp": true,
            "AutoUpdate": {"Check": false, "Apply": false},
        }});
        self.request("POST", "start", &options.to_string()).await.map(drop)
    }

    /// Starts a login with a new node key.
    pub async fn login(&self) -> Result<(), HttpError> {
        self.request("POST", "login-interactive", "").await.map(drop)
    }

    async fn request(&self, method: &str, path: &str, body: &str) -> Result<Vec<u8>, HttpError> {
        // With HTTP/1.0, the response is never chunked.
        let length = body.len();
        let request =
            format!("{method} /localapi/v0/{path} HTTP/1.0\r\nHost: {HOST}\r\nContent-Length: {length}\r\n\r\n{body}");
        let exchange = async {
            let (mut stream, mut response) = (self.connect().await?, Vec::new());
            match http::send(&mut stream, &request).await? {
                200..300 => stream.take(MAX_BODY).read_to_end(&mut response).await?,
                status => return Err(HttpError::Status(status)),
            };
            Ok(response)
        };
        tokio::time::timeout(TIMEOUT, exchange).await.unwrap_or(Err(HttpError::Timeout))
    }

    async fn connect(&self) -> Result<BufReader<UnixStream>, HttpError> {
        Ok(BufReader::with_capacity(HEAD_BUFFER, UnixStream::connect(&self.socket).await?))
    }
}
