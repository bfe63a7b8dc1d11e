//! Opens a tunnel to a node's published service through its peer API.

use crate::connections::Route;
use crate::meters::Outcome;
use crate::tailscaled::{HttpError, LocalApi, Upgraded, upgrade};
use std::net::SocketAddr;
use std::time::Duration;

/// Allows for one lost WireGuard handshake, which is retried after five seconds.
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
pub enum TunnelError {
    #[error("tailscaled cannot reach the node: {0}")]
    Dial(HttpError),
    #[error("the node did not accept the connection: {0}")]
    Ingress(HttpError),
    #[error("the node did not respond within {TIMEOUT:?}")]
    Timeout,
}

impl TunnelError {
    pub fn outcome(&self) -> Outcome {
        if matches!(self, Self::Ingress(HttpError::Status(_))) { Outcome::Denied } else { Outcome::Unreachable }
    }
}

/// Returns a stream to the node's TLS server. It waits for the node's response, because the node discards any bytes
/// that arrive earlier.
pub async fn open(
    api: &LocalApi,
    peer_api: SocketAddr,
    client: SocketAddr,
    Route { name, port, .. }: &Route,
) -> Result<Upgraded, TunnelError> {
    let request = format!(
        "POST /v0/ingress HTTP/1.1\r\nHost: peer\r\nTailscale-Ingress-Src: {client}\r\n\
         Tailscale-Ingress-Target: {name}:{port}\r\nContent-Length: 0\r\n\r\n"
    );
    let opening = async {
        let mut stream = api.dial(peer_api).await.map_err(TunnelError::Dial)?;
        upgrade(&mut stream, &request).await.map_err(TunnelError::Ingress)?;
        Ok(stream)
    };
    tokio::time::timeout(TIMEOUT, opening).await.unwrap_or(Err(TunnelError::Timeout))
}
