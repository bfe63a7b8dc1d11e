//! Loads the DERP maps of external relays, and reloads them when their settings change.

use super::StartError;
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::{Config, Derp, LiveConfig};
use quorumscale_derp::{LoadedMap, MapError, MapLoader, MapSources};
use quorumscale_settings::restart_on_change;
use quorumscale_tailcfg::DerpMap;
use quorumscale_util::supervisor::spawn_cancellable;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Returns the merged map of `derp.urls`, `derp.paths` and `derp.map`, and keeps it up to date until `stop` is
/// canceled.
pub async fn start(
    config: &LiveConfig,
    cluster: &Cluster,
    stop: &CancellationToken,
) -> Result<watch::Receiver<Arc<DerpMap>>, StartError> {
    let first: Arc<Config> = config.borrow().clone();
    let (cluster, data_dir, has_relay) = (cluster.clone(), first.data_dir.clone(), first.derp.server.is_some());
    let mut first_loader = loader(&first.derp, &data_dir, cluster.clone());
    let loaded = first_loader.load().await;
    // Start without a relay if the cluster's settings might provide one. The replica must be running to receive those
    // settings, and for an admin to correct them.
    let view = cluster.view();
    let may_be_stored = view.settings().is_none() || view.stored_settings().any(|(key, _)| key.starts_with("derp."));
    if loaded.map.regions.is_empty() && !has_relay && !may_be_stored && !cluster.is_witness(cluster.id()) {
        return Err(no_relay(&loaded.failed));
    }
    let (sender, receiver) = watch::channel(Arc::new(loaded.map));
    let mut preloaded = Some((first.derp.clone(), first_loader, loaded.failed.is_empty()));
    let run = move |section: Derp| {
        let preloaded = preloaded.take().filter(|(loaded, ..)| *loaded == section);
        let (sender, cluster, data_dir) = (sender.clone(), cluster.clone(), data_dir.clone());
        async move {
            let (loader, is_complete) = match preloaded {
                Some((_, loader, is_complete)) => (loader, is_complete),
                None => {
                    let mut loader = loader(&section, &data_dir, cluster);
                    let is_complete = quorumscale_derp::load_and_publish(&mut loader, &sender).await;
                    (loader, is_complete)
                }
            };
            quorumscale_derp::keep_current(loader, section.update_every, is_complete, sender).await;
        }
    };
    spawn_cancellable(stop, restart_on_change(config.clone(), |config| config.derp.clone(), run));
    Ok(receiver)
}

fn loader(section: &Derp, data_dir: &Path, cluster: Cluster) -> MapLoader {
    let report = move |loaded: &LoadedMap| {
        loaded.failed.iter().for_each(|error| tracing::warn!("{error}"));
        let note = |error: &MapError| {
            format!(
                "cannot load the relay map {}: {}. Correct it, or remove it from the settings",
                error.from, error.reason
            )
        };
        cluster.report(Concern::RelayMaps, loaded.failed.first().map(note));
    };
    MapLoader::new(MapSources { urls: section.urls.clone(), paths: section.paths.clone() })
        .with_text(section.map.clone())
        .remembering(data_dir.join("derp-maps.json"))
        .observed_by(report)
}

/// Returns the error for a configuration without any relay. `failed` lists the maps that could not be read.
pub fn no_relay(failed: &[MapError]) -> StartError {
    const REMEDY: &str = "set derp.server.enabled to true to use the built-in relay";
    let reason = match failed {
        [] => {
            format!("no relay is configured, and clients need one: add a map to derp.urls or derp.paths, or {REMEDY}")
        }
        failed => {
            let failed: Vec<String> = failed.iter().map(|map| format!("{}: {}", map.from, map.reason)).collect();
            format!(
                "no relay is available, and clients need one: the maps in derp.urls and derp.paths could not be read \
                 ({}). Fix them, or {REMEDY}",
                failed.join("; ")
            )
        }
    };
    StartError::new("derp", reason)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_config::{Environment, load};

    #[tokio::test]
    async fn no_relay_error_names_unreadable_map() {
        let dir = tempfile::tempdir().unwrap();
        let url = "http://127.0.0.1:1/map";
        let env = [
            ("QUORUMSCALE_DATA_DIR", dir.path().to_str().unwrap()),
            ("HEADSCALE_DERP_SERVER_ENABLED", "false"),
            ("HEADSCALE_DERP_URLS", url),
        ];
        let env = env.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let environment = Environment { env, directories: Vec::new(), root: false, package: None };
        let config = load(None, &environment).unwrap().config;
        let cluster = Cluster::in_memory(quorumscale_settings::core_settings(&config));
        let error = start(&watch::channel(Arc::new(config)).1, &cluster, &CancellationToken::new()).await.unwrap_err();
        assert!(error.to_string().contains(&format!("could not be read ({url}: connecting")), "{error}");
    }
}
