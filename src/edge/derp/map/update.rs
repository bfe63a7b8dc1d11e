//! Updates the map while the server runs.

use super::MapLoader;
use quorumscale_tailcfg::DerpMap;
use quorumscale_util::backoff::Backoff;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// The delay before retrying a failed load. It doubles with each failure, up to the regular interval.
const FIRST_RETRY: Duration = Duration::from_secs(30);
/// The jitter in the interval between loads, so that the replicas don't all load at once.
const JITTER: f64 = 0.1;

/// The maximum retry delay if there is no regular interval.
const MAX_RETRY: Duration = Duration::from_secs(3600);

/// Reloads the map every `interval` (`derp.update_frequency`, if `derp.auto_update_enabled`), and publishes it when it
/// changes. Returns once all receivers are dropped.
///
/// `is_complete` indicates whether the previous load read all sources. If it didn't, for example because the network
/// wasn't up at boot, the load is retried until it succeeds, even without an `interval`. A source that fails keeps its
/// last valid regions.
pub async fn keep_current(
    mut loader: MapLoader,
    interval: Option<Duration>,
    mut is_complete: bool,
    map: watch::Sender<Arc<DerpMap>>,
) {
    let mut backoff = Backoff::new(FIRST_RETRY, interval.unwrap_or(MAX_RETRY));
    loop {
        let wait = match (is_complete, interval) {
            (true, Some(interval)) => interval,
            (true, None) => return,
            (false, _) => backoff.delay(),
        };
        let jitter = JITTER * (2.0 * rand::random::<f64>() - 1.0);
        tokio::select! {
            () = map.closed() => return,
            () = sleep(wait.mul_f64(1.0 + jitter)) => {}
        }
        let was_complete = std::mem::replace(&mut is_complete, load_and_publish(&mut loader, &map).await);
        if was_complete || is_complete { backoff.reset() } else { backoff.increase() }
    }
}

/// Loads the map, and publishes it if it has changed. Returns whether all sources could be read.
pub async fn load_and_publish(loader: &mut MapLoader, map: &watch::Sender<Arc<DerpMap>>) -> bool {
    let loaded = loader.load().await;
    // A mistyped URL must not leave clients without any relays.
    if loaded.map.regions.is_empty() && !loaded.failed.is_empty() {
        return false;
    }
    map.send_if_modified(|current| {
        let changed = **current != loaded.map;
        if changed {
            tracing::info!("DERP map updated: loaded {} regions", loaded.map.regions.len());
            *current = Arc::new(loaded.map);
        }
        changed
    });
    loaded.failed.is_empty()
}
