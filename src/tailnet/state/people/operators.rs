//! Suspends the credentials that a cluster operator has created in hosted tailnets when that person loses their rights.
//!
//! A hosted tailnet cannot read the default tailnet's users, so each change to an operator is copied to the issuances.

use super::assets::{self, Asset, AssetId};
use super::issuance::{self, Issuance};
use super::suspension;
use crate::apply::Transaction;
use crate::credential::console;
use crate::table::Issuances;
#[allow(clippy::disallowed_types, reason = "operators act in every tailnet")]
use crate::tailnets::AcrossTailnets;
use crate::{Credential, Done, Role, State, UserId, tailnets};
use std::collections::BTreeSet;

/// Returns the people behind a credential of the default tailnet.
pub(crate) fn behind(root: &State, credential: Option<&Credential>) -> BTreeSet<UserId> {
    Issuance::by_credential(root, credential.filter(|_| root.has_current_rules())).0.people
}

/// Records the operators who were shown the secret of a new tailnet's OAuth client.
pub(crate) fn record(txn: &mut Transaction, client: &str, operators: &BTreeSet<UserId>) {
    issuance::edit(txn, &AssetId::client(client), |issuance| issuance.operators.extend(operators));
}

/// Returns the hosted tailnets with credentials whose secrets an operator may know.
pub fn tailnets_of(root: &State, user: UserId) -> impl Iterator<Item = &State> {
    let is_known = move |state: &&State| state.tables.issuances.values().any(|it| it.operators.contains(&user));
    root.all_tailnets().skip(1).filter(is_known)
}

pub(super) fn follow_user(root: &mut Transaction, user: UserId) {
    let (old, new) = suspension::rights(root, user);
    if new < old {
        suspend(root, user);
    } else if new > old && new == Some(Role::Admin) {
        edit(root, user, &|issuance| _ = issuance.former_operators.remove(&user));
    }
}

pub(super) fn suspend(root: &mut Transaction, user: UserId) {
    edit(root, user, &|issuance| _ = issuance.former_operators.insert(user));
}

pub(super) fn after_reset(root: &mut Transaction, user: UserId) {
    edit(root, user, &|issuance| issuance.is_exposed = true);
}

pub(super) fn follow_merge(root: &mut Transaction, from: UserId, into: UserId) {
    edit(root, from, &|issuance| {
        for users in [&mut issuance.operators, &mut issuance.former_operators] {
            if users.remove(&from) {
                users.insert(into);
            }
        }
    });
}

/// Changes an operator's issuances in all hosted tailnets, and revokes the blocked links, which cannot be adopted.
fn edit(root: &mut Transaction, user: UserId, change: &dyn Fn(&mut Issuance)) {
    let ids: Vec<_> = tailnets_of(root, user).map(State::tailnet_id).collect();
    for id in ids {
        // A refusal in one tailnet must not keep the operator from being disabled.
        _ = tailnets::apply::within(root, id, &mut |txn| {
            for (row, stored) in txn.tables.issuances.clone().iter().filter(|(_, it)| it.operators.contains(&user)) {
                let mut issuance = Issuance::clone(stored);
                change(&mut issuance);
                txn.put::<Issuances>(row.clone(), issuance);
            }
            for Asset { id: asset, .. } in assets::select(txn, None, &Issuance::is_blocked) {
                match asset {
                    AssetId::Invitation(_) => _ = asset.revoke(txn)?,
                    AssetId::Share(share) => _ = AssetId::ShareLink(share).revoke(txn)?,
                    _ => {}
                }
            }
            console::end_invalid(txn);
            Ok(Done::Nothing)
        });
    }
}
