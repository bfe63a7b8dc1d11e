//! Resolves the name in `server_url` periodically.

use super::IDLE_INTERVAL;
use quorumscale_config::{LiveConfig, key};
use quorumscale_util::timer_coalescing::Metronome;
use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_secs(30);

/// The result of the last successful lookup.
#[derive(Clone, Debug)]
pub(super) struct Resolution {
    pub(super) name: String,
    pub(super) addresses: BTreeSet<IpAddr>,
}

/// Runs until the future is dropped. A failed lookup leaves the last result in place.
pub(super) async fn run(beat: Metronome, config: LiveConfig, resolved: watch::Sender<Option<Resolution>>) {
    let current_name = || {
        let config = config.borrow();
        let is_needed = config.server_url.ip().is_none() && !config.get(key::CLUSTER_LOAD_BALANCER);
        is_needed.then(|| config.server_url.host().to_owned())
    };
    loop {
        let name = current_name();
        if let Some(name) = name.clone() {
            match lookup(name.clone()).await {
                Ok(addresses) => drop(resolved.send_replace(Some(Resolution { name, addresses }))),
                Err(error) => tracing::debug!(name, %error, "cannot resolve the name in server_url"),
            }
        }
        let next = Instant::now() + INTERVAL;
        while Instant::now() < next && current_name() == name {
            beat.tick(IDLE_INTERVAL).await;
        }
    }
}

/// Resolves a name. Uses a detached thread, because tokio's blocking pool would delay the shutdown until a slow lookup
/// has finished.
pub async fn lookup(name: String) -> io::Result<BTreeSet<IpAddr>> {
    let (sender, receiver) = oneshot::channel();
    let resolve = move || {
        let found = (name.as_str(), 0).to_socket_addrs();
        let _ = sender.send(found.map(|found| found.map(|address| address.ip().to_canonical()).collect()));
    };
    std::thread::Builder::new().name("resolver".into()).spawn(resolve)?;
    receiver.await.map_err(io::Error::other)?
}
