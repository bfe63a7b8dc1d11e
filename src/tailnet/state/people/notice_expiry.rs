//! Gives a node its normal key expiry back when the notice that shortened it ends without a suspension.

use super::assets::{self, Asset, AssetId};
use super::issuance::{self, Issuance};
use super::suspension::{self, Orphan};
use crate::apply::Transaction;
use crate::node::apply::set_expiry;
use crate::table::Issuances;
#[allow(clippy::disallowed_types, reason = "an operator's credential adds nodes to every tailnet")]
use crate::tailnets::AcrossTailnets;
use crate::trash::{self, Deleted};
use crate::{Done, Expiry, Node, NodeId, Refused, Role, State, Time, UserId, tailnets};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The rows of the credentials that gave a node access together. Ending the notice of any of them confirms that access.
pub(super) type Grant = BTreeSet<String>;

/// Marks a row of the default tailnet in a hosted node's [`Grant`].
pub(super) const OPERATOR: &str = "operator:";

/// Records that a node's key expires early only because credentials under notice gave it access.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoticeExpiry {
    /// The expiry that the node would otherwise have.
    pub(crate) normal: Option<Time>,
    pub(super) unconfirmed: BTreeSet<Grant>,
}

/// The nodes that expire early, with their names, by the credentials that gave them access.
pub struct LimitedNodes(BTreeMap<String, BTreeMap<NodeId, String>>);

impl LimitedNodes {
    pub fn of(state: &State) -> Self {
        let mut all = Self(BTreeMap::new());
        for (node, limit) in limited(state) {
            limit.rows().for_each(|row| all.add(row, node.id, &node.given_name));
        }
        for hosted in state.all_hosted() {
            for (node, limit) in limited(hosted) {
                let name = format!("{} in tailnet {}", node.given_name, hosted.tailnet_name());
                limit.rows().filter_map(|row| row.strip_prefix(OPERATOR)).for_each(|row| all.add(row, node.id, &name));
            }
        }
        all
    }

    fn add(&mut self, row: &str, id: NodeId, name: &str) {
        let names = self.0.entry(row.to_owned()).or_default().entry(id).or_default();
        // Confirming an ID covers it in every tailnet, so no node may hide another.
        *names = if names.is_empty() { name.to_owned() } else { format!("{names} and {name}") };
    }

    /// Returns the nodes that an admin has to check before adopting a credential.
    pub fn through(&self, credential: &AssetId) -> BTreeMap<NodeId, String> {
        self.0.get(&credential.row()).cloned().unwrap_or_default()
    }
}

impl NoticeExpiry {
    fn rows(&self) -> impl Iterator<Item = &String> {
        self.unconfirmed.iter().flatten().collect::<BTreeSet<_>>().into_iter()
    }
}

/// Returns the nodes that can get their normal expiry back. A node that has already expired must log in again, because
/// its logout or its user's reset would have left no trace.
fn limited(state: &State) -> impl Iterator<Item = (&Node, &NoticeExpiry)> {
    let nodes = state.indexes.node_with_notice_expiry.iter().filter_map(move |id| state.node(*id));
    let active = nodes.filter(|node| !node.is_expired(state.clock()));
    active.filter_map(|node| Some((&**node, node.notice_expiry.as_deref()?)))
}

fn depends_on(node: &Node, row: &str) -> bool {
    node.notice_expiry.as_ref().is_some_and(|limit| limit.unconfirmed.iter().any(|grant| grant.contains(row)))
}

/// Returns everything that an admin has to adopt: the credentials, and then the nodes that adopting all of those would
/// not keep. Such a node's own credential may be used up, deleted or already adopted.
pub fn awaiting_adoption(state: &State) -> Vec<Orphan> {
    let credentials = suspension::orphans(state);
    let rows: BTreeSet<String> = credentials.iter().map(|it| it.asset.id.row()).collect();
    let nodes = limited(state).filter(|(_, limit)| limit.unconfirmed.iter().any(|grant| grant.is_disjoint(&rows))).map(
        |(node, _)| Orphan {
            asset: Asset { id: AssetId::Node(node.id), name: node.given_name.clone() },
            reason: "it got access through a credential that needed adoption".into(),
            works_until: node.expiry,
        },
    );
    credentials.into_iter().chain(nodes).collect()
}

/// Returns the earliest time at which something that awaits adoption stops working.
pub fn next_deadline(state: &State) -> Option<Time> {
    // Listing the credentials scans all of them. The timer stops with their last notice, although nodes may remain.
    if suspension::handover_end(state).is_none() && limited(state).next().is_none() {
        return None;
    }
    awaiting_adoption(state).iter().filter_map(|orphan| orphan.works_until).min()
}

/// Restores the normal expiry of a node that an admin has checked. Returns false if the node is not limited.
pub(super) fn adopt_node(txn: &mut Transaction, id: NodeId) -> Result<bool, Refused> {
    let normal = limited(txn).find(|(node, _)| node.id == id).map(|(_, limit)| limit.normal);
    let Some(normal) = normal else { return Ok(false) };
    set_expiry(txn, id, normal.map_or(Expiry::Never, Expiry::At))?;
    Ok(true)
}

