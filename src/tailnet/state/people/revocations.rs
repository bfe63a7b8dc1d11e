//! Keeps an import from giving back access that the replaced tailnet had taken away.
//!
//! An import also undoes mistakes and attacks, so an admin can adopt these credentials, and enable these users. A
//! deleted user therefore comes back disabled.

use super::access::RequestStatus;
use super::admission::{self, Exclusion};
use super::assets::{self, AssetId};
use super::issuance::{self, Issuance};
use super::local_user::{self, Roles};
use super::notice::{Doubt, Notice};
use super::{Person, accounts, directory, edit_person, find, guests, operators, person};
use crate::apply::Transaction;
use crate::table::{Accounts, DirectoryGroups, DirectoryUsers};
use crate::{AuditRecord, Outcome, Refused, Role, State, User, UserId, may_revoke, user};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Marks the audit entry of an import that has kept revocations, whose own entries it has discarded.
pub(crate) const KEPT_NOTE: &str = ", with later revocations";

/// Returns true if `replaced` may have revocations that the export lacks. That is not so for the copy that a tailnet left
/// behind when it moved, unless someone has changed people or credentials there since.
pub(crate) fn may_be_missing(exported: &State, replaced: &State) -> bool {
    let is_exported = |entry: AuditRecord| {
        // An import in format 12 renumbers the entries.
        let earlier = exported.audit_before(None, Some(entry.time + Duration::from_millis(1)));
        earlier
            .take_while(|it| it.time == entry.time)
            .any(|it| it.action == entry.action && it.subject == entry.subject)
    };
    let is_import = |action: &str| action == "tailnet.import";
    let last = replaced
        .audit_of_actions(|action| is_kept(action) || is_import(action))
        .find(|entry| !is_import(&entry.action) || entry.detail.ends_with(KEPT_NOTE));
    exported.clock() <= replaced.clock() || !last.is_none_or(is_exported) || has_used_secret_of(replaced, exported)
}

/// Returns true if `replaced` has used up an auth key or a recovery code that still works in the export.
fn has_used_secret_of(replaced: &State, exported: &State) -> bool {
    let mut used_keys = replaced.pre_auth_keys().filter(|key| key.used && !key.reusable);
    used_keys.any(|key| exported.pre_auth_key(key.id).is_some_and(|it| it.prefix == key.prefix && !it.used))
        || accounts::all(replaced)
            .any(|(user, account)| accounts::get(exported, user.id).is_some_and(|it| account.has_used_code_of(it)))
}

/// Returns true for the revocations that [`keep`] repeats, except those that happen in every copy at a deadline.
fn is_kept(action: &str) -> bool {
    const PEOPLE: [&str; 6] = ["access", "account", "invitation", "scim", "share", "user"];
    const CREDENTIALS: [&str; 9] = [
        "apikey",
        "apptoken",
        "console",
        "credential",
        "federatedidentity",
        "logstream",
        "oauthclient",
        "preauthkey",
        "webhook",
    ];
    let resource = action.split('.').next().unwrap_or_default();
    (PEOPLE.contains(&resource) || CREDENTIALS.contains(&resource))
        // Creating an account uses up its invitation.
        && (may_revoke(action) || action == "account.create")
        && !matches!(action, "access.expire" | "user.lapse")
}

/// Repeats the revocations of `replaced`, which is a later state or another copy of the imported tailnet.
pub(crate) fn keep(txn: &mut Transaction, replaced: &State) -> Outcome {
    // Disabling an inviter would hide their invitations, so the credentials come first.
    for id in ended_credentials(txn, replaced) {
        if id.is_link() || matches!(id, AssetId::AppToken(_) | AssetId::Session(_)) {
            id.revoke(txn)?;
        } else {
            let notice = Notice { doubt: Doubt::Revived, end: None, passed_end: None };
            issuance::edit_row(txn, &id.row(), |it| it.notice = Some(notice));
        }
    }
    for (row, latest) in replaced.tables.issuances.iter().filter(|(_, it)| !it.demoted.is_empty()) {
        if txn.tables.issuances.get(row).is_some() {
            issuance::edit_row(txn, row, |it| it.demoted.extend(latest.demoted.intersection(&it.people)));
        }
    }
    keep_directory_groups(txn, replaced);
    let trash: BTreeMap<_, _> = directory::deleted::all(replaced).map(|(_, it, _)| (it.user.id, it)).collect();
    // Two copies of a tailnet can each have added users. `replaced` has decided nothing about those of the other one.
    let last_id = replaced.tables.counters.get(&()).map_or(0, |counters| counters.users);
    for (id, created) in txn.users().map(|it| (it.id, it.created)).collect::<Vec<_>>() {
        if id.0 > last_id && replaced.user(id).is_none() {
            continue;
        }
        let current = replaced.user(id).filter(|it| it.created == created);
        let (mut latest, limits) = match (current, trash.get(&id).filter(|it| it.user.created == created)) {
            (Some(current), _) => (User::clone(current), person(replaced, id)),
            (None, Some(deleted)) => (deleted.user.clone(), deleted.person.clone().unwrap_or_default()),
            (None, None) => (find(txn, id)?, person(txn, id)),
        };
        latest.suspended |= current.is_none();
        keep_sign_in_methods(txn, current.and_then(|_| accounts::get(replaced, id)), &latest)?;
        keep_limits(txn, &latest, &limits)?;
        keep_disabled(txn, replaced, &latest)?;
    }
    operators::end_blocked(txn)
}

