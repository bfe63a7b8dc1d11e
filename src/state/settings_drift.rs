//! Finds settings that differ between replicas.

use super::State;

impl State {
    /// Returns a warning for each tailnet-wide setting that is not the same on all replicas.
    pub fn settings_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for replica in self.replicas() {
            warnings.extend(replica.config_differs.iter().map(|d| format!("replica {}: {d}", replica.id)));
            if !replica.device_approval && self.requires_approval() {
                warnings.push(format!(
                    "replica {}: devices.approval is off in its file, but in force because another replica has it",
                    replica.id
                ));
            }
        }
        warnings
    }
}
