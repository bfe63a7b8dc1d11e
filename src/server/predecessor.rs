//! Takes over from Headscale when the server is started with its configuration and data.

mod import_marker;

use super::StartError;
use import_marker::ImportMarker;
use quorumscale_api::import::{self, MAX_IMPORT};
use quorumscale_api::types::error_text::few;
use quorumscale_api::types::{ImportRequest, PrivateKeyText};
use quorumscale_cluster::{Cluster, Concern, has_data};
use quorumscale_config::{Config, HeadscaleDatabase, Predecessor};
use quorumscale_import::headscale::{self, Sources};
use quorumscale_state::{PackedImport, State, Time};
use quorumscale_util::supervisor::spawn_cancellable;
use rustix::process::{FlockType, fcntl_getlk};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio_util::sync::CancellationToken;

const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(30);

/// Refuses to start without data after an import. This runs first, so that the refusal leaves no store behind.
pub fn check_data(config: &Config) -> Result<(), StartError> {
    let marker = Predecessor::of(config).as_ref().and_then(ImportMarker::of).filter(|_| !has_data(&config.data_dir));
    marker.map_or(Ok(()), |marker| marker.check_absent(config))
}

/// Returns the file that records an automatic import.
pub fn marker_path(config: &Config) -> Option<PathBuf> {
    Some(ImportMarker::of(&Predecessor::of(config)?)?.0)
}

/// Imports Headscale's database into an empty single server. In any other setup, warns while the tailnet is empty.
pub async fn take_over(config: &Config, cluster: &Cluster, stop: &CancellationToken) -> Result<(), StartError> {
    let Some(predecessor) = Predecessor::of(config) else { return Ok(()) };
    let marker = ImportMarker::of(&predecessor);
    if !is_empty(&cluster.view()) {
        mark(marker.as_ref(), cluster);
        warn(cluster, changed_since_import(config, &predecessor, &cluster.view()));
        return Ok(());
    }
    let warn_while_empty = |reason: String| {
        warn(cluster, Some(format!("the tailnet is empty, because Headscale's database {reason}")));
        spawn_cancellable(stop, clear_warning(cluster.clone(), marker.clone()));
        Ok(())
    };
    let has_key = predecessor.config.noise_private_key_path.as_deref().is_some_and(Path::exists);
    let (database, is_in_use) = match &predecessor.config.database {
        HeadscaleDatabase::Sqlite(Some(path)) if path.try_exists().unwrap_or(true) => {
            (path.display().to_string(), is_locked(path))
        }
        HeadscaleDatabase::Sqlite(Some(path)) if has_key => {
            let remedy = "If you are replacing Headscale, check the path and the mounts, and restart";
            return warn_while_empty(format!(
                "{} does not exist, although its Noise key does. {remedy}",
                path.display()
            ));
        }
        HeadscaleDatabase::Sqlite(_) => return Ok(()),
        HeadscaleDatabase::Postgres(server) => (format!("{:?} in PostgreSQL", server.name), false),
    };
    let config_file = config.file.clone().unwrap_or_else(|| "config.yaml".into());
    let command = format!(
        "quorumscale -c {0} import headscale --headscale-config {0}",
        quorumscale_util::shell::word(config_file.display())
    );
    if is_in_use || !predecessor.is_replaced_in_place {
        let remedy = format!("Before clients connect here, stop Headscale and run \"{command}\"");
        return warn_while_empty(format!("{database} has not been imported. {remedy}"));
    }
    tracing::info!("importing Headscale's database {database}");
    let sources = Sources {
        config: predecessor.config,
        config_file,
        database: None,
        noise_key: None,
        policy: None,
        without_policy: false,
    };
    let result = import(cluster, &sources, marker.as_ref(), config).await;
    let Err(error) = result else {
        mark(marker.as_ref(), cluster);
        return Ok(());
    };
    let error = match error.downcast::<StartError>() {
        Ok(repeated) => return Err(*repeated),
        Err(error) => error,
    };
    let reason = format!(
        "{error}\nHeadscale's data is unchanged. Fix this and start again. To import it manually instead, start the server \
         with QUORUMSCALE_IMPORT_ON_START=false, and run this, with any flag named above:\n  {command}"
    );
    Err(StartError::new(format!("cannot import Headscale's database {database}"), reason))
}

async fn import(
    cluster: &Cluster,
    sources: &Sources,
    marker: Option<&ImportMarker>,
    config: &Config,
) -> Result<(), Box<dyn std::error::Error>> {
    let is_ready = async {
        while cluster.noise_key().is_none() || cluster.linearizable().await.is_err() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(BOOTSTRAP_TIMEOUT, is_ready).await.map_err(|_| "the server's own storage is not ready")?;
    // After a crash, the log can be ahead of the state that the server started with.
    if !is_empty(&cluster.view()) {
        return Ok(());
    }
    if let Some(marker) = marker {
        marker.check_absent(config)?;
        marker.check_writable()?;
    }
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

fn mark(marker: Option<&ImportMarker>, cluster: &Cluster) {
    if let (Some(marker), Some(imported)) = (marker, cluster.view().imported()) {
        marker.write(imported.at);
    }
}

fn warn(cluster: &Cluster, warning: Option<String>) {
    cluster.report(Concern::NotImported, warning.inspect(|warning| tracing::warn!("{warning}")));
}

/// Returns a warning if Headscale has run again since the import, as it does during a rollback.
fn changed_since_import(config: &Config, predecessor: &Predecessor, state: &State) -> Option<String> {
    let HeadscaleDatabase::Sqlite(Some(path)) = &predecessor.config.database else { return None };
    let (path, imported) = (path.display(), state.imported().filter(|_| predecessor.is_replaced_in_place)?.at);
    (last_change(&predecessor.config.database)? > UNIX_EPOCH + imported.since(Time(0))).then(|| {
        format!(
            "Headscale's database {path} has changed since its import at {imported}, and this server lacks those changes. \
             To import it again, stop the server, move \"store\" and \"snapshots\" out of {}, and delete {path}{}. To keep \
             this server's data instead, set import_on_start to false",
            config.data_dir.display(),
            import_marker::SUFFIX
        )
    })
}

/// Returns when Headscale last wrote to its database, which is known only for SQLite.
fn last_change(database: &HeadscaleDatabase) -> Option<SystemTime> {
    let HeadscaleDatabase::Sqlite(Some(path)) = database else { return None };
    let path = path.display();
    let files = ["", "-wal"].into_iter().filter_map(|suffix| std::fs::metadata(format!("{path}{suffix}")).ok());
    files.filter(|file| file.len() > 0).filter_map(|file| file.modified().ok()).max()
}

fn is_empty(state: &State) -> bool {
    let has_records = state.users().next().is_some() || state.pre_auth_keys().next().is_some();
    !has_records && state.node_count() + state.service_count() == 0 && state.imported().is_none() && !state.has_hosted()
}

/// Returns true if another process has the database open. In WAL mode, which is Headscale's default, it holds a lock.
fn is_locked(database: &Path) -> bool {
    std::fs::File::open(database)
        .is_ok_and(|file| matches!(fcntl_getlk(file, &FlockType::WriteLock.into()), Ok(Some(_))))
}

async fn clear_warning(cluster: Cluster, marker: Option<ImportMarker>) {
    _ = cluster.applied().wait_for(|_| !is_empty(&cluster.view())).await;
    mark(marker.as_ref(), &cluster);
    cluster.report(Concern::NotImported, None);
    std::future::pending().await
}