/// Describes each user whose access differs between an export and the tailnet that its import has produced.
pub fn held_back(exported: &State, imported: &State) -> Vec<String> {
    describe_users(exported, imported, "keeps the newer sign-in methods")
}

/// Describes the access and the credentials that a tailnet has lost because an import replaced it.
pub fn overwritten(replaced: &State, imported: &State) -> Vec<String> {
    let mut lines = describe_users(replaced, imported, "now has the export's password, second factor and passkeys");
    let lost = ended_credentials(replaced, imported).into_iter();
    let lost = lost.filter(|id| !id.is_link() && !matches!(id, AssetId::Session(_)));
    lines.extend(lost.map(|id| format!("{id}: no longer works")));
    lines
}

/// Describes the access that each user has in `source`, but not in `imported`.
fn describe_users(source: &State, imported: &State, other_methods: &str) -> Vec<String> {
    let methods = |state: &State, id: UserId| {
        accounts::get(state, id).map(|it| {
            let passkeys: Vec<String> = it.passkeys.iter().map(|key| key.id.clone()).collect();
            (it.password.clone(), it.totp.as_ref().map(|totp| totp.secret.clone()), passkeys)
        })
    };
    let describe = |old: &User| {
        let id = old.id;
        // Two copies of a tailnet can give the same ID to different users.
        let Some(new) = imported.user(id).filter(|it| it.created == old.created) else {
            return Some(format!("{}: removed, because the export does not have this user", old.name));
        };
        let (before, after) = (person(source, id), person(imported, id));
        let (old_methods, new_methods) = (methods(source, id), methods(imported, id));
        let lost: Vec<&str> = old.access.groups.difference(&new.access.groups).map(String::as_str).collect();
        let link =
            if new.provider_id.is_empty() { "not linked to the identity provider" } else { "linked to another login" };
        let parts = [
            (new.is_disabled() && !old.is_disabled()).then(|| "disabled".to_owned()),
            (new.access.role < old.access.role).then(|| describe_role(imported, new, old.access.role)),
            (after.is_guest && !before.is_guest).then(|| "only a guest".to_owned()),
            (!lost.is_empty()).then(|| format!("not in {}", lost.join(", "))),
            after.end.filter(|_| after.end != before.end).map(|end| format!("access ends at {end}")),
            (new.provider_id != old.provider_id).then(|| link.to_owned()),
            (new_methods.is_some() && new_methods != old_methods).then(|| other_methods.to_owned()),
            (new_methods.is_none() && old_methods.is_some()).then(|| "needs an invitation to sign in".to_owned()),
        ];
        let parts: Vec<String> = parts.into_iter().flatten().collect();
        (!parts.is_empty()).then(|| format!("{}: {}", old.name, parts.join("; ")))
    };
    source.users().filter_map(|it| describe(it)).collect()
}

/// Describes a role that is lower than the former one, and how to restore that.
fn describe_role(state: &State, user: &User, former: Role) -> String {
    let (role, former) = (user.access.role.name(), former.name());
    let remedy = if user.provider_id.is_empty() || person(state, user.id).roles.is_some() {
        format!("to restore it, run \"quorumscale{} users set-role --id {} {former}\"", state.tailnet_flag(), user.id)
    } else {
        "oidc.roles decides at their next login".to_owned()
    };
    format!("{role} instead of {former} ({remedy})")
}

/// Refuses an import that takes away a tailnet's last admin. Choosing one from either state could pick an intruder or a
/// leaver. An inactive tailnet is exempt, because its users cannot be changed first.
pub(crate) fn check_admins(imported: &State, replaced: &State) -> Result<(), Refused> {
    let admin = |state: &State| state.users().find(|user| state.can_administer(user)).map(|user| user.name.clone());
    match (admin(imported), admin(replaced)) {
        (None, Some(name)) if replaced.is_active() => Err(Refused::ImportInvalid(format!(
            "it would leave no admin who can sign in: first give one of the export's admins their access back, or \
             disable {name} and any other admin, and appoint one after the import"
        ))),
        _ => Ok(()),
    }
}

