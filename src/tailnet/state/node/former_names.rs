//! The last holders of names that others still trust: tagged nodes, whose names appear in ID tokens and certificates,
//! and the targets of CNAME records.

use crate::apply::Transaction;
use crate::index::Indexes;
use crate::table::FormerNames;
use crate::{Node, Owner, State, dns};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FormerName {
    pub owner: Owner,
    /// False for ephemeral nodes, whose names are forgotten first.
    pub is_lasting: bool,
    /// The log index at which the name was released.
    pub index: u64,
}

pub(crate) fn reindex(ix: &mut Indexes, name: &str, old: Option<&FormerName>, new: Option<&FormerName>) {
    let rank = |former: &FormerName| (former.is_lasting, former.index, name.to_owned());
    if let Some(old) = old {
        ix.former_name_age.remove(&rank(old));
    }
    ix.former_name_age.extend(new.map(rank));
}

impl State {
    /// Returns true if the last holder of a name had the same user or a tag in common.
    pub(crate) fn is_former_holder(&self, name: &str, owner: &Owner) -> bool {
        self.tables.former_names.get(name).is_some_and(|former| match (&former.owner, owner) {
            (Owner::Tags(before), Owner::Tags(now)) => !before.is_disjoint(now),
            (before, now) => before == now,
        })
    }

    /// Returns true if a personal node would inherit the name of a tagged node.
    pub(crate) fn is_name_withheld(&self, name: &str, owner: &Owner) -> bool {
        matches!(owner, Owner::User(_))
            && self.tables.former_names.get(name).is_some_and(|former| matches!(former.owner, Owner::Tags(_)))
    }
}

/// The maximum number of names, which take about two megabytes.
const MAX_NAMES: usize = 10_000;

pub(crate) fn remember(txn: &mut Transaction, node: &Node) {
    let is_target = || dns::apply::is_only_target(txn, &node.given_name);
    if matches!(node.owner, Owner::User(_)) && !is_target() {
        return txn.delete::<FormerNames>(&node.given_name);
    }
    let former =
        FormerName { owner: node.owner.clone(), is_lasting: !node.ephemeral || is_target(), index: txn.serial() };
    txn.put::<FormerNames>(node.given_name.clone(), former);
    if txn.tables.former_names.len() > MAX_NAMES
        && let Some((.., oldest)) = txn.indexes.former_name_age.get_min().cloned()
    {
        txn.delete::<FormerNames>(&oldest);
    }
}
