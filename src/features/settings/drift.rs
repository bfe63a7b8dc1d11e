//! Reports the tailnet-wide values in this replica's file, so that `cluster status` can compare the replicas.

use super::{TailnetSettings, core_record};
use quorumscale_config::settings::{ComparedValue, Setting};
use quorumscale_state::{Command, FileSetting, FileSettings, State};
use quorumscale_util::boxed;
use std::time::Duration;

/// How often to reread the files referenced by the configuration.
const INTERVAL: Duration = Duration::from_secs(2);

impl TailnetSettings {
    /// Keeps this replica's report up to date, and encrypts old values while it leads. Never returns.
    pub async fn report_file(self) {
        let (replica, mut applied) = (self.cluster.id(), self.cluster.applied());
        let mut sealed_version = None;
        loop {
            // The first report must not wait, because it puts some of the file's settings into effect.
            tokio::select! {
                _ = self.cluster.metronome().tick(INTERVAL) => {}
                Ok(()) = applied.changed(), if self.cluster.view().file_settings(replica).is_none() => {}
            }
            let view = self.cluster.view();
            if view.replica(replica).is_none() || !*self.cluster.quorum().borrow() {
                continue;
            }
            let is_due = view.has_current_rules() && sealed_version != Some(view.settings_version());
            if is_due && self.cluster.is_leader() && self.reseal(&view).await.is_ok() {
                sealed_version = Some(view.settings_version());
            }
            let settings = self.clone();
            let Ok(values) = boxed::spawn_blocking(move || settings.summarize_file()).await else { continue };
            if view.file_settings(replica) != Some(&values)
                && let Err(error) = self.cluster.write(Command::ReportFileSettings { replica, values }).await
            {
                tracing::debug!(%error, "failed to report the settings in this replica's file");
            }
        }
    }

    pub(super) fn summarize_file(&self) -> FileSettings {
        // Skip the core settings, which are compared with the cluster's record instead.
        let core = core_record::values(&core_record::core_settings(&self.file));
        let summarize = |ComparedValue { key, setting, label, content, optional }| {
            // The fingerprint is keyed, so that a short secret cannot be guessed from it.
            let fingerprint =
                content.map(|content| hex::encode(&self.cluster.derive("setting", content.as_bytes())[..4]));
            let summary = fingerprint.map_or(label.clone(), |fingerprint| format!("{label} {fingerprint}"));
            (key.to_owned(), FileSetting { summary, replaced_by: setting.map(str::to_owned), optional })
        };
        self.file.compared_values().into_iter().filter(|value| !core.contains_key(value.key)).map(summarize).collect()
    }

    /// Returns a warning for each value in the configuration file that is overridden by the cluster's core settings.
    /// Settings that an admin set explicitly are skipped.
    pub fn ignored_file_values(&self, view: &State) -> Vec<String> {
        let Some(record) = view.settings() else { return Vec::new() };
        let file_values = core_record::values(&core_record::core_settings(&self.file));
        let ignored = |(key, in_cluster)| {
            let (setting, in_file) =
                (Setting::find(key)?, file_values.get(key).filter(|in_file| **in_file != in_cluster)?);
            self.file.source.value(setting).filter(|_| view.stored_setting(key).is_none())?;
            let shown = |value| Some(setting.display(value)).filter(|text| !text.is_empty()).unwrap_or("none".into());
            Some(format!(
                "{key}: here {}, cluster {}. The cluster's value applies: remove the key from the file, or change the \
                 value with \"quorumscale settings set\"",
                shown(in_file),
                shown(&in_cluster)
            ))
        };
        core_record::values(record).into_iter().filter_map(ignored).collect()
    }
}
