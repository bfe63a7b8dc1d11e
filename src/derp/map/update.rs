//! Updates the map while the server runs.

use super::MapLoader;
use quorumscale_tailcfg::DerpMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// The pause before a failed load is repeated. It doubles with each further failure, up to the
/// regular interval.
const FIRST_RETRY: Duration = Duration::from_secs(30);
/// The random part of the time between two loads, so that the replicas do not all load at the same
/// time.
const JITTER: f64 = 0.1;

/// The longest pause before a failed load is repeated, if there is no regular interval.
const MAX_RETRY: Duration = Duration::from_secs(3600);

/// Loads the map at the interval `every` (`derp.update_frequency`, if `derp.auto_update_enabled`),
/// and publishes it when it has changed. Ends when there are no more receivers. `is_whole` says
/// whether all sources could be read before. If not, for example because the machine started before
/// its network was available, they are read again even without `every`, until all of them can be
/// read.
///
/// A source that fails keeps its last valid regions.
pub async fn keep_current(
    mut loader: MapLoader,
    every: Option<Duration>,
    mut is_whole: bool,
    map: watch::Sender<Arc<DerpMap>>,
) {
    let longest = every.unwrap_or(MAX_RETRY);
    let mut retry = FIRST_RETRY.min(longest);
    loop {
        let wait = match (is_whole, every) {
            (true, Some(every)) => every,
            (true, None) => return,
            (false, _) => retry,
        };
        let jitter = JITTER * (2.0 * rand::random::<f64>() - 1.0);
        tokio::select! {
            () = map.closed() => return,
            () = sleep(wait.mul_f64(1.0 + jitter)) => {}
        }
        let was_whole = std::mem::replace(&mut is_whole, load_and_publish(&mut loader, &map).await);
        retry = if was_whole || is_whole { FIRST_RETRY } else { retry.saturating_mul(2) }.min(longest);
    }
}

/// Loads the map, and publishes it if it has changed. Returns whether all sources could be read.
pub(super) async fn load_and_publish(loader: &mut MapLoader, map: &watch::Sender<Arc<DerpMap>>) -> bool {
    let loaded = loader.load().await;
    map.send_if_modified(|current| {
        let changed = **current != loaded.map;
        if changed {
            tracing::info!("the DERP map changed: it has {} regions from its sources now", loaded.map.regions.len());
            *current = Arc::new(loaded.map);
        }
        changed
    });
    loaded.failed.is_empty()
}