/// Confirms the `checked` nodes of an adopted credential, and returns those whose expiry it has restored.
pub(super) fn adopt_nodes(
    txn: &mut Transaction,
    credential: &AssetId,
    checked: &BTreeSet<NodeId>,
) -> Result<Vec<NodeId>, Refused> {
    keep_deadline(txn, credential, checked)?;
    let mut lifted = Vec::new();
    // The credential has inherited the caller's notice, if there is one.
    if issuance::of(txn, credential).is_none_or(|it| is_clear(txn, it)) {
        in_each_tailnet(txn, credential, &mut |txn, row| {
            lifted.extend(confirm(txn, &BTreeSet::from([row.to_owned()]))?);
            Ok(())
        })?;
    }
    Ok(lifted)
}

/// Makes the deadline final for the nodes of a credential that no admin has checked. An intruder may have added them.
pub(super) fn keep_deadline(
    txn: &mut Transaction,
    credential: &AssetId,
    checked: &BTreeSet<NodeId>,
) -> Result<(), Refused> {
    in_each_tailnet(txn, credential, &mut |txn, row| {
        // The admin was not shown the trash. No credential confirms an empty grant, so these need their own adoption.
        trash::decisions::rewrite(txn, &mut |content| {
            let Deleted::Node(deleted) = content else { return None };
            let mut deleted = depends_on(&deleted.node, row).then(|| deleted.clone())?;
            deleted.node.notice_expiry.as_mut()?.unconfirmed = BTreeSet::from([Grant::new()]);
            Some(Deleted::Node(deleted))
        });
        let unchecked = limited(txn).filter(|(node, _)| depends_on(node, row) && !checked.contains(&node.id));
        let ids: Vec<NodeId> = unchecked.map(|(node, _)| node.id).collect();
        ids.into_iter().try_for_each(|id| txn.edit_node(id, |node| node.notice_expiry = None))
    })
}

type Step<'a> = &'a mut dyn FnMut(&mut Transaction, &str) -> Result<(), Refused>;

/// Runs `step` in a credential's own tailnet and in the hosted ones with its nodes, with the row that it has there.
fn in_each_tailnet(txn: &mut Transaction, credential: &AssetId, step: Step) -> Result<(), Refused> {
    step(txn, &credential.row())?;
    let row = format!("{OPERATOR}{}", credential.row());
    let has_nodes = |state: &State| {
        limited(state).any(|(node, _)| depends_on(node, &row))
            || trash::items(state)
                .any(|(_, item)| matches!(&item.content, Deleted::Node(it) if depends_on(&it.node, &row)))
    };
    let ids: Vec<_> = txn.all_tailnets().skip(1).filter(|state| has_nodes(state)).map(State::tailnet_id).collect();
    for id in ids {
        tailnets::apply::within(txn, id, &mut |txn| step(txn, &row).map(|()| Done::Nothing))?;
    }
    Ok(())
}

/// Follows the notices that this command has ended.
pub(super) fn lift(txn: &mut Transaction) -> Result<(), Refused> {
    let cleared = cleared_rows(txn);
    if cleared.is_empty() { Ok(()) } else { confirm(txn, &cleared).map(drop) }
}

/// Confirms the access that the credentials in `rows` gave, and returns the nodes whose expiry it has restored.
fn confirm(txn: &mut Transaction, rows: &BTreeSet<String>) -> Result<Vec<NodeId>, Refused> {
    let nodes: Vec<_> = limited(txn).map(|(node, limit)| (node.id, limit.clone())).collect();
    let mut lifted = Vec::new();
    for (id, mut limit) in nodes {
        limit.unconfirmed.retain(|grant| grant.is_disjoint(rows));
        if limit.unconfirmed.is_empty() {
            set_expiry(txn, id, limit.normal.map_or(Expiry::Never, Expiry::At))?;
            lifted.push(id);
        } else {
            txn.edit_node(id, |node| node.notice_expiry = Some(Box::new(limit)))?;
        }
    }
    Ok(lifted)
}

fn is_clear(state: &State, issuance: &Issuance) -> bool {
    issuance.notice.is_none() && issuance.role_limit(state) == Some(Role::Admin)
}

/// Returns the rows of the credentials that this command has freed from a deadline or a suspension.
fn cleared_rows(txn: &Transaction) -> BTreeSet<String> {
    let (mut cleared, mut deleted) = (BTreeSet::new(), BTreeSet::new());
    for row in txn.written_keys::<Issuances>() {
        if txn.record_before::<Issuances>(&row).is_some_and(|old| !is_clear(txn, &old)) {
            match txn.tables.issuances.get(&row) {
                Some(new) => cleared.extend(is_clear(txn, new).then_some(row)),
                None => _ = deleted.insert(row),
            }
        }
    }
    // An issuance is deleted with its credential, but also when the admin socket adopts it.
    if !deleted.is_empty() {
        let remaining = assets::select_by_id(txn, None, &|id: &AssetId| deleted.contains(&id.row()));
        cleared.extend(remaining.iter().map(|asset| asset.id.row()));
    }
    // Restoring the rights of a user who left before the upgrade does not change any issuance record.
    let has_returned = |user: &UserId| {
        let (old, new) = suspension::rights(txn, *user);
        new > old
    };
    let returned: BTreeSet<UserId> = txn.touched_users().into_iter().filter(has_returned).collect();
    if !returned.is_empty() {
        let freed =
            txn.tables.issuances.iter().filter(|(_, it)| !it.excused.is_disjoint(&returned) && is_clear(txn, it));
        cleared.extend(freed.map(|(row, _)| row.clone()));
    }
    cleared
}
