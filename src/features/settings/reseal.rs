//! Encrypts the URLs that earlier releases stored in plain text. The state machine has no key, so it cannot.

use super::TailnetSettings;
use quorumscale_cluster::WriteError;
use quorumscale_config::settings::Setting;
use quorumscale_state::{Command, SettingsEdit, State, StoredValue};
use std::collections::BTreeMap;

impl TailnetSettings {
    /// Writes the values again that need encryption and lack it.
    pub(super) async fn reseal(&self, view: &State) -> Result<(), WriteError> {
        let plain = view.stored_settings().filter(|(_, stored)| !matches!(stored, StoredValue::Sealed(_)));
        let sealed = plain.filter_map(|(key, stored)| {
            let setting = Setting::find(key)?;
            let value = self.decode(setting, stored).filter(|value| setting.is_sealed(value))?;
            Some((key.to_owned(), Some(self.encode(setting, &value)?)))
        });
        let values: BTreeMap<_, _> = sealed.collect();
        if !values.is_empty() {
            let version = view.settings_version();
            let edit =
                SettingsEdit { version, values, core: None, removed_nameservers: Vec::new(), omitted_admins: None };
            self.cluster.write(Command::EditSettings { edit }).await?;
        }
        Ok(())
    }
}
