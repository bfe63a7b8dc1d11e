//! The nodes and users in stored settings. Names can pass to others, so an entry such as `nas#7` means the ID 7, and its
//! name is only for readers.

use crate::apply::Transaction;
use crate::settings::StoredSetting;
use crate::table::{SettingsVersion, StoredSettings, Users};
use crate::{NodeId, State, StoredValue, UserId, setting_names};

const NODES: &str = setting_names::NODE_OFFLINE_ALERTS_NODES;
const USERS: &str = setting_names::NODE_CLEANUP_OWNERS;

pub fn id_of(entry: &str) -> Option<u64> {
    entry.rsplit_once('#')?.1.parse().ok()
}

pub fn to_node(state: &State, id: NodeId) -> Option<String> {
    Some(format!("{}#{id}", state.node(id)?.given_name))
}

pub fn to_user(state: &State, id: UserId) -> Option<String> {
    Some(format!("{}#{id}", state.user(id)?.name))
}

/// Updates the names that a command has changed.
pub(super) fn reconcile(txn: &mut Transaction) {
    let is_renamed =
        |id: &NodeId| txn.before().node(*id).map(|it| &it.given_name) != txn.node(*id).map(|it| &it.given_name);
    if txn.stored_setting(NODES).is_some() && txn.touched().nodes.iter().any(is_renamed) {
        rewrite(txn, NODES, &|state, id| to_node(state, NodeId(id)));
    }
    if txn.written_keys::<Users>().next().is_some() {
        rewrite(txn, USERS, &|state, id| to_user(state, UserId(id)));
    }
}

pub(crate) fn follow_merge(txn: &mut Transaction, from: UserId, into: UserId) {
    rewrite(txn, USERS, &|state, id| to_user(state, into).filter(|_| id == from.0));
}

/// Replaces the entries for which `current` returns one. That of a deleted record stays, in case it is restored.
fn rewrite(txn: &mut Transaction, key: &str, current: &dyn Fn(&State, u64) -> Option<String>) {
    let Some(StoredValue::Json(text)) = txn.stored_setting(key) else { return };
    let before: Vec<String> = serde_json::from_str(text).unwrap_or_default();
    let after: Vec<_> =
        before.iter().map(|it| id_of(it).and_then(|id| current(txn, id)).unwrap_or(it.clone())).collect();
    if after != before {
        txn.put::<StoredSettings>(
            key.into(),
            StoredSetting { value: StoredValue::Json(serde_json::json!(after).to_string()) },
        );
        txn.put::<SettingsVersion>((), txn.settings_version() + 1);
    }
}