/// Removes the members that a directory's groups no longer had in `replaced`.
fn keep_directory_groups(txn: &mut Transaction, replaced: &State) {
    let imported: Vec<_> =
        txn.tables.directory_groups.values().map(|it| directory::DirectoryGroup::clone(it)).collect();
    for mut group in imported {
        let (latest, count) = (replaced.tables.directory_groups.get(&group.id), group.content.len());
        group.content.retain(|member| latest.is_some_and(|it| it.content.contains(member)));
        if group.content.len() < count {
            txn.put::<DirectoryGroups>(group.id, group);
        }
    }
}

/// Gives a user the password, second factor and passkeys that they had in the replaced tailnet, if any.
fn keep_sign_in_methods(
    txn: &mut Transaction,
    account: Option<&accounts::Account>,
    latest: &User,
) -> Result<(), Refused> {
    match account {
        Some(account) => {
            let kept = accounts::get(txn, latest.id).map_or_else(|| account.clone(), |it| account.merged(it));
            txn.put::<Accounts>(latest.id, kept);
        }
        None => txn.delete::<Accounts>(&latest.id),
    }
    if latest.provider_id.is_empty() {
        local_user::undo_link(txn, latest.id)?;
    }
    Ok(())
}

/// Limits a user to the role, groups and period of access that they have in both states.
fn keep_limits(txn: &mut Transaction, latest: &User, limits: &Person) -> Result<(), Refused> {
    let (id, role) = (latest.id, latest.access.role);
    let (mut limited, mut record) = (find(txn, id)?, person(txn, id));
    limited.access.role = limited.access.role.min(role);
    limited.access.groups.retain(|group| latest.access.groups.contains(group));
    if let Some(roles) = &mut record.roles {
        let most = limits.roles.unwrap_or(Roles { assigned: role, provided: role });
        *roles = Roles { assigned: roles.assigned.min(most.assigned), provided: roles.provided.min(most.provided) };
    }
    record.end = record.end.into_iter().chain(limits.end).min();
    let is_active = |status: RequestStatus| matches!(status, RequestStatus::Active { .. });
    for request in record.requests.iter_mut().filter(|it| is_active(it.status)) {
        if !limits.requests.iter().any(|it| it.id == request.id && is_active(it.status)) {
            request.status = RequestStatus::Ended;
        }
    }
    // The groups of a deleted user are out of date.
    if latest.suspended || limited != find(txn, id)? || record != person(txn, id) {
        user::put_access(txn, limited);
        edit_person(txn, id, |it| *it = record);
    }
    if limits.is_guest && !guests::is_guest(txn, id) {
        if guests::can_be_guest(txn, id) {
            edit_person(txn, id, |it| it.is_guest = true);
        } else {
            // The export has brought back their nodes, which a guest cannot have.
            user::set_disabled(txn, id, true)?;
            directory::keep_disabled(txn, id);
        }
    }
    Ok(())
}

/// Returns the credentials of `source` that don't work in `other`.
fn ended_credentials(source: &State, other: &State) -> Vec<AssetId> {
    let remaining: BTreeSet<String> = credentials(other).iter().map(AssetId::row).collect();
    let is_stopped = |state: &State, id: &AssetId| {
        issuance::of(state, id).is_some_and(Issuance::is_blocked)
            || matches!(id, AssetId::AuthKey(key) if state.pre_auth_key(*key).is_some_and(|it| it.used && !it.reusable))
    };
    let mut all = credentials(source);
    all.retain(|id| {
        !remaining.contains(&id.row())
            || !id.has_same_secret([source, other])
            || is_stopped(other, id) && !is_stopped(source, id)
    });
    all
}

/// Returns the credentials, sessions and links that have not expired.
fn credentials(state: &State) -> Vec<AssetId> {
    let listed = assets::select_by_id(state, None, &|id| !matches!(id, AssetId::Share(_))).into_iter().map(|it| it.id);
    let links = state.shares().filter(|it| it.is_open(state.clock())).map(|it| AssetId::ShareLink(it.id));
    listed.chain(links).chain(state.console_sessions().map(|it| AssetId::Session(it.id.clone()))).collect()
}

/// Disables a user as they were in `replaced`, so that the same party can enable them again.
fn keep_disabled(txn: &mut Transaction, replaced: &State, latest: &User) -> Result<(), Refused> {
    let id = latest.id;
    let Some(imported) = txn.user(id).filter(|_| latest.is_disabled()).map(|it| User::clone(it)) else { return Ok(()) };
    if latest.suspended {
        user::set_disabled(txn, id, true)?;
        if admission::of(replaced, id) != Err(Exclusion::Directory) {
            directory::keep_disabled(txn, id);
        } else if let Some(mut record) = directory::user(txn, id).filter(|_| !imported.suspended).cloned() {
            record.content.was_disabled_here = true;
            txn.put::<DirectoryUsers>(id, record);
        }
    }
    if latest.access.disabled {
        let mut rejected = User { suspended: imported.suspended || latest.suspended, ..imported };
        rejected.access.disabled = true;
        user::put_access(txn, rejected);
    }
    Ok(())
}
