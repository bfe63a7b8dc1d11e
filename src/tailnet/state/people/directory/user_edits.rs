//! Creates, updates and deletes provisioned users.

use super::{
    DirectoryGroup, DirectoryUser, Profile, Provisioned, Resource, Revision, groups, is_same_name, profile, stored,
    user,
};
use crate::apply::{Edited, Transaction};
use crate::people::assets::AssetId;
use crate::people::{
    Person, addresses, admission, assets, audited, directory, edit_person, end_date, find, identity, local_user, person,
};
use crate::table::{DirectoryGroups, DirectoryUsers, Users};
use crate::user::{create, delete_with_nodes, set_disabled, validate};
use crate::{Limit, Refused, State, Time, TrashConflict, User, UserId, node, people};
use std::collections::{BTreeMap, BTreeSet};

const MAX_USERS: usize = 50_000;

pub(super) fn put(
    txn: &mut Transaction,
    domain: &str,
    revision: &Revision,
    profile: &Profile,
) -> Result<Edited, Refused> {
    let content = Provisioned {
        profile: profile.clone(),
        was_disabled_here: false,
        has_stale_id: false,
        was_readdressed: false,
        has_lost_address: false,
    };
    let mut record = revision.check(txn, domain, related(txn, domain, revision).into_iter(), content)?;
    let found = directory::user_by_id(txn, domain, record.id).map(|(id, old)| (id, old.clone()));
    let (known, old) = found.unzip();
    record.content.has_stale_id =
        old.as_ref().is_some_and(|it| it.content.has_stale_id && it.external_id == record.external_id);
    record.content.has_lost_address = txn.has_current_rules()
        && profile.email.is_empty()
        && old.as_ref().is_some_and(|it| it.content.has_had_address());
    if let Some((user, old)) =
        known.and_then(|id| txn.user(id)).zip(old.as_ref()).filter(|(it, _)| it.provider_id.is_empty())
    {
        let has_changed =
            !old.content.profile.email.is_empty() && !old.content.profile.email.eq_ignore_ascii_case(&profile.email);
        record.content.was_readdressed = old.content.was_readdressed
            || has_changed && identity::is_in_use(txn, user)
            || local_user::gains_address(txn, old, &record);
    }
    let known = recognize(txn, known, &record)?;
    let known = local_user::link_record(txn, known, &record)?;
    let is_same = |user: &User, other: Option<&_>| {
        is_same_person(&record, user, other) || identity::has_subject(txn, &record, user)
    };
    let inherited = known.is_none().then(|| admission::Inherited::from(txn, &is_same));
    let may_copy = profile::claim(txn, known, &record, old.as_ref())?;
    let id = known.map_or_else(|| add(txn, &record), Ok)?;
    if let Some(inherited) = inherited {
        edit_person(txn, id, |person| inherited.pass_to(person));
        set_disabled(txn, id, inherited.is_barred)?;
    }
    let before = find(txn, id)?;
    let Person { needs_approval, former_record, .. } = person(txn, id);
    if may_copy {
        profile::copy(txn, &before, old.as_ref().or(former_record.as_ref()), &record);
    }
    // Provisioning takes the place of an admin's approval.
    let was_waiting =
        needs_approval || former_record.as_ref().is_some_and(|it| it.content.was_disabled_here && it.domain == domain);
    let may_enable = user(txn, id).map_or(was_waiting, |stored| stored.content.was_disabled_here);
    if former_record.is_some() {
        edit_person(txn, id, |person| person.former_record = None);
    }
    if !profile.is_active {
        record.content.was_disabled_here = may_enable || !before.suspended;
        edit_person(txn, id, |person| person.needs_approval = false);
        end_date::keep_disabled(txn, id);
        set_disabled(txn, id, true)?;
    } else if may_enable {
        admission::set_suspended(txn, id, false)?;
    }
    let after = find(txn, id)?;
    let change = match (old.map(|old| old.attributes == record.attributes), before.suspended, after.suspended) {
        (None, _, false) => Some("added"),
        (None, _, true) => Some("added, but disabled"),
        (_, false, true) => Some("deactivated"),
        (_, true, false) => Some("reactivated"),
        (Some(true), ..) if before == after && txn.merged.is_empty() => None,
        (Some(_), ..) => Some("updated"),
    };
    let merged = txn.merged.first().map(|other| format!(", and merged with user {other}")).unwrap_or_default();
    let resource = record.id;
    txn.put::<DirectoryUsers>(id, record);
    stored(resource, &after.name, change.map(|change| format!("{change}{merged}")))
}

/// Returns the records that have a revision's ID or name, in the order of their users.
fn related<'s>(state: &'s State, domain: &str, revision: &Revision) -> Vec<&'s DirectoryUser> {
    let mut found = directory::users_by_name(state, domain, &revision.name);
    found.extend(revision.replaces.and_then(|(id, _)| directory::user_by_id(state, domain, id)));
    found.into_values().collect()
}

