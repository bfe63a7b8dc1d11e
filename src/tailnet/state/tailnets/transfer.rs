//! Removes the decisions of cluster operators from a tailnet that moves. An export goes to the tailnet's owner, and
//! whoever has the file can edit it.

#[allow(clippy::disallowed_types, reason = "finds the tailnet that an import replaces")]
use super::AcrossTailnets;
use super::{ExportError, Quotas, SettingScope, Tailnet, export};
use crate::table::{SettingsTable, StoredSettings, Table, TailnetTable, TrashLimitsTable};
use crate::trash::TrashLimits;
use crate::{DnsName, Settings, State, trash};
use std::sync::Arc;

/// Returns the stored settings that the tailnet's own admins cannot change.
pub fn operator_settings(state: &State) -> impl Iterator<Item = &String> {
    state.tables.stored_settings.keys().filter(|key| SettingScope::of(key) != SettingScope::Tailnet)
}

/// The result has outdated indexes, so it can only be packed.
pub fn without_operator_settings(state: &State) -> State {
    let mut result = state.clone();
    operator_settings(state).for_each(|key| StoredSettings::set(&mut result.tables, key.clone(), None));
    set_trash_size(&mut result, TrashLimits::default().max_bytes);
    result
}

fn set_trash_size(state: &mut State, max_bytes: u64) {
    if trash::limits(state).max_bytes != max_bytes {
        let limits = TrashLimits { max_bytes, ..trash::limits(state) };
        TrashLimitsTable::set(&mut state.tables, (), Some(Arc::new(limits)));
    }
}

/// The operator's options for an import.
pub struct Terms {
    pub name: Option<String>,
    pub domain: Option<String>,
    pub quotas: Quotas,
}

impl Terms {
    /// Returns the state to pack, and the omitted parts. A tailnet that is replaced in `root` keeps its own terms.
    pub fn apply(&self, exported: &State, root: &State) -> Result<(State, Vec<String>), ExportError> {
        // The tailnet would keep its format, and follow rules that some replicas don't have.
        if exported.command_format() > root.command_format() {
            return Err(ExportError::TooNew { export: exported.command_format(), cluster: root.command_format() });
        }
        export::check_ids(exported)?;
        if !root.has_current_rules() && export::history_length(exported) > root.index() {
            return Err(ExportError::HistoryTooLong);
        }
        if let Some(policy) = exported.policy() {
            crate::policy_names::check_count(&policy.text)?;
        }
        let replaced = root.hosted(exported.tailnet_id()).map(AsRef::as_ref);
        let (tailnet, settings) = exported.tailnet().zip(exported.settings()).ok_or(ExportError::NotOneTailnet)?;
        let chosen = self.domain.as_ref().map(|text| text.parse::<DnsName>()).transpose()?;
        let base_domain = match (replaced.map(State::base_domain), chosen) {
            (Some(own), Some(other)) if own != other.as_str() => {
                return Err(ExportError::OtherDomain(own.into()));
            }
            (Some(own), _) => own.into(),
            (None, Some(domain)) => domain.to_string(),
            (None, None) => format!("{}.internal", self.name.as_ref().unwrap_or(&tailnet.name)),
        };
        let quotas = replaced.and_then(State::tailnet).map_or(self.quotas, |tailnet| tailnet.quotas);
        let mut left_out: Vec<_> = operator_settings(exported).cloned().collect();
        left_out.extend((base_domain != settings.base_domain).then(|| format!("the domain {}", settings.base_domain)));
        left_out.extend((quotas != tailnet.quotas).then(|| "the quotas".into()));
        let mut state = without_operator_settings(exported);
        replaced.inspect(|replaced| set_trash_size(&mut state, trash::limits(replaced).max_bytes));
        TailnetTable::set(&mut state.tables, (), Some(Arc::new(Tailnet { quotas, ..tailnet.clone() })));
        SettingsTable::set(
            &mut state.tables,
            (),
            Some(Arc::new(Settings { base_domain, ..Settings::clone(settings) })),
        );
        Ok((state, left_out))
    }
}
