//! Gives a node its normal key expiry back when the notice that shortened it ends without a suspension.

use super::assets::{self, AssetId};
use super::issuance::Issuance;
use crate::apply::Transaction;
use crate::node::apply::set_expiry;
use crate::table::Issuances;
use crate::{Expiry, NodeId, Refused, Role, State, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The rows of the credentials that gave a node access together. Ending the notice of any of them confirms that access.
pub(super) type Grant = BTreeSet<String>;

/// Records that a node's key expires early only because credentials under notice gave it access.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoticeExpiry {
    /// The expiry that the node would otherwise have.
    pub(crate) normal: Option<Time>,
    pub(super) unconfirmed: BTreeSet<Grant>,
}

/// The nodes that expire early, by the credentials that gave them access.
pub struct LimitedNodes(BTreeMap<String, BTreeSet<NodeId>>);

impl LimitedNodes {
    pub fn of(state: &State) -> Self {
        let mut by_row = BTreeMap::<String, BTreeSet<NodeId>>::new();
        for node in state.nodes().filter(|node| !node.is_expired(state.clock())) {
            for row in node.notice_expiry.iter().flat_map(|limit| limit.unconfirmed.iter().flatten()) {
                by_row.entry(row.clone()).or_default().insert(node.id);
            }
        }
        Self(by_row)
    }

    /// Returns the nodes that an admin has to check before adopting a credential.
    pub fn through(&self, credential: &AssetId) -> BTreeSet<NodeId> {
        self.0.get(&credential.row()).cloned().unwrap_or_default()
    }
}

/// Makes the deadline final for the nodes of a credential that no admin has checked. An intruder may have added them.
pub(super) fn keep_deadline(
    txn: &mut Transaction,
    credential: &AssetId,
    checked: &BTreeSet<NodeId>,
) -> Result<(), Refused> {
    let nodes = LimitedNodes::of(txn).through(credential);
    nodes.difference(checked).try_for_each(|id| txn.edit_node(*id, |node| node.notice_expiry = None))
}

/// Follows the notices that this command has ended, and returns the nodes whose expiry it has restored. A node that
/// has already expired must log in again, because its logout or its user's reset would have left no trace.
pub(super) fn lift(txn: &mut Transaction) -> Result<Vec<NodeId>, Refused> {
    let cleared = cleared_rows(txn);
    if cleared.is_empty() {
        return Ok(Vec::new());
    }
    let active = txn.nodes().filter(|node| !node.is_expired(txn.now()));
    let limited: Vec<_> = active.filter_map(|node| Some((node.id, node.notice_expiry.clone()?))).collect();
    let mut lifted = Vec::new();
    for (id, mut limit) in limited {
        limit.unconfirmed.retain(|grant| grant.is_disjoint(&cleared));
        if limit.unconfirmed.is_empty() {
            set_expiry(txn, id, limit.normal.map_or(Expiry::Never, Expiry::At))?;
            lifted.push(id);
        } else {
            txn.edit_node(id, |node| node.notice_expiry = Some(limit))?;
        }
    }
    Ok(lifted)
}

/// Returns the rows of the credentials that this command has freed from a deadline or a suspension.
fn cleared_rows(txn: &Transaction) -> BTreeSet<String> {
    let is_clear = |it: &Issuance| it.notice.is_none() && it.role_limit(txn) == Some(Role::Admin);
    let (mut cleared, mut deleted) = (BTreeSet::new(), BTreeSet::new());
    for row in txn.written_keys::<Issuances>() {
        if txn.record_before::<Issuances>(&row).is_some_and(|old| !is_clear(&old)) {
            match txn.tables.issuances.get(&row) {
                Some(new) => cleared.extend(is_clear(new).then_some(row)),
                None => _ = deleted.insert(row),
            }
        }
    }
    // An issuance is deleted with its credential, but also when the admin socket adopts it.
    if !deleted.is_empty() {
        let remaining = assets::select_by_id(txn, None, &|id: &AssetId| deleted.contains(&id.row()));
        cleared.extend(remaining.iter().map(|asset| asset.id.row()));
    }
    cleared
}
