//! Suspends the credentials that a cluster operator has created in hosted tailnets when that person loses their rights,
//! or when the credential that they used is revoked.
//!
//! A hosted tailnet cannot read the default tailnet's users, so each change to an operator is copied to the issuances.

use super::assets::{self, Asset, AssetId};
use super::issuance::{self, Issuance};
use super::notice::{self, Doubt, Notice};
use super::{chain, departures, mail_server, notice_expiry, suspension, unknown_creators};
use crate::apply::Transaction;
use crate::credential::console;
use crate::table::Issuances;
#[allow(clippy::disallowed_types, reason = "operators act in every tailnet")]
use crate::tailnets::AcrossTailnets;
use crate::{Actor, Credential, Done, Outcome, Refused, Role, State, Time, UserId, tailnets};
use std::collections::BTreeSet;

/// The people behind a credential of the default tailnet, and the rows of its chain.
#[derive(Clone, Default)]
pub(crate) struct Operators {
    people: BTreeSet<UserId>,
    issuers: Vec<String>,
    /// Set if the credential only works until a deadline, which its descendants must not outlast.
    notice: Option<Notice>,
}

impl Operators {
    pub(super) fn add_to(&self, issuance: &mut Issuance) {
        issuance.operators.extend(&self.people);
        issuance.operator_issuers.extend(self.issuers.iter().cloned());
        issuance.notice = issuance.notice.or(self.notice);
    }
}

pub(crate) fn behind(root: &State, credential: Option<&Credential>) -> Operators {
    let (issuance, _) = Issuance::by_credential(root, credential.filter(|_| root.has_current_rules()));
    let has_leaver = issuance.excused.iter().any(|user| issuance.role_allowed_by(root, *user) != Some(Role::Admin));
    let ends = [issuance.notice.and_then(|it| it.end), suspension::handover_end(root).filter(|_| has_leaver)];
    let notice = ends.into_iter().flatten().min().map(|end| Notice::until(end, Doubt::UnknownOperator));
    Operators { people: issuance.people, issuers: issuance.issuers, notice }
}

/// Records the operators who were shown the secret of a new tailnet's OAuth client.
pub(crate) fn record(txn: &mut Transaction, client: &str, operators: &Operators) {
    issuance::edit(txn, &AssetId::client(client), |issuance| operators.add_to(issuance));
    notice::schedule(txn);
}

/// Forgets the operators in an export, because their IDs mean other users and keys in another cluster. Nothing
/// then follows the rights of those people, so their credentials get notice.
pub(crate) fn forget(txn: &mut Transaction) {
    // The mail server is an operator's setting, which an import leaves behind.
    issuance::store(txn, &AssetId::MailServer, Issuance::default());
    for (row, stored) in txn.tables.issuances.clone().iter() {
        let (operators, departed_operators, operator_issuers) = Default::default();
        let mut issuance = Issuance { operators, departed_operators, operator_issuers, ..Issuance::clone(stored) };
        if !stored.departed_operators.is_empty() {
            // No operator of this cluster can end that notice by returning.
            issuance.notice = stored.notice.map(|it| Notice { doubt: Doubt::UnknownOperator, ..it });
        }
        if issuance != **stored {
            txn.put::<Issuances>(row.clone(), issuance);
        }
        if !stored.operators.is_empty() {
            notice::give(txn, row, Doubt::UnknownOperator);
        }
    }
}

