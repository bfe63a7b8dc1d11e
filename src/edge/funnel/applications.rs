//! Connects the applications' proxy to the tailnet.

use crate::tailscaled::{self, HttpError, LocalApi};
use crate::tunnel;
use quorumscale_apps::Dial;
use quorumscale_config::Config;
use quorumscale_util::http_client::Stream;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

/// The only public port that serves applications.
pub const PORT: u16 = 443;

/// Returns a function that connects to targets through this replica's `tailscaled`.
pub fn dialer(config: &Config) -> Dial {
    let api = Arc::new(LocalApi::in_directory(&tailscaled::directory(config)));
    Arc::new(move |target| Box::pin(dial(api.clone(), target)))
}

async fn dial(api: Arc<LocalApi>, target: SocketAddr) -> io::Result<Box<dyn Stream>> {
    let reason = match tunnel::hedge(|| api.dial(target)).await {
        Ok(stream) => return Ok(Box::new(stream)),
        // `tailscaled` asks its caller to dial an address that it has no route to.
        Err(HttpError::Status(200)) => format!("the ingress has no route to {} yet", target.ip()),
        Err(HttpError::Status(_)) => format!("{target} did not accept the connection"),
        Err(error) => format!("this replica's tailscaled is not available: {error}"),
    };
    Err(io::Error::other(reason))
}
