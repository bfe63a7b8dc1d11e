//! Tailnet-wide settings that are stored in the cluster. The `config` crate interprets them.

pub(crate) mod derived;
pub(crate) mod drift;

use crate::apply::Transaction;
use crate::audit::event::{AuditEvent, Subject, event};
use crate::table::{FileSettingsTable, SettingsTable, SettingsVersion, StoredSettings};
use crate::{
    AuditTarget, DnsEdit, DnsName, Done, FileSettings, Nameserver, Outcome, Refused, ReplicaId, State, dns,
    setting_names, table,
};
use drift::FileReport;
use ipnet::{Ipv4Net, Ipv6Net};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The settings that affect the outcome of commands. They are initialized from the first replica's file at bootstrap,
/// and replicated from then on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    pub prefix_v4: Option<Ipv4Net>,
    pub prefix_v6: Option<Ipv6Net>,
    pub allocation: Allocation,
    /// The MagicDNS domain, without a trailing dot. Empty if nodes have no MagicDNS names.
    pub base_domain: String,
    /// The default key expiry for personal nodes. Zero disables expiry.
    pub node_expiry: Duration,
    pub ephemeral_timeout: Duration,
}

impl Settings {
    /// The key expiry that a new tailnet starts with, as at Tailscale.
    pub const DEFAULT_NODE_EXPIRY: Duration = Duration::from_secs(180 * 24 * 60 * 60);

    /// Returns true if existing nodes have the same names and networks with both.
    pub(crate) fn gives_same_names(&self, other: &Self) -> bool {
        let Self { prefix_v4, prefix_v6, base_domain, allocation: _, node_expiry: _, ephemeral_timeout: _ } = self;
        (prefix_v4, prefix_v6, base_domain) == (&other.prefix_v4, &other.prefix_v6, &other.base_domain)
    }
}

/// The address allocation strategy (`prefixes.allocation`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Allocation {
    #[default]
    Sequential,
    Random,
}

/// The record of a stored setting. Like all records, it is a struct, so that later releases can add fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredSetting {
    pub value: StoredValue,
}

/// The value of a stored setting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoredValue {
    /// A scalar value in canonical form.
    Text(String),
    /// A list or a map, as JSON.
    Json(String),
    /// JSON that contains a secret, encrypted under the cluster's data key.
    Sealed(String),
}

/// An atomic change to one or more settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsEdit {
    /// The [`State::settings_version`] that the change was validated against.
    pub version: u64,
    /// The new values, by key. `None` unsets a value.
    pub values: BTreeMap<String, Option<StoredValue>>,
    /// Present if the change affects the settings that commands depend on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub core: Option<Box<CoreChange>>,
    /// The name servers from [`DnsEdit::AddNameserver`] that the new values replace.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_nameservers: Vec<Nameserver>,
    /// The admins that the new `oidc.roles` will demote. `None` if the change doesn't affect the identity providers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub omitted_admins: Option<Vec<crate::UserId>>,
}

/// A change to the [`Settings`] record. An import or `dns set-domain` can also modify the record, so the edit includes
/// both the old and the new version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CoreChange {
    pub before: Settings,
    pub after: Settings,
}

impl State {
    /// Returns a number that increases with every [`SettingsEdit`].
    pub fn settings_version(&self) -> u64 {
        self.tables.settings_version.get(&()).map_or(0, |version| **version)
    }

    /// Returns the stored settings, sorted by key.
    pub fn stored_settings(&self) -> impl Iterator<Item = (&str, &StoredValue)> {
        self.tables.stored_settings.iter().map(|(key, setting)| (key.as_str(), &setting.value))
    }

    /// Returns the stored value of a setting, if it has one.
    pub fn stored_setting(&self, key: &str) -> Option<&StoredValue> {
        self.tables.stored_settings.get(key).map(|setting| &setting.value)
    }

    /// Returns the stored value of a setting if it is a scalar and not a secret.
    pub fn setting_text(&self, key: &str) -> Option<String> {
        match self.stored_setting(key)? {
            StoredValue::Text(text) => Some(text.clone()),
            StoredValue::Json(_) | StoredValue::Sealed(_) => None,
        }
    }
}

impl State {
    /// Returns the settings, or `None` before bootstrap.
    pub fn settings(&self) -> Option<&Arc<Settings>> {
        self.tables.settings.get(&())
    }

