//! A client for `tailscaled`'s LocalAPI. Unlike a SOCKS port, its socket is not open to the host's other users.

mod upgrade;

pub use upgrade::{HttpError, upgrade};

use http::{Request, header};
use http_body_util::{BodyExt, Limited};
use quorumscale_util::http_client::exchange;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::io::BufReader;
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
const MAX_BODY: usize = 4 << 20;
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
    /// False in userspace mode.
    #[serde(rename = "TUN")]
    pub has_device: bool,
    #[serde(rename = "TailscaleIPs")]
    pub addresses: Option<Vec<IpAddr>>,
    /// The link of a pending login, or an empty string.
    #[serde(rename = "AuthURL")]
    pub auth_url: String,
    #[serde(rename = "Self")]
    pub node: Option<NodeStatus>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct NodeStatus {
    pub public_key: String,
    pub tags: Vec<String>,
}

/// The node at the other end of a connection.
#[derive(Clone, Debug, Deserialize)]
pub struct Caller {
    #[serde(rename = "StableID")]
    pub id: String,
    #[serde(rename = "Name")]
    pub name: String,
}

#[derive(Deserialize)]
struct WhoIs {
    #[serde(rename = "Node")]
    node: Caller,
}

impl LocalApi {
    pub fn new(socket: &Path) -> Self {
        Self { socket: socket.into() }
    }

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
        upgrade(&mut stream, &request).await?;
        Ok(stream)
    }

    pub async fn status(&self) -> Result<Status, HttpError> {
        self.get("status?peers=false").await
    }

    /// Returns the node behind a TCP connection, or `None` if the connection is not from the tailnet.
    pub async fn identify(&self, from: SocketAddr) -> Result<Option<Caller>, HttpError> {
        let from = SocketAddr::new(from.ip().to_canonical(), from.port()).to_string();
        let from: String = form_urlencoded::byte_serialize(from.as_bytes()).collect();
        match self.get(&format!("whois?proto=tcp&addr={from}")).await {
            Ok(WhoIs { node }) => Ok(Some(node)),
            Err(HttpError::Status(404)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Replaces all preferences and connects to the control server. Those that are not listed, such as accepting DNS
    /// settings, are off.
    pub async fn start(&self, control_url: &str, hostname: &str) -> Result<(), HttpError> {
        let options = serde_json::json!({"UpdatePrefs": {
            "ControlURL": control_url,
            "Hostname": hostname,
            "WantRunning": true,
            // In userspace mode, incoming connections would be forwarded to the replica's loopback ports.
            "ShieldsUp": true,
            // For targets behind subnet routers. In userspace mode, routes don't affect the host.
            "RouteAll": true,
            "AutoUpdate": {"Check": false, "Apply": false},
        }});
        self.request("POST", "start", &options.to_string()).await.map(drop)
    }

    /// Starts a login with a new node key.
    pub async fn login(&self) -> Result<(), HttpError> {
        self.request("POST", "login-interactive", "").await.map(drop)
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, HttpError> {
        serde_json::from_slice(&self.request("GET", path, "").await?).map_err(|_| HttpError::Malformed)
    }

    async fn request(&self, method: &str, path: &str, body: &str) -> Result<Vec<u8>, HttpError> {
        let request = Request::builder().method(method).uri(format!("/localapi/v0/{path}")).header(header::HOST, HOST);
        let request = request.body(body.to_owned()).map_err(io::Error::other)?;
        let send = async {
            let (response, _connection) =
                exchange(Box::new(self.connect().await?), request).await.map_err(io::Error::other)?;
            if !response.status().is_success() {
                return Err(HttpError::Status(response.status().as_u16()));
            }
            let body = Limited::new(response.into_body(), MAX_BODY).collect().await;
            Ok(body.map_err(io::Error::other)?.to_bytes().into())
        };
        tokio::time::timeout(TIMEOUT, send).await.unwrap_or(Err(HttpError::Timeout))
    }

    async fn connect(&self) -> Result<BufReader<UnixStream>, HttpError> {
        Ok(BufReader::with_capacity(HEAD_BUFFER, UnixStream::connect(&self.socket).await?))
    }
}
