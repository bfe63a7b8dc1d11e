//! Takes over from Headscale when the server is started with its configuration and data.
//!
//! The server either imports the data, or admits no one for as long as there is evidence of data that it lacks.

mod earlier_clients;
mod import_marker;
mod monitor;

use super::StartError;
use earlier_clients::EarlierClients;
use import_marker::ImportMarker;
use monitor::Monitor;
use quorumscale_api::import::{self, MAX_IMPORT};
use quorumscale_api::types::error_text::few;
use quorumscale_api::types::{ImportRequest, PrivateKeyText};
use quorumscale_cluster::import_hold::{is_empty, is_in_service};
use quorumscale_cluster::{Cluster, has_data, import_noise_key};
use quorumscale_config::{Config, HeadscaleDatabase, Predecessor, key};
use quorumscale_import::headscale::{self, Found, ReadError, Sources};
use quorumscale_state::PackedImport;
use quorumscale_util::supervisor::spawn_cancellable;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the first write waits for the other replicas' evidence. The CLI gives up after five seconds.
const REPORT_TIMEOUT: Duration = Duration::from_secs(4);
/// A Noise key that was written this long before the server's first start was not provisioned for it.
const OLD_KEY: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// Refuses to start without data after an import. This runs first, so that the refusal leaves no store behind.
pub fn check_data(config: &Config) -> Result<(), StartError> {
    let marker = Predecessor::of(config).as_ref().and_then(ImportMarker::of).filter(|_| !has_data(&config.data_dir));
    marker.map_or(Ok(()), |marker| marker.check_absent(config))
}

/// Returns the file that records an automatic import.
pub fn marker_path(config: &Config) -> Option<PathBuf> {
    Some(ImportMarker::of(&Predecessor::of(config)?)?.0)
}

/// Imports Headscale's database into an empty single server, and starts to monitor it. `had_data` is false at the first
/// start.
pub async fn take_over(
    config: &Config,
    cluster: &Cluster,
    had_data: bool,
    stop: &CancellationToken,
) -> Result<(), StartError> {
    cluster.require_import_reports(REPORT_TIMEOUT);
    let clients = EarlierClients::new(&config.data_dir);
    // Unless this run withholds the key too, it will be published.
    let is_key_unpublished = clients.take_unpublished()? || !had_data;
    let Some(takeover) = Takeover::of(config) else { return Ok(()) };
    let mut found = Ok(Found::Nothing);
    let has_admitted = cluster.view().replica_access(cluster.id()).is_some_and(|report| report.import_hold.is_none());
    if is_empty(&cluster.view()) {
        found = headscale::survey(&takeover.sources).await;
        if takeover.is_in_place && !matches!(found, Ok(Found::Nothing | Found::Trace(_))) {
            takeover.import(config, cluster, &found).await?;
        } else if let Ok(Found::Nothing) = found {
            tracing::info!("there is nothing to import from Headscale's database {}", takeover.database());
        }
    } else if !has_admitted && takeover.awaits_manual_import() && !is_in_service(&cluster.view()) {
        // The other replicas accept users and keys until this one is added. A restart must not lift its hold.
        found = headscale::survey(&takeover.sources).await;
    }
    let may_have_clients = takeover.is_in_place && takeover.has_noise_key && matches!(found, Ok(Found::Nothing));
    if may_have_clients && is_key_unpublished && !is_in_service(&cluster.view()) {
        spawn_cancellable(stop, clients.clone().listen(cluster)?);
    }
    let monitor = Monitor::start(takeover, cluster.clone(), clients, found);
    spawn_cancellable(stop, monitor.run());
    Ok(())
}

/// The Headscale installation that the configuration names, and this server's intentions for it.
struct Takeover {
    sources: Sources,
    data_dir: PathBuf,
    marker: Option<ImportMarker>,
    /// Whether the server imports automatically.
    is_in_place: bool,
    /// False if `import_on_start` is off.
    is_wanted: bool,
    has_noise_key: bool,
    /// Whether the key's age suggests an earlier server. Its clients look like new ones once they have restarted.
    has_old_key: bool,
}

/// Returns how long before the creation of the server's store the key was written.
fn key_age(key: &Path, data_dir: &Path) -> Option<Duration> {
    let store = data_dir.join("store").metadata().ok()?;
    let created = store.created().or_else(|_| store.modified()).ok()?;
    created.duration_since(key.metadata().ok()?.modified().ok()?).ok()
}