    /// Returns the tailnet's domain, which may be empty.
    pub fn base_domain(&self) -> &str {
        self.settings().map_or("", |settings| &settings.base_domain)
    }
}

pub(crate) fn edit(txn: &mut Transaction, edit: &SettingsEdit) -> Outcome {
    if edit.version != txn.settings_version() {
        return Err(Refused::Stale);
    }
    if let Some(core) = &edit.core {
        change_core(txn, core)?;
    }
    if !edit.removed_nameservers.is_empty() {
        dns::apply::remove_nameservers(txn, &edit.removed_nameservers);
    }
    for (key, value) in &edit.values {
        match value {
            Some(value) => txn.put::<StoredSettings>(key.clone(), StoredSetting { value: value.clone() }),
            None => txn.delete::<StoredSettings>(key),
        }
    }
    // A hosted tailnet has no file whose names the replicas would report.
    if txn.tailnet().is_some() && edit.values.contains_key(setting_names::DNS_EXTRA_RECORDS) {
        txn.tables.configured_dns_names.clone().keys().for_each(|key| txn.delete::<table::ConfiguredDnsNames>(key));
    }
    if let Some(Some(StoredValue::Json(records))) = edit.values.get(setting_names::DNS_EXTRA_RECORDS) {
        dns::apply::reserve_names(txn, records);
    }
    if let Some(admins) = &edit.omitted_admins {
        crate::people::set_pending_demotions(txn, admins);
        crate::user::access::check_pending_demotions(txn)?;
    }
    txn.put::<SettingsVersion>((), edit.version + 1);
    Ok(Done::Nothing)
}

/// Nodes keep their addresses and expiry times. The new values apply only to later assignments.
fn change_core(txn: &mut Transaction, CoreChange { before, after }: &CoreChange) -> Result<(), Refused> {
    if txn.settings().is_none_or(|current| **current != *before) {
        return Err(Refused::Stale);
    }
    if after.base_domain != before.base_domain {
        let domain = after.base_domain.parse::<DnsName>()?;
        dns::apply::edit(txn, &DnsEdit::SetDomain(domain))?;
    }
    txn.put::<SettingsTable>((), after.clone());
    Ok(())
}

pub(crate) fn report_file(txn: &mut Transaction, replica: ReplicaId, values: &FileSettings) -> Outcome {
    txn.replica(replica).ok_or(Refused::ReplicaGone)?;
    txn.put::<FileSettingsTable>(replica, FileReport { values: values.clone() });
    Ok(Done::Nothing)
}

pub(crate) fn remove_replica(txn: &mut Transaction, replica: ReplicaId) {
    txn.delete::<FileSettingsTable>(&replica);
}

/// Describes an edit for the audit log, without secrets.
pub(crate) fn describe(before: &State, edit: &SettingsEdit) -> Option<AuditEvent> {
    let shown = |value: Option<&StoredValue>| match value {
        None => "unset".to_owned(),
        Some(StoredValue::Text(text) | StoredValue::Json(text)) => text.clone(),
        Some(StoredValue::Sealed(_)) => "(secret)".to_owned(),
    };
    let action = if edit.values.values().all(Option::is_none) { "settings.unset" } else { "settings.set" };
    let changes: Vec<_> = edit.values.iter().map(|(key, value)| (key.as_str(), shown(value.as_ref()))).collect();
    let is_dns = edit.values.keys().next().is_some_and(|key| key.starts_with("dns."));
    let subject = |keys: &str| Subject::new(keys, if is_dns { AuditTarget::Dns } else { AuditTarget::Settings }, None);
    match &changes[..] {
        [] if !edit.removed_nameservers.is_empty() => {
            let addresses: Vec<_> = edit.removed_nameservers.iter().map(|server| server.address.as_str()).collect();
            event("dns.nameserver.remove", addresses.join(", "), "replaced by the settings")
        }
        [(key, now)] => {
            // The previous value is unknown if it came from a configuration file.
            let before = before.stored_setting(key).map(|value| format!("; before {}", shown(Some(value))));
            event(action, subject(key), format!("now {now}{}", before.unwrap_or_default()))
        }
        _ => {
            let (keys, values): (Vec<_>, Vec<_>) = changes.into_iter().unzip();
            event(action, subject(&keys.join(", ")), format!("now {}", values.join(", ")))
        }
    }
}
