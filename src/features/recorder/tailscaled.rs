//! Queries the LocalAPI of the `tailscaled` on this machine. Both requests are allowed for unprivileged users.

pub(crate) use quorumscale_local_api::Caller;
use quorumscale_local_api::{HttpError, LocalApi, Status};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Shorter than the 10 seconds that a client waits for its first response.
const TIMEOUT: Duration = Duration::from_secs(5);

/// A request to `tailscaled` failed.
#[derive(Debug, thiserror::Error)]
#[error("cannot query tailscaled at {}: {cause}; start tailscaled, or set --socket to its socket", .socket.display())]
pub struct TailscaledError {
    socket: PathBuf,
    cause: HttpError,
}

pub(crate) struct Tailscaled {
    socket: PathBuf,
}

impl Tailscaled {
    pub fn new(socket: &Path) -> Self {
        Self { socket: socket.into() }
    }

    pub async fn status(&self) -> Result<Status, TailscaledError> {
        self.wait_for(LocalApi::new(&self.socket).status()).await
    }

    /// See [`LocalApi::identify`].
    pub async fn identify(&self, from: SocketAddr) -> Result<Option<Caller>, TailscaledError> {
        self.wait_for(LocalApi::new(&self.socket).identify(from)).await
    }

    async fn wait_for<T>(&self, request: impl Future<Output = Result<T, HttpError>>) -> Result<T, TailscaledError> {
        let response = tokio::time::timeout(TIMEOUT, request).await.unwrap_or(Err(HttpError::Timeout));
        response.map_err(|cause| TailscaledError { socket: self.socket.clone(), cause })
    }
}