impl Takeover {
    fn of(config: &Config) -> Option<Self> {
        let predecessor = Predecessor::of(config)?;
        let key_file = config.noise_private_key_path.as_deref();
        let noise_key = key_file.filter(|path| import_noise_key(path).is_ok_and(|key| key.is_some()));
        Some(Self {
            data_dir: config.data_dir.clone(),
            marker: ImportMarker::of(&predecessor),
            is_in_place: predecessor.is_replaced_in_place,
            is_wanted: config.get(key::IMPORT_ON_START),
            has_noise_key: noise_key.is_some(),
            has_old_key: noise_key.and_then(|path| key_age(path, &config.data_dir)).is_some_and(|age| age > OLD_KEY),
            sources: Sources {
                config: predecessor.config,
                config_file: config.file.clone().unwrap_or_else(|| "config.yaml".into()),
                database: None,
                noise_key: None,
                policy: None,
                without_policy: false,
            },
        })
    }

    fn awaits_manual_import(&self) -> bool {
        self.is_wanted && !self.is_in_place
    }

    /// Names the database in messages.
    fn database(&self) -> String {
        match &self.sources.config.database {
            HeadscaleDatabase::Sqlite(path) => path.clone().unwrap_or_default().display().to_string(),
            HeadscaleDatabase::Postgres(server) => format!("{:?} in PostgreSQL", server.name),
        }
    }

    /// Returns the command that imports manually.
    fn command(&self) -> String {
        let file = quorumscale_util::shell::word(self.sources.config_file.display());
        format!("quorumscale -c {file} import headscale --headscale-config {file}")
    }

    async fn import(
        &self,
        config: &Config,
        cluster: &Cluster,
        found: &Result<Found, ReadError>,
    ) -> Result<(), StartError> {
        tracing::info!("importing Headscale's database {}", self.database());
        let Err(error) = self.try_import(config, cluster, found).await else { return Ok(()) };
        let error = match error.downcast::<StartError>() {
            Ok(repeated) => return Err(*repeated),
            Err(error) => error,
        };
        let reason = format!(
            "{error}\nHeadscale's data is unchanged. Fix this and start again. To import it manually instead, start the \
             server with QUORUMSCALE_IMPORT_ON_START=false, and run this, with any flag named above:\n  {}",
            self.command()
        );
        Err(StartError::new(format!("cannot import Headscale's database {}", self.database()), reason))
    }

    async fn try_import(
        &self,
        config: &Config,
        cluster: &Cluster,
        found: &Result<Found, ReadError>,
    ) -> Result<(), Box<dyn Error>> {
        let is_ready = async {
            while cluster.noise_key().is_none() || cluster.linearizable().await.is_err() {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        let not_ready = "the server's own storage is not ready";
        tokio::time::timeout(BOOTSTRAP_TIMEOUT, is_ready).await.map_err(|_| not_ready)?;
        // After a crash, the log can be ahead of the state that the server started with.
        if !is_empty(&cluster.view()) {
            return Ok(());
        }
        self.marker.iter().try_for_each(|marker| marker.check_absent(config))?;
        let Found::Database(summary) = found.as_ref().map_err(ToString::to_string)? else { return Ok(()) };
        if summary.is_in_use {
            return Err("Headscale is still running, and its later changes would be lost: stop it".into());
        }
        self.marker.iter().try_for_each(ImportMarker::check_writable)?;
        apply(cluster, &self.sources).await?;
        if let (Some(marker), Some(imported)) = (&self.marker, cluster.view().imported()) {
            marker.write(imported.at, Some(&summary.digest));
        }
        Ok(())
    }
}

async fn apply(cluster: &Cluster, sources: &Sources) -> Result<(), Box<dyn Error>> {
    let data = headscale::read(sources).await?;
    if !data.report.problems.is_empty() {
        return Err(few(&data.report.problems, "; ").into());
    }
    let content = PackedImport::of(&data.import);
    if serde_json::to_vec(&content)?.len() > MAX_IMPORT {
        return Err(
            format!("it exceeds {MAX_IMPORT} bytes: delete unused nodes and expired keys in Headscale first").into()
        );
    }
    let request = ImportRequest { dry_run: false, noise_private_key: PrivateKeyText(data.noise), content };
    let notes = import::at_startup(cluster, request).await.map_err(|error| error.to_string())?;
    data.report.notes.iter().chain(&notes).for_each(|note| tracing::warn!("import: {note}"));
    tracing::info!(
        users = data.import.users.len(),
        nodes = data.import.nodes.len(),
        "imported from {}",
        data.import.source
    );
    Ok(())
}
