//! Creates, updates and deletes provisioned users.

use super::*;
use crate::apply::users::{create, delete_with_nodes, set_disabled, validate};
use crate::people::offboarding::AssetId;
use crate::refusal::Limit;

const MAX_USERS: usize = 50_000;

pub(super) fn put(
    txn: &mut Transaction,
    domain: &str,
    revision: &Revision,
    profile: &Profile,
) -> Result<Edited, Refused> {
    let content = Provisioned { profile: profile.clone(), was_disabled_here: false };
    let mut record = revision.check(txn, domain, users(txn, domain).map(|(_, user)| user), content)?;
    let found = users(txn, domain).find(|(_, old)| old.id == record.id).map(|(id, old)| (id, old.clone()));
    let (id, old) = match found {
        Some((id, old)) => (id, Some(old)),
        None => (adopt_or_create(txn, &record)?, None),
    };
    let before = find(txn, id)?;
    copy_profile(txn, before.clone(), old.as_ref(), &record);
    // Provisioning takes the place of an admin's approval.
    let may_enable = old.as_ref().map_or_else(|| person(txn, id).needs_approval, |old| old.content.was_disabled_here);
    if !profile.is_active {
        record.content.was_disabled_here = may_enable || !before.suspended;
        edit_person(txn, id, |person| person.needs_approval = false);
        end_date::keep_disabled(txn, id);
        set_disabled(txn, id, true)?;
    } else if may_enable {
        set_disabled(txn, id, false)?;
    }
    let after = find(txn, id)?;
    let change = match (old.map(|old| old.attributes == record.attributes), before.suspended, after.suspended) {
        (None, _, false) => Some("added"),
        (None, _, true) => Some("added, but disabled"),
        (_, false, true) => Some("deactivated"),
        (_, true, false) => Some("reactivated"),
        (Some(true), ..) if before == after => None,
        (Some(_), ..) => Some("updated"),
    };
    let resource = record.id;
    txn.put::<DirectoryUsers>(id, record);
    stored(resource, &after.name, change.map(Into::into))
}

/// Copies a resource's profile to its user, and skips values that are taken: a conflict must not block a deactivation.
fn copy_profile(txn: &mut Transaction, mut user: User, old: Option<&DirectoryUser>, new: &DirectoryUser) {
    // After the first login, the provider's claims determine the profile.
    if !user.provider_id.is_empty() {
        return;
    }
    let (id, profile) = (user.id, &new.content.profile);
    let is_free = |label: &str| txn.users().all(|other| other.id == id || !other.has_label(label));
    let follows_name = old.is_some_and(|old| old.name == user.name);
    if follows_name && is_free(&new.name) && validate(&new.name).is_ok() {
        user.name = new.name.clone();
    }
    user.email = if is_free(&profile.email) { profile.email.clone() } else { String::new() };
    // An admin has to recognize a user with a numbered name.
    let needs_label = profile.display_name.is_empty() && user.name != new.name;
    user.display_name = if needs_label { &new.name } else { &profile.display_name }.clone();
    txn.put::<Users>(id, user);
}

/// Returns the user who has already logged in with this identity, or else a new one.
fn adopt_or_create(txn: &mut Transaction, record: &DirectoryUser) -> Result<UserId, Refused> {
    if txn.tables.directory_users.len() >= MAX_USERS {
        return Err(Limit::DirectoryUsers(MAX_USERS).into());
    }
    if let Some(user) = logins::earlier_login(txn, record) {
        return Ok(user);
    }
    // The numbered name leaves it to an admin to merge the two.
    let is_usable = validate(&record.name).is_ok() && !txn.users().any(|other| other.has_label(&record.name));
    let name = if is_usable { record.name.clone() } else { format!("scim-{}", record.id) };
    create(txn, &name, "", "", "")?;
    Ok(txn.user_by_name(&name).ok_or(Refused::UserNotFound)?.id)
}

pub(super) fn delete(txn: &mut Transaction, domain: &str, resource: u64) -> Result<Edited, Refused> {
    let (id, _) = users(txn, domain).find(|(_, user)| user.id == resource).ok_or(Refused::Stale)?;
    let user = find(txn, id)?;
    delete_with_nodes(txn, id)?;
    // A deleted user cannot be offboarded, so this is the only list of what they have left behind.
    let assets = offboarding::assets(txn, &user).into_iter().map(|asset| asset.id);
    let remaining: Vec<_> = assets.filter(|id| !matches!(id, AssetId::ApiKey(_))).map(|id| id.to_string()).collect();
    let detail = if remaining.is_empty() { String::new() } else { format!("still valid: {}", remaining.join(", ")) };
    audited("user.delete", &user, detail)
}

/// Handles a deleted user.
pub(in crate::features::people) fn forget(txn: &mut Transaction, id: UserId) {
    let Some(record) = user(txn, id).cloned() else { return };
    txn.delete::<DirectoryUsers>(&id);
    for mut group in
        groups(txn, &record.domain).filter(|group| group.content.contains(&record.id)).cloned().collect::<Vec<_>>()
    {
        group.content.remove(&record.id);
        txn.put::<DirectoryGroups>(group.id, Resource { version: txn.serial(), ..group });
    }
}

/// Prevents the client from enabling a user.
pub(in crate::features::people) fn keep_disabled(txn: &mut Transaction, id: UserId) {
    if let Some(mut record) = user(txn, id).cloned() {
        record.content.was_disabled_here = false;
        txn.put::<DirectoryUsers>(id, record);
    }
}

/// The groups of a deleted user, each with the time at which the directory had last written it.
pub(crate) type Memberships = Vec<(u64, Time)>;

pub(crate) fn memberships(state: &State, id: UserId) -> Memberships {
    let Some(record) = user(state, id) else { return Vec::new() };
    groups(state, &record.domain).filter(|it| it.content.contains(&record.id)).map(|it| (it.id, it.modified)).collect()
}

/// Completes the link of a user who came back from the trash. They rejoin only the groups that the directory has not
/// written since, because any such write may have been meant to remove them.
pub(crate) fn restore(txn: &mut Transaction, id: UserId, memberships: &Memberships) -> Result<(), Refused> {
    let Some(record) = user(txn, id).cloned() else { return Ok(()) };
    let is_same = |other: &DirectoryUser| {
        is_same_name(&other.name, &record.name)
            || !record.external_id.is_empty() && other.external_id == record.external_id
    };
    if let Some((id, _)) = users(txn, &record.domain).find(|(other_id, other)| *other_id != id && is_same(other)) {
        return Err(crate::refusal::TrashConflict::UserReplaced { id, remedy: "delete" }.into());
    }
    if !txn.tables.directories.contains_key(&record.domain) {
        txn.delete::<DirectoryUsers>(&id);
    }
    let unchanged = groups(txn, &record.domain).filter(|group| memberships.contains(&(group.id, group.modified)));
    for mut group in unchanged.cloned().collect::<Vec<_>>() {
        group.content.insert(record.id);
        txn.put::<DirectoryGroups>(group.id, Resource { version: txn.serial(), ..group });
    }
    Ok(())
}
