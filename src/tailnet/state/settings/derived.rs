//! Applies the settings that decide the outcome of commands, in the command that changes them.
//!
//! A stored value takes precedence. Otherwise the replicas' files count, and the most cautious one wins.

use crate::apply::Transaction;
use crate::table::{FileSettingsTable, UserApproval};
use crate::trash::TrashLimits;
use crate::{State, confirmation, migrate, people, setting_names, trash};
use quorumscale_util::duration;
use std::cmp::Reverse;
use std::time::Duration;

pub(crate) fn reconcile(txn: &mut Transaction) {
    let has_report = || txn.written_keys::<FileSettingsTable>().next().is_some();
    if !(txn.touched().stored_settings || has_report() || migrate::is_converting(txn)) {
        return;
    }
    match requires_approval(txn) {
        true => txn.put::<UserApproval>((), ()),
        false => txn.delete::<UserApproval>(&()),
    }
    if trash_limits(txn) != trash::limits(txn) {
        trash::set_limits(txn, trash_limits(txn));
    }
    if !txn.tables.confirmations.is_empty() && confirmation_period(txn) != confirmation_period(txn.before()) {
        confirmation::follow_period(txn);
    }
    if txn.has_current_rules() && requires_second_factor(txn) && !requires_second_factor(txn.before()) {
        people::accounts::end_sessions_without_second_factor(txn);
    }
}

fn requires_second_factor(state: &State) -> bool {
    highest(state, setting_names::USERS_REQUIRE_SECOND_FACTOR, false, |text| text.parse().ok())
}

pub(crate) fn confirmation_period(state: &State) -> Duration {
    let parse = |text: &str| duration::prometheus(text).ok().map(Reverse);
    highest(state, setting_names::USERS_REAUTHENTICATE_AFTER, Reverse(confirmation::DEFAULT_PERIOD), parse).0
}

fn requires_approval(state: &State) -> bool {
    highest(state, setting_names::USERS_APPROVAL, false, |text| text.parse().ok())
}

fn trash_limits(state: &State) -> TrashLimits {
    let TrashLimits { retention, max_bytes } = TrashLimits::default();
    TrashLimits {
        retention: highest(state, setting_names::TRASH_RETENTION, retention, |text| duration::prometheus(text).ok()),
        max_bytes: highest(state, setting_names::TRASH_MAX_SIZE_MIB, max_bytes, |text| {
            Some(text.parse::<u64>().ok()? << 20)
        }),
    }
}

fn highest<T: Copy + Ord>(state: &State, key: &str, default: T, parse: fn(&str) -> Option<T>) -> T {
    let files = state.replicas().filter_map(|replica| state.file_settings(replica.id));
    let in_files = files.map(|file| file.get(key).and_then(|value| parse(&value.summary)).unwrap_or(default));
    state.setting_text(key).and_then(|text| parse(&text)).or(in_files.max()).unwrap_or(default)
}
