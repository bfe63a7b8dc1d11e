//! The last holders of names that others still trust: tagged nodes, whose names appear in ID tokens and certificates,
//! the targets of CNAME records, services, public nodes, and the hosts in the policy.

use crate::apply::Transaction;
use crate::index::Indexes;
use crate::table::FormerNames;
use crate::{Node, NodeConflict, Owner, Service, State, dns, policy_names};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FormerName {
    pub owner: Owner,
    /// False for ephemeral and personal nodes, whose names are forgotten first.
    pub is_lasting: bool,
    /// The log index at which the name was released.
    pub index: u64,
    /// Whether the name is withheld from all other owners, and not only from users.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_exclusive: bool,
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

    /// Returns true if a node would inherit the trust in a name's last holder.
    pub(crate) fn is_name_withheld(&self, name: &str, owner: &Owner) -> bool {
        self.tables.former_names.get(name).is_some_and(|former| match (&former.owner, owner) {
            (Owner::Tags(_), Owner::User(_)) => true,
            _ => former.is_exclusive && !self.is_former_holder(name, owner),
        })
    }

    /// Returns the refusal of a name that is withheld.
    pub(crate) fn withheld_name(&self, name: &str) -> NodeConflict {
        match self.tables.former_names.get(name).is_some_and(|former| former.is_exclusive) {
            true => NodeConflict::TrustedName(name.into()),
            false => NodeConflict::WithheldName(name.into()),
        }
    }
}

/// The maximum number of names, which take about two megabytes.
const MAX_NAMES: usize = 10_000;

pub(crate) fn remember(txn: &mut Transaction, node: &Node) {
    let is_target = || dns::apply::is_only_target(txn, &node.given_name);
    let is_public = txn.is_funnel_enabled() && node.hostinfo.runs_funnel();
    let is_host = || node.addresses().any(|address| policy_names::holds_address(txn, address));
    let is_exclusive = txn.has_current_rules() && (is_public || is_host());
    if matches!(node.owner, Owner::User(_)) && !is_target() && !is_exclusive {
        return txn.delete::<FormerNames>(&node.given_name);
    }
    // A member can rename a node any number of times, which must not push out the names of servers.
    let is_lasting = is_target() || !node.ephemeral && matches!(node.owner, Owner::Tags(_));
    let owner = node.owner.clone();
    store(txn, &node.given_name, FormerName { owner, is_lasting, index: txn.serial(), is_exclusive });
}

/// Keeps a node from getting the traffic and the certificate of a service that was deleted or renamed.
pub(crate) fn remember_service(txn: &mut Transaction, service: &Service) {
    if txn.has_current_rules() {
        let (owner, index) = (Owner::Tags(service.spec.tags.iter().cloned().collect()), txn.serial());
        store(txn, service.name.label(), FormerName { owner, is_lasting: true, index, is_exclusive: true });
    }
}

fn store(txn: &mut Transaction, name: &str, former: FormerName) {
    txn.put::<FormerNames>(name.into(), former);
    if txn.tables.former_names.len() > MAX_NAMES
        && let Some((.., oldest)) = txn.indexes.former_name_age.get_min().cloned()
    {
        txn.delete::<FormerNames>(&oldest);
    }
}
