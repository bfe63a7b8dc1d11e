//! Stores the initial settings written by `setup` when the server first starts.

use super::{ChangeError, Changes, TailnetSettings};
use quorumscale_cluster::{Concern, WriteError};
use quorumscale_state::Origin;
use std::path::Path;
use std::time::Duration;

/// A JSON file in the data directory. The server stores its settings in the cluster on the next start.
pub const INITIAL_SETTINGS: &str = "initial-settings.json";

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
        let values: serde_json::Map<_, _> = serde_json::from_str(&quorumscale_util::text_file::read(path)?)?;
        let changes = Changes::parse(values)?;
        let context = Origin::new("setup", format!("replica {}", self.cluster.id())).into();
        loop {
            let is_ready = self.cluster.view().settings().is_some();
            match if is_ready { Some(self.change(&context, &changes).await) } else { None } {
                None | Some(Err(ChangeError::Write(WriteError::Unavailable(_)))) => tokio::time::sleep(RETRY).await,
                Some(Err(error)) => return Err(error.into()),
                Some(Ok(warnings)) => {
                    warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
                    return Ok(std::fs::remove_file(path)?);
                }
            }
        }
    }
}