/// Returns the existing user whom a record belongs to. `current` had its previous version.
fn recognize(
    txn: &mut Transaction,
    current: Option<UserId>,
    record: &DirectoryUser,
) -> Result<Option<UserId>, Refused> {
    if current.is_none() && txn.tables.directory_users.len() >= MAX_USERS {
        return Err(Limit::DirectoryUsers(MAX_USERS).into());
    }

    if current.is_none() {
        identity::free_login(txn, record)?;
    }
    let is_former = |(user, former): &(&User, &DirectoryUser)| {
        let has_ids = !former.external_id.is_empty() && !record.external_id.is_empty();
        let is_same =
            if has_ids { former.external_id == record.external_id } else { is_same_name(&former.name, &record.name) };
        // With another subject, the address may have been given to a new person.
        let has_address = user.has_label(&record.content.profile.email) && !identity::is_successor(txn, record, user);
        former.domain == record.domain && (is_same || has_address) && directory::user(txn, user.id).is_none()
    };
    match current.or_else(|| people::former_records(txn).find(is_former).map(|(user, _)| user.id)) {
        Some(id) if !find(txn, id)?.provider_id.is_empty() => {
            identity::follow_subject(txn, &find(txn, id)?, record).map(|()| Some(id))
        }
        Some(id) => identity::Logins::for_record(txn, record).link(txn, id, record).map(Some),
        None => Ok(identity::Logins::for_record(txn, record).find(txn, record).map(|user| user.id)),
    }
}

fn is_same_person(record: &DirectoryUser, user: &User, other: Option<&DirectoryUser>) -> bool {
    let has_same_id = |other: &DirectoryUser| other.domain == record.domain && other.external_id == record.external_id;
    [&record.name, &record.content.profile.email].iter().any(|it| it.contains('@') && user.has_label(it))
        || !record.external_id.is_empty() && other.is_some_and(has_same_id)
}

fn add(txn: &mut Transaction, record: &DirectoryUser) -> Result<UserId, Refused> {
    // The numbered name leaves it to an admin to merge the two.
    let is_usable = validate(&record.name).is_ok() && txn.users_with_label(&record.name).next().is_none();
    let name = if is_usable { record.name.clone() } else { format!("scim-{}", record.id) };
    create(txn, &name, "", "", "")?;
    Ok(txn.user_by_name(&name).ok_or(Refused::UserNotFound)?.id)
}

pub(super) fn delete(txn: &mut Transaction, domain: &str, resource: u64) -> Result<Edited, Refused> {
    let (id, record) = directory::user_by_id(txn, domain, resource).ok_or(Refused::Stale)?;
    // A login whose merge was left to an admin must not outlast its record.
    let login =
        identity::Logins::for_record(txn, record).find(txn, record).filter(|it| identity::has_subject(txn, record, it));
    if let Some(login) = login.map(|login| login.id) {
        set_disabled(txn, login, true)?;
    }
    let user = find(txn, id)?;
    local_user::block_duplicates(txn, &user);
    if admission::of(txn, id) == Err(admission::Exclusion::Admin) {
        txn.nodes_of_user(id)
            .map(|node| node.id)
            .collect::<Vec<_>>()
            .into_iter()
            .for_each(|node| node::apply::remove(txn, node));
        leave_groups(txn, &[id]);
        unlink(txn, id);
        return audited("scim.delete", &user, "the user remains, because an admin has disabled them");
    }
    delete_with_nodes(txn, id)?;
    profile::pass_on(txn, domain, id, &user.email);
    let assets = assets::owned(txn, &user).into_iter().map(|asset| asset.id);
    let remaining: Vec<_> = assets.filter(|id| !matches!(id, AssetId::ApiKey(_))).map(|id| id.to_string()).collect();
    let fate = if txn.has_current_rules() { "left behind" } else { "still valid" };
    let detail = if remaining.is_empty() { String::new() } else { format!("{fate}: {}", remaining.join(", ")) };
    audited("user.delete", &user, detail)
}

/// Undoes a wrong link: moves a user's record to a new user, with its address, its groups and its deactivation.
pub(in crate::people) fn detach(txn: &mut Transaction, id: UserId) -> Result<(), Refused> {
    let (Some(record), mut login) = (user(txn, id).cloned(), find(txn, id)?) else { return Ok(()) };
    if [&record.name, &record.content.profile.email].contains(&&login.name) {
        login.name = addresses::numbered_name(txn, id);
    }
    if login.email.eq_ignore_ascii_case(&record.content.profile.email) {
        login.email.clear();
    }
    txn.put::<Users>(id, login.clone());
    txn.delete::<DirectoryUsers>(&id);
    edit_person(txn, id, |person| {
        (person.needs_approval, person.keeps_name) = (record.content.was_disabled_here, false)
    });
    let new = add(txn, &record)?;
    set_disabled(txn, new, login.suspended)?;
    profile::copy(txn, &find(txn, new)?, None, &record);
    txn.put::<DirectoryUsers>(new, record);
    Ok(())
}

