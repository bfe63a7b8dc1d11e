//! The settings that a new replica stores in the cluster when it starts.

use serde_json::{Map, Value};

/// Values by key. `null` removes a stored value.
#[derive(Default)]
pub(in crate::cli) struct InitialSettings(Map<String, Value>);

impl InitialSettings {
    pub(in crate::cli) fn set(&mut self, key: &str, value: impl Into<Value>) {
        self.0.insert(key.into(), value.into());
    }

    pub(in crate::cli) fn unset(&mut self, key: &str) {
        self.set(key, Value::Null);
    }

    pub(in crate::cli) fn contains(&self, key: &str) -> bool {
        self.0.contains_key(key)
    }

    /// Returns the content of the file, or `None` if there is nothing to store.
    pub(super) fn into_json(self) -> Option<String> {
        (!self.0.is_empty()).then(|| format!("{:#}\n", Value::Object(self.0)))
    }
}
