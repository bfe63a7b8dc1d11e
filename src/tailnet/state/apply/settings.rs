//! Applies changes to tailnet-wide settings.

use super::super::settings::StoredSetting;
use super::super::settings_drift::FileReport;
use super::super::table::{FileSettingsTable, SettingsTable, SettingsVersion, StoredSettings};
use super::super::*;
use super::audit::{AuditEvent, Subject, event};
use super::transaction::Transaction;

pub(super) fn edit(txn: &mut Transaction, edit: &SettingsEdit) -> Outcome {
    if edit.version != txn.settings_version() {
        return Err(Refused::Stale);
    }
    if let Some(core) = &edit.core {
        change_core(txn, core)?;
    }
    if !edit.removed_nameservers.is_empty() {
        super::dns::remove_nameservers(txn, &edit.removed_nameservers);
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
        super::dns::reserve_names(txn, records);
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
        super::dns::edit(txn, &DnsEdit::SetDomain(domain))?;
    }
    txn.put::<SettingsTable>((), after.clone());
    Ok(())
}

pub(super) fn report_file(txn: &mut Transaction, replica: ReplicaId, values: &FileSettings) -> Outcome {
    txn.replica(replica).ok_or(Refused::ReplicaGone)?;
    txn.put::<FileSettingsTable>(replica, FileReport { values: values.clone() });
    Ok(Done::Nothing)
}

pub(super) fn remove_replica(txn: &mut Transaction, replica: ReplicaId) {
    txn.delete::<FileSettingsTable>(&replica);
}

/// Describes an edit for the audit log, without secrets.
pub(super) fn describe(before: &State, edit: &SettingsEdit) -> Option<AuditEvent> {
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