/// Finds the operators behind the credentials of earlier releases in the hosted tailnets' audit logs, and gives
/// notice to the secrets that a former operator may know.
pub(crate) fn recover(root: &mut Transaction) {
    if !root.has_hosted() {
        return;
    }
    let default = State::clone(root);
    let leavers = departures::all(&default);
    let is_operator =
        |id: &UserId| default.user(*id).is_some_and(|it| !it.is_disabled() && it.access.role == Role::Admin);
    tailnets::apply::for_each(root, &mut |txn| {
        for (id, record) in chain::creations(txn) {
            let Some(Actor::Operator(actor)) = &record.actor else { continue };
            let creator = actor.strip_prefix("cluster operator ").and_then(|it| chain::inherited_from(&default, it));
            let Some(creator) = creator.filter(|_| suspension::is_adoptable(txn, &id)) else { continue };
            let has_left = creator.notice.is_some() || !creator.people.iter().all(is_operator);
            let operators = Operators { people: creator.people, issuers: creator.issuers, notice: None };
            for row in chain::rows(txn, &id) {
                issuance::edit_row(txn, &row, |issuance| operators.add_to(issuance));
                if has_left {
                    notice::give(txn, &row, Doubt::UnknownOperator);
                }
            }
        }
        unknown_creators::follow_departures(txn, &leavers, Doubt::DepartedOperator, |issuance, operator| {
            issuance.departed_operators.insert(operator);
        });
        Ok(Done::Nothing)
    });
}

/// Keeps an export from undoing the suspension of operators' credentials.
pub(crate) fn keep_suspensions(txn: &mut Transaction, replaced: &State) -> Outcome {
    // The mail settings are those of the replaced tailnet, not of the export.
    let mail = issuance::of(replaced, &AssetId::MailServer);
    let mut has_changed = mail != issuance::of(txn, &AssetId::MailServer);
    if has_changed {
        issuance::store(txn, &AssetId::MailServer, mail.cloned().unwrap_or_default());
    }
    let is_operators = |it: &Issuance| !it.operators.is_empty() || !it.operator_issuers.is_empty();
    for (row, stored) in txn.tables.issuances.clone().iter().filter(|(_, it)| is_operators(it)) {
        let mut issuance = Issuance::clone(stored);
        match replaced.tables.issuances.get(row) {
            Some(current)
                if current.operators == stored.operators && current.operator_issuers == stored.operator_issuers =>
            {
                issuance.former_operators.clone_from(&current.former_operators);
                issuance.is_exposed |= current.is_exposed;
                issuance.notice = current.notice.or(issuance.notice);
            }
            // The credential was deleted or adopted since, so nothing has tracked the operators of its former secret.
            _ => issuance.is_exposed = true,
        }
        if issuance != **stored {
            txn.put::<Issuances>(row.clone(), issuance);
            has_changed = true;
        }
    }
    if replaced.tables.issuances.values().any(|it| !it.departed_operators.is_empty()) {
        unknown_creators::close_socket_sessions(txn);
    }
    let has_leaver = |it: &Issuance| {
        !it.departed_operators.is_empty()
            || it.notice.is_some_and(|notice| matches!(notice.doubt, Doubt::UnknownCreator | Doubt::Revived))
    };
    for row in unknown_creators::doubtful_rows(txn) {
        if let Some(current) = replaced.tables.issuances.get(&row).filter(|it| has_leaver(it)) {
            issuance::edit_row(txn, &row, |issuance| {
                issuance.departed_operators.clone_from(&current.departed_operators);
                issuance.possible_creators.extend(&current.possible_creators);
                issuance.notice = current.notice.or(issuance.notice);
            });
            has_changed = true;
        }
    }
    if txn.has_current_rules() {
        suspect_revived(txn, replaced)?;
    }
    notice::schedule(txn);
    if has_changed { end_blocked(txn) } else { Ok(Done::Nothing) }
}

/// Gives notice to the ownerless secrets that have ended since an export, because nothing has tracked who left in the
/// meantime. Revokes the invitations for admins among them.
fn suspect_revived(txn: &mut Transaction, replaced: &State) -> Result<(), Refused> {
    let state: &State = txn;
    let mut revived = &unknown_creators::doubtful_rows(state) - &unknown_creators::doubtful_rows(replaced);
    let secrets = unknown_creators::doubtful(state).into_iter();
    revived.extend(secrets.filter(|it| !it.id.has_same_secret([state, replaced])).map(|it| it.id.row()));
    for row in &revived {
        notice::give(txn, row, Doubt::Revived);
    }
    let open = assets::links_without_creator(replaced);
    for link in assets::admin_links(txn, None) {
        if open.iter().all(|other| other.id != link.id) {
            link.id.revoke(txn)?;
        }
    }
    Ok(())
}

