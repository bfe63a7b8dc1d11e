//! Queries the LocalAPI of the `tailscaled` on this machine. Both requests are allowed for unprivileged users.

use bytes::Bytes;
use http::{Request, StatusCode, header};
use http_body_util::{BodyExt, Empty, Limited};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::net::UnixStream;

/// Shorter than the 10 seconds that a client waits for its first response.
const TIMEOUT: Duration = Duration::from_secs(5);
const MAX_RESPONSE: usize = 4 << 20;

type Cause = Box<dyn std::error::Error + Send + Sync>;

/// A request to `tailscaled` failed.
#[derive(Debug, thiserror::Error)]
#[error("cannot query tailscaled at {}: {cause}; start tailscaled, or set --socket to its socket", .socket.display())]
pub struct TailscaledError {
    socket: PathBuf,
    cause: Cause,
}

pub(crate) struct Tailscaled {
    socket: PathBuf,
}

/// The fields of `ipnstate.Status` that the recorder uses.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Status {
    #[serde(rename = "TUN")]
    pub has_device: bool,
    #[serde(rename = "TailscaleIPs")]
    pub addresses: Option<Vec<IpAddr>>,
    #[serde(rename = "Self")]
    pub node: Option<OwnNode>,
}

#[derive(Deserialize)]
pub(crate) struct OwnNode {
    #[serde(rename = "Tags", default)]
    pub tags: Vec<String>,
}

/// The node that uploads a recording, which is the destination of the SSH session.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Caller {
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

impl Tailscaled {
    pub fn new(socket: &Path) -> Self {
        Self { socket: socket.into() }
    }

    pub async fn status(&self) -> Result<Status, TailscaledError> {
        Ok(self.get("status?peers=false").await?.unwrap_or_default())
    }

    /// Returns the node behind a TCP connection, or `None` if the connection is not from the tailnet.
    pub async fn identify(&self, from: SocketAddr) -> Result<Option<Caller>, TailscaledError> {
        let from = SocketAddr::new(from.ip().to_canonical(), from.port()).to_string();
        let from: String = form_urlencoded::byte_serialize(from.as_bytes()).collect();
        Ok(self.get::<WhoIs>(&format!("whois?proto=tcp&addr={from}")).await?.map(|found| found.node))
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, TailscaledError> {
        let response = tokio::time::timeout(TIMEOUT, self.request(path)).await;
        let response = response.unwrap_or_else(|_| Err("the request timed out".into()));
        response.map_err(|cause| TailscaledError { socket: self.socket.clone(), cause })
    }

    async fn request<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, Cause> {
        let stream = TokioIo::new(UnixStream::connect(&self.socket).await?);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
        tokio::spawn(connection);
        let request = Request::get(format!("/localapi/v0/{path}")).header(header::HOST, "local-tailscaled.sock");
        let response = sender.send_request(request.body(Empty::<Bytes>::new())?).await?;
        match response.status() {
            StatusCode::OK => {}
            StatusCode::NOT_FOUND => return Ok(None),
            status => return Err(format!("it responded with {status}").into()),
        }
        let body = Limited::new(response.into_body(), MAX_RESPONSE).collect().await?.to_bytes();
        Ok(Some(serde_json::from_slice(&body)?))
    }
}
