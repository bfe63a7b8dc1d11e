//! Stores the initial settings written by `setup` when the server first starts.

use super::{ChangeError, Changes, TailnetSettings};
use quorumscale_cluster::{Concern, WriteError};
use quorumscale_state::Origin;
use serde_json::{Map, Value};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::Duration;

/// A JSON file in the data directory. The server stores its settings in the cluster on the next start.
pub const INITIAL_SETTINGS: &str = "initial-settings.json";

/// A key in the file: the cluster's settings version at the first attempt to store it.
const ATTEMPTED_AT: &str = "attempted_at_version";

const RETRY: Duration = Duration::from_millis(200);

impl TailnetSettings {
    /// Stores the initial settings as soon as the cluster accepts writes, and deletes their file.
    pub async fn store_initial(self) {
        let path = self.file.data_dir.join(INITIAL_SETTINGS);
        if !path.exists() {
            return;
        }
        if let Err(error) = self.store_file(&path).await {
            let note = format!(
                "the settings in {} were not stored: {error}. Run \"quorumscale settings set\", then delete the file and restart",
                path.display()
            );
            tracing::error!("{note}");
            self.cluster.report(Concern::InitialSettings, Some(note));
        }
    }

    async fn store_file(&self, path: &Path) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        let mut values: Map<String, Value> = serde_json::from_str(&quorumscale_util::text_file::read(path)?)?;
        let attempted_at = values.remove(ATTEMPTED_AT);
        let changes = Changes::parse(values.clone())?;
        let version = loop {
            match self.cluster.linearizable().await {
                Ok(view) if view.settings().is_some() => break Value::from(view.settings_version()),
                _ => tokio::time::sleep(RETRY).await,
            }
        };
        // The file stays after a failure or a crash, and must not undo what an admin has set since then.
        if attempted_at.is_some_and(|attempted_at| attempted_at != version) {
            return Err("the cluster's settings have changed since the first attempt".into());
        }
        values.insert(ATTEMPTED_AT.into(), version);
        replace(path, &Value::Object(values))?;
        let context = Origin::new("setup", format!("replica {}", self.cluster.id())).into();
        loop {
            match self.change(&context, &changes).await {
                Err(ChangeError::Write(WriteError::Unavailable(_))) => tokio::time::sleep(RETRY).await,
                Err(error) => return Err(error.into()),
                Ok(warnings) => {
                    warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
                    return Ok(std::fs::remove_file(path)?);
                }
            }
        }
    }
}

/// Replaces the file atomically. It can contain a DNS provider's token.
fn replace(path: &Path, content: &Value) -> std::io::Result<()> {
    let temporary = path.with_extension("new");
    let mut file = std::fs::File::options().write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
    writeln!(file, "{content:#}")?;
    file.sync_all()?;
    std::fs::rename(temporary, path)
}