/// Deletes a user's record, and keeps the parts that identify it.
pub(super) fn unlink(txn: &mut Transaction, id: UserId) {
    let Some(record) = user(txn, id).cloned() else { return };
    txn.delete::<DirectoryUsers>(&id);
    edit_person(txn, id, |person| person.former_record = Some(Resource { attributes: String::new(), ..record }));
}

/// Handles deleted users.
pub(in crate::people) fn forget(txn: &mut Transaction, ids: &[UserId]) {
    leave_groups(txn, ids);
    ids.iter().for_each(|id| txn.delete::<DirectoryUsers>(id));
}

fn leave_groups(txn: &mut Transaction, ids: &[UserId]) {
    let leavers = directory::groups_with(txn, ids)
        .map(|(group, members)| (group.id, members.into_iter().map(|(member, _)| member).collect()))
        .collect();
    edit_members(txn, leavers, |content, member| _ = content.remove(&member));
}

/// The resource IDs of some users, by the ID of a group.
pub(crate) type MembersByGroup = BTreeMap<u64, Vec<u64>>;

/// Writes each group once, because a write copies all of its members.
fn edit_members(txn: &mut Transaction, changes: MembersByGroup, edit: fn(&mut BTreeSet<u64>, u64)) {
    for (id, members) in changes {
        let Some(mut group) = txn.tables.directory_groups.get(&id).map(|it| DirectoryGroup::clone(it)) else {
            continue;
        };
        members.into_iter().for_each(|member| edit(&mut group.content, member));
        txn.put::<DirectoryGroups>(id, Resource { version: txn.serial(), ..group });
    }
}

/// Prevents the client from enabling a user.
pub(in crate::people) fn keep_disabled(txn: &mut Transaction, id: UserId) {
    if let Some(mut record) = user(txn, id).cloned() {
        record.content.was_disabled_here = false;
        txn.put::<DirectoryUsers>(id, record);
    }
    if let Some(mut former) = person(txn, id).former_record {
        former.content.was_disabled_here = false;
        edit_person(txn, id, |person| person.former_record = Some(former));
    }
}

/// The groups of a deleted user, each with the time at which the directory had last written it.
pub(crate) type Memberships = Vec<(u64, Time)>;

pub(crate) fn memberships(state: &State, id: UserId) -> Memberships {
    let Some(record) = user(state, id) else { return Vec::new() };
    groups(state, &record.domain).filter(|it| it.content.contains(&record.id)).map(|it| (it.id, it.modified)).collect()
}

/// Completes the link of a user who came back from the trash. They rejoin only the groups that the directory has not
/// written since, because any such write may have been meant to remove them. Pass `returning` to [`rejoin`] afterward.
pub(crate) fn restore(
    txn: &mut Transaction,
    id: UserId,
    memberships: &Memberships,
    returning: &mut MembersByGroup,
) -> Result<(), Refused> {
    let Some(record) = user(txn, id).cloned() else { return Ok(()) };
    if let Some(id) = first_duplicate(txn, id, &record) {
        return Err(TrashConflict::UserReplaced { id, remedy: "delete".into() }.into());
    }
    // The person has logged in since, and the directory could not reach that second user.
    if let Some(other) = identity::Logins::for_record(txn, &record).find(txn, &record) {
        return Err(TrashConflict::UserReplaced { id: other.id, remedy: "delete".into() }.into());
    }
    if !txn.tables.directories.contains_key(&record.domain) {
        unlink(txn, id);
    }
    for (group, modified) in memberships {
        if txn
            .tables
            .directory_groups
            .get(group)
            .is_some_and(|it| it.domain == record.domain && it.modified == *modified)
        {
            returning.entry(*group).or_default().push(record.id);
        }
    }
    Ok(())
}

/// Adds restored users to their groups.
pub(crate) fn rejoin(txn: &mut Transaction, returning: MembersByGroup) {
    edit_members(txn, returning, |content, member| _ = content.insert(member));
}

/// Finds another user of the same directory who has a record's name or `externalId`.
fn first_duplicate(state: &State, id: UserId, record: &DirectoryUser) -> Option<UserId> {
    let mut found = directory::users_by_name(state, &record.domain, &record.name);
    found.extend(directory::users_by_external_id(state, &record.domain, &record.external_id));
    found.into_keys().find(|other| *other != id)
}
