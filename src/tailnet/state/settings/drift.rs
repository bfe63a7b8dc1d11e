//! Finds tailnet-wide settings that differ between the replicas' files.

use crate::{ReplicaId, State, setting_names};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The tailnet-wide values in one replica's file and environment, by key. Defaults are left out.
pub type FileSettings = BTreeMap<String, FileSetting>;

/// The record of a replica's latest report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FileReport {
    pub values: FileSettings,
}

/// A value in a replica's configuration file, or a summary of the file that the value refers to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileSetting {
    /// The value itself if it is short and not secret, or else its fingerprint.
    pub summary: String,
    /// The setting that replaces this value once it is stored in the cluster.
    pub replaced_by: Option<String>,
    /// Whether replicas that lack the value are left out of the comparison.
    pub optional: bool,
}

impl State {
    /// Returns the values that a replica last reported from its file.
    pub fn file_settings(&self, replica: ReplicaId) -> Option<&FileSettings> {
        self.tables.file_settings.get(&replica).map(|report| &report.values)
    }

    /// Returns a warning for each tailnet-wide setting that is not the same on all replicas.
    pub fn settings_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for replica in self.replicas() {
            warnings.extend(replica.config_differs.iter().map(|text| format!("replica {}: {text}", replica.id)));
            // Replicas that report their files are compared below.
            if !replica.device_approval
                && self.requires_approval()
                && self.stored_setting(setting_names::DEVICES_APPROVAL).is_none()
                && self.file_settings(replica.id).is_none()
            {
                warnings.push(format!(
                    "replica {}: devices.approval is off in its file, but applies because another replica turns it on",
                    replica.id
                ));
            }
        }
        let keys: BTreeSet<&String> = self.tables.file_settings.values().flat_map(|file| file.values.keys()).collect();
        warnings.extend(keys.into_iter().filter_map(|key| self.drift(key)));
        warnings
    }

    fn drift(&self, key: &str) -> Option<String> {
        let files = &self.tables.file_settings;
        let setting = files.values().find_map(|file| file.values.get(key))?;
        if setting.replaced_by.as_ref().is_some_and(|stored| self.stored_setting(stored).is_some()) {
            return None;
        }
        let mut groups = BTreeMap::<&str, Vec<ReplicaId>>::new();
        for (id, file) in files.iter() {
            match file.values.get(key) {
                Some(value) => groups.entry(&value.summary).or_default().push(*id),
                None if setting.optional => {}
                None => groups.entry("default").or_default().push(*id),
            }
        }
        if groups.len() < 2 {
            return None;
        }
        let mut groups: Vec<_> = groups.into_iter().collect();
        groups.sort_by(|(_, a), (_, b)| a.cmp(b));
        let describe = |(summary, ids): &(&str, Vec<ReplicaId>)| {
            let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
            format!("replica{} {}: {summary}", if ids.len() == 1 { "" } else { "s" }, ids.join(", "))
        };
        let remedy = match setting.replaced_by {
            Some(_) => "Run \"quorumscale settings import\" on a replica that has the right value",
            None => "Make it the same on every replica",
        };
        let groups: Vec<String> = groups.iter().map(describe).collect();
        Some(format!("{key} differs between replicas ({}). {remedy}", groups.join("; ")))
    }
}