/// Applies the departures of operators since an export to a tailnet that was not in the cluster at the time.
pub(crate) fn suspect_since(txn: &mut Transaction, root: &State, exported: Time) {
    if !txn.has_current_rules() {
        return;
    }
    for (operator, _) in departures::all(root).into_iter().filter(|(_, left)| exported <= *left) {
        suspect_in_hosted(txn, operator, &BTreeSet::new());
    }
}

/// Returns the hosted tailnets with credentials whose secrets an operator may know.
pub fn tailnets_of(root: &State, user: UserId) -> impl Iterator<Item = &State> {
    tailnets_with(root, move |it| it.operators.contains(&user))
}

/// Returns the names of the hosted tailnets with credentials that stop because an operator has left.
pub(super) fn affected_tailnets(root: &State, user: UserId) -> Vec<String> {
    let matches = |it: &Issuance| it.operators.contains(&user) || it.departed_operators.contains(&user);
    let affected = tailnets_with(root, matches).filter(|state| !assets::select(state, None, &matches).is_empty());
    affected.filter_map(|state| Some(state.tailnet()?.name.clone())).collect()
}

/// Returns the names of the hosted tailnets with credentials that stop when any operator leaves.
pub(super) fn tailnets_with_unknown_creators(root: &State) -> Vec<String> {
    let is_affected =
        |state: &&State| !unknown_creators::doubtful(state).is_empty() || !assets::admin_links(state, None).is_empty();
    root.all_tailnets().skip(1).filter(is_affected).filter_map(|state| Some(state.tailnet()?.name.clone())).collect()
}

/// Returns the hosted tailnets with credentials that were created with one of the default tailnet, directly or not.
pub fn tailnets_below<'s>(root: &'s State, id: &AssetId) -> Vec<&'s State> {
    let rows = chain::rows(root, id);
    tailnets_with(root, |it| !it.operator_issuers.is_disjoint(&rows)).collect()
}

fn tailnets_with(root: &State, matches: impl Fn(&Issuance) -> bool) -> impl Iterator<Item = &State> {
    root.all_tailnets().skip(1).filter(move |state| state.tables.issuances.values().any(|it| matches(it)))
}

/// Suspends the credentials that were created with the `revoked` rows. Deleting them would cost a tenant their settings.
pub(super) fn after_revocation(root: &mut Transaction, revoked: &BTreeSet<String>, spared: &BTreeSet<String>) {
    let matches = |it: &Issuance| !it.operator_issuers.is_disjoint(revoked) && it.operator_issuers.is_disjoint(spared);
    edit_where(root, &matches, &|_, issuance| issuance.is_exposed = true);
}

/// Gives notice to the credentials that were created with those in `rows`.
pub(super) fn give_notice(root: &mut Transaction, rows: &BTreeSet<String>) {
    let notice = Notice::until(root.now() + suspension::HANDOVER, Doubt::UnknownOperator);
    let matches = |it: &Issuance| it.notice.is_none() && !it.operator_issuers.is_disjoint(rows);
    edit_where(root, &matches, &|_, issuance| issuance.notice = Some(notice));
}

/// Undoes [`give_notice`].
pub(super) fn end_notice(root: &mut Transaction, rows: &BTreeSet<String>) {
    let matches = |it: &Issuance| {
        it.notice.is_some_and(|notice| notice.doubt == Doubt::UnknownOperator) && !it.operator_issuers.is_disjoint(rows)
    };
    edit_where(root, &matches, &|state, issuance| notice::withdraw(state, issuance, Doubt::UnknownOperator));
}

