//! The names and domains that tailnets have given up. Machines keep the login address that they were set up with, so it
//! must never lead them to another customer.

#[allow(clippy::disallowed_types, reason = "implements tailnets")]
use super::AcrossTailnets;
use crate::apply::Transaction;
use crate::table::LoginNames;
use crate::{Refused, State, TailnetConflict, TailnetId, Time};
use serde::{Deserialize, Serialize};

/// The maximum number of names, which take a few megabytes.
const MAX_NAMES: usize = 50_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LoginName {
    tailnet: TailnetId,
    released: Time,
}

/// Returns the tailnet that has given up a name, even if it was purged.
fn former_holder(root: &State, name: &str) -> Option<TailnetId> {
    root.tables.login_names.get(&name.to_ascii_lowercase()).map(|it| it.tailnet)
}

fn is_live(root: &State, id: TailnetId) -> bool {
    root.hosted(id).is_some_and(|state| state.purge_time().is_none())
}

/// See [`AcrossTailnets::find_for_login`].
pub(super) fn find(root: &State, text: &str) -> Option<TailnetId> {
    match (former_holder(root, text), root.find_tailnet(text)) {
        (None, current) => current,
        (Some(former), None) => Some(former).filter(|id| is_live(root, *id)),
        (Some(_), Some(_)) => None,
    }
}

/// Returns true if the name was a deleted tailnet's. Refuses one that a renamed tailnet's machines still use.
pub(super) fn is_reused(root: &State, id: TailnetId, name: &str) -> Result<bool, Refused> {
    let is_kept = root.hosted(id).is_some_and(|state| state.tailnet_name() == name);
    match former_holder(root, name).filter(|former| *former != id) {
        Some(former) if is_live(root, former) && !is_kept => Err(TailnetConflict::FormerName(name.into()).into()),
        former => Ok(former.is_some()),
    }
}

fn names(state: Option<&State>) -> Vec<String> {
    let live = state.filter(|state| state.purge_time().is_none());
    live.map(|state| vec![state.tailnet_name().into(), state.base_domain().into()]).unwrap_or_default()
}

fn has_had_nodes(state: &State) -> bool {
    state.tables.counters.get(&()).is_some_and(|last| last.nodes > state.tailnet_id().id_base())
}

/// Follows a change to a tailnet's name, domain or existence.
pub(super) fn follow(root: &mut Transaction, id: TailnetId, before: Option<&State>) {
    if !root.has_current_rules() {
        return;
    }
    let (old, new) = (names(before), names(root.hosted(id).map(AsRef::as_ref)));
    for name in new.iter().filter(|name| !old.contains(name)) {
        if former_holder(root, name) == Some(id) {
            root.delete::<LoginNames>(name);
        }
    }
    if !new.is_empty() || before.is_some_and(has_had_nodes) {
        old.into_iter().filter(|name| !new.contains(name)).for_each(|name| remember(root, id, name));
    }
}

/// Remembers the names of the tailnets that an earlier release has moved to the trash.
pub(crate) fn convert(root: &mut Transaction) {
    let deleted = root.all_hosted().filter(|state| state.purge_time().is_some() && has_had_nodes(state));
    for state in deleted.cloned().collect::<Vec<_>>() {
        for name in [state.tailnet_name(), state.base_domain()] {
            if root.find_tailnet(name).is_none() {
                remember(root, state.tailnet_id(), name.into());
            }
        }
    }
}

fn remember(root: &mut Transaction, tailnet: TailnetId, name: String) {
    if former_holder(root, &name).is_none() {
        root.put::<LoginNames>(name, LoginName { tailnet, released: root.now() });
    }
    let all = &root.tables.login_names;
    if all.len() > MAX_NAMES
        && let Some(oldest) = all.iter().min_by_key(|(_, it)| it.released).map(|(name, _)| name.clone())
    {
        root.delete::<LoginNames>(&oldest);
    }
}