/// Gives notice to the hosted tailnets' secrets that depend on no person, and closes the admin socket's sessions there.
/// Secrets that were created with the default tailnet's `spared` rows are left out.
pub(super) fn suspect(root: &mut Transaction, operator: UserId, spared: &BTreeSet<String>) {
    let is_affected = |state: &&State| {
        !unknown_creators::doubtful_rows(state).is_empty() || !assets::admin_links(state, None).is_empty()
    };
    let ids: Vec<_> = root.all_tailnets().skip(1).filter(is_affected).map(State::tailnet_id).collect();
    for id in ids {
        _ = tailnets::apply::within(root, id, &mut |txn| {
            suspect_in_hosted(txn, operator, spared);
            Ok(Done::Nothing)
        });
    }
}

fn suspect_in_hosted(txn: &mut Transaction, operator: UserId, spared: &BTreeSet<String>) {
    let is_spared = |state: &State, row: &str| {
        state.tables.issuances.get(row).is_some_and(|it| !it.operator_issuers.is_disjoint(spared))
    };
    unknown_creators::close_socket_sessions(txn);
    unknown_creators::revoke_admin_links(txn, operator, &is_spared);
    for row in unknown_creators::doubtful_rows(txn) {
        if !is_spared(txn, &row) {
            issuance::edit_row(txn, &row, |it| _ = it.departed_operators.insert(operator));
            notice::give(txn, &row, Doubt::DepartedOperator);
        }
    }
}

/// Ends the notices of [`suspect`] that wait for no other operator.
pub(super) fn after_return(root: &mut Transaction, operator: UserId) {
    edit_where(root, &|it| it.departed_operators.contains(&operator), &|state, issuance| {
        issuance.departed_operators.remove(&operator);
        notice::withdraw(state, issuance, Doubt::DepartedOperator);
    });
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
    let matches = |it: &Issuance| it.operators.contains(&from) || it.departed_operators.contains(&from);
    edit_where(root, &matches, &|_, issuance| {
        for users in [&mut issuance.operators, &mut issuance.former_operators, &mut issuance.departed_operators] {
            if users.remove(&from) {
                users.insert(into);
            }
        }
    });
}

fn edit(root: &mut Transaction, user: UserId, change: &dyn Fn(&mut Issuance)) {
    edit_where(root, &|it| it.operators.contains(&user), &|_, issuance| change(issuance));
}

/// Changes the matching issuances in all hosted tailnets.
fn edit_where(root: &mut Transaction, matches: &dyn Fn(&Issuance) -> bool, change: &dyn Fn(&State, &mut Issuance)) {
    let ids: Vec<_> = tailnets_with(root, matches).map(State::tailnet_id).collect();
    for id in ids {
        // A refusal in one tailnet must not keep the operator from being disabled.
        _ = tailnets::apply::within(root, id, &mut |txn| {
            for (row, stored) in txn.tables.issuances.clone().iter().filter(|(_, it)| matches(it)) {
                let mut issuance = Issuance::clone(stored);
                change(txn, &mut issuance);
                txn.put::<Issuances>(row.clone(), issuance);
            }
            notice::schedule(txn);
            notice::unschedule(txn);
            notice_expiry::lift(txn)?;
            end_blocked(txn)
        });
    }
}

/// Revokes the blocked links, which cannot be adopted, and closes the blocked sessions.
pub(super) fn end_blocked(txn: &mut Transaction) -> Outcome {
    for Asset { id: asset, .. } in assets::select(txn, None, &Issuance::is_blocked) {
        match asset {
            AssetId::Invitation(_) => _ = asset.revoke(txn)?,
            AssetId::Share(share) => _ = AssetId::ShareLink(share).revoke(txn)?,
            _ => {}
        }
    }
    mail_server::reconcile(txn);
    console::end_invalid(txn);
    Ok(Done::Nothing)
}
